//! Creates, changes and deletes accounts while the cluster is running. Accounts in the
//! configuration are [created or updated](super::identities) at each startup.
//!
//! Only administrators of the cluster may do this. Otherwise, users could escalate their privileges
//! by creating an account with a certain name: an existing policy may already trust that name, or
//! the configuration may make it an administrator at the next startup.

use om_access::AdminAction;
use om_api as api;
use om_core::EnsureUser;
use om_core::iam::account_named;
use om_core::rows::{AccessKeyId, UserId};
use rpc::{CallContext, CallError};

use super::OmService;
use super::calls::{Kind, proposal_id};
use super::identities::{sealing_failed, show};
use crate::convert::IntoApi;
use crate::secrets::{new_access_key, new_secret};

type Rejected = api::AccountRejected;

impl OmService {
    pub(super) async fn create_account(
        &self,
        cx: CallContext,
        request: api::CreateAccount,
    ) -> Result<api::CreatedAccount, CallError<Rejected>> {
        self.require_admin(&cx, &request.by).await?;
        request.check().map_err(CallError::Rejected)?;
        let api::CreateAccount { by: _, user, email, is_admin, volume, generates_key_pair } =
            request;
        let pair = if generates_key_pair {
            self.ensure_seal_check(&cx).await?;
            let pair = self
                .sealed(AccessKeyId(new_access_key(&*self.entropy)), &new_secret(&*self.entropy));
            Some(pair.map_err(sealing_failed)?)
        } else {
            None
        };
        let (id, display_name, now) = (user.id, user.display_name, self.clock.now());
        let account =
            EnsureUser { user: id, display_name, email, is_admin, pair, now, origin: None, volume };
        let command = om_core::CreateAccount { account };
        let created =
            self.log.propose(proposal_id(&cx, Kind::CreateAccount), command, cx.deadline).await;
        let account = created.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        // On a retry, return the key pair that the first attempt stored, not the newly generated
        // one.
        let pair =
            account.access_keys.first().map(|access_key| self.kept_pair(access_key)).transpose()?;
        Ok(api::CreatedAccount { account: show(account), pair })
    }

    pub(super) async fn update_account(
        &self,
        cx: CallContext,
        request: api::UpdateAccount,
    ) -> Result<api::UserInfo, CallError<Rejected>> {
        let account = self.account_to_change(&cx, &request.by, &request.account).await?;
        request.check().map_err(CallError::Rejected)?;
        let api::UpdateAccount { by: _, account: _, display_name, email, is_admin } = request;
        let command = om_core::UpdateAccount { account, display_name, email, is_admin };
        let updated =
            self.log.propose(proposal_id(&cx, Kind::UpdateAccount), command, cx.deadline).await;
        updated.map(show).map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    pub(super) async fn delete_account(
        &self,
        cx: CallContext,
        request: api::DeleteAccount,
    ) -> Result<(), CallError<Rejected>> {
        let account = self.account_to_change(&cx, &request.by, &request.account).await?;
        let command = om_core::DeleteAccount { account, now: self.clock.now() };
        let deleted =
            self.log.propose(proposal_id(&cx, Kind::DeleteAccount), command, cx.deadline).await;
        deleted.map_err(|error| error.map_rejection(IntoApi::into_api))
    }

    /// Resolves an account number or id to the account's id. Does not fail if the account is
    /// missing: the command reports that, so that a retried deletion gets the same reply as the
    /// first attempt.
    async fn account_to_change(
        &self,
        cx: &CallContext,
        by: &api::Requester,
        named: &str,
    ) -> Result<UserId, CallError<Rejected>> {
        self.log
            .read(cx.deadline, |tables| {
                self.administer::<Rejected>(tables, by, AdminAction::Administer, None)?;
                Ok(account_named(tables, named)?)
            })
            .await
    }
}
