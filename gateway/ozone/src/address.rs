//! File addresses: `ofs://cluster/volume/bucket/path` and `o3fs://bucket.volume.cluster/path`.

use std::fmt;

use crate::names::{FilePath, InvalidName, parse_bucket, parse_volume};
use types::{BucketName, VolumeName};

/// A parsed address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    /// A configured cluster's service id, or a single server's `host:port`.
    pub service: String,
    pub place: Place,
}

/// The target of an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    Cluster,
    Volume(VolumeName),
    /// A bucket, or a path in it.
    Path(VolumeName, BucketName, FilePath),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAddress {
    #[error("{0} is not an address; expected ofs://CLUSTER/VOLUME/BUCKET/PATH")]
    Scheme(String),
    #[error("{0} does not name a cluster")]
    NoService(String),
    #[error("{0} must have the form o3fs://BUCKET.VOLUME.CLUSTER/PATH")]
    NoBucket(String),
    #[error(transparent)]
    Name(#[from] InvalidName),
}

impl Address {
    pub fn parse(text: &str) -> Result<Self, InvalidAddress> {
        if let Some(rest) = text.strip_prefix("ofs://") {
            return Self::parse_rooted(text, rest);
        }
        let rest =
            text.strip_prefix("o3fs://").ok_or_else(|| InvalidAddress::Scheme(text.into()))?;
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let mut names = authority.splitn(3, '.');
        let (Some(bucket), Some(volume), Some(service)) =
            (names.next(), names.next(), names.next())
        else {
            return Err(InvalidAddress::NoBucket(text.into()));
        };
        if service.is_empty() {
            return Err(InvalidAddress::NoService(text.into()));
        }
        let place =
            Place::Path(parse_volume(volume)?, parse_bucket(bucket)?, FilePath::parse(path)?);
        Ok(Self { service: service.into(), place })
    }

    fn parse_rooted(text: &str, rest: &str) -> Result<Self, InvalidAddress> {
        let (service, path) = rest.split_once('/').unwrap_or((rest, ""));
        if service.is_empty() {
            return Err(InvalidAddress::NoService(text.into()));
        }
        let mut names = path.trim_start_matches('/').splitn(3, '/');
        let volume = names.next().filter(|name| !name.is_empty());
        let bucket = names.next().filter(|name| !name.is_empty());
        let place = match (volume, bucket) {
            (None, _) => Place::Cluster,
            (Some(volume), None) => Place::Volume(parse_volume(volume)?),
            (Some(volume), Some(bucket)) => Place::Path(
                parse_volume(volume)?,
                parse_bucket(bucket)?,
                FilePath::parse(names.next().unwrap_or_default())?,
            ),
        };
        Ok(Self { service: service.into(), place })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ofs://{}/", self.service)?;
        match &self.place {
            Place::Cluster => Ok(()),
            Place::Volume(volume) => f.write_str(volume.as_str()),
            Place::Path(volume, bucket, path) => {
                write!(f, "{}/{}/{}", volume.as_str(), bucket.as_str(), path.as_str())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_schemes_name_the_same_file() {
        let rooted = Address::parse("ofs://cluster1/volume/bucket/a/b").expect("an address");
        let old = Address::parse("o3fs://bucket.volume.cluster1/a/b").expect("an address");
        assert_eq!(rooted, old);
        assert_eq!(rooted.to_string(), "ofs://cluster1/volume/bucket/a/b");
    }

    #[test]
    fn an_address_can_end_early() {
        let place = |text| Address::parse(text).expect("an address").place;
        assert_eq!(place("ofs://cluster1"), Place::Cluster);
        assert_eq!(place("ofs://127.0.0.1:9862/"), Place::Cluster);
        assert!(matches!(place("ofs://cluster1/volume/"), Place::Volume(_)));
        assert!(matches!(
            place("ofs://cluster1/volume/bucket"),
            Place::Path(_, _, path) if path.is_root()
        ));
        assert!(matches!(place("o3fs://bucket.volume.host.example:9862"), Place::Path(..)));
    }

    #[test]
    fn other_texts_are_refused() {
        for text in
            ["/volume/bucket", "s3://bucket/key", "ofs:///volume", "o3fs://bucket/", "ofs://c/V!"]
        {
            assert!(Address::parse(text).is_err(), "{text}");
        }
    }
}
