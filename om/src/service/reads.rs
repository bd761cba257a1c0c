//! Object reads: looks up metadata and block locations.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use om_access::{Action, Target};
use om_api as api;
use om_core::inline::{self, OnDamage};
use om_core::namespace::{self, Missing, PlacedPiece, Span, pieces_under};
use om_core::rows::{KeyBody, KeyHead, KeyRow, PartEntry, Versioning};
use om_core::sealed::Sealed;
use om_core::sizes;
use rpc::{CallContext, CallError};
use scm_api::token::Access;
use tables::{ReadTables, StorageFault};
use types::{BlockId, BlockLocation, InlineData, PartNumber, PipelineId};

use super::OmService;
use super::bucket_access::BucketAccess;
use super::buckets::Names;
use super::calls::{ReadError, denied};
use super::encryption::Opening;
use crate::convert::IntoApi;

/// Maximum number of block locations per reply, enough for 16 GiB. For longer reads, the gateway
/// fetches the rest as it goes.
pub(super) const MAX_PIECES: usize = 128;

/// Result of looking up an object for a read.
struct LookupResult {
    info: api::ObjectInfo,
    pieces: Vec<LoadedPiece>,
    more: bool,
    parts: Vec<api::PartInfo>,
    opening: Option<Opening>,
    needed_acl: bool,
    hides_tags: bool,
    caller: String,
}

/// A piece to read, with the bytes of its block if the block is inline.
pub(super) struct LoadedPiece(PlacedPiece, Option<InlineData>);

/// Counts reads that no replica could serve. Resets after an hour without failures.
#[derive(Debug, Default)]
pub(super) struct FailedReads {
    count: u64,
    last: Option<(Instant, String)>,
}

/// How long the status overview shows failed reads after the last failure.
const FAILED_READS_SHOWN: Duration = Duration::from_secs(3600);

impl FailedReads {
    fn count(&mut self, object: String) {
        let (before, _) = self.recent();
        *self = Self { count: before + 1, last: Some((Instant::now(), object)) };
    }

    /// Returns the number of failed reads and the most recently affected object.
    pub(super) fn recent(&self) -> (u64, Option<String>) {
        let last = self.last.as_ref().filter(|(at, _)| at.elapsed() < FAILED_READS_SHOWN);
        last.map_or((0, None), |(_, object)| (self.count, Some(object.clone())))
    }
}

fn action(request: &api::LookupKey) -> Action {
    use api::LookupPurpose::{
        Append, AppendBehind, Attributes, LegalHold, Object, Retention, Tagging,
    };
    match (request.purpose, request.version) {
        (Object, None) => Action::GetObject,
        (Object, Some(_)) => Action::GetObjectVersion,
        (Attributes, None) => Action::GetObjectAttributes,
        (Attributes, Some(_)) => Action::GetObjectVersionAttributes,
        (Tagging, None) => Action::GetObjectTagging,
        (Tagging, Some(_)) => Action::GetObjectVersionTagging,
        (Retention, _) => Action::GetObjectRetention,
        (LegalHold, _) => Action::GetObjectLegalHold,
        (Append | AppendBehind, _) => Action::PutObject,
    }
}

fn part_list(body: &KeyBody, wanted: api::BlockSelection) -> Vec<api::PartInfo> {
    let api::BlockSelection::PartList { after, limit } = wanted else { return Vec::new() };
    let info = |part: &PartEntry| api::PartInfo {
        number: part.number,
        size: part.size,
        checksum: part.checksum.clone(),
    };
    body.parts
        .iter()
        .filter(|part| part.number.get() > after)
        .take(limit.into())
        .map(info)
        .collect()
}

impl OmService {
    pub(super) async fn lookup_key(
        &self,
        cx: CallContext,
        request: api::LookupKey,
    ) -> Result<api::ObjectRead, CallError<api::LookupRejected>> {
        let found = self
            .log
            .read(cx.deadline, |tables| {
                let action = action(&request);
                let entry = self.open(tables, &request.by, &request.bucket)?;
                let found = match request.purpose {
                    // An append requires permission to write the key and, if the object exists, to
                    // read it. Without the second check, a client could find out the object's size
                    // by trying offsets until one is accepted.
                    api::LookupPurpose::Append => {
                        entry.allow_write(tables, &request.key)?;
                        entry.may_probe(tables, &request.key, None)?.map_err(denied)?;
                        namespace::version(tables, entry.bucket.id, &request.key, None)?
                    }
                    api::LookupPurpose::AppendBehind => {
                        entry.allow_write(tables, &request.key)?;
                        entry.object(tables, Action::GetObject, &request.key, None)?
                    }
                    _ => match request.pinned {
                        Some(pinned) => entry.pinned(tables, action, &request.key, pinned)?,
                        None => entry.object(tables, action, &request.key, request.version)?,
                    },
                };
                let wants_lock = matches!(
                    request.purpose,
                    api::LookupPurpose::Retention | api::LookupPurpose::LegalHold
                );
                if wants_lock && entry.bucket.object_lock.is_none() {
                    return Err(ReadError::Rejected(api::LookupRejected::NoObjectLock));
                }
                let mut row = wanted_row(found, &request)?;
                let needed_acl = entry.needed_acl(action, Target::Object(&request.key, &row));
                let hides_tags = !may_read_tags(&entry, &request, &row);
                let span = wanted(&row, request.wanted).map_err(ReadError::Rejected)?;
                if span.is_some() {
                    sizes::check_readable(&row)?;
                }
                let sealed = Sealed::from_row(&row).filter(|_| span.is_some());
                // From here on, the span is a range of stored bytes. For an encrypted object, this
                // differs from the range of plaintext bytes.
                let span =
                    sealed.as_ref().map_or(span, |sealed| stored(sealed, span, request.wanted));
                let mut pieces: Vec<PlacedPiece> = span
                    .into_iter()
                    .flat_map(|span| pieces_under(&row.body.pieces, span))
                    .take(MAX_PIECES + 1)
                    .collect();
                let more = pieces.len() > MAX_PIECES;
                pieces.truncate(MAX_PIECES);
                let encryption = row.body.encryption.as_ref();
                let opening =
                    Opening::for_read(&entry.identity, encryption, sealed.as_ref(), span, &pieces)?;
                let pieces = self.load_inline(tables, pieces);
                let pieces = pieces.inspect_err(|_| self.count_failed_read(&request))?;
                let parts = part_list(&row.body, request.wanted);
                let ends = self
                    .lifecycles
                    .get(tables, &entry.bucket)?
                    .and_then(|rules| rules.end_of_object(&request.key, &row));
                if hides_tags {
                    row.body.attributes.tags.clear();
                }
                // Most objects belong to the requester, whose row has already been loaded.
                let owner = match entry.identity.account() {
                    Some(account) if account.id == row.head.owner => api::DisplayUser {
                        id: account.id.clone(),
                        display_name: account.display_name.clone(),
                    },
                    _ => Names::new(tables).show(&row.head.owner)?,
                };
                let info = info(row, entry.bucket.versioning, request.wanted, owner);
                let info = api::ObjectInfo { ends, ..info };
                let caller = entry.identity.caller().to_owned();
                Ok(LookupResult {
                    info,
                    pieces,
                    more,
                    parts,
                    opening,
                    needed_acl,
                    hides_tags,
                    caller,
                })
            })
            .await?;
        let LookupResult { info, pieces, more, parts, opening, needed_acl, hides_tags, caller } =
            found;
        if request.gave_up {
            self.count_failed_read(&request);
        }
        let pieces = self.locate(pieces, &caller, request.refresh, &cx).await?;
        let open_with = match opening {
            Some(opening) => Some(opening.open_with(self).await?),
            None => None,
        };
        Ok(api::ObjectRead { info, pieces, more, parts, open_with, needed_acl, hides_tags })
    }

    /// Records that an object cannot be read, so that `trioxide admin status` shows it.
    fn count_failed_read(&self, request: &api::LookupKey) {
        metrics::counter!("om_reads_failed_total").increment(1);
        let object = format!("{}/{}", request.bucket, request.key.as_str().escape_debug());
        self.failed_reads.lock().count(object);
    }

    /// Reads the inline blocks of the pieces. `tables` must be the view that the pieces came from,
    /// because a later one may no longer have the blocks.
    pub(super) fn load_inline(
        &self,
        tables: &dyn ReadTables,
        pieces: Vec<PlacedPiece>,
    ) -> Result<Vec<LoadedPiece>, StorageFault> {
        let load = |placed: PlacedPiece| {
            let block = placed.piece.block;
            if !block.is_inline() {
                return Ok(LoadedPiece(placed, None));
            }
            let is_alone = self.log.group().is_only_voter();
            let on_damage = if is_alone { OnDamage::Continue } else { OnDamage::Stop };
            Ok(LoadedPiece(placed, Some(inline::read(tables, block, placed.readable, on_damage)?)))
        };
        pieces.into_iter().map(load).collect()
    }

    /// Returns the current locations of the pieces, with tokens for reading them.
    pub(super) async fn locate<R>(
        &self,
        pieces: Vec<LoadedPiece>,
        caller: &str,
        refresh: bool,
        cx: &CallContext,
    ) -> Result<Vec<api::BlockPiece>, CallError<R>> {
        let blocks = pieces.iter().map(|LoadedPiece(placed, _)| placed.piece.block);
        let containers: BTreeSet<_> =
            blocks.filter(|block| !block.is_inline()).map(|block| block.container).collect();
        // An inline object must be readable without the SCM.
        let mut access = None;
        if !containers.is_empty() {
            let located = self.locations.locate(&containers, refresh, cx.deadline).await;
            let located = located.map_err(CallError::unavailable)?;
            let sealer = self.tokens.sealer(cx.deadline).await.map_err(CallError::unavailable)?;
            access = Some((located, sealer));
        }
        let lifetime = self.config.read_token_lifetime.into();
        let on_datanodes = |block: BlockId, length| {
            let (located, sealer) = access.as_ref().expect("the block's container was located");
            let known = located.get(&block.container);
            BlockLocation {
                block,
                pipeline: known.and_then(|known| known.pipeline).unwrap_or(PipelineId(0)),
                replicas: known.map(|known| known.replicas.to_vec()).unwrap_or_default(),
                length,
                token: sealer.seal(block, Access::Read, length, lifetime, caller),
                inline: None,
            }
        };
        let locate = |LoadedPiece(PlacedPiece { object_offset, piece, readable }, inline)| {
            let location = match inline {
                Some(data) => BlockLocation::inline(piece.block, readable, data),
                None => on_datanodes(piece.block, readable),
            };
            let (block_offset, length) = (piece.offset, piece.length);
            api::BlockPiece { object_offset, block_offset, length, location }
        };
        Ok(pieces.into_iter().map(locate).collect())
    }
}

/// Returns whether the requester may see the object's tags, which requires a separate permission.
/// Also returns `true` if the object has no tags.
fn may_read_tags(entry: &BucketAccess<'_>, request: &api::LookupKey, row: &KeyRow) -> bool {
    let read = if request.version.is_some() {
        Action::GetObjectVersionTagging
    } else {
        Action::GetObjectTagging
    };
    row.body.attributes.tags.is_empty()
        || entry.authz().allow(read, Target::Object(&request.key, row)).is_ok()
}

fn wanted_row(
    found: Result<KeyRow, Missing>,
    request: &api::LookupKey,
) -> Result<KeyRow, ReadError<api::LookupRejected>> {
    let rejected = match (found, request.pinned) {
        (Ok(row), Some(pinned)) if row.head.object != pinned => api::LookupRejected::Replaced,
        (Ok(row), _) => return Ok(row),
        (Err(_), Some(_)) => api::LookupRejected::Replaced,
        (Err(Missing::Key), None) => api::LookupRejected::NoSuchKey,
        (Err(Missing::Version), None) => api::LookupRejected::NoSuchVersion,
        (Err(Missing::DeleteMarker(version)), None) => api::LookupRejected::DeleteMarker(version),
    };
    Err(ReadError::Rejected(rejected))
}

/// Returns the range to locate, or `None` if the request needs no bytes or its range begins after
/// the end of the object. The gateway detects the second case from the size in the reply, and
/// reports the error.
fn wanted(row: &KeyRow, wanted: api::BlockSelection) -> Result<Option<Span>, api::LookupRejected> {
    let size = row.head.size;
    Ok(match wanted {
        api::BlockSelection::None | api::BlockSelection::PartList { .. } => None,
        // Select the whole object. For `Stored`, the `stored` function narrows the range later,
        // when the encryption is known.
        api::BlockSelection::All | api::BlockSelection::Stored(..) => {
            Some(Span { start: 0, end: size })
        }
        api::BlockSelection::Range(range) => range.within(size),
        api::BlockSelection::Part(number) => {
            Some(part_span(&row.body, size, number).ok_or(api::LookupRejected::NoSuchPart)?)
        }
    })
}

/// Returns the range of encrypted bytes that covers the plaintext bytes in `span`. For `Stored`,
/// returns only the requested part of that range.
fn stored(sealed: &Sealed, span: Option<Span>, wanted: api::BlockSelection) -> Option<Span> {
    let under = sealed.stored(span?)?;
    match wanted {
        api::BlockSelection::Stored(first, end) => {
            let (start, end) = (first.max(under.start), end.min(under.end));
            (start < end).then_some(Span { start, end })
        }
        _ => Some(under),
    }
}

/// Returns the byte range of a part. An object that was written in one request counts as a single
/// part with number 1.
fn part_span(body: &KeyBody, size: u64, number: PartNumber) -> Option<Span> {
    if body.parts.is_empty() {
        return (number.get() == 1).then_some(Span { start: 0, end: size });
    }
    let at = body.parts.iter().position(|part| part.number == number)?;
    let start = body.parts[..at].iter().map(|part| part.size).sum();
    Some(Span { start, end: start + body.parts[at].size })
}

fn info(
    row: KeyRow,
    versioning: Versioning,
    wanted: api::BlockSelection,
    owner: api::DisplayUser,
) -> api::ObjectInfo {
    let KeyRow { head, body } = row;
    let (part, part_offset) = match wanted {
        api::BlockSelection::Part(number) => part(&head, &body, number),
        _ => (None, None),
    };
    api::ObjectInfo {
        object: head.object,
        size: head.size,
        etag: head.etag,
        last_modified: head.modified,
        owner,
        version: head.shown_version(versioning),
        parts: u16::try_from(body.parts.len()).ok().filter(|parts| *parts > 0),
        part,
        part_offset,
        checksum: head.checksum,
        encryption: body.encryption.clone().into_api(),
        lock: head.lock,
        ends: None,
        attributes: body.attributes,
        storage_class: head.storage_class,
    }
}

fn part(
    head: &KeyHead,
    body: &KeyBody,
    number: PartNumber,
) -> (Option<api::PartInfo>, Option<u64>) {
    let Some(span) = part_span(body, head.size, number) else { return (None, None) };
    let entry = body.parts.iter().find(|part| part.number == number);
    let checksum = entry.and_then(|part| part.checksum.clone());
    (Some(api::PartInfo { number, size: span.length(), checksum }), Some(span.start))
}
