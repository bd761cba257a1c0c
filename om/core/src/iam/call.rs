//! Parses IAM calls into queries and changes, without reading any account data.

use om_policy::{Policy, PolicyKind};
use types::{IamError, IamErrorCode};

use super::change::{Holder, IamChange, NewEntity, Renaming, Tagged};
use super::names::{Kind, check_name, check_path, check_tags};
use super::query::Query;
use super::view::{Page, PolicyScope, View};
use crate::rows::{AccessKeyId, IamId, NamedPolicy};

/// The resource that a call accesses, for authorization.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The account as a whole, for calls that do not refer to a single resource.
    Account,
    Named(Kind, String),
    /// A managed policy or an identity provider, identified by ARN.
    Arn(String),
    /// A resource that the call creates, with its path and name.
    New(Kind, String, String),
    /// A resource under its post-rename name and path. Fields unset in `new` keep their current
    /// values.
    Renamed {
        kind: Kind,
        name: String,
        new: Renaming,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    View(View),
    Change(IamChange),
    /// Create an access key for a user; `None` means the account itself. The service generates the
    /// secret, because this crate must not generate random values.
    NewKey {
        user: Option<String>,
    },
    Simulate(Simulation),
}

/// A policy simulation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Simulation {
    /// ARN of the principal to simulate; `None` uses only the supplied policies.
    pub of: Option<String>,
    pub policies: Vec<String>,
    pub actions: Vec<String>,
    pub resources: Vec<String>,
    pub context: Vec<(String, Vec<String>)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub subject: Subject,
    /// Additional resource to authorize with the same permission: the new name of a renamed user or
    /// group.
    pub also: Option<Subject>,
    pub work: Work,
}

/// The default user for calls that omit the user name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Own<'a> {
    /// The root user of the account.
    Root,
    User(&'a str),
    /// A role session is not a user, so its calls must specify a user name.
    Nobody,
}

/// Properties of the caller that determine which user or account a call refers to.
#[derive(Debug, Clone, Copy)]
pub struct Caller<'a> {
    pub own: Own<'a>,
    /// Whether the user name in the call is the id of an account that the caller administers.
    pub means_account: bool,
}

pub(super) const MAX_SECONDS: u32 = 43_200;
/// Assumed length in bytes of a principal's existing policies, used to estimate the cost of a
/// simulation.
const MAX_HELD_TEXT: usize = 16 << 10;
/// Maximum estimated cost of a simulation (see `simulation`). A simulation with this cost takes
/// about a tenth of a second.
const MAX_SIMULATED: usize = 100_000_000;

struct Reader<'a, 'i> {
    query: Query<'a>,
    caller: Caller<'a>,
    /// Generates an id with this four-letter prefix.
    new_id: &'i mut dyn FnMut(&'static str) -> IamId,
}

/// Parses a call. `new_id` generates the ids of new resources.
pub fn read(
    action: &str,
    query: Query<'_>,
    caller: Caller<'_>,
    new_id: &mut dyn FnMut(&'static str) -> IamId,
) -> Result<Call, IamError> {
    Reader { query, caller, new_id }.read(action)
}

fn view(subject: Subject, view: View) -> Call {
    Call { subject, also: None, work: Work::View(view) }
}

fn change(subject: Subject, change: IamChange) -> Call {
    let also = match &change {
        IamChange::UpdateUser(name, new) => Some((Kind::User, name, new)),
        IamChange::UpdateGroup(name, new) => Some((Kind::Group, name, new)),
        _ => None,
    };
    let also = also.map(|(kind, name, new)| Subject::Renamed {
        kind,
        name: name.clone(),
        new: new.clone(),
    });
    Call { subject, also, work: Work::Change(change) }
}

fn malformed(why: impl std::fmt::Display) -> IamError {
    IamError::new(IamErrorCode::MalformedPolicyDocument, why.to_string())
}

impl Reader<'_, '_> {
    fn read(&mut self, action: &str) -> Result<Call, IamError> {
        let user = |name: &str| Subject::Named(Kind::User, name.to_owned());
        let group = |name: &str| Subject::Named(Kind::Group, name.to_owned());
        let role = |name: &str| Subject::Named(Kind::Role, name.to_owned());
        Ok(match action {
            "CreateUser" => {
                let new = self.entity("UserName", 64, "AIDA")?;
                change(
                    Subject::New(Kind::User, new.path.clone(), new.name.clone()),
                    IamChange::CreateUser(new),
                )
            }
            "GetUser" => {
                let name = self.user_or_self()?;
                view(self.of_user(name.as_deref()), View::User(name))
            }
            "ListUsers" => {
                view(Subject::Account, View::Users { prefix: self.prefix()?, page: self.page()? })
            }
            "UpdateUser" => {
                let name = self.name("UserName", 64)?;
                let renaming = self.renaming("NewUserName", 64)?;
                change(user(&name), IamChange::UpdateUser(name, renaming))
            }
            "DeleteUser" => {
                let name = self.name("UserName", 64)?;
                change(user(&name), IamChange::DeleteUser(name))
            }
            "ListUserTags" => {
                let name = self.name("UserName", 64)?;
                view(user(&name), View::UserTags(name))
            }
            "TagUser" | "UntagUser" => {
                let name = self.name("UserName", 64)?;
                self.tagging(user(&name), Tagged::User(name))?
            }
            "ListGroupsForUser" => {
                let name = self.name("UserName", 64)?;
                view(user(&name), View::GroupsOf { user: name, page: self.page()? })
            }
            "CreateAccessKey" => {
                let name = self.user_or_self()?;
                Call {
                    subject: self.of_user(name.as_deref()),
                    also: None,
                    work: Work::NewKey { user: name },
                }
            }
            "ListAccessKeys" => {
                let name = self.user_or_self()?;
                view(self.of_user(name.as_deref()), View::Keys { user: name, page: self.page()? })
            }
            "UpdateAccessKey" => {
                let (name, key) = (self.user_or_self()?, self.access_key()?);
                let is_active = match self.query.required("Status")? {
                    "Active" => true,
                    "Inactive" => false,
                    _ => return Err(self.invalid("Status", "must be Active or Inactive")),
                };
                change(
                    self.of_user(name.as_deref()),
                    IamChange::SetKeyStatus { user: name, key, is_active },
                )
            }
            "DeleteAccessKey" => {
                let (name, key) = (self.user_or_self()?, self.access_key()?);
                change(self.of_user(name.as_deref()), IamChange::DeleteKey { user: name, key })
            }
            "GetAccessKeyLastUsed" => view(Subject::Account, View::KeyLastUsed(self.access_key()?)),

            "CreateGroup" => {
                let new = self.entity("GroupName", 128, "AGPA")?;
                change(
                    Subject::New(Kind::Group, new.path.clone(), new.name.clone()),
                    IamChange::CreateGroup(new),
                )
            }
            "GetGroup" => {
                let name = self.name("GroupName", 128)?;
                view(group(&name), View::Group { name, page: self.page()? })
            }
            "ListGroups" => {
                view(Subject::Account, View::Groups { prefix: self.prefix()?, page: self.page()? })
            }
            "UpdateGroup" => {
                let name = self.name("GroupName", 128)?;
                let renaming = self.renaming("NewGroupName", 128)?;
                change(group(&name), IamChange::UpdateGroup(name, renaming))
            }
            "DeleteGroup" => {
                let name = self.name("GroupName", 128)?;
                change(group(&name), IamChange::DeleteGroup(name))
            }
            "AddUserToGroup" => {
                let (name, user) = (self.name("GroupName", 128)?, self.name("UserName", 64)?);
                change(group(&name), IamChange::AddToGroup { group: name, user })
            }
            "RemoveUserFromGroup" => {
                let (name, user) = (self.name("GroupName", 128)?, self.name("UserName", 64)?);
                change(group(&name), IamChange::RemoveFromGroup { group: name, user })
            }

            "CreateRole" => {
                let new = self.entity("RoleName", 64, "AROA")?;
                let trust = self.policy("AssumeRolePolicyDocument", PolicyKind::Trust)?;
                let max_session = self.seconds("MaxSessionDuration")?.unwrap_or(3600);
                let subject = Subject::New(Kind::Role, new.path.clone(), new.name.clone());
                change(subject, IamChange::CreateRole { new, trust, max_session })
            }
            "GetRole" => {
                let name = self.name("RoleName", 64)?;
                view(role(&name), View::Role(name))
            }
            "ListRoles" => {
                view(Subject::Account, View::Roles { prefix: self.prefix()?, page: self.page()? })
            }
            "UpdateRole" | "UpdateRoleDescription" => {
                let name = self.name("RoleName", 64)?;
                let max_session = self.seconds("MaxSessionDuration")?;
                let description = self.description()?;
                change(role(&name), IamChange::UpdateRole { name, description, max_session })
            }
            "UpdateAssumeRolePolicy" => {
                let name = self.name("RoleName", 64)?;
                let trust = self.policy("PolicyDocument", PolicyKind::Trust)?;
                change(role(&name), IamChange::SetTrust { name, trust })
            }
            "DeleteRole" => {
                let name = self.name("RoleName", 64)?;
                change(role(&name), IamChange::DeleteRole(name))
            }
            "ListRoleTags" => {
                let name = self.name("RoleName", 64)?;
                view(role(&name), View::RoleTags(name))
            }
            "TagRole" | "UntagRole" => {
                let name = self.name("RoleName", 64)?;
                self.tagging(role(&name), Tagged::Role(name))?
            }
            "ListInstanceProfilesForRole" => {
                view(role(&self.name("RoleName", 64)?), View::InstanceProfiles)
            }

            "GetAccountSummary" => view(Subject::Account, View::Summary),
            "ListAccountAliases" => view(Subject::Account, View::Aliases),
            "SimulatePrincipalPolicy" => {
                let of = self.query.required("PolicySourceArn")?.to_owned();
                self.simulation(Subject::Arn(of.clone()), Some(of))?
            }
            "SimulateCustomPolicy" => self.simulation(Subject::Account, None)?,
            _ => match self.of_holders(action)? {
                Some(call) => call,
                None => match self.of_policies(action)? {
                    Some(call) => call,
                    None => self.of_providers(action)?,
                },
            },
        })
    }

    /// Parses calls that manage user, group and role policies.
    fn of_holders(&mut self, action: &str) -> Result<Option<Call>, IamError> {
        let (kind, general) = match action {
            _ if action.contains("UserPolic") || action.contains("UserPermissionsBoundary") => {
                ("User", action.replacen("User", "", 1))
            }
            _ if action.contains("GroupPolic") => ("Group", action.replacen("Group", "", 1)),
            _ if action.contains("RolePolic") || action.contains("RolePermissionsBoundary") => {
                ("Role", action.replacen("Role", "", 1))
            }
            _ => return Ok(None),
        };
        let (holder, subject) = match kind {
            "User" => {
                let name = self.name("UserName", 64)?;
                let subject = self.of_user(Some(&name));
                (
                    if self.caller.means_account { Holder::Account } else { Holder::User(name) },
                    subject,
                )
            }
            "Group" => {
                let name = self.name("GroupName", 128)?;
                (Holder::Group(name.clone()), Subject::Named(Kind::Group, name))
            }
            _ => {
                let name = self.name("RoleName", 64)?;
                (Holder::Role(name.clone()), Subject::Named(Kind::Role, name))
            }
        };
        Ok(Some(match general.as_str() {
            "PutPolicy" => {
                let (name, text) = (
                    self.name("PolicyName", 128)?,
                    self.policy("PolicyDocument", PolicyKind::Identity)?,
                );
                change(subject, IamChange::PutInline(holder, NamedPolicy { name, text }))
            }
            "GetPolicy" => {
                view(subject, View::Inline { holder, name: self.name("PolicyName", 128)? })
            }
            "DeletePolicy" => {
                change(subject, IamChange::DeleteInline(holder, self.name("PolicyName", 128)?))
            }
            "ListPolicies" => view(subject, View::Inlines { holder, page: self.page()? }),
            "AttachPolicy" => change(subject, IamChange::Attach(holder, self.arn("PolicyArn")?)),
            "DetachPolicy" => change(subject, IamChange::Detach(holder, self.arn("PolicyArn")?)),
            "ListAttachedPolicies" => {
                view(subject, View::Attached { holder, prefix: self.prefix()?, page: self.page()? })
            }
            "PutPermissionsBoundary" => change(
                subject,
                IamChange::SetBoundary(holder, Some(self.arn("PermissionsBoundary")?)),
            ),
            "DeletePermissionsBoundary" => change(subject, IamChange::SetBoundary(holder, None)),
            _ => return Ok(None),
        }))
    }

    fn of_policies(&mut self, action: &str) -> Result<Option<Call>, IamError> {
        Ok(Some(match action {
            "CreatePolicy" => {
                let new = self.entity("PolicyName", 128, "ANPA")?;
                let text = self.managed_text()?;
                let subject = Subject::New(Kind::Policy, new.path.clone(), new.name.clone());
                change(subject, IamChange::CreatePolicy { new, text })
            }
            "ListPolicies" => {
                let scope = match self.query.text("Scope") {
                    None | Some("All") => PolicyScope::All,
                    Some("Local") => PolicyScope::Local,
                    Some("AWS") => PolicyScope::Aws,
                    Some(_) => return Err(self.invalid("Scope", "must be All, AWS or Local")),
                };
                let (prefix, page) = (self.prefix()?, self.page()?);
                let only_attached = self.query.is_true("OnlyAttached");
                view(Subject::Account, View::Policies { scope, prefix, only_attached, page })
            }
            "GetPolicy"
            | "DeletePolicy"
            | "CreatePolicyVersion"
            | "GetPolicyVersion"
            | "ListPolicyVersions"
            | "DeletePolicyVersion"
            | "SetDefaultPolicyVersion"
            | "ListEntitiesForPolicy"
            | "TagPolicy"
            | "UntagPolicy"
            | "ListPolicyTags" => {
                let arn = self.arn("PolicyArn")?;
                let subject = Subject::Arn(arn.clone());
                match action {
                    "GetPolicy" => view(subject, View::Policy(arn)),
                    "DeletePolicy" => change(subject, IamChange::DeletePolicy(arn)),
                    "CreatePolicyVersion" => {
                        let (text, is_default) =
                            (self.managed_text()?, self.query.is_true("SetAsDefault"));
                        change(subject, IamChange::CreatePolicyVersion { arn, text, is_default })
                    }
                    "GetPolicyVersion" => {
                        view(subject, View::Version { arn, version: self.version()? })
                    }
                    "ListPolicyVersions" => {
                        view(subject, View::Versions { arn, page: self.page()? })
                    }
                    "DeletePolicyVersion" => change(
                        subject,
                        IamChange::DeletePolicyVersion { arn, version: self.version()? },
                    ),
                    "SetDefaultPolicyVersion" => change(
                        subject,
                        IamChange::SetDefaultVersion { arn, version: self.version()? },
                    ),
                    "ListEntitiesForPolicy" => view(subject, View::Entities { arn }),
                    "ListPolicyTags" => view(subject, View::PolicyTags(arn)),
                    _ => self.tagging(subject, Tagged::Policy(arn))?,
                }
            }
            _ => return Ok(None),
        }))
    }

    fn of_providers(&mut self, action: &str) -> Result<Call, IamError> {
        Ok(match action {
            "CreateOpenIDConnectProvider" => {
                let url = self.query.required("Url")?;
                let host = url
                    .strip_prefix("https://")
                    .or_else(|| url.strip_prefix("http://"))
                    .unwrap_or(url)
                    .trim_end_matches('/');
                if host.is_empty()
                    || host.len() > 255
                    || !host.bytes().all(|byte| byte.is_ascii_graphic())
                {
                    return Err(self.invalid(
                        "Url",
                        "must be the issuer's URL, with at most 255 visible ASCII characters",
                    ));
                }
                let clients = self.texts("ClientIDList", 100)?;
                let thumbprints = self.texts("ThumbprintList", 5)?;
                let subject = Subject::New(Kind::OidcProvider, "/".into(), host.to_owned());
                change(
                    subject,
                    IamChange::CreateProvider { url: host.to_owned(), clients, thumbprints },
                )
            }
            "ListOpenIDConnectProviders" => view(Subject::Account, View::Providers),
            "GetOpenIDConnectProvider"
            | "DeleteOpenIDConnectProvider"
            | "AddClientIDToOpenIDConnectProvider"
            | "RemoveClientIDFromOpenIDConnectProvider"
            | "UpdateOpenIDConnectProviderThumbprint" => {
                let arn = self.arn("OpenIDConnectProviderArn")?;
                let subject = Subject::Arn(arn.clone());
                match action {
                    "GetOpenIDConnectProvider" => view(subject, View::Provider(arn)),
                    "DeleteOpenIDConnectProvider" => {
                        change(subject, IamChange::DeleteProvider(arn))
                    }
                    "UpdateOpenIDConnectProviderThumbprint" => change(
                        subject,
                        IamChange::SetThumbprints {
                            arn,
                            thumbprints: self.texts("ThumbprintList", 5)?,
                        },
                    ),
                    _ => {
                        let client = self.query.required("ClientID")?.to_owned();
                        change(
                            subject,
                            IamChange::SetClient {
                                arn,
                                client,
                                is_there: action.starts_with("Add"),
                            },
                        )
                    }
                }
            }
            _ => {
                return Err(IamError::new(
                    IamErrorCode::InvalidAction,
                    format!("{action} is not implemented"),
                ));
            }
        })
    }

    fn invalid(&self, what: &str, rule: &str) -> IamError {
        IamError::new(IamErrorCode::ValidationError, format!("{what}: {rule}"))
    }

    fn name(&self, field: &str, max: usize) -> Result<String, IamError> {
        let name = self.query.required(field)?;
        // Account ids are not subject to the IAM user name rules.
        if !(field == "UserName" && self.caller.means_account) {
            check_name(field, name, max)?;
        }
        Ok(name.to_owned())
    }

    /// Returns the call's target user. `None` means that the root user is acting on itself.
    fn user_or_self(&self) -> Result<Option<String>, IamError> {
        match self.query.text("UserName") {
            Some(_) => self.name("UserName", 64).map(Some),
            None => match self.caller.own {
                Own::Root => Ok(None),
                Own::User(name) => Ok(Some(name.to_owned())),
                Own::Nobody => Err(self
                    .invalid("UserName", "must be given when calling with non-User credentials")),
            },
        }
    }

    fn of_user(&self, name: Option<&str>) -> Subject {
        match name {
            Some(name) if !self.caller.means_account => Subject::Named(Kind::User, name.to_owned()),
            Some(_) | None => Subject::Account,
        }
    }

    fn path(&self) -> Result<String, IamError> {
        let path = self.query.text("Path").unwrap_or("/");
        check_path(path)?;
        Ok(path.to_owned())
    }

    fn prefix(&self) -> Result<String, IamError> {
        let prefix = self.query.text("PathPrefix").unwrap_or("/");
        if !prefix.starts_with('/') || prefix.len() > 512 {
            return Err(self.invalid("PathPrefix", "must begin with / and be at most 512 bytes"));
        }
        Ok(prefix.to_owned())
    }

    fn page(&self) -> Result<Page, IamError> {
        let max = self.query.number("MaxItems")?.unwrap_or(100);
        if !(1..=1000).contains(&max) {
            return Err(self.invalid("MaxItems", "must be 1 to 1000"));
        }
        let max = usize::try_from(max).unwrap_or(1000);
        Ok(Page { marker: self.query.text("Marker").map(str::to_owned), max })
    }

    fn entity(
        &mut self,
        field: &str,
        max: usize,
        prefix: &'static str,
    ) -> Result<NewEntity, IamError> {
        Ok(NewEntity {
            name: self.name(field, max)?,
            path: self.path()?,
            tags: self.query.tags()?,
            boundary: self.query.unless_empty("PermissionsBoundary")?.map(str::to_owned),
            description: self.description()?,
            id: (self.new_id)(prefix),
        })
    }

    fn description(&self) -> Result<Option<String>, IamError> {
        let text = self.query.text("Description");
        if text.is_some_and(|text| text.len() > 1000) {
            return Err(self.invalid("Description", "must be at most 1000 bytes"));
        }
        Ok(text.map(str::to_owned))
    }

    fn renaming(&self, field: &str, max: usize) -> Result<Renaming, IamError> {
        let name = self.query.text(field);
        let path = self.query.text("NewPath");
        name.map(|name| check_name(field, name, max)).transpose()?;
        path.map(check_path).transpose()?;
        Ok(Renaming { name: name.map(str::to_owned), path: path.map(str::to_owned) })
    }

    fn access_key(&self) -> Result<AccessKeyId, IamError> {
        let key = self.query.required("AccessKeyId")?;
        if key.len() > 128 || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(
                self.invalid("AccessKeyId", "must have at most 128 visible ASCII characters")
            );
        }
        Ok(AccessKeyId(key.to_owned()))
    }

    fn arn(&self, field: &str) -> Result<String, IamError> {
        let arn = self.query.required(field)?;
        if arn.len() > 2048 || !arn.starts_with("arn:") {
            return Err(IamError::new(
                IamErrorCode::InvalidInput,
                format!("ARN {arn} is not valid."),
            ));
        }
        Ok(arn.to_owned())
    }

    fn version(&self) -> Result<String, IamError> {
        Ok(self.query.required("VersionId")?.to_owned())
    }

    fn policy(&self, field: &str, kind: PolicyKind) -> Result<String, IamError> {
        let text = self.query.required(field)?;
        Policy::parse(text, kind).map_err(malformed)?;
        Ok(text.to_owned())
    }

    /// Returns a managed policy document, which may be longer than an inline policy. Whitespace
    /// does not count towards the limit.
    fn managed_text(&self) -> Result<String, IamError> {
        let text = self.policy("PolicyDocument", PolicyKind::Identity)?;
        if text.bytes().filter(|byte| !byte.is_ascii_whitespace()).count() > 6144 {
            return Err(IamError::new(
                IamErrorCode::LimitExceeded,
                "Cannot exceed quota for PolicySize: 6144",
            ));
        }
        Ok(text)
    }

    fn seconds(&self, field: &str) -> Result<Option<u32>, IamError> {
        let seconds = self.query.number(field)?;
        if seconds.is_some_and(|seconds| !(3600..=MAX_SECONDS).contains(&seconds)) {
            return Err(self.invalid(field, "must be 3600 to 43200 seconds"));
        }
        Ok(seconds)
    }

    fn texts(&self, field: &str, max: usize) -> Result<Vec<String>, IamError> {
        let texts = self.query.list(field);
        if texts.len() > max || texts.iter().any(|text| text.len() > 255) {
            return Err(self.invalid(
                field,
                &format!("must have at most {max} values of at most 255 bytes each"),
            ));
        }
        Ok(texts.into_iter().map(str::to_owned).collect())
    }

    fn tagging(&self, subject: Subject, on: Tagged) -> Result<Call, IamError> {
        let set = self.query.tags()?;
        check_tags(&set, 50)?;
        let removed: Vec<String> =
            self.query.list("TagKeys").into_iter().map(str::to_owned).collect();
        Ok(change(subject, IamChange::SetTags { on, set, removed }))
    }

    fn simulation(&self, subject: Subject, of: Option<String>) -> Result<Call, IamError> {
        let owned = |texts: Vec<&str>| texts.into_iter().map(str::to_owned).collect::<Vec<_>>();
        let policies = owned(self.query.list("PolicyInputList"));
        for text in &policies {
            Policy::parse(text, PolicyKind::Identity).map_err(malformed)?;
        }
        let actions = owned(self.query.list("ActionNames"));
        if actions.is_empty() {
            return Err(self.invalid("ActionNames", "must have at least one value"));
        }
        let mut resources = owned(self.query.list("ResourceArns"));
        if resources.is_empty() {
            resources.push("*".to_owned());
        }
        if resources.iter().any(|arn| arn.len() > 2048) {
            return Err(self.invalid("ResourceArns", "must be at most 2048 bytes each"));
        }
        // Evaluation cost is estimated as the policy length times the length of the values being
        // matched.
        let text: usize = policies.iter().map(String::len).sum::<usize>() + MAX_HELD_TEXT;
        let longest = resources.iter().map(String::len).max().unwrap_or(1).max(32);
        let cost = actions
            .len()
            .saturating_mul(resources.len())
            .saturating_mul(text)
            .saturating_mul(longest);
        if cost > MAX_SIMULATED {
            return Err(self.invalid(
                "ActionNames",
                "the simulation is too expensive: use fewer actions, resources or policies",
            ));
        }
        let entry = |number: usize| {
            let at = format!("ContextEntries.member.{number}");
            let key = self.query.text(&format!("{at}.ContextKeyName"))?.to_owned();
            Some((key, owned(self.query.list(&format!("{at}.ContextKeyValues")))))
        };
        let context = (1..).map_while(entry).collect();
        Ok(Call {
            subject,
            also: None,
            work: Work::Simulate(Simulation { of, policies, actions, resources, context }),
        })
    }
}
