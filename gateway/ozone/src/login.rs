//! Token authentication using DIGEST-MD5 ([RFC 2831](https://www.rfc-editor.org/rfc/rfc2831)).
//!
//! The token's identifier serves as the user name. The client proves that it knows the token's
//! password without sending it. This is the strongest token mechanism that Hadoop's clients
//! support. MD5 is acceptable here only because the passwords are 32 random bytes, never chosen by
//! people.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};
use subtle::ConstantTimeEq;

use crate::messages::rpc::{SaslMessage, SaslMethod, SaslState};

/// Realm and server id that Hadoop uses for tokens.
const REALM: &str = "default";
const URI: &str = "/default";

/// Credential scope used to derive a token password from a secret key. S3 requests never use this
/// scope, so the password cannot be used to sign them.
pub const SCOPE_DATE: &str = "00000000";
pub const SCOPE_REGION: &str = "ozone";
pub const SCOPE_SERVICE: &str = "login";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error("the message is not a list of DIGEST-MD5 directives")]
    Malformed,
    #[error("the directive {0} is missing")]
    Missing(&'static str),
    #[error("the directive {0} has an unexpected value")]
    Unexpected(&'static str),
}

/// The server's challenge. Each challenge is used for only one login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Challenge {
    nonce: String,
}

impl Challenge {
    /// Creates a challenge. `random` must be unpredictable.
    pub fn new(random: u128) -> Self {
        Self { nonce: BASE64_STANDARD.encode(random.to_be_bytes()) }
    }

    /// Returns the message that offers token authentication.
    pub fn offer(&self) -> SaslMessage {
        let text = format!(
            "realm=\"{REALM}\",nonce=\"{}\",qop=\"auth\",charset=utf-8,algorithm=md5-sess",
            self.nonce
        );
        SaslMessage {
            version: None,
            state: SaslState::Negotiate as i32,
            token: None,
            methods: vec![SaslMethod {
                method: "TOKEN".into(),
                mechanism: "DIGEST-MD5".into(),
                protocol: Some(String::new()),
                server_id: Some(REALM.into()),
                challenge: Some(text.into_bytes()),
            }],
        }
    }
}

/// A client's response to a challenge.
#[derive(Clone, PartialEq, Eq)]
pub struct Answer {
    /// Token identifier.
    pub identifier: Vec<u8>,
    user: String,
    nonce: String,
    cnonce: String,
    count: String,
    uri: String,
    response: String,
}

impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Answer").field("user", &self.user).finish_non_exhaustive()
    }
}

impl Answer {
    pub fn parse(text: &[u8]) -> Result<Self, LoginError> {
        let directives = parse_directives(text)?;
        let get =
            |name: &'static str| directives.get(name).cloned().ok_or(LoginError::Missing(name));
        if directives.get("realm").is_some_and(|realm| realm != REALM) {
            return Err(LoginError::Unexpected("realm"));
        }
        if directives.get("qop").is_some_and(|qop| qop != "auth") {
            return Err(LoginError::Unexpected("qop"));
        }
        if directives.contains_key("authzid") {
            return Err(LoginError::Unexpected("authzid"));
        }
        let user = get("username")?;
        let identifier =
            BASE64_STANDARD.decode(&user).map_err(|_| LoginError::Unexpected("username"))?;
        Ok(Self {
            identifier,
            user,
            nonce: get("nonce")?,
            cnonce: get("cnonce")?,
            count: get("nc")?,
            uri: get("digest-uri")?,
            response: get("response")?,
        })
    }

    /// Verifies the response against the token's password. Returns the message that completes the
    /// login and proves to the client that the server knows the password too.
    pub fn verify(&self, challenge: &Challenge, password: &[u8]) -> Option<SaslMessage> {
        let expected = self.digest("AUTHENTICATE", password);
        let is_right = bool::from(expected.as_bytes().ct_eq(self.response.as_bytes()));
        // The client sends only one response per login, so its nonce count is always 1.
        if !is_right || self.nonce != challenge.nonce || self.count != "00000001" {
            return None;
        }
        Some(SaslMessage {
            version: None,
            state: SaslState::Success as i32,
            token: Some(format!("rspauth={}", self.digest("", password)).into_bytes()),
            methods: Vec::new(),
        })
    }

    fn digest(&self, method: &str, password: &[u8]) -> String {
        let password = BASE64_STANDARD.encode(password);
        let user = md5(format!("{}:{REALM}:{password}", self.user).as_bytes());
        let session = [&user[..], format!(":{}:{}", self.nonce, self.cnonce).as_bytes()].concat();
        let request = hex::encode(md5(format!("{method}:{}", self.uri).as_bytes()));
        let text = format!(
            "{}:{}:{}:{}:auth:{request}",
            hex::encode(md5(&session)),
            self.nonce,
            self.count,
            self.cnonce
        );
        hex::encode(md5(text.as_bytes()))
    }
}

/// Returns the client's response to the challenge, and the final message to expect from the server.
/// `random` must be unpredictable.
pub fn answer(
    offer: &SaslMessage,
    identifier: &[u8],
    password: &[u8],
    random: u128,
) -> Result<(SaslMessage, Vec<u8>), LoginError> {
    let method = offer
        .methods
        .iter()
        .find(|method| method.mechanism == "DIGEST-MD5")
        .ok_or(LoginError::Missing("mechanism"))?;
    let challenge = parse_directives(method.challenge.as_deref().unwrap_or_default())?;
    let mut answer = Answer {
        identifier: identifier.to_vec(),
        user: BASE64_STANDARD.encode(identifier),
        nonce: challenge.get("nonce").cloned().ok_or(LoginError::Missing("nonce"))?,
        cnonce: BASE64_STANDARD.encode(random.to_be_bytes()),
        count: "00000001".into(),
        uri: URI.into(),
        response: String::new(),
    };
    answer.response = answer.digest("AUTHENTICATE", password);
    let text = format!(
        "charset=utf-8,username=\"{}\",realm=\"{REALM}\",nonce=\"{}\",nc={},cnonce=\"{}\",\
         digest-uri=\"{URI}\",maxbuf=65536,response={},qop=auth",
        answer.user, answer.nonce, answer.count, answer.cnonce, answer.response
    );
    let message = SaslMessage {
        version: None,
        state: SaslState::Initiate as i32,
        token: Some(text.into_bytes()),
        methods: vec![SaslMethod { challenge: None, ..method.clone() }],
    };
    Ok((message, format!("rspauth={}", answer.digest("", password)).into_bytes()))
}

/// Parses `name=value,name="value"`, in which a backslash escapes the next character.
fn parse_directives(text: &[u8]) -> Result<BTreeMap<String, String>, LoginError> {
    let text = std::str::from_utf8(text).map_err(|_| LoginError::Malformed)?;
    let mut directives = BTreeMap::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let (name, value) = rest.split_once('=').ok_or(LoginError::Malformed)?;
        let (value, after) = match value.strip_prefix('"') {
            Some(quoted) => parse_quoted(quoted).ok_or(LoginError::Malformed)?,
            None => {
                let end = value.find(',').unwrap_or(value.len());
                (value[..end].trim().to_owned(), &value[end..])
            }
        };
        if directives.insert(name.trim().to_ascii_lowercase(), value).is_some() {
            return Err(LoginError::Malformed);
        }
        let after = after.trim_start();
        rest = match after.strip_prefix(',') {
            Some(next) => next.trim_start(),
            None if after.is_empty() => after,
            None => return Err(LoginError::Malformed),
        };
    }
    Ok(directives)
}

/// Returns the text up to the closing quote, and the text after it.
fn parse_quoted(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '"' => return Some((value, &text[at + 1..])),
            '\\' => value.push(characters.next()?.1),
            other => value.push(other),
        }
    }
    None
}

fn md5(bytes: &[u8]) -> [u8; 16] {
    Md5::digest(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_is_that_of_the_rfc() {
        // `digest` always uses Hadoop's realm and encodes the password in base64, so it cannot
        // process the example in RFC 2831. This test repeats the calculation by hand.
        let user = md5(b"chris:elwood.innosoft.com:secret");
        let session = [&user[..], b":OA6MG9tEQGm2hh:OA6MHXh6VqTrRk"].concat();
        let request = hex::encode(md5(b"AUTHENTICATE:imap/elwood.innosoft.com"));
        let text = format!(
            "{}:OA6MG9tEQGm2hh:00000001:OA6MHXh6VqTrRk:auth:{request}",
            hex::encode(md5(&session))
        );
        assert_eq!(hex::encode(md5(text.as_bytes())), "d388dad90d4bbd760a152321f2143af7");
    }

    #[test]
    fn a_client_with_the_right_password_logs_in() {
        let challenge = Challenge::new(7);
        let (message, expected) =
            answer(&challenge.offer(), b"AKIA", b"password", 9).expect("an offer");
        let sent = Answer::parse(&message.token.expect("an answer")).expect("directives");
        assert_eq!(sent.identifier, b"AKIA");
        let end = sent.verify(&challenge, b"password").expect("the right password");
        assert_eq!(end.token, Some(expected));
        assert_eq!(sent.verify(&challenge, b"passwort"), None);
        assert_eq!(sent.verify(&Challenge::new(8), b"password"), None);
    }

    #[test]
    fn directives_can_be_quoted() {
        let parsed = parse_directives(br#"a=1, b="x,\"y\"" ,c=3"#).expect("directives");
        assert_eq!(parsed["a"], "1");
        assert_eq!(parsed["b"], "x,\"y\"");
        assert_eq!(parsed["c"], "3");
        for wrong in ["a", "a=\"1", "a=1,a=2", "a=\"1\"b=2"] {
            assert!(parse_directives(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    proptest::proptest! {
        #[test]
        fn random_answers_never_panic(bytes: Vec<u8>) {
            let _ = Answer::parse(&bytes);
        }
    }
}
