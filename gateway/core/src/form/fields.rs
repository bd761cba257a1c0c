//! Form fields. Field names are case-insensitive.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use types::ObjectKey;

use super::{malformed, missing_field};
use crate::dispatch::{S3Operation, dispatch};
use crate::encoding::{Slash, percent_encode};
use crate::error::S3Error;
use crate::request::{RequestHead, object_key};
use crate::tagging::TagSet;

/// Maximum number of fields. It bounds memory use and is more than any real S3 form needs.
const MAX_FIELDS: usize = 100;
/// Variable in field values that is replaced with the name of the file.
const FILENAME: &str = "${filename}";
/// Fields in which [`FILENAME`] is not replaced: the signed policy and its signature.
const LITERAL: [&str; 3] = ["policy", "signature", "x-amz-signature"];
/// Prefix of fields that S3 ignores.
const IGNORED: &str = "x-ignore-";

/// PUT headers that a form sets through a field of the same name.
const SAME_NAME: &[&str] = &[
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
];
/// Fields that carry the form's signature.
const SIGNING: &[&str] = &[
    "x-amz-algorithm",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-security-token",
    "x-amz-signature",
];
/// Prefixes of headers that a form cannot set, or that it sets through a field with another name.
const FOREIGN: &[&str] = &[
    "if-",
    "x-amz-copy-source",
    "x-amz-metadata-directive",
    "x-amz-tagging",
    "x-amz-acl",
    "x-amz-content-sha256",
];

/// The form fields that precede the file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Form {
    /// Fields, keyed by their lowercase names.
    fields: BTreeMap<String, String>,
}

impl Form {
    pub(super) fn add(&mut self, name: &str, value: String) -> Result<(), S3Error> {
        let name = name.to_ascii_lowercase();
        if name.starts_with(IGNORED) {
            return Ok(());
        }
        if self.fields.len() >= MAX_FIELDS {
            return Err(malformed("The form has too many fields."));
        }
        if self.fields.contains_key(&name) {
            // A repeated field is ambiguous.
            return Err(S3Error::invalid_argument("A field must not be repeated.", name, value));
        }
        self.fields.insert(name, value);
        Ok(())
    }

    /// Expands `${filename}`, except in fields whose text is signed. If the name is a path, only
    /// its last component is used.
    pub(super) fn set_filename(&mut self, filename: String) {
        let name = filename.rsplit(['/', '\\']).next().unwrap_or_default();
        for (field, value) in &mut self.fields {
            if value.contains(FILENAME) && !LITERAL.contains(&field.as_str()) {
                *value = value.replace(FILENAME, name);
            }
        }
    }

    /// Returns the value of a field. The name must be in lower case.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.keys().map(String::as_str)
    }

    pub(super) fn required(&self, name: &'static str) -> Result<&str, S3Error> {
        self.get(name).ok_or_else(|| missing_field(name))
    }

    /// Returns the key of the new object.
    pub fn key(&self) -> Result<ObjectKey, S3Error> {
        match self.required("key")? {
            "" => Err(S3Error::invalid_argument(
                "User key must have a length greater than 0.",
                "key",
                "",
            )),
            key => object_key(key),
        }
    }

    /// Returns the head of the equivalent PUT request, with headers built from the form fields. The
    /// POST request's own headers, except `Host`, are dropped because the policy does not cover
    /// them.
    pub fn to_put(&self, posted: &RequestHead) -> Result<RequestHead, S3Error> {
        let mut headers = HeaderMap::new();
        if let Some(host) = posted.headers.get(header::HOST) {
            headers.insert(header::HOST, host.clone());
        }
        // The length of the file is unknown until its closing boundary arrives.
        headers.insert(header::TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        for (field, value) in &self.fields {
            let (name, value) = match field.as_str() {
                "acl" => ("x-amz-acl", value.clone()),
                "tagging" => ("x-amz-tagging", tagging_header(value)?),
                name if SAME_NAME.contains(&name) => (name, value.clone()),
                name if FOREIGN.iter().any(|foreign| name.starts_with(foreign)) => {
                    return Err(S3Error::not_implemented(&format!("The field {name}")));
                }
                name if SIGNING.contains(&name) || !name.starts_with("x-amz-") => continue,
                name => (name, value.clone()),
            };
            let invalid = || {
                S3Error::invalid_argument(
                    "The value is not valid in a header.",
                    field.as_str(),
                    value.as_str(),
                )
            };
            let header_value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
            headers.insert(HeaderName::try_from(name).map_err(|_| invalid())?, header_value);
        }
        let mut target = posted.target.clone();
        target.key = Some(self.key()?);
        let put = RequestHead { method: Method::PUT, target, headers, home: posted.home.clone() };
        match dispatch(&put)? {
            S3Operation::PutObject => Ok(put),
            // A form field caused the request to be routed to an operation other than PutObject.
            other => Err(S3Error::not_implemented(&format!("{other} with a form"))),
        }
    }
}

/// Converts a `Tagging` document to the format of `x-amz-tagging`.
fn tagging_header(document: &str) -> Result<String, S3Error> {
    let encode = |text: &str| percent_encode(text.as_bytes(), Slash::Encoded);
    let tags = TagSet::parse_xml(document.as_bytes())?.into_inner();
    Ok(tags
        .iter()
        .map(|(key, value)| format!("{}={}", encode(key), encode(value)))
        .collect::<Vec<_>>()
        .join("&"))
}
