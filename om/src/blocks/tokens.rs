//! Signs block tokens with the SCM's keys.

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use scm_api::token::{Access, BlockToken, Target, TokenKey, TokenKeys};
use types::{BlockId, Millis, SteadyTime, Timestamp};

use super::{SCM_TIMEOUT, ScmHandle};

#[derive(Clone)]
pub(crate) struct Tokens(Arc<Inner>);

struct Inner {
    scm_handle: ScmHandle,
    keys: Mutex<Keys>,
    fetching: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Keys {
    keys: TokenKeys,
    fetched: SteadyTime,
    is_fetching: bool,
}

/// Key refresh interval. Once a minute is enough: the SCM rotates the signing key once a day, and
/// tokens signed with the previous key stay valid for hours.
const FRESH: Millis = Millis(60_000);

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tokens")
    }
}

/// Signing key and timestamp shared by all tokens in a reply.
#[derive(Debug)]
pub(crate) struct Sealer {
    key: TokenKey,
    now: Timestamp,
}

impl Sealer {
    pub(crate) fn seal(
        &self,
        block: BlockId,
        access: Access,
        max_length: u64,
        lifetime: Millis,
        caller: &str,
    ) -> Bytes {
        let expires = self.now + lifetime;
        BlockToken {
            target: Target::Block(block),
            access,
            max_length,
            expires,
            caller: caller.to_owned(),
        }
        .seal(&self.key)
    }
}

impl Tokens {
    pub(crate) fn new(scm_handle: ScmHandle) -> Self {
        Self(Arc::new(Inner {
            scm_handle,
            keys: Mutex::default(),
            fetching: tokio::sync::Mutex::default(),
        }))
    }

    /// Returns a token signer. Waits for the SCM only if no key is cached yet.
    pub(crate) async fn sealer(&self, deadline: Instant) -> Result<Sealer, String> {
        if let Some(sealer) = self.sealer_now() {
            return Ok(sealer);
        }
        let _one_at_a_time = self.0.fetching.lock().await;
        if let Some(sealer) = self.sealer_now() {
            return Ok(sealer);
        }
        self.fetch(deadline).await?;
        self.sealer_now().ok_or_else(|| "the SCM has no key for signing block tokens".to_owned())
    }

    fn sealer_now(&self) -> Option<Sealer> {
        let clock = &self.0.scm_handle.clock;
        let mut keys = self.0.keys.lock();
        let sealer =
            keys.keys.sealing().map(|key| Sealer { key: key.clone(), now: clock.now() })?;
        if clock.steady().since(keys.fetched) >= FRESH && !keys.is_fetching {
            keys.is_fetching = true;
            let tokens = self.clone();
            self.0.scm_handle.shutdown.spawn_until(async move {
                if let Err(error) = tokens.fetch(Instant::now() + SCM_TIMEOUT).await {
                    tracing::warn!(%error, "cannot fetch token keys from the SCM, will retry");
                }
                tokens.0.keys.lock().is_fetching = false;
            });
        }
        Some(sealer)
    }

    async fn fetch(&self, deadline: Instant) -> Result<(), String> {
        let fetched = self.0.scm_handle.scm.token_keys(self.0.scm_handle.call(deadline), ()).await;
        let fetched =
            fetched.map_err(|error| format!("cannot get token keys from the SCM: {error}"))?;
        let mut keys = self.0.keys.lock();
        keys.keys = fetched;
        keys.fetched = self.0.scm_handle.clock.steady();
        Ok(())
    }
}
