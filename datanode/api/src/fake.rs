//! Fake datanodes for this package's tests. They keep blocks in memory, and fail as configured.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use rpc::{CallContext, CallError, NotApplied};
use types::{BlockId, BlockLocation, ContainerId, DatanodeId, Endpoint, PipelineId, Replica};

use crate::{
    BlockAccess, BlockChecksums, BlockClient, BlockData, BlockPut, BlockWritten, ByteStream,
    ChunkChecksums, ChunkSummer, ClientConfig, PutBlock, PutContent, PutRejected, ReadBlock,
    ReadChecksums, ReadRejected, WriteBlock, WriteRejected,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behavior {
    Well,
    Away,
    /// Accepts calls and bytes, but never responds.
    Stuck,
    /// Delays put and read responses by this duration.
    Slow(Duration),
    /// Fails in the middle of a write or a read, after this number of bytes.
    BreaksAfter(u64),
    /// Has a damaged byte at this offset of the block. Reads that begin after it succeed.
    DamagedAt(u64),
    /// Hangs after transferring this many bytes, without returning an error.
    SilentAfter(u64),
    /// Ends a read early, without an error. The value is the number of missing bytes.
    ShortBy(u64),
    Rejects(PutRejection),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PutRejection {
    Closed,
    DiskFull,
}

#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) behaviors: BTreeMap<DatanodeId, Behavior>,
    pub(crate) leader: Option<DatanodeId>,
    pub(crate) written: BTreeMap<DatanodeId, Vec<u8>>,
    pub(crate) committed: Option<Vec<u8>>,
    pub(crate) inline_puts: u32,
    pub(crate) calls: Vec<(DatanodeId, &'static str)>,
    /// Request ids of the accepted puts.
    pub(crate) requests: Vec<u128>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Fake(pub(crate) Arc<Mutex<State>>);

impl Fake {
    pub(crate) fn led_by(leader: u64) -> Self {
        let fake = Self::default();
        fake.state().leader = Some(DatanodeId(leader));
        fake
    }

    pub(crate) fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.0.lock().expect("the mutex is not poisoned")
    }

    pub(crate) fn set(&self, datanode: u64, behavior: Behavior) -> &Self {
        self.state().behaviors.insert(DatanodeId(datanode), behavior);
        self
    }

    pub(crate) fn client(&self) -> BlockClient {
        self.client_with(Duration::from_secs(3))
    }

    pub(crate) fn client_with(&self, put_timeout: Duration) -> BlockClient {
        let config = ClientConfig {
            lane_bytes: 256 * 1024,
            lag_timeout: Duration::from_millis(50),
            replay_bytes: 1 << 20,
            put_timeout,
            read_stall: Duration::from_millis(50),
            ..ClientConfig::default()
        };
        BlockClient::new(Arc::new(self.clone()), config)
    }

    fn behavior(&self, at: &Replica, call: &'static str) -> Behavior {
        let mut state = self.state();
        state.calls.push((at.datanode, call));
        state.behaviors.get(&at.datanode).copied().unwrap_or(Behavior::Well)
    }
}

pub(crate) fn location(replicas: u64) -> BlockLocation {
    let replica =
        |id| Replica { datanode: DatanodeId(id), endpoint: Endpoint(format!("dn{id}:1")) };
    BlockLocation {
        block: BlockId { container: ContainerId(1), local: 2 },
        pipeline: PipelineId(3),
        replicas: (1..=replicas).map(replica).collect(),
        length: 64 << 20,
        token: Bytes::from_static(b"token"),
        inline: None,
    }
}

pub(crate) fn content(length: usize) -> Bytes {
    (0..length).map(|i| (i * 31 + i / 65536) as u8).collect()
}

fn away<R>() -> CallError<R> {
    CallError::NotApplied(NotApplied::Unreachable("away".into()))
}

#[async_trait]
impl BlockAccess for Fake {
    async fn write(
        &self,
        at: &Replica,
        _: CallContext,
        _: WriteBlock,
        mut data: ByteStream,
    ) -> Result<BlockWritten, CallError<WriteRejected>> {
        let behavior = self.behavior(at, "write");
        if behavior == Behavior::Away {
            return Err(away());
        }
        let mut summer = ChunkSummer::default();
        let mut bytes = Vec::new();
        loop {
            match behavior {
                Behavior::Stuck => std::future::pending().await,
                Behavior::BreaksAfter(max) if summer.length() >= max => {
                    return Err(CallError::Unknown("broke".into()));
                }
                Behavior::SilentAfter(max) if summer.length() >= max => {
                    std::future::pending().await
                }
                _ => {}
            }
            match data.next().await {
                Some(Ok(piece)) => {
                    summer.push(&piece);
                    bytes.extend_from_slice(&piece);
                }
                Some(Err(_)) => return Err(CallError::Rejected(WriteRejected::Incomplete)),
                None => break,
            }
        }
        let length = summer.length();
        self.state().written.insert(at.datanode, bytes);
        Ok(BlockWritten { length, checksums: summer.finish() })
    }

    async fn put(
        &self,
        at: &Replica,
        cx: CallContext,
        request: PutBlock,
    ) -> Result<BlockPut, CallError<PutRejected>> {
        match self.behavior(at, "put") {
            Behavior::Away => return Err(away()),
            Behavior::Stuck => {
                tokio::time::sleep(cx.remaining()).await;
                return Err(CallError::Unknown("no answer".into()));
            }
            Behavior::Slow(span) => tokio::time::sleep(span).await,
            Behavior::Rejects(PutRejection::Closed) => {
                return Err(CallError::Rejected(PutRejected::Closed));
            }
            Behavior::Rejects(PutRejection::DiskFull) => {
                return Err(CallError::Rejected(PutRejected::DiskFull));
            }
            _ => {}
        }
        let mut state = self.state();
        if state.leader != Some(at.datanode) {
            return Err(CallError::not_leader(
                state.leader.map(|id| Endpoint(format!("dn{}:1", id.0))),
            ));
        }
        state.requests.push(cx.request_id.to_u128());
        match request.content {
            PutContent::Inline(bytes) => {
                state.inline_puts += 1;
                state.committed = Some(bytes.to_vec());
            }
            PutContent::Streamed => match state.written.get(&at.datanode).cloned() {
                Some(bytes) => state.committed = Some(bytes),
                None => return Err(CallError::Rejected(PutRejected::NotWritten)),
            },
        }
        Ok(BlockPut { length: request.length })
    }

    async fn read(
        &self,
        at: &Replica,
        _: CallContext,
        request: ReadBlock,
    ) -> Result<BlockData, CallError<ReadRejected>> {
        let behavior = self.behavior(at, "read");
        let block = match behavior {
            Behavior::Away => return Err(away()),
            Behavior::Stuck => std::future::pending().await,
            _ => self
                .state()
                .committed
                .clone()
                .ok_or(CallError::Rejected(ReadRejected::NoSuchBlock))?,
        };
        if let Behavior::Slow(span) = behavior {
            tokio::time::sleep(span).await;
        }
        let bytes =
            block[request.offset as usize..(request.offset + request.length) as usize].to_vec();
        let pieces: Vec<Bytes> = bytes.chunks(10_000).map(Bytes::copy_from_slice).collect();
        let length = request.length;
        let cut = |max: u64| {
            let mut left = max as usize;
            pieces.clone().into_iter().map_while(move |piece| {
                let taken = piece.slice(..piece.len().min(left));
                left -= taken.len();
                (!taken.is_empty()).then_some(Ok(taken))
            })
        };
        let stream: ByteStream = match behavior {
            Behavior::BreaksAfter(max) => {
                stream::iter(cut(max).chain([Err(io::Error::other("broke"))]).collect::<Vec<_>>())
                    .boxed()
            }
            Behavior::DamagedAt(at) if at >= request.offset => stream::iter(
                cut(at - request.offset)
                    .chain([Err(io::Error::other("damaged"))])
                    .collect::<Vec<_>>(),
            )
            .boxed(),
            Behavior::SilentAfter(max) => {
                stream::iter(cut(max).collect::<Vec<_>>()).chain(stream::pending()).boxed()
            }
            Behavior::ShortBy(less) => {
                stream::iter(cut(length.saturating_sub(less)).collect::<Vec<_>>()).boxed()
            }
            _ => stream::iter(pieces.into_iter().map(Ok)).boxed(),
        };
        Ok(BlockData { length, stream })
    }

    async fn checksums(
        &self,
        at: &Replica,
        _: CallContext,
        _: ReadChecksums,
    ) -> Result<BlockChecksums, CallError<ReadRejected>> {
        if self.behavior(at, "checksums") == Behavior::Away {
            return Err(away());
        }
        let bytes = self.state().committed.clone();
        let bytes = bytes.ok_or(CallError::Rejected(ReadRejected::NoSuchBlock))?;
        let checksums = ChunkChecksums::compute(&bytes);
        Ok(BlockChecksums { length: bytes.len() as u64, checksums })
    }
}
