//! Routes calls to the current leader of a replicated service.
//!
//! All attempts of one call carry the same request id, and services apply a request id only once. A
//! call with an unknown outcome can therefore be retried on another member. A call ends in one of
//! these ways:
//! - The service replied. Its reply is the result of the call.
//! - The call was refused, so a retry would not help.
//! - Every member in turn reported that the service is unavailable.
//! - The deadline passed. The outcome is unknown if any attempt may have reached a service;
//!   otherwise, the call was not applied.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use runtime::{Entropy, SystemEntropy};
use types::Endpoint;

use crate::pool::jittered;
use crate::{CallContext, CallFault, Caller, Connect, MethodId, NotApplied, Reply};

/// Timeout for the first attempt. It is longer than any healthy call takes, but short enough to
/// fail over quickly from an unresponsive leader. Later attempts of the same call get more time, so
/// that slow operations can still finish.
const FIRST_TRY: Duration = Duration::from_secs(2);

/// A call with an unknown outcome is retried only within this window, measured from the start of
/// the call. Services cache replies for a limited time, and would execute the request again if a
/// retry came later.
pub const RETRY_WITHIN: Duration = Duration::from_secs(8);

/// Initial backoff after all members were tried without success. It doubles with each round, up to
/// [`MAX_PAUSE`], because an election takes a few hundred milliseconds.
const PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// How long a call avoids a member that failed to respond. Followers keep redirecting to an
/// unresponsive leader until they elect a new one, so during this time the call ignores such hints
/// and retries the other members.
const AVOIDED_FOR: Duration = Duration::from_secs(1);

/// [`Caller`] for a replicated service. It follows a leader hint only if the hint names a
/// configured member, so that a peer cannot redirect calls elsewhere.
pub struct LeaderCaller {
    members: Vec<(Endpoint, Arc<dyn Caller>)>,
    /// Index of the member that most recently responded.
    leader: AtomicUsize,
    entropy: Arc<dyn Entropy>,
}

impl LeaderCaller {
    pub fn new(connect: &dyn Connect, members: &[Endpoint]) -> Self {
        Self::with_entropy(connect, members, Arc::new(SystemEntropy))
    }

    /// Creates a caller with the given random source, for simulations.
    pub fn with_entropy(
        connect: &dyn Connect,
        members: &[Endpoint],
        entropy: Arc<dyn Entropy>,
    ) -> Self {
        let members =
            members.iter().map(|endpoint| (endpoint.clone(), connect.caller(endpoint))).collect();
        Self { members, leader: AtomicUsize::new(0), entropy }
    }

    fn position(&self, endpoint: &Endpoint) -> Option<usize> {
        self.members.iter().position(|(member, _)| member == endpoint)
    }
}

/// Index of the member that last failed to respond, and the time of that failure.
#[derive(Default)]
struct Unanswered(Option<(usize, Instant)>);

impl Unanswered {
    fn note(&mut self, member: usize, outcome: &Result<Reply, CallFault>) {
        if let Err(CallFault::Unknown(_) | CallFault::NotApplied(NotApplied::Unreachable(_))) =
            outcome
        {
            self.0 = Some((member, Instant::now()));
        }
    }

    fn is_avoided(&self, member: usize) -> bool {
        self.0.is_some_and(|(silent, at)| silent == member && at.elapsed() < AVOIDED_FOR)
    }

    /// Returns the member to try after `at`.
    fn next(&self, at: usize, members: usize) -> usize {
        let others = (1..members).map(|step| (at + step) % members);
        others
            .clone()
            .find(|member| !self.is_avoided(*member))
            .or_else(|| others.clone().next())
            .unwrap_or(at)
    }
}

/// Retry state for a single call.
struct RetryState {
    members: usize,
    tries: u32,
    /// Number of consecutive members that were unavailable.
    unavailable: usize,
    /// Number of consecutive unsuccessful attempts. The call backs off once every member has been
    /// tried.
    fruitless: usize,
    rounds: u32,
    /// Set once any attempt ends with an unknown outcome, and holds the reason. From then on, the
    /// call may have been applied regardless of what later attempts return.
    maybe_applied: Option<String>,
    last: NotApplied,
}

/// Next step after an attempt.
#[derive(Debug, PartialEq, Eq)]
enum Next {
    /// The call ends with this outcome.
    End(Result<Reply, CallFault>),
    /// Try this member, which may be the leader.
    Follow(Endpoint),
    /// Try the next member.
    Rotate,
}

impl RetryState {
    fn new(members: usize) -> Self {
        let last = NotApplied::Unreachable("the service has no members".to_owned());
        Self {
            members,
            tries: 0,
            unavailable: 0,
            fruitless: 0,
            rounds: 0,
            maybe_applied: None,
            last,
        }
    }

    fn try_timeout(&self) -> Duration {
        FIRST_TRY.saturating_mul(1 << self.tries.min(10))
    }

    fn after(&mut self, outcome: Result<Reply, CallFault>) -> Next {
        let why = match outcome {
            Ok(reply) => return Next::End(Ok(reply)),
            Err(CallFault::Unknown(why)) => {
                self.tries += 1;
                self.unavailable = 0;
                self.fruitless += 1;
                self.maybe_applied.get_or_insert(why);
                return Next::Rotate;
            }
            Err(CallFault::NotApplied(why)) => why,
        };
        self.fruitless += 1;
        self.last = why.clone();
        match why {
            NotApplied::Refused(_) => return Next::End(Err(self.outcome())),
            NotApplied::Unavailable(_) => {
                self.unavailable += 1;
                if self.unavailable >= self.members {
                    return Next::End(Err(self.outcome()));
                }
            }
            NotApplied::NotLeader(Some(leader)) => {
                self.unavailable = 0;
                return Next::Follow(leader);
            }
            NotApplied::NotLeader(None)
            | NotApplied::Busy
            | NotApplied::Unreachable(_)
            | NotApplied::TooLate => {
                self.unavailable = 0;
            }
        }
        Next::Rotate
    }

    /// Returns the backoff before the next attempt. Returns `None` if this round has not tried
    /// every member yet.
    fn pause(&mut self) -> Option<Duration> {
        if self.fruitless < self.members.max(1) {
            return None;
        }
        self.fruitless = 0;
        self.rounds += 1;
        Some(PAUSE.saturating_mul(1 << self.rounds.min(10)).min(MAX_PAUSE))
    }

    fn outcome(&self) -> CallFault {
        match &self.maybe_applied {
            Some(why) => CallFault::Unknown(why.clone()),
            None => CallFault::NotApplied(self.last.clone()),
        }
    }
}

#[async_trait]
impl Caller for LeaderCaller {
    async fn call(
        &self,
        method: MethodId,
        mut cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        let retry_until = Instant::now() + RETRY_WITHIN;
        let mut state = RetryState::new(self.members.len());
        let mut unanswered = Unanswered::default();
        let mut at = self.leader.load(Ordering::Relaxed);
        while let Some((_, caller)) = self.members.get(at) {
            if cx.is_over() {
                break;
            }
            let deadline = cx.deadline.min(Instant::now() + state.try_timeout());
            let outcome =
                caller.call(method, CallContext { deadline, ..cx.clone() }, request.clone()).await;
            unanswered.note(at, &outcome);
            let elsewhere = unanswered.next(at, self.members.len());
            at = match state.after(outcome) {
                Next::End(outcome) => {
                    self.leader.store(at, Ordering::Relaxed);
                    return outcome;
                }
                Next::Follow(leader) => self
                    .position(&leader)
                    .filter(|leader| !unanswered.is_avoided(*leader))
                    .unwrap_or(elsewhere),
                Next::Rotate => elsewhere,
            };
            if state.maybe_applied.is_some() {
                cx.deadline = cx.deadline.min(retry_until);
            }
            if let Some(pause) = state.pause() {
                let pause = jittered(pause, &*self.entropy);
                if pause >= cx.remaining() {
                    break;
                }
                tokio::time::sleep(pause).await;
            }
        }
        Err(state.outcome())
    }
}

impl fmt::Debug for LeaderCaller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members: Vec<_> = self.members.iter().map(|(endpoint, _)| endpoint).collect();
        f.debug_struct("LeaderCaller").field("members", &members).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn not_applied(why: NotApplied) -> Result<Reply, CallFault> {
        Err(CallFault::NotApplied(why))
    }

    fn unavailable() -> Result<Reply, CallFault> {
        not_applied(NotApplied::Unavailable("safe mode".to_owned()))
    }

    #[test]
    fn a_service_is_unavailable_once_every_member_says_so() {
        let mut state = RetryState::new(3);
        assert_eq!(state.after(unavailable()), Next::Rotate);
        assert_eq!(state.after(unavailable()), Next::Rotate);
        assert_eq!(state.after(unavailable()), Next::End(unavailable()));
    }

    #[test]
    fn an_attempt_that_may_have_been_applied_is_not_forgotten() {
        let mut state = RetryState::new(3);
        assert_eq!(state.after(Err(CallFault::Unknown("cut".to_owned()))), Next::Rotate);
        assert_eq!(state.after(not_applied(NotApplied::Busy)), Next::Rotate);
        let refused = state.after(not_applied(NotApplied::Refused("no such method".to_owned())));
        assert_eq!(refused, Next::End(Err(CallFault::Unknown("cut".to_owned()))));
    }

    #[test]
    fn members_that_point_at_each_other_do_not_make_a_busy_loop() {
        let mut state = RetryState::new(2);
        let mut pauses = Vec::new();
        for hop in 0..20 {
            let leader = Endpoint(format!("om{}", hop % 2));
            assert_eq!(
                state.after(not_applied(NotApplied::NotLeader(Some(leader.clone())))),
                Next::Follow(leader)
            );
            pauses.extend(state.pause());
        }
        assert_eq!(pauses.len(), 10);
        assert!(pauses.is_sorted() && pauses.last() == Some(&MAX_PAUSE));
    }

    #[test]
    fn each_timeout_gives_the_next_attempt_more_time() {
        let mut state = RetryState::new(3);
        assert_eq!(state.try_timeout(), FIRST_TRY);
        state.after(Err(CallFault::Unknown("slow".to_owned())));
        assert_eq!(state.try_timeout(), 2 * FIRST_TRY);
        state.after(not_applied(NotApplied::NotLeader(None)));
        assert_eq!(state.try_timeout(), 2 * FIRST_TRY);
    }
}
