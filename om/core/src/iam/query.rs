//! Request parameters in AWS's query protocol: names are flat, and lists have the form
//! `Name.member.N`.

use std::collections::{BTreeMap, BTreeSet};

use types::{IamError, IamErrorCode};

#[derive(Debug, Clone, Copy)]
pub struct Query<'a>(pub &'a [(String, String)]);

impl<'a> Query<'a> {
    pub fn text(&self, name: &str) -> Option<&'a str> {
        self.0
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
            .filter(|value| !value.is_empty())
    }

    /// Returns an optional parameter, and rejects an empty value. If an empty permissions boundary
    /// were ignored, for example, the new user would have more permissions than intended.
    pub fn unless_empty(&self, name: &str) -> Result<Option<&'a str>, IamError> {
        match (self.text(name), self.0.iter().any(|(known, _)| known == name)) {
            (None, true) => Err(IamError::new(
                IamErrorCode::ValidationError,
                format!("{name} must not be empty"),
            )),
            (text, _) => Ok(text),
        }
    }

    /// Checks that every list parameter is numbered from 1 without gaps and has no empty members.
    /// Otherwise, part of a list could be silently ignored. Also rejects overlong parameter names.
    pub fn check_lists(&self) -> Result<(), IamError> {
        let mut lists: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
        for (name, value) in self.0 {
            if name.len() > MAX_NAME {
                let rule = format!("parameter names must not exceed {MAX_NAME} bytes");
                return Err(IamError::new(IamErrorCode::ValidationError, rule));
            }
            for (at, _) in name.match_indices(MEMBER) {
                let (list, rest) = (&name[..at], &name[at + MEMBER.len()..]);
                let digits = rest.split('.').next().unwrap_or_default();
                let number =
                    digits.parse().ok().filter(|number: &usize| number.to_string() == digits);
                let is_item = digits.len() == rest.len();
                let number = number
                    .filter(|_| !(is_item && value.is_empty()))
                    .ok_or_else(|| not_a_list(list))?;
                lists.entry(list).or_default().insert(number);
            }
        }
        let gap = lists
            .iter()
            .find(|(_, numbers)| !numbers.contains(&1) || numbers.last() != Some(&numbers.len()));
        gap.map_or(Ok(()), |(list, _)| Err(not_a_list(list)))
    }

    /// Returns the indices of a list's members (the `N` in `<list>.member.N`).
    pub fn members(&self, list: &str) -> impl Iterator<Item = usize> {
        let number = |name: &str| {
            name.strip_prefix(list)?.strip_prefix(MEMBER)?.split('.').next()?.parse::<usize>().ok()
        };
        let numbers: BTreeSet<usize> = self.0.iter().filter_map(|(name, _)| number(name)).collect();
        numbers.into_iter()
    }

    pub fn required(&self, name: &str) -> Result<&'a str, IamError> {
        self.text(name).ok_or_else(|| {
            IamError::new(IamErrorCode::ValidationError, format!("{name} is missing"))
        })
    }

    pub fn number(&self, name: &str) -> Result<Option<u32>, IamError> {
        let wrong =
            |_| IamError::new(IamErrorCode::ValidationError, format!("{name} must be a number"));
        self.text(name).map(|text| text.parse().map_err(wrong)).transpose()
    }

    pub fn is_true(&self, name: &str) -> bool {
        self.text(name).is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    /// Returns the values of `Name.member.1`, `Name.member.2` and so on, stopping at the first gap.
    pub fn list(&self, name: &str) -> Vec<&'a str> {
        (1..).map_while(|number| self.text(&format!("{name}.member.{number}"))).collect()
    }

    /// Returns the tags, which have the form `Tags.member.1.Key` and `Tags.member.1.Value`.
    pub fn tags(&self) -> Result<Vec<(String, String)>, IamError> {
        let pair = |number| {
            let key = self.required(&format!("Tags.member.{number}.Key"))?;
            Ok((
                key.to_owned(),
                self.text(&format!("Tags.member.{number}.Value")).unwrap_or_default().to_owned(),
            ))
        };
        // Read just one tag past the limit, which is enough to reject the list.
        let numbers = self.members("Tags").take(MAX_TAGS + 1);
        let tags: Vec<_> = numbers.map(pair).collect::<Result<_, IamError>>()?;
        super::names::check_tags(&tags, MAX_TAGS)?;
        Ok(tags)
    }
}

const MEMBER: &str = ".member.";
/// Maximum parameter name length, twice the longest real name. Validating nested lists takes time
/// quadratic in this length.
const MAX_NAME: usize = 128;
const MAX_TAGS: usize = 50;

fn not_a_list(name: &str) -> IamError {
    let rule =
        format!("{name}: members must be numbered from 1 without gaps, and must not be empty");
    IamError::new(IamErrorCode::ValidationError, rule)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_has_neither_gaps_nor_empty_members() {
        let pairs = |names: &[&str]| -> Vec<(String, String)> {
            names
                .iter()
                .map(|text| text.split_once('=').expect("a pair"))
                .map(|(name, value)| (name.into(), value.into()))
                .collect()
        };
        for names in [
            &[][..],
            &["A="],
            &["A.member.2=y", "A.member.1=x"],
            &["Tags.member.1.Key=k", "Tags.member.1.Value="],
            &["C.member.1.V.member.1=x", "C.member.1.V.member.2=y", "C.member.2.V.member.1=z"],
        ] {
            assert_eq!(Query(&pairs(names)).check_lists(), Ok(()), "{names:?}");
        }
        for names in [
            &["A.member.2=x"][..],
            &["A.member.1=x", "A.member.3=z"],
            &["A.member.0=x", "A.member.1=y"],
            &["A.member.1="],
            &["A.member.01=x"],
            &["A.member.=x"],
            &["A.member.x=x"],
            &["P.member.2.arn=x"],
            &["C.member.1.V.member.2=x"],
        ] {
            assert_eq!(
                Query(&pairs(names)).check_lists().map_err(|error| error.code),
                Err(IamErrorCode::ValidationError),
                "{names:?}"
            );
        }
    }

    #[test]
    fn an_empty_value_differs_from_a_missing_one() {
        let pairs = [
            ("Policy".to_owned(), String::new()),
            ("Tags.member.1.Value".to_owned(), "x".to_owned()),
        ];
        let query = Query(&pairs);
        assert!(query.unless_empty("Policy").is_err() && query.tags().is_err());
        assert_eq!(query.unless_empty("Path"), Ok(None));
    }

    #[test]
    fn a_list_ends_at_the_first_missing_number() {
        let pairs: Vec<(String, String)> =
            [("A.member.1", "x"), ("A.member.2", "y"), ("A.member.4", "z"), ("N", "7"), ("E", "")]
                .map(|(name, value)| (name.into(), value.into()))
                .into();
        let query = Query(&pairs);
        assert_eq!(query.list("A"), ["x", "y"]);
        assert_eq!(query.number("N"), Ok(Some(7)));
        assert_eq!(query.text("E"), None);
        assert!(query.required("E").is_err());
    }

    #[test]
    fn an_overlong_name_is_rejected() {
        let check = |name: String| Query(&[(name, "x".to_owned())]).check_lists();
        assert_eq!(check("ContextEntries.member.1.ContextKeyValues.member.1".into()), Ok(()));
        assert!(check(format!("A{}", ".member.1".repeat(14_000))).is_err());
    }
}
