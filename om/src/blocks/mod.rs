//! The OM's view of blocks: a pool of leased blocks, a cache of their locations, the tokens that
//! give access to them, and the policy for objects that need no block.

mod inline;
mod locations;
mod pool;
mod tokens;

pub(crate) use inline::InlinePolicy;
pub(crate) use locations::Locations;
pub(crate) use pool::{BlockPool, LeasedBlock, NoBlocks};
pub(crate) use tokens::Tokens;

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rpc::CallContext;
use runtime::{Clock, Entropy, Shutdown};
use scm_api::Scm;
use types::RequestId;

/// Timeout for calls to the SCM, even if the client would wait longer. The replies are small, so a
/// slower call has probably failed.
const SCM_TIMEOUT: Duration = Duration::from_secs(5);

/// An SCM client, bundled with the context needed to make calls.
#[derive(Clone)]
pub(crate) struct ScmHandle {
    pub(crate) scm: Arc<dyn Scm>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Cancels background requests on shutdown.
    pub(crate) shutdown: Shutdown,
}

impl fmt::Debug for ScmHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScmHandle")
    }
}

impl ScmHandle {
    pub(crate) fn call(&self, deadline: Instant) -> CallContext {
        let mut cx = CallContext::local(RequestId::from_u128(self.entropy.u128()), SCM_TIMEOUT);
        cx.deadline = cx.deadline.min(deadline);
        cx
    }
}
