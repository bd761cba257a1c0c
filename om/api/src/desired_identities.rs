//! Identities that the configuration defines for an account. The server creates or updates them
//! when it starts.

use minicbor::{Decode, Encode};
use om_types::{DesiredGroup, DesiredPolicies, DesiredRole, NamedPolicy, PendingIdentity, UserId};
use types::IamError;

use crate::KeyPair;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DesiredUser {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub groups: Vec<String>,
    #[n(2)]
    pub permissions: DesiredPolicies,
    #[n(3)]
    pub boundary: Option<String>,
    /// The user's key pair. Replaces any previously configured pair.
    #[n(4)]
    pub pair: Option<KeyPair>,
}

/// Creates or updates an account's identities. Identities not listed in the request are left
/// unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EnsureIdentities {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub policies: Vec<NamedPolicy>,
    #[n(2)]
    pub groups: Vec<DesiredGroup>,
    #[n(3)]
    pub users: Vec<DesiredUser>,
    #[n(4)]
    pub roles: Vec<DesiredRole>,
}

impl EnsureIdentities {
    /// Narrows the request to the `pending` identities, so that a retry skips those already
    /// applied.
    pub fn only(mut self, pending: &[PendingIdentity]) -> Self {
        let is_one = |kind: &str, name: &str| {
            pending.iter().any(|pending| pending.what == format!("{kind} {name:?}"))
        };
        self.policies.retain(|policy| is_one("policy", &policy.name));
        self.groups.retain(|group| is_one("group", &group.name));
        self.users.retain(|user| is_one("user", &user.name));
        self.roles.retain(|role| is_one("role", &role.name));
        self
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum EnsureIdentitiesRejected {
    #[n(0)]
    #[error("no such account")]
    NoSuchAccount,
    /// An identity is misconfigured. `what` identifies it, for example `user "carol"`. Nothing was
    /// changed.
    #[n(1)]
    #[error("{what}: {}", why.message)]
    Invalid {
        #[n(0)]
        what: String,
        #[n(1)]
        why: IamError,
    },
    /// Some identities could not be created or updated, for example because they refer to a policy
    /// that does not exist. All others were created or updated.
    #[n(2)]
    #[error("{} identities or policies could not be created", pending.len())]
    Incomplete {
        #[n(0)]
        pending: Vec<PendingIdentity>,
        #[n(1)]
        made: u32,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::IamErrorCode;

    #[test]
    fn only_keeps_the_identities_that_could_not_be_created() {
        let user = |name: &str| DesiredUser {
            name: name.into(),
            groups: Vec::new(),
            permissions: DesiredPolicies::default(),
            boundary: None,
            pair: None,
        };
        let group = DesiredGroup { name: "carol".into(), permissions: DesiredPolicies::default() };
        let wanted = EnsureIdentities {
            account: UserId("ada".into()),
            policies: Vec::new(),
            groups: vec![group],
            users: vec![user("carol"), user("dora")],
            roles: Vec::new(),
        };
        let why = IamError::new(IamErrorCode::LimitExceeded, "full");
        let left = wanted.clone().only(&[PendingIdentity { what: "user \"carol\"".into(), why }]);
        assert_eq!(
            left,
            EnsureIdentities { groups: Vec::new(), users: vec![user("carol")], ..wanted }
        );
    }
}
