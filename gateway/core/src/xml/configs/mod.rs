//! XML encoding of bucket configurations, with one module per document type.
//!
//! Unknown elements are rejected, because they request unsupported features. `bucket-config`
//! defines the documents' semantics and validation rules.

mod access;
mod cors;
mod encryption;
mod lifecycle;
mod logging;
mod notification;
mod service;
mod tagging;
#[cfg(test)]
mod tests;
mod unset;
mod website;

pub use logging::{LogGrantee, log_grantees};
pub(super) use tagging::read_set as read_tag_set;
pub use tagging::{parse_tag_resource, tags_for_resource};
pub use unset::Unset;

use bucket_config::{Document, Invalid};

use super::{MalformedXml, XmlOut, XmlReader};
use crate::error::{S3Error, S3ErrorCode};

/// A configuration document with an XML representation.
pub trait ConfigXml: Document {
    /// Name of the root element.
    const ROOT: &'static str;
    /// Maximum number of elements in a valid document, including the root.
    const MAX_ELEMENTS: usize;

    /// Reads the content of the root element up to its end tag. `None` means that the document
    /// removes the configuration.
    fn read(xml: &mut XmlReader<'_>) -> Result<Option<Self>, S3Error>;

    /// Writes the content of the root element.
    fn write(&self, out: &mut XmlOut);

    /// Returns S3's response for a bucket without such a configuration.
    fn absent() -> Absent<Self>;
}

/// Response for a bucket without a configuration.
#[derive(Debug)]
pub enum Absent<D> {
    Error(S3ErrorCode),
    /// An empty root element.
    Empty,
    /// A default document, returned as if the bucket owner had configured it.
    Default(D),
}

/// Parses and validates the document in a request body.
pub fn parse_config<D: ConfigXml>(body: &[u8]) -> Result<Option<D>, S3Error> {
    if body.is_empty() {
        return Err(S3ErrorCode::MissingRequestBodyError.into());
    }
    let mut xml = XmlReader::enter(body, D::ROOT, D::MAX_ELEMENTS)?;
    let document = D::read(&mut xml)?;
    xml.finish()?;
    if let Some(document) = &document {
        document.validate()?;
    }
    Ok(document)
}

/// Returns the response to a GET request for a configuration.
pub fn show_config<D: ConfigXml>(document: Option<&D>) -> Result<String, S3Error> {
    let write = |document: &D| XmlOut::with_root(D::ROOT, |out| document.write(out));
    match (document, D::absent()) {
        (Some(document), _) => Ok(write(document)),
        (None, Absent::Default(document)) => Ok(write(&document)),
        (None, Absent::Empty) => Ok(XmlOut::with_root(D::ROOT, |_| ())),
        (None, Absent::Error(code)) => Err(code.into()),
    }
}

impl From<Invalid> for S3Error {
    fn from(invalid: Invalid) -> Self {
        match invalid {
            Invalid::Schema => S3ErrorCode::MalformedXML.into(),
            Invalid::Argument(text) => Self::with_message(S3ErrorCode::InvalidArgument, text),
            Invalid::Request(text) => Self::with_message(S3ErrorCode::InvalidRequest, text),
            Invalid::Tag(text) => Self::with_message(S3ErrorCode::InvalidTag, text),
            Invalid::Policy(text) => Self::with_message(S3ErrorCode::MalformedPolicy, text),
        }
    }
}

/// Parses a number of days, versions or seconds. A negative number is out of range, but not
/// malformed.
fn count(text: &str, name: &str) -> Result<u32, S3Error> {
    let text = text.trim();
    let digits = text.strip_prefix('-').unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(MalformedXml.into());
    }
    text.parse()
        .map_err(|_| S3Error::invalid_argument(format!("'{name}' is out of range"), name, text))
}

/// Parses a value of an enumerated type.
fn word<T>(text: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, MalformedXml> {
    parse(text.trim()).ok_or(MalformedXml)
}

/// Returns the value of an element that the schema requires.
fn required<T>(value: Option<T>) -> Result<T, MalformedXml> {
    value.ok_or(MalformedXml)
}
