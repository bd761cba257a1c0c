//! Listing parameters and pagination.

mod token;

use std::borrow::Cow;

use types::{PartNumber, UploadId, VersionId};

use crate::encoding::{Slash, is_encoded_path, percent_encode};
use crate::error::{S3Error, S3ErrorCode};
use crate::request::Query;

pub use token::ContinuationToken;

/// Maximum number of entries in a page, even if the client asks for more.
pub const MAX_PAGE: u32 = 1000;
/// Maximum length of prefixes, delimiters and markers. No key is longer.
const MAX_NAME: usize = 1024;
/// Maximum page size of `ListBuckets`.
const MAX_BUCKETS: u32 = 10_000;

/// Encoding of names in a listing. XML cannot represent every character of a key, so clients can
/// ask for percent-encoded names with `encoding-type=url`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum NameEncoding {
    #[default]
    Plain,
    Url,
}

impl NameEncoding {
    fn parse(query: &Query) -> Result<Self, S3Error> {
        match query.get("encoding-type") {
            None => Ok(Self::Plain),
            Some("url") => Ok(Self::Url),
            Some(other) => Err(S3Error::invalid_argument(
                "Invalid Encoding Method specified in Request",
                "encoding-type",
                other,
            )),
        }
    }

    /// Encodes a name. With `Url`, `/` is unchanged, a space becomes `%20` and `+` becomes `%2B`.
    /// Listings are sorted by the unencoded names.
    ///
    /// ```
    /// use gateway_core::listing::NameEncoding;
    ///
    /// assert_eq!(NameEncoding::Url.encode("a b+c/d"), "a%20b%2Bc/d");
    /// assert_eq!(NameEncoding::Plain.encode("a b+c/d"), "a b+c/d");
    /// ```
    pub fn encode(self, name: &str) -> Cow<'_, str> {
        match self {
            Self::Url if !is_encoded_path(name) => {
                percent_encode(name.as_bytes(), Slash::Kept).into()
            }
            Self::Plain | Self::Url => name.into(),
        }
    }
}

/// Position at which a page begins.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum PageStart {
    #[default]
    Beginning,
    /// The page starts after this string, which need not be an existing key. Used for
    /// client-supplied markers. If the string falls under a common prefix, the OM skips all keys
    /// with that prefix.
    After(String),
    /// The page starts at the first name greater than or equal to this string. Continuation tokens
    /// encode this position.
    At(String),
}

impl PageStart {
    fn marker(marker: &str) -> Self {
        if marker.is_empty() { Self::Beginning } else { Self::After(marker.to_owned()) }
    }
}

/// Parameters common to all key listings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListScope {
    pub prefix: String,
    /// `None` if the parameter is missing or empty.
    pub delimiter: Option<String>,
    pub max_keys: u32,
    pub encoding: NameEncoding,
}

impl ListScope {
    fn parse(query: &Query, max_name: &'static str) -> Result<Self, S3Error> {
        let delimiter = query.get("delimiter").filter(|text| !text.is_empty());
        if let Some(long) = delimiter.filter(|text| text.len() > MAX_NAME) {
            let start: String = long.chars().take(64).collect();
            return Err(S3Error::invalid_argument("The delimiter is too long", "delimiter", start));
        }
        // `allow-unordered` is a Ceph extension: the client accepts entries in any order. Trioxide
        // sorts them anyway. Like Ceph, it rejects the parameter together with a delimiter, because
        // common prefixes depend on the order.
        if delimiter.is_some() && query.get("allow-unordered") == Some("true") {
            let why = "allow-unordered cannot be combined with a delimiter";
            return Err(S3Error::invalid_argument(why, "allow-unordered", "true"));
        }
        Ok(Self {
            prefix: name(query, "prefix")?.unwrap_or_default(),
            delimiter: delimiter.map(str::to_owned),
            max_keys: page_size(query, max_name, MAX_PAGE)?,
            encoding: NameEncoding::parse(query)?,
        })
    }
}

/// Parameters of `ListObjects`, the first version of the operation
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjects.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListObjects {
    pub scope: ListScope,
    /// The marker as sent, which the response echoes.
    pub marker: String,
}

impl ListObjects {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        Ok(Self {
            scope: ListScope::parse(query, "max-keys")?,
            marker: name(query, "marker")?.unwrap_or_default(),
        })
    }

    pub fn start(&self) -> PageStart {
        PageStart::marker(&self.marker)
    }
}

/// Parameters of `ListObjectsV2`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListObjectsV2 {
    pub scope: ListScope,
    /// The token as sent. The response echoes it, even if it is empty.
    pub continuation_token: Option<String>,
    pub start_after: Option<String>,
    pub fetch_owner: bool,
}

impl ListObjectsV2 {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        Ok(Self {
            scope: ListScope::parse(query, "max-keys")?,
            continuation_token: query.get("continuation-token").map(str::to_owned),
            start_after: name(query, "start-after")?,
            fetch_owner: query.get("fetch-owner") == Some("true"),
        })
    }

    /// Returns where the page begins. A token takes precedence over `start-after`, since it marks a
    /// later position in the same listing.
    pub fn start(&self, bucket: &str) -> Result<PageStart, S3Error> {
        match self.continuation_token.as_deref() {
            Some(token) if !token.is_empty() => ContinuationToken::decode(token, bucket),
            _ => Ok(PageStart::marker(self.start_after.as_deref().unwrap_or_default())),
        }
    }
}

/// Parameters of `ListObjectVersions`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectVersions.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListObjectVersions {
    pub scope: ListScope,
    pub key_marker: String,
    pub version_id_marker: Option<VersionId>,
}

impl ListObjectVersions {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        let scope = ListScope::parse(query, "max-keys")?;
        let key_marker = name(query, "key-marker")?.unwrap_or_default();
        let version_id_marker = match query.get("version-id-marker").filter(|text| !text.is_empty())
        {
            None => None,
            Some(text) if key_marker.is_empty() => {
                let why = "A version-id marker cannot be specified without a key marker.";
                return Err(S3Error::invalid_argument(why, "version-id-marker", text));
            }
            Some(text) => {
                let invalid = || {
                    S3Error::invalid_argument(
                        "Invalid version id specified",
                        "version-id-marker",
                        text,
                    )
                };
                Some(VersionId::parse(text).ok_or_else(invalid)?)
            }
        };
        Ok(Self { scope, key_marker, version_id_marker })
    }
}

/// Parameters of `ListMultipartUploads`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListMultipartUploads.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListMultipartUploads {
    pub scope: ListScope,
    pub key_marker: String,
    /// Ignored without a key marker.
    pub upload_id_marker: Option<UploadId>,
}

impl ListMultipartUploads {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        let scope = ListScope::parse(query, "max-uploads")?;
        let key_marker = name(query, "key-marker")?.unwrap_or_default();
        let upload_id_marker = match query
            .get("upload-id-marker")
            .filter(|text| !text.is_empty() && !key_marker.is_empty())
        {
            None => None,
            Some(text) => {
                let invalid = || {
                    S3Error::invalid_argument("Invalid uploadId marker", "upload-id-marker", text)
                };
                Some(UploadId::parse(text).ok_or_else(invalid)?)
            }
        };
        Ok(Self { scope, key_marker, upload_id_marker })
    }

    pub fn start(&self) -> PageStart {
        PageStart::marker(&self.key_marker)
    }
}

/// Parameters of `ListParts`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListParts.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListParts {
    pub after: Option<PartNumber>,
    pub max_parts: u32,
    pub encoding: NameEncoding,
}

impl ListParts {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        let after = match integer(query, "part-number-marker")? {
            None | Some(0) => None,
            // No part follows `PartNumber::MAX`, so a larger marker has the same effect.
            Some(number) => Some(PartNumber::new(number).unwrap_or(PartNumber::MAX)),
        };
        Ok(Self {
            after,
            max_parts: page_size(query, "max-parts", MAX_PAGE)?,
            encoding: NameEncoding::parse(query)?,
        })
    }
}

/// Parameters of `ListBuckets`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListBuckets.html>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListBuckets {
    pub prefix: Option<String>,
    pub max_buckets: u32,
    pub continuation_token: Option<String>,
    pub region: Option<String>,
}

impl ListBuckets {
    pub fn parse(query: &Query) -> Result<Self, S3Error> {
        let max_buckets = page_size(query, "max-buckets", MAX_BUCKETS)?;
        if query.get("max-buckets").is_some_and(|text| text.parse() == Ok(0_u32)) {
            return Err(S3Error::invalid_argument(
                "Argument max-buckets must be an integer between 1 and 10000",
                "max-buckets",
                "0",
            ));
        }
        Ok(Self {
            prefix: name(query, "prefix")?,
            max_buckets,
            continuation_token: query
                .get("continuation-token")
                .filter(|text| !text.is_empty())
                .map(str::to_owned),
            region: query.get("bucket-region").filter(|text| !text.is_empty()).map(str::to_owned),
        })
    }

    /// Returns the last bucket name of the previous page, or `None` for the first page.
    pub fn start(&self) -> Result<Option<String>, S3Error> {
        let Some(token) = &self.continuation_token else { return Ok(None) };
        match ContinuationToken::decode(token, "")? {
            PageStart::After(name) => Ok(Some(name)),
            PageStart::Beginning | PageStart::At(_) => Err(token::incorrect(token)),
        }
    }
}

fn name(query: &Query, parameter: &str) -> Result<Option<String>, S3Error> {
    match query.get(parameter) {
        Some(text) if text.len() > MAX_NAME => Err(S3ErrorCode::KeyTooLongError.into()),
        other => Ok(other.map(str::to_owned)),
    }
}

/// Returns the requested page size, capped at `largest`, which is also the default.
fn page_size(query: &Query, parameter: &'static str, largest: u32) -> Result<u32, S3Error> {
    let asked = integer(query, parameter)?;
    Ok(asked.and_then(|n| u32::try_from(n).ok()).unwrap_or(largest).min(largest))
}

/// Parses a number from 0 to 2,147,483,647, the range that S3 accepts.
fn integer(query: &Query, parameter: &'static str) -> Result<Option<u64>, S3Error> {
    let Some(text) = query.get(parameter) else { return Ok(None) };
    let number: i64 = text.parse().map_err(|_| {
        S3Error::invalid_argument(
            format!("Provided {parameter} not an integer or within integer range"),
            parameter,
            text,
        )
    })?;
    if !(0..=i64::from(i32::MAX)).contains(&number) || text.starts_with('+') {
        let why = format!("Argument {parameter} must be an integer between 0 and 2147483647");
        return Err(S3Error::invalid_argument(why, parameter, text));
    }
    Ok(u64::try_from(number).ok())
}

#[cfg(test)]
mod tests;
