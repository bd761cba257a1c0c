//! Converts the JSON dialect of S3 POST policies to standard JSON.
//!
//! S3's documentation uses the escapes `\$` and `\v` in strings, and trailing commas in lists.

use serde_json::Value;

/// Rewrites the text as standard JSON, without S3's extensions.
pub(super) fn to_plain_json(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut characters = text.chars();
    let mut in_text = false;
    while let Some(character) = characters.next() {
        match character {
            '\\' if in_text => match characters.next() {
                Some('$') => out.push('$'),
                Some('v') => out.push_str("\\u000b"),
                Some(other) => out.extend(['\\', other]),
                None => out.push('\\'),
            },
            '"' => {
                in_text = !in_text;
                out.push('"');
            }
            ',' if !in_text && ends_list(characters.as_str()) => {}
            other => out.push(other),
        }
    }
    out
}

/// Returns whether any object in the JSON text has duplicate keys. `value` is the parsed text. The
/// parser drops duplicates, so this function compares the number of members in `value` with the
/// number of colons outside strings in the text.
pub(super) fn names_twice(json: &str, value: &Value) -> bool {
    let mut named = 0;
    let mut in_text = false;
    let mut bytes = json.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' if in_text => {
                bytes.next();
            }
            b'"' => in_text = !in_text,
            b':' if !in_text => named += 1,
            _ => {}
        }
    }
    named != entries(value)
}

fn entries(value: &Value) -> usize {
    match value {
        Value::Object(map) => map.len() + map.values().map(entries).sum::<usize>(),
        Value::Array(values) => values.iter().map(entries).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

fn ends_list(rest: &str) -> bool {
    // Skip only the characters that JSON allows as whitespace.
    rest.trim_start_matches([' ', '\t', '\r', '\n']).starts_with([']', '}'])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_extensions_of_s3_are_converted() {
        for (text, plain) in [
            (r#"["eq", "\$key", "\v\\$\"",]"#, serde_json::json!(["eq", "$key", "\u{b}\\$\""])),
            (r#"{"a": ["b", ] , }"#, serde_json::json!({"a": ["b"]})),
            (r#"[",]", "\\",]"#, serde_json::json!([",]", "\\"])),
        ] {
            assert_eq!(
                serde_json::from_str::<Value>(&to_plain_json(text)).expect("is JSON"),
                plain,
                "{text}"
            );
        }
        for bad in ["[,]x", r#"["a",,]"#, r#"["a"#, r#"["a\"#] {
            assert!(serde_json::from_str::<Value>(&to_plain_json(bad)).is_err(), "{bad}");
        }
    }

    #[test]
    fn repeated_names_are_found() {
        let is_twice =
            |text: &str| names_twice(text, &serde_json::from_str(text).expect("is JSON"));
        for once in [
            r#"{"a": ":\":", "b": [{"a": 1}, {"a": ":"}]}"#,
            "[]",
            r#"{"a": {"a": null}}"#,
            r#"":""#,
            r#"{"\\": 1, ":": 2}"#,
        ] {
            assert!(!is_twice(once), "{once}");
        }
        for twice in [
            r#"{"a": 1, "a": 1}"#,
            r#"[{"b": {"a": [], "\u0061": 1}}]"#,
            r#"{"a": {"x": 1}, "a": 2}"#,
        ] {
            assert!(is_twice(twice), "{twice}");
        }
    }

    proptest! {
        #[test]
        fn standard_json_is_unchanged(text in "\\PC{0,20}", other in "[\\\\\"$v,\\]\\} ]{0,10}") {
            let json = serde_json::json!([text, {&other: [other, 1]}]).to_string();
            prop_assert_eq!(to_plain_json(&json), json);
        }
    }
}
