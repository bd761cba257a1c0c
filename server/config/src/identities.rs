//! `[[iam.user]]`, `[[iam.group]]`, `[[iam.role]]` and `[[iam.policy]]`: IAM identities that must
//! exist after startup.

use std::collections::BTreeMap;
use std::path::PathBuf;

use om_api::{
    DesiredGroup, DesiredPolicies, DesiredRole, DesiredUser, EnsureIdentities, NamedPolicy, UserId,
};
use serde::Deserialize;

use super::desired_identities::{DesiredStateError, ROOT, Reading, Secret};
use super::units::Span;

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct IamSection {
    /// Customer managed policies.
    pub policy: Vec<IamPolicy>,
    pub group: Vec<IamGroup>,
    pub user: Vec<IamUser>,
    pub role: Vec<IamRole>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IamPolicy {
    /// Id of the owning `[[user]]`; `None` means the root administrator. The same applies to every
    /// `account` field below.
    #[serde(default)]
    pub account: Option<String>,
    pub name: String,
    /// Inline JSON, or the path to a JSON file. The same applies to every policy below.
    pub document: String,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IamGroup {
    #[serde(default)]
    pub account: Option<String>,
    pub name: String,
    /// Managed policies, by name or ARN.
    #[serde(default)]
    pub policies: Vec<String>,
    /// Inline policies by name.
    #[serde(default)]
    pub inline: BTreeMap<String, String>,
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IamUser {
    #[serde(default)]
    pub account: Option<String>,
    pub name: String,
    #[serde(default)]
    pub groups: Vec<String>,
    #[serde(default)]
    pub policies: Vec<String>,
    #[serde(default)]
    pub inline: BTreeMap<String, String>,
    #[serde(default)]
    pub boundary: Option<String>,
    #[serde(default)]
    pub access_key: Option<String>,
    #[serde(default)]
    pub secret_key: Option<String>,
    #[serde(default)]
    pub secret_key_file: Option<PathBuf>,
    #[serde(default)]
    pub secret_key_env: Option<String>,
}

impl std::fmt::Debug for IamUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "IamUser({}, {:?})", self.name, self.access_key)
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IamRole {
    #[serde(default)]
    pub account: Option<String>,
    pub name: String,
    /// Trust policy, which says who may assume the role.
    pub trust: String,
    #[serde(default)]
    pub policies: Vec<String>,
    #[serde(default)]
    pub inline: BTreeMap<String, String>,
    #[serde(default)]
    pub boundary: Option<String>,
    /// Maximum duration of a session; `None` means one hour.
    #[serde(default)]
    pub max_session: Option<Span>,
}

#[derive(Default)]
struct Accounts(BTreeMap<String, EnsureIdentities>);

impl Accounts {
    fn account_mut(&mut self, account: &Option<String>) -> &mut EnsureIdentities {
        let id = account.clone().unwrap_or_else(|| ROOT.to_owned());
        self.0.entry(id.clone()).or_insert_with(|| EnsureIdentities {
            account: UserId(id),
            policies: Vec::new(),
            groups: Vec::new(),
            users: Vec::new(),
            roles: Vec::new(),
        })
    }
}

/// Returns the configured identities for each account, sorted by account id.
pub(super) fn wanted(
    section: &IamSection,
    reading: Reading,
) -> Result<Vec<EnsureIdentities>, DesiredStateError> {
    let mut accounts = Accounts::default();
    for policy in &section.policy {
        let what = named("policy", &policy.name);
        let text = reading.text(&format!("{what}: document"), &policy.document)?;
        let known = &mut accounts.account_mut(&policy.account).policies;
        once(&what, known.iter().map(|known| known.name.as_str()), &policy.name)?;
        known.push(NamedPolicy { name: policy.name.clone(), text });
    }
    for group in &section.group {
        let what = named("group", &group.name);
        let permissions = permissions(&what, &group.policies, &group.inline, reading)?;
        let known = &mut accounts.account_mut(&group.account).groups;
        once(&what, known.iter().map(|known| known.name.as_str()), &group.name)?;
        known.push(DesiredGroup { name: group.name.clone(), permissions });
    }
    for user in &section.user {
        let what = named("user", &user.name);
        let permissions = permissions(&what, &user.policies, &user.inline, reading)?;
        let secret = Secret {
            text: &user.secret_key,
            file: &user.secret_key_file,
            variable: &user.secret_key_env,
        };
        let pair = secret.pair(&what, &user.access_key, reading)?;
        let known = &mut accounts.account_mut(&user.account).users;
        once(&what, known.iter().map(|known| known.name.as_str()), &user.name)?;
        let (name, groups, boundary) =
            (user.name.clone(), user.groups.clone(), user.boundary.clone());
        known.push(DesiredUser { name, groups, permissions, boundary, pair });
    }
    for role in &section.role {
        let what = named("role", &role.name);
        let permissions = permissions(&what, &role.policies, &role.inline, reading)?;
        let trust = reading.text(&format!("{what}: trust"), &role.trust)?;
        let max_session =
            role.max_session.map(|span| u32::try_from(span.0.as_secs()).unwrap_or(u32::MAX));
        let known = &mut accounts.account_mut(&role.account).roles;
        once(&what, known.iter().map(|known| known.name.as_str()), &role.name)?;
        known.push(DesiredRole {
            name: role.name.clone(),
            trust,
            permissions,
            boundary: role.boundary.clone(),
            max_session,
        });
    }
    Ok(accounts.0.into_values().collect())
}

fn named(kind: &str, name: &str) -> String {
    format!("iam.{kind} {name:?}")
}

/// Rejects duplicate names, because it would be ambiguous which entry applies.
fn once<'k>(
    what: &str,
    mut known: impl Iterator<Item = &'k str>,
    name: &str,
) -> Result<(), DesiredStateError> {
    if known.any(|known| known.eq_ignore_ascii_case(name)) {
        return Err(DesiredStateError::Given {
            what: what.to_owned(),
            why: "duplicate configuration entry".to_owned(),
        });
    }
    Ok(())
}

fn permissions(
    what: &str,
    policies: &[String],
    inline: &BTreeMap<String, String>,
    reading: Reading,
) -> Result<DesiredPolicies, DesiredStateError> {
    let read = |(name, text): (&String, &String)| {
        let text = reading.text(&format!("{what}: inline.{name}"), text)?;
        Ok(NamedPolicy { name: name.clone(), text })
    };
    Ok(DesiredPolicies {
        policies: policies.to_vec(),
        inline: inline.iter().map(read).collect::<Result<_, _>>()?,
    })
}
