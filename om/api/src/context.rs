//! Request context that policies can refer to. It is part of the [`Requester`](crate::Requester),
//! so that no call can omit it.

use std::net::IpAddr;

use minicbor::{Decode, Encode};
use om_types::AuthType;
use types::{AclRequest, Millis, RequestId};

/// Request attributes, collected by the gateway and evaluated by the OM.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct RequestContext {
    /// Client address, if the gateway can determine it.
    #[n(0)]
    pub source: Option<IpAddr>,
    /// The request arrived over TLS.
    #[n(1)]
    pub is_secure: bool,
    #[n(2)]
    pub tls_version: Option<String>,
    #[n(3)]
    pub region: Option<String>,
    #[n(4)]
    pub auth_type: Option<AuthType>,
    /// `AWS4-HMAC-SHA256` or `AWS`.
    #[n(5)]
    pub signature_version: Option<String>,
    #[n(6)]
    pub signature_age: Option<Millis>,
    /// Request headers listed in [`RequestContext::HEADERS`], with lowercase names. For a form
    /// upload, the form fields with these names.
    #[n(7)]
    pub headers: Vec<(String, String)>,
    /// Query parameters listed in [`RequestContext::QUERY`].
    #[n(8)]
    pub query: Vec<(String, String)>,
    /// Tags that the request sets.
    #[n(9)]
    pub tags: Vec<(String, String)>,
    /// `x-amz-expected-bucket-owner`.
    #[n(10)]
    pub expected_owner: Option<String>,
    /// `x-amz-source-expected-bucket-owner` of a copy.
    #[n(11)]
    pub expected_source_owner: Option<String>,
    /// ACL that the request sets on a new or existing bucket or object.
    #[n(12)]
    pub acl: Option<AclRequest>,
    /// Whether the request is access-logged. If so, the log record must show whether authorization
    /// depended on an ACL.
    #[n(13)]
    pub is_logged: bool,
    /// `x-amz-request-payer: requester`.
    #[n(14)]
    pub pays: bool,
    /// The request is a browser's form upload.
    #[n(15)]
    pub is_form: bool,
    /// Client-visible request id.
    #[n(16)]
    pub request: Option<RequestId>,
}

impl RequestContext {
    /// Headers that policies can refer to.
    pub const HEADERS: &'static [&'static str] = &[
        "user-agent",
        "referer",
        "if-match",
        "if-none-match",
        "x-amz-acl",
        "x-amz-content-sha256",
        "x-amz-copy-source",
        "x-amz-grant-full-control",
        "x-amz-grant-read",
        "x-amz-grant-read-acp",
        "x-amz-grant-write",
        "x-amz-grant-write-acp",
        "x-amz-metadata-directive",
        "x-amz-object-lock-legal-hold",
        "x-amz-object-lock-mode",
        "x-amz-object-lock-retain-until-date",
        "x-amz-object-ownership",
        "x-amz-server-side-encryption",
        "x-amz-server-side-encryption-aws-kms-key-id",
        "x-amz-server-side-encryption-customer-algorithm",
        "x-amz-storage-class",
        "x-amz-website-redirect-location",
    ];
    /// Query parameters that policies can refer to.
    pub const QUERY: &'static [&'static str] = &["delimiter", "max-keys", "prefix", "versionId"];
}
