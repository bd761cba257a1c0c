//! Cache of effective policies, so that requests do not have to parse them.
//!
//! Cached policies are validated against the account row, which stores the log index of the last
//! policy change. Each request checks that row in the same snapshot as its other rows, so changes
//! take effect as soon as they are applied, even across a failover. Every change to a policy must
//! therefore rewrite the account row. Cached identities ([`crate::row_cache`]) rely on this, too.

use std::sync::Arc;

use om_access::{EffectivePolicies, IdentityRef, PolicySource, session_policies};
use om_core::iam::account_row;
use om_core::rows::{AccessKeyId, CredentialRow, UserRow};
use om_policy::Policy;
use tables::{ReadTables, StorageFault};

use crate::text_cache::{PolicyText, TextCache, text_cache};

#[derive(Debug)]
pub(crate) struct PolicyCache {
    /// Policies keyed by account, identity type, and user or role name.
    policies: TextCache<(String, u8, String), Arc<EffectivePolicies>>,
    /// Session policies by access key. Access keys are never reused.
    sessions: TextCache<AccessKeyId, Session>,
}

#[derive(Clone)]
struct Session {
    policies: Arc<Vec<Policy>>,
    text_length: usize,
}

impl Default for PolicyCache {
    fn default() -> Self {
        Self { policies: text_cache(), sessions: text_cache() }
    }
}

impl PolicyText for Arc<EffectivePolicies> {
    fn text_length(&self) -> usize {
        EffectivePolicies::text_length(self)
    }
}

impl PolicyText for Session {
    fn text_length(&self) -> usize {
        self.text_length
    }
}

fn place(account: &UserRow, holder: IdentityRef<'_>) -> (String, u8, String) {
    let (kind, name) = match holder {
        IdentityRef::Root => (0, ""),
        IdentityRef::User(name) => (1, name),
        IdentityRef::Role(name) => (2, name),
    };
    (account.id.0.clone(), kind, name.to_ascii_lowercase())
}

impl PolicySource for PolicyCache {
    fn get(
        &self,
        tables: &dyn ReadTables,
        account: &UserRow,
        holder: IdentityRef<'_>,
    ) -> Result<Arc<EffectivePolicies>, StorageFault> {
        let changed = account_row(tables, &account.id)?.changed;
        let place = place(account, holder);
        if let Some(policies) =
            self.policies.get(&place).filter(|policies| policies.at() == changed)
        {
            return Ok(policies);
        }
        let policies = Arc::new(EffectivePolicies::load(tables, account, holder)?);
        self.policies.insert(place, Arc::clone(&policies));
        Ok(policies)
    }

    fn session(&self, access_key: &AccessKeyId, row: &CredentialRow) -> Arc<Vec<Policy>> {
        if row.policies.is_empty() {
            return Arc::default();
        }
        if let Some(session) = self.sessions.get(access_key) {
            return session.policies;
        }
        let policies = Arc::new(session_policies(row));
        let text_length = row.policies.iter().map(String::len).sum();
        self.sessions
            .insert(access_key.clone(), Session { policies: Arc::clone(&policies), text_length });
        policies
    }
}
