//! Request properties and the policy condition keys derived from them.

use std::net::IpAddr;

use om_core::rows::{BucketRow, KeyRow, NativeAcl};
use om_policy::{Caller, Context, ContextValue, KeyName, parse_date};
use om_types::AuthType;
use types::{AclRequest, Millis, ObjectKey, Timestamp};

use super::Identity;

/// Properties of a request that do not depend on its target. The requester is not included: it is
/// an [`Identity`].
#[derive(Debug, Clone, Default)]
pub struct RequestProperties<'a> {
    pub now: Timestamp,
    /// Address of the client, if the gateway can determine it.
    pub source: Option<IpAddr>,
    pub is_secure: bool,
    pub tls_version: Option<&'a str>,
    pub region: Option<&'a str>,
    pub auth_type: Option<AuthType>,
    pub signature_version: Option<&'a str>,
    pub signature_age: Option<Millis>,
    /// Headers that policies can use as condition keys ([`PASSED_HEADERS`]), with lowercase names.
    /// POST upload form fields are treated as headers.
    pub headers: &'a [(String, String)],
    /// Query parameters that policies may use.
    pub query: &'a [(String, String)],
    /// Tags that the request sets on its target.
    pub tags: &'a [(String, String)],
    /// Account id of the bucket's owner. `None` if no policy applies to the request.
    pub resource_account: Option<String>,
    /// Expected owner of the bucket (`x-amz-expected-bucket-owner`).
    pub expected_owner: Option<&'a str>,
    /// Whether the requester accepts Requester Pays charges.
    pub pays: bool,
    /// ACL that the request sets on a new or existing bucket or object.
    pub acl: Option<&'a AclRequest>,
    /// Native ACL of the volume, if the request targets a volume instead of a bucket.
    pub volume: Option<&'a NativeAcl>,
    /// Condition keys taken from the request body.
    pub more: Vec<(KeyName, ContextValue<'a>)>,
}

/// Headers that policies can use as condition keys. The gateway passes these on to the OM.
pub const PASSED_HEADERS: &[(&str, KeyName)] = &[
    ("user-agent", KeyName::UserAgent),
    ("referer", KeyName::Referer),
    ("if-match", KeyName::IfMatch),
    ("if-none-match", KeyName::IfNoneMatch),
    ("x-amz-acl", KeyName::Acl),
    ("x-amz-content-sha256", KeyName::ContentSha256),
    ("x-amz-copy-source", KeyName::CopySource),
    ("x-amz-grant-full-control", KeyName::GrantFullControl),
    ("x-amz-grant-read", KeyName::GrantRead),
    ("x-amz-grant-read-acp", KeyName::GrantReadAcp),
    ("x-amz-grant-write", KeyName::GrantWrite),
    ("x-amz-grant-write-acp", KeyName::GrantWriteAcp),
    ("x-amz-metadata-directive", KeyName::MetadataDirective),
    ("x-amz-object-lock-legal-hold", KeyName::ObjectLockLegalHold),
    ("x-amz-object-lock-mode", KeyName::ObjectLockMode),
    ("x-amz-object-lock-retain-until-date", KeyName::ObjectLockRetainUntilDate),
    ("x-amz-object-ownership", KeyName::ObjectOwnership),
    ("x-amz-server-side-encryption", KeyName::ServerSideEncryption),
    ("x-amz-server-side-encryption-aws-kms-key-id", KeyName::ServerSideEncryptionKmsKeyId),
    (
        "x-amz-server-side-encryption-customer-algorithm",
        KeyName::ServerSideEncryptionCustomerAlgorithm,
    ),
    ("x-amz-storage-class", KeyName::StorageClass),
    ("x-amz-website-redirect-location", KeyName::WebsiteRedirectLocation),
];

const QUERY: &[(&str, KeyName)] = &[
    ("delimiter", KeyName::Delimiter),
    ("max-keys", KeyName::MaxKeys),
    ("prefix", KeyName::Prefix),
    ("versionId", KeyName::VersionId),
];

fn value<'a>(pairs: &'a [(String, String)], name: &str) -> Option<&'a str> {
    pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
}

impl RequestProperties<'_> {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        value(self.headers, name)
    }

    /// Returns the listing prefix.
    pub(super) fn prefix(&self) -> Option<&str> {
        value(self.query, "prefix")
    }

    /// Returns the number of days until the requested retention ends. As in S3, a partial day
    /// counts as a whole day.
    fn days_to_retain(&self) -> Option<i64> {
        const DAY: i64 = 86_400_000;
        let said = self.more.iter().find(|(name, _)| *name == KeyName::ObjectLockRetainUntilDate);
        let until = match said {
            Some((_, ContextValue::Time(until))) => i64::try_from(until.0).ok(),
            _ => self.header("x-amz-object-lock-retain-until-date").and_then(parse_date),
        };
        let left = until?.saturating_sub(i64::try_from(self.now.0).ok()?);
        Some(left.max(0).saturating_add(DAY - 1) / DAY)
    }

    /// Returns the values of all condition keys. `listed` is set if a request for a single object
    /// needs permission to list the bucket. The object's key then becomes the value of `s3:prefix`.
    pub(super) fn context<'c>(
        &'c self,
        identity: &'c Identity,
        caller: &'c Caller,
        bucket: Option<&'c BucketRow>,
        object: Option<&'c KeyRow>,
        listed: Option<&'c ObjectKey>,
    ) -> Context<'c> {
        let mut context = Context::default();
        context.set(KeyName::CurrentTime, self.now);
        context.set(KeyName::EpochTime, i64::try_from(self.now.seconds()).unwrap_or(i64::MAX));
        context.set_some(KeyName::SourceIp, self.source);
        context.set(KeyName::SecureTransport, self.is_secure);
        context.set_some(KeyName::TlsVersion, self.tls_version);
        context.set_some(KeyName::RequestedRegion, self.region);
        context.set_some(KeyName::AuthType, self.auth_type.map(auth_type));
        context.set_some(KeyName::SignatureVersion, self.signature_version);
        context.set_some(
            KeyName::SignatureAge,
            self.signature_age.and_then(|age| i64::try_from(age.0).ok()),
        );
        if let Some(bucket) = bucket {
            let owner = self.resource_account.as_deref().unwrap_or(&bucket.owner.0);
            context.set(KeyName::ResourceAccount, owner);
            context.set(KeyName::S3ResourceAccount, owner);
        }
        set_caller(&mut context, identity, caller);
        for (name, key) in PASSED_HEADERS {
            context.set_some(*key, self.header(name));
        }
        for (name, key) in QUERY {
            match (listed, *key) {
                (Some(listed), KeyName::Prefix) => context.set(*key, listed.as_str()),
                _ => context.set_some(*key, value(self.query, name)),
            }
        }
        if !self.tags.is_empty() {
            context.set_tags(KeyName::RequestObjectTag, self.tags);
            context.set_many(
                KeyName::RequestObjectTagKeys,
                self.tags.iter().map(|(key, _)| key.as_str()),
            );
        }
        for (name, context_value) in &self.more {
            context.set(*name, context_value.clone());
        }
        context.set_some(KeyName::ObjectLockRemainingRetentionDays, self.days_to_retain());
        if let Some(object) = object {
            context.set_tags(KeyName::ExistingObjectTag, &object.body.attributes.tags);
        }
        context
    }
}

fn auth_type(auth_type: AuthType) -> &'static str {
    match auth_type {
        AuthType::Header => "REST-HEADER",
        AuthType::Query => "REST-QUERY-STRING",
        AuthType::Form => "POST",
    }
}

fn set_caller<'c>(context: &mut Context<'c>, identity: &'c Identity, caller: &'c Caller) {
    context.set_some(KeyName::PrincipalArn, caller.principal_arn());
    context.set(KeyName::PrincipalIsAwsService, matches!(caller, Caller::Service(_)));
    match caller {
        Caller::Anonymous | Caller::Federated(_) => {
            context.set(KeyName::PrincipalType, "Anonymous");
            context.set(KeyName::UserId, "anonymous");
        }
        Caller::Root(account) => {
            context.set(KeyName::PrincipalType, "Account");
            context.set(KeyName::PrincipalAccount, account.id.as_str());
            if let Identity::User(user) = identity {
                context.set(KeyName::UserId, user.id.0.as_str());
            }
        }
        Caller::User { account, name } => {
            context.set(KeyName::PrincipalType, "User");
            context.set(KeyName::PrincipalAccount, account.id.as_str());
            context.set(KeyName::UserName, name.rsplit('/').next().unwrap_or(name));
        }
        Caller::Session { account, .. } => {
            context.set(KeyName::PrincipalType, "AssumedRole");
            context.set(KeyName::PrincipalAccount, account.id.as_str());
        }
        Caller::Service(name) => context.set(KeyName::PrincipalServiceName, name.as_str()),
    }
    if let Identity::Member(member) = identity {
        context.set(KeyName::UserId, member.unique_id());
        context.set_foreign("sts:authentication", [member.is_temporary()]);
        context.set_tag_list(KeyName::PrincipalTag, member.tags());
        if let Some(session) = &member.session {
            context.set(KeyName::TokenIssueTime, session.created);
            // Trioxide does not support MFA, so the value is always `false`. As in AWS, requests
            // with long-term credentials do not have this key.
            context.set(KeyName::MultiFactorAuthPresent, false);
            context.set_some(KeyName::FederatedProvider, session.provider.as_deref());
            for (key, values) in &session.claims {
                context.set_foreign(key, values.iter().map(String::as_str));
            }
        }
    }
    if let Identity::LogDelivery(sources) = identity
        && let [source] = sources.as_slice()
    {
        context.set(KeyName::SourceArn, source.arn.as_str());
        // Policies may contain either the account id or the S3 canonical user id.
        context
            .set_many(KeyName::SourceAccount, [source.account.as_str(), source.owner.0.as_str()]);
    }
}
