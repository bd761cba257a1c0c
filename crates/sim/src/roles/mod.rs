//! Services that the simulation runs.

mod flaws;
pub(crate) mod node;
mod peers;
pub(crate) mod registers;

use std::collections::BTreeMap;
use std::time::Duration;

use om_core::rows::{KeyRow, PartRow, VersionRow};
use om_core::tables::{KEYS, PARTS, VERSIONS};
use rpc::CallContext;
use tables::{ReadTables, StorageFault, Visit, decode};
use types::{BlockId, RequestId};

use crate::os;

/// Client timeout. Some elections take longer.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn context() -> CallContext {
    let id = (u128::from(os::random()) << 64) | u128::from(os::random());
    CallContext::local(RequestId::from_u128(id), TIMEOUT)
}

/// Returns the blocks that objects and parts have on datanodes, with their number of references.
pub(crate) fn live_blocks(tables: &dyn ReadTables) -> Result<BTreeMap<BlockId, u64>, StorageFault> {
    let mut live = BTreeMap::new();
    for table in [KEYS, PARTS, VERSIONS] {
        tables.scan(table, b"", &mut |_, row| {
            let pieces = match table {
                KEYS => decode::<KeyRow>(row, "key")?.body.pieces,
                PARTS => decode::<PartRow>(row, "part")?.pieces,
                _ => match decode(row, "version")? {
                    VersionRow::Object(row) => row.body.pieces,
                    VersionRow::Marker(_) => return Ok(Visit::Next),
                },
            };
            let blocks = pieces.iter().map(|piece| piece.block).filter(|block| !block.is_inline());
            blocks.for_each(|block| *live.entry(block).or_default() += 1);
            Ok(Visit::Next)
        })?;
    }
    Ok(live)
}
