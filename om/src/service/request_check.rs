//! Checks the requester before a request is processed.

use om_api as api;
use rpc::{CallContext, NotApplied, Peer};

/// A request that can be checked before it is processed.
pub(super) trait RequestCheck {
    /// Returns the requester; `None` if only the caller's certificate authorizes the request.
    fn by(&self) -> Option<&api::Requester>;

    /// Whether the request is part of writing an object. These are the only requests that the log
    /// delivery service may make.
    const WRITES: bool = false;
}

macro_rules! asks {
    (
        writes: $($write:ident),* $(,)?;
        by: $($named:ident),* $(,)?;
        nobody: $($nobody:ty),* $(,)?
    ) => {
        $(impl RequestCheck for api::$write {
            fn by(&self) -> Option<&api::Requester> { Some(&self.by) }
            const WRITES: bool = true;
        })*
        $(impl RequestCheck for api::$named {
            fn by(&self) -> Option<&api::Requester> { Some(&self.by) }
        })*
        $(impl RequestCheck for $nobody {
            fn by(&self) -> Option<&api::Requester> { None }
        })*
    };
}

asks! {
    writes: OpenKey, AllocateBlocks, CommitKey;
    by: CreateBucket, DeleteBucket, GetBucket, ListBuckets, LookupKey, DeleteKey, DeleteKeys,
        CopyKey, ListKeys, CreateUpload, OpenPart, CommitPart, CopyPart, ListParts, CompleteUpload,
        AbortUpload, ListUploads, CreateSecret, RevokeSecret, ListUsers, CreateAccount,
        UpdateAccount, DeleteAccount, SetVersioning, SetBucketLock, ListVersions, UpdateVersion,
        RenameKey, AppendKey, GetBucketConfig, SetBucketConfig, CreateKmsKey, ListKmsKeys,
        ChangeKmsKey, GetAcl, SetAcl, GetUndelivered, IamCall, Explain, GetAccountBlock,
        SetAccountBlock, CreateVolume, GetVolume, ListVolumes, DeleteVolume, SetVolume,
        SetBucketQuota, ListVolumeBuckets, ListChanges, ReadSnapshot;
    nobody: (), api::LocateMove, api::FinishMove, api::SigningKeyRequest, api::SignatureV2,
        api::AbandonKey, api::GetServingSettings, api::GetLoggedBuckets, api::EnsureUser,
        api::EnsureIdentities, api::TransferLeadership
}

impl RequestCheck for api::Requester {
    fn by(&self) -> Option<&api::Requester> {
        Some(self)
    }
}

/// Checks the requester. Only Trioxide itself, in this process, may act as the system. A call from
/// another process that claims to be the system is refused.
pub(super) fn check<R: RequestCheck>(cx: &CallContext, request: &R) -> Result<(), NotApplied> {
    match (&cx.peer, request.by()) {
        (_, Some(api::Requester::LogDelivery { .. })) if !R::WRITES => {
            Err(NotApplied::Refused("the log delivery service may only write objects".to_owned()))
        }
        (Peer::Node { .. }, Some(api::Requester::System)) => {
            Err(NotApplied::Refused(format!("{:?} may not act as the system", cx.peer)))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rpc::PeerRole;
    use std::time::Duration;
    use types::RequestId;

    #[test]
    fn other_processes_cannot_act_as_the_system() {
        let local = CallContext::local(RequestId::from_u128(1), Duration::from_secs(1));
        let gateway = Peer::Node { role: PeerRole::Gateway, name: "g1".into() };
        let remote = CallContext { peer: gateway, ..local.clone() };
        assert_eq!(check(&local, &api::Requester::System), Ok(()));
        assert!(matches!(check(&remote, &api::Requester::System), Err(NotApplied::Refused(_))));
        assert_eq!(check(&remote, &api::Requester::anonymous()), Ok(()));
    }

    #[test]
    fn the_log_delivery_service_can_only_write_objects() {
        let cx = CallContext::local(RequestId::from_u128(1), Duration::from_secs(1));
        let by = || api::Requester::LogDelivery { of: vec![types::BucketId(7)] };
        let session = api::WriteSession {
            object: types::ObjectId(1),
            bucket: types::BucketId(7),
            opened: types::Timestamp(1),
            replication: None,
        };
        assert_eq!(
            check(
                &cx,
                &api::AllocateBlocks {
                    by: by(),
                    session,
                    count: 1,
                    exclude: Vec::new(),
                    reached: None
                }
            ),
            Ok(())
        );
        let bucket = types::BucketPath::in_s3v(types::BucketName::parse("logs").expect("legal"));
        let refused = check(&cx, &api::DeleteBucket { by: by(), bucket });
        assert!(matches!(refused, Err(NotApplied::Refused(_))));
        assert!(matches!(check(&cx, &by()), Err(NotApplied::Refused(_))));
    }
}
