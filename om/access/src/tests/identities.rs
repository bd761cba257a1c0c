//! Tests how access keys resolve to identities, and what policies allow those identities to do in
//! their account.

use om_core::iam::Simulation;
use types::IamValue;

use super::*;
use crate::testing::SECRET_VERSION;

const ALL_OF_S3: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}"#;
const READ_IAM: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:Get*","Resource":"*"}]}"#;
/// A user in another account.
const USER: &str = "arn:aws:iam::1:user/x";

/// Returns a namespace with the user `carol` in Ada's account, along with her access key.
fn with_carol() -> (Namespace, AccessKeyId) {
    let mut om = Namespace::with_users(["ada"]);
    om.iam("ada", "CreateUser", &[("UserName", "carol"), ("Path", "/dev/")]);
    let key = om.create_key("ada", "carol");
    (om, key)
}

fn identity(om: &Namespace, key: &AccessKeyId) -> Result<Identity, Denied> {
    let requester = Requester::Signed { access_key: key.clone(), secret_version: SECRET_VERSION };
    outcome(identify(&om.tables, &requester, Timestamp(9_000), &NoCache)).expect("memory")
}

#[test]
fn an_access_key_is_valid_until_it_is_disabled_or_deleted() {
    let (mut om, key) = with_carol();
    let carol = identity(&om, &key).expect("good");
    assert!(matches!(
        &carol,
        Identity::Member(member)
                if member.user_name() == Some("carol") && member.account.id.0 == "ada"
    ));
    om.iam("ada", "UpdateUser", &[("UserName", "carol"), ("NewUserName", "Dora")]);
    assert!(matches!(
        identity(&om, &key),
        Ok(Identity::Member(member)) if member.user_name() == Some("Dora")
    ));
    let of_dora = [("UserName", "dora"), ("AccessKeyId", &*key.0)];
    let set_status = |om: &mut Namespace, status| {
        om.iam("ada", "UpdateAccessKey", &[of_dora[0], of_dora[1], ("Status", status)]);
    };
    set_status(&mut om, "Inactive");
    assert_eq!(identity(&om, &key), Err(Denied::NoSuchAccessKey));
    set_status(&mut om, "Active");
    assert!(identity(&om, &key).is_ok());
    om.iam("ada", "DeleteAccessKey", &of_dora);
    assert_eq!(identity(&om, &key), Err(Denied::NoSuchAccessKey));
}

#[test]
fn a_denied_administrative_action_can_be_explained() {
    let (mut om, key) = with_carol();
    let path = BucketPath::in_s3v(BucketName::parse("photos").expect("legal"));
    let explanation = |om: &Namespace| {
        let (carol, properties) = (identity(om, &key).expect("good"), RequestProperties::default());
        let create = AdminAction::CreateBucket(&path);
        assert_eq!(administer(&carol, create, None, &properties), Err(Denied::AccessDenied));
        assert_eq!(
            authorize_iam(&carol, "iam:GetUser", USER, &[], &properties),
            Err(Denied::AccessDenied)
        );
        [
            explain(&carol, create, &properties),
            explain_iam(&carol, "iam:GetUser", USER, &[], &properties),
        ]
    };
    assert_eq!(
        explanation(&om),
        [
            "s3:CreateBucket: no identity policy allows it",
            "iam:GetUser on arn:aws:iam::1:user/x: no identity policy allows it"
        ]
    );
    let closed = r#"{"Version":"2012-10-17","Statement":[{"Sid":"Closed","Effect":"Deny","Action":"*","Resource":"*"}]}"#;
    let put_policy = |om: &mut Namespace, text: &str| {
        let fields = [("UserName", "carol"), ("PolicyName", "shut"), ("PolicyDocument", text)];
        om.iam("ada", "PutUserPolicy", &fields);
    };
    put_policy(&mut om, closed);
    assert!(
        explanation(&om)
            .iter()
            .all(|why| why.contains(": explicitly denied by statement 1 (Closed) of the ")),
        "{:?}",
        explanation(&om)
    );
    put_policy(&mut om, &closed.replace("Deny", "Allow"));
    let carol = identity(&om, &key).expect("good");
    let why = explain(&carol, AdminAction::ListUsers, &RequestProperties::default());
    assert!(why.starts_with("trioxide:ListUsers: policies allow it, but"), "{why}");
}

#[test]
fn policies_of_a_user_and_its_groups_apply_within_its_boundary() {
    let (mut om, key) = with_carol();
    let may = |om: &Namespace| {
        let carol = identity(om, &key).expect("good");
        authorize_iam(&carol, "iam:GetUser", USER, &[], &RequestProperties::default()).is_ok()
    };
    assert!(!may(&om));
    om.iam("ada", "CreateGroup", &[("GroupName", "Staff")]);
    om.iam(
        "ada",
        "PutGroupPolicy",
        &[("GroupName", "staff"), ("PolicyName", "read"), ("PolicyDocument", READ_IAM)],
    );
    assert!(!may(&om));
    om.iam("ada", "AddUserToGroup", &[("GroupName", "staff"), ("UserName", "carol")]);
    assert!(may(&om));
    om.iam("ada", "UpdateGroup", &[("GroupName", "staff"), ("NewGroupName", "Crew")]);
    assert!(may(&om));
    let arn = format!("arn:aws:iam::{}:policy/edge", om.user("ada").account_id());
    om.iam("ada", "CreatePolicy", &[("PolicyName", "edge"), ("PolicyDocument", ALL_OF_S3)]);
    let boundary = [("UserName", "carol"), ("PermissionsBoundary", &*arn)];
    om.iam("ada", "PutUserPermissionsBoundary", &boundary);
    assert!(!may(&om));
    om.iam(
        "ada",
        "CreatePolicyVersion",
        &[("PolicyArn", &arn), ("PolicyDocument", READ_IAM), ("SetAsDefault", "true")],
    );
    assert!(may(&om));
    om.iam("ada", "DeleteUserPermissionsBoundary", &boundary[..1]);
    om.iam("ada", "DeletePolicyVersion", &[("PolicyArn", &arn), ("VersionId", "v1")]);
    om.iam("ada", "DeletePolicy", &[("PolicyArn", &arn)]);
    assert!(may(&om));
}

#[test]
fn a_simulation_returns_a_decision_for_each_action() {
    let (mut om, _) = with_carol();
    om.iam(
        "ada",
        "PutUserPolicy",
        &[("UserName", "carol"), ("PolicyName", "p"), ("PolicyDocument", ALL_OF_S3)],
    );
    let ada = om.user("ada");
    let simulation = Simulation {
        of: Some(format!("arn:aws:iam::{}:user/dev/carol", ada.account_id())),
        policies: Vec::new(),
        actions: vec!["s3:GetObject".into(), "iam:GetUser".into()],
        resources: vec!["*".into()],
        context: Vec::new(),
    };
    let answer = outcome(simulate(&om.tables, &ada, &simulation)).expect("memory").expect("valid");
    let Some(IamValue::List(results)) = answer.get("EvaluationResults") else {
        panic!("no results: {answer:?}")
    };
    let decisions: Vec<_> = results
        .iter()
        .filter_map(|result| result.get("EvalDecision").and_then(IamValue::as_text))
        .collect();
    assert_eq!(decisions, ["allowed", "implicitDeny"]);
}
