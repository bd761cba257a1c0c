//! Counts the writes of both ends of a connection.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use pki::{NodeName, PeerRole};
use tokio::io::{DuplexStream, WriteHalf};
use types::{ClusterId, Endpoint, RequestId};

use super::*;
use crate::MethodId;
use crate::connection::{Connection, ConnectionLimits};
use crate::liveness::PeerTimeouts;

const CALLS: u8 = 30;
const TIMEOUT: Duration = Duration::from_secs(60);

struct Echo;

#[crate::async_trait]
impl Service for Echo {
    fn id(&self) -> u8 {
        1
    }

    async fn handle(&self, _: u8, _: CallContext, request: Bytes) -> Result<Reply, CallFault> {
        Ok(Reply::Done(request))
    }
}

struct CountingWriter(WriteHalf<DuplexStream>, Arc<AtomicUsize>);

impl AsyncWrite for CountingWriter {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let bytes: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).collect();
        self.poll_write(cx, &bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

fn counted(stream: DuplexStream) -> (impl AsyncRead + AsyncWrite + Send, Arc<AtomicUsize>) {
    let ((read, write), writes) = (tokio::io::split(stream), Arc::default());
    (tokio::io::join(read, CountingWriter(write, Arc::clone(&writes))), writes)
}

async fn call_echo(connection: Arc<Connection>, number: u8) {
    let cx = CallContext::local(RequestId::from_u128(number.into()), TIMEOUT);
    let body = Bytes::from(vec![number]);
    let reply = connection.call(MethodId { service: 1, method: 1 }, &cx, body.clone()).await;
    assert_eq!(reply, Ok(Reply::Done(body)));
}

// Only the runtime with worker threads runs a woken task next. One worker makes the order fixed.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_calls_and_their_replies_share_writes() {
    let name = NodeName::parse("om1").expect("a valid name");
    let peer = NodeId { cluster: ClusterId::from_u128(1), role: PeerRole::Om, name };
    let (near, far) = tokio::io::duplex(1 << 20);
    let ((near, requests), (far, replies)) = (counted(near), counted(far));
    let (services, caller) = (Arc::new(Services::new([Arc::new(Echo) as _])), peer.clone());
    tokio::spawn(async move { answer(far, &caller, &services, &Shutdown::default()).await });
    let timeouts = PeerTimeouts { quiet: TIMEOUT, answer: TIMEOUT };
    let limits = ConnectionLimits { max_frame: 1024, in_flight: 64, queued_bytes: 1024, timeouts };
    let opened = Connection::open(near, Endpoint("om1:1".to_owned()), peer, limits).await;
    let (connection, running) = opened.expect("the hello frames are exchanged");
    tokio::spawn(running);

    // The worker starts the calls, so all of them are ready before the first one runs.
    let calls = tokio::spawn(async move {
        let start = |number| tokio::spawn(call_echo(Arc::clone(&connection), number));
        futures_util::future::try_join_all((0..CALLS).map(start).collect::<Vec<_>>()).await
    });
    calls.await.expect("no panic").expect("every call gets its reply");

    for (end, writes) in [("caller", requests), ("service", replies)] {
        let writes = writes.load(Ordering::Relaxed);
        assert!(writes <= 6, "the {end} needed {writes} writes for {CALLS} calls");
    }
}
