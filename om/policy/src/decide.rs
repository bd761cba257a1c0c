//! Combines the policies that apply to a request into one decision, in the order that AWS
//! documents.
//!
//! If any policy explicitly denies a request, the request is denied. Otherwise, a request within
//! one account must be allowed by the resource's policy or by the caller's own policies. A
//! cross-account request must be allowed by both. Permissions boundaries and session policies never
//! allow anything themselves. They limit what the caller's own policies allow, and what a bucket
//! policy grants to a role or to everybody. They do not limit what a bucket policy grants to a
//! specific user or session.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html>
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic-cross-account.html>

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use super::principal::{Caller, PrincipalMatch};
use super::{Policy, PolicyOutcome, Request};

/// Policy category within the evaluation logic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    Resource,
    Identity,
    Boundary,
    Session,
    /// Policy that a cluster administrator set on an account.
    Administration,
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Resource => "resource policy",
            Self::Identity => "identity policy",
            Self::Boundary => "permissions boundary",
            Self::Session => "session policy",
            Self::Administration => "policy set on the account",
        })
    }
}

/// A policy and the name under which it is attached.
#[derive(Debug, Clone, Copy)]
pub struct Source<'p> {
    pub name: &'p str,
    pub policy: &'p Policy,
}

/// The caller's identity-based permissions.
#[derive(Debug, Clone, Copy)]
pub enum Grants<'p> {
    /// No permissions: an anonymous caller or a service.
    None,
    /// Root user of an account. It has full access to its own account. Access to another account's
    /// resources must be granted by that account.
    Everything,
    /// Policies of a user and their groups, or of a role.
    Policies(&'p [Source<'p>]),
}

/// All policies that apply to a request.
#[derive(Debug, Clone, Copy)]
pub struct Policies<'p> {
    pub resource: Option<Source<'p>>,
    /// Whether to ignore the `Allow` statements of the resource policy, because the object belongs
    /// to a different account than the bucket. Its `Deny` statements still apply.
    pub resource_only_denies: bool,
    pub grants: Grants<'p>,
    pub boundary: Option<Source<'p>>,
    /// Session policies. At least one of them must allow the request. If the list is empty, the
    /// session is not limited.
    pub session: &'p [Source<'p>],
    /// Policies that the cluster's administrators set on the caller's account. Their denials apply
    /// to everybody in the account. Their `Allow` statements grant the account's root user access
    /// to resources of other accounts.
    pub administration: &'p [Source<'p>],
    /// Canonical id of the account that owns the resource.
    pub owner: &'p str,
    /// How specifically the resource's ACL names the caller. `None` if the ACL does not allow the
    /// request.
    pub granted_by_acl: Option<PrincipalMatch>,
}

/// Location of the policy statement that allowed or denied the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatementPosition<'p> {
    pub layer: Layer,
    pub policy: &'p str,
    /// Zero-based index.
    pub statement: usize,
    pub sid: Option<&'p str>,
}

impl fmt::Display for StatementPosition<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { layer, policy, statement, sid } = self;
        write!(f, "statement {}", statement + 1)?;
        if let Some(sid) = sid {
            write!(f, " ({sid})")?;
        }
        write!(f, " of the {layer} {policy}")
    }
}

/// Reason a request was allowed or denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason<'p> {
    Denied(StatementPosition<'p>),
    Allowed(StatementPosition<'p>),
    /// An ACL on the resource allows the request.
    Granted,
    /// The resource belongs to the caller's account, and the caller is its root user.
    Owner,
    /// Implicit deny: the request needs an `Allow` from this layer, and none of its policies
    /// provides one.
    NotAllowed(Layer),
    /// Policy evaluation exceeded the request's work budget.
    TooExpensive,
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Denied(position) => write!(f, "explicitly denied by {position}"),
            Self::Allowed(position) => write!(f, "allowed by {position}"),
            Self::Granted => f.write_str("granted by an ACL"),
            Self::Owner => f.write_str("allowed because the caller owns the resource"),
            Self::NotAllowed(layer) => write!(f, "no {layer} allows it"),
            Self::TooExpensive => f.write_str(
                "the policies take too long to evaluate: use fewer patterns and variables, or send \
                 shorter headers",
            ),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decision<'p> {
    pub is_allowed: bool,
    pub reason: Reason<'p>,
}

impl<'p> Decision<'p> {
    fn yes(reason: Reason<'p>) -> Self {
        Self { is_allowed: true, reason }
    }

    fn no(reason: Reason<'p>) -> Self {
        Self { is_allowed: false, reason }
    }
}

/// Combined result of all policies in one layer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LayerOutcome<'p> {
    Denied(StatementPosition<'p>),
    Allowed(StatementPosition<'p>, PrincipalMatch),
    NotApplicable,
}

/// Cached results of statement conditions, for a request that affects many resources. They are
/// valid for one context and one set of policies.
#[derive(Debug, Default)]
pub struct KnownConditions(RefCell<BTreeMap<(Layer, usize, usize), bool>>);

impl KnownConditions {
    fn get_or_evaluate(
        &self,
        statement: (Layer, usize, usize),
        evaluate: &dyn Fn() -> bool,
    ) -> bool {
        let known = self.0.borrow().get(&statement).copied();
        known.unwrap_or_else(|| {
            let holds = evaluate();
            self.0.borrow_mut().insert(statement, holds);
            holds
        })
    }
}

fn evaluate_layer<'p>(
    layer: Layer,
    sources: &[Source<'p>],
    request: &Request<'_>,
) -> LayerOutcome<'p> {
    let mut outcome = LayerOutcome::NotApplicable;
    for (number, source) in sources.iter().enumerate() {
        let position = |statement| StatementPosition {
            layer,
            policy: source.name,
            statement,
            sid: source.policy.sid(statement),
        };
        let conditions = |statement, evaluate: &dyn Fn() -> bool| match request.known {
            Some(known) => known.get_or_evaluate((layer, number, statement), evaluate),
            None => evaluate(),
        };
        match source.policy.evaluate_with(request, conditions) {
            PolicyOutcome::Denied { statement } => {
                return LayerOutcome::Denied(position(statement));
            }
            PolicyOutcome::Allowed { statement, matched }
                if outcome == LayerOutcome::NotApplicable =>
            {
                outcome = LayerOutcome::Allowed(position(statement), matched)
            }
            PolicyOutcome::Allowed { .. } | PolicyOutcome::NotApplicable => {}
        }
    }
    outcome
}

pub fn decide<'p>(request: &Request<'_>, policies: &Policies<'p>) -> Decision<'p> {
    let resource = match evaluate_layer(Layer::Resource, policies.resource.as_slice(), request) {
        LayerOutcome::Allowed(..) if policies.resource_only_denies => LayerOutcome::NotApplicable,
        outcome => outcome,
    };
    let identity = match policies.grants {
        Grants::Policies(sources) => evaluate_layer(Layer::Identity, sources, request),
        Grants::None | Grants::Everything => LayerOutcome::NotApplicable,
    };
    let boundary = evaluate_layer(Layer::Boundary, policies.boundary.as_slice(), request);
    let session = evaluate_layer(Layer::Session, policies.session, request);
    let administration = evaluate_layer(Layer::Administration, policies.administration, request);
    if request.context.is_exhausted() {
        return Decision::no(Reason::TooExpensive);
    }
    let denial =
        [administration, resource, identity, boundary, session].into_iter().find_map(|outcome| {
            match outcome {
                LayerOutcome::Denied(position) => Some(position),
                LayerOutcome::Allowed(..) | LayerOutcome::NotApplicable => None,
            }
        });
    if let Some(position) = denial {
        return Decision::no(Reason::Denied(position));
    }

    // The layer (permissions boundary or session policies) that does not allow this request and
    // therefore overrides the caller's own permissions. `None` if there is no such layer.
    let narrow = if policies.boundary.is_some() && boundary == LayerOutcome::NotApplicable {
        Some(Layer::Boundary)
    } else if !policies.session.is_empty() && session == LayerOutcome::NotApplicable {
        Some(Layer::Session)
    } else {
        None
    };
    let own = match (policies.grants, identity) {
        (Grants::Everything, _) => Ok(Reason::Owner),
        (_, LayerOutcome::Allowed(position, _)) => Ok(Reason::Allowed(position)),
        (_, LayerOutcome::Denied(_) | LayerOutcome::NotApplicable) => Err(Layer::Identity),
    };
    let own = own.and_then(|reason| narrow.map_or(Ok(reason), Err));

    let is_own_account =
        request.caller.account().is_some_and(|account| account.canonical == policies.owner);
    let by_administration = match administration {
        LayerOutcome::Allowed(position, _) if matches!(request.caller, Caller::Root(_)) => {
            Some((Reason::Allowed(position), PrincipalMatch::Exact))
        }
        LayerOutcome::Allowed(..) | LayerOutcome::Denied(_) | LayerOutcome::NotApplicable => None,
    };
    let by_resource = match resource {
        LayerOutcome::Allowed(position, matched) => Some((Reason::Allowed(position), matched)),
        _ if by_administration.is_some() => by_administration,
        LayerOutcome::Denied(_) | LayerOutcome::NotApplicable => {
            policies.granted_by_acl.map(|matched| (Reason::Granted, matched))
        }
    };
    match (by_resource, own) {
        // Anonymous callers and services have no policies of their own, so a resource-based grant
        // is sufficient.
        (Some((reason, _)), _) if request.caller.account().is_none() => Decision::yes(reason),
        (Some((reason, matched)), _)
            if is_own_account && suffices(request.caller, matched, narrow) =>
        {
            Decision::yes(reason)
        }
        (_, Ok(reason)) if is_own_account => Decision::yes(reason),
        (Some((reason, _)), Ok(_)) => Decision::yes(reason),
        (Some(_), Err(layer)) => Decision::no(Reason::NotAllowed(layer)),
        (None, Err(layer)) if is_own_account => Decision::no(Reason::NotAllowed(layer)),
        (None, _) => Decision::no(Reason::NotAllowed(Layer::Resource)),
    }
}

/// Returns whether a resource-based grant alone is sufficient for a same-account caller.
fn suffices(caller: &Caller, matched: PrincipalMatch, narrow: Option<Layer>) -> bool {
    match matched {
        PrincipalMatch::Exact => true,
        PrincipalMatch::Role | PrincipalMatch::Everyone => narrow.is_none(),
        // If a policy names an account, only its root user gets access. The account's other users
        // and roles must also be allowed by their own policies.
        PrincipalMatch::Account => matches!(caller, Caller::Root(_)),
    }
}
