//! Checks the machine-checkable rules for comments and names in `docs/style-guide.md`.

use std::collections::BTreeSet;

use crate::workspace::Workspace;

/// Maximum number of columns in a line.
const MAX_COLUMNS: usize = 100;

/// Words that turn the first sentence of a doc comment into a fragment.
const FRAGMENT_OPENINGS: &[&str] = &["Of", "As", "Whose", "Who", "Whom", "What", "Which", "Where"];

/// Prepositions that can start a doc comment only as part of an introductory phrase, such as "With
/// a certificate, …" or "For a role: …".
const PREPOSITIONS: &[&str] = &["With", "For", "From", "By", "In", "On", "At", "To"];

/// Words that have a plainer alternative.
const BANNED_WORDS: &[&str] = &["anew", "whoever", "somebody"];

/// Words banned from identifiers because a standard term exists for each.
const BANNED_IN_NAMES: &[&str] = &[
    "anew",
    "census",
    "complaints",
    "dice",
    "fact",
    "facts",
    "fate",
    "glance",
    "journey",
    "judge",
    "judged",
    "patience",
    "somebody",
    "spoken",
    "told",
    "trouble",
    "unmade",
    "whoever",
    "wish",
];

/// Names that do not say what the item is or does.
const VAGUE_NAMES: &[&str] = &["Asked", "Found", "Wanted", "Which", "look_again"];

/// Returns the line number and the first paragraph of each doc comment.
fn doc_comments(text: &str) -> Vec<(usize, String)> {
    let lines: Vec<&str> = text.lines().map(str::trim_start).collect();
    let mut comments = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let Some(marker) = ["///", "//!"].into_iter().find(|marker| line.starts_with(marker))
        else {
            continue;
        };
        if index > 0 && lines[index - 1].starts_with(marker) {
            continue;
        }
        let paragraph: Vec<&str> = lines[index..]
            .iter()
            .map_while(|line| line.strip_prefix(marker))
            .map(str::trim)
            .take_while(|text| !text.is_empty())
            .collect();
        comments.push((index + 1, paragraph.join(" ")));
    }
    comments
}

/// Returns whether a doc comment starts with a fragment. Questions are allowed: benchmarks start
/// with one.
fn is_fragment(comment: &str) -> bool {
    let sentence = comment.split(". ").next().unwrap_or(comment);
    let first_word = sentence.split([' ', ',']).next().unwrap_or(sentence);
    if sentence.contains('?') {
        return false;
    }
    if PREPOSITIONS.contains(&first_word) {
        let is_quantity = sentence.starts_with("At least ") || sentence.starts_with("At most ");
        return !is_quantity && !sentence.contains([',', ':']);
    }
    FRAGMENT_OPENINGS.contains(&first_word) || sentence.starts_with("The same ")
}

/// Returns the comment in this line, if there is one.
fn comment(line: &str) -> Option<&str> {
    let text = match line.trim_start().strip_prefix("//") {
        Some(text) => text.trim_start_matches(['/', '!']),
        // The slashes may be inside a string.
        None if line.contains('"') => return None,
        None => line.split_once(" // ")?.1,
    };
    Some(text.trim())
}

/// Returns whether a comment contains a banned word, or "no" where "not a" is plainer. Phrases such
/// as "there is no leader" and "is no longer" are fine.
fn has_banned_words(comment: &str) -> bool {
    let comment = comment.to_lowercase();
    let words: Vec<&str> =
        comment.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let has_odd_negation = words.windows(4).any(|words| {
        matches!(words, [before, "is", "no", after] if *before != "there" && *after != "longer")
    });
    has_odd_negation || words.iter().any(|word| BANNED_WORDS.contains(word))
}

/// Returns the length of the raw string at the start of `text`, if there is one.
fn raw_string_length(text: &str) -> Option<usize> {
    let rest = text.strip_prefix('r')?;
    let hashes = &rest[..rest.find(|c| c != '#')?];
    let content = rest[hashes.len()..].strip_prefix('"')?;
    Some(content.find(&format!("\"{hashes}"))? + 2 * hashes.len() + 3)
}

/// Returns the length of the comment, string or quoted `"` at the start of `text`, if there is one.
fn prose_length(text: &str) -> Option<usize> {
    if text.starts_with("//") {
        return Some(text.find('\n').unwrap_or(text.len()));
    }
    if let Some(quote) = ["'\"'", "'\\\"'"].into_iter().find(|quote| text.starts_with(quote)) {
        return Some(quote.len());
    }
    let mut is_escaped = false;
    let end = text.strip_prefix('"')?.find(|c| {
        let is_end = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })?;
    Some(end + 2)
}

/// Strips comments and string literals, preserving line breaks. Each line of a raw string is
/// replaced with a `"`.
fn code_only(mut text: &str) -> String {
    let mut code = String::new();
    while let Some(first) = text.chars().next() {
        let length = if first == 'r'
            && let Some(length) = raw_string_length(text)
        {
            code.push('"');
            code.extend(text[..length].matches('\n').map(|_| "\n\""));
            length
        } else if matches!(first, '/' | '\'' | '"')
            && let Some(length) = prose_length(text)
        {
            code.extend(text[..length].matches('\n'));
            length
        } else {
            code.push(first);
            first.len_utf8()
        };
        text = &text[length..];
    }
    code
}

/// Returns the lines that are too long. Raw strings cannot be wrapped, and neither can URLs and
/// tables in comments, so they may be longer.
fn long_lines(text: &str) -> Vec<(usize, String)> {
    let is_url_or_table = |text: &str| text.contains("://") || text.starts_with('|');
    (1..)
        .zip(text.lines().zip(code_only(text).split('\n')))
        .filter(|(_, (line, code))| line.chars().count() > MAX_COLUMNS && !code.contains('"'))
        .filter(|(_, (line, _))| !comment(line).is_some_and(is_url_or_table))
        .map(|(number, (line, _))| (number, line.trim().to_owned()))
        .collect()
}

fn is_banned_name(name: &str) -> bool {
    let mut snake_case = String::new();
    let mut previous = '_';
    for letter in name.chars() {
        if letter.is_uppercase() && previous.is_lowercase() {
            snake_case.push('_');
        }
        snake_case.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    VAGUE_NAMES.contains(&name)
        || name.strip_prefix("Found").is_some_and(|rest| rest.starts_with(char::is_uppercase))
        || snake_case.split('_').any(|word| BANNED_IN_NAMES.contains(&word))
}

/// Returns the first use of each banned name.
fn banned_names(text: &str) -> Vec<(usize, String)> {
    let code = code_only(text);
    let (mut seen, mut banned) = (BTreeSet::new(), Vec::new());
    for (number, line) in (1..).zip(code.lines()) {
        if line.contains("fn of(") || line.contains("fn of<") {
            banned.push((number, "fn of".to_owned()));
        }
        for name in line.split(|c: char| !c.is_alphanumeric() && c != '_') {
            if !name.is_empty() && seen.insert(name) && is_banned_name(name) {
                banned.push((number, name.to_owned()));
            }
        }
    }
    banned
}

/// Applies a rule to all source files and prints its findings. Fails if there are any.
///
/// Applies `rule` to each file. The rule returns the line number and text of every violation.
fn check(rule: impl Fn(&str) -> Vec<(usize, String)>) {
    let workspace = Workspace::read();
    let mut count = 0;
    for path in workspace.sources() {
        let text = std::fs::read_to_string(&path).expect("reads");
        for (line, finding) in rule(&text) {
            println!("{}:{line}: {finding}", workspace.relative(&path).display());
            count += 1;
        }
    }
    assert_eq!(count, 0, "see the findings above");
}

#[test]
fn doc_comments_do_not_start_as_fragments() {
    let fragments = |text: &str| {
        doc_comments(text).into_iter().filter(|(_, comment)| is_fragment(comment)).collect()
    };
    check(fragments);
}

#[test]
fn comments_have_no_banned_words() {
    let lines_with_banned_words = |text: &str| {
        let comments = text.lines().enumerate().filter_map(|(at, line)| Some((at, comment(line)?)));
        comments
            .filter(|(_, comment)| has_banned_words(comment))
            .map(|(at, comment)| (at + 1, comment.to_owned()))
            .collect()
    };
    check(lines_with_banned_words);
}

#[test]
fn lines_are_not_too_long() {
    check(long_lines);
}

#[test]
fn names_use_standard_terms() {
    check(banned_names);
}

#[test]
fn banned_names_are_found_only_in_code() {
    for code in ["enum FoundV2", "RequestFacts", "MAX_PATIENCE", "fn of()", "f('\"', told, \"\")"] {
        assert_eq!(banned_names(code).len(), 1, "{code}");
    }
    for code in ["NotFound", "Founder", "factor", "// told", "\"Not Found\"", "option::of(x)"] {
        assert_eq!(banned_names(code), [], "{code}");
    }
}

#[test]
fn fragments_are_distinguished_from_sentences() {
    for fragment in
        ["Of the newest version.", "Whose key it is.", "The same for parts.", "To disk."]
    {
        assert!(is_fragment(fragment), "{fragment}");
    }
    for sentence in [
        "Returns the first key.",
        "With a certificate, the listener accepts only TLS.",
        "For a role: file with the trust policy.",
        "At least one allocation.",
        "What does reading an object cost?",
    ] {
        assert!(!is_fragment(sentence), "{sentence}");
    }
}

#[test]
fn odd_negations_are_distinguished_from_plain_ones() {
    assert!(has_banned_words("An answer that is no error ends the loop."));
    assert!(!has_banned_words("There is no leader, or the node is no longer a member."));
}

#[test]
fn only_raw_strings_urls_and_tables_may_be_long() {
    let count = |text: &str| long_lines(&text.replace('…', &"x".repeat(MAX_COLUMNS))).len();
    for text in ["// …", "let …;", "f(\"…\");", "\"a\\\n…\"", "f(\"bar\", …)", "r\"a\";\nf(…)"]
    {
        assert_eq!(count(text), 1, "{text}");
    }
    for text in ["…", "/// | … |", "// https://…", "r#\"…\"#", "r#\"a\"\n …\n\"#"] {
        assert_eq!(count(text), 0, "{text}");
    }
}
