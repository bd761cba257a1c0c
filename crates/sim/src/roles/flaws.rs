//! Planted bugs of a whole cluster. Nothing here has an effect unless its bug is planted.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use datanode_api::{ByteStream, CopyRecord, ExportKind};
use futures_util::{StreamExt, TryStreamExt, stream};
use om_api::{DeleteKey, KeyPage, LookupKey};
use parking_lot::Mutex;
use rpc::{CallContext, CallFault, Caller, Connect, LeaderCaller, MethodId, PeerRole, Reply};
use scm_api::{DeleteBlocks, Scm, ScmClient};
use types::Endpoint;

use super::{context, live_blocks};
use crate::network::Network;
use crate::os;
use crate::planted::Bug;

const DELETE_BLOCKS: MethodId = MethodId { service: 2, method: 6 };
const LOOKUP_KEY: MethodId = MethodId { service: OM, method: 24 };
const DELETE_KEY: MethodId = MethodId { service: OM, method: 25 };
const LIST_KEYS: MethodId = MethodId { service: OM, method: 28 };
const OM: u8 = 1;

/// Caller that implements [`Bug::CachedLookup`], [`Bug::SkippedKey`] and [`Bug::RepeatedDelete`].
/// Only the clients can detect these bugs, because all replicas stay identical.
pub(super) struct OmCaller {
    leader: LeaderCaller,
    /// Last reply for each register.
    lookups: Mutex<BTreeMap<String, Bytes>>,
}

impl OmCaller {
    pub(super) fn new(leader: LeaderCaller) -> Self {
        Self { leader, lookups: Mutex::default() }
    }

    fn with_cache(&self, request: &[u8], reply: Bytes) -> Bytes {
        let lookup = tables::decode::<LookupKey>(request, "a lookup").ok();
        let key = lookup.map(|lookup| lookup.key.as_str().to_owned());
        let Some(key) = key.filter(|key| key.starts_with("register-")) else { return reply };
        let cached = self.lookups.lock().insert(key, reply.clone());
        cached.filter(|_| os::below(10) == 0).unwrap_or(reply)
    }
}

fn without_last_key(reply: Bytes) -> Bytes {
    let Ok(mut page) = tables::decode::<KeyPage>(&reply, "a page") else { return reply };
    if page.next.is_some() {
        page.entries.pop();
    }
    tables::encode(&page).into()
}

fn is_versioned(request: &[u8]) -> bool {
    let delete = tables::decode::<DeleteKey>(request, "a delete");
    delete.is_ok_and(|delete| delete.bucket.name().as_str() == "versioned")
}

#[async_trait]
impl Caller for OmCaller {
    async fn call(
        &self,
        method: MethodId,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        if method == DELETE_KEY && Bug::RepeatedDelete.is_planted() && is_versioned(&request) {
            self.leader.call(method, context(), request.clone()).await?;
        }
        Ok(match self.leader.call(method, cx, request.clone()).await? {
            Reply::Done(reply) if method == LOOKUP_KEY && Bug::CachedLookup.is_planted() => {
                Reply::Done(self.with_cache(&request, reply))
            }
            Reply::Done(reply) if method == LIST_KEYS && Bug::SkippedKey.is_planted() => {
                Reply::Done(without_last_key(reply))
            }
            reply => reply,
        })
    }
}

/// Caller that implements [`Bug::ForgottenDeletion`].
pub(super) struct ScmCaller(pub(super) LeaderCaller);

#[async_trait]
impl Caller for ScmCaller {
    async fn call(
        &self,
        method: MethodId,
        cx: CallContext,
        request: Bytes,
    ) -> Result<Reply, CallFault> {
        if method == DELETE_BLOCKS && Bug::ForgottenDeletion.is_planted() {
            return Ok(Reply::Done(tables::encode(&()).into()));
        }
        self.0.call(method, cx, request).await
    }
}

/// Implements [`Bug::AbandonedJoin`]: a process that starts with a member id gets no connections
/// for forming the group.
pub(super) fn formation_connector(dir: &Path, connector: Arc<dyn Connect>) -> Arc<dyn Connect> {
    if Bug::AbandonedJoin.is_planted() && dir.join("member").exists() {
        return Network::default().connect(&Endpoint(String::new()), PeerRole::Om);
    }
    connector
}

/// Implements [`Bug::FreedSharedBlock`].
pub(super) async fn free_shared_blocks(machine: Arc<om::OmMachine>, scm: Arc<ScmClient>) {
    let mut before = BTreeSet::new();
    while Bug::FreedSharedBlock.is_planted() {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let Ok(live) = machine.read(|tables, _| live_blocks(tables)) else { return };
        let shared = live.into_iter().filter(|(_, references)| *references > 1);
        let shared: BTreeSet<_> = shared.map(|(block, _)| block).collect();
        let blocks: Vec<_> = before.difference(&shared).copied().collect();
        if !blocks.is_empty() {
            let _ = scm.delete_blocks(context(), DeleteBlocks { blocks }).await;
        }
        before = shared;
    }
}

/// Implements [`Bug::StaleRepair`].
pub(super) async fn stale_copy(copy: ByteStream, kind: ExportKind) -> io::Result<ByteStream> {
    if !Bug::StaleRepair.is_planted() {
        return Ok(copy);
    }
    let mut rest: BytesMut = copy.try_collect().await?;
    let mut records = Vec::new();
    while let Some(mut record) = CopyRecord::take(&mut rest).map_err(io::Error::other)? {
        let mut data = Bytes::new();
        match &mut record {
            CopyRecord::Block { length, .. } if kind == ExportKind::Copy => {
                data = rest.split_to(*length as usize).freeze();
            }
            CopyRecord::End { blocks } if *blocks > 0 => {
                *blocks -= 1;
                records.pop();
            }
            _ => {}
        }
        records.push(Ok(Bytes::from([record.to_bytes(), data].concat())));
    }
    Ok(stream::iter(records).boxed())
}
