//! Conversions between requests and replies (`om-api`) and commands and rows (`om-core`).
//!
//! Types from `om-types` are shared by the API and the core, so they need no conversion.

mod encryption;
mod rejections;

use om_access::Requester;
use om_api as api;
use om_core as core;
use om_core::rows::Session;

pub(crate) use encryption::shown;

pub(crate) trait IntoCore {
    type Core;
    fn into_core(self) -> Self::Core;
}

pub(crate) trait IntoApi {
    type Api;
    fn into_api(self) -> Self::Api;
}

impl<T: IntoApi> IntoApi for Option<T> {
    type Api = Option<T::Api>;
    fn into_api(self) -> Self::Api {
        self.map(IntoApi::into_api)
    }
}

impl IntoCore for &api::Requester {
    type Core = Requester;
    fn into_core(self) -> Requester {
        match self {
            api::Requester::Anonymous { .. } => Requester::Anonymous,
            api::Requester::Signed { access_key, secret_version, .. } => Requester::Signed {
                access_key: access_key.clone(),
                secret_version: *secret_version,
            },
            api::Requester::System => Requester::System,
            api::Requester::LogDelivery { of } => Requester::LogDelivery { of: of.clone() },
        }
    }
}

impl IntoCore for api::WriteSession {
    type Core = Session;
    fn into_core(self) -> Session {
        Session { object: self.object, bucket: self.bucket, opened: self.opened }
    }
}

impl IntoApi for Session {
    type Api = api::WriteSession;
    fn into_api(self) -> api::WriteSession {
        api::WriteSession {
            object: self.object,
            bucket: self.bucket,
            opened: self.opened,
            replication: None,
        }
    }
}

impl IntoApi for core::KeyCommitted {
    type Api = api::KeyCommitted;
    fn into_api(self) -> api::KeyCommitted {
        api::KeyCommitted {
            etag: self.etag,
            last_modified: self.modified,
            version: self.version,
            size: self.size,
            checksum: self.checksum,
            // The service adds the expiration date, which depends on the lifecycle rules.
            ends: None,
        }
    }
}

impl IntoApi for core::KeyCopied {
    type Api = api::KeyCopied;
    fn into_api(self) -> api::KeyCopied {
        api::KeyCopied {
            committed: self.committed.into_api(),
            source_version: self.source_version,
            encryption: None,
        }
    }
}

impl IntoApi for core::PartCommitted {
    type Api = api::PartCommitted;
    fn into_api(self) -> api::PartCommitted {
        api::PartCommitted {
            etag: self.etag,
            last_modified: self.modified,
            size: self.size,
            source_version: self.source_version,
        }
    }
}
