//! Administrative calls: status queries and manual interventions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use om_api as api;
use om_core::{pending, tables};
use raft_node::{MembershipError, ProposeError};
use rpc::{CallContext, CallError, Never};
use types::RaftStatus;

use super::OmService;
use super::calls::ReadError;
use crate::blocks::NoBlocks;

/// Maximum number of rows to count for an overview, to bound its latency.
const MAX_COUNTED: usize = 10_000;

/// Maximum time that the status overview waits for the SCM.
const SCM_TIMEOUT: Duration = Duration::from_secs(2);

/// Digests of the whole state, for comparing members. They are computed only while the namespace is
/// small.
#[derive(Debug, Default)]
pub(super) struct Digests {
    rows: Arc<AtomicU64>,
}

/// Maximum number of rows to hash, which takes about a second.
const MAX_HASHED: u64 = 500_000;

impl OmService {
    pub(super) async fn overview(
        &self,
        cx: CallContext,
        (): (),
    ) -> Result<api::OmOverview, CallError<Never>> {
        let (buckets, deleted_pending, open_keys) = self
            .log
            .read(cx.deadline, |rows| {
                Ok::<_, ReadError<Never>>((
                    pending::count(rows, tables::BUCKETS, MAX_COUNTED)?,
                    pending::count(rows, tables::DELETED, MAX_COUNTED)?,
                    pending::count(rows, tables::OPEN_KEYS, MAX_COUNTED)?,
                ))
            })
            .await?;
        let scm_deadline = cx.deadline.min(Instant::now() + SCM_TIMEOUT);
        let blocks = self.pool.check(self.config.replication, scm_deadline).await;
        let is_storage_full = blocks == Err(NoBlocks::StorageFull);
        let cannot_write_because = match blocks {
            Err(why) => Some(why.to_string()),
            Ok(()) => self.tokens.sealer(scm_deadline).await.err(),
        };
        let background =
            self.background.status().into_iter().map(|(name, status)| api::BackgroundStatus {
                name: name.to_owned(),
                passes: status.passes,
                failures: status.failures,
                last_error: status.last_error,
            });
        let (failed_reads, unreadable) = self.failed_reads.lock().recent();
        Ok(api::OmOverview {
            buckets,
            deleted_pending,
            open_keys,
            background: background.collect(),
            can_write: cannot_write_because.is_none(),
            cannot_write_because,
            pending_config: self.pending_config.lock().clone(),
            is_storage_full,
            failed_reads,
            unreadable,
            clock_jump: self.clock.long_jump(),
        })
    }

    /// Replaces the list of configured items that this member could not create. The status overview
    /// shows them while this member is the leader.
    pub fn set_pending_config(&self, pending_config: Vec<String>) {
        *self.pending_config.lock() = pending_config;
    }

    pub(super) async fn roles(
        &self,
        cx: CallContext,
        (): (),
    ) -> Result<RaftStatus, CallError<Never>> {
        let digest = self.digest(cx.deadline).await;
        Ok(self.log.group().status().to_raft_status(digest))
    }

    /// Returns a digest of the state, or `None` if this would take too long.
    async fn digest(&self, deadline: Instant) -> Option<String> {
        if self.digests.rows.load(Ordering::Relaxed) > MAX_HASHED {
            return None;
        }
        let (machine, rows) = (Arc::clone(self.log.machine()), Arc::clone(&self.digests.rows));
        let hashing = tokio::task::spawn_blocking(move || {
            let digest = machine.digest();
            if let Ok(digest) = &digest {
                rows.store(digest.rows, Ordering::Relaxed);
            }
            digest
        });
        match tokio::time::timeout_at(deadline.into(), hashing).await {
            Ok(Ok(Ok(digest))) => Some(digest.to_string()),
            Ok(Ok(Err(fault))) => {
                tracing::error!(%fault, "cannot compute the namespace digest");
                None
            }
            Ok(Err(_)) | Err(_) => None,
        }
    }

    pub(super) async fn confirm_clock(
        &self,
        cx: CallContext,
        (): (),
    ) -> Result<(), CallError<Never>> {
        // Check that this member is the leader, because only the leader's clock needs to be
        // confirmed.
        self.log.read(cx.deadline, |_| Ok::<_, ReadError<Never>>(())).await?;
        self.clock.confirm();
        // Record the confirmed time, so that the next leader starts from it too.
        let record = om_core::RecordTime { recorded: self.clock.to_record() };
        let recorded = self.log.propose(None, record, cx.deadline).await;
        recorded.map_err(|error| error.map_rejection(|never| match never {}))?;
        tracing::info!("an administrator accepted the leader's current time as correct");
        Ok(())
    }

    pub(super) async fn transfer_leadership(
        &self,
        cx: CallContext,
        request: api::TransferLeadership,
    ) -> Result<(), CallError<api::TransferRejected>> {
        let group = self.log.group();
        let to = request
            .to
            .or_else(|| group.successor())
            .ok_or(CallError::Rejected(api::TransferRejected::NotAVoter))?;
        group.transfer_leadership(to, cx.deadline).await.map_err(|error| match error {
            MembershipError::NoSuchMember(_) => {
                CallError::Rejected(api::TransferRejected::NotAVoter)
            }
            // The transfer was requested, but did not complete in time.
            MembershipError::Propose(ProposeError::TooLate) => {
                CallError::Unknown("the other member did not become the leader in time".to_owned())
            }
            MembershipError::Propose(error) => error.into(),
            other => CallError::unavailable(other),
        })
    }
}
