//! Paginated export of the whole namespace as of a single log index.
//!
//! A thread reads a snapshot of the tables and stays at most two pages ahead of the caller. If the
//! caller stops requesting pages, the thread ends and releases the snapshot.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use om_api::NamespaceItem;
use om_core::changes;
use parking_lot::Mutex;
use tables::StorageFault;
use tokio::sync::{Mutex as AsyncMutex, mpsc};
use types::LogIndex;

use crate::machine::OmMachine;

/// Number of items in a page. With the longest keys, this is about two megabytes.
const PAGE: usize = 1_000;

/// Number of pages to read ahead.
const AHEAD: usize = 2;

/// Idle timeout: an export ends if the next page is not requested within this time.
const IDLE: Duration = Duration::from_secs(60);

/// Maximum number of concurrent exports. While an export runs, rows that are deleted or overwritten
/// stay on disk.
const MAX_EXPORTS: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ExportPage {
    pub(crate) index: LogIndex,
    pub(crate) items: Vec<NamespaceItem>,
    pub(crate) more: bool,
}

/// Reason why a page cannot be returned.
#[derive(Debug)]
pub(crate) enum NoPage {
    /// The export does not exist, has ended, or is already past this page.
    Unknown,
    TooMany,
    Fault(StorageFault),
}

type Pages = mpsc::Receiver<Result<ExportPage, StorageFault>>;

struct Export {
    pages: Pages,
    /// Number of the next page.
    next: u64,
    /// Most recently returned page, kept in case the caller retries.
    last: Option<ExportPage>,
    /// Time of the last call.
    asked: Instant,
}

impl Export {
    fn is_over(&self) -> bool {
        self.asked.elapsed() >= IDLE || self.last.as_ref().is_some_and(|page| !page.more)
    }
}

#[derive(Default)]
pub(crate) struct Exports(Mutex<Running>);

#[derive(Default)]
struct Running {
    started: u64,
    exports: HashMap<u64, Arc<AsyncMutex<Export>>>,
}

impl Exports {
    /// Starts an export of the current state. Returns its id.
    pub(crate) fn start(&self, machine: &Arc<OmMachine>) -> Result<u64, NoPage> {
        let mut running = self.0.lock();
        // A locked export is being read, so it is not idle.
        running
            .exports
            .retain(|_, export| export.try_lock().map_or(true, |export| !export.is_over()));
        if running.exports.len() >= MAX_EXPORTS {
            return Err(NoPage::TooMany);
        }
        let (sender, pages) = mpsc::channel(AHEAD);
        let machine = Arc::clone(machine);
        let runtime = tokio::runtime::Handle::current();
        tokio::task::spawn_blocking(move || {
            read(&machine, |page| {
                let sent = tokio::time::timeout(IDLE, sender.send(page));
                matches!(runtime.block_on(sent), Ok(Ok(())))
            });
        });
        running.started += 1;
        let id = running.started;
        let export = Export { pages, next: 0, last: None, asked: Instant::now() };
        running.exports.insert(id, Arc::new(AsyncMutex::new(export)));
        Ok(id)
    }

    /// Returns a page of an export. Pages must be read in order, but the most recent one can be
    /// requested again.
    pub(crate) async fn page(&self, id: u64, number: u64) -> Result<ExportPage, NoPage> {
        let export = self.0.lock().exports.get(&id).cloned().ok_or(NoPage::Unknown)?;
        let mut export = export.lock().await;
        export.asked = Instant::now();
        if number.checked_add(1) == Some(export.next) {
            return export.last.clone().ok_or(NoPage::Unknown);
        }
        if number != export.next {
            return Err(NoPage::Unknown);
        }
        let page = export.pages.recv().await.ok_or(NoPage::Unknown)?.map_err(NoPage::Fault)?;
        export.next += 1;
        export.last = Some(page.clone());
        Ok(page)
    }
}

/// Reads the namespace, and passes each page to `send` until it returns `false`.
fn read(machine: &OmMachine, mut send: impl FnMut(Result<ExportPage, StorageFault>) -> bool) {
    machine.read(|tables, index| {
        let (mut items, mut is_read) = (Vec::new(), true);
        let scanned = changes::scan(tables, &mut |item| {
            if items.len() == PAGE {
                let full = std::mem::take(&mut items);
                is_read = send(Ok(ExportPage { index, items: full, more: true }));
            }
            items.push(item);
            is_read
        });
        if is_read {
            send(scanned.map(|()| ExportPage { index, items, more: false }));
        }
    });
}
