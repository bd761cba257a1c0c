//! Verifies web identity tokens from identity providers (OpenID Connect Core 1.0, RFC 7519, RFC
//! 7517).
//!
//! The OM fetches keys only from configured issuers. Accounts may register other providers, but the
//! OM never contacts them. Keys are cached, and refetched when they go stale or a token references
//! an unknown key.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use parking_lot::Mutex;
use runtime::Clock;
use serde::Deserialize;
use serde_json::Value;
use types::{IamError, IamErrorCode, Millis, SteadyTime, Timestamp};
use web_client::{Limits, WebClient, WebError, check_address};

/// Settings for the identity providers whose tokens are accepted.
#[derive(Debug, Clone, Default)]
pub struct OidcConfig {
    /// Issuer URLs, exactly as they appear in tokens.
    pub issuers: Vec<String>,
    /// CA certificate files to trust for issuers, in addition to the system trust store.
    pub authorities: Vec<PathBuf>,
}

const MAX_TOKEN: usize = 20_000;
const LIMITS: Limits = Limits { timeout: Duration::from_secs(5), max_bytes: 1 << 20 };
/// Time to live for cached keys.
const CACHE_FOR: Millis = Millis(10 * 60 * 1000);
/// Minimum interval between key fetches from an issuer. Applies when a token references an unknown
/// key or the last fetch failed.
const RETRY_AFTER: Millis = Millis(10 * 1000);
const CLOCK_SKEW_SECONDS: f64 = 60.0;
/// Accepted signature algorithms. HMAC algorithms are not accepted: the OM would use the issuer's
/// public key as the secret, so anyone could sign tokens.
const ALGORITHMS: [Algorithm; 9] = [
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
    Algorithm::ES256,
    Algorithm::ES384,
    Algorithm::EdDSA,
];

#[derive(Debug, Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
}

#[derive(Clone)]
struct CachedKeys {
    keys: Arc<JwkSet>,
    fetched: SteadyTime,
}

pub(crate) struct Oidc {
    issuers: Vec<String>,
    client: Option<WebClient>,
    clock: Arc<dyn Clock>,
    /// Cached keys of each issuer.
    cached: Mutex<HashMap<String, CachedKeys>>,
    /// Time of the last failed request to each issuer. The lock is held during a request, so that
    /// verifying many tokens at once causes only one request.
    failed: tokio::sync::Mutex<HashMap<String, SteadyTime>>,
}

/// Identity asserted by a verified token.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct WebIdentity {
    /// Issuer URL without the scheme, as it appears in provider ARNs.
    pub(crate) issuer: String,
    pub(crate) subject: String,
    pub(crate) audiences: Vec<String>,
    claims: BTreeMap<String, Value>,
}

fn invalid(why: &str) -> IamError {
    IamError::new(IamErrorCode::InvalidIdentityToken, why)
}

/// Strips the scheme and trailing slash from an issuer URL.
pub(crate) fn bare(issuer: &str) -> &str {
    let bare = issuer
        .strip_prefix("https://")
        .or_else(|| issuer.strip_prefix("http://"))
        .unwrap_or(issuer);
    bare.trim_end_matches('/')
}

impl Oidc {
    pub(crate) fn new(config: &OidcConfig, clock: Arc<dyn Clock>) -> Result<Self, WebError> {
        for issuer in &config.issuers {
            check_address(issuer)?;
        }
        // No HTTP client is needed if no issuers are configured.
        let client = if config.issuers.is_empty() {
            None
        } else {
            Some(WebClient::new(&config.authorities)?)
        };
        Ok(Self {
            issuers: config.issuers.clone(),
            client,
            clock,
            cached: Mutex::default(),
            failed: tokio::sync::Mutex::default(),
        })
    }

    /// Verifies a token and returns the identity it asserts. The caller must still check the
    /// audience and permissions against the stored provider.
    pub(crate) async fn verify(&self, token: &str) -> Result<WebIdentity, IamError> {
        if token.len() > MAX_TOKEN {
            return Err(invalid("the token is too long"));
        }
        let header = decode_header(token).map_err(|_| invalid("the token is not a JWT"))?;
        if !ALGORITHMS.contains(&header.alg) {
            return Err(invalid("the token's algorithm is not accepted"));
        }
        // Use the unverified issuer claim only to select the key. The claim is trusted once the
        // signature has been verified.
        let claimed: BTreeMap<String, Value> =
            jsonwebtoken::dangerous::insecure_decode_claims(token)
                .map_err(|_| invalid("the token is not a JWT"))?;
        let issuer = claimed.get("iss").and_then(Value::as_str).unwrap_or_default();
        let Some(issuer) = self.issuers.iter().find(|known| bare(known) == bare(issuer)) else {
            return Err(invalid("the token's issuer is not in the cluster's configuration"));
        };
        let keys = self.keys(issuer, header.kid.as_deref()).await?;
        let key = match &header.kid {
            Some(kid) => keys.find(kid),
            None => match keys.keys.as_slice() {
                [only] => Some(only),
                _ => None,
            },
        };
        let key = key.ok_or_else(|| invalid("the token matches none of its issuer's keys"))?;
        let key =
            DecodingKey::from_jwk(key).map_err(|_| invalid("the token's key cannot be used"))?;
        let mut validation = Validation::new(header.alg);
        // The library would use this machine's clock. `check_dates` uses the cluster's clock.
        validation.validate_exp = false;
        validation.validate_nbf = false;
        validation.validate_aud = false;
        validation.set_required_spec_claims(&["exp", "iss", "sub"]);
        validation.set_issuer(&[issuer.as_str(), issuer.trim_end_matches('/')]);
        let decoded = decode::<BTreeMap<String, Value>>(token, &key, &validation);
        let claims = decoded
            .map_err(|_| invalid("the token is not signed by its issuer, or a claim is missing"))?
            .claims;
        check_dates(&claims, self.clock.now())?;
        identity(issuer, claims)
    }

    async fn keys(&self, issuer: &str, kid: Option<&str>) -> Result<Arc<JwkSet>, IamError> {
        let now = self.clock.steady();
        if let Some(keys) = self.cached_keys(issuer, kid, now) {
            return Ok(keys);
        }
        let unreachable = || {
            IamError::new(
                IamErrorCode::IdpCommunicationError,
                "cannot fetch the identity provider's keys",
            )
        };
        let mut failed = self.failed.lock().await;
        if let Some(keys) = self.cached_keys(issuer, kid, now) {
            return Ok(keys);
        }
        if failed.get(issuer).is_some_and(|at| now.since(*at) < RETRY_AFTER) {
            return Err(unreachable());
        }
        let keys = self.fetch(issuer).await.map_err(|why| {
            tracing::warn!(issuer, why, "cannot fetch identity provider keys");
            failed.insert(issuer.to_owned(), now);
            unreachable()
        })?;
        let keys = Arc::new(keys);
        self.cached
            .lock()
            .insert(issuer.to_owned(), CachedKeys { keys: Arc::clone(&keys), fetched: now });
        Ok(keys)
    }

    fn cached_keys(&self, issuer: &str, kid: Option<&str>, now: SteadyTime) -> Option<Arc<JwkSet>> {
        let CachedKeys { keys, fetched } = self.cached.lock().get(issuer).cloned()?;
        let age = now.since(fetched);
        let is_known = kid.is_none_or(|kid| keys.find(kid).is_some());
        ((is_known && age < CACHE_FOR) || (!is_known && age < RETRY_AFTER)).then_some(keys)
    }

    async fn fetch(&self, issuer: &str) -> Result<JwkSet, String> {
        let found: Discovery = self
            .document(&format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/')))
            .await?;
        if bare(&found.issuer) != bare(issuer) {
            return Err(format!(
                "the discovery document specifies a different issuer: {}",
                found.issuer
            ));
        }
        self.document(&found.jwks_uri).await
    }

    async fn document<T: for<'d> Deserialize<'d>>(&self, address: &str) -> Result<T, String> {
        let client = self.client.as_ref().ok_or("no issuers are configured")?;
        let uri = check_address(address).map_err(|error| error.to_string())?;
        // Only fetch keys from the host of a configured issuer.
        let is_issuers = self.issuers.iter().any(|issuer| {
            issuer.parse::<http::Uri>().is_ok_and(|known| {
                known.authority() == uri.authority() && known.scheme() == uri.scheme()
            })
        });
        if !is_issuers {
            return Err(format!("{address} is not hosted by a configured issuer"));
        }
        let answer = client.get(&uri, LIMITS).await.map_err(|error| error.to_string())?;
        if !answer.status().is_success() {
            return Err(format!("{address} responded with {}", answer.status()));
        }
        serde_json::from_slice(answer.body()).map_err(|error| format!("{address}: {error}"))
    }
}

/// Checks the `exp` and `nbf` claims of a token. They are Unix timestamps, which may be fractional.
fn check_dates(claims: &BTreeMap<String, Value>, now: Timestamp) -> Result<(), IamError> {
    let now = now.seconds() as f64;
    let expires = claims
        .get("exp")
        .and_then(Value::as_f64)
        .ok_or_else(|| invalid("the token has no expiration date"))?;
    if expires < now - CLOCK_SKEW_SECONDS {
        return Err(IamError::new(IamErrorCode::ExpiredToken, "the token has expired"));
    }
    match claims.get("nbf").map(Value::as_f64) {
        None => Ok(()),
        Some(Some(begins)) if begins <= now + CLOCK_SKEW_SECONDS => Ok(()),
        Some(Some(_)) => Err(invalid("the token is not valid yet")),
        Some(None) => Err(invalid("the token's nbf claim is not a number")),
    }
}

fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(values) => values.iter().flat_map(texts).collect(),
        Value::Number(number) => vec![number.to_string()],
        Value::Bool(is_so) => vec![is_so.to_string()],
        Value::Null | Value::Object(_) => Vec::new(),
    }
}

fn identity(issuer: &str, claims: BTreeMap<String, Value>) -> Result<WebIdentity, IamError> {
    let subject = claims.get("sub").and_then(Value::as_str).filter(|subject| !subject.is_empty());
    let subject = subject.ok_or_else(|| invalid("the token has no subject"))?.to_owned();
    let mut audiences = claims.get("aud").map(texts).unwrap_or_default();
    audiences.extend(
        claims.get("azp").or_else(|| claims.get("client_id")).map(texts).unwrap_or_default(),
    );
    Ok(WebIdentity { issuer: bare(issuer).to_owned(), subject, audiences, claims })
}

impl WebIdentity {
    /// Returns the condition keys that policies can use, such as `host/path:sub`.
    pub(crate) fn condition_keys(&self) -> Vec<(String, Vec<String>)> {
        const ASKED: [&str; 7] =
            ["sub", "aud", "azp", "amr", "email", "groups", "preferred_username"];
        let of = |name: &&str| {
            let values = texts(self.claims.get(*name)?);
            (!values.is_empty()).then(|| (format!("{}:{name}", self.issuer), values))
        };
        let mut keys: Vec<_> = ASKED.iter().filter_map(of).collect();
        // Like AWS, use the authorized party (`azp`) as the audience if the token has that claim.
        if let Some(by) = self.claims.get("azp").map(texts).filter(|by| !by.is_empty()) {
            keys.retain(|(key, _)| *key != format!("{}:aud", self.issuer));
            keys.push((format!("{}:aud", self.issuer), by));
        }
        keys
    }

    /// Returns the principal tags in the token (`https://aws.amazon.com/tags`).
    pub(crate) fn tags(&self) -> Vec<(String, String)> {
        let tags = self.claims.get("https://aws.amazon.com/tags").and_then(|tags| match tags {
            Value::Array(all) => all.first(),
            one => Some(one),
        });
        let Some(Value::Object(pairs)) = tags.and_then(|tags| tags.get("principal_tags")) else {
            return Vec::new();
        };
        let first =
            |(key, value): (&String, &Value)| Some((key.clone(), texts(value).into_iter().next()?));
        pairs.iter().filter_map(first).collect()
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use runtime::ManualClock;
    use serde_json::json;

    use super::*;

    fn from_claims(claims: &str) -> Result<WebIdentity, IamError> {
        identity("https://idp.example/realm/", serde_json::from_str(claims).expect("json"))
    }

    #[test]
    fn claims_become_condition_keys_of_their_issuer() {
        let who = from_claims(
            r#"{"sub":"ada","aud":["store","other"],"groups":["a","b"],"https://aws.amazon.com/tags":{"principal_tags":{"team":["x"]}}}"#,
        );
        let who = who.expect("an identity");
        assert_eq!(who.audiences, ["store", "other"]);
        let keys = who.condition_keys();
        assert!(keys.contains(&("idp.example/realm:sub".into(), vec!["ada".into()])));
        assert!(keys.contains(&("idp.example/realm:groups".into(), vec!["a".into(), "b".into()])));
        assert_eq!(who.tags(), [("team".to_owned(), "x".to_owned())]);
        assert!(from_claims(r#"{"aud":"store"}"#).is_err());
        assert!(from_claims(r#"{"sub":""}"#).is_err());
    }

    const ISSUER: &str = "https://idp.example/realm";
    const NOW: u64 = 1_700_000_000;

    /// Verifies a token with these dates. The verifier's clock shows [`NOW`], which is long before
    /// the real time.
    async fn verified(dates: Value) -> Result<(), IamErrorCode> {
        let clock = Arc::new(ManualClock::at(Timestamp(NOW * 1000)));
        let config = OidcConfig { issuers: vec![ISSUER.to_owned()], authorities: Vec::new() };
        let oidc = Oidc::new(&config, clock.clone()).expect("a valid address");
        let pair = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).expect("a key");
        let public = URL_SAFE_NO_PAD.encode(pair.public_key().as_ref());
        let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": public}]});
        let keys = Arc::new(serde_json::from_value(keys).expect("a set of keys"));
        oidc.cached.lock().insert(ISSUER.to_owned(), CachedKeys { keys, fetched: clock.steady() });

        let mut claims = json!({"iss": ISSUER, "sub": "ada"});
        claims
            .as_object_mut()
            .expect("an object")
            .extend(dates.as_object().expect("an object").clone());
        let signed = [json!({"alg": "EdDSA"}), claims]
            .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        let signature = URL_SAFE_NO_PAD.encode(pair.sign(signed.as_bytes()));
        oidc.verify(&format!("{signed}.{signature}")).await.map(drop).map_err(|error| error.code)
    }

    #[tokio::test]
    async fn the_dates_of_a_token_are_compared_with_the_cluster_s_clock() {
        use IamErrorCode::{ExpiredToken, InvalidIdentityToken};
        assert_eq!(verified(json!({"exp": NOW + 1, "nbf": NOW - 1})).await, Ok(()));
        assert_eq!(
            verified(json!({"exp": NOW - 60, "nbf": NOW + 60})).await,
            Ok(()),
            "small clock skew is tolerated"
        );
        assert_eq!(verified(json!({"exp": NOW as f64 + 0.5})).await, Ok(()));
        assert_eq!(verified(json!({"exp": NOW - 61})).await, Err(ExpiredToken));
        assert_eq!(
            verified(json!({"exp": NOW + 900, "nbf": NOW + 61})).await,
            Err(InvalidIdentityToken)
        );
        assert_eq!(
            verified(json!({"exp": NOW + 900, "nbf": "soon"})).await,
            Err(InvalidIdentityToken)
        );
        assert_eq!(verified(json!({"exp": "late"})).await, Err(InvalidIdentityToken));
        assert_eq!(verified(json!({})).await, Err(InvalidIdentityToken));
    }
}
