//! Rewrites objects with a different replication type. Gateways copy the data, because the OM
//! cannot reach datanodes directly.

use om_api as api;
use om_core::namespace::{self, Span, pieces_under};
use om_core::rows::{BucketRow, KeyRow, Storage};
use rpc::{CallContext, CallError};
use tables::{ReadTables, StorageFault};
use types::{Millis, ObjectId};

use super::OmService;
use super::calls::{Kind, proposal_id};
use super::reads::{LoadedPiece, MAX_PIECES};
use super::writes::NoSession;
use crate::background::Lifecycle;
use crate::convert::{IntoApi, IntoCore};
use crate::moves::{Move, MoveInProgress};

/// Caller name recorded in the block tokens issued for moves.
const CALLER: &str = "lifecycle";

/// Polling interval for idle gateways.
const ASK_AGAIN: Millis = Millis(10_000);

/// Returns the version to move and its bucket, or `None` if the move is no longer needed.
fn found(
    tables: &dyn ReadTables,
    what: &Move,
) -> Result<Option<(BucketRow, KeyRow)>, StorageFault> {
    let bucket = namespace::bucket(tables, what.bucket)?
        .filter(|bucket| bucket.lifecycle == Some(what.rules));
    let Some(bucket) = bucket else { return Ok(None) };
    let row = what.planned.find(tables, bucket.id)?;
    // Another move may have given the version the right replication type in the meantime.
    let row = row.filter(|row| {
        row.body.replication.unwrap_or(bucket.replication) != what.planned.replication
    });
    Ok(row.map(|row| (bucket, row)))
}

/// Stored bytes of a version that must be moved.
struct Source {
    bucket: BucketRow,
    object: ObjectId,
    pieces: Vec<LoadedPiece>,
    /// Stored length of the whole version.
    length: u64,
}

impl OmService {
    /// Returns the pieces of the version from the offset `from` on, or `None` if the move is no
    /// longer needed.
    fn source(
        &self,
        tables: &dyn ReadTables,
        what: &Move,
        from: u64,
    ) -> Result<Option<Source>, StorageFault> {
        let Some((bucket, row)) = found(tables, what)? else { return Ok(None) };
        let length = row.body.pieces.iter().map(|piece| piece.length).sum();
        let pieces = pieces_under(&row.body.pieces, Span { start: from.min(length), end: length });
        let pieces = self.load_inline(tables, pieces.take(MAX_PIECES).collect())?;
        Ok(Some(Source { bucket, object: row.head.object, pieces, length }))
    }

    pub(super) async fn take_move(
        &self,
        cx: CallContext,
        (): (),
    ) -> Result<api::MoveOffer, CallError<api::MoveRejected>> {
        let pause = Millis::from(Lifecycle::pause(&self.config));
        let ask_again = pause.min(ASK_AGAIN);
        while let Some(what) = self.moves.take() {
            let source =
                self.log.read(cx.deadline, |tables| Ok(self.source(tables, &what, 0)?)).await?;
            let Some(Source { bucket, object, pieces, length }) = source else { continue };
            if pieces.is_empty() {
                continue;
            }
            // Locate the pieces first, so that a failure does not leak an open session. The next
            // scan will pick up the object again.
            let pieces = self.locate(pieces, CALLER, false, &cx).await?;
            let storage = Storage {
                class: what.planned.class.clone(),
                replication: what.planned.replication,
            };
            // The bytes are copied as they are stored. Encrypted bytes stay encrypted, so the
            // session needs no encryption of its own.
            let opened = self
                .open_session(&bucket, Some(length), None, Some(storage), CALLER, cx.deadline)
                .await;
            let to = opened.map_err(NoSession::into_call)?;
            self.moves.begin(to.session.object, what, object, self.clock.steady());
            let work = api::MoveWork { to, from: api::MovePieces { pieces }, length };
            return Ok(api::MoveOffer { work: Some(work), ask_again });
        }
        Ok(api::MoveOffer { work: None, ask_again })
    }

    pub(super) async fn locate_move(
        &self,
        cx: CallContext,
        request: api::LocateMove,
    ) -> Result<api::MovePieces, CallError<api::MoveRejected>> {
        let session = request.session.object;
        let under_way = self.moves.under_way(session);
        let MoveInProgress { what, object, .. } =
            under_way.ok_or(CallError::Rejected(api::MoveRejected::Gone))?;
        self.moves.go_on(session, self.clock.steady());
        let read = |tables: &dyn ReadTables| Ok(self.source(tables, &what, request.from)?);
        let source = self.log.read(cx.deadline, read).await?;
        let Some(Source { pieces, .. }) = source.filter(|source| source.object == object) else {
            return Err(CallError::Rejected(api::MoveRejected::Gone));
        };
        Ok(api::MovePieces { pieces: self.locate(pieces, CALLER, true, &cx).await? })
    }

    pub(super) async fn finish_move(
        &self,
        cx: CallContext,
        request: api::FinishMove,
    ) -> Result<(), CallError<api::MoveRejected>> {
        let session = request.session.into_core();
        let Some(MoveInProgress { what, object, .. }) = self.moves.under_way(session.object) else {
            // A previous leader assigned this move, or the move was abandoned. Free the blocks that
            // were written.
            self.close(&cx, session)
                .await
                .map_err(|error| error.map_rejection(|never| match never {}))?;
            return Err(CallError::Rejected(api::MoveRejected::Gone));
        };
        let command = om_core::MoveBytes {
            session,
            rules: what.rules,
            planned: what.planned,
            object,
            blocks: request.blocks,
            now: self.now_after(session.opened),
        };
        let moved = self.log.propose(proposal_id(&cx, Kind::Move), command, cx.deadline).await;
        self.moves.end(session.object);
        moved.map_err(|error| error.map_rejection(IntoApi::into_api))?;
        metrics::counter!("om_lifecycle_moved_total", "how" => "copied").increment(1);
        Ok(())
    }
}
