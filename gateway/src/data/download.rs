//! Streams object data to a client.
//!
//! The client sees one continuous body. If a replica fails, the block client reads from another
//! one. If all replicas of a block fail, the gateway asks the OM for the block's current location.
//! If the gateway cannot read the rest of the object, it aborts the response. It never continues
//! with the bytes of a newer object with the same key.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use datanode_api::{ByteStream, Piece};
use futures_util::{StreamExt, stream};
use gateway_core::encryption::{ContentKey, StreamDecryptor};
use gateway_core::range::ByteRange;
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{BlockPiece, BlockSelection, DecryptionParameters, LookupKey, Requester};
use rpc::CallContext;
use tracing::warn;
use types::{BucketPath, ObjectId, ObjectKey, VersionId};

use super::response_memory::{ResponseMemory, SMALL};
use crate::context::{CallIds, OpContext, Shared};
use crate::reply::ReplyBody;

/// Ranges up to this length are fully buffered before the response begins. A corrupt object then
/// causes an error response instead of a broken connection, and the headers and body are sent in
/// one write.
const MAX_WHOLE: u64 = 128 << 10;
/// Number of times that the gateway asks the OM for new locations before it gives up. The count
/// resets whenever the read makes progress.
const REFRESHES: u32 = 3;

/// Identifies the object to read.
#[derive(Debug, Clone)]
pub(crate) struct ObjectSource {
    pub(crate) bucket: BucketPath,
    pub(crate) key: ObjectKey,
    pub(crate) version: Option<VersionId>,
}

/// Result of looking up an object: its id and the location of its bytes.
#[derive(Debug)]
pub(crate) struct Located {
    pub(crate) object: ObjectId,
    /// Pieces of the first blocks. The rest are fetched from the OM on demand.
    pub(crate) pieces: Vec<BlockPiece>,
    /// Key and parameters for decryption. `None` if the object is not encrypted.
    pub(crate) opening: Option<(ContentKey, DecryptionParameters)>,
}

impl Located {
    /// Returns the bytes of the range if they are all in one small inline block.
    fn inline_bytes(&self, range: ByteRange) -> Option<Bytes> {
        let ([piece], None) = (self.pieces.as_slice(), &self.opening) else { return None };
        let data = piece.location.inline.as_ref().filter(|data| data.0.len() as u64 <= SMALL)?;
        let is_exact = (piece.object_offset, piece.length) == (range.first(), range.length());
        data.slice(piece.block_offset, piece.length).filter(|_| is_exact)
    }
}

/// Returns a response body with the bytes in `range` of an object.
pub(crate) async fn read_object(
    cx: &OpContext,
    source: ObjectSource,
    located: Located,
    range: Option<ByteRange>,
) -> Result<ReplyBody, S3Error> {
    let Some(range) = range else { return Ok(ReplyBody::empty()) };
    let reservation = ResponseMemory::wait(cx, range.length()).await?;
    cx.shared.read_bytes.increment(range.length());
    if let Some(bytes) = located.inline_bytes(range) {
        return Ok(ReplyBody::Whole(bytes));
    }
    let is_part = located.pieces.first().is_some_and(|piece| piece.length > range.length());
    let mut reader =
        ReadObject { step: reservation.step, ..ReadObject::new(cx, source, located, Some(range)) };
    if range.length() <= MAX_WHOLE {
        let whole = reader.whole().await?;
        // Copy small ranges of a long piece, because a slice would keep the whole piece in memory.
        let whole = if is_part && range.length() <= SMALL {
            Bytes::copy_from_slice(&whole)
        } else {
            reservation.keep(whole)
        };
        return Ok(ReplyBody::Whole(whole));
    }
    // Read the first bytes before the response begins, so that a failure can still be reported as
    // an error response.
    let first = reader.next().await.map_err(|error| unreadable(&error))?;
    let first = stream::iter(first.map(|data| Ok(reservation.keep(data))));
    let rest = stream::unfold(Some((reader, reservation)), |reader| async move {
        let (mut reader, reservation) = reader?;
        match reader.next().await {
            Ok(Some(data)) => Some((Ok(reservation.keep(data)), Some((reader, reservation)))),
            Ok(None) => None,
            Err(error) => {
                warn!(
                    %error,
                    object = %reader.object,
                    "cannot read the rest of an object, the response is incomplete"
                );
                metrics::counter!("gateway_bodies_broken_off_total").increment(1);
                Some((Err(error), None))
            }
        }
    });
    Ok(ReplyBody::Stream { bytes: first.chain(rest).boxed(), left: range.length() })
}

pub(crate) fn unreadable(error: &io::Error) -> S3Error {
    warn!(%error, "cannot read an object");
    match error.kind() {
        // The stored data is corrupt, so a retry would fail as well.
        io::ErrorKind::InvalidData => S3ErrorCode::InternalError.into(),
        _ => S3ErrorCode::ServiceUnavailable.into(),
    }
}

fn damaged(error: gateway_core::encryption::Damaged) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// Reads an object piece by piece.
pub(crate) struct ReadObject {
    shared: Arc<Shared>,
    by: Requester,
    ids: CallIds,
    source: ObjectSource,
    object: ObjectId,
    /// Offsets of the next byte and of the end of the range. For an encrypted object, they are
    /// offsets in the ciphertext.
    position: u64,
    end: u64,
    pieces: VecDeque<BlockPiece>,
    opener: Option<StreamDecryptor>,
    current: Option<ByteStream>,
    /// Remaining attempts to get new locations from the OM. Reset to [`REFRESHES`] whenever the
    /// read makes progress.
    refreshes: u32,
    /// Maximum number of bytes to request at a time. `None` requests all known pieces.
    step: Option<u64>,
}

impl ReadObject {
    pub(crate) fn new(
        cx: &OpContext,
        source: ObjectSource,
        located: Located,
        range: Option<ByteRange>,
    ) -> Self {
        let Located { object, pieces, opening } = located;
        let wanted = range.map_or(0..0, |range| range.first()..range.last() + 1);
        let (stored, opener) = match opening {
            Some((key, with)) => {
                let mut opener = StreamDecryptor::new(key, wanted, with.stored_first);
                opener.expect(&with.streams);
                (with.stored_first..with.stored_end, Some(opener))
            }
            None => (wanted, None),
        };
        Self {
            shared: Arc::clone(&cx.shared),
            by: cx.by(),
            ids: cx.ids.clone(),
            source,
            object,
            position: stored.start,
            end: stored.end,
            pieces: pieces.into(),
            opener,
            current: None,
            refreshes: REFRESHES,
            step: None,
        }
    }

    /// Returns the rest of the range as one buffer.
    pub(crate) async fn whole(&mut self) -> Result<Bytes, S3Error> {
        let first = self.next().await.map_err(|error| unreadable(&error))?.unwrap_or_default();
        let Some(second) = self.next().await.map_err(|error| unreadable(&error))? else {
            return Ok(first);
        };
        let mut bytes = BytesMut::from(first);
        bytes.extend_from_slice(&second);
        while let Some(data) = self.next().await.map_err(|error| unreadable(&error))? {
            bytes.extend_from_slice(&data);
        }
        Ok(bytes.freeze())
    }

    /// Returns the next bytes, or `None` at the end of the range.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let next = self.next_decrypted().await;
        if next.is_err() {
            self.report_failure().await;
        }
        next
    }

    async fn next_decrypted(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            let Some(opener) = &mut self.opener else { return self.next_stored().await };
            if let Some(bytes) = opener.pull().map_err(damaged)? {
                return Ok(Some(bytes));
            }
            let stored = self.next_stored().await?;
            match (&mut self.opener, stored) {
                (Some(opener), Some(stored)) => opener.push(&stored),
                (Some(opener), None) => return opener.finish().map(|()| None).map_err(damaged),
                (None, stored) => return Ok(stored),
            }
        }
    }

    /// Returns the next bytes as they are stored, without decrypting them.
    async fn next_stored(&mut self) -> io::Result<Option<Bytes>> {
        while self.position < self.end {
            let failed = match &mut self.current {
                Some(stream) => match stream.next().await {
                    Some(Ok(data)) => {
                        self.position += data.len() as u64;
                        // Reset the refresh budget. Read tokens can expire many times during a slow
                        // download, and each expiry requires fresh block locations.
                        self.refreshes = REFRESHES;
                        if self.position > self.end {
                            return Err(io::Error::other(
                                "the blocks contain more bytes than the object",
                            ));
                        }
                        return Ok(Some(data));
                    }
                    None => {
                        self.current = None;
                        continue;
                    }
                    Some(Err(error)) => error,
                },
                None => match self.open().await {
                    Ok(()) => continue,
                    Err(error) => error,
                },
            };
            self.current = None;
            let Some(left) = self.refreshes.checked_sub(1) else {
                return Err(failed);
            };
            self.refreshes = left;
            warn!(
                error = %failed,
                object = %self.object,
                "cannot read an object, refreshing its locations from the OM"
            );
            self.locate(true).await?;
        }
        Ok(None)
    }

    /// Starts reading the known pieces. If `step` is set, reads only up to the next offset that is
    /// a multiple of `step`.
    async fn open(&mut self) -> io::Result<()> {
        if self.pieces.is_empty() {
            self.locate(false).await?;
        }
        // Steps are aligned to chunks, so that no chunk is read twice.
        let end =
            self.step.map_or(self.end, |step| self.end.min((self.position / step + 1) * step));
        let mut expected = self.position;
        let mut pieces = Vec::with_capacity(self.pieces.len());
        while let Some(piece) = self.pieces.pop_front() {
            // A piece may begin before the requested bytes and end after them.
            let skip = expected
                .checked_sub(piece.object_offset)
                .ok_or_else(|| io::Error::other("the OM returned non-contiguous pieces"))?;
            let left = piece.length.saturating_sub(skip);
            let length = left.min(end.saturating_sub(expected));
            let offset = piece.block_offset + skip;
            if length < left && end < self.end {
                if length > 0 {
                    pieces.push(Piece { location: piece.location.clone(), offset, length });
                }
                self.pieces.push_front(piece);
                break;
            }
            if length > 0 {
                expected += length;
                pieces.push(Piece { location: piece.location, offset, length });
            }
        }
        if pieces.is_empty() {
            return Err(io::Error::other("the OM returned no blocks for the object"));
        }
        // The pieces were trimmed above, regardless of what the OM returned. Reading more would
        // exceed the memory that was reserved for this step.
        let requested: u64 = pieces.iter().map(|piece| piece.length).sum();
        assert!(requested <= end - self.position, "a read must end within its step");
        self.current =
            Some(self.shared.blocks.read(pieces, self.ids.next()).await.map_err(io::Error::other)?);
        Ok(())
    }

    fn lookup(&self, wanted: BlockSelection) -> LookupKey {
        LookupKey {
            by: self.by.clone(),
            bucket: self.source.bucket.clone(),
            key: self.source.key.clone(),
            version: self.source.version,
            wanted,
            pinned: Some(self.object),
            refresh: false,
            gave_up: false,
            purpose: om_api::LookupPurpose::Object,
        }
    }

    /// Tells the OM that the object could not be read, so that `trioxide admin status` shows it.
    async fn report_failure(&mut self) {
        let request = LookupKey { gave_up: true, ..self.lookup(BlockSelection::None) };
        // Wait only briefly: the read may have failed because the OM does not respond.
        let cx = CallContext::local(self.ids.next(), self.shared.config.om_timeout / 4);
        // The client gets an error either way.
        let _ = self.shared.om.lookup_key(cx, request).await;
    }

    /// Asks the OM for the location of the remaining bytes.
    async fn locate(&mut self, refresh: bool) -> io::Result<()> {
        // Only `next_stored` gets here, and only while bytes remain.
        assert!(self.position < self.end, "a finished read needs no locations");
        let last = self.end - 1;
        let wanted = match self.opener {
            Some(_) => BlockSelection::Stored(self.position, self.end),
            None => BlockSelection::Range(om_api::ByteRange::Span(self.position, last)),
        };
        let request = LookupKey { refresh, ..self.lookup(wanted) };
        let cx = CallContext::local(self.ids.next(), self.shared.config.om_timeout);
        let read = self.shared.om.lookup_key(cx, request).await.map_err(io::Error::other)?;
        if let (Some(opener), Some(with)) = (&mut self.opener, &read.open_with) {
            opener.expect(&with.streams);
        }
        self.pieces = read.pieces.into();
        Ok(())
    }
}
