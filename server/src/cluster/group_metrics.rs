//! OM and SCM Raft group metrics, for dashboards and alerts.
//!
//! Each member reports its own view. Alerts use the leader's view, because a former leader keeps
//! reporting stale values.

use std::time::Duration;

use raft_node::Group;

const EVERY: Duration = Duration::from_secs(2);

/// Updates the metrics until canceled. `name` is the role that the group replicates, and
/// `configured` is the configured member count.
pub(crate) async fn watch(name: &'static str, group: Group, configured: usize) {
    let set =
        |metric: &'static str, value: f64| metrics::gauge!(metric, "group" => name).set(value);
    let flag = |is_set: bool| f64::from(u8::from(is_set));
    loop {
        let status = group.status();
        let voters = status.members.iter().filter(|member| member.voter).count();
        set("raft_is_leader", flag(group.is_leader()));
        set("raft_has_leader", flag(status.leader.is_some()));
        set("raft_members_without_vote", configured.saturating_sub(voters) as f64);
        set("raft_member_has_problem", flag(status.problem.is_some()));
        tokio::time::sleep(EVERY).await;
    }
}
