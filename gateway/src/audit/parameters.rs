//! Admin request parameters recorded in the audit log, which identify the user, policy or key being
//! changed.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};

/// Names of the recorded parameters, the most important first. The name of a list covers all of its
/// members: `Tags` covers `Tags.member.1.Key`.
///
/// All other parameters are omitted. Some are secrets, such as the tokens of identity providers,
/// and policy documents are long.
const RECORDED: &[&str] = &[
    // IAM and STS.
    "AccountId",
    "UserName",
    "GroupName",
    "RoleName",
    "RoleArn",
    "PolicyArn",
    "PolicyName",
    "PolicySourceArn",
    "PermissionsBoundary",
    "AccessKeyId",
    "OpenIDConnectProviderArn",
    "Url",
    "NewUserName",
    "NewGroupName",
    "Path",
    "NewPath",
    "Status",
    "VersionId",
    "SetAsDefault",
    "RoleSessionName",
    "DurationSeconds",
    "MaxSessionDuration",
    "ClientID",
    "PolicyArns",
    "ClientIDList",
    "ThumbprintList",
    "TagKeys",
    "Tags",
    // `/admin/v1`, `/secret` and `/delegation-token`.
    "id",
    "account",
    "access_key",
    "object",
    "name",
    "change",
    "destination",
    "to",
    "admin",
    "volume",
    "email",
    "key",
    "rotate",
    "renewer",
    "max-lifetime",
    "acl",
];

/// Byte budget, after JSON escaping, split equally among a request's parameters. A list counts as
/// one parameter.
const SHARED_BYTES: usize = 8192;
/// Minimum budget per parameter. Large enough for the longest valid policy ARN.
const MIN_SHARE: usize = 768;
/// Parameters recorded for unauthenticated callers, and the byte budget for each.
const OF_STRANGERS: [&str; 2] = ["RoleArn", "RoleSessionName"];
const STRANGER_SHARE: usize = 160;
/// JSON overhead per parameter, in bytes: quotes, a colon and a comma.
const PUNCTUATION: usize = 6;

/// Parameters that identify the target of a request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditParameters(Vec<(String, String)>);

impl AuditParameters {
    /// Gives each parameter its own byte budget, so that a client cannot push a parameter out of
    /// the audit log by sending extra ones.
    pub fn new(parameters: &[(String, String)]) -> Self {
        Self::select(parameters, RECORDED, |count| (SHARED_BYTES / count).max(MIN_SHARE))
    }

    /// Records a minimal set of parameters, because anyone can send an unauthenticated request.
    pub(crate) fn of_stranger(parameters: &[(String, String)]) -> Self {
        Self::select(parameters, &OF_STRANGERS, |_| STRANGER_SHARE)
    }

    /// Records the listed parameters. `share` computes the per-parameter byte budget from the
    /// number of parameters present.
    fn select(
        parameters: &[(String, String)],
        names: &[&str],
        share: impl Fn(usize) -> usize,
    ) -> Self {
        let mut by_rank: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for (name, value) in parameters {
            let listed = list_of(name).unwrap_or(name);
            if let Some(rank) = names.iter().position(|known| *known == listed) {
                by_rank.entry(rank).or_default().push((name, value));
            }
        }
        let mut recorded: Vec<(String, String)> = Vec::new();
        for members in by_rank.values() {
            let mut room = share(by_rank.len());
            for &(name, value) in members {
                let Some(left) = room.checked_sub(name.len() + PUNCTUATION) else { break };
                let kept = shortened(value, left);
                room = left - kept.chars().map(escaped_length).sum::<usize>();
                let mark = if kept.len() < value.len() { "…" } else { "" };
                match recorded.iter_mut().find(|(known, _)| known == name) {
                    // A JSON object must not repeat a name.
                    Some((_, values)) => values.extend([", ", kept, mark]),
                    None => recorded.push((name.clone(), format!("{kept}{mark}"))),
                }
            }
        }
        Self(recorded)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Serialize for AuditParameters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

/// Returns the list that a parameter belongs to, provided it has a well-formed list member name.
fn list_of(name: &str) -> Option<&str> {
    let (list, member) = name.split_once(".member.")?;
    let field = member.trim_start_matches(|c: char| c.is_ascii_digit());
    let is_member = matches!(
        (list, field),
        ("Tags", ".Key" | ".Value")
            | ("PolicyArns", ".arn")
            | ("ClientIDList" | "ThumbprintList" | "TagKeys", "")
    );
    is_member.then_some(list)
}

/// Returns a character's length in bytes after JSON escaping.
fn escaped_length(c: char) -> usize {
    match c {
        '"' | '\\' | '\n' | '\r' | '\t' | '\u{8}' | '\u{c}' => 2,
        '\0'..'\u{20}' => 6,
        _ => c.len_utf8(),
    }
}

/// Truncates a string so that it takes at most `max` bytes after JSON escaping.
pub(crate) fn shortened(text: &str, max: usize) -> &str {
    let mut length = 0;
    let end = text.char_indices().find(|(_, c)| {
        length += escaped_length(*c);
        length > max
    });
    end.and_then(|(at, _)| text.get(..at)).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(parameters: &[(&str, &str)]) -> String {
        let owned: Vec<_> = parameters
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        serde_json::to_string(&AuditParameters::new(&owned)).expect("JSON")
    }

    #[test]
    fn names_are_recorded_and_documents_and_tokens_are_not() {
        let parameters = [
            ("PolicyDocument", "{}"),
            ("WebIdentityToken", "secret"),
            ("PolicyName", "p"),
            ("UserName", "ada"),
            ("Tags.member.1.Key", "team"),
        ];
        assert_eq!(
            recorded(&parameters),
            r#"{"UserName":"ada","PolicyName":"p","Tags.member.1.Key":"team"}"#
        );
        let grants = [("acl", "user:a:rw"), ("object", "/v/b"), ("acl", "user:b:r")];
        assert_eq!(recorded(&grants), r#"{"object":"/v/b","acl":"user:a:rw, user:b:r"}"#);
    }

    #[test]
    fn many_or_long_parameters_do_not_push_out_the_important_ones() {
        let long = "é".repeat(20_000);
        let tags: Vec<String> = (0..500).map(|n| format!("Tags.member.{n}.Value")).collect();
        let mut parameters = vec![("Aaa", long.as_str()), ("Path", long.as_str())];
        parameters.extend(
            tags.iter().map(|name| (name.as_str(), "0123456789012345678901234567890123456789")),
        );
        parameters.push(("UserName", "ada"));
        let recorded = recorded(&parameters);
        assert!(recorded.starts_with(r#"{"UserName":"ada","Path":"é"#), "{recorded}");
        assert!(recorded.len() < SHARED_BYTES, "{} bytes", recorded.len());
    }

    #[test]
    fn padding_does_not_hide_the_user_or_the_policy() {
        let long = "x".repeat(8200);
        let odd = [format!("AccountId.{long}"), "UserName.x".into(), "UserName.member.1".into()];
        let others =
            RECORDED.iter().copied().filter(|name| !["UserName", "PolicyArn"].contains(name));
        let mut parameters: Vec<_> = others.map(|name| (name, long.as_str())).collect();
        parameters.extend(odd.iter().map(|name| (name.as_str(), long.as_str())));
        let arn = format!("arn:aws:iam::123456789012:policy{}", "p".repeat(512 + 128));
        parameters.extend([("UserName", "ada"), ("PolicyArn", &arn)]);
        let parsed: serde_json::Value = serde_json::from_str(&recorded(&parameters)).expect("JSON");
        assert_eq!(parsed["UserName"], "ada");
        assert_eq!(parsed["PolicyArn"], arn);
    }

    #[test]
    fn the_limit_applies_to_escaped_bytes() {
        let long = "\u{1}".repeat(2000);
        let parameters = ["UserName", "RoleArn", "Path", "Url"].map(|name| (name, long.as_str()));
        assert!(recorded(&parameters).len() < SHARED_BYTES + 20);
    }
}
