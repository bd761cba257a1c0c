//! Heartbeats and the election timer.
//!
//! openraft checks both in a tick, five times per heartbeat interval. Most members are followers
//! that have just heard from their leader, so their ticks would only cost CPU time. Ticks therefore
//! run only while a member hears from no leader, and a leader triggers its heartbeats itself.

use super::Group;

/// Runs the timer that this member's role needs, until the Raft core stops.
pub(super) async fn run(group: Group) {
    let mut leadership = group.leadership();
    loop {
        let now = leadership.borrow_and_update().clone();
        group.0.raft.runtime_config().tick(!now.is_me && now.leader.is_none());
        let changed = tokio::select! {
            changed = leadership.changed() => changed,
            () = group.send_heartbeats(), if now.is_me => return,
            () = group.tick_while_silent(), if !now.is_me && now.leader.is_some() => return,
        };
        if changed.is_err() {
            return;
        }
    }
}

impl Group {
    /// Sends heartbeats until the Raft core stops.
    async fn send_heartbeats(&self) {
        while self.0.raft.trigger().heartbeat().await.is_ok() {
            tokio::time::sleep(self.0.config.timings.heartbeat).await;
        }
    }

    /// Lets the ticks run whenever the leader is silent. Never returns.
    ///
    /// This does not delay an election, because openraft waits at least the minimum election
    /// timeout.
    async fn tick_while_silent(&self) {
        let timings = &self.0.config.timings;
        let silence = timings.election.start;
        loop {
            self.leader_silent(silence).await;
            self.0.raft.runtime_config().tick(true);
            while self.0.contact.last_message().elapsed() >= silence {
                tokio::time::sleep(timings.heartbeat).await;
            }
            self.0.raft.runtime_config().tick(false);
        }
    }
}
