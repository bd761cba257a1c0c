//! Callers, and how they match a statement's `Principal` element.
//!
//! A statement that names an account matches all callers from that account. An `Allow` in such a
//! statement is sufficient for the account's root user. Other users and roles also need a policy of
//! their own that allows the request. A user, role or session is named by its ARN.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_principal.html>

use std::fmt;

use super::MalformedPolicy;
use super::json::Json;

/// The requester, represented as a policy principal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    Anonymous,
    /// The root user of an account, which signs with the account's own credentials.
    Root(Account),
    /// An IAM user. The name includes its path: `engineering/ada`.
    User {
        account: Account,
        name: String,
    },
    /// A role session. The role name includes its path.
    Session {
        account: Account,
        role: String,
        session: String,
    },
    /// A service that acts on its own behalf: `logging.s3.amazonaws.com`.
    Service(String),
    /// A federated user requesting a role. Holds the identity provider's ARN.
    Federated(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub id: String,
    /// Canonical id, which ACLs use.
    pub canonical: String,
}

impl Caller {
    pub fn account(&self) -> Option<&Account> {
        match self {
            Self::Root(account) | Self::User { account, .. } | Self::Session { account, .. } => {
                Some(account)
            }
            Self::Anonymous | Self::Service(_) | Self::Federated(_) => None,
        }
    }

    /// Returns the value of `aws:PrincipalArn`. For a session this is the ARN of its role.
    pub fn principal_arn(&self) -> Option<String> {
        match self {
            Self::Session { account, role, .. } => {
                Some(format!("arn:aws:iam::{}:role/{role}", account.id))
            }
            other => other.arn(),
        }
    }

    /// Returns the caller's ARN, or `None` for a caller without an account.
    pub fn arn(&self) -> Option<String> {
        match self {
            Self::Root(account) => Some(format!("arn:aws:iam::{}:root", account.id)),
            Self::User { account, name } => {
                Some(format!("arn:aws:iam::{}:user/{name}", account.id))
            }
            // A session ARN omits the role's path.
            Self::Session { account, role, session } => {
                let name = role.rsplit('/').next().unwrap_or(role);
                Some(format!("arn:aws:sts::{}:assumed-role/{name}/{session}", account.id))
            }
            Self::Anonymous | Self::Service(_) | Self::Federated(_) => None,
        }
    }
}

/// How closely a statement matches a caller, from the least to the most specific match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PrincipalMatch {
    /// The statement names the account that the caller belongs to.
    Account,
    /// The statement applies to everybody.
    Everyone,
    /// The statement names the role that the caller assumed.
    Role,
    /// The statement names the caller itself.
    Exact,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Principal {
    Everybody,
    Account(String),
    User { account: String, name: String },
    Role { account: String, name: String },
    Session { account: String, role: String, session: String },
    Canonical(String),
    Service(String),
    Federated(String),
}

/// A statement's principals. `NotPrincipal` inverts the match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Principals {
    named: Vec<Principal>,
    is_negated: bool,
}

impl Principals {
    pub(super) fn everybody() -> Self {
        Self { named: vec![Principal::Everybody], is_negated: false }
    }

    pub(super) fn parse(value: &Json, is_negated: bool) -> Result<Self, MalformedPolicy> {
        let named = match value {
            Json::Text(text) if text == "*" => vec![Principal::Everybody],
            Json::Object(kinds) if !kinds.is_empty() => {
                let mut named = Vec::new();
                for (kind, values) in kinds {
                    for text in super::parse::texts(values, "Principal")? {
                        let principal = Principal::parse(kind, &text);
                        named.push(principal.ok_or(MalformedPolicy::Principal(text))?);
                    }
                }
                named
            }
            Json::Text(text) => return Err(MalformedPolicy::Principal(text.clone())),
            _ => return Err(MalformedPolicy::Form("Principal")),
        };
        if named.is_empty() {
            return Err(MalformedPolicy::Missing("Principal"));
        }
        Ok(Self { named, is_negated })
    }

    pub(super) fn mean(&self, caller: &Caller) -> Option<PrincipalMatch> {
        let matched = self.named.iter().filter_map(|principal| principal.means(caller)).max();
        match (matched, self.is_negated) {
            (None, true) => Some(PrincipalMatch::Everyone),
            (Some(_), true) => None,
            (matched, false) => matched,
        }
    }

    pub(super) fn include_everybody(&self) -> bool {
        self.is_negated || self.named.contains(&Principal::Everybody)
    }
}

impl Principal {
    fn parse(kind: &str, text: &str) -> Option<Self> {
        if text == "*" && matches!(kind, "AWS" | "Federated") {
            return Some(Self::Everybody);
        }
        // A lone `*` means everybody. AWS does not allow wildcards within a name.
        if text.is_empty() || text.contains(['*', '?']) {
            return None;
        }
        match kind {
            "AWS" => Self::of_aws(text),
            "CanonicalUser" => Some(Self::Canonical(text.to_owned())),
            "Service" if text.contains('.') => Some(Self::Service(text.to_owned())),
            "Federated" => Some(Self::Federated(text.to_owned())),
            _ => None,
        }
    }

    fn of_aws(text: &str) -> Option<Self> {
        if !text.contains([':', '/']) {
            return Some(Self::Account(text.to_owned()));
        }
        let fields: Vec<&str> = text.splitn(6, ':').collect();
        let ["arn", "aws", service, "", account, resource] = fields.as_slice() else { return None };
        let account = (*account).to_owned();
        let (kind, name) = resource.split_once('/').unwrap_or((resource, ""));
        match (*service, kind) {
            ("iam", "root") if name.is_empty() && !account.is_empty() => {
                Some(Self::Account(account))
            }
            _ if name.is_empty() || name.ends_with('/') => None,
            ("iam", "user") => Some(Self::User { account, name: name.to_owned() }),
            ("iam", "role") if !account.is_empty() => {
                Some(Self::Role { account, name: name.to_owned() })
            }
            ("sts", "assumed-role") if !account.is_empty() => {
                let (role, session) = name.split_once('/')?;
                Some(Self::Session { account, role: role.to_owned(), session: session.to_owned() })
            }
            _ => None,
        }
    }

    fn means(&self, caller: &Caller) -> Option<PrincipalMatch> {
        let as_itself = |is_so: bool| is_so.then_some(PrincipalMatch::Exact);
        let of_account = |is_so: bool| match caller {
            Caller::Root(_) => as_itself(is_so),
            _ => is_so.then_some(PrincipalMatch::Account),
        };
        match (self, caller) {
            (Self::Everybody, _) => Some(PrincipalMatch::Everyone),
            (Self::Service(named), Caller::Service(service)) => as_itself(named == service),
            (Self::Federated(named), Caller::Federated(provider)) => as_itself(named == provider),
            // A policy may name an account by its canonical id if the account has no number, or had
            // none when the policy was written.
            (Self::Account(id), _) => of_account(
                caller
                    .account()
                    .is_some_and(|account| account.id == *id || account.canonical == *id),
            ),
            (Self::Canonical(id), _) => {
                of_account(caller.account().is_some_and(|account| account.canonical == *id))
            }
            // Some S3 stores have users without accounts, with ARNs such as
            // `arn:aws:iam:::user/name`. In Trioxide, each of these users is an account.
            (Self::User { account, name }, Caller::Root(root)) => {
                as_itself(account.is_empty() && (root.canonical == *name || root.id == *name))
            }
            (Self::User { account, name }, Caller::User { account: of, name: is }) => {
                as_itself(of.id == *account && is == name)
            }
            (Self::Role { account, name }, Caller::Session { account: of, role, .. }) => {
                (of.id == *account && role == name).then_some(PrincipalMatch::Role)
            }
            (
                Self::Session { account, role, session },
                Caller::Session { account: of, role: of_role, session: is },
            ) => {
                let name = of_role.rsplit('/').next().unwrap_or(of_role);
                as_itself(of.id == *account && name == role && is == session)
            }
            (
                Self::User { .. }
                | Self::Role { .. }
                | Self::Session { .. }
                | Self::Service(_)
                | Self::Federated(_),
                Caller::Anonymous
                | Caller::Root(_)
                | Caller::User { .. }
                | Caller::Session { .. }
                | Caller::Service(_)
                | Caller::Federated(_),
            ) => None,
        }
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anonymous => f.write_str("anonymous"),
            Self::Service(name) | Self::Federated(name) => f.write_str(name),
            Self::Root(_) | Self::User { .. } | Self::Session { .. } => {
                f.write_str(&self.arn().unwrap_or_default())
            }
        }
    }
}
