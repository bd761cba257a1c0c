//! Copies that need a different encryption or replication than their source. The gateway reads the
//! source and writes the copy like a new object.

use gateway_core::range::RangeRequest;
use gateway_core::{S3Error, S3ErrorCode};
use om_api::{BlockSelection, CommitKey, KeyCopied, ObjectChecksum, OpenKey};
use types::{ChecksumAlgorithm, ChecksumType};

use super::{Copied, CopyObject};
use crate::context::OpContext;
use crate::data::{BlockSink, ObjectSource, ReadObject};
use crate::ops::attributes::to_core_conditions;
use crate::ops::encryption::{ResponseEncryption, Sealing, located};
use crate::ops::put_object::{MAX_PUT, NEVER_OPENED, allowed, commit_key, open_key};
use crate::ops::source::{Moved, look_up_source, move_bytes, source_too_large};

impl CopyObject {
    pub(super) async fn rewrite(self, cx: &OpContext) -> Result<Copied, S3Error> {
        let mut read = look_up_source(cx, &self.source, BlockSelection::All).await?;
        if read.hides_tags && self.tags.is_none() {
            return Err(S3ErrorCode::AccessDenied.into());
        }
        let located = located(&mut read, self.source_customer.as_ref())?;
        let info = read.info;
        to_core_conditions(&self.source_conditions)
            .check_copy_source(info.etag, info.last_modified)?;
        if info.size > MAX_PUT {
            return Err(source_too_large());
        }
        let request = OpenKey {
            by: cx.by(),
            bucket: self.bucket.clone(),
            key: self.key.clone(),
            size: Some(info.size),
            condition: self.condition.clone(),
            locks: self.lock.is_some(),
            encryption: self.encryption.wanted(cx)?,
            storage_class: self.storage_class,
            appends_to: None,
            may_inline: false,
        };
        let may_write = async {
            let request = OpenKey { size: Some(NEVER_OPENED), ..request.clone() };
            allowed(open_key(cx, request, &self.encryption).await)
        };
        let reservation = cx.reserve_for_upload(Some(info.size), may_write).await?;
        let mut opened = open_key(cx, request, &self.encryption).await?;
        let sealed = opened.encryption.take();
        let mut sink = BlockSink::new(cx, opened, reservation);
        let sealing = Sealing::new(sealed, self.encryption.customer())?;
        if let Some(sealing) = &sealing {
            sink.seal_with(sealing.sealer()?);
        }
        let range = RangeRequest::From { first: 0, last: None }.resolve(info.size).ok();
        let source = ObjectSource {
            bucket: self.source.bucket.clone(),
            key: self.source.key.clone(),
            version: self.source.version,
        };
        let known = info.checksum.as_ref().map(|checksum| checksum.checksum.algorithm());
        let algorithm = self.algorithm.or(known).unwrap_or(ChecksumAlgorithm::Crc64Nvme);
        let Moved { blocks, md5, checksum } =
            move_bytes(ReadObject::new(cx, source, located, range), &mut sink, Some(algorithm))
                .await?;
        let etag = Sealing::etag(sealing.as_ref(), md5)?;
        let commit = CommitKey {
            by: cx.by(),
            session: sink.into_session(),
            bucket: self.bucket,
            key: self.key,
            blocks,
            etag,
            checksum: checksum
                .map(|checksum| ObjectChecksum { checksum, kind: ChecksumType::FullObject }),
            attributes: self.attributes.into_attributes(
                info.attributes,
                self.tags,
                self.website_redirect,
            ),
            condition: self.condition,
            lock: self.lock,
            parent: None,
            inline: None,
        };
        let committed = commit_key(cx, commit).await?;
        let encryption = ResponseEncryption::new(
            sealing.as_ref().map(Sealing::scheme),
            self.encryption.customer(),
        );
        let source_version = info.version.filter(|version| !version.is_null());
        Ok(Copied { copied: KeyCopied { committed, source_version, encryption: None }, encryption })
    }
}
