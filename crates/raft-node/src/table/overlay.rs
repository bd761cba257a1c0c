//! In-memory changes that are not on disk yet.

use std::collections::BTreeMap;
use std::collections::btree_map;
use std::ops::Bound;
use std::sync::Arc;

use smallvec::SmallVec;

/// Returns the sort key used in all layers: the table id followed by the row key.
pub(super) fn row_key(table: u8, key: &[u8]) -> Vec<u8> {
    let mut row = Vec::with_capacity(1 + key.len());
    row.push(table);
    row.extend_from_slice(key);
    row
}

/// Changed rows. `None` means that the row was deleted.
#[derive(Debug, Default, Clone)]
pub(super) struct Overlay {
    rows: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: u64,
}

/// Approximate memory overhead of a row: a map node and two vectors.
const ROW_OVERHEAD: u64 = 80;

impl Overlay {
    pub(super) fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        let new = value.as_ref().map_or(0, Vec::len) as u64;
        let key_bytes = key.len() as u64;
        match self.rows.insert(key, value) {
            Some(old) => self.bytes = self.bytes + new - old.map_or(0, |v| v.len() as u64),
            None => self.bytes += key_bytes + new + ROW_OVERHEAD,
        }
    }

    /// Adds newer changes, which replace older changes to the same rows.
    pub(super) fn absorb(&mut self, newer: Self) {
        if self.rows.is_empty() {
            *self = newer;
            return;
        }
        for (key, value) in newer.rows {
            self.set(key, value);
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the change to a row, if there is one. The inner `None` means that the row was
    /// deleted.
    pub(super) fn get(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        self.rows.get(key).map(|value| value.as_deref())
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.rows.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }

    /// Returns the table id of each changed row.
    pub(super) fn tables(&self) -> impl Iterator<Item = u8> {
        self.rows.keys().filter_map(|key| key.first().copied())
    }

    /// Returns the changes to keys in `from..end`, or to all keys in `from..` if `end` is `None`.
    pub(super) fn range<'o>(&'o self, from: &[u8], end: Option<&[u8]>) -> Changes<'o> {
        // A `BTreeMap` panics if the start of a range is after its end.
        let (from, end) = match end {
            Some(end) => (from.min(end), Bound::Excluded(end)),
            None => (from, Bound::Unbounded),
        };
        Changes(self.rows.range::<[u8], _>((Bound::Included(from), end)))
    }
}

/// Changes since a certain point in time. Readers can keep using a shared view of them while newer
/// changes are added.
///
/// A reader keeps references to the layers of its view. A layer without readers absorbs newer
/// changes directly. Otherwise the changes become a new layer. Once the new layer reaches a quarter
/// of the size of the layer below it, it is merged into a copy of that layer. This keeps the number
/// of layers low, and each change is copied only a few times, no matter how long readers take.
#[derive(Debug, Default, Clone)]
pub(super) struct Overlays {
    /// Layers, oldest first. Every read clones this list, which is usually short.
    layers: SmallVec<[Arc<Overlay>; 4]>,
}

/// Size ratio for merging layers: a layer is merged into the one below it once it is at least a
/// quarter as large.
const JOINED_AT: u64 = 4;

impl Overlays {
    pub(super) fn absorb(&mut self, newer: Overlay) {
        if newer.rows.is_empty() {
            return;
        }
        self.layers.push(Arc::new(newer));
        while let Some(newest) = self.layers.pop() {
            let Some(below) = self.layers.last_mut() else {
                self.layers.push(newest);
                return;
            };
            if let Some(below) = Arc::get_mut(below) {
                below.absorb(Arc::unwrap_or_clone(newest));
            } else if newest.bytes() >= below.bytes() / JOINED_AT {
                let mut joined = Overlay::clone(below);
                joined.absorb(Arc::unwrap_or_clone(newest));
                *below = Arc::new(joined);
            } else {
                self.layers.push(newest);
                return;
            }
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.layers.iter().map(|layer| layer.bytes()).sum()
    }

    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Overlay> {
        self.layers.iter().rev().map(|layer| &**layer)
    }

    /// Returns the changes of all layers, older ones first.
    pub(super) fn rows(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.layers.iter().flat_map(|layer| layer.rows())
    }
}

pub(super) struct Changes<'o>(btree_map::Range<'o, Vec<u8>, Option<Vec<u8>>>);

impl<'o> Iterator for Changes<'o> {
    type Item = (&'o [u8], Option<&'o [u8]>);

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(key: u32, value: u32) -> Overlay {
        let mut overlay = Overlay::default();
        overlay.set(key.to_be_bytes().to_vec(), Some(value.to_be_bytes().to_vec()));
        overlay
    }

    fn value(overlays: &Overlays, key: u32) -> Option<u32> {
        let found = overlays.newest_first().find_map(|overlay| overlay.get(&key.to_be_bytes()));
        found.flatten().map(|value| u32::from_be_bytes(value.try_into().expect("four bytes")))
    }

    #[test]
    fn readers_keep_their_view_and_the_number_of_layers_stays_small() {
        let mut overlays = Overlays::default();
        let mut readers = Vec::new();
        for n in 0..2000 {
            overlays.absorb(change(n % 700, n));
            readers.push(overlays.clone());
            assert!(
                overlays.layers.len() <= 8,
                "{} layers after {n} changes",
                overlays.layers.len()
            );
        }
        for (n, reader) in (0..).zip(&readers) {
            assert_eq!(value(reader, n % 700), Some(n));
            assert_eq!(value(reader, (n + 1) % 700), (n + 1).checked_sub(700));
        }
        readers.clear();
        overlays.absorb(change(0, 7));
        assert_eq!(overlays.layers.len(), 1, "layers without readers are merged");
        assert_eq!((value(&overlays, 0), value(&overlays, 1)), (Some(7), Some(1401)));
    }
}
