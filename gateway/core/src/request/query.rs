//! The query string of a request. Its names and values are decoded once and keep their order.

use crate::encoding::percent_decode;
use crate::error::{S3Error, S3ErrorCode};

/// Maximum number of parameters. No S3 operation has more than forty, and this limit keeps loops
/// over them short.
const MAX_PARAMETERS: usize = 1000;

/// The parameters of a query string.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Query {
    pairs: Vec<(String, String)>,
}

impl Query {
    /// Parses a query string. `+` is a space, as in AWS, and `acl` is the same as `acl=`.
    ///
    /// ```
    /// use gateway_core::request::Query;
    ///
    /// let query = Query::parse("versions&prefix=a+b%2F").expect("valid");
    /// assert!(query.has("versions"));
    /// assert_eq!(query.get("prefix"), Some("a b/"));
    /// ```
    pub fn parse(raw: &str) -> Result<Self, S3Error> {
        let mut pairs = Vec::new();
        for pair in raw.split('&').filter(|pair| !pair.is_empty()) {
            if pairs.len() == MAX_PARAMETERS {
                return Err(S3Error::with_message(
                    S3ErrorCode::InvalidURI,
                    "The query has too many parameters.",
                ));
            }
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            pairs.push((percent_decode(name)?, percent_decode(value)?));
        }
        Ok(Self { pairs })
    }

    pub fn pairs(&self) -> &[(String, String)] {
        &self.pairs
    }

    /// Returns the value of a parameter. Names are case-sensitive. Dispatch rejects repeated names.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(n, _)| n == name).map(|(_, value)| value.as_str())
    }

    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Returns the first duplicated parameter name, if any. Duplicates make a request ambiguous.
    pub fn repeated(&self) -> Option<&str> {
        let mut names: Vec<&str> = self.pairs.iter().map(|(name, _)| name.as_str()).collect();
        names.sort_unstable();
        names.array_windows().find(|[a, b]| a == b).map(|[name, _]| *name)
    }
}
