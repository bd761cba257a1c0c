//! Verifies block tokens. Every access to a block requires one, even from within the same process.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;
use runtime::Clock;
use scm_api::token::{Access, BlockToken, Target, TokenKeys};
use tracing::debug;
use types::Millis;

pub(crate) struct TokenVerifier {
    keys: RwLock<TokenKeys>,
    clock: Arc<dyn Clock>,
}

impl fmt::Debug for TokenVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenGate")
    }
}

/// Reason for rejecting a token. Details are not disclosed to the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refused {
    Denied,
    /// The SCM has not sent a key yet.
    NotReady,
}

/// Lifetime of self-issued tokens for calls to peer datanodes. Such tokens are used immediately.
const OWN_TOKEN_FOR: Millis = Millis(5 * 60 * 1000);

impl TokenVerifier {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { keys: RwLock::default(), clock }
    }

    pub(crate) fn set_keys(&self, keys: TokenKeys) {
        *self.keys.write() = keys;
    }

    pub(crate) fn has_keys(&self) -> bool {
        !self.keys.read().keys.is_empty()
    }

    /// Returns the kind of access that a token grants, or `None` if the token is not valid.
    pub(crate) fn access_of(&self, sealed: &Bytes) -> Option<Access> {
        self.keys.read().open(sealed, self.clock.now()).ok().map(|token| token.access)
    }

    /// Verifies a token, and returns it if it allows `access` to `length` bytes of `target`.
    pub(crate) fn check(
        &self,
        sealed: &Bytes,
        target: Target,
        access: Access,
        length: u64,
    ) -> Result<BlockToken, Refused> {
        let keys = self.keys.read();
        if keys.keys.is_empty() {
            return Err(Refused::NotReady);
        }
        let opened = keys.open(sealed, self.clock.now());
        let allowed = opened.and_then(|token| token.allows(target, access, length).map(|()| token));
        allowed.map_err(|why| {
            metrics::counter!("datanode_tokens_refused").increment(1);
            debug!(?target, ?access, length, %why, "refused a token");
            Refused::Denied
        })
    }

    /// Creates a token for fetching a replica from a peer. Returns `None` if there is no key yet.
    pub(crate) fn seal_read(&self, target: Target, length: u64, caller: &str) -> Option<Bytes> {
        let now = self.clock.now();
        let keys = self.keys.read();
        let key = keys.sealing()?;
        let expires = now + OWN_TOKEN_FOR;
        Some(
            BlockToken {
                target,
                access: Access::Read,
                max_length: length,
                expires,
                caller: caller.to_owned(),
            }
            .seal(key),
        )
    }
}
