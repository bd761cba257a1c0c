//! Patterns in which `*` matches any number of characters and `?` exactly one.
//!
//! Matching takes linear time for every pattern. Each part between two stars is searched for once,
//! from left to right, and its first match is used. There is no backtracking.

use std::collections::BTreeMap;

/// Input for [`Glob::new`]: literal text, `?` or `*`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Token<'a> {
    Text(&'a str),
    One,
    Many,
}

/// Fixed cost of searching for one part, in addition to the cost per byte of the text.
const SEARCH: usize = 50;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Glob {
    head: Run,
    /// Everything after the first star. `None` if the pattern has no star.
    rest: Option<Rest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rest {
    middle: Vec<Sought>,
    tail: Run,
}

/// Part of a pattern between two stars.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Run(Vec<Item>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Item {
    Text(String),
    /// A run of this many `?` wildcards.
    Any(usize),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Sought {
    Text(String),
    Any(usize),
    Mixed(Mixed),
}

impl Glob {
    pub(super) fn new<'a>(tokens: impl IntoIterator<Item = Token<'a>>) -> Self {
        let mut runs = vec![Run::default()];
        for token in tokens {
            match (token, runs.last_mut()) {
                (Token::Many, _) => runs.push(Run::default()),
                (Token::One, Some(run)) => run.any(),
                (Token::Text(text), Some(run)) => run.text(text),
                (Token::One | Token::Text(_), None) => {}
            }
        }
        let mut runs = runs.into_iter();
        let head = runs.next().unwrap_or_default();
        let rest = runs.next_back().map(|tail| {
            let middle = runs.filter(|run| !run.0.is_empty()).map(Run::sought).collect();
            Rest { middle, tail }
        });
        Self { head, rest }
    }

    /// Parses a pattern in which only `*` and `?` are special.
    pub(super) fn parse(text: &str) -> Self {
        Self::new(tokens(text))
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        self.matches_within(text, |_| true)
    }

    /// Returns whether the pattern matches the text. Passes the cost of the search to `spend`, in
    /// units of [`Context::spend`](super::Context::spend), and returns `false` if `spend` rejects
    /// it.
    pub(super) fn matches_within(&self, text: &str, spend: impl FnOnce(usize) -> bool) -> bool {
        let Some(text) = self.head.strip_prefix(text) else { return false };
        let Some(rest) = &self.rest else { return text.is_empty() };
        // Match the tail first, so that the middle parts cannot consume its characters.
        let Some(mut text) = rest.tail.strip_suffix(text) else { return false };
        let cost_per_byte = rest.middle.iter().map(Sought::cost_per_byte).max().unwrap_or(0);
        // Each matched segment of the pattern consumes at least one byte of the text.
        let searches = rest.middle.len().min(text.len() + 1);
        if !spend(text.len().saturating_mul(cost_per_byte).saturating_add(searches * SEARCH)) {
            return false;
        }
        for sought in &rest.middle {
            let Some(behind) = sought.find(text) else { return false };
            text = behind;
        }
        true
    }

    /// Returns whether the pattern can match a string with this prefix.
    pub(super) fn may_begin_with(&self, start: &str) -> bool {
        let mut left = start;
        for item in &self.head.0 {
            let rest = match item {
                Item::Text(text) => match left.strip_prefix(text.as_str()) {
                    Some(rest) => Some(rest),
                    None if text.starts_with(left) => None,
                    None => return false,
                },
                Item::Any(count) => skip(left, *count),
            };
            // The prefix ran out before the pattern did, so a longer string could still match.
            let Some(rest) = rest else { return true };
            left = rest;
        }
        self.rest.is_some() || left.is_empty()
    }

    /// Returns whether the pattern matches every string with this prefix. This requires a star at
    /// the end, because any other ending would exclude some strings.
    pub(super) fn covers(&self, start: &str, spend: impl FnOnce(usize) -> bool) -> bool {
        self.rest.as_ref().is_some_and(|rest| rest.tail.0.is_empty())
            && self.matches_within(start, spend)
    }

    /// Returns the literal text before the star, if the pattern is a literal followed by one star.
    pub(super) fn start_of_anything(&self) -> Option<&str> {
        match (self.head.0.as_slice(), &self.rest) {
            ([Item::Text(text)], Some(rest))
                if rest.middle.is_empty() && rest.tail.0.is_empty() =>
            {
                Some(text)
            }
            _ => None,
        }
    }

    /// Returns the only string that the pattern matches. `None` if the pattern contains wildcards.
    pub(super) fn literal(&self) -> Option<&str> {
        match (self.head.0.as_slice(), &self.rest) {
            ([], None) => Some(""),
            ([Item::Text(text)], None) => Some(text),
            _ => None,
        }
    }
}

pub(super) fn tokens(text: &str) -> impl Iterator<Item = Token<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let plain = rest.find(['*', '?']).unwrap_or(rest.len());
        let (token, length) = match rest.as_bytes().first()? {
            b'*' => (Token::Many, 1),
            b'?' => (Token::One, 1),
            _ => (Token::Text(&rest[..plain]), plain),
        };
        rest = &rest[length..];
        Some(token)
    })
}

impl Run {
    fn any(&mut self) {
        match self.0.last_mut() {
            Some(Item::Any(count)) => *count += 1,
            _ => self.0.push(Item::Any(1)),
        }
    }

    fn text(&mut self, text: &str) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some(Item::Text(known)) => known.push_str(text),
            _ => self.0.push(Item::Text(text.to_owned())),
        }
    }

    fn strip_prefix<'t>(&self, text: &'t str) -> Option<&'t str> {
        self.0.iter().try_fold(text, |text, item| match item {
            Item::Text(start) => text.strip_prefix(start.as_str()),
            Item::Any(count) => skip(text, *count),
        })
    }

    fn strip_suffix<'t>(&self, text: &'t str) -> Option<&'t str> {
        self.0.iter().rev().try_fold(text, |text, item| match item {
            Item::Text(end) => text.strip_suffix(end.as_str()),
            Item::Any(count) => {
                let mut chars = text.chars();
                chars.nth_back(count.checked_sub(1)?)?;
                Some(chars.as_str())
            }
        })
    }

    fn sought(self) -> Sought {
        match self.0.as_slice() {
            [Item::Text(text)] => Sought::Text(text.clone()),
            [Item::Any(count)] => Sought::Any(*count),
            _ => Sought::Mixed(Mixed::new(&self.0)),
        }
    }
}

fn skip(text: &str, count: usize) -> Option<&str> {
    let mut chars = text.chars();
    chars.nth(count.checked_sub(1)?)?;
    Some(chars.as_str())
}

impl Sought {
    /// Returns the search cost per byte of text. The cost does not grow with the number of parts:
    /// each search begins after the previous match, so each byte is read about once.
    fn cost_per_byte(&self) -> usize {
        match self {
            Self::Text(_) | Self::Any(_) => 1,
            // Each byte requires a lookup in `places` and an update of every word of the state.
            Self::Mixed(mixed) => 16 + 2 * mixed.any.len(),
        }
    }

    /// Returns the remainder of `text` after the first match.
    fn find<'t>(&self, text: &'t str) -> Option<&'t str> {
        match self {
            // `split_once` would read all of `sought` even if it is longer than the text.
            Self::Text(sought) if sought.len() > text.len() => None,
            Self::Text(sought) => text.split_once(sought.as_str()).map(|(_, behind)| behind),
            Self::Any(count) => skip(text, *count),
            Self::Mixed(mixed) => mixed.find(text),
        }
    }
}

/// A pattern segment that mixes literals and `?` wildcards, compiled for the bitap algorithm. Bit
/// `i` is set if the segment up to position `i` matches a suffix of the text read so far. Each
/// input character updates 64 positions per operation.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Mixed {
    length: usize,
    /// Positions of `?`.
    any: Vec<u64>,
    /// Maps each character to the pattern positions it matches, including `?` positions.
    places: BTreeMap<char, Vec<u64>>,
}

impl Mixed {
    fn new(items: &[Item]) -> Self {
        let flat: Vec<Option<char>> = items
            .iter()
            .flat_map(|item| match item {
                Item::Text(text) => text.chars().map(Some).collect(),
                Item::Any(count) => vec![None; *count],
            })
            .collect();
        let mut any = vec![0; flat.len().div_ceil(64)];
        let at = |places: &mut Vec<u64>, place: usize| places[place / 64] |= 1 << (place % 64);
        flat.iter()
            .enumerate()
            .filter(|(_, char)| char.is_none())
            .for_each(|(place, _)| at(&mut any, place));
        let mut places = BTreeMap::new();
        for (place, char) in
            flat.iter().enumerate().filter_map(|(place, char)| Some((place, (*char)?)))
        {
            at(places.entry(char).or_insert_with(|| any.clone()), place);
        }
        Self { length: flat.len(), any, places }
    }

    fn find<'t>(&self, text: &'t str) -> Option<&'t str> {
        let last = self.length - 1;
        let mut state = vec![0u64; self.any.len()];
        let mut chars = text.chars();
        while let Some(char) = chars.next() {
            let places = self.places.get(&char).unwrap_or(&self.any);
            let mut carry = 1;
            for (word, places) in state.iter_mut().zip(places) {
                (*word, carry) = (((*word << 1) | carry) & places, *word >> 63);
            }
            if state[last / 64] >> (last % 64) & 1 == 1 {
                return Some(chars.as_str());
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn stars_and_question_marks_match() {
        for (pattern, text, matches) in [
            ("", "", true),
            ("", "a", false),
            ("*", "", true),
            ("*", "anything/at all", true),
            ("a*", "a", true),
            ("a*", "ba", false),
            ("*a", "ba", true),
            ("a*a", "a", false),
            ("a*a", "aa", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("?", "", false),
            ("?", "é", true),
            ("??", "é", false),
            ("a?c", "abc", true),
            ("a?c", "ac", false),
            ("*?", "", false),
            ("*?", "x", true),
            ("*??*", "x", false),
            ("*??*", "xy", true),
            ("*a?c*", "zzabczz", true),
            ("*a?c*", "zzacczz", true),
            ("*a?c*", "zzaczz", false),
            ("*?b*b", "ab", false),
            ("*?b*b", "abb", true),
            ("x*ab?*yz", "xababyz", true),
            ("x*ab?*yz", "xabyz", false),
            ("*é?*", "caféx", true),
            ("***", "", true),
            ("a**b", "ab", true),
        ] {
            assert_eq!(Glob::parse(pattern).matches(text), matches, "{pattern} on {text}");
        }
    }

    #[test]
    fn may_begin_with_finds_the_prefixes_of_matching_texts() {
        for (pattern, start, may) in [
            ("*", "a/", true),
            ("a/*", "a/", true),
            ("a*", "a/", true),
            ("a/b", "a/", true),
            ("a", "a/", false),
            ("ab/*", "a/", false),
            ("?/x", "a/", true),
            ("??x", "a/", true),
            ("b?x", "a/", false),
            ("a/", "a/", true),
        ] {
            assert_eq!(Glob::parse(pattern).may_begin_with(start), may, "{pattern} from {start}");
        }
    }

    #[test]
    fn a_pattern_that_matches_a_single_text_is_literal() {
        assert_eq!(Glob::parse("photos").literal(), Some("photos"));
        assert_eq!(Glob::parse("").literal(), Some(""));
        assert_eq!(Glob::parse("photos*").literal(), None);
        assert_eq!(Glob::parse("photo?").literal(), None);
    }

    #[test]
    fn a_pattern_costs_more_the_more_searches_it_needs() {
        let cost = |pattern: &str, text: &str| {
            let mut cost = 0;
            Glob::parse(pattern).matches_within(text, |units| {
                cost = units;
                true
            });
            cost
        };
        let (key, stars) = ("a".repeat(1000), "*a".repeat(5000) + "*");
        assert_eq!(cost("a*", &key), 0);
        assert_eq!(cost("*b*", &key), 1000 + SEARCH);
        assert_eq!(cost(&stars, &key), 1000 + 1001 * SEARCH);
    }

    /// Brute-force reference implementation. It takes exponential time, so use it only for short
    /// strings.
    fn slow(pattern: &[char], text: &[char]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (None, _) => text.is_empty(),
            (Some(('*', rest)), _) => {
                slow(rest, text) || text.split_first().is_some_and(|(_, text)| slow(pattern, text))
            }
            (Some(('?', rest)), Some((_, text))) => slow(rest, text),
            (Some((char, rest)), Some((first, text))) => char == first && slow(rest, text),
            (Some(_), None) => false,
        }
    }

    proptest! {
        #[test]
        fn matching_agrees_with_the_reference_implementation(
            pattern in "[ab*?é]{0,9}",
            text in "[abé]{0,9}",
        ) {
            let chars = |text: &str| text.chars().collect::<Vec<_>>();
            prop_assert_eq!(
                Glob::parse(&pattern).matches(&text),
                slow(&chars(&pattern), &chars(&text))
            );
        }

        #[test]
        fn long_runs_of_question_marks_are_found(
            before in 0usize..200,
            run in 60usize..200,
            after in 0usize..50,
        ) {
            let pattern = format!("*b{}b*", "?".repeat(run));
            let inside = "a".repeat(run);
            let text = format!("{}b{inside}b{}", "a".repeat(before), "a".repeat(after));
            prop_assert!(Glob::parse(&pattern).matches(&text));
            let short = format!("{}b{}b{}", "a".repeat(before), &inside[1..], "a".repeat(after));
            prop_assert!(!Glob::parse(&pattern).matches(&short));
        }
    }
}
