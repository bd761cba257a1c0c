//! Parses AWS policies and decides what a request may do.
//!
//! [`Policy::parse`] validates the policy text once, up front. [`Policy::evaluate`] evaluates the
//! parsed policy for any number of requests. [`decide`] combines the results of all policies that
//! apply to a request. The results depend only on the policies and the [`Request`]; this crate
//! knows nothing about buckets, rows or ACLs.
//!
//! Invariants:
//! - An explicit denial wins, whichever policy contains it.
//! - An ambiguous policy is rejected when it is set, not misinterpreted when it is evaluated.
//! - Evaluation time per request is bounded, whatever the policies contain. If the limit is
//!   reached, the request is denied ([`Context::is_exhausted`]).

mod action;
mod condition;
mod context;
mod dates;
mod decide;
mod glob;
mod json;
mod key;
mod parse;
mod permission;
mod principal;
mod resource;
mod template;

pub use action::Action;
pub use context::{Budget, Context, ContextValue, ContextValues};
pub use dates::{format as format_date, parse as parse_date};
pub use decide::{
    Decision, Grants, KnownConditions, Layer, Policies, Reason, Source, StatementPosition, decide,
};
pub use json::NotJson;
pub use key::{Key, KeyName};
pub use permission::{Permission, Scope};
pub use principal::{Account, Caller, PrincipalMatch};
pub use resource::{Locality, Resource};

use types::BucketPath;

use action::Actions;
use condition::Condition;
use principal::Principals;
use resource::{Owner, Resources};

/// Kind of policy, which depends on what it is attached to. The kind determines which elements a
/// statement may have, and which are required.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PolicyKind {
    /// Bucket policy. Its statements name principals.
    Bucket,
    /// Trust policy of a role, which defines who may assume the role. Its statements name
    /// principals, but no resources.
    Trust,
    /// Identity policy: attached to a user, group or role, used as a permissions boundary, or
    /// passed with a session.
    Identity,
}

impl PolicyKind {
    /// Returns the maximum document size in bytes.
    fn limit(self) -> usize {
        match self {
            Self::Bucket => 20 * 1024,
            // The longest policy that IAM accepts. Users and groups have smaller quotas, which are
            // checked when a policy is attached.
            Self::Trust | Self::Identity => 10 * 1024,
        }
    }

    fn names_principals(self) -> bool {
        matches!(self, Self::Bucket | Self::Trust)
    }

    fn is_resource_policy(self) -> bool {
        matches!(self, Self::Bucket | Self::Trust)
    }

    /// Returns whether a policy of this kind may use the key. Only S3 evaluates bucket policies,
    /// and S3 requests never set other services' condition keys.
    fn knows(self, key: &Key) -> bool {
        self != Self::Bucket || !matches!(key, Key::Foreign(_))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Allow,
    Deny,
}

/// Error returned for an invalid policy document.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MalformedPolicy {
    #[error("the policy is longer than {limit} bytes")]
    TooLong { limit: usize },
    #[error("policies must be valid JSON and the first byte must be '{{'")]
    NoObject,
    #[error("policies must be valid JSON: {0}")]
    Json(#[from] NotJson),
    #[error("missing required field {0}")]
    Missing(&'static str),
    #[error("unknown field {0}")]
    Unknown(String),
    #[error("policy has an invalid {0}")]
    Form(&'static str),
    #[error("the policy must contain a valid version string")]
    Version,
    #[error("statement ids (Sid) in a policy must be unique: {0}")]
    Sid(String),
    #[error("a statement cannot have both {0} and Not{0}")]
    Both(&'static str),
    #[error("allow with NotPrincipal is not allowed")]
    AllowedNotPrincipal,
    #[error("invalid principal in policy: {0}")]
    Principal(String),
    #[error("policy has invalid action: {0}")]
    Action(String),
    #[error("policy has invalid resource: {0}")]
    Resource(String),
    #[error("policy has an invalid condition key: {0}")]
    ConditionKey(String),
    #[error("policy has an invalid condition operator: {0}")]
    Operator(String),
    #[error("policy has an invalid condition value: {0}")]
    Value(String),
    #[error("policy has an invalid variable: {0}")]
    Variable(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Statement {
    sid: Option<String>,
    effect: Effect,
    /// `None` in an identity policy, which applies to the identity that it is attached to.
    principals: Option<Principals>,
    actions: Actions,
    resources: Resources,
    conditions: Vec<Condition>,
}

/// A parsed policy. It does not keep its text: callers store the original and return it unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    id: Option<String>,
    statements: Vec<Statement>,
}

/// An action that a caller wants to perform on a resource.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    pub caller: &'a Caller,
    pub action: Action<'a>,
    pub resource: &'a Resource<'a>,
    pub context: &'a Context<'a>,
    /// Cached condition results from earlier decisions with the same context and the same policies.
    /// `None` evaluates all conditions.
    pub known: Option<&'a KnownConditions>,
}

/// Result of evaluating one policy. `statement` is the zero-based index of the deciding statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PolicyOutcome {
    Denied { statement: usize },
    Allowed { statement: usize, matched: PrincipalMatch },
    NotApplicable,
}

impl Policy {
    pub fn parse(text: &str, kind: PolicyKind) -> Result<Self, MalformedPolicy> {
        parse::policy(text, kind)
    }

    /// Parses a bucket policy. Each of its statements must apply to this bucket or its objects.
    pub fn of_bucket(text: &str, bucket: &BucketPath) -> Result<Self, MalformedPolicy> {
        let policy = Self::parse(text, PolicyKind::Bucket)?;
        if policy.statements.iter().all(|statement| statement.resources.may_concern(bucket)) {
            Ok(policy)
        } else {
            Err(MalformedPolicy::Resource(format!(
                "a statement does not apply to the bucket {bucket}"
            )))
        }
    }

    /// Returns a resource policy that denies everything to everybody.
    pub fn deny_all() -> Self {
        let everything = Statement {
            sid: None,
            effect: Effect::Deny,
            principals: Some(Principals::everybody()),
            actions: Actions::all(),
            resources: Resources::all(),
            conditions: Vec::new(),
        };
        Self { id: None, statements: vec![everything] }
    }

    /// Returns an identity policy that denies everything.
    pub fn deny_all_for_identity() -> Self {
        let mut deny_all = Self::deny_all();
        deny_all.statements.iter_mut().for_each(|statement| statement.principals = None);
        deny_all
    }

    pub fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    pub fn sid(&self, statement: usize) -> Option<&str> {
        self.statements.get(statement).and_then(|statement| statement.sid.as_deref())
    }

    /// Evaluates all statements, because a `Deny` may follow an `Allow`. If several statements
    /// allow the request, the outcome names the one that matches the caller most closely.
    pub fn evaluate(&self, request: &Request<'_>) -> PolicyOutcome {
        self.evaluate_with(request, |_, evaluate| evaluate())
    }

    /// Evaluates the policy. For each statement, `conditions` is called with the statement index
    /// and a closure that evaluates the conditions. It may return a cached result instead of
    /// calling the closure.
    fn evaluate_with(
        &self,
        request: &Request<'_>,
        conditions: impl Fn(usize, &dyn Fn() -> bool) -> bool,
    ) -> PolicyOutcome {
        let mut outcome = PolicyOutcome::NotApplicable;
        for (number, statement) in self.statements.iter().enumerate() {
            let Some(matched) = statement.applies(request, |evaluate| conditions(number, evaluate))
            else {
                continue;
            };
            match (statement.effect, outcome) {
                (Effect::Deny, _) => return PolicyOutcome::Denied { statement: number },
                (Effect::Allow, PolicyOutcome::Allowed { matched: known, .. })
                    if known >= matched => {}
                (Effect::Allow, _) => {
                    outcome = PolicyOutcome::Allowed { statement: number, matched }
                }
            }
        }
        if request.context.is_exhausted() { PolicyOutcome::NotApplicable } else { outcome }
    }

    /// Returns whether a condition uses this key. If so, the caller must supply its value.
    pub fn looks_at(&self, name: KeyName) -> bool {
        self.statements
            .iter()
            .flat_map(|statement| &statement.conditions)
            .any(|condition| condition.looks_at(name))
    }

    /// Returns whether S3 considers the policy public: at least one `Allow` statement applies to
    /// everybody, and its conditions do not limit it to a fixed set of callers.
    pub fn is_public(&self) -> bool {
        self.statements.iter().any(|statement| {
            statement.effect == Effect::Allow
                && statement.principals.as_ref().is_some_and(Principals::include_everybody)
                && !statement.conditions.iter().any(Condition::narrows_to_a_fixed_set)
        })
    }
}

/// Cost of checking a statement that does not apply, in units of [`Context::spend`].
const STATEMENT: usize = 16;

impl Statement {
    fn applies(
        &self,
        request: &Request<'_>,
        conditions: impl Fn(&dyn Fn() -> bool) -> bool,
    ) -> Option<PrincipalMatch> {
        // Check the actions first. This is cheap and rules out most statements.
        if !request.context.spend(STATEMENT) || !self.actions.include(request.action) {
            return None;
        }
        let (matched, owner) = match &self.principals {
            Some(principals) => (principals.mean(request.caller)?, Owner::Bucket),
            None => (PrincipalMatch::Exact, Owner::Identity),
        };
        let applies = self.resources.include(request.resource, request.context, self.effect, owner)
            && conditions(&|| {
                self.conditions.iter().all(|condition| self.holds(condition, request))
            });
        applies.then_some(matched)
    }

    /// Returns whether a condition holds. For a request on a whole directory, the tags of its
    /// objects are unknown. A condition on them therefore never holds in an `Allow` statement, and
    /// always holds in a `Deny` statement.
    fn holds(&self, condition: &Condition, request: &Request<'_>) -> bool {
        if request.resource.is_directory() && condition.looks_at(KeyName::ExistingObjectTag) {
            return self.effect == Effect::Deny;
        }
        condition.holds(request.context)
    }
}
