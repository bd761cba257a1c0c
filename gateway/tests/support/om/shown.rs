//! Builds OM replies from the fake OM's state.

use om_api::*;

use super::*;

pub(super) fn bucket_info(name: &str, bucket: &Bucket) -> BucketInfo {
    BucketInfo {
        id: BucketId(1),
        name: BucketName::parse(name).expect("legal"),
        volume: VolumeName::s3v(),
        owner: user(),
        created: AT,
        location: bucket.location.clone(),
        layout: BucketLayout::ObjectStore,
        replication: Replication::One,
        versioning: Versioning::Unversioned,
        object_lock: None,
        quota: Quota::default(),
        usage: None,
    }
}

pub(super) fn pieces(object: &Object, first: u64, length: u64) -> Vec<BlockPiece> {
    let (mut offset, mut found) = (0, Vec::new());
    for block in &object.blocks {
        let from = first.max(offset);
        let to = (first + length).min(offset + block.length);
        if from < to {
            let location = location(block.block, block.length, PipelineId(1));
            found.push(BlockPiece {
                object_offset: from,
                block_offset: from - offset,
                length: to - from,
                location,
            });
        }
        offset += block.length;
    }
    found
}

pub(super) fn upload_info(upload: &Upload) -> UploadInfo {
    UploadInfo {
        initiator: user(),
        owner: user(),
        initiated: AT,
        storage_class: None,
        checksum: upload.checksum,
        completed: upload.completed.clone(),
        encryption: upload.encryption.clone(),
        ends: None,
    }
}

/// Returns the bucket's key in [`State::buckets`].
pub(super) fn at(bucket: &BucketPath) -> String {
    bucket.to_string()
}

pub(super) fn location(block: BlockId, length: u64, pipeline: PipelineId) -> BlockLocation {
    let replica = Replica { datanode: DatanodeId(1), endpoint: Endpoint("dn:1".into()) };
    BlockLocation {
        block,
        pipeline,
        replicas: vec![replica],
        length,
        token: Bytes::from_static(b"token"),
        inline: None,
    }
}
