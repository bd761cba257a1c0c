//! Built-in managed policies, which exist in every account. They correspond to the AWS managed
//! policies for the features that Trioxide supports.

pub(super) struct Builtin {
    pub(super) name: &'static str,
    pub(super) text: &'static str,
}

/// Built-in policies, sorted by name.
pub(super) const BUILTIN: &[Builtin] = &[
    Builtin {
        name: "AdministratorAccess",
        text: concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","#,
            r#""Action":"*","Resource":"*"}]}"#
        ),
    },
    Builtin {
        name: "AmazonS3FullAccess",
        text: concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","#,
            r#""Action":"s3:*","Resource":"*"}]}"#
        ),
    },
    Builtin {
        name: "AmazonS3ReadOnlyAccess",
        text: concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","#,
            r#""Action":["s3:Get*","s3:List*"],"Resource":"*"}]}"#
        ),
    },
    Builtin {
        name: "IAMFullAccess",
        text: concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","#,
            r#""Action":"iam:*","Resource":"*"}]}"#
        ),
    },
    Builtin {
        name: "IAMReadOnlyAccess",
        text: concat!(
            r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","#,
            r#""Action":["iam:Get*","iam:List*","iam:Simulate*"],"Resource":"*"}]}"#
        ),
    },
];

/// Returns the built-in policy with this name. The path of all built-in policies is `/`.
pub(super) fn builtin(name: &str) -> Option<&'static Builtin> {
    BUILTIN.iter().find(|policy| policy.name.eq_ignore_ascii_case(name))
}
