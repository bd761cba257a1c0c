//! Policy simulation: evaluates the policies of a user or role, and any additional policies in the
//! request, for given actions and resources.

use om_core::ApplyResult;
use om_core::iam::{Kind, Simulation, split_arn};
use om_core::rows::UserRow;
use om_policy::{
    Account, Action, Budget, Caller, Context, Grants, KeyName, KnownConditions, Permission,
    Policies, Policy, PolicyKind, Reason, Request, Resource, Source, decide,
};
use tables::ReadTables;
use types::{IamError, IamErrorCode, IamValue};

use super::effective_policies::{EffectivePolicies, IdentityRef};

fn action(name: &str) -> Action<'_> {
    let of_s3 = name
        .split_once(':')
        .filter(|(service, _)| service.eq_ignore_ascii_case("s3"))
        .map(|(_, action)| action);
    let permission = of_s3.and_then(|name| {
        Permission::ALL.iter().find(|permission| permission.name().eq_ignore_ascii_case(name))
    });
    permission.map_or(Action::Other(name), |permission| Action::S3(*permission))
}

/// Work budget per (action, resource) pair, in nanoseconds.
const WORK_PER_QUESTION: usize = 50_000;

/// Simulates requests within the account. All resources are treated as if they belonged to the
/// account, and resource policies are not evaluated.
pub fn simulate(
    tables: &dyn ReadTables,
    account: &UserRow,
    asked: &Simulation,
) -> ApplyResult<IamValue, IamError> {
    let id = Account { id: account.account_id(), canonical: account.id.0.clone() };
    let missing =
        |arn: &str| IamError::new(IamErrorCode::NoSuchEntity, format!("{arn} cannot be found"));
    let (policies, caller) = match &asked.of {
        None => {
            (EffectivePolicies::default(), Caller::User { account: id, name: "custom".to_owned() })
        }
        Some(arn) => {
            let of = |kind| {
                split_arn(arn, kind)
                    .filter(|(account, _, _)| *account == id.id)
                    .map(|(_, _, name)| name)
            };
            let (user, role) = (of(Kind::User), of(Kind::Role));
            let holder = match (user, role) {
                (Some(name), _) => IdentityRef::User(name),
                (None, Some(name)) => IdentityRef::Role(name),
                (None, None) => return Err(missing(arn).into()),
            };
            let policies = EffectivePolicies::load(tables, account, holder)?;
            if policies.id.is_none() {
                return Err(missing(arn).into());
            }
            let name = policies.full_name.clone();
            (policies, Caller::User { account: id, name })
        }
    };
    let mut given = Vec::new();
    for text in &asked.policies {
        let malformed = |why: om_policy::MalformedPolicy| {
            IamError::new(IamErrorCode::MalformedPolicyDocument, why.to_string())
        };
        given.push(Policy::parse(text, PolicyKind::Identity).map_err(malformed)?);
    }
    let mut sources = policies.own();
    sources.extend(given.iter().map(|policy| Source { name: "PolicyInputList", policy }));
    let budget = Budget::default();
    let mut context = Context::default().within(&budget);
    if let Some(arn) = caller.arn() {
        context.set(KeyName::PrincipalArn, arn);
    }
    if let Caller::User { name, .. } = &caller {
        context.set(KeyName::UserName, name.rsplit('/').next().unwrap_or(name).to_owned());
    }
    for (key, values) in &asked.context {
        match KeyName::ALL.iter().find(|name| name.as_str().eq_ignore_ascii_case(key)) {
            Some(name) => context.set_texts(*name, values),
            None => context.set_foreign(key, values.iter().map(String::as_str)),
        }
    }
    let administration = policies.administration();
    let known = KnownConditions::default();
    let mut results = Vec::new();
    for name in &asked.actions {
        for arn in &asked.resources {
            let resource = Resource::arn_at(arn, account.home()).unwrap_or_else(Resource::store);
            budget.add(WORK_PER_QUESTION);
            let request = Request {
                caller: &caller,
                action: action(name),
                resource: &resource,
                context: &context,
                known: Some(&known),
            };
            let decision = decide(
                &request,
                &Policies {
                    resource: None,
                    resource_only_denies: false,
                    grants: Grants::Policies(&sources),
                    boundary: policies.boundary(),
                    session: &[],
                    administration: &administration,
                    owner: &account.id.0,
                    granted_by_acl: None,
                },
            );
            if decision.reason == Reason::TooExpensive {
                let why =
                    "the simulation is too expensive: use fewer actions, resources or policies";
                return Err(IamError::new(IamErrorCode::ValidationError, why).into());
            }
            let (word, place) = match (decision.is_allowed, decision.reason) {
                (true, Reason::Allowed(place)) => ("allowed", Some(place)),
                (true, _) => ("allowed", None),
                (false, Reason::Denied(place)) => ("explicitDeny", Some(place)),
                (false, _) => ("implicitDeny", None),
            };
            let matched = place.map(|place| {
                IamValue::field("SourcePolicyId", place.policy)
                    .with("SourcePolicyType", "IAM Policy")
            });
            results.push(
                IamValue::field("EvalActionName", name.as_str())
                    .with("EvalResourceName", arn.as_str())
                    .with("EvalDecision", word)
                    .with("MatchedStatements", matched.into_iter().collect::<Vec<_>>())
                    .with("MissingContextValues", Vec::new()),
            );
        }
    }
    Ok(IamValue::field("EvaluationResults", results).with("IsTruncated", false))
}
