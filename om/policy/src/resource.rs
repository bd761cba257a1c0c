//! Resources in requests and statements: ARNs of the form
//! `arn:partition:service:region:account:resource`.
//!
//! A wildcard matches characters within one of the six fields. The last field contains everything
//! that follows, so `*` after a bucket's name matches all of its keys.
//!
//! S3's ARNs have an empty region and account, because bucket names are global. In Trioxide they
//! are unique within a volume, and an ARN may contain the volume in place of the account. A bucket
//! policy does not need the volume, because it applies only to its own bucket. In an identity
//! policy, an ARN without a volume allows access only in the identity's own volume, but denies
//! access in every volume.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_resource.html>

use std::borrow::Cow;

use types::{BucketName, BucketPath, ObjectKey, VolumeName};

use super::context::Context;
use super::template::{Extent, Pattern, Piece, Reading, Verdict, parse};
use super::{Effect, MalformedPolicy, PolicyKind};

/// A bucket's volume, relative to the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Locality<'a> {
    /// The volume of the caller's account.
    Home(&'a str),
    Elsewhere(&'a str),
}

impl<'a> Locality<'a> {
    pub fn new(volume: &'a VolumeName, home: &VolumeName) -> Self {
        if volume == home { Self::Home(volume.as_str()) } else { Self::Elsewhere(volume.as_str()) }
    }

    fn verdict(self, account: &Pattern, names: Unqualified, context: &Context<'_>) -> Verdict {
        let (volume, is_home) = match self {
            Self::Home(volume) => (volume, true),
            Self::Elsewhere(volume) => (volume, false),
        };
        let short = if is_home || names == Unqualified::Anywhere {
            account.verdict("", context)
        } else {
            Verdict::Differs
        };
        match short {
            Verdict::Matches => Verdict::Matches,
            Verdict::Differs => account.verdict(volume, context),
            Verdict::Unknown if account.verdict(volume, context) == Verdict::Matches => {
                Verdict::Matches
            }
            Verdict::Unknown => Verdict::Unknown,
        }
    }
}

/// Determines which buckets an ARN matches when it omits the volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unqualified {
    /// Only buckets in the caller's own volume.
    AtHome,
    Anywhere,
}

/// The resource that a request targets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resource<'a> {
    service: Cow<'a, str>,
    region: Cow<'a, str>,
    account: Cow<'a, str>,
    resource: Cow<'a, str>,
    /// Volume of the bucket; `None` if the resource is not a bucket or an object.
    locality: Option<Locality<'a>>,
    /// Whether this is a whole directory: all keys that begin with `resource`.
    is_directory: bool,
}

impl<'a> Resource<'a> {
    fn s3(resource: Cow<'a, str>, locality: Option<Locality<'a>>) -> Self {
        let nothing = Cow::Borrowed("");
        Self {
            service: Cow::Borrowed("s3"),
            region: nothing.clone(),
            account: nothing,
            resource,
            locality,
            is_directory: false,
        }
    }

    /// Returns the resource for requests that target no bucket. It matches only statements that
    /// apply to all resources.
    pub fn store() -> Self {
        Self::s3(Cow::Borrowed("*"), None)
    }

    pub fn bucket(name: &'a BucketName, at: Locality<'a>) -> Self {
        Self::s3(Cow::Borrowed(name.as_str()), Some(at))
    }

    pub fn object(bucket: &BucketName, at: Locality<'a>, key: &ObjectKey) -> Self {
        Self::s3(Cow::Owned(format!("{}/{}", bucket.as_str(), key.as_str())), Some(at))
    }

    /// Returns a resource that represents all keys with this prefix.
    pub fn objects_under(bucket: &BucketName, at: Locality<'a>, prefix: &str) -> Self {
        Self::s3(Cow::Owned(format!("{}/{prefix}", bucket.as_str())), Some(at))
    }

    /// Returns a resource that represents a directory and everything in it, for a request that
    /// changes the whole directory at once.
    ///
    /// A request for a whole directory needs a statement that allows the action on every key in the
    /// directory. A `Deny` that could match even one of these keys is enough to refuse the request.
    pub fn directory(bucket: &BucketName, at: Locality<'a>, path: &ObjectKey) -> Self {
        Self { is_directory: true, ..Self::object(bucket, at, path) }
    }

    pub(super) fn is_directory(&self) -> bool {
        self.is_directory
    }

    /// Parses the ARN of a resource that belongs to another service. Returns `None` if the text is
    /// not an ARN.
    pub fn arn(text: &'a str) -> Option<Self> {
        let mut fields = text.splitn(6, ':').map(Cow::Borrowed);
        if fields.next()? != "arn" || fields.next()? != "aws" {
            return None;
        }
        let (service, region, account) = (fields.next()?, fields.next()?, fields.next()?);
        let resource = fields.next()?;
        Some(Self { service, region, account, resource, locality: None, is_directory: false })
    }

    /// Parses any resource ARN. The volume defaults to `home` if the ARN omits it.
    pub fn arn_at(text: &'a str, home: &'a VolumeName) -> Option<Self> {
        let resource = Self::arn(text)?;
        if resource.service != "s3" || !resource.region.is_empty() {
            return Some(resource);
        }
        let volume = text.split(':').nth(4).filter(|volume| !volume.is_empty());
        let locality = match volume {
            Some(volume) if volume != home.as_str() => Locality::Elsewhere(volume),
            Some(_) | None => Locality::Home(home.as_str()),
        };
        Some(Self { locality: Some(locality), ..resource })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ResourcePattern {
    Everything,
    /// Patterns for partition, service, region, account and resource.
    Arn(Box<[Pattern; 5]>),
}

/// Type of resource or identity that a statement's policy is attached to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Identity,
    /// A bucket, or another resource that has its own policy.
    Bucket,
}

/// A statement's resources. `NotResource` inverts the match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Resources {
    patterns: Vec<ResourcePattern>,
    is_negated: bool,
}

impl Resources {
    /// Returns the resources of a statement without a `Resource` element. Such a statement applies
    /// to whatever the policy is attached to.
    pub(super) fn all() -> Self {
        Self { patterns: vec![ResourcePattern::Everything], is_negated: false }
    }

    pub(super) fn parse(
        names: &[String],
        is_negated: bool,
        has_variables: bool,
        kind: PolicyKind,
    ) -> Result<Self, MalformedPolicy> {
        if names.is_empty() {
            return Err(MalformedPolicy::Missing("Resource"));
        }
        let patterns = names.iter().map(|name| ResourcePattern::parse(name, has_variables, kind));
        Ok(Self { patterns: patterns.collect::<Result<_, _>>()?, is_negated })
    }

    /// Returns whether the statement applies to the resource.
    ///
    /// A pattern with an undefined variable matches nothing. In `NotResource`, this would make an
    /// `Allow` statement apply to all resources, so such a statement allows nothing.
    pub(super) fn include(
        &self,
        resource: &Resource<'_>,
        context: &Context<'_>,
        effect: Effect,
        owner: Owner,
    ) -> bool {
        // If an identity policy names a bucket without its volume, an `Allow` applies only to the
        // identity's own volume. A `Deny` applies to every volume, so that nobody can bypass it
        // with a bucket in another volume.
        let takes_away = (effect == Effect::Deny) != self.is_negated;
        let names = if owner == Owner::Bucket || takes_away {
            Unqualified::Anywhere
        } else {
            Unqualified::AtHome
        };
        // To deny access to a directory, a statement needs to match only one of its keys. To allow
        // access, it must match all of them.
        let extent = if takes_away { Extent::Any } else { Extent::Every };
        let mut is_unknown = false;
        for pattern in &self.patterns {
            match pattern.verdict(resource, context, names, extent) {
                Verdict::Matches => return !self.is_negated,
                Verdict::Unknown => is_unknown = true,
                Verdict::Differs => {}
            }
        }
        self.is_negated && !(is_unknown && effect == Effect::Allow)
    }

    /// Returns whether any pattern can match this bucket or something in it.
    pub(super) fn may_concern(&self, bucket: &BucketPath) -> bool {
        self.is_negated || self.patterns.iter().any(|pattern| pattern.may_concern(bucket))
    }
}

impl ResourcePattern {
    fn parse(text: &str, has_variables: bool, kind: PolicyKind) -> Result<Self, MalformedPolicy> {
        if text == "*" {
            return Ok(Self::Everything);
        }
        let wrong = || MalformedPolicy::Resource(text.to_owned());
        let pieces = parse(text, Reading { has_variables, has_wildcards: true })?;
        let mut fields = split_fields(pieces);
        if fields.first().is_none_or(|first| *first != [Piece::Text("arn".to_owned())]) {
            return Err(wrong());
        }
        // An identity policy may omit trailing ARN fields, which then match anything. A resource
        // policy must contain all of them.
        if fields.len() < 3 || (fields.len() < 6 && kind.is_resource_policy()) {
            return Err(wrong());
        }
        fields.resize(6, vec![Piece::Many]);
        let patterns: Vec<Pattern> = fields.into_iter().skip(1).map(Pattern::new).collect();
        let patterns: Box<[Pattern; 5]> =
            patterns.into_boxed_slice().try_into().map_err(|_| wrong())?;
        Ok(Self::Arn(patterns))
    }

    fn verdict(
        &self,
        resource: &Resource<'_>,
        context: &Context<'_>,
        names: Unqualified,
        extent: Extent,
    ) -> Verdict {
        let Self::Arn(patterns) = self else { return Verdict::Matches };
        let [partition, service, region, account, last] = patterns.as_ref();
        // Compare the last field first, because it differs most often.
        let compared = match resource.is_directory {
            true => last.verdict_on_all(&resource.resource, extent, context),
            false => last.verdict(&resource.resource, context),
        };
        compared
            .and(|| match resource.locality {
                Some(locality) => locality.verdict(account, names, context),
                None => account.verdict(&resource.account, context),
            })
            .and(|| region.verdict(&resource.region, context))
            .and(|| service.verdict(&resource.service, context))
            .and(|| partition.verdict("aws", context))
    }

    fn may_concern(&self, bucket: &BucketPath) -> bool {
        let Self::Arn(patterns) = self else { return true };
        let [_, service, _, account, resource] = patterns.as_ref();
        let context = Context::default();
        let volume = Locality::Home(bucket.volume().as_str());
        if service.verdict("s3", &context) == Verdict::Differs
            || volume.verdict(account, Unqualified::Anywhere, &context) == Verdict::Differs
        {
            return false;
        }
        let Pattern::Fixed(glob) = resource else { return true };
        let name = bucket.name().as_str();
        glob.matches(name) || glob.may_begin_with(&format!("{name}/"))
    }
}

/// Splits a pattern into fields at its first five colons. Colons within variables do not count.
fn split_fields(pieces: Vec<Piece>) -> Vec<Vec<Piece>> {
    let mut fields: Vec<Vec<Piece>> = vec![Vec::new()];
    let push = |fields: &mut Vec<Vec<Piece>>, piece: Piece| {
        if let Some(field) = fields.last_mut() {
            field.push(piece);
        }
    };
    for piece in pieces {
        let Piece::Text(text) = piece else {
            push(&mut fields, piece);
            continue;
        };
        let mut rest = text.as_str();
        while fields.len() < 6
            && let Some((field, behind)) = rest.split_once(':')
        {
            if !field.is_empty() {
                push(&mut fields, Piece::Text(field.to_owned()));
            }
            fields.push(Vec::new());
            rest = behind;
        }
        if !rest.is_empty() {
            push(&mut fields, Piece::Text(rest.to_owned()));
        }
    }
    fields
}

/// Pattern for `ArnLike` and `ArnEquals`, which are equivalent. ARNs are compared field by field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ArnPattern(Vec<Pattern>);

impl ArnPattern {
    pub(super) fn parse(text: &str, has_variables: bool) -> Result<Self, MalformedPolicy> {
        let pieces = parse(text, Reading { has_variables, has_wildcards: true })?;
        // A single star matches every ARN. Any other pattern must have six fields, unless variables
        // could supply the missing ones.
        if pieces == [Piece::Many] {
            return Ok(Self(Vec::new()));
        }
        let fields = split_fields(pieces);
        let is_open = fields.iter().flatten().any(|piece| matches!(piece, Piece::Variable { .. }));
        if fields.len() != 6 && !is_open {
            return Err(MalformedPolicy::Value(text.to_owned()));
        }
        Ok(Self(fields.into_iter().map(Pattern::new).collect()))
    }

    pub(super) fn matches(&self, text: &str, context: &Context<'_>) -> bool {
        let fields: Vec<&str> = text.splitn(6, ':').collect();
        match self.0.as_slice() {
            _ if fields.len() != 6 => false,
            [] => true,
            // The pattern is a variable that contains the whole ARN.
            [whole] => whole.matches(text, context),
            patterns if patterns.len() != 6 => false,
            patterns => {
                patterns.iter().zip(fields).all(|(pattern, field)| pattern.matches(field, context))
            }
        }
    }

    /// Returns whether the pattern matches only a single ARN.
    pub(super) fn is_fixed(&self) -> bool {
        !self.0.is_empty() && self.0.iter().all(|pattern| pattern.fixed().is_some())
    }
}
