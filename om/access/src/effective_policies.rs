//! Parsed policies that apply to an account's root user, an IAM user or a role.

use om_core::iam::{self, account_row, managed_text};
use om_core::rows::{IamId, IdentityPolicies, Tags, UserRow};
use om_policy::{Policy, PolicyKind, Source};
use tables::{ReadTables, StorageFault};
use types::LogIndex;

/// An identity within an account. Users and roles are referenced by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdentityRef<'a> {
    Root,
    User(&'a str),
    Role(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ParsedPolicy {
    name: String,
    policy: Policy,
}

/// Policies that apply to one identity. A cached value is valid as long as
/// [`EffectivePolicies::at`] is the last change recorded in the account's row.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EffectivePolicies {
    at: Option<LogIndex>,
    /// Id of the user or role. `None` for the root user, and if the user or role does not exist.
    pub id: Option<IamId>,
    /// Path and name, without the leading slash.
    pub full_name: String,
    pub tags: Tags,
    /// Groups that the user belongs to.
    pub(crate) groups: Vec<IamId>,
    own: Vec<ParsedPolicy>,
    boundary: Option<ParsedPolicy>,
    administration: Vec<ParsedPolicy>,
    text: usize,
}

impl EffectivePolicies {
    pub fn load(
        tables: &dyn ReadTables,
        account: &UserRow,
        holder: IdentityRef<'_>,
    ) -> Result<Self, StorageFault> {
        let settings = account_row(tables, &account.id)?;
        let mut policies = Self { at: settings.changed, ..Self::default() };
        let mut administration = Vec::new();
        policies.collect(tables, account, &settings.permissions, &mut administration)?;
        policies.administration = administration;
        let mut own = Vec::new();
        match holder {
            IdentityRef::Root => {}
            IdentityRef::User(name) => {
                let Some(row) = iam::user(tables, &account.id, name)? else { return Ok(policies) };
                policies.collect(tables, account, &row.permissions, &mut own)?;
                for group in &row.groups {
                    if let Some(group) = iam::group(tables, &account.id, group)? {
                        policies.collect(tables, account, &group.permissions, &mut own)?;
                        policies.groups.push(group.id);
                    }
                }
                policies.set_identity(row.id, &row.path, &row.name, row.tags);
                policies.boundary = policies.load_boundary(tables, account, row.boundary)?;
            }
            IdentityRef::Role(name) => {
                let Some(row) = iam::role(tables, &account.id, name)? else { return Ok(policies) };
                policies.collect(tables, account, &row.permissions, &mut own)?;
                policies.set_identity(row.id, &row.path, &row.name, row.tags);
                policies.boundary = policies.load_boundary(tables, account, row.boundary)?;
            }
        }
        policies.own = own;
        Ok(policies)
    }

    fn set_identity(&mut self, id: IamId, path: &str, name: &str, tags: Tags) {
        self.id = Some(id);
        self.full_name = format!("{}{name}", path.trim_start_matches('/'));
        self.tags = tags;
    }

    fn parse(&mut self, name: &str, text: &str) -> ParsedPolicy {
        self.text += text.len();
        // Deny everything if a stored policy cannot be parsed, because it may have contained `Deny`
        // statements.
        let policy = Policy::parse(text, PolicyKind::Identity)
            .unwrap_or_else(|_| Policy::deny_all_for_identity());
        ParsedPolicy { name: name.to_owned(), policy }
    }

    fn collect(
        &mut self,
        tables: &dyn ReadTables,
        account: &UserRow,
        permissions: &IdentityPolicies,
        into: &mut Vec<ParsedPolicy>,
    ) -> Result<(), StorageFault> {
        for inline in &permissions.inline {
            into.push(self.parse(&inline.name, &inline.text));
        }
        for arn in &permissions.attached {
            if let Some(text) = managed_text(tables, account, arn)? {
                into.push(self.parse(arn, &text));
            }
        }
        Ok(())
    }

    /// Loads a permissions boundary. If the policy does not exist, the boundary allows nothing.
    fn load_boundary(
        &mut self,
        tables: &dyn ReadTables,
        account: &UserRow,
        arn: Option<String>,
    ) -> Result<Option<ParsedPolicy>, StorageFault> {
        let Some(arn) = arn else { return Ok(None) };
        Ok(Some(match managed_text(tables, account, &arn)? {
            Some(text) => self.parse(&arn, &text),
            None => ParsedPolicy { name: arn, policy: Policy::deny_all_for_identity() },
        }))
    }

    pub fn at(&self) -> Option<LogIndex> {
        self.at
    }

    /// Returns the total length of the policy documents in bytes. The cache uses it to estimate how
    /// much memory this value needs.
    pub fn text_length(&self) -> usize {
        self.text
    }

    pub(crate) fn own(&self) -> Vec<Source<'_>> {
        sources(&self.own)
    }

    pub(crate) fn boundary(&self) -> Option<Source<'_>> {
        self.boundary.as_ref().map(|held| Source { name: &held.name, policy: &held.policy })
    }

    pub(crate) fn administration(&self) -> Vec<Source<'_>> {
        sources(&self.administration)
    }
}

fn sources(held: &[ParsedPolicy]) -> Vec<Source<'_>> {
    held.iter().map(|held| Source { name: &held.name, policy: &held.policy }).collect()
}
