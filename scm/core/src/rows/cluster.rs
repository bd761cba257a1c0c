//! Identity of the cluster. The first leader sets it, and it never changes.

use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, WriteTables, decode, encode};
use types::{ClusterId, Timestamp};

use super::META;

const KEY: &[u8] = b"cluster";

/// Stored under `meta / "cluster"`. The row is absent until the first leader has initialized the
/// cluster.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ClusterRow {
    #[n(0)]
    pub id: ClusterId,
    #[n(1)]
    pub created: Timestamp,
    /// Authority that signs the certificates of this cluster's processes. `None` in a
    /// single-process cluster, which needs no certificates.
    #[n(2)]
    pub authority: Option<Authority>,
}

/// Key and certificate of the certificate authority, encrypted with a key that is not in these
/// tables. Reading an SCM's disk is therefore not enough to sign certificates.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct Authority {
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub sealed: Vec<u8>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Authority(sealed)")
    }
}

impl ClusterRow {
    pub fn read(tables: &dyn ReadTables) -> Result<Option<Self>, StorageFault> {
        tables.get(META, KEY)?.map(|bytes| decode(&bytes, "cluster")).transpose()
    }

    pub(crate) fn write(&self, tables: &mut dyn WriteTables) {
        tables.put(META, KEY, encode(self));
    }
}
