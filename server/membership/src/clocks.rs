//! Cluster time, which is derived from the clocks of several members.
//!
//! Signatures, tokens, object locks and lifecycle rules compare timestamps from different machines.
//! To tolerate a single wrong clock, each process polls the clocks of the OM and SCM members that
//! it is allowed to call, and takes the median of those clocks and its own. Between polls, it
//! extrapolates the remote clocks with its monotonic clock, so wall clock jumps have no effect. A
//! process keeps using its own clock unless a majority disagrees with it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rpc::{CallContext, CallError, Connect, Never};
use runtime::{Clock, Entropy, Shutdown};
use tracing::{info, warn};
use types::{Endpoint, Millis, RequestId, SteadyTime, Timestamp};

/// Tolerated clock skew in milliseconds. Clocks synchronized with NTP differ by a few milliseconds.
const TOLERANCE_MS: i64 = 1_000;
const READ_EVERY: Duration = Duration::from_secs(2);
/// Response timeout. The timestamp in a slower response would be too inaccurate.
const MAX_LATENCY: Duration = Duration::from_millis(500);
/// Clock samples older than this are ignored.
const FRESH: Millis = Millis(10_000);

rpc::service! {
    /// Lets processes compare their clocks.
    pub trait Clocks = 4, client ClocksClient, server ClocksServer {
        /// Returns the machine's own clock, not the agreed time.
        1 read(()) -> Timestamp, rejects Never, from [Om, Scm, Datanode, Gateway];
    }
}

/// Clock that follows the majority of the cluster's clocks.
pub struct ClusterClock {
    own: Arc<dyn Clock>,
    others: Mutex<BTreeMap<Endpoint, Other>>,
    is_reported_wrong: AtomicBool,
}

struct Other {
    role: &'static str,
    /// The member's clock offset: its wall-clock time minus the local monotonic time.
    origin: i64,
    read: SteadyTime,
}

/// Member whose clock differs from the agreed time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongClock {
    pub member: String,
    pub ahead_ms: i64,
}

impl fmt::Display for WrongClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the clock of {} is {}", self.member, describe(self.ahead_ms))
    }
}

/// Formats a difference such as "5.0 s ahead".
pub fn describe(ahead_ms: i64) -> String {
    let seconds = ahead_ms.unsigned_abs() as f64 / 1000.0;
    format!("{seconds:.1} s {}", if ahead_ms < 0 { "behind" } else { "ahead" })
}

impl fmt::Debug for ClusterClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterClock").field("own", &self.own).finish_non_exhaustive()
    }
}

fn milliseconds(time: Timestamp) -> i64 {
    i64::try_from(time.0).unwrap_or(i64::MAX)
}

/// Returns the median of all clocks. With an even number of clocks, returns this process's own
/// time, clamped to the range between the two middle clocks.
fn agree(own: i64, others: impl IntoIterator<Item = i64>) -> i64 {
    let mut all: Vec<i64> = others.into_iter().chain([own]).collect();
    all.sort_unstable();
    let (low, high) = (all[(all.len() - 1) / 2], all[all.len() / 2]);
    let agreed = own.clamp(low, high);
    // Ignore small differences, which are measurement noise. Following them would make the time
    // jump back and forth.
    if own.abs_diff(agreed) <= TOLERANCE_MS.unsigned_abs() { own } else { agreed }
}

impl ClusterClock {
    pub fn new(own: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { own, others: Mutex::default(), is_reported_wrong: AtomicBool::new(false) })
    }

    /// Polls the given members' clocks until shutdown.
    pub fn compare(
        self: &Arc<Self>,
        role: &'static str,
        members: Vec<Endpoint>,
        connect: &dyn Connect,
        entropy: &Arc<dyn Entropy>,
        shutdown: &Shutdown,
    ) {
        for member in members {
            let (clock, entropy) = (Arc::clone(self), Arc::clone(entropy));
            let client = ClocksClient(connect.caller(&member));
            shutdown.spawn_until(async move {
                loop {
                    clock.read(role, &member, &client, entropy.as_ref()).await;
                    clock.report();
                    tokio::time::sleep(READ_EVERY).await;
                }
            });
        }
    }

    async fn read(
        &self,
        role: &'static str,
        member: &Endpoint,
        client: &dyn Clocks,
        entropy: &dyn Entropy,
    ) {
        let asked = self.steady();
        let cx = CallContext::local(RequestId::from_u128(entropy.u128()), MAX_LATENCY);
        // Unreachable members are reported elsewhere.
        let Ok(time) = client.read(cx, ()).await else { return };
        let answered = self.steady();
        let at = asked.0.midpoint(answered.0);
        let origin = milliseconds(time).saturating_sub_unsigned(at);
        self.others.lock().insert(member.clone(), Other { role, origin, read: answered });
    }

    fn report(&self) {
        let ahead_ms = self.ahead_ms();
        metrics::gauge!("clock_offset_seconds").set(ahead_ms as f64 / 1000.0);
        let is_wrong = ahead_ms != 0;
        let was_wrong = self.is_reported_wrong.swap(is_wrong, Ordering::Relaxed);
        if is_wrong && !was_wrong {
            warn!(
                ahead_ms,
                "the local clock is skewed; falling back to the time reported by the other \
                 members"
            );
        } else if !is_wrong && was_wrong {
            info!("the local clock is back in sync");
        }
    }

    /// Returns the current time of each member that responded recently, as `describe` presents it.
    fn others<T>(&self, describe: impl Fn(&Endpoint, &Other, i64) -> T) -> Vec<T> {
        let now = self.steady();
        let others = self.others.lock();
        let fresh = others.iter().filter(|(_, other)| now.since(other.read) < FRESH);
        fresh
            .map(|(at, other)| describe(at, other, other.origin.saturating_add_unsigned(now.0)))
            .collect()
    }

    fn other_times(&self) -> Vec<i64> {
        self.others(|_, _, time| time)
    }

    /// Returns the members with skewed clocks. `me` is the label to use for this process.
    pub fn wrong(&self, me: &str) -> Vec<WrongClock> {
        let own = milliseconds(self.own.now());
        let others = self.others(|at, other, time| (format!("the {} at {at}", other.role), time));
        let agreed = agree(own, others.iter().map(|(_, time)| *time));
        let all = others.into_iter().chain([(me.to_owned(), own)]);
        let differences = all.map(|(member, time)| WrongClock { member, ahead_ms: time - agreed });
        differences.filter(|wrong| wrong.ahead_ms.abs() > TOLERANCE_MS).collect()
    }
}

impl Clock for ClusterClock {
    fn now(&self) -> Timestamp {
        let own = milliseconds(self.own.now());
        let agreed = agree(own, self.other_times());
        Timestamp(u64::try_from(agreed).unwrap_or_default())
    }

    fn steady(&self) -> SteadyTime {
        self.own.steady()
    }

    fn boot(&self) -> u64 {
        self.own.boot()
    }

    fn is_disputed(&self) -> bool {
        let now = milliseconds(self.now());
        self.other_times().iter().any(|time| time.abs_diff(now) > TOLERANCE_MS.unsigned_abs())
    }

    fn ahead_ms(&self) -> i64 {
        let own = milliseconds(self.own.now());
        own - agree(own, self.other_times())
    }
}

#[rpc::async_trait]
impl Clocks for ClusterClock {
    async fn read(&self, _: CallContext, (): ()) -> Result<Timestamp, CallError<Never>> {
        Ok(self.own.now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::{ManualClock, SystemEntropy};

    const HOUR: i64 = 3_600_000;

    #[test]
    fn a_majority_corrects_a_clock_and_a_tie_does_not() {
        let table: [(i64, &[i64], i64); 11] = [
            (49 * HOUR, &[0, 0], 0),
            (-49 * HOUR, &[0, 0], 0),
            (0, &[49 * HOUR, 0], 0),
            (0, &[-49 * HOUR, 49 * HOUR], 0),
            (0, &[], 0),
            (0, &[49 * HOUR], 0),
            (49 * HOUR, &[0], 49 * HOUR),
            // Half of the clocks disagree with the other half.
            (49 * HOUR, &[0, 0, 49 * HOUR], 49 * HOUR),
            (-HOUR, &[0, 0, 49 * HOUR], 0),
            (900, &[0, 0], 900),
            (1_100, &[0, 0], 0),
        ];
        for (own, others, agreed) in table {
            assert_eq!(agree(own, others.iter().copied()), agreed, "{own} {others:?}");
        }
    }

    /// Clock of an in-process test member.
    struct Member(ManualClock);

    #[rpc::async_trait]
    impl Clocks for Member {
        async fn read(&self, _: CallContext, (): ()) -> Result<Timestamp, CallError<Never>> {
            Ok(self.0.now())
        }
    }

    #[tokio::test]
    async fn a_jump_has_no_effect_while_two_other_members_answer() {
        const START: Timestamp = Timestamp(1_790_000_000_000);
        let own = Arc::new(ManualClock::at(START));
        let clock = ClusterClock::new(Arc::clone(&own) as Arc<dyn Clock>);
        for member in ["om2:1", "om3:1"] {
            clock
                .read(
                    "OM",
                    &Endpoint(member.into()),
                    &Member(ManualClock::at(START)),
                    &SystemEntropy,
                )
                .await;
        }
        own.advance(Millis(5_000));
        own.set(START + Millis(300_000));
        assert_eq!(clock.now(), START + Millis(5_000));
        let wrong = WrongClock { member: "this gateway".into(), ahead_ms: 295_000 };
        assert_eq!(wrong.to_string(), "the clock of this gateway is 295.0 s ahead");
        assert_eq!(clock.wrong("this gateway"), [wrong]);
        own.advance(Millis(5_001));
        assert_eq!(clock.now(), START + Millis(305_001), "no other member answered recently");
    }

    #[tokio::test]
    async fn a_jump_is_disputed_if_the_only_other_member_disagrees() {
        const START: Timestamp = Timestamp(1_790_000_000_000);
        let own = Arc::new(ManualClock::at(START));
        let clock = ClusterClock::new(Arc::clone(&own) as Arc<dyn Clock>);
        let other = Member(ManualClock::at(START));
        clock.read("OM", &Endpoint("om2:1".into()), &other, &SystemEntropy).await;
        assert!(!clock.is_disputed());
        own.set(START + Millis(300_000));
        assert!(clock.is_disputed());
    }
}
