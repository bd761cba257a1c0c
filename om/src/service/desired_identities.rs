//! Reconciles identities with the configuration.

use om_api as api;
use om_core::iam::{
    ChangeIam, DesiredIdentities, DesiredUser, IamChange, Plan, PlanError, Planned, plan,
};
use om_core::namespace;
use om_core::rows::{AccessKeyRow, IamId, UserId};
use rpc::{CallContext, CallError};
use tracing::warn;
use types::IamError;

use super::OmService;
use super::calls::ReadError;
use super::iam::new_id;
use super::identities::sealing_failed;
use crate::convert::IntoCore;

type Rejected = api::EnsureIdentitiesRejected;

impl OmService {
    /// Applies the necessary changes, one per log entry, and returns how many were applied. A
    /// rejection skips the remaining changes for that user, group, role or policy only, so that
    /// edits by the account's own users cannot block the rest of the configuration.
    pub(super) async fn ensure_identities(
        &self,
        cx: CallContext,
        request: api::EnsureIdentities,
    ) -> Result<u32, CallError<Rejected>> {
        let pairs: Vec<(String, api::KeyPair)> = request
            .users
            .iter()
            .filter_map(|user| Some((user.name.clone(), user.pair.clone()?)))
            .collect();
        let account = request.account.clone();
        let wanted = request.into_core();
        let Plan { planned, mut pending } = self
            .log
            .read(cx.deadline, |tables| {
                let row = namespace::user(tables, &account)?
                    .ok_or(ReadError::Rejected(Rejected::NoSuchAccount))?;
                let mut generate_id = |prefix: &'static str| IamId(new_id(&*self.entropy, prefix));
                plan(tables, &row, &wanted, &mut generate_id).map_err(|error| match error {
                    PlanError::Invalid { what, why } => {
                        ReadError::Rejected(Rejected::Invalid { what, why })
                    }
                    PlanError::PendingIdentity(one) => {
                        ReadError::Rejected(Rejected::Incomplete { pending: vec![one], made: 0 })
                    }
                    PlanError::Fault(fault) => ReadError::Fault(fault),
                })
            })
            .await?;
        let mut made = 0;
        for Planned { what, change } in planned {
            if pending.iter().any(|one| one.what == what) {
                continue;
            }
            match self.apply_change(&cx, &account, change).await? {
                Ok(()) => made += 1,
                Err(why) => pending.push(api::PendingIdentity { what, why }),
            }
        }
        for (user, pair) in pairs {
            let what = format!("user {user:?}");
            match self.ensure_pair(&cx, &account, user, pair).await? {
                Ok(is_new) => made += u32::from(is_new),
                Err(why) => pending.push(api::PendingIdentity { what, why }),
            }
        }
        if pending.is_empty() {
            return Ok(made);
        }
        Err(CallError::Rejected(Rejected::Incomplete { pending, made }))
    }

    async fn apply_change(
        &self,
        cx: &CallContext,
        account: &UserId,
        change: IamChange,
    ) -> Result<Result<(), IamError>, CallError<Rejected>> {
        // Propose without the call's request id, because one call makes many such changes. Each of
        // them is idempotent.
        let command = ChangeIam { account: account.clone(), change, now: self.clock.now() };
        match self.log.propose(None, command, cx.deadline).await {
            Ok(_) => Ok(Ok(())),
            Err(CallError::Rejected(why)) => Ok(Err(why)),
            Err(CallError::NotApplied(why)) => Err(CallError::NotApplied(why)),
            Err(CallError::Unknown(why)) => Err(CallError::Unknown(why)),
        }
    }

    /// Returns whether a change was necessary.
    async fn ensure_pair(
        &self,
        cx: &CallContext,
        account: &UserId,
        user: String,
        pair: api::KeyPair,
    ) -> Result<Result<bool, IamError>, CallError<Rejected>> {
        let access_key = pair.access_key.clone();
        let (known, is_revoked) = self
            .log
            .read(cx.deadline, |tables| {
                let (row, is_revoked) = (
                    namespace::access_key(tables, &access_key)?,
                    namespace::is_revoked(tables, &access_key)?,
                );
                Ok::<_, ReadError<Rejected>>((row, is_revoked))
            })
            .await?;
        if is_revoked {
            warn!(
                ?account,
                user,
                %pair.access_key,
                "ignoring a configured access key that was revoked or replaced; configure \
                 another one"
            );
            return Ok(Ok(false));
        }
        let is_theirs = |row: &AccessKeyRow| {
            row.user == *account
                && row.holder.as_deref().is_some_and(|holder| holder.eq_ignore_ascii_case(&user))
        };
        if known.is_some_and(|row| is_theirs(&row) && self.holds(&pair, &row)) {
            return Ok(Ok(false));
        }
        self.ensure_seal_check(cx).await?;
        let sealed = self.sealed(access_key, &pair.secret_key.0).map_err(sealing_failed)?;
        let ensured =
            self.apply_change(cx, account, IamChange::EnsureKey { user, pair: sealed }).await?;
        let with_key = |why: IamError| IamError {
            message: format!("access key {}: {}", pair.access_key, why.message),
            ..why
        };
        Ok(ensured.map(|()| true).map_err(with_key))
    }
}

impl IntoCore for api::EnsureIdentities {
    type Core = DesiredIdentities;
    fn into_core(self) -> DesiredIdentities {
        let Self { account: _, policies, groups, users, roles } = self;
        let user = |user: api::DesiredUser| {
            let api::DesiredUser { name, groups, permissions, boundary, pair: _ } = user;
            DesiredUser { name, groups, permissions, boundary }
        };
        DesiredIdentities { policies, groups, users: users.into_iter().map(user).collect(), roles }
    }
}
