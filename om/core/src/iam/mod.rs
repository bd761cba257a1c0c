//! Identity and access management within accounts, as in AWS IAM: users, groups, roles, and their
//! policies and keys.
//!
//! [`read`] parses a call into a query ([`View`]) or a change ([`ChangeIam`]), and checks
//! everything that does not depend on existing data. `om-access` decides whether the caller may
//! perform the action on the [`Subject`] of the call. Policies identify the subject by its ARN.
//!
//! Invariants:
//! - Names of the same kind are unique within an account, ignoring case.
//! - An access key always belongs to the same user or account. After it is deleted, its id cannot
//!   be used again.
//! - Each change updates [`crate::rows::AccountRow::changed`], which invalidates all cached
//!   policies of the account.

mod builtin;
mod call;
mod change;
mod desired;
mod find;
mod names;
mod query;
mod show;
#[cfg(test)]
mod tests;
mod view;

pub use call::{Call, Caller, Own, Simulation, Subject, Work, read};
pub use change::{ChangeIam, Holder, IamChange, NewEntity, Renaming, Tagged};
pub use desired::{DesiredIdentities, DesiredUser, Plan, PlanError, Planned, plan};
pub use find::{account_by_id, account_named, account_row, group, policy, provider, role, user};
pub(crate) use names::preferred_number;
pub use names::{Kind, arn, split_arn};
pub use query::Query;
pub use show::date;
pub use view::{Page, PolicyScope, View};

use change::provider_url;
use tables::{ReadTables, StorageFault};
use types::IamError;

use crate::rows::{UserId, UserRow};

/// Validates session tags.
pub fn check_session_tags(tags: &[(String, String)]) -> Result<(), IamError> {
    names::check_tags(tags, 50)
}

/// Returns the current document of the managed policy with this ARN, if it exists.
pub fn managed_text(
    tables: &dyn ReadTables,
    account: &UserRow,
    arn: &str,
) -> Result<Option<String>, StorageFault> {
    Ok(find::managed(tables, account, arn)?.and_then(|policy| policy.text().map(str::to_owned)))
}

/// Returns the path and the name in their original case. A request may use a different case, but
/// policies are case-sensitive.
fn place(
    tables: &dyn ReadTables,
    account: &UserId,
    kind: Kind,
    name: &str,
) -> Result<Option<(String, String)>, StorageFault> {
    Ok(match kind {
        Kind::User => user(tables, account, name)?.map(|row| (row.path, row.name)),
        Kind::Group => group(tables, account, name)?.map(|row| (row.path, row.name)),
        Kind::Role => role(tables, account, name)?.map(|row| (row.path, row.name)),
        Kind::Policy => policy(tables, account, name)?.map(|row| (row.path, row.name)),
        Kind::OidcProvider => provider(tables, account, name)?.map(|row| ("/".to_owned(), row.url)),
    })
}

/// Returns the ARN with the resource's name in its original case.
fn known_arn(
    tables: &dyn ReadTables,
    account: &UserRow,
    text: &str,
) -> Result<String, StorageFault> {
    if let Some(known) = find::policy_arn(tables, account, text)? {
        return Ok(known);
    }
    if let Some(url) = provider_url(&account.account_id(), text) {
        let known = provider(tables, &account.id, &url)?;
        return Ok(known.map_or_else(
            || text.to_owned(),
            |row| arn(account, Kind::OidcProvider, "/", &row.url),
        ));
    }
    for kind in [Kind::User, Kind::Role] {
        if let Some((of, _, name)) = split_arn(text, kind)
            && of == account.account_id()
            && let Some((path, name)) = place(tables, &account.id, kind, name)?
        {
            return Ok(arn(account, kind, &path, &name));
        }
    }
    Ok(text.to_owned())
}

impl Subject {
    /// Returns the ARN that policies use for this subject. If the resource does not exist, its path
    /// is assumed to be `/`.
    pub fn arn(&self, tables: &dyn ReadTables, account: &UserRow) -> Result<String, StorageFault> {
        let id = &account.id;
        Ok(match self {
            Self::Account => format!("arn:aws:iam::{}:*", account.account_id()),
            Self::Arn(text) => known_arn(tables, account, text)?,
            Self::New(kind, path, name) => arn(account, *kind, path, name),
            Self::Named(kind, name) => {
                let known = place(tables, id, *kind, name)?;
                let (path, name) = known.unwrap_or_else(|| ("/".to_owned(), name.clone()));
                arn(account, *kind, &path, &name)
            }
            Self::Renamed { kind, name, new } => {
                let known = place(tables, id, *kind, name)?;
                let (path, name) = known.unwrap_or_else(|| ("/".to_owned(), name.clone()));
                arn(
                    account,
                    *kind,
                    new.path.as_deref().unwrap_or(&path),
                    new.name.as_deref().unwrap_or(&name),
                )
            }
        })
    }
}
