//! Serves namespace followers: clients that maintain their own copy of the namespace.

use om_api as api;
use rpc::{CallContext, CallError};
use types::LogIndex;

use super::OmService;
use super::calls::{ReadError, call_error};
use crate::change_feed::OutOfRange;
use crate::exports::NoPage;

type Rejected = api::FollowerRejected;

impl OmService {
    pub(super) async fn list_changes(
        &self,
        cx: CallContext,
        request: api::ListChanges,
    ) -> Result<api::ChangePage, CallError<Rejected>> {
        // The admin check doubles as a read barrier: once it returns, the feed contains every
        // change acknowledged before this call.
        self.require_admin(&cx, &request.by).await?;
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX).max(1);
        let page = self.log.machine().core().feed.page(LogIndex(request.after), limit);
        let page = page.map_err(|error| {
            call_error(error.map_rejection(|OutOfRange(oldest)| Rejected::OutOfRange(oldest.0)))
        })?;
        Ok(api::ChangePage { changes: page.changes, last: page.last.0, more: page.more })
    }

    pub(super) async fn read_snapshot(
        &self,
        cx: CallContext,
        request: api::ReadSnapshot,
    ) -> Result<api::SnapshotPage, CallError<Rejected>> {
        self.require_admin(&cx, &request.by).await?;
        let failed = |why| match why {
            NoPage::Unknown => CallError::Rejected(Rejected::NoSuchSnapshot),
            NoPage::TooMany => CallError::Rejected(Rejected::TooMany),
            NoPage::Fault(fault) => call_error(ReadError::Fault(fault)),
        };
        let snapshot = match request.snapshot {
            Some(snapshot) => snapshot,
            None => self.exports.start(self.log.machine()).map_err(failed)?,
        };
        let page = self.exports.page(snapshot, request.page).await.map_err(failed)?;
        Ok(api::SnapshotPage { snapshot, index: page.index.0, items: page.items, more: page.more })
    }
}
