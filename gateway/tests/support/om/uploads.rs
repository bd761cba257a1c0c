//! Multipart upload operations for the in-memory OM.

use super::*;

pub(super) fn create_upload(
    om: &MemoryOm,
    cx: CallContext,
    request: CreateUpload,
) -> Result<UploadCreated, CallError<CreateUploadRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(CreateUploadRejected::Bucket))?;
    let upload = UploadId::from_u128(u128::from(state.number()));
    let number = state.number();
    let encryption = sealing::info(request.encryption.as_ref(), number);
    let CreateUpload { bucket, key, attributes, checksum, .. } = request;
    let (bucket, key) = (at(&bucket), key.as_str().to_owned());
    let (parts, completed) = (BTreeMap::new(), None);
    let row = Upload {
        key,
        bucket,
        attributes,
        checksum,
        parts,
        encryption: encryption.clone(),
        completed,
    };
    state.uploads.insert(upload, row);
    Ok(UploadCreated { upload, encryption, ends: None })
}

pub(super) fn open_part(
    om: &MemoryOm,
    cx: CallContext,
    request: OpenPart,
) -> Result<OpenedKey, CallError<OpenPartRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(OpenPartRejected::Bucket))?;
    let number = state.number();
    let upload =
        state.uploads.get(&request.upload).filter(|upload| upload.key == request.key.as_str());
    let Some(upload) = upload else { return reject(OpenPartRejected::NoSuchUpload) };
    let sealed =
        upload.encryption.clone().map(|info| sealing::seal_with(info, sealing::salt(number)));
    Ok(state.open(request.size, sealed))
}

pub(super) fn commit_part(
    om: &MemoryOm,
    cx: CallContext,
    request: CommitPart,
) -> Result<PartCommitted, CallError<CommitPartRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(CommitPartRejected::Bucket))?;
    let Some(sealed) = state.close(&request.session, &request.blocks) else {
        return reject(CommitPartRejected::NoSuchSession);
    };
    let size = sealing::size(&request.blocks, sealed.is_some());
    let (number, etag, object) = (request.part, request.etag, request.session.object);
    let part = PartSummary {
        number,
        size,
        etag,
        last_modified: AT,
        checksum: request.checksum,
        object,
        range_of: None,
    };
    let Some(upload) = state.uploads.get_mut(&request.upload) else {
        return reject(CommitPartRejected::NoSuchUpload);
    };
    upload.parts.insert(number, (part, request.blocks, sealed.map(|sealed| sealed.stream)));
    Ok(PartCommitted { etag, last_modified: AT, size, source_version: None })
}

pub(super) fn list_parts(
    om: &MemoryOm,
    cx: CallContext,
    request: ListParts,
) -> Result<PartPage, CallError<UploadRejected>> {
    let state = om.checked(&cx, &request.by).map_err(refused(UploadRejected::Bucket))?;
    let upload =
        state.uploads.get(&request.upload).filter(|upload| upload.key == request.key.as_str());
    let Some(upload) = upload else { return reject(UploadRejected::NoSuchUpload) };
    let mut parts: Vec<_> = upload
        .parts
        .values()
        .map(|(part, ..)| part.clone())
        .filter(|part| part.number.get() > request.after)
        .collect();
    let more = parts.len() > request.limit as usize;
    parts.truncate(request.limit as usize);
    Ok(PartPage { upload: upload_info(upload), parts, more })
}

pub(super) fn complete_upload(
    om: &MemoryOm,
    cx: CallContext,
    request: CompleteUpload,
) -> Result<KeyCommitted, CallError<CompleteUploadRejected>> {
    let mut state =
        om.checked(&cx, &request.by).map_err(refused(CompleteUploadRejected::Bucket))?;
    let object = ObjectId(state.number());
    let Some(upload) = state.uploads.get_mut(&request.upload) else {
        return reject(CompleteUploadRejected::NoSuchUpload);
    };
    let (mut blocks, mut parts, mut streams) = (Vec::new(), Vec::new(), Vec::new());
    for named in &request.parts {
        let (part, of_part, salt) =
            upload.parts.get(&named.number).expect("the gateway has checked the parts");
        blocks.extend_from_slice(of_part);
        streams.extend(salt.map(|salt| (salt, part.size)));
        parts.push((part.number, part.size, part.checksum.clone()));
    }
    let size = parts.iter().map(|(_, size, _)| size).sum();
    let streams = upload.encryption.is_some().then_some(streams);
    let info = ObjectInfo {
        encryption: upload.encryption.clone(),
        lock: None,
        ends: None,
        object,
        size,
        etag: request.etag,
        last_modified: AT,
        attributes: upload.attributes.clone(),
        storage_class: None,
        checksum: request.checksum.clone(),
        owner: user(),
        version: None,
        parts: Some(parts.len() as u16),
        part: None,
        part_offset: None,
    };
    let committed = KeyCommitted {
        etag: request.etag,
        last_modified: AT,
        version: None,
        size,
        checksum: request.checksum,
        ends: None,
    };
    upload.completed = Some(Box::new(committed.clone()));
    let (bucket, key) = (upload.bucket.clone(), upload.key.clone());
    let bucket = state.buckets.get_mut(&bucket).expect("there");
    bucket.keys.insert(key, Object { info, blocks, parts, streams });
    Ok(committed)
}

pub(super) fn list_uploads(
    om: &MemoryOm,
    cx: CallContext,
    request: ListUploads,
) -> Result<UploadPage, CallError<BucketRejected>> {
    let state = om.checked(&cx, &request.by).map_err(refused(BucketRejected::Denied))?;
    let summary = |(id, upload): (&UploadId, &Upload)| UploadSummary {
        key: ObjectKey::parse(&upload.key).expect("legal"),
        upload: *id,
        info: upload_info(upload),
    };
    let open = state.uploads.iter().filter(|(_, upload)| upload.completed.is_none());
    let uploads = open.map(summary).collect();
    Ok(UploadPage {
        uploads,
        common_prefixes: Vec::new(),
        next_key_marker: None,
        next_upload_marker: None,
    })
}

pub(super) fn abort_upload(
    om: &MemoryOm,
    cx: CallContext,
    request: AbortUpload,
) -> Result<(), CallError<AbortUploadRejected>> {
    let mut state = om.checked(&cx, &request.by).map_err(refused(AbortUploadRejected::Bucket))?;
    state
        .uploads
        .remove(&request.upload)
        .map(drop)
        .ok_or(CallError::Rejected(AbortUploadRejected::NoSuchUpload))
}
