//! Upgrades: a cluster starts on the disks that an earlier release has written.
//!
//! `testdata/disks.cbor` has the disks of three machines of each role after a power cut, so their
//! logs contain entries that are not in the tables yet. `trioxide-sim save-disks` writes this file.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use types::BlockId;

use crate::cluster::Cluster;
use crate::os::Image;

#[derive(Debug, Encode, Decode)]
pub(crate) struct SavedDisks {
    /// Disks by the names of their machines.
    #[n(0)]
    images: BTreeMap<String, Image>,
    /// Blocks on the datanodes, with their lengths.
    #[n(1)]
    pub(super) written: BTreeMap<BlockId, u64>,
}

impl SavedDisks {
    pub(super) fn from_cluster(cluster: &Cluster, written: BTreeMap<BlockId, u64>) -> Self {
        let images = cluster.machines.iter().map(|machine| {
            let image = Image::from_disk(machine.disk);
            let image = image.unwrap_or_else(|error| panic!("cannot save a disk: {error}"));
            (machine.endpoint.to_string(), image)
        });
        Self { images: images.collect(), written }
    }

    pub(super) fn earlier_release() -> Self {
        tables::decode(include_bytes!("../../testdata/disks.cbor"), "disks")
            .unwrap_or_else(|error| panic!("cannot read the saved disks: {error}"))
    }

    /// Restores the disks. Other machines keep their empty disks.
    pub(super) fn restore(&self, cluster: &Cluster) {
        for machine in &cluster.machines {
            if let Some(Err(error)) =
                self.images.get(&machine.endpoint.0).map(|image| image.restore(machine.disk))
            {
                panic!("cannot restore the disk of {}: {error}", machine.endpoint);
            }
        }
    }
}
