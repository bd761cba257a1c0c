//! Changes to inline policies, and to managed policies and their versions.

use types::{IamError, IamErrorCode, IamValue};

use super::{ChangeContext, Holder, NewEntity, conflict, limit, taken};
use crate::apply_result::{ApplyError, ApplyResult};
use crate::iam::find::{self, Managed, own_policy};
use crate::iam::show;
use crate::iam::view::uses_of;
use crate::rows::{self, ManagedPolicyRow, NamedPolicy, PolicyVersion, named};
use crate::tables::POLICIES;

pub(in crate::iam) const MAX_VERSIONS: usize = 5;
const MAX_ATTACHED: usize = 20;

/// Returns the maximum total length of a holder's inline policies in bytes, not counting
/// whitespace.
fn max_inline_length(holder: &Holder) -> usize {
    match holder {
        Holder::User(_) => 2048,
        Holder::Group(_) => 5120,
        Holder::Role(_) | Holder::Account => 10_240,
    }
}

fn weight(text: &str) -> usize {
    text.bytes().filter(|byte| !byte.is_ascii_whitespace()).count()
}

fn no_inline(name: &str) -> ApplyError<IamError> {
    ApplyError::Rejected(IamError::new(
        IamErrorCode::NoSuchEntity,
        format!("The policy with name {name} cannot be found."),
    ))
}

fn no_version(version: &str) -> ApplyError<IamError> {
    ApplyError::Rejected(IamError::new(
        IamErrorCode::NoSuchEntity,
        format!("Policy version {version} does not exist."),
    ))
}

/// Looks up a policy version by id, such as `v3`.
pub(in crate::iam) fn find_version<'r>(
    row: &'r ManagedPolicyRow,
    version: &str,
) -> ApplyResult<&'r PolicyVersion, IamError> {
    let number: Option<u32> = version.strip_prefix('v').and_then(|number| number.parse().ok());
    row.versions
        .iter()
        .find(|known| Some(known.number) == number)
        .ok_or_else(|| no_version(version))
}

impl ChangeContext<'_> {
    pub(super) fn put_inline(
        &mut self,
        holder: &Holder,
        policy: NamedPolicy,
    ) -> ApplyResult<IamValue, IamError> {
        let max = max_inline_length(holder);
        self.with_permissions(holder, |_, permissions| {
            permissions.inline.retain(|known| known.name != policy.name);
            let others: usize = permissions.inline.iter().map(|known| weight(&known.text)).sum();
            if others + weight(&policy.text) > max {
                return Err(limit(format!("Maximum policy size of {max} bytes exceeded.")));
            }
            let at = permissions.inline.partition_point(|known| known.name < policy.name);
            permissions.inline.insert(at, policy);
            Ok(())
        })
    }

    pub(super) fn delete_inline(
        &mut self,
        holder: &Holder,
        name: &str,
    ) -> ApplyResult<IamValue, IamError> {
        self.with_permissions(holder, |_, permissions| {
            let before = permissions.inline.len();
            permissions.inline.retain(|known| known.name != name);
            if permissions.inline.len() < before { Ok(()) } else { Err(no_inline(name)) }
        })
    }

    pub(super) fn attach(
        &mut self,
        holder: &Holder,
        arn: String,
    ) -> ApplyResult<IamValue, IamError> {
        let policy = self.attachable(&arn)?;
        if *holder == Holder::Account && matches!(policy, Managed::Own(_)) {
            let why = "only built-in policies can be attached to an account, because the account \
                could change its own policies";
            return Err(IamError::new(IamErrorCode::InvalidInput, why).into());
        }
        let arn = self.written_arn(arn)?;
        self.with_permissions(holder, |_, permissions| {
            if permissions.attached.contains(&arn) {
                return Ok(());
            }
            if permissions.attached.len() >= MAX_ATTACHED {
                return Err(limit(format!(
                    "Cannot exceed quota for attached policies: {MAX_ATTACHED}"
                )));
            }
            let at = permissions.attached.partition_point(|known| *known < arn);
            permissions.attached.insert(at, arn);
            Ok(())
        })
    }

    /// Returns the ARN in the policy's original case. Names are case-insensitive, but ARNs are
    /// compared exactly.
    pub(super) fn written_arn(&self, arn: String) -> ApplyResult<String, IamError> {
        Ok(find::policy_arn(self.tables(), &self.account, &arn)?.unwrap_or(arn))
    }

    pub(super) fn detach(&mut self, holder: &Holder, arn: &str) -> ApplyResult<IamValue, IamError> {
        let written = self.written_arn(arn.to_owned())?;
        let arn = written.as_str();
        self.with_permissions(holder, |_, permissions| {
            let before = permissions.attached.len();
            permissions.attached.retain(|known| known != arn);
            let missing = || {
                IamError::new(IamErrorCode::NoSuchEntity, format!("Policy {arn} was not found."))
            };
            if permissions.attached.len() < before { Ok(()) } else { Err(missing().into()) }
        })
    }

    fn put_policy(&mut self, row: &ManagedPolicyRow) {
        rows::put(self.tables, POLICIES, &named(&self.account.id, &row.name), row);
    }

    pub(super) fn create_policy(
        &mut self,
        new: NewEntity,
        text: String,
    ) -> ApplyResult<IamValue, IamError> {
        if find::policy(self.tables(), &self.account.id, &new.name)?.is_some() {
            return Err(taken("Policy", &new.name));
        }
        self.check_quota(POLICIES, 1_500, "Policies")?;
        let row = ManagedPolicyRow {
            name: new.name,
            path: new.path,
            id: new.id,
            created: self.now,
            updated: self.now,
            description: new.description,
            tags: new.tags,
            versions: vec![PolicyVersion { number: 1, text, created: self.now }],
            default: 1,
            last: 1,
        };
        self.put_policy(&row);
        Ok(IamValue::field("Policy", show::policy(&self.account, &row, 0)))
    }

    pub(super) fn create_policy_version(
        &mut self,
        arn: &str,
        text: String,
        is_default: bool,
    ) -> ApplyResult<IamValue, IamError> {
        let mut row = own_policy(self.tables(), &self.account, arn)?;
        if row.versions.len() >= MAX_VERSIONS {
            return Err(limit(format!(
                "A managed policy can have up to {MAX_VERSIONS} versions. Delete one first."
            )));
        }
        row.last += 1;
        // `last` also counts deleted versions. Requests identify versions by number, so a number
        // must not be reused for another document.
        assert!(
            row.versions.iter().all(|version| version.number < row.last),
            "the policy {} already has version {}",
            row.name,
            row.last
        );
        let version = PolicyVersion { number: row.last, text, created: self.now };
        if is_default {
            row.default = version.number;
        }
        row.updated = self.now;
        let shown = show::version(&version, is_default, false);
        row.versions.push(version);
        self.put_policy(&row);
        Ok(IamValue::field("PolicyVersion", shown))
    }

    pub(super) fn delete_policy_version(
        &mut self,
        arn: &str,
        version: &str,
    ) -> ApplyResult<IamValue, IamError> {
        let mut row = own_policy(self.tables(), &self.account, arn)?;
        let number = find_version(&row, version)?.number;
        if number == row.default {
            return Err(conflict("Cannot delete the default version of a policy."));
        }
        row.versions.retain(|known| known.number != number);
        self.put_policy(&row);
        Ok(IamValue::empty())
    }

    pub(super) fn set_default_version(
        &mut self,
        arn: &str,
        version: &str,
    ) -> ApplyResult<IamValue, IamError> {
        let mut row = own_policy(self.tables(), &self.account, arn)?;
        row.default = find_version(&row, version)?.number;
        row.updated = self.now;
        self.put_policy(&row);
        Ok(IamValue::empty())
    }

    pub(super) fn delete_policy(&mut self, arn: &str) -> ApplyResult<IamValue, IamError> {
        let row = own_policy(self.tables(), &self.account, arn)?;
        let written = self.written_arn(arn.to_owned())?;
        if !uses_of(self.tables(), &self.account, &written)?.is_empty() {
            return Err(conflict("Cannot delete a policy attached to entities."));
        }
        if row.versions.len() > 1 {
            return Err(conflict(
                "This policy has more than one version. Before you delete a policy, you must \
                 delete the policy's versions.",
            ));
        }
        self.tables.delete(POLICIES, &named(&self.account.id, &row.name));
        Ok(IamValue::empty())
    }
}
