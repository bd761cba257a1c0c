//! Appends to an object.

use om_api as api;
use om_api::BucketRejected::NoSuchBucket;
use rpc::{CallContext, CallError};

use super::OmService;
use super::calls::{Kind, ReadError, proposal_id};
use crate::convert::{IntoApi, IntoCore};

/// Maximum size of an object after an append: 5 TiB, as for a multipart upload.
const MAX_OBJECT: u64 = 5 << 40;

impl OmService {
    pub(super) async fn append_key(
        &self,
        cx: CallContext,
        request: api::AppendKey,
    ) -> Result<api::KeyCommitted, CallError<api::AppendRejected>> {
        type Rejected = api::AppendRejected;
        let session = request.session.into_core();
        let found = self
            .log
            .read(cx.deadline, |tables| {
                let entry = match self.open::<Rejected>(tables, &request.by, &request.bucket) {
                    Ok(entry) if entry.bucket.id == session.bucket => entry,
                    Ok(_) | Err(ReadError::Rejected(Rejected::Bucket(NoSuchBucket))) => {
                        return Ok(None);
                    }
                    Err(stop) => return Err(stop),
                };
                // The command already pins the append target, so the returned `ReplaceLimit` is not
                // needed.
                entry.allow_write_if(tables, &request.key, &request.condition)?;
                Ok(Some((self.lifecycles.get(tables, &entry.bucket)?, entry.origin(&cx))))
            })
            .await?;
        let Some((rules, origin)) = found else {
            self.close(&cx, session)
                .await
                .map_err(|error| error.map_rejection(|never| match never {}))?;
            return Err(CallError::Rejected(Rejected::Bucket(NoSuchBucket)));
        };
        let key = request.key.clone();
        let command = om_core::AppendKey {
            session,
            key: request.key,
            base: request.base,
            blocks: request.blocks,
            etag: request.etag,
            checksum: request.checksum,
            part_checksum: request.part_checksum,
            condition: request.condition,
            max_size: MAX_OBJECT,
            now: self.now_after(session.opened),
            origin,
        };
        let appended = self.log.propose(proposal_id(&cx, Kind::Append), command, cx.deadline).await;
        let appended = appended
            .map(IntoApi::into_api)
            .map_err(|error| error.map_rejection(IntoApi::into_api))?;
        Ok(self.with_end(rules, (session.bucket, &key), appended))
    }
}
