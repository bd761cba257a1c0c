//! Status of each member of a replicated role.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use om_api::Om;
use rpc::CallContext;
use scm_api::Scm;
use serde_json::{Value, json};
use types::{Endpoint, RaftRole, RaftStatus};

use super::view;

/// Clients pinned to individual members, rather than following the leader.
pub(crate) struct MemberClients<S: ?Sized>(pub(crate) Vec<(Endpoint, Arc<S>)>);

/// Per-member timeout. A healthy member responds within milliseconds, or within a second if it has
/// to hash its rows first.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);

/// Status of each member in the configured order, or the error if the member did not respond.
pub(super) type Views = Vec<(Endpoint, Result<RaftStatus, String>)>;

impl<S: ?Sized> MemberClients<S> {
    async fn ask<F, E>(&self, question: impl Fn(Arc<S>) -> F) -> Views
    where
        F: Future<Output = Result<RaftStatus, E>>,
        E: std::fmt::Display,
    {
        join_all(self.0.iter().map(|(endpoint, member)| {
            let answer = question(Arc::clone(member));
            async move { (endpoint.clone(), answer.await.map_err(|error| error.to_string())) }
        }))
        .await
    }
}

pub(super) async fn of_om(
    members: &MemberClients<dyn Om>,
    cx: impl Fn(Duration) -> CallContext,
) -> Views {
    members
        .ask(|member| {
            let cx = cx(MEMBER_TIMEOUT);
            async move { member.roles(cx, ()).await }
        })
        .await
}

pub(super) async fn of_scm(
    members: &MemberClients<dyn Scm>,
    cx: impl Fn(Duration) -> CallContext,
) -> Views {
    members
        .ask(|member| {
            let cx = cx(MEMBER_TIMEOUT);
            async move { member.roles(cx, ()).await }
        })
        .await
}

/// Returns the leader's view of the group, or any member's view if there is no leader.
pub(super) fn best(views: &Views) -> Option<&RaftStatus> {
    let answers = || views.iter().filter_map(|(_, view)| view.as_ref().ok());
    answers()
        .filter(|view| view.role == RaftRole::Leader)
        .max_by_key(|view| view.term)
        .or_else(|| answers().next())
}

/// Converts the group status selected by [`best`] to JSON, adding each responding member's
/// progress.
pub(super) fn show(views: &Views) -> Option<Value> {
    let mut group = view::raft(best(views)?);
    group["views"] =
        views.iter().filter_map(|(_, view)| view.as_ref().ok()).map(view::member).collect();
    group["silent"] =
        silent(views).map(|(endpoint, why)| json!({"endpoint": endpoint.0, "why": why})).collect();
    Some(group)
}

/// Describes the configured members that are not voters, for example because they are still
/// joining. Returns `None` if all members are voters.
///
/// A member that has lost its disk responds with a new id. A voter therefore counts only if the
/// member at its endpoint reports the voter's id.
pub(super) fn without_vote(role: &str, views: &Views) -> Option<String> {
    let group = best(views)?;
    let votes = |endpoint: &Endpoint, view: &Result<RaftStatus, String>| {
        let is_same = |id| view.as_ref().map_or(true, |view| view.me == id);
        let at_endpoint = group.members.iter().filter(|member| member.endpoint == *endpoint);
        at_endpoint
            .filter(|member| member.role != RaftRole::Learner)
            .any(|member| is_same(member.id))
    };
    let missing: Vec<&str> = views
        .iter()
        .filter(|(endpoint, view)| !votes(endpoint, view))
        .map(|(endpoint, _)| endpoint.0.as_str())
        .collect();
    if missing.is_empty() {
        return None;
    }
    let (voting, missing) = (views.len() - missing.len(), missing.join(", "));
    Some(format!(
        "only {voting} of {} {role}s are voters: {missing} has not finished joining the group",
        views.len()
    ))
}

pub(super) fn silent(views: &Views) -> impl Iterator<Item = (&Endpoint, &String)> {
    views.iter().filter_map(|(endpoint, view)| view.as_ref().err().map(|why| (endpoint, why)))
}

/// Returns the reported problems that prevent members from participating in the group.
pub(super) fn problems(views: &Views) -> impl Iterator<Item = (&Endpoint, &String)> {
    views
        .iter()
        .filter_map(|(endpoint, view)| Some((endpoint, view.as_ref().ok()?.problem.as_ref()?)))
}

#[cfg(test)]
mod tests {
    use types::{MemberId, RaftMember};

    use super::*;

    fn at(member: u64) -> Endpoint {
        Endpoint(format!("om{member}:1"))
    }

    /// Builds membership replies from `(endpoint number, member id)` pairs, where a `None` id
    /// stands for an unresponsive member. Every reply reports `members` as the group's membership.
    fn views(answers: &[(u64, Option<u64>)], members: &[(u64, u64, RaftRole)]) -> Views {
        let member = |(at_member, id, role): &(u64, u64, RaftRole)| RaftMember {
            id: MemberId(*id),
            endpoint: at(*at_member),
            role: *role,
            matched: None,
        };
        let status = |me: u64| RaftStatus {
            me: MemberId(me),
            role: if me == 1 { RaftRole::Leader } else { RaftRole::Follower },
            term: 4,
            leader: Some(MemberId(1)),
            members: members.iter().map(member).collect(),
            last_log: 9,
            applied: 9,
            durable: 9,
            purged: 0,
            state_digest: None,
            problem: None,
        };
        answers
            .iter()
            .map(|(member, id)| (at(*member), id.map(status).ok_or_else(|| "no answer".to_owned())))
            .collect()
    }

    #[test]
    fn members_without_a_vote_are_named() {
        use RaftRole::{Follower, Leader, Learner};
        let all_answer = [(1, Some(1)), (2, Some(2)), (3, Some(3))];
        let all_vote = [(1, 1, Leader), (2, 2, Follower), (3, 3, Follower)];
        assert_eq!(without_vote("OM", &views(&all_answer, &all_vote)), None);
        let silent = [(1, Some(1)), (2, Some(2)), (3, None)];
        assert_eq!(
            without_vote("OM", &views(&silent, &all_vote)),
            None,
            "a member that is down keeps its vote"
        );

        let expected =
            Some("only 2 of 3 OMs are voters: om3:1 has not finished joining the group".to_owned());
        let learner = [(1, 1, Leader), (2, 2, Follower), (3, 70, Learner)];
        let replaced = [(1, Some(1)), (2, Some(2)), (3, Some(70))];
        assert_eq!(without_vote("OM", &views(&replaced, &learner)), expected);
        assert_eq!(without_vote("OM", &views(&silent, &learner)), expected);
        assert_eq!(without_vote("OM", &views(&silent, &all_vote[..2])), expected);
        assert_eq!(
            without_vote("OM", &views(&replaced, &all_vote)),
            expected,
            "the id that votes has lost its disk"
        );
        assert_eq!(without_vote("OM", &Vec::new()), None);
    }
}
