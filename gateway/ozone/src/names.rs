//! Client-supplied names and paths.

use types::{BucketName, ObjectKey, VolumeName};

/// Error for a name that Trioxide does not accept.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    #[error("invalid volume name: {0}")]
    Volume(String),
    #[error("invalid bucket name: {0}")]
    Bucket(String),
    #[error("invalid path: {0}")]
    Path(String),
}

pub fn parse_volume(name: &str) -> Result<VolumeName, InvalidName> {
    VolumeName::parse(name).map_err(|_| InvalidName::Volume(name.into()))
}

pub fn parse_bucket(name: &str) -> Result<BucketName, InvalidName> {
    BucketName::parse(name).map_err(|_| InvalidName::Bucket(name.into()))
}

/// A path in a bucket, without leading or trailing slashes. It is empty for the bucket itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePath(String);

impl FilePath {
    /// Parses a client-supplied path. Repeated slashes are collapsed, as in Ozone. Returns an error
    /// for the names `.` and `..`, and for colons, which Hadoop paths cannot contain.
    pub fn parse(path: &str) -> Result<Self, InvalidName> {
        let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
        if names.iter().any(|name| matches!(*name, "." | "..") || name.contains(':')) {
            return Err(InvalidName::Path(path.into()));
        }
        let joined = names.join("/");
        if !joined.is_empty() && ObjectKey::parse(&joined).is_err() {
            return Err(InvalidName::Path(path.into()));
        }
        Ok(Self(joined))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether this path is the bucket root.
    pub fn is_root(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the object key for a file at this path, or `None` for the bucket root.
    pub fn file_key(&self) -> Option<ObjectKey> {
        ObjectKey::parse(&self.0).ok()
    }

    /// Returns the key of the directory at this path, including the trailing slash. Returns `None`
    /// for the bucket itself.
    pub fn directory_key(&self) -> Option<ObjectKey> {
        if self.is_root() { None } else { ObjectKey::parse(&self.directory_prefix()).ok() }
    }

    /// Returns the common prefix of all keys in this directory.
    pub fn directory_prefix(&self) -> String {
        if self.is_root() { String::new() } else { format!("{}/", self.0) }
    }

    /// Returns the parent directory, or `None` for the bucket root.
    pub fn parent(&self) -> Option<Self> {
        if self.is_root() {
            return None;
        }
        Some(Self(self.0.rsplit_once('/').map_or_else(String::new, |(parent, _)| parent.into())))
    }

    /// Returns the last component of the path.
    pub fn name(&self) -> &str {
        self.0.rsplit_once('/').map_or(&self.0, |(_, name)| name)
    }

    /// Returns the path of `name` in this directory.
    pub fn child(&self, name: &str) -> Result<Self, InvalidName> {
        Self::parse(&format!("{}/{name}", self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> FilePath {
        FilePath::parse(text).expect("a path")
    }

    #[test]
    fn repeated_slashes_count_as_one() {
        for text in ["a/b", "/a/b", "a//b/", "//a/b//"] {
            assert_eq!(path(text).as_str(), "a/b", "{text}");
        }
        assert!(path("").is_root() && path("/").is_root());
    }

    #[test]
    fn names_that_hadoop_cannot_express_are_refused() {
        for text in ["..", "a/../b", "./a", "a:b", "a/\0"] {
            assert!(FilePath::parse(text).is_err(), "{text:?}");
        }
        assert!(FilePath::parse(&"x".repeat(2000)).is_err());
    }

    #[test]
    fn a_path_is_a_file_or_a_directory() {
        let path = path("a/b");
        assert_eq!(path.file_key().expect("a key").as_str(), "a/b");
        assert_eq!(path.directory_key().expect("a key").as_str(), "a/b/");
        assert_eq!((path.parent().expect("a parent").as_str(), path.name()), ("a", "b"));
        assert_eq!(path.parent().and_then(|parent| parent.parent()), FilePath::parse("").ok());
        assert_eq!(FilePath::parse("").expect("the root").directory_key(), None);
    }
}
