//! Object operations for the in-memory OM.

use super::*;

pub(super) fn commit_key(
    om: &MemoryOm,
    cx: CallContext,
    request: CommitKey,
) -> Result<KeyCommitted, CallError<CommitRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(CommitRejected::Bucket))?;
    let Some(sealed) = state.close(&request.session, &request.blocks) else {
        return reject(CommitRejected::NoSuchSession);
    };
    let Some(bucket) = state.buckets.get_mut(&at(&request.bucket)) else {
        return reject(CommitRejected::Bucket(BucketRejected::NoSuchBucket));
    };
    let current = bucket.keys.get(request.key.as_str()).map(|object| object.info.etag);
    if let Some(which) = failing(&request.condition, current) {
        return reject(CommitRejected::PreconditionFailed(Some(which)));
    }
    let size = sealing::size(&request.blocks, sealed.is_some());
    let streams = sealed.as_ref().map(|sealed| vec![(sealed.stream, size)]);
    let info = ObjectInfo {
        encryption: sealed.map(|sealed| sealed.info),
        lock: None,
        ends: None,
        object: request.session.object,
        size,
        etag: request.etag,
        last_modified: AT,
        attributes: request.attributes,
        storage_class: None,
        checksum: request.checksum.clone(),
        owner: user(),
        version: None,
        parts: None,
        part: None,
        part_offset: None,
    };
    let object = Object { info, blocks: request.blocks, parts: Vec::new(), streams };
    bucket.keys.insert(request.key.as_str().to_owned(), object);
    Ok(KeyCommitted {
        etag: request.etag,
        last_modified: AT,
        version: None,
        size,
        checksum: request.checksum,
        ends: None,
    })
}

pub(super) fn lookup_key(
    om: &MemoryOm,
    cx: CallContext,
    request: LookupKey,
) -> Result<ObjectRead, CallError<LookupRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(LookupRejected::Bucket))?;
    state.failed_reads += u64::from(request.gave_up);
    let Some(bucket) = state.buckets.get(&at(&request.bucket)) else {
        return reject(LookupRejected::Bucket(BucketRejected::NoSuchBucket));
    };
    let Some(object) = bucket.keys.get(request.key.as_str()) else {
        return reject(LookupRejected::NoSuchKey);
    };
    if request.version.is_some_and(|version| !version.is_null()) {
        return reject(LookupRejected::NoSuchVersion);
    }
    if request.pinned.is_some_and(|pinned| pinned != object.info.object) {
        return reject(LookupRejected::Replaced);
    }
    let mut info = object.info.clone();
    let size = info.size;
    let (first, length) = match request.wanted {
        BlockSelection::None | BlockSelection::PartList { .. } => (0, 0),
        BlockSelection::All | BlockSelection::Stored(..) => (0, size),
        BlockSelection::Range(ByteRange::Span(first, last)) if first < size => {
            (first, last.min(size - 1) - first + 1)
        }
        BlockSelection::Range(ByteRange::From(first)) if first < size => (first, size - first),
        BlockSelection::Range(ByteRange::Suffix(length)) => {
            (size.saturating_sub(length), length.min(size))
        }
        BlockSelection::Range(_) => (0, 0),
        BlockSelection::Part(number) if object.parts.is_empty() && number.get() == 1 => (0, size),
        BlockSelection::Part(number) => {
            let mut offset = 0;
            for (part, length, checksum) in &object.parts {
                if *part == number {
                    info.part =
                        Some(PartInfo { number, size: *length, checksum: checksum.clone() });
                    info.part_offset = Some(offset);
                    break;
                }
                offset += length;
            }
            let Some(part) = &info.part else { return reject(LookupRejected::NoSuchPart) };
            (offset, part.size)
        }
    };
    let (first, end) = match (&object.streams, request.wanted) {
        (Some(_), BlockSelection::Stored(first, end)) => (first, end),
        (Some(streams), _) => sealing::stored(streams, first, length),
        (None, _) => (first, first + length),
    };
    let all = pieces(object, first, end - first);
    // Return only two pieces at a time, so that long reads have to ask for more.
    let more = all.len() > 2;
    let pieces: Vec<BlockPiece> = all.into_iter().take(2).collect();
    let open_with = match (&object.streams, &object.info.encryption) {
        (Some(streams), Some(info)) => sealing::open_with(info, streams, (first, end), &pieces),
        (_, _) => None,
    };
    Ok(ObjectRead {
        info,
        pieces,
        more,
        parts: Vec::new(),
        open_with,
        needed_acl: false,
        hides_tags: false,
    })
}

pub(super) fn delete_key(
    om: &MemoryOm,
    cx: CallContext,
    request: DeleteKey,
) -> Result<DeletedKey, CallError<DeleteKeyRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(DeleteKeyRejected::Bucket))?;
    let Some(bucket) = state.buckets.get_mut(&at(&request.bucket)) else {
        return reject(DeleteKeyRejected::Bucket(BucketRejected::NoSuchBucket));
    };
    let key = request.deletion.key.as_str();
    if let Some(object) = bucket.keys.get(key)
        && let Some(which) = failing(&request.deletion.condition, Some(object.info.etag))
    {
        return reject(DeleteKeyRejected::PreconditionFailed(Some(which)));
    }
    bucket.keys.remove(key);
    Ok(DeletedKey::default())
}

pub(super) fn delete_keys(
    om: &MemoryOm,
    cx: CallContext,
    request: DeleteKeys,
) -> Result<Vec<Result<DeletedKey, DeleteKeyRejected>>, CallError<BucketRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(BucketRejected::Denied))?;
    let Some(bucket) = state.buckets.get_mut(&at(&request.bucket)) else {
        return reject(BucketRejected::NoSuchBucket);
    };
    let one = |deletion: KeyDeletion| {
        let there = bucket.keys.get(deletion.key.as_str());
        match there.and_then(|object| failing(&deletion.condition, Some(object.info.etag))) {
            Some(which) => Err(DeleteKeyRejected::PreconditionFailed(Some(which))),
            None => {
                bucket.keys.remove(deletion.key.as_str());
                Ok(DeletedKey::default())
            }
        }
    };
    Ok(request.deletions.into_iter().map(one).collect())
}

pub(super) fn copy_key(
    om: &MemoryOm,
    cx: CallContext,
    request: CopyKey,
) -> Result<KeyCopied, CallError<CopyRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(CopyRejected::Bucket))?;
    let source = state
        .buckets
        .get(&at(&request.source_bucket))
        .and_then(|b| b.keys.get(request.source_key.as_str()));
    let Some(mut object) = source.cloned() else {
        return reject(CopyRejected::NoSuchSourceKey);
    };
    if request.encryption.is_some() || object.info.encryption.is_some() {
        return reject(CopyRejected::NeedsBytes);
    }
    let onto_itself = request.source_bucket == request.bucket && request.source_key == request.key;
    match request.attributes {
        CopyAttributes::Source if onto_itself => return reject(CopyRejected::OntoItself),
        CopyAttributes::Source => {}
        CopyAttributes::Replace(attributes) => object.info.attributes = attributes,
    }
    object.info.object = ObjectId(state.number());
    object.info.checksum = request.checksum.or(object.info.checksum);
    let ObjectInfo { etag, size, ref checksum, .. } = object.info;
    let committed = KeyCommitted {
        etag,
        last_modified: AT,
        version: None,
        size,
        checksum: checksum.clone(),
        ends: None,
    };
    let Some(bucket) = state.buckets.get_mut(&at(&request.bucket)) else {
        return reject(CopyRejected::Bucket(BucketRejected::NoSuchBucket));
    };
    bucket.keys.insert(request.key.as_str().to_owned(), object);
    Ok(KeyCopied { committed, source_version: None, encryption: None })
}

pub(super) fn list_keys(
    om: &MemoryOm,
    cx: CallContext,
    request: ListKeys,
) -> Result<KeyPage, CallError<BucketRejected>> {
    let state = om.checked(&cx, &request.by).map_err(refused(BucketRejected::Denied))?;
    let Some(bucket) = state.buckets.get(&at(&request.bucket)) else {
        return reject(BucketRejected::NoSuchBucket);
    };
    let mut entries: Vec<ListEntry> = Vec::new();
    for (key, object) in bucket.keys.iter().filter(|(key, _)| key.starts_with(&request.prefix)) {
        let rest = &key[request.prefix.len()..];
        let rolled = request
            .delimiter
            .as_ref()
            .and_then(|d| Some(&key[..request.prefix.len() + rest.find(d)? + d.len()]));
        let name = rolled.unwrap_or(key);
        let begins = match &request.start {
            ListStart::Beginning => true,
            ListStart::After(text) => name > text.as_str(),
            ListStart::At(text) => name >= text.as_str(),
        };
        let seen = matches!(entries.last(), Some(ListEntry::CommonPrefix(last)) if last == name);
        if !begins || seen {
            continue;
        }
        if entries.len() == request.limit as usize {
            return Ok(KeyPage {
                entries,
                next: Some(ListStart::At(name.to_owned())),
                seeks: 1,
                needed_acl: false,
            });
        }
        entries.push(match rolled {
            Some(prefix) => ListEntry::CommonPrefix(prefix.to_owned()),
            None => ListEntry::Key(KeySummary {
                key: ObjectKey::parse(key).expect("legal"),
                size: object.info.size,
                etag: object.info.etag,
                last_modified: AT,
                storage_class: None,
                owner: user().into(),
                checksum: None,
            }),
        });
    }
    Ok(KeyPage { entries, next: None, seeks: 1, needed_acl: false })
}
