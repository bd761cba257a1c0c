//! Ends a write session without a commit.

use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::{LogIndex, Timestamp};

use super::shared::take_session;
use super::{ApplyResult, Never};
use crate::blocks::FreedBlocks;
use crate::rows::Session;

/// Frees a session's blocks. Does nothing if the session has already ended.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CloseSession {
    #[n(0)]
    pub session: Session,
    #[n(1)]
    pub now: Timestamp,
}

impl CloseSession {
    pub(super) fn apply(
        self,
        log: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), Never> {
        if let Some(row) = take_session(tables, &self.session)? {
            let mut freed = FreedBlocks::default();
            freed.free_allocated(row.blocks);
            freed.write(tables, log, self.now)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::Namespace;

    #[test]
    fn closing_after_the_commit_frees_nothing() {
        let mut om = Namespace::with_users(["ada"]);
        let bucket = om.create_bucket("ada", "photos");
        let session = om.open(bucket, [1]);
        om.commit(session, "cat.jpg", [(1, 10)]).expect("a good commit");
        om.close(session);
        assert_eq!(om.deleted_blocks(), []);
        om.check();
    }
}
