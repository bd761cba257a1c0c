//! Per-request log records: the audit log line and the bucket access log record.

use std::sync::Arc;

use gateway_core::RequestHead;
use gateway_core::dispatch::S3Operation;
use om_api::Requester;
use smol_str::ToSmolStr;
use types::{BucketPath, ObjectKey};

use crate::access_log::{AccessLogs, Arrival, Entry};
use crate::audit::AuditRecord;
use crate::authenticator::Authentication;
use crate::data::RequestBody;

#[derive(Debug, Default)]
pub(crate) struct RequestLog {
    pub(crate) audit: AuditRecord,
    /// `None` if the request is not recorded in an access log.
    pub(crate) access: Option<Box<Entry>>,
    /// The target bucket, once its volume is known.
    pub(crate) bucket: Option<BucketPath>,
}

impl RequestLog {
    pub(crate) fn set_target(
        &mut self,
        logs: &Arc<AccessLogs>,
        head: &RequestHead,
        arrival: Arrival,
    ) {
        self.bucket = head.bucket_path();
        self.audit.bucket = self.bucket.as_ref().map(BucketPath::to_smolstr);
        self.audit.key = head.target.key.as_ref().map(|key| key.as_str().into());
        self.access = Entry::start(logs, head, arrival);
    }

    pub(crate) fn set_operation(&mut self, head: &RequestHead, operation: S3Operation) {
        self.audit.operation = Some(operation.name().into());
        if let Some(entry) = &mut self.access {
            entry.set_operation(head, operation);
        }
    }

    pub(crate) fn set_requester(&mut self, authentication: &Authentication) {
        if let Requester::Signed { access_key, .. } = &authentication.by {
            self.audit.access_key = Some(access_key.0.as_str().into());
            self.audit.user = authentication.user.as_ref().map(|user| user.id.0.as_str().into());
        }
        if let Some(entry) = &mut self.access {
            entry.set_requester(authentication.user.as_ref().map(|user| &user.id));
        }
    }

    /// Records an object key taken from the request body.
    pub(crate) fn set_key(&mut self, key: &ObjectKey) {
        self.audit.key = Some(key.as_str().into());
        if let Some(entry) = &mut self.access {
            entry.set_key(key);
        }
    }

    /// Records how many body bytes were read, and when the last one arrived.
    pub(crate) fn set_received(&mut self, body: &RequestBody) {
        self.audit.bytes_in = body.received();
        if let Some(entry) = &mut self.access {
            entry.set_received(body.ended());
        }
    }
}
