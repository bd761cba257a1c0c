//! The gateway's region, used in request signatures and reported as every bucket's location.

use crate::error::{S3Error, S3ErrorCode};

/// Setting that accepts signatures for every region.
const ANY: &str = "any";
/// Region reported by a gateway that accepts any region.
const DEFAULT: &str = "us-east-1";
/// Maximum length of a region's name.
const MAX_NAME: usize = 64;

/// A validated region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region {
    name: String,
    accepts_any: bool,
}

impl Default for Region {
    fn default() -> Self {
        Self { name: DEFAULT.to_owned(), accepts_any: false }
    }
}

impl Region {
    /// Parses the setting, which is the name of a region or `any`. Returns `None` if it is invalid.
    ///
    /// ```
    /// use gateway_core::region::Region;
    ///
    /// assert_eq!(Region::parse("eu-1").expect("valid").required(), Some("eu-1"));
    /// assert_eq!(Region::parse("any").expect("valid").required(), None);
    /// assert_eq!(Region::parse("eu/1"), None);
    /// ```
    pub fn parse(setting: &str) -> Option<Self> {
        match setting {
            ANY => Some(Self { accepts_any: true, ..Self::default() }),
            name => is_name(name).then(|| Self { name: name.to_owned(), accepts_any: false }),
        }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the region that clients must sign for, or `None` if any is accepted.
    pub fn required(&self) -> Option<&str> {
        (!self.accepts_any).then_some(&self.name)
    }

    /// Checks the `LocationConstraint` of a new bucket. Clients sign later requests for the region
    /// that the bucket reports, so the gateway must accept that region.
    pub fn check_location(&self, constraint: &str) -> Result<(), S3Error> {
        let is_served =
            if self.accepts_any { is_name(constraint) } else { self.is_called(constraint) };
        if is_served {
            return Ok(());
        }
        // S3 returns a different error if the name is not a region at all, but only in us-east-1.
        let code = if self.name != DEFAULT || is_region_of_aws(constraint) {
            S3ErrorCode::IllegalLocationConstraintException
        } else {
            S3ErrorCode::InvalidLocationConstraint
        };
        Err(S3Error::new(code).field("LocationConstraint", constraint))
    }

    /// Returns the bucket's stored `LocationConstraint`, or `None` if the gateway does not accept
    /// signatures for that region.
    pub fn constraint<'s>(&self, stored: Option<&'s str>) -> Option<&'s str> {
        stored.filter(|stored| self.accepts_any || self.is_called(stored))
    }

    /// Returns the region that clients should sign for to access a bucket.
    pub fn for_bucket<'s>(&'s self, stored: Option<&'s str>) -> &'s str {
        stored.filter(|_| self.accepts_any).unwrap_or(&self.name)
    }

    /// Returns whether an owner may re-create an existing bucket. S3 allows this only in
    /// `us-east-1`.
    pub fn allows_repeated_creation(&self, constraint: Option<&str>) -> bool {
        self.for_bucket(constraint) == DEFAULT
    }

    /// Returns whether a `LocationConstraint` names this region. `EU` is an older name for
    /// `eu-west-1` that is still valid there
    /// (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucketConfiguration.html>).
    fn is_called(&self, constraint: &str) -> bool {
        constraint == self.name || (constraint == "EU" && self.name == "eu-west-1")
    }
}

fn is_name(text: &str) -> bool {
    (1..=MAX_NAME).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// Returns whether a name looks like an AWS region, such as `eu-central-1`.
fn is_region_of_aws(text: &str) -> bool {
    let Some((place, number)) = text.rsplit_once('-') else { return false };
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    let is_place = place.contains('-')
        && place
            .split('-')
            .all(|word| !word.is_empty() && word.bytes().all(|b| b.is_ascii_lowercase()));
    is_number && is_place
}

#[cfg(test)]
mod tests {
    use super::*;

    fn region(setting: &str) -> Region {
        Region::parse(setting).expect("a region")
    }

    #[test]
    fn the_setting_is_a_region_name_or_any() {
        assert_eq!((region("eu-1").name(), region("eu-1").required()), ("eu-1", Some("eu-1")));
        assert_eq!((region("any").name(), region("any").required()), ("us-east-1", None));
        for bad in ["", "eu west", "eu/west", &"r".repeat(65)] {
            assert_eq!(Region::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_new_bucket_must_be_in_a_region_that_the_gateway_accepts() {
        let check = |setting: &str, constraint: &str| {
            region(setting).check_location(constraint).map_err(|error| error.code())
        };
        for (setting, constraint) in [
            ("us-east-1", "us-east-1"),
            ("eu-west-1", "EU"),
            ("garage", "garage"),
            ("any", "eu-west-1"),
            ("any", "auto"),
        ] {
            assert_eq!(check(setting, constraint), Ok(()), "{constraint} in {setting}");
        }
        for constraint in ["eu-west-1", "us-gov-east-1", "ap-southeast-2"] {
            assert_eq!(
                check("us-east-1", constraint),
                Err(S3ErrorCode::IllegalLocationConstraintException),
                "{constraint}"
            );
        }
        for constraint in ["foo", "EU", "eu-west", "eu-west-", "-1", "eu--1", "a b"] {
            assert_eq!(
                check("us-east-1", constraint),
                Err(S3ErrorCode::InvalidLocationConstraint),
                "{constraint}"
            );
        }
        assert_eq!(check("eu-west-1", "bar"), Err(S3ErrorCode::IllegalLocationConstraintException));
        assert_eq!(check("any", "a/b"), Err(S3ErrorCode::InvalidLocationConstraint));
    }

    #[test]
    fn a_bucket_reports_only_regions_that_the_gateway_accepts() {
        let (one, any) = (region("us-east-1"), region("any"));
        assert_eq!(
            (one.for_bucket(Some("eu-west-1")), one.constraint(Some("eu-west-1"))),
            ("us-east-1", None)
        );
        assert_eq!(
            (one.for_bucket(None), one.constraint(Some("us-east-1"))),
            ("us-east-1", Some("us-east-1"))
        );
        assert_eq!(
            (any.for_bucket(Some("eu-west-1")), any.constraint(Some("eu-west-1"))),
            ("eu-west-1", Some("eu-west-1"))
        );
        assert_eq!(any.for_bucket(None), "us-east-1");
    }
}
