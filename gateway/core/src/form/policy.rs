//! The POST policy, which restricts what can be uploaded with a form
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTConstructPolicy.html>).

use serde_json::Value;
use types::{BucketPath, Timestamp, VolumeName};

use super::Form;
use super::json::{names_twice, to_plain_json};
use crate::dates::parse_iso8601;
use crate::encoding::base64_decode;
use crate::error::{S3Error, S3ErrorCode};

/// Fields that a form may contain without a condition in its policy: the policy itself, its
/// signature, and checksums, which only restrict the file's data.
const FREE: &[&str] = &["policy", "x-amz-signature", "signature", "awsaccesskeyid"];
const FREE_PREFIX: &str = "x-amz-checksum-";
const BUCKET: &str = "bucket";

/// Minimum and maximum size of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LengthRange {
    min: u64,
    max: u64,
}

impl LengthRange {
    pub const ANY: Self = Self { min: 0, max: u64::MAX };

    pub(super) fn check_so_far(self, length: u64) -> Result<(), S3Error> {
        if length <= self.max {
            return Ok(());
        }
        Err(S3Error::new(S3ErrorCode::EntityTooLarge)
            .field("ProposedSize", length.to_string())
            .field("MaxSizeAllowed", self.max.to_string()))
    }

    pub(super) fn check(self, length: u64) -> Result<(), S3Error> {
        if length >= self.min {
            return Ok(());
        }
        Err(S3Error::new(S3ErrorCode::EntityTooSmall)
            .field("ProposedSize", length.to_string())
            .field("MinSizeAllowed", self.min.to_string()))
    }

    fn and(self, other: Self) -> Self {
        Self { min: self.min.max(other.min), max: self.max.min(other.max) }
    }
}

/// A parsed policy document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    expires_at: Timestamp,
    conditions: Vec<Condition>,
    length: LengthRange,
}

/// A condition on a single field. The field name is lowercase.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Condition {
    field: String,
    expected: FieldMatch,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum FieldMatch {
    Exactly(String),
    StartingWith(String),
}

impl Policy {
    pub(super) fn document(text: &str) -> Result<Value, S3Error> {
        // Some clients add line breaks to the base64. The signature covers these line breaks, so
        // remove them only here.
        let compact: String =
            text.chars().filter(|character| !character.is_ascii_whitespace()).collect();
        let json = base64_decode(&compact).and_then(|bytes| String::from_utf8(bytes).ok());
        let json = json.ok_or_else(|| invalid("Invalid Policy: expected base64-encoded UTF-8."))?;
        let json = to_plain_json(&json);
        let document =
            serde_json::from_str(&json).map_err(|_| invalid("Invalid Policy: Invalid JSON."))?;
        // Reject duplicate keys. The parser keeps the last value, but the policy's author may have
        // meant the first.
        if names_twice(&json, &document) {
            Err(invalid("Invalid Policy: duplicate JSON key."))
        } else {
            Ok(document)
        }
    }

    /// Parses the value of the `policy` field, which is base64-encoded JSON.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let document = Self::document(text)?;
        let expiration = document
            .get("expiration")
            .ok_or_else(|| invalid("Invalid Policy: Policy missing expiration."))?;
        let expires_at =
            expiration.as_str().filter(|text| text.contains('T')).and_then(parse_iso8601);
        let expires_at =
            expires_at.ok_or_else(|| invalid("Invalid Policy: Invalid 'expiration' value."))?;
        let conditions = document
            .get("conditions")
            .ok_or_else(|| invalid("Invalid Policy: Policy missing conditions."))?;
        let conditions = conditions
            .as_array()
            .ok_or_else(|| invalid("Invalid Policy: Conditions must be a List."))?;
        let mut policy = Self {
            expires_at,
            conditions: Vec::with_capacity(conditions.len()),
            length: LengthRange::ANY,
        };
        for condition in conditions {
            match condition {
                Value::Object(entries) => policy.add_simple(entries)?,
                Value::Array(words) => policy.add_list(words)?,
                _ => {
                    return Err(invalid(
                        "Invalid Policy: Invalid Condition: it must be a List or a Map.",
                    ));
                }
            }
        }
        Ok(policy)
    }

    fn add_simple(&mut self, entries: &serde_json::Map<String, Value>) -> Result<(), S3Error> {
        const WHY: &str =
            "Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.";
        let mut entries = entries.iter();
        let (Some((field, value)), None) = (entries.next(), entries.next()) else {
            return Err(invalid(WHY));
        };
        let value = value
            .as_str()
            .ok_or_else(|| invalid("Invalid Simple-Condition: value must be a string."))?;
        self.conditions.push(Condition {
            field: field.to_ascii_lowercase(),
            expected: FieldMatch::Exactly(value.to_owned()),
        });
        Ok(())
    }

    fn add_list(&mut self, words: &[Value]) -> Result<(), S3Error> {
        let [operator, one, other] = words else {
            return Err(invalid(
                "Invalid Policy: Invalid Condition: it must have an operator and two arguments.",
            ));
        };
        let operator = operator.as_str().unwrap_or_default().to_ascii_lowercase();
        if operator == "content-length-range" {
            let (Some(min), Some(max)) = (number(one), number(other)) else {
                return Err(invalid(
                    "Invalid Policy: Invalid content-length-range: its limits must be non-negative \
                     numbers.",
                ));
            };
            self.length = self.length.and(LengthRange { min, max });
            return Ok(());
        }
        let (Some(field), Some(value)) =
            (one.as_str().and_then(|text| text.strip_prefix('$')), other.as_str())
        else {
            return Err(invalid(
                "Invalid Policy: Invalid Condition: its arguments must be a $field and a string.",
            ));
        };
        let expected = match operator.as_str() {
            "eq" => FieldMatch::Exactly(value.to_owned()),
            "starts-with" => FieldMatch::StartingWith(value.to_owned()),
            _ => return Err(invalid("Invalid Policy: Invalid Condition: unknown operation.")),
        };
        self.conditions.push(Condition { field: field.to_ascii_lowercase(), expected });
        Ok(())
    }

    /// Checks that the policy allows the form, and returns the allowed range of file sizes.
    pub fn check(
        &self,
        form: &Form,
        bucket: &FormTarget<'_>,
        now: Timestamp,
    ) -> Result<LengthRange, S3Error> {
        if now > self.expires_at {
            return Err(denied("Policy expired."));
        }
        for condition in &self.conditions {
            // The request URL determines the bucket. Any `bucket` form field is ignored.
            let holds = match condition.field.as_str() {
                BUCKET => bucket
                    .names()
                    .iter()
                    .any(|name| condition.holds(name) && condition.may_mean(name)),
                field => condition.holds(form.get(field).unwrap_or_default()),
            };
            if !holds {
                return Err(denied(&format!("Policy Condition failed: {}", condition.to_text())));
            }
        }
        let is_free = |name: &str| FREE.contains(&name) || name.starts_with(FREE_PREFIX);
        let is_covered =
            |name: &str| self.conditions.iter().any(|condition| condition.field == name);
        let fields = form.names().filter(|name| *name != BUCKET && !is_free(name));
        match fields.chain([BUCKET]).find(|name| !is_covered(name)) {
            Some(extra) => Err(denied(&format!("Extra input fields: {extra}"))),
            None => Ok(self.length),
        }
    }
}

/// The form's target bucket. `home` is the policy signer's volume.
#[derive(Debug, Clone, Copy)]
pub struct FormTarget<'a> {
    pub bucket: &'a BucketPath,
    pub home: &'a VolumeName,
}

impl FormTarget<'_> {
    /// Returns all names that the policy may use for this bucket. A name without a volume refers to
    /// the signer's own volume, so a form cannot be sent to a bucket of the same name in another
    /// volume.
    fn names(&self) -> Vec<String> {
        let (volume, name) = (self.bucket.volume(), self.bucket.name());
        let mut names = vec![format!("{volume}:{name}")];
        if volume == self.home {
            names.push(name.to_string());
        }
        if volume.is_s3v() {
            names.push(format!(":{name}"));
        }
        names
    }
}

impl Condition {
    fn holds(&self, value: &str) -> bool {
        match &self.expected {
            FieldMatch::Exactly(wanted) => value == wanted,
            // The value may be a comma-separated list of types. Each of them must match.
            FieldMatch::StartingWith(wanted) if self.field == "content-type" => {
                value.split(',').all(|one| one.trim_start().starts_with(wanted.as_str()))
            }
            FieldMatch::StartingWith(wanted) => value.starts_with(wanted.as_str()),
        }
    }

    /// Returns whether the condition applies to this spelling of the bucket: either the bare name
    /// or `volume:bucket`. A `starts-with` value without a colon applies only to the bare name,
    /// because it could otherwise match the volume name by accident.
    fn may_mean(&self, bucket: &str) -> bool {
        match &self.expected {
            FieldMatch::StartingWith(wanted) => wanted.contains(':') || !bucket.contains(':'),
            FieldMatch::Exactly(_) => true,
        }
    }

    fn to_text(&self) -> String {
        let (operator, wanted) = match &self.expected {
            FieldMatch::Exactly(wanted) => ("eq", wanted),
            FieldMatch::StartingWith(wanted) => ("starts-with", wanted),
        };
        Value::from(vec![operator, &format!("${}", self.field), wanted]).to_string()
    }
}

/// Parses a number, or a string of digits.
fn number(value: &Value) -> Option<u64> {
    let digits = |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    value.as_u64().or_else(|| value.as_str().filter(digits)?.parse().ok())
}

fn invalid(why: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidPolicyDocument, why)
}

fn denied(why: &str) -> S3Error {
    S3Error::with_message(S3ErrorCode::AccessDenied, format!("Invalid according to Policy: {why}"))
}
