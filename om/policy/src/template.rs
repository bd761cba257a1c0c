//! Policy strings with wildcards (`*` and `?`) and variables (`${…}`). Some elements do not allow
//! wildcards, and the older policy version does not support variables.
//!
//! Variables are substituted literally: a `*` in a user name is not a wildcard. A string that
//! contains a variable without a value or a default matches nothing.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html>

use std::borrow::Cow;

use super::MalformedPolicy;
use super::context::{Context, KeyLookup};
use super::glob::{Glob, Token, tokens};
use super::key::{Key, KeyName};

/// Parser options that select which special characters are recognized.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Reading {
    pub(super) has_variables: bool,
    pub(super) has_wildcards: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece {
    Text(String),
    One,
    Many,
    Variable { key: Key, default: Option<String> },
}

impl Piece {
    fn token(&self) -> Option<Token<'_>> {
        match self {
            Self::Text(text) => Some(Token::Text(text)),
            Self::One => Some(Token::One),
            Self::Many => Some(Token::Many),
            Self::Variable { .. } => None,
        }
    }

    /// Returns whether this variable stands for a tag of the existing object.
    fn is_existing_tag(&self) -> bool {
        matches!(self, Self::Variable { key: Key::Tag(KeyName::ExistingObjectTag, _), .. })
    }

    /// Returns the value of a variable, or its default.
    fn value<'c>(
        key: &Key,
        default: Option<&'c String>,
        context: &'c Context<'_>,
    ) -> Option<Cow<'c, str>> {
        let value = match context.find(key) {
            KeyLookup::One(Cow::Borrowed(context_value)) => Some(context_value.text()),
            KeyLookup::One(Cow::Owned(context_value)) => {
                Some(Cow::Owned(context_value.text().into_owned()))
            }
            // A multivalued key has no single value to substitute.
            KeyLookup::Absent | KeyLookup::Many(_) => None,
        };
        value
            .filter(|value| !value.is_empty())
            .or_else(|| default.map(|text| Cow::Borrowed(text.as_str())))
    }

    /// Like `value`, but charges the budget, because the value is copied into a string.
    fn inserted<'c>(
        key: &Key,
        default: Option<&'c String>,
        context: &'c Context<'_>,
    ) -> Option<Cow<'c, str>> {
        Self::value(key, default, context).filter(|value| context.spend(VARIABLE + value.len()))
    }
}

/// Minimum cost of comparing a string with a pattern, even if the first character differs.
const PATTERN: usize = 16;
/// Fixed cost of substituting a variable, on top of the value's length.
const VARIABLE: usize = 64;
/// Cost of each piece of a pattern with variables. Such a pattern is rebuilt for each comparison.
const PIECE: usize = 50;

pub(super) fn parse(text: &str, reading: Reading) -> Result<Vec<Piece>, MalformedPolicy> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while reading.has_variables
        && let Some((before, inside)) = rest.split_once("${")
    {
        plain(&mut pieces, before, reading);
        let wrong = || MalformedPolicy::Variable(text.to_owned());
        let (inside, behind) = inside.split_once('}').ok_or_else(wrong)?;
        pieces.push(variable(inside).ok_or_else(wrong)?);
        rest = behind;
    }
    plain(&mut pieces, rest, reading);
    Ok(pieces)
}

fn plain(pieces: &mut Vec<Piece>, text: &str, reading: Reading) {
    if reading.has_wildcards {
        pieces.extend(tokens(text).map(|token| match token {
            Token::Text(text) => Piece::Text(text.to_owned()),
            Token::One => Piece::One,
            Token::Many => Piece::Many,
        }));
    } else if !text.is_empty() {
        pieces.push(Piece::Text(text.to_owned()));
    }
}

/// Parses the text between the braces: either a special character to insert literally, or a key
/// with an optional default.
fn variable(inside: &str) -> Option<Piece> {
    if matches!(inside, "*" | "?" | "$") {
        return Some(Piece::Text(inside.to_owned()));
    }
    let (name, default) = match inside.split_once(',') {
        None => (inside, None),
        Some((name, default)) => {
            (name, Some(default.trim().strip_prefix('\'')?.strip_suffix('\'')?.to_owned()))
        }
    };
    let is_name = !name.is_empty() && !name.contains([' ', '$', '{']);
    let key = if is_name { Key::parse(name)? } else { return None };
    Some(Piece::Variable { key, default })
}

/// A string that is compared as a whole. It has no wildcards: `*` and `?` are ordinary characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Template(Vec<Piece>);

impl Template {
    pub(super) fn parse(text: &str, has_variables: bool) -> Result<Self, MalformedPolicy> {
        parse(text, Reading { has_variables, has_wildcards: false }).map(Self)
    }

    /// Substitutes the variables. Returns `None` if any is undefined or the request's budget is
    /// exhausted.
    pub(super) fn resolve<'c>(&'c self, context: &'c Context<'_>) -> Option<Cow<'c, str>> {
        if let [Piece::Text(text)] = self.0.as_slice() {
            return Some(Cow::Borrowed(text));
        }
        let mut resolved = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Text(text) => resolved.push_str(text),
                Piece::Variable { key, default } => {
                    resolved.push_str(&Piece::inserted(key, default.as_ref(), context)?)
                }
                Piece::One => resolved.push('?'),
                Piece::Many => resolved.push('*'),
            }
        }
        Some(Cow::Owned(resolved))
    }

    /// Returns the string, if it is the same for every request.
    pub(super) fn fixed(&self) -> Option<&str> {
        match self.0.as_slice() {
            [] => Some(""),
            [Piece::Text(text)] => Some(text),
            _ => None,
        }
    }
}

/// A wildcard pattern, compiled at parse time unless it contains policy variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Pattern {
    Fixed(Glob),
    Open(Vec<Piece>),
}

/// Whether a pattern must match every string with a given prefix, or at least one of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Every,
    Any,
}

/// Result of comparing a string with a pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Matches,
    Differs,
    /// The pattern contains a variable without a value, or the budget is exhausted.
    Unknown,
}

impl Verdict {
    /// Returns `Matches` only if both results match. Calls `other` only if it can change the
    /// outcome.
    pub(super) fn and(self, other: impl FnOnce() -> Self) -> Self {
        match self {
            Self::Differs => Self::Differs,
            Self::Matches => other(),
            Self::Unknown if other() == Self::Differs => Self::Differs,
            Self::Unknown => Self::Unknown,
        }
    }
}

impl Pattern {
    pub(super) fn new(pieces: Vec<Piece>) -> Self {
        match pieces.iter().map(Piece::token).collect::<Option<Vec<_>>>() {
            Some(tokens) => Self::Fixed(Glob::new(tokens)),
            None => Self::Open(pieces),
        }
    }

    pub(super) fn parse(text: &str, has_variables: bool) -> Result<Self, MalformedPolicy> {
        parse(text, Reading { has_variables, has_wildcards: true }).map(Self::new)
    }

    pub(super) fn verdict(&self, text: &str, context: &Context<'_>) -> Verdict {
        if !context.spend(PATTERN) {
            return Verdict::Unknown;
        }
        let spend = |cost| context.spend(cost);
        let matches = match self {
            Self::Fixed(glob) => glob.matches_within(text, spend),
            Self::Open(pieces) => match resolve(pieces, context) {
                Some(glob) => glob.matches_within(text, spend),
                None => return Verdict::Unknown,
            },
        };
        if matches { Verdict::Matches } else { Verdict::Differs }
    }

    /// Checks whether the pattern matches every string with a given prefix, or at least one of
    /// them, depending on `extent`.
    pub(super) fn verdict_on_all(
        &self,
        start: &str,
        extent: Extent,
        context: &Context<'_>,
    ) -> Verdict {
        if !context.spend(PATTERN) {
            return Verdict::Unknown;
        }
        let resolved;
        let glob = match self {
            Self::Fixed(glob) => glob,
            // The pattern depends on object tags. Objects under this prefix can have any tags, so
            // assume that it matches some of them but not all.
            Self::Open(pieces) if pieces.iter().any(Piece::is_existing_tag) => {
                return if extent == Extent::Any { Verdict::Matches } else { Verdict::Differs };
            }
            Self::Open(pieces) => match resolve(pieces, context) {
                Some(glob) => {
                    resolved = glob;
                    &resolved
                }
                None => return Verdict::Unknown,
            },
        };
        let matches = match extent {
            Extent::Every => glob.covers(start, |cost| context.spend(cost)),
            Extent::Any => glob.may_begin_with(start),
        };
        if matches { Verdict::Matches } else { Verdict::Differs }
    }

    pub(super) fn matches(&self, text: &str, context: &Context<'_>) -> bool {
        self.verdict(text, context) == Verdict::Matches
    }

    pub(super) fn fixed(&self) -> Option<&str> {
        match self {
            Self::Fixed(glob) => glob.literal(),
            Self::Open(_) => None,
        }
    }

    /// Returns whether the pattern has the form `AROA…:*`, which matches any session of a given
    /// role.
    pub(super) fn is_sessions_of_one_role(&self) -> bool {
        match self {
            Self::Fixed(glob) => {
                glob.literal().is_some()
                    || glob.start_of_anything().is_some_and(|start| start.ends_with(':'))
            }
            Self::Open(_) => false,
        }
    }
}

fn resolve(pieces: &[Piece], context: &Context<'_>) -> Option<Glob> {
    if !context.spend(PIECE * pieces.len()) {
        return None;
    }
    let mut values = Vec::new();
    for piece in pieces {
        if let Piece::Variable { key, default } = piece {
            values.push(Piece::inserted(key, default.as_ref(), context)?);
        }
    }
    let mut values = values.iter();
    let tokens = pieces
        .iter()
        .map(|piece| piece.token().or_else(|| values.next().map(|value| Token::Text(value))));
    tokens.collect::<Option<Vec<_>>>().map(Glob::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ada() -> Context<'static> {
        let mut context = Context::default();
        context.set(KeyName::UserName, "ada*");
        context.set(KeyName::SourceIdentity, "");
        context.set_many(KeyName::TagKeys, ["a", "b"]);
        context
    }

    #[test]
    fn variables_are_replaced_by_their_values() {
        for (text, resolved) in [
            ("home/${aws:username}/", Some("home/ada*/")),
            ("${AWS:UserName}", Some("ada*")),
            ("${aws:username, 'nobody'}", Some("ada*")),
            ("${aws:userid, 'nobody'}", Some("nobody")),
            ("${aws:userid,''}", Some("")),
            ("${aws:userid}", None),
            ("${aws:SourceIdentity}", None),
            ("${aws:SourceIdentity, 'none'}", Some("none")),
            ("${aws:TagKeys}", None),
            ("${*}${?}${$}{x}", Some("*?${x}")),
            ("a*b?", Some("a*b?")),
            ("$aws:username", Some("$aws:username")),
        ] {
            let template = Template::parse(text, true).expect("well formed");
            assert_eq!(template.resolve(&ada()).as_deref(), resolved, "{text}");
        }
        let plain = Template::parse("${aws:username}", false).expect("no variable in this version");
        assert_eq!(plain.resolve(&ada()).as_deref(), Some("${aws:username}"));
    }

    #[test]
    fn a_star_is_a_wildcard_in_a_policy_but_not_in_a_value() {
        let matches = |pattern: &str, text: &str| {
            Pattern::parse(pattern, true).expect("well formed").verdict(text, &ada())
        };
        assert_eq!(matches("${aws:username}/*", "ada*/x"), Verdict::Matches);
        assert_eq!(matches("${aws:username}/*", "adam/x"), Verdict::Differs);
        assert_eq!(matches("${*}/*", "x/y"), Verdict::Differs);
        assert_eq!(matches("${*}/*", "*/y"), Verdict::Matches);
        assert_eq!(matches("${aws:userid}*", "anything"), Verdict::Unknown);
    }

    #[test]
    fn a_pattern_with_variables_costs_more_the_more_pieces_it_has() {
        let context = ada();
        let pattern =
            Pattern::parse(&("*a".repeat(5000) + "${aws:username}"), true).expect("well formed");
        let asked =
            (0..100).take_while(|_| pattern.verdict("x", &context) != Verdict::Unknown).count();
        assert!(asked < 10 && context.is_exhausted(), "{asked}");
    }

    #[test]
    fn malformed_variables_are_rejected() {
        for text in [
            "${aws:username",
            "${}",
            "${ aws:username}",
            "${nothing}",
            "${aws:username, nobody}",
            "${aws:nothing}",
            "${**}",
        ] {
            assert_eq!(
                Template::parse(text, true),
                Err(MalformedPolicy::Variable(text.to_owned())),
                "{text}"
            );
        }
    }
}
