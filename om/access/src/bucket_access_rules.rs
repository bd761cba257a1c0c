//! A bucket's access rules, loaded once and cached until they change.

use bucket_config::access::ObjectOwnership;
use bucket_config::service::Payer;
use bucket_config::{
    BucketAcl, BucketPolicy, OwnershipControls, PublicAccessBlock, RequestPayment,
};
use om_core::namespace;
use om_core::rows::{BucketRow, NativeAcl};
use om_policy::{MalformedPolicy, Policy, PolicyKind};
use tables::{ReadTables, StorageFault};
use types::{Acl, LogIndex};

use super::native::NativeAcls;

/// Length that each native ACL entry adds to [`BucketAccessRules::text_length`]. An entry uses
/// about as much memory as policy text of this length.
const ENTRY_TEXT: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParsedPolicy {
    pub(super) policy: Policy,
    pub(super) is_public: bool,
    pub(super) binds_owner: bool,
}

/// A bucket's access control settings. A cached value is valid as long as
/// [`BucketAccessRules::is_of`] accepts the bucket's current row.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BucketAccessRules {
    at: Option<LogIndex>,
    pub(super) policy: Option<ParsedPolicy>,
    pub(super) block: PublicAccessBlock,
    pub(super) ownership: Option<ObjectOwnership>,
    pub(super) acl: Option<Acl>,
    /// Apache Ozone's native ACLs.
    pub(super) native: Option<NativeAcls>,
    pub(super) requester_pays: bool,
    unreadable: Option<MalformedPolicy>,
    text: usize,
}

impl BucketAccessRules {
    pub fn load(tables: &dyn ReadTables, bucket: &BucketRow) -> Result<Self, StorageFault> {
        if bucket.access_rules.is_none() {
            return Ok(Self::default());
        }
        let mut rules = Self {
            at: bucket.access_rules,
            block: namespace::bucket_document(tables, bucket.id)?.unwrap_or_default(),
            ownership: namespace::bucket_document::<OwnershipControls>(tables, bucket.id)?
                .map(|controls| controls.ownership),
            acl: namespace::bucket_document::<BucketAcl>(tables, bucket.id)?.map(|acl| acl.acl),
            requester_pays: namespace::bucket_document::<RequestPayment>(tables, bucket.id)?
                .is_some_and(|payment| payment.payer == Payer::Requester),
            ..Self::default()
        };
        rules.native = NativeAcls::load(tables, bucket)?;
        rules.text = rules
            .native
            .iter()
            .flat_map(NativeAcls::acls)
            .map(|acl| acl.entries.len() * ENTRY_TEXT)
            .sum();
        if let Some(BucketPolicy { text, binds_owner }) =
            namespace::bucket_document(tables, bucket.id)?
        {
            rules.text += text.len();
            rules.policy = Some(match Policy::parse(&text, PolicyKind::Bucket) {
                Ok(policy) => ParsedPolicy { is_public: policy.is_public(), policy, binds_owner },
                // Fail closed: the policy may have contained `Deny` statements. The owner can still
                // replace it.
                Err(why) => {
                    rules.unreadable = Some(why);
                    ParsedPolicy {
                        is_public: false,
                        policy: Policy::deny_all(),
                        binds_owner: false,
                    }
                }
            });
        }
        Ok(rules)
    }

    /// Returns the parse error if the stored bucket policy is malformed. Until the owner replaces
    /// the policy, nobody has access to the bucket.
    pub fn unreadable(&self) -> Option<&MalformedPolicy> {
        self.unreadable.as_ref()
    }

    /// Returns the length of the policy document, plus `ENTRY_TEXT` for each native ACL entry. The
    /// cache uses it to estimate memory usage.
    pub fn text_length(&self) -> usize {
        self.text
    }

    pub fn has_policy(&self) -> bool {
        self.policy.is_some()
    }

    pub fn is_of(&self, bucket: &BucketRow) -> bool {
        self.at == bucket.access_rules
    }

    /// Returns whether ACLs are disabled, in which case the bucket owner owns every object.
    pub fn is_owner_enforced(&self) -> bool {
        self.ownership == Some(ObjectOwnership::BucketOwnerEnforced)
    }

    /// Returns the effective ACL of the bucket.
    pub fn acl(&self, bucket: &BucketRow) -> Acl {
        match &self.acl {
            Some(acl) if !self.is_owner_enforced() => acl.clone(),
            _ => Acl::private(&bucket.owner.0),
        }
    }

    pub(super) fn is_public(&self, block: PublicAccessBlock) -> bool {
        let by_acl = !self.is_owner_enforced()
            && !block.ignore_public_acls
            && self.acl.as_ref().is_some_and(Acl::is_public);
        let by_native = !block.ignore_public_acls
            && self.native.iter().flat_map(NativeAcls::acls).any(NativeAcl::is_public);
        by_acl || by_native || self.policy.as_ref().is_some_and(|parsed| parsed.is_public)
    }
}
