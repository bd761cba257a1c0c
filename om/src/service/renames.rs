//! Renames an object within its bucket.

use om_access::Action;
use om_api as api;
use om_core::AuthorizedSnapshot;
use rpc::{CallContext, CallError};
use sha2::{Digest, Sha256};
use types::{BucketId, RequestId};

use super::OmService;
use super::calls::{Kind, denied, proposal_id_for_attempt, retry_on_conflict};
use crate::convert::IntoApi;

impl OmService {
    pub(super) async fn rename_key(
        &self,
        cx: CallContext,
        request: api::RenameKey,
    ) -> Result<api::KeyCommitted, CallError<api::RenameRejected>> {
        retry_on_conflict(api::RenameRejected::Changed, |attempt| {
            self.try_to_rename_key(&cx, request.clone(), attempt)
        })
        .await
    }

    async fn try_to_rename_key(
        &self,
        cx: &CallContext,
        request: api::RenameKey,
        attempt: u8,
    ) -> Result<api::KeyCommitted, CallError<api::RenameRejected>> {
        let (bucket, owner, account, authorized, origin, replace_limit) = self
            .log
            .read(cx.deadline, |tables| {
                type Rejected = api::RenameRejected;
                let entry = self.open::<Rejected>(tables, &request.by, &request.bucket)?;
                let limit =
                    entry.allow_replacing::<Rejected>(tables, Action::PutObject, &request.key)?;
                // The command pins the source object in `authorized`, so it needs no `ReplaceLimit`
                // for the source.
                let of_source = entry.allow_replacing::<Rejected>(
                    tables,
                    Action::DeleteObject,
                    &request.source,
                )?;
                // A directory moves with its contents. Policies may treat the new names
                // differently, so the requester must be allowed to read, delete and write all of
                // the contents.
                entry.allow_contents::<Rejected>(Action::PutObject, &request.key, limit.clone())?;
                entry.allow_contents::<Rejected>(
                    Action::DeleteObject,
                    &request.source,
                    of_source,
                )?;
                entry.allow_contents::<Rejected>(Action::GetObject, &request.source, None)?;
                if request.condition.probes()
                    || request.conditions != api::ReadConditions::default()
                {
                    entry.may_probe(tables, &request.key, None)?.map_err(denied)?;
                }
                // If the source is missing, the command reports that.
                let source =
                    entry.object::<Rejected>(tables, Action::GetObject, &request.source, None)?;
                let authorized = AuthorizedSnapshot::from_row(source.as_ref().ok());
                let account = entry
                    .identity
                    .account()
                    .map(|account| account.id.0.clone())
                    .unwrap_or_default();
                Ok((
                    entry.bucket.id,
                    entry.identity.user_id().cloned(),
                    account,
                    authorized,
                    entry.origin(cx),
                    limit,
                ))
            })
            .await?;
        let named = request
            .token
            .as_deref()
            .map(|token| (token_id(token, &account, bucket, attempt), parameters(&request)));
        let command = om_core::RenameKey {
            bucket,
            source: request.source,
            source_conditions: request.source_conditions,
            key: request.key,
            condition: request.condition,
            conditions: request.conditions,
            owner,
            now: self.clock.stamp(),
            origin,
            authorized: Some(Box::new(authorized)),
            replace_limit,
        };
        let renamed = match named {
            None => {
                self.log
                    .propose(
                        proposal_id_for_attempt(cx, Kind::Rename, attempt),
                        command,
                        cx.deadline,
                    )
                    .await
            }
            Some((id, parameters)) => {
                let once = om_core::RenameOnce { rename: command, parameters };
                let answered = self.log.propose(Some(id), once, cx.deadline).await;
                let answered =
                    answered.map_err(|error| error.map_rejection(|never| match never {}))?;
                if answered.parameters != parameters {
                    return Err(CallError::Rejected(api::RenameRejected::TokenOfAnother));
                }
                answered.outcome.map_err(CallError::Rejected)
            }
        };
        renamed.map(IntoApi::into_api).map_err(|error| error.map_rejection(IntoApi::into_api))
    }
}

/// Returns the request id for a client's idempotency token. Tokens are scoped to one account and
/// bucket. The hash includes the attempt number only from the second attempt on, so the first
/// attempt has the same id as in earlier releases.
fn token_id(token: &str, account: &str, bucket: BucketId, attempt: u8) -> RequestId {
    let mut hasher = Sha256::new_with_prefix(&[attempt][..usize::from(attempt > 0)]);
    for part in
        [b"rename".as_slice(), token.as_bytes(), account.as_bytes(), &bucket.0.to_be_bytes()]
    {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    RequestId::from_u128(u128::from_be_bytes(half(hasher)))
}

/// Returns a digest of the request parameters. It detects a reused token: a retry must have the
/// same parameters.
fn parameters(request: &api::RenameKey) -> [u8; 16] {
    let api::RenameKey {
        by: _,
        bucket: _,
        source,
        source_conditions,
        key,
        condition,
        conditions,
        token: _,
    } = request;
    half(Sha256::new_with_prefix(tables::encode(&(
        source,
        source_conditions,
        key,
        condition,
        conditions,
    ))))
}

fn half(hasher: Sha256) -> [u8; 16] {
    let digest: [u8; 32] = hasher.finalize().into();
    let mut half = [0; 16];
    half.copy_from_slice(&digest[..16]);
    half
}
