//! Opens a write session.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{BlockId, LogIndex};

use super::{ApplyResult, Never};
use crate::rows::{self, Session, SessionEncryption, SessionRow, Storage, session_key};
use crate::tables::OPEN_KEYS;

/// Records which blocks were allocated for a write. A write without blocks does not wait for this
/// entry, because its commit follows in the same log.
///
/// If the leader fails in the few milliseconds before a majority has stored the entry, the entry
/// may be lost. The commit then finds no session and is rejected, and the client retries the write.
/// The OM must not accept a commit without a session row, even if the gateway names the blocks: the
/// session may have been committed already, and its blocks may have been freed since. To
/// distinguish a lost session from an ended one, the OM would have to remember every ended session
/// forever.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OpenSession {
    #[n(0)]
    pub session: Session,
    #[n(1)]
    pub blocks: Vec<BlockId>,
    /// `None` if the bytes are not encrypted.
    #[n(2)]
    pub encryption: Option<SessionEncryption>,
    /// `None` means `STANDARD` with the bucket's replication config.
    #[n(3)]
    pub storage: Option<Storage>,
}

impl OpenSession {
    pub(super) fn apply(self, _: LogIndex, tables: &mut dyn WriteTables) -> ApplyResult<(), Never> {
        let Session { object, bucket, opened } = self.session;
        let key = session_key(object);
        // Each write gets its own id from `ReserveIds`. Replacing a session would leak its blocks.
        assert!(tables.get(OPEN_KEYS, &key)?.is_none(), "duplicate session id {object}");
        let row = SessionRow {
            bucket,
            opened,
            blocks: self.blocks,
            encryption: self.encryption,
            storage: self.storage,
        };
        rows::put(tables, OPEN_KEYS, &key, &row);
        Ok(())
    }
}
