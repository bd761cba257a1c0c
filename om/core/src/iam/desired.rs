//! Compares an account's identities with the desired state in the configuration, and plans the
//! necessary changes.
//!
//! The plan creates or updates everything that is in the configuration. It does not change
//! identities and policies that are not in the configuration.

use om_policy::{Policy, PolicyKind};
use om_types::{DesiredGroup, DesiredPolicies, DesiredRole, NamedPolicy, PendingIdentity};
use tables::{ReadTables, StorageFault};
use types::{IamError, IamErrorCode};

use super::builtin::builtin;
use super::call::MAX_SECONDS;
use super::change::{Holder, IamChange, MAX_VERSIONS, NewEntity};
use super::find::{self, policy_arn};
use super::names::{Kind, arn, check_name};
use crate::rows::{IamId, IdentityPolicies, ManagedPolicyRow, UserRow};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DesiredUser {
    pub name: String,
    pub groups: Vec<String>,
    pub permissions: DesiredPolicies,
    pub boundary: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DesiredIdentities {
    /// The account's managed policies.
    pub policies: Vec<NamedPolicy>,
    pub groups: Vec<DesiredGroup>,
    pub users: Vec<DesiredUser>,
    pub roles: Vec<DesiredRole>,
}

/// A change, and the identity or policy that it affects, such as `user "carol"`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Planned {
    pub what: String,
    pub change: IamChange,
}

#[derive(Debug)]
pub struct Plan {
    pub planned: Vec<Planned>,
    /// Identities that refer to a policy that does not exist yet. The plan contains no changes for
    /// these identities.
    pub pending: Vec<PendingIdentity>,
}

/// Error from planning the changes to an identity.
#[derive(Debug)]
pub enum PlanError {
    /// The configuration is invalid, so this identity can never be created.
    Invalid {
        what: String,
        why: IamError,
    },
    /// This identity refers to a policy that does not exist yet. Changes to other identities can
    /// still be planned.
    PendingIdentity(PendingIdentity),
    Fault(StorageFault),
}

impl From<StorageFault> for PlanError {
    fn from(fault: StorageFault) -> Self {
        Self::Fault(fault)
    }
}

/// Returns the changes in the order in which they must be made. `new_id` generates the ids of new
/// identities.
///
/// Changes that remove permissions come before changes that grant them. If the plan is interrupted,
/// the identity never has more permissions than configured.
pub fn plan(
    tables: &dyn ReadTables,
    account: &UserRow,
    wanted: &DesiredIdentities,
    new_id: &mut dyn FnMut(&'static str) -> IamId,
) -> Result<Plan, PlanError> {
    let plan = Plan { planned: Vec::new(), pending: Vec::new() };
    let mut planner = Planner { tables, account, wanted, new_id, what: String::new(), plan };
    wanted.policies.iter().try_for_each(|policy| planner.one(|planner| planner.policy(policy)))?;
    wanted.groups.iter().try_for_each(|group| planner.one(|planner| planner.group(group)))?;
    wanted.users.iter().try_for_each(|user| planner.one(|planner| planner.user(user)))?;
    wanted.roles.iter().try_for_each(|role| planner.one(|planner| planner.role(role)))?;
    Ok(planner.plan)
}

struct Planner<'a> {
    tables: &'a dyn ReadTables,
    account: &'a UserRow,
    wanted: &'a DesiredIdentities,
    new_id: &'a mut dyn FnMut(&'static str) -> IamId,
    /// Kind and name of the identity or policy whose changes are being planned.
    what: String,
    plan: Plan,
}

impl Planner<'_> {
    /// Plans all changes to one identity, or none if the identity refers to a policy that does not
    /// exist yet.
    fn one(
        &mut self,
        plan: impl FnOnce(&mut Self) -> Result<(), PlanError>,
    ) -> Result<(), PlanError> {
        let before = self.plan.planned.len();
        match plan(self) {
            Err(PlanError::PendingIdentity(pending)) => {
                self.plan.planned.truncate(before);
                self.plan.pending.push(pending);
                Ok(())
            }
            planned => planned,
        }
    }

    /// Starts planning the next identity or policy, and checks its name.
    fn begin(&mut self, kind: Kind, name: &str, max: usize) -> Result<(), PlanError> {
        self.what = format!("{} {name:?}", kind.word());
        check_name("name", name, max).map_err(|why| self.invalid(why))
    }

    fn invalid(&self, why: IamError) -> PlanError {
        PlanError::Invalid { what: self.what.clone(), why }
    }

    fn push(&mut self, change: IamChange) {
        self.plan.planned.push(Planned { what: self.what.clone(), change });
    }

    fn entity(&mut self, name: &str, prefix: &'static str, boundary: Option<String>) -> NewEntity {
        let id = (self.new_id)(prefix);
        NewEntity {
            name: name.to_owned(),
            path: "/".to_owned(),
            id,
            tags: Vec::new(),
            boundary,
            description: None,
        }
    }

    fn check_text(&self, name: &str, text: &str, kind: PolicyKind) -> Result<(), PlanError> {
        let malformed = |error| {
            IamError::new(IamErrorCode::MalformedPolicyDocument, format!("{name}: {error}"))
        };
        Policy::parse(text, kind).map(drop).map_err(|error| self.invalid(malformed(error)))
    }

    fn policy(&mut self, wanted: &NamedPolicy) -> Result<(), PlanError> {
        self.begin(Kind::Policy, &wanted.name, 128)?;
        self.check_text("document", &wanted.text, PolicyKind::Identity)?;
        match find::policy(self.tables, &self.account.id, &wanted.name)? {
            None => {
                let new = self.entity(&wanted.name, "ANPA", None);
                self.push(IamChange::CreatePolicy { new, text: wanted.text.clone() });
            }
            Some(row) if row.text() == Some(&wanted.text) => {}
            Some(row) => {
                let arn = arn(self.account, Kind::Policy, &row.path, &row.name);
                if let Some(version) = superfluous(&row) {
                    self.push(IamChange::DeletePolicyVersion { arn: arn.clone(), version });
                }
                self.push(IamChange::CreatePolicyVersion {
                    arn,
                    text: wanted.text.clone(),
                    is_default: true,
                });
            }
        }
        Ok(())
    }

    fn group(&mut self, wanted: &DesiredGroup) -> Result<(), PlanError> {
        self.begin(Kind::Group, &wanted.name, 128)?;
        let has = match find::group(self.tables, &self.account.id, &wanted.name)? {
            Some(row) => row.permissions,
            None => {
                let new = self.entity(&wanted.name, "AGPA", None);
                self.push(IamChange::CreateGroup(new));
                IdentityPolicies::default()
            }
        };
        self.permissions(&Holder::Group(wanted.name.clone()), &has, &wanted.permissions)
    }

    fn user(&mut self, wanted: &DesiredUser) -> Result<(), PlanError> {
        self.begin(Kind::User, &wanted.name, 64)?;
        let holder = Holder::User(wanted.name.clone());
        let boundary = wanted.boundary.as_deref().map(|name| self.arn_of(name)).transpose()?;
        let (has, groups) = match find::user(self.tables, &self.account.id, &wanted.name)? {
            Some(row) => {
                self.boundary(&holder, row.boundary, boundary);
                (row.permissions, row.groups)
            }
            None => {
                let new = self.entity(&wanted.name, "AIDA", boundary);
                self.push(IamChange::CreateUser(new));
                (IdentityPolicies::default(), Vec::new())
            }
        };
        for group in wanted
            .groups
            .iter()
            .filter(|group| !groups.iter().any(|known| known.eq_ignore_ascii_case(group)))
        {
            self.push(IamChange::AddToGroup { group: group.clone(), user: wanted.name.clone() });
        }
        self.permissions(&holder, &has, &wanted.permissions)
    }

    fn role(&mut self, wanted: &DesiredRole) -> Result<(), PlanError> {
        self.begin(Kind::Role, &wanted.name, 64)?;
        self.check_text("trust", &wanted.trust, PolicyKind::Trust)?;
        let max_session = wanted.max_session;
        if max_session.is_some_and(|seconds| !(3600..=MAX_SECONDS).contains(&seconds)) {
            return Err(self.invalid(IamError::new(
                IamErrorCode::ValidationError,
                "max_session: must be 1 to 12 hours",
            )));
        }
        let holder = Holder::Role(wanted.name.clone());
        let boundary = wanted.boundary.as_deref().map(|name| self.arn_of(name)).transpose()?;
        let (name, trust) = (wanted.name.clone(), wanted.trust.clone());
        let has = match find::role(self.tables, &self.account.id, &wanted.name)? {
            Some(row) => {
                self.boundary(&holder, row.boundary, boundary);
                if row.trust != trust {
                    self.push(IamChange::SetTrust { name: name.clone(), trust });
                }
                if max_session.is_some_and(|seconds| seconds != row.max_session) {
                    self.push(IamChange::UpdateRole { name, description: None, max_session });
                }
                row.permissions
            }
            None => {
                let new = self.entity(&name, "AROA", boundary);
                self.push(IamChange::CreateRole {
                    new,
                    trust,
                    max_session: max_session.unwrap_or(3600),
                });
                IdentityPolicies::default()
            }
        };
        self.permissions(&holder, &has, &wanted.permissions)
    }

    fn boundary(&mut self, holder: &Holder, has: Option<String>, wanted: Option<String>) {
        if wanted.is_some() && has != wanted {
            self.push(IamChange::SetBoundary(holder.clone(), wanted));
        }
    }

    fn permissions(
        &mut self,
        holder: &Holder,
        has: &IdentityPolicies,
        wanted: &DesiredPolicies,
    ) -> Result<(), PlanError> {
        for policy in &wanted.inline {
            check_name("inline policy", &policy.name, 128).map_err(|why| self.invalid(why))?;
            self.check_text(
                &format!("inline policy {:?}", policy.name),
                &policy.text,
                PolicyKind::Identity,
            )?;
            if !has.inline.contains(policy) {
                self.push(IamChange::PutInline(holder.clone(), policy.clone()));
            }
        }
        for name in &wanted.policies {
            let arn = self.arn_of(name)?;
            if !has.attached.contains(&arn) {
                self.push(IamChange::Attach(holder.clone(), arn));
            }
        }
        Ok(())
    }

    /// Returns the ARN of a managed policy that exists or that the plan creates.
    fn arn_of(&self, name: &str) -> Result<String, PlanError> {
        let missing = || {
            PlanError::PendingIdentity(PendingIdentity {
                what: self.what.clone(),
                why: IamError::new(
                    IamErrorCode::NoSuchEntity,
                    format!("there is no policy {name:?}"),
                ),
            })
        };
        if name.starts_with("arn:") {
            let to_come = self
                .wanted
                .policies
                .iter()
                .map(|policy| arn(self.account, Kind::Policy, "/", &policy.name));
            let known = policy_arn(self.tables, self.account, name)?;
            return known
                .or_else(|| to_come.into_iter().find(|arn| arn == name))
                .ok_or_else(missing);
        }
        if let Some(row) = find::policy(self.tables, &self.account.id, name)? {
            return Ok(arn(self.account, Kind::Policy, &row.path, &row.name));
        }
        if let Some(wanted) =
            self.wanted.policies.iter().find(|policy| policy.name.eq_ignore_ascii_case(name))
        {
            return Ok(arn(self.account, Kind::Policy, "/", &wanted.name));
        }
        builtin(name)
            .map(|policy| format!("arn:aws:iam::aws:policy/{}", policy.name))
            .ok_or_else(missing)
    }
}

/// Returns the version that must be deleted to make room for a new one. `None` if there is room.
fn superfluous(row: &ManagedPolicyRow) -> Option<String> {
    let oldest = row
        .versions
        .iter()
        .filter(|version| version.number != row.default)
        .map(|version| version.number)
        .min();
    oldest.filter(|_| row.versions.len() >= MAX_VERSIONS).map(|number| format!("v{number}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::iam::ChangeIam;
    use crate::namespace;
    use crate::rows::UserId;
    use crate::testing::Namespace;
    use types::Timestamp;

    const READ: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:Get*","Resource":"*"}]}"#;
    const WRITE: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:Put*","Resource":"*"}]}"#;
    const TRUST: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"ada"},"Action":"sts:AssumeRole"}]}"#;

    fn inline(name: &str, text: &str) -> NamedPolicy {
        NamedPolicy { name: name.into(), text: text.into() }
    }

    fn staff() -> DesiredIdentities {
        let permissions = |policies: &[&str]| DesiredPolicies {
            policies: policies.iter().map(|name| (*name).to_owned()).collect(),
            inline: vec![inline("own", READ)],
        };
        DesiredIdentities {
            policies: vec![inline("reads", READ)],
            groups: vec![DesiredGroup {
                name: "staff".into(),
                permissions: permissions(&["reads", "IAMReadOnlyAccess"]),
            }],
            users: vec![DesiredUser {
                name: "carol".into(),
                groups: vec!["staff".into()],
                permissions: permissions(&["arn:aws:iam::aws:policy/AmazonS3FullAccess"]),
                boundary: Some("reads".into()),
            }],
            roles: vec![DesiredRole {
                name: "backup".into(),
                trust: TRUST.into(),
                permissions: permissions(&["reads"]),
                boundary: None,
                max_session: Some(7200),
            }],
        }
    }

    fn planned(om: &Namespace, wanted: &DesiredIdentities) -> Result<Plan, String> {
        let account =
            namespace::user(&om.tables, &UserId("ada".into())).expect("memory").expect("it exists");
        let mut number = 0;
        let mut new_id = |prefix: &'static str| {
            number += 1;
            IamId(format!("{prefix}{number}"))
        };
        plan(&om.tables, &account, wanted, &mut new_id).map_err(|error| match error {
            PlanError::Invalid { what, why } => format!("{what}: {}", why.message),
            other => format!("{other:?}"),
        })
    }

    /// Carries out the plan and returns the number of changes.
    fn carry_out(om: &mut Namespace, wanted: &DesiredIdentities) -> usize {
        let Plan { planned: changes, pending } = planned(om, wanted).expect("a plan");
        assert_eq!(pending, []);
        for Planned { change, .. } in &changes {
            let command = ChangeIam {
                account: UserId("ada".into()),
                change: change.clone(),
                now: Timestamp(7),
            };
            om.apply(command).expect("the plan is valid");
        }
        changes.len()
    }

    #[test]
    fn a_plan_creates_the_desired_state_and_the_next_plan_is_empty() {
        let mut om = Namespace::with_users(["ada"]);
        assert_eq!(carry_out(&mut om, &staff()), 12);
        let ada = UserId("ada".into());
        let carol = find::user(&om.tables, &ada, "carol").expect("memory").expect("it exists");
        assert_eq!(
            (carol.groups.as_slice(), carol.permissions.inline.as_slice()),
            (["staff".to_owned()].as_slice(), [inline("own", READ)].as_slice())
        );
        assert!(carol.boundary.expect("one").ends_with(":policy/reads"));
        let staff_row = find::group(&om.tables, &ada, "staff").expect("memory").expect("it exists");
        assert_eq!(staff_row.permissions.attached.len(), 2);
        assert_eq!(carry_out(&mut om, &staff()), 0);
    }

    #[test]
    fn only_texts_that_differ_are_changed() {
        let mut om = Namespace::with_users(["ada"]);
        carry_out(&mut om, &staff());
        let ada = UserId("ada".into());
        let beside = IamChange::PutInline(Holder::User("carol".into()), inline("beside", WRITE));
        om.apply(ChangeIam { account: ada.clone(), change: beside, now: Timestamp(8) })
            .expect("good");
        let mut wanted = staff();
        wanted.policies[0].text = WRITE.into();
        wanted.users[0].permissions.inline[0].text = WRITE.into();
        wanted.roles[0].trust = TRUST.replace("ada", "bob");
        wanted.groups.clear();
        assert_eq!(carry_out(&mut om, &wanted), 3);
        let carol = find::user(&om.tables, &ada, "carol").expect("memory").expect("it exists");
        assert_eq!(carol.permissions.inline, [inline("beside", WRITE), inline("own", WRITE)]);
        assert!(find::group(&om.tables, &ada, "staff").expect("memory").is_some());
        // The oldest version is deleted to make room for a new one.
        for round in 0..6 {
            wanted.policies[0].text = if round % 2 == 0 { READ.into() } else { WRITE.into() };
            assert!(carry_out(&mut om, &wanted) > 0);
        }
        let policy = find::policy(&om.tables, &ada, "reads").expect("memory").expect("it exists");
        assert_eq!((policy.versions.len(), policy.text()), (MAX_VERSIONS, Some(WRITE)));
    }

    #[test]
    fn an_error_names_the_invalid_identity() {
        let om = Namespace::with_users(["ada"]);
        let refused = |change: &dyn Fn(&mut DesiredIdentities)| {
            let mut wanted = staff();
            change(&mut wanted);
            planned(&om, &wanted).expect_err("refused")
        };
        assert!(
            refused(&|wanted| wanted.users[0].name = "a b".into())
                .starts_with("user \"a b\": name")
        );
        assert!(
            refused(&|wanted| wanted.policies[0].text = "{".into())
                .starts_with("policy \"reads\": document")
        );
        assert!(
            refused(&|wanted| wanted.roles[0].trust = READ.into())
                .starts_with("role \"backup\": trust")
        );
        assert!(refused(&|wanted| wanted.roles[0].max_session = Some(60)).contains("max_session"));
        assert!(
            refused(&|wanted| wanted.users[0].permissions.inline[0].text = "[]".into())
                .contains("inline policy \"own\"")
        );
    }

    #[test]
    fn a_missing_policy_only_affects_identities_that_need_it() {
        let mut om = Namespace::with_users(["ada"]);
        for name in ["nothing", "arn:aws:iam::aws:policy/Nothing"] {
            let mut wanted = staff();
            wanted.groups[0].permissions.policies.push(name.into());
            let Plan { planned, pending } = planned(&om, &wanted).expect("a plan");
            let messages: Vec<String> =
                pending.iter().map(|one| format!("{}: {}", one.what, one.why.message)).collect();
            assert_eq!(messages, [format!("group \"staff\": there is no policy {name:?}")]);
            assert!(planned.iter().all(|planned| !planned.what.starts_with("group")));
            assert!(planned.iter().any(|planned| planned.what == "user \"carol\""));
        }
        // The ARN may name a policy that the same configuration creates.
        let account =
            namespace::user(&om.tables, &UserId("ada".into())).expect("memory").expect("it exists");
        let mut wanted = staff();
        wanted.groups[0].permissions.policies = vec![arn(&account, Kind::Policy, "/", "reads")];
        assert_eq!(carry_out(&mut om, &wanted), 11);
    }

    #[test]
    fn restrictions_are_planned_before_new_permissions() {
        let mut om = Namespace::with_users(["ada"]);
        carry_out(&mut om, &staff());
        let mut wanted = staff();
        wanted.roles[0].trust = TRUST.replace("ada", "*");
        wanted.roles[0].boundary = Some("reads".into());
        wanted.roles[0].permissions.policies.push("AmazonS3FullAccess".into());
        let changes: Vec<IamChange> = planned(&om, &wanted)
            .expect("a plan")
            .planned
            .into_iter()
            .map(|planned| planned.change)
            .collect();
        assert!(
            matches!(
                changes.as_slice(),
                [IamChange::SetBoundary(..), IamChange::SetTrust { .. }, IamChange::Attach(..)]
            ),
            "{changes:?}"
        );
    }
}
