//! Rewrites objects whose replication must change. The OM decides which ones, but leaves the
//! copying to the gateways, because it cannot reach the datanodes itself.
//!
//! A gateway moves one object at a time, and reserves memory for it as for an upload. It copies the
//! stored bytes without decrypting them or learning the object's name. The gateway does not retry a
//! failed move: the OM offers the object again later.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use datanode_api::Piece;
use futures_util::StreamExt;
use gateway_core::S3Error;
use om_api::{FinishMove, LocateMove, MovePieces, MoveRejected, MoveWork, Requester};
use rpc::{CallContext, CallError};
use tracing::{debug, info, warn};

use crate::context::{CallIds, Shared};
use crate::data::{BlockSink, MemoryUser, upload_needs};

/// Backoff after a failed move, so that a cluster that is starting or has lost a node can recover.
const REST_AFTER_FAILURE: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum MoveFailed {
    #[error("call to the OM failed: {0}")]
    Om(#[from] CallError<MoveRejected>),
    #[error("cannot read the object: {0}")]
    Read(#[from] io::Error),
    #[error("cannot write the new blocks: {0}")]
    Write(S3Error),
    #[error("the object is incomplete: read {copied} of {length} bytes")]
    Short { copied: u64, length: u64 },
}

/// Moves objects until the gateway shuts down.
pub(crate) async fn run(shared: Arc<Shared>) {
    loop {
        let rest = match next(&shared).await {
            Ok(rest) => rest,
            Err(error) => {
                debug!(%error, "cannot fetch the next object to move from the OM, will retry");
                REST_AFTER_FAILURE
            }
        };
        tokio::time::sleep(rest).await;
    }
}

/// Moves one object, if the OM has one to move. Returns the time to wait before asking again.
async fn next(shared: &Arc<Shared>) -> Result<Duration, MoveFailed> {
    let ids = CallIds::new(shared.entropy.u128());
    let call = || CallContext::local(ids.next(), shared.config.om_timeout);
    let offer = shared.om.take_move(call(), ()).await?;
    let Some(work) = offer.work else { return Ok(Duration::from_millis(offer.ask_again.0)) };
    let object = work.to.session.object;
    match carry_out(shared, &ids, work).await {
        Ok(()) => Ok(Duration::ZERO),
        // The object was overwritten, deleted, or moved by another gateway in the meantime.
        Err(MoveFailed::Om(CallError::Rejected(MoveRejected::Gone))) => {
            info!(write = %object, "the object to move no longer exists");
            Ok(Duration::ZERO)
        }
        Err(error) => {
            warn!(%error, write = %object, "cannot move an object; the OM will offer it again");
            metrics::counter!("gateway_moves_failed_total").increment(1);
            Ok(REST_AFTER_FAILURE)
        }
    }
}

async fn carry_out(shared: &Arc<Shared>, ids: &CallIds, work: MoveWork) -> Result<(), MoveFailed> {
    let MoveWork { to, from, length } = work;
    let session = to.session.clone();
    let reservation = shared
        .memory
        .reserve(&MemoryUser::System, upload_needs(Some(length)), &Arc::default())
        .await;
    // If the move fails, the sink is dropped and releases its blocks.
    let mut sink = BlockSink::without_request(
        Arc::clone(shared),
        Requester::anonymous(),
        ids.clone(),
        to,
        reservation,
    );
    let call = || CallContext::local(ids.next(), shared.config.om_timeout);
    let (mut copied, mut from) = (0, from);
    while copied < length {
        let before = copied;
        let mut stream =
            shared.blocks.read(to_pieces(from), ids.next()).await.map_err(io::Error::other)?;
        while let Some(data) = stream.next().await {
            let data = data?;
            copied += data.len() as u64;
            sink.write(data).await.map_err(MoveFailed::Write)?;
        }
        if copied == before {
            return Err(MoveFailed::Short { copied, length });
        }
        if copied < length {
            from = shared
                .om
                .locate_move(call(), LocateMove { session: session.clone(), from: copied })
                .await?;
        } else {
            break;
        }
    }
    if copied != length {
        return Err(MoveFailed::Short { copied, length });
    }
    let blocks = sink.finish().await.map_err(MoveFailed::Write)?;
    shared.om.finish_move(call(), FinishMove { session: sink.into_session(), blocks }).await?;
    metrics::counter!("gateway_moved_bytes_total").increment(length);
    Ok(())
}

fn to_pieces(from: MovePieces) -> Vec<Piece> {
    let piece = |piece: om_api::BlockPiece| Piece {
        location: piece.location,
        offset: piece.block_offset,
        length: piece.length,
    };
    from.pieces.into_iter().map(piece).collect()
}
