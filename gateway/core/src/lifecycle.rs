//! Lifecycle-related response headers.

use types::Timestamp;

use crate::dates::format_http_date;
use crate::encoding::{Slash, percent_encode};

/// Returns the value of `x-amz-expiration`
/// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html>).
pub fn expiration(at: Timestamp, rule: &str) -> String {
    format!("expiry-date=\"{}\", rule-id=\"{}\"", format_http_date(at), rule_id(rule))
}

/// Percent-encodes a rule ID for use in a header.
pub fn rule_id(rule: &str) -> String {
    percent_encode(rule.as_bytes(), Slash::Encoded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expiration_header_contains_the_date_and_the_rule() {
        let at = Timestamp(1_356_220_800_000);
        assert_eq!(
            expiration(at, "rule1"),
            r#"expiry-date="Sun, 23 Dec 2012 00:00:00 GMT", rule-id="rule1""#
        );
        assert!(expiration(at, "a\r\n\"b\" é").ends_with(r#"rule-id="a%0D%0A%22b%22%20%C3%A9""#));
    }
}
