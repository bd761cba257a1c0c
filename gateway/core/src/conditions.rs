//! Conditional requests, which depend on the current state of an object
//! (<https://www.rfc-editor.org/rfc/rfc9110#section-13>).
//!
//! Read preconditions are evaluated here. Write preconditions are only parsed here: the OM
//! evaluates them as part of the write.

use http::Method;
use types::{ETag, Precondition, Timestamp};

use crate::dates::{parse_http_date, parse_iso8601};
use crate::dispatch::S3Operation;
use crate::error::{S3Error, S3ErrorCode};
use crate::request::{RequestHead, list_header};

/// The value of `If-Match` or `If-None-Match`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ETagCondition {
    /// `*`, which matches any existing object.
    Any,
    OneOf(Vec<ETagPattern>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ETagPattern {
    /// `None` if the ETag is not in a format that Trioxide generates.
    pub etag: Option<ETag>,
    /// Whether the ETag is weak (`W/"…"`). `If-Match` never matches a weak ETag.
    pub weak: bool,
}

impl ETagCondition {
    /// Parses one or more ETags, with or without quotes.
    pub fn parse(header: &str) -> Self {
        let header = header.trim();
        if header == "*" {
            return Self::Any;
        }
        Self::OneOf(header.split(',').map(|text| ETagPattern::parse(text.trim())).collect())
    }

    /// Performs the strong comparison used by `If-Match`: weak ETags never match.
    pub fn matches_strongly(&self, etag: ETag) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(tags) => tags.iter().any(|tag| !tag.weak && tag.etag == Some(etag)),
        }
    }

    /// Performs the weak comparison used by `If-None-Match`: weak ETags match too.
    pub fn matches_weakly(&self, etag: ETag) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(tags) => tags.iter().any(|tag| tag.etag == Some(etag)),
        }
    }
}

impl ETagCondition {
    /// Returns the ETag if the condition consists of a single strong ETag. Returns [`UNMATCHABLE`]
    /// otherwise.
    fn single(&self) -> ETag {
        match self {
            Self::OneOf(tags) => match tags.as_slice() {
                [ETagPattern { etag: Some(etag), weak: false }] => *etag,
                _ => UNMATCHABLE,
            },
            Self::Any => UNMATCHABLE,
        }
    }
}

impl ETagPattern {
    fn parse(text: &str) -> Self {
        let (weak, text) = match text.strip_prefix("W/") {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        let bare = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);
        Self { etag: ETag::parse(bare), weak }
    }
}

/// Conditions on a GET or HEAD request, or on the source of a copy.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ReadConditions {
    pub if_match: Option<ETagCondition>,
    pub if_none_match: Option<ETagCondition>,
    pub if_modified_since: Option<Timestamp>,
    pub if_unmodified_since: Option<Timestamp>,
}

/// Result of evaluating read preconditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadVerdict {
    Send,
    NotModified,
    PreconditionFailed(Precondition),
}

/// Operation that reads a source object. Headers with conditions on the source begin with
/// `x-amz-copy-source-` or `x-amz-rename-source-`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceOf {
    Copy,
    Rename,
}

/// Returns a `PreconditionFailed` error that identifies the failing header, unless `which` is
/// `None`.
pub fn precondition_failed(which: Option<Precondition>, source: SourceOf) -> S3Error {
    let failed = S3Error::new(S3ErrorCode::PreconditionFailed);
    let Some(which) = which else { return failed };
    let (is_of_source, name) = match which {
        Precondition::IfMatch => (false, "If-Match"),
        Precondition::IfNoneMatch => (false, "If-None-Match"),
        Precondition::IfModifiedSince => (false, "If-Modified-Since"),
        Precondition::IfUnmodifiedSince => (false, "If-Unmodified-Since"),
        Precondition::SourceIfMatch => (true, "If-Match"),
        Precondition::SourceIfNoneMatch => (true, "If-None-Match"),
        Precondition::SourceIfModifiedSince => (true, "If-Modified-Since"),
        Precondition::SourceIfUnmodifiedSince => (true, "If-Unmodified-Since"),
        Precondition::IfLastModified => (false, "x-amz-if-match-last-modified-time"),
        Precondition::IfSize => (false, "x-amz-if-match-size"),
    };
    let start = match (is_of_source, source) {
        (false, _) => "",
        (true, SourceOf::Copy) => "x-amz-copy-source-",
        (true, SourceOf::Rename) => "x-amz-rename-source-",
    };
    failed.field("Condition", format!("{start}{name}"))
}

impl ReadConditions {
    pub fn of_read(head: &RequestHead) -> Result<Self, S3Error> {
        Self::parse(head, "if-match", "if-none-match", "if-modified-since", "if-unmodified-since")
    }

    pub fn of_copy_source(head: &RequestHead) -> Result<Self, S3Error> {
        Self::parse(
            head,
            "x-amz-copy-source-if-match",
            "x-amz-copy-source-if-none-match",
            "x-amz-copy-source-if-modified-since",
            "x-amz-copy-source-if-unmodified-since",
        )
    }

    pub fn of_rename_source(head: &RequestHead) -> Result<Self, S3Error> {
        Self::parse(
            head,
            "x-amz-rename-source-if-match",
            "x-amz-rename-source-if-none-match",
            "x-amz-rename-source-if-modified-since",
            "x-amz-rename-source-if-unmodified-since",
        )
    }

    fn parse(
        head: &RequestHead,
        matches: &str,
        none: &str,
        modified: &str,
        unmodified: &str,
    ) -> Result<Self, S3Error> {
        let tag =
            |name: &str| list_header(&head.headers, name).map(|text| ETagCondition::parse(&text));
        // HTTP requires servers to ignore an invalid date
        // (<https://www.rfc-editor.org/rfc/rfc9110#section-13.1.3>).
        let date = |name: &str| {
            Ok::<_, S3Error>(head.header(name)?.and_then(|text| parse_http_date(&text)))
        };
        Ok(Self {
            if_match: tag(matches),
            if_none_match: tag(none),
            if_modified_since: date(modified)?,
            if_unmodified_since: date(unmodified)?,
        })
    }

    /// Evaluates the conditions in the order that HTTP defines. `If-Match` takes precedence over
    /// `If-Unmodified-Since`, and `If-None-Match` over `If-Modified-Since`
    /// (<https://www.rfc-editor.org/rfc/rfc9110#section-13.2.2>). Times are compared in whole
    /// seconds, the precision of HTTP dates.
    pub fn evaluate(&self, etag: ETag, last_modified: Timestamp) -> ReadVerdict {
        let modified = last_modified.seconds();
        match (&self.if_match, self.if_unmodified_since) {
            (Some(tags), _) if !tags.matches_strongly(etag) => {
                return ReadVerdict::PreconditionFailed(Precondition::IfMatch);
            }
            (None, Some(since)) if modified > since.seconds() => {
                return ReadVerdict::PreconditionFailed(Precondition::IfUnmodifiedSince);
            }
            (Some(_), _) | (None, _) => {}
        }
        let is_news = match (&self.if_none_match, self.if_modified_since) {
            (Some(tags), _) => !tags.matches_weakly(etag),
            (None, Some(since)) => modified > since.seconds(),
            (None, None) => true,
        };
        if is_news { ReadVerdict::Send } else { ReadVerdict::NotModified }
    }

    /// Checks the conditions on the source of a copy. A condition that would make a read return
    /// `304 Not Modified` makes a copy fail with `PreconditionFailed`
    /// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html>).
    pub fn check_copy_source(&self, etag: ETag, last_modified: Timestamp) -> Result<(), S3Error> {
        let which = match self.evaluate(etag, last_modified) {
            ReadVerdict::Send => return Ok(()),
            ReadVerdict::NotModified if self.if_none_match.is_some() => Precondition::IfNoneMatch,
            ReadVerdict::NotModified => Precondition::IfModifiedSince,
            ReadVerdict::PreconditionFailed(which) => which,
        };
        Err(precondition_failed(Some(which.of_source()), SourceOf::Copy))
    }
}

/// Rejects conditions that the operation does not evaluate. Ignoring one could change an object
/// that the client wanted to leave unchanged. Reads are never rejected: HTTP allows a server to
/// ignore conditions if its response has neither an ETag nor a date.
pub fn reject_unsupported_conditions(
    operation: S3Operation,
    head: &RequestHead,
) -> Result<(), S3Error> {
    let built: &[&str] = match operation {
        S3Operation::PutObject
        | S3Operation::AppendObject
        | S3Operation::CopyObject
        | S3Operation::CompleteMultipartUpload => &["if-match", "if-none-match"],
        S3Operation::RenameObject => {
            &["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"]
        }
        S3Operation::DeleteObject => &["if-match"],
        _ if matches!(head.method, Method::PUT | Method::POST | Method::DELETE) => &[],
        _ => return Ok(()),
    };
    let conditions = ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];
    match conditions.into_iter().find(|name| head.has_header(name) && !built.contains(name)) {
        Some(name) => Err(S3Error::not_implemented(&format!("The {name} header for {operation}"))),
        None => Ok(()),
    }
}

/// Delete preconditions other than `If-Match`: the object's modification time and size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DeleteConditions {
    pub if_modified: Option<Timestamp>,
    pub if_size: Option<u64>,
}

impl DeleteConditions {
    pub fn parse(head: &RequestHead) -> Result<Self, S3Error> {
        const TIME: &str = "x-amz-if-match-last-modified-time";
        const SIZE: &str = "x-amz-if-match-size";
        let if_modified = head.header(TIME)?.map(|text| {
            let time = parse_http_date(&text).or_else(|| parse_iso8601(&text));
            time.ok_or_else(|| S3Error::invalid_argument("The value is not a date", TIME, &*text))
        });
        let if_size = head.header(SIZE)?.map(|text| {
            text.trim()
                .parse()
                .map_err(|_| S3Error::invalid_argument("The value is not a size", SIZE, &*text))
        });
        Ok(Self { if_modified: if_modified.transpose()?, if_size: if_size.transpose()? })
    }
}

/// `If-Range`: return the requested range only if the object still has this ETag or date.
/// Otherwise, return the whole object (<https://www.rfc-editor.org/rfc/rfc9110#section-13.1.5>).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfRange {
    /// An ETag. `None` never matches; it represents an invalid value, a weak ETag, or an ETag in a
    /// format that Trioxide does not generate.
    Tag(Option<ETag>),
    Date(Timestamp),
}

impl IfRange {
    pub fn of_read(head: &RequestHead) -> Result<Option<Self>, S3Error> {
        let parse = |text: &str| match parse_http_date(text) {
            Some(date) => Self::Date(date),
            None => {
                let pattern = ETagPattern::parse(text.trim());
                Self::Tag(pattern.etag.filter(|_| !pattern.weak))
            }
        };
        Ok(head.header("if-range")?.map(|text| parse(&text)))
    }

    pub fn matches(self, etag: ETag, last_modified: Timestamp) -> bool {
        match self {
            Self::Tag(tag) => tag == Some(etag),
            Self::Date(date) => date.seconds() == last_modified.seconds(),
        }
    }
}

/// Sentinel ETag that never matches, because no object has a part count of zero. It replaces an
/// ETag in an unknown format, or a list of ETags where a write condition allows only one.
/// `If-Match` then always fails instead of being ignored, and `If-None-Match` always passes.
pub const UNMATCHABLE: ETag = ETag { md5: types::Md5([0; 16]), parts: Some(0) };

/// A write precondition, evaluated by the OM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum WriteCondition {
    #[default]
    Always,
    /// `If-None-Match: *`
    IfAbsent,
    /// `If-Match: *`
    IfPresent,
    IfMatch(ETag),
    IfNoneMatch(ETag),
}

impl WriteCondition {
    pub fn parse(head: &RequestHead) -> Result<Self, S3Error> {
        let tag =
            |name: &str| list_header(&head.headers, name).map(|text| ETagCondition::parse(&text));
        match (tag("if-match"), tag("if-none-match")) {
            (None, None) => Ok(Self::Always),
            (Some(condition), None) => Ok(Self::if_match(&condition)),
            (None, Some(ETagCondition::Any)) => Ok(Self::IfAbsent),
            (None, Some(ETagCondition::OneOf(tags))) => match tags.as_slice() {
                // `If-None-Match` uses weak comparison. An ETag in an unknown format cannot match
                // any object, so the condition passes.
                [tag] => Ok(Self::IfNoneMatch(tag.etag.unwrap_or(UNMATCHABLE))),
                _ => Err(S3Error::not_implemented("If-None-Match with several ETags on a write")),
            },
            (Some(_), Some(_)) => {
                Err(S3Error::not_implemented("If-Match together with If-None-Match"))
            }
        }
    }

    pub fn if_match(condition: &ETagCondition) -> Self {
        match condition {
            ETagCondition::Any => Self::IfPresent,
            ETagCondition::OneOf(_) => Self::IfMatch(condition.single()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::Md5;

    const TAG: ETag = ETag { md5: Md5([7; 16]), parts: None };
    const AT: Timestamp = Timestamp(784_111_777_999);

    fn tag(text: &str) -> Option<ETagCondition> {
        Some(ETagCondition::parse(text))
    }

    fn own() -> String {
        format!("\"{TAG}\"")
    }

    #[test]
    fn etags_match_with_and_without_quotes_and_in_lists() {
        for text in [own(), TAG.to_string(), format!("\"x\", {}", own()), "*".to_owned()] {
            assert!(ETagCondition::parse(&text).matches_strongly(TAG), "{text}");
        }
        for text in ["", "\"\"", "x", "\"07070707070707070707070707070707-1\""] {
            assert!(!ETagCondition::parse(text).matches_weakly(TAG), "{text}");
        }
        let weak = ETagCondition::parse(&format!("W/{}", own()));
        assert!(weak.matches_weakly(TAG) && !weak.matches_strongly(TAG));
    }

    #[test]
    fn an_etag_condition_takes_precedence_over_the_date() {
        let before = Some(Timestamp(AT.0 - 10_000));
        let none = ReadConditions::default();
        let read = |conditions: ReadConditions| conditions.evaluate(TAG, AT);
        let failed = ReadVerdict::PreconditionFailed;
        assert_eq!(read(none.clone()), ReadVerdict::Send);
        assert_eq!(
            read(ReadConditions { if_match: tag("\"x\""), ..none.clone() }),
            failed(Precondition::IfMatch)
        );
        assert_eq!(
            read(ReadConditions { if_none_match: tag(&own()), ..none.clone() }),
            ReadVerdict::NotModified
        );
        assert_eq!(
            read(ReadConditions { if_unmodified_since: before, ..none.clone() }),
            failed(Precondition::IfUnmodifiedSince)
        );
        assert_eq!(
            read(ReadConditions {
                if_match: tag(&own()),
                if_unmodified_since: before,
                ..none.clone()
            }),
            ReadVerdict::Send
        );
        // `If-None-Match` is present, so the date is ignored.
        let since = Some(AT);
        assert_eq!(
            read(ReadConditions {
                if_none_match: tag("\"x\""),
                if_modified_since: since,
                ..none.clone()
            }),
            ReadVerdict::Send
        );
        assert_eq!(
            read(ReadConditions { if_match: tag("\"x\""), if_none_match: tag(&own()), ..none }),
            failed(Precondition::IfMatch)
        );
    }

    #[test]
    fn an_unsupported_write_condition_fails_instead_of_being_ignored() {
        let own = own();
        assert_eq!(WriteCondition::if_match(&ETagCondition::parse("*")), WriteCondition::IfPresent);
        assert_eq!(
            WriteCondition::if_match(&ETagCondition::parse(&own)),
            WriteCondition::IfMatch(TAG)
        );
        for text in [String::new(), "x".into(), format!("W/{own}"), format!("{own}, {own}")] {
            assert_eq!(
                WriteCondition::if_match(&ETagCondition::parse(&text)),
                WriteCondition::IfMatch(UNMATCHABLE),
                "{text}"
            );
        }
    }

    #[test]
    fn if_none_match_on_a_write_protects_an_object_with_a_weak_etag_and_refuses_lists() {
        let own = own();
        let parse =
            |text: String| WriteCondition::parse(&head(Method::PUT, &[("if-none-match", text)]));
        for text in [own.clone(), format!("W/{own}")] {
            assert_eq!(parse(text).expect("supported"), WriteCondition::IfNoneMatch(TAG));
        }
        let refused = parse(format!("{own}, {own}")).expect_err("a list");
        assert_eq!(refused.code(), S3ErrorCode::NotImplemented);
    }

    fn head(method: Method, headers: &[(&'static str, String)]) -> RequestHead {
        let mut map = http::HeaderMap::new();
        map.insert(http::header::HOST, http::HeaderValue::from_static("h"));
        for (name, value) in headers {
            map.insert(*name, value.parse().expect("a value"));
        }
        let addressing = crate::request::Addressing::default();
        RequestHead::parse(method, &"/bucket/key".parse().expect("a target"), map, &addressing)
            .expect("well formed")
    }

    #[test]
    fn a_write_with_an_unsupported_condition_is_rejected() {
        let date = || "Tue, 15 Nov 1994 08:12:31 GMT".to_owned();
        for (operation, method, name, value) in [
            (S3Operation::PutObject, Method::PUT, "if-unmodified-since", date()),
            (S3Operation::PutObject, Method::PUT, "if-modified-since", date()),
            (S3Operation::CopyObject, Method::PUT, "if-unmodified-since", date()),
            (S3Operation::DeleteObject, Method::DELETE, "if-none-match", "*".into()),
            (S3Operation::DeleteObject, Method::DELETE, "if-unmodified-since", date()),
            (S3Operation::UploadPart, Method::PUT, "if-match", own()),
            (S3Operation::DeleteBucket, Method::DELETE, "if-match", "*".into()),
            (S3Operation::DeleteObjects, Method::POST, "if-match", "*".into()),
        ] {
            let refused = reject_unsupported_conditions(operation, &head(method, &[(name, value)]))
                .map_err(|e| e.code());
            assert_eq!(refused, Err(S3ErrorCode::NotImplemented), "{operation} {name}");
        }
        for (operation, method, name) in [
            (S3Operation::PutObject, Method::PUT, "if-none-match"),
            (S3Operation::DeleteObject, Method::DELETE, "if-match"),
            (S3Operation::GetObject, Method::GET, "if-none-match"),
            (S3Operation::ListObjectsV2, Method::GET, "if-none-match"),
        ] {
            assert_eq!(
                reject_unsupported_conditions(operation, &head(method, &[(name, "*".into())])),
                Ok(()),
                "{operation} {name}"
            );
        }
    }

    #[test]
    fn a_conditional_range_applies_only_to_the_named_state() {
        let matches = |text: String| {
            let asked =
                IfRange::of_read(&head(Method::GET, &[("if-range", text)])).expect("one header");
            asked.expect("a condition").matches(TAG, AT)
        };
        assert!(matches(own()) && matches("Sun, 06 Nov 1994 08:49:37 GMT".into()));
        for other in [
            "\"x\"".to_owned(),
            format!("W/{}", own()),
            "Sun, 06 Nov 1994 08:49:38 GMT".into(),
            "*".into(),
            String::new(),
        ] {
            assert!(!matches(other.clone()), "{other}");
        }
    }

    #[test]
    fn dates_are_compared_in_whole_seconds() {
        let same_second = Some(Timestamp(784_111_777_000));
        let conditions = ReadConditions { if_modified_since: same_second, ..Default::default() };
        assert_eq!(conditions.evaluate(TAG, AT), ReadVerdict::NotModified);
        let conditions = ReadConditions { if_unmodified_since: same_second, ..Default::default() };
        assert_eq!(conditions.evaluate(TAG, AT), ReadVerdict::Send);
    }

    #[test]
    fn an_unmodified_copy_source_fails_the_copy() {
        let conditions = ReadConditions { if_none_match: tag(&own()), ..Default::default() };
        let failed = conditions.check_copy_source(TAG, AT).expect_err("same ETag");
        assert_eq!(
            failed,
            precondition_failed(Some(Precondition::SourceIfNoneMatch), SourceOf::Copy)
        );
    }

    #[test]
    fn the_error_names_the_header_of_the_failed_condition() {
        for (which, source, name) in [
            (Precondition::IfNoneMatch, SourceOf::Rename, "If-None-Match"),
            (Precondition::IfMatch, SourceOf::Copy, "If-Match"),
            (Precondition::SourceIfMatch, SourceOf::Copy, "x-amz-copy-source-If-Match"),
            (
                Precondition::SourceIfModifiedSince,
                SourceOf::Rename,
                "x-amz-rename-source-If-Modified-Since",
            ),
            (Precondition::IfSize, SourceOf::Copy, "x-amz-if-match-size"),
        ] {
            let error = precondition_failed(Some(which), source);
            assert_eq!(
                (error.code(), error.fields()),
                (S3ErrorCode::PreconditionFailed, &[("Condition", name.to_owned())][..])
            );
        }
        assert_eq!(precondition_failed(None, SourceOf::Copy).fields(), []);
    }
}
