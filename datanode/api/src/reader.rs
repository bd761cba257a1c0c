//! Reads an object's data from its blocks, failing over between replicas as needed.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use rpc::{CallContext, CallError};
use tokio::task::JoinHandle;
use types::{BlockId, BlockLocation, Replica, RequestId};

use crate::{BlockClient, ByteStream, ReadBlock};

/// Byte range within a block.
#[derive(Debug, Clone)]
pub struct Piece {
    pub location: BlockLocation,
    pub offset: u64,
    pub length: u64,
}

/// Error returned when no replica can provide the data.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot read {block} from any replica: {reasons}")]
pub struct ReadFailed {
    pub block: BlockId,
    pub reasons: String,
}

/// Reads pieces one after another. Each byte is returned in order and exactly once. If no replica
/// can provide the next bytes, the stream ends with an error.
#[derive(Debug)]
pub struct ObjectReader {
    client: BlockClient,
    request: RequestId,
    current: Option<OpenPiece>,
    /// Prefetched next piece.
    prefetch: Option<Prefetch>,
    waiting: VecDeque<Piece>,
}

/// The next piece is prefetched once this many bytes remain in the current piece.
const OPEN_AHEAD: u64 = 1 << 20;
/// Attempts per replica before a piece fails. The second round starts after a pause, in case a
/// replica is restarting. A round that returns bytes resets the count, because replicas with
/// different damaged chunks can together provide the whole block.
const ROUNDS: usize = 2;
const ROUND_PAUSE: Duration = Duration::from_millis(200);

impl ObjectReader {
    pub(crate) async fn open(
        client: BlockClient,
        pieces: Vec<Piece>,
        request: RequestId,
    ) -> Result<ByteStream, ReadFailed> {
        let mut waiting: VecDeque<Piece> =
            pieces.into_iter().filter(|piece| piece.length > 0).collect();
        let current = match waiting.pop_front() {
            Some(first) => Some(OpenPiece::open(client.clone(), first, request).await?),
            None => None,
        };
        let reader = Self { client, request, current, prefetch: None, waiting };
        let bytes = stream::unfold(Some(reader), |reader| async move {
            let mut reader = reader?;
            match reader.next().await {
                Ok(Some(data)) => Some((Ok(data), Some(reader))),
                Ok(None) => None,
                Err(failed) => Some((Err(io::Error::other(failed)), None)),
            }
        });
        Ok(bytes.boxed())
    }

    async fn next(&mut self) -> Result<Option<Bytes>, ReadFailed> {
        loop {
            let Some(current) = &mut self.current else { return Ok(None) };
            if current.left() == 0 {
                self.current = self.next_piece().await?;
                continue;
            }
            let data = current.next().await?;
            if current.left() <= OPEN_AHEAD && self.prefetch.is_none() {
                self.prefetch = self.waiting.pop_front().map(|next| {
                    Prefetch(
                        tokio::spawn(OpenPiece::open(
                            self.client.clone(),
                            next.clone(),
                            self.request,
                        )),
                        next,
                    )
                });
            }
            return Ok(Some(data));
        }
    }

    async fn next_piece(&mut self) -> Result<Option<OpenPiece>, ReadFailed> {
        let piece = match self.prefetch.take() {
            Some(mut prefetch) => match (&mut prefetch.0).await {
                Ok(opened) => return opened.map(Some),
                // The prefetch task panicked or the runtime is shutting down. Fall back to opening
                // the piece directly.
                Err(_) => prefetch.1.clone(),
            },
            None => match self.waiting.pop_front() {
                Some(piece) => piece,
                None => return Ok(None),
            },
        };
        OpenPiece::open(self.client.clone(), piece, self.request).await.map(Some)
    }
}

#[derive(Debug)]
struct Prefetch(JoinHandle<Result<OpenPiece, ReadFailed>>, Piece);

impl Drop for Prefetch {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Piece being streamed from a replica.
struct OpenPiece {
    client: BlockClient,
    request: RequestId,
    piece: Piece,
    done: u64,
    /// Replicas not yet tried in this round, in order.
    untried: VecDeque<Replica>,
    rounds: usize,
    /// Number of bytes that had arrived when this round began.
    done_before: u64,
    from: Replica,
    bytes: ByteStream,
    reasons: Vec<String>,
}

impl std::fmt::Debug for OpenPiece {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OpenPiece")
            .field("piece", &self.piece)
            .field("done", &self.done)
            .finish_non_exhaustive()
    }
}

impl OpenPiece {
    async fn open(
        client: BlockClient,
        piece: Piece,
        request: RequestId,
    ) -> Result<Self, ReadFailed> {
        let untried =
            client.hints.in_order(&piece.location.replicas, client.config.avoid_for).into();
        let nobody =
            Replica { datanode: types::DatanodeId(0), endpoint: types::Endpoint(String::new()) };
        let mut opening = Self {
            client,
            request,
            piece,
            done: 0,
            untried,
            rounds: 1,
            done_before: 0,
            from: nobody,
            bytes: stream::empty().boxed(),
            reasons: Vec::new(),
        };
        let Piece { location, offset, length } = &opening.piece;
        match location.inline.as_ref().and_then(|data| data.slice(*offset, *length)) {
            Some(data) => opening.bytes = stream::iter([Ok(data)]).boxed(),
            None => opening.go_on().await?,
        }
        Ok(opening)
    }

    fn left(&self) -> u64 {
        self.piece.length - self.done
    }

    /// Returns the timeout for a datanode that has stopped responding to all readers. It is shorter
    /// if other replicas remain to be tried.
    fn silence(&self) -> Duration {
        let has_others = self.rounds == 1 && !self.untried.is_empty();
        if has_others { self.client.config.read_silence } else { self.client.config.read_stall }
    }

    /// Returns the next bytes, from any replica that has them.
    async fn next(&mut self) -> Result<Bytes, ReadFailed> {
        loop {
            let silence = self.silence();
            let next =
                self.client.wait_for(self.from.datanode, silence, self.bytes.next(), |next| {
                    matches!(next, Some(Ok(_)))
                });
            let reason = match next.await {
                Some(Some(Ok(data))) if data.is_empty() => continue,
                Some(Some(Ok(data))) if data.len() as u64 <= self.left() => {
                    self.done += data.len() as u64;
                    return Ok(data);
                }
                Some(Some(Ok(_))) => "sent more bytes than requested".to_owned(),
                Some(Some(Err(error))) => error.to_string(),
                Some(None) => "sent fewer bytes than requested".to_owned(),
                None => "stalled".to_owned(),
            };
            self.client.hints.failed(self.from.datanode);
            self.reasons.push(format!("{}: {reason}", self.from.endpoint));
            self.go_on().await?;
        }
    }

    /// Requests the rest of the piece from the remaining replicas, starting at the first missing
    /// byte.
    async fn go_on(&mut self) -> Result<(), ReadFailed> {
        loop {
            let Some(replica) = self.untried.pop_front() else {
                if self.done > self.done_before {
                    (self.rounds, self.done_before) = (1, self.done);
                    self.untried = self.piece.location.replicas.iter().cloned().collect();
                    self.reasons.clear();
                    continue;
                }
                if self.rounds == ROUNDS || self.piece.location.replicas.is_empty() {
                    let reasons = if self.reasons.is_empty() {
                        "the block has no replicas".to_owned()
                    } else {
                        self.reasons.join("; ")
                    };
                    return Err(ReadFailed { block: self.piece.location.block, reasons });
                }
                self.rounds += 1;
                self.untried = self.piece.location.replicas.iter().cloned().collect();
                tokio::time::sleep(ROUND_PAUSE).await;
                continue;
            };
            match self.ask(&replica).await {
                Ok(bytes) => {
                    self.client.hints.succeeded(replica.datanode);
                    self.bytes = bytes;
                    self.from = replica;
                    return Ok(());
                }
                Err(reason) => self.reasons.push(format!("{}: {reason}", replica.endpoint)),
            }
        }
    }

    async fn ask(&mut self, replica: &Replica) -> Result<ByteStream, String> {
        let read = ReadBlock {
            block: self.piece.location.block,
            token: self.piece.location.token.clone(),
            offset: self.piece.offset + self.done,
            length: self.left(),
        };
        let cx = CallContext::local(self.request, self.client.config.read_stall);
        let call = self.client.access.read(replica, cx, read);
        let is_answer =
            |outcome: &Result<_, _>| matches!(outcome, Ok(_) | Err(CallError::Rejected(_)));
        let outcome = self.client.wait_for(replica.datanode, self.silence(), call, is_answer).await;
        match outcome.unwrap_or_else(|| Err(CallError::Unknown("no answer".to_owned()))) {
            Ok(data) if data.length == self.left() => Ok(data.stream),
            Ok(data) => Err(format!("returned {} bytes instead of {}", data.length, self.left())),
            Err(error) => {
                // A replica that rejects the call is alive. A replica that does not respond is
                // avoided for a while.
                if !matches!(error, CallError::Rejected(_)) {
                    self.client.hints.failed(replica.datanode);
                }
                Err(error.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests;
