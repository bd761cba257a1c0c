//! Users, key pairs and buckets declared in the configuration. This module performs all validation
//! that does not need a call to another process.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use om_api::{
    AccessKeyId, DisplayUser, EnsureIdentities, EnsureUser, KeyPair, KmsKeyId, SecretKey, UserId,
};
use runtime::read_secret;
use types::{BucketAddress, VolumeName};

use super::{Config, PublicAccess, User, identities};

/// Account id of a new cluster's administrator.
pub const ROOT: &str = "root";

#[derive(Debug)]
pub struct DesiredState {
    /// Key pair of the root administrator, if it is configured.
    pub root: Option<KeyPair>,
    pub users: Vec<EnsureUser>,
    pub buckets: Vec<DesiredBucket>,
    pub kms_keys: Vec<KmsKeyId>,
    /// IAM identities, grouped by account.
    pub identities: Vec<EnsureIdentities>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredBucket {
    pub address: BucketAddress,
    pub owner: UserId,
    pub access: Option<PublicAccess>,
}

/// Whether to read the files and environment variables that the configuration refers to. Validation
/// uses `Later`, because it runs in every process, and the files may exist only on the machine that
/// creates the identities.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    Now,
    Later,
}

impl Reading {
    /// Loads a policy given as inline JSON or as a file path.
    pub(super) fn text(self, what: &str, given: &str) -> Result<String, DesiredStateError> {
        if given.trim_start().starts_with('{') || self == Self::Later {
            return Ok(given.to_owned());
        }
        std::fs::read_to_string(given)
            .map_err(|error| DesiredStateError::given(what, format!("reading {given}: {error}")))
    }

    fn secret_file(self, what: &str, path: &Path) -> Result<String, DesiredStateError> {
        if self == Self::Later {
            return Ok(UNREAD.to_owned());
        }
        let failed = |why: String| {
            DesiredStateError::given(
                what,
                format!("secret_key_file: reading {}: {why}", path.display()),
            )
        };
        let bytes = read_secret(path).map_err(|error| failed(error.to_string()))?;
        let text = String::from_utf8(bytes)
            .map_err(|_| failed("the file is not UTF-8 text".to_owned()))?;
        Ok(text.trim().to_owned())
    }

    fn variable(self, what: &str, name: &str) -> Result<String, DesiredStateError> {
        if self == Self::Later {
            return Ok(UNREAD.to_owned());
        }
        std::env::var(name).map_err(|_| {
            DesiredStateError::given(
                what,
                format!("secret_key_env: the environment variable {name} is not set"),
            )
        })
    }
}

/// Placeholder for a secret that has not been read.
const UNREAD: &str = "not-read-yet";

/// A configured secret key. Only one of the three fields may be set.
#[derive(Clone, Copy)]
pub(super) struct Secret<'c> {
    pub(super) text: &'c Option<String>,
    pub(super) file: &'c Option<PathBuf>,
    pub(super) variable: &'c Option<String>,
}

impl Secret<'_> {
    pub(super) fn pair(
        self,
        what: &str,
        access_key: &Option<String>,
        reading: Reading,
    ) -> Result<Option<KeyPair>, DesiredStateError> {
        let secret = match (self.text, self.file, self.variable) {
            (Some(text), None, None) => Some(text.clone()),
            (None, Some(path), None) => Some(reading.secret_file(what, path)?),
            (None, None, Some(name)) => Some(reading.variable(what, name)?),
            (None, None, None) => None,
            _ => {
                return Err(DesiredStateError::given(
                    what,
                    "set only one of secret_key, secret_key_file and secret_key_env".to_owned(),
                ));
            }
        };
        let pair = match (access_key, secret) {
            (Some(access_key), Some(secret)) => pair(access_key, &secret),
            (None, None) => return Ok(None),
            _ => {
                return Err(DesiredStateError::given(
                    what,
                    "access_key and secret_key must be set together: one of them is missing"
                        .to_owned(),
                ));
            }
        };
        pair.check().map_err(|why| DesiredStateError::given(what, why.to_string()))?;
        Ok(Some(pair))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DesiredStateError {
    #[error("{has} is set, but {lacks} is not: set both or neither")]
    HalfARootPair { has: String, lacks: String },
    #[error("the administrator's key pair: {0}")]
    RootPair(String),
    #[error("{what}: {why}")]
    Given { what: String, why: String },
    #[error("user {id:?}: {why}")]
    User { id: String, why: String },
    #[error("user {0:?} is configured twice")]
    TwoUsers(String),
    #[error(
        "user {0:?} is the administrator: configure it with root.access_key and root.secret_key"
    )]
    Root(String),
    #[error("users {one:?} and {other:?} have the same {what}: each user needs its own")]
    Shared { one: String, other: String, what: &'static str },
    #[error(
        "bucket {0:?}: not a valid bucket name: use 3 to 63 characters from a-z, 0-9, '.' and \
         '-', and write volume:bucket for another volume"
    )]
    BucketName(String),
    #[error("bucket {0:?} is configured twice, with different {1}")]
    TwoBuckets(BucketAddress, &'static str),
    #[error("kms: {0:?} is not a valid key name: use 1 to 256 letters, digits and - _ . : / @ + =")]
    KmsKey(String),
}

impl DesiredStateError {
    fn given(what: &str, why: String) -> Self {
        Self::Given { what: what.to_owned(), why }
    }
}

impl Config {
    /// Environment variables that contain secrets. They are not settings, even if their names begin
    /// with `TRIOXIDE_`.
    pub(super) fn secret_variables(&self) -> BTreeSet<String> {
        let accounts = self.user.iter().filter_map(|user| user.secret_key_env.clone());
        accounts
            .chain(self.iam.user.iter().filter_map(|user| user.secret_key_env.clone()))
            .collect()
    }
}

impl DesiredState {
    pub(super) fn from_config(
        config: &Config,
        reading: Reading,
    ) -> Result<Self, DesiredStateError> {
        let root = root_pair(config)?;
        let mut keys: BTreeMap<AccessKeyId, &str> = BTreeMap::new();
        let mut emails: BTreeMap<String, &str> = BTreeMap::new();
        keys.extend(root.iter().map(|pair| (pair.access_key.clone(), ROOT)));
        let mut users: Vec<EnsureUser> = Vec::with_capacity(config.user.len());
        for user in &config.user {
            let wanted = ensured(user, reading)?;
            if user.id == ROOT {
                return Err(DesiredStateError::Root(user.id.clone()));
            }
            if users.iter().any(|earlier| earlier.user.id == wanted.user.id) {
                return Err(DesiredStateError::TwoUsers(user.id.clone()));
            }
            let shared = |one: &str, what| DesiredStateError::Shared {
                one: one.to_owned(),
                other: user.id.clone(),
                what,
            };
            if let Some(pair) = &wanted.pair
                && let Some(one) = keys.insert(pair.access_key.clone(), &user.id)
            {
                return Err(shared(one, "access key"));
            }
            if let Some(email) = &wanted.email
                && let Some(one) = emails.insert(email.to_lowercase(), &user.id)
            {
                return Err(shared(one, "e-mail address"));
            }
            users.push(wanted);
        }
        let identities = identities::wanted(&config.iam, reading)?;
        for (account, user) in
            identities.iter().flat_map(|of| of.users.iter().map(move |user| (&of.account, user)))
        {
            if let Some(pair) = &user.pair
                && let Some(one) = keys.insert(pair.access_key.clone(), &user.name)
            {
                let other = format!("{} of {account}", user.name);
                return Err(DesiredStateError::Shared {
                    one: one.to_owned(),
                    other,
                    what: "access key",
                });
            }
        }
        Ok(Self { root, users, buckets: buckets(config)?, kms_keys: kms_keys(config)?, identities })
    }
}

fn root_pair(config: &Config) -> Result<Option<KeyPair>, DesiredStateError> {
    const ACCESS_KEY: &str = "root.access_key";
    const SECRET_KEY: &str = "root.secret_key";
    let half = |given, missing| {
        let [has, lacks] = config.names_of(given, missing);
        DesiredStateError::HalfARootPair { has, lacks }
    };
    let pair = match (&config.root.access_key, &config.root.secret_key) {
        (Some(access_key), Some(secret_key)) => pair(access_key, secret_key),
        (None, None) => return Ok(None),
        (Some(_), None) => return Err(half(ACCESS_KEY, SECRET_KEY)),
        (None, Some(_)) => return Err(half(SECRET_KEY, ACCESS_KEY)),
    };
    pair.check().map_err(|why| DesiredStateError::RootPair(why.to_string()))?;
    Ok(Some(pair))
}

fn ensured(user: &User, reading: Reading) -> Result<EnsureUser, DesiredStateError> {
    let secret = Secret {
        text: &user.secret_key,
        file: &user.secret_key_file,
        variable: &user.secret_key_env,
    };
    let pair = secret.pair(&format!("user {:?}", user.id), &user.access_key, reading)?;
    let display_name = user.display_name.clone().unwrap_or_else(|| user.id.clone());
    let parse =
        |name: &String| VolumeName::parse(name).map_err(|why| format!("volume {name:?}: {why}"));
    let volume = user.volume.as_ref().map(parse).transpose();
    let volume = volume.map_err(|why| DesiredStateError::User { id: user.id.clone(), why })?;
    let wanted = EnsureUser {
        user: DisplayUser { id: UserId(user.id.clone()), display_name },
        email: user.email.clone(),
        is_admin: user.admin,
        pair,
        volume,
    };
    wanted
        .check()
        .map_err(|why| DesiredStateError::User { id: user.id.clone(), why: why.to_string() })?;
    Ok(wanted)
}

fn pair(access_key: &str, secret_key: &str) -> KeyPair {
    KeyPair {
        access_key: AccessKeyId(access_key.to_owned()),
        secret_key: SecretKey(secret_key.to_owned()),
    }
}

/// Validates the KMS key names. The default key need not be in the list, because an administrator
/// may have created it.
fn kms_keys(config: &Config) -> Result<Vec<KmsKeyId>, DesiredStateError> {
    let check = |name: &String| {
        let key = KmsKeyId(name.clone());
        if key.is_usable() { Ok(key) } else { Err(DesiredStateError::KmsKey(name.clone())) }
    };
    config.kms.default_key.as_ref().map(check).transpose()?;
    config.kms.keys.iter().map(check).collect()
}

/// Returns the configured buckets. Does not check whether the owners exist. Only the OM knows this,
/// because a user that was removed from the configuration still exists.
fn buckets(config: &Config) -> Result<Vec<DesiredBucket>, DesiredStateError> {
    let home = |owner: &UserId| {
        let named = config
            .user
            .iter()
            .find(|user| user.id == owner.0)
            .and_then(|user| user.volume.as_deref());
        named.and_then(|volume| VolumeName::parse(volume).ok()).unwrap_or_else(VolumeName::s3v)
    };
    let mut buckets: Vec<DesiredBucket> = Vec::with_capacity(config.bucket.len());
    for bucket in &config.bucket {
        let address = BucketAddress::parse(&bucket.name)
            .map_err(|_| DesiredStateError::BucketName(bucket.name.clone()))?;
        let owner = UserId(bucket.owner.clone().unwrap_or_else(|| ROOT.to_owned()));
        let path = address.within(&home(&owner));
        let same = |other: &&DesiredBucket| other.address.within(&home(&other.owner)) == path;
        match buckets.iter().find(same) {
            Some(earlier) if earlier.owner != owner => {
                return Err(DesiredStateError::TwoBuckets(address, "owners"));
            }
            Some(earlier) if earlier.access != bucket.access => {
                return Err(DesiredStateError::TwoBuckets(address, "access"));
            }
            Some(_) => {}
            None => buckets.push(DesiredBucket { address, owner, access: bucket.access }),
        }
    }
    Ok(buckets)
}
