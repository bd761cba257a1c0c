//! Presents a merged view of several layers: in-memory changes, newest first, on top of the rows on
//! disk.

use smallvec::SmallVec;
use tables::{ReadTables, StorageFault, Table, Visit, Visitor, WriteTables};

use super::faults::Faults;
use super::overlay::{Changes, Overlay, row_key};
use super::stats::Stats;
use super::store::{Cursor, Pinned};

#[derive(Clone)]
pub(super) struct Layers<'a> {
    /// Newest first: the batch that is being applied, the changes since the last flush, the changes
    /// that are being flushed.
    pub(super) overlays: SmallVec<[&'a Overlay; 8]>,
    pub(super) pinned: &'a Pinned,
    pub(super) stats: &'a Stats,
    pub(super) faults: &'a Faults,
    /// Last change of each table. `None` if the overlays have changes without a log index.
    pub(super) last_changes: Option<&'a LastChanges>,
}

/// Log index after which a table has not changed, by table id.
pub(super) type LastChanges = [u64; 256];

impl ReadTables for Layers<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
        self.faults.note(self.get_without_stopping(table, key))
    }

    fn get_without_stopping(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageFault> {
        let key = row_key(table.id, key);
        if let Some(change) = self.overlays.iter().find_map(|overlay| overlay.get(&key)) {
            return Ok(change.map(<[u8]>::to_vec));
        }
        self.stats.note_seek();
        self.pinned.get(&key)
    }

    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault> {
        let mut merge = self.faults.note(Merge::start(self, table.id, from))?;
        while let Some(next) = merge.visit_row(visit, self.faults)? {
            let moved = match next {
                Visit::Next => merge.step(),
                Visit::SeekTo(target) => merge.seek(&row_key(table.id, &target)),
                Visit::Stop => return Ok(()),
            };
            self.faults.note(moved)?;
        }
        Ok(())
    }

    fn last_change(&self, table: Table) -> Option<u64> {
        Some(self.last_changes?[usize::from(table.id)])
    }
}

/// Forward scan over all layers. It seeks on disk once at the start, and again only if the visitor
/// skips many rows.
struct Merge<'a> {
    overlays: Vec<OverlayHead<'a>>,
    disk: Cursor<'a>,
    /// End of the scan: the smallest possible key of the next table, or `None` in the last table.
    end: Option<Vec<u8>>,
}

struct OverlayHead<'a> {
    overlay: &'a Overlay,
    rest: Changes<'a>,
    head: Option<(&'a [u8], Option<&'a [u8]>)>,
}

impl<'a> OverlayHead<'a> {
    fn at(overlay: &'a Overlay, from: &[u8], end: Option<&[u8]>) -> Self {
        let mut rest = overlay.range(from, end);
        let head = rest.next();
        Self { overlay, rest, head }
    }

    fn key(&self) -> Option<&'a [u8]> {
        self.head.map(|(key, _)| key)
    }
}

/// Layer that contains the smallest key.
enum Least<'a> {
    /// A change in memory. The disk may contain an older row with the same key.
    Changed {
        key: &'a [u8],
        value: Option<&'a [u8]>,
    },
    Disk,
}

impl<'a> Merge<'a> {
    fn start(layers: &Layers<'a>, table: u8, from: &[u8]) -> Result<Self, StorageFault> {
        let from = row_key(table, from);
        let end = table.checked_add(1).map(|next| vec![next]);
        let overlays = layers
            .overlays
            .iter()
            .map(|overlay| OverlayHead::at(overlay, &from, end.as_deref()))
            .collect();
        let disk = layers.pinned.cursor(&from, end.as_deref(), layers.stats)?;
        Ok(Self { overlays, disk, end })
    }

    fn least(&self) -> Option<Least<'a>> {
        // `min_by_key` returns the first of several equal keys, and the first layer is the newest.
        let changed =
            self.overlays.iter().filter_map(|layer| layer.head).min_by_key(|(key, _)| *key);
        match (changed, self.disk.key()) {
            (None, None) => None,
            (Some((key, _)), Some(disk)) if disk < key => Some(Least::Disk),
            (Some((key, value)), _) => Some(Least::Changed { key, value }),
            (None, Some(_)) => Some(Least::Disk),
        }
    }

    /// Passes the live row with the smallest key to the visitor. Returns `None` if there is no such
    /// row.
    fn visit_row(
        &mut self,
        visit: &mut Visitor<'_>,
        faults: &Faults,
    ) -> Result<Option<Visit>, StorageFault> {
        loop {
            let (key, next) = match self.least() {
                None => return Ok(None),
                Some(Least::Changed { value: None, .. }) => {
                    faults.note(self.step())?;
                    continue;
                }
                Some(Least::Changed { key, value: Some(value) }) => (key, visit(&key[1..], value)?),
                Some(Least::Disk) => match faults.note(self.disk.row())? {
                    Some((key, value)) => (key, visit(&key[1..], value)?),
                    None => return Ok(None),
                },
            };
            if let Visit::SeekTo(target) = &next
                && target.as_slice() <= &key[1..]
            {
                return Err(StorageFault("a scan visitor attempted to seek backwards".to_owned()));
            }
            return Ok(Some(next));
        }
    }

    /// Advances all layers past the smallest key.
    fn step(&mut self) -> Result<(), StorageFault> {
        let Some(Least::Changed { key, .. }) = self.least() else { return self.disk.advance() };
        for layer in &mut self.overlays {
            if layer.key() == Some(key) {
                layer.head = layer.rest.next();
            }
        }
        if self.disk.key() == Some(key) { self.disk.advance() } else { Ok(()) }
    }

    /// Advances every layer to the first row whose key is at least `target`.
    fn seek(&mut self, target: &[u8]) -> Result<(), StorageFault> {
        for layer in &mut self.overlays {
            if layer.key().is_some_and(|key| key < target) {
                *layer = OverlayHead::at(layer.overlay, target, self.end.as_deref());
            }
        }
        self.disk.forward_to(target)
    }
}

/// A batch's pending changes and the base state underneath them.
pub(super) struct Batch<'a> {
    pub(super) changes: Overlay,
    pub(super) below: Layers<'a>,
}

impl Batch<'_> {
    fn layers(&self) -> Layers<'_> {
        let overlays =
            std::iter::once(&self.changes).chain(self.below.overlays.iter().copied()).collect();
        Layers { overlays, last_changes: None, ..self.below }
    }
}

impl ReadTables for Batch<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StorageFault> {
        self.layers().get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], visit: &mut Visitor<'_>) -> Result<(), StorageFault> {
        self.layers().scan(table, from, visit)
    }
}

impl WriteTables for Batch<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.changes.set(row_key(table.id, key), Some(value));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.changes.set(row_key(table.id, key), None);
    }
}
