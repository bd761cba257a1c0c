//! Sets the account-level public access block, which covers all of the account's buckets.

use bucket_config::PublicAccessBlock;
use minicbor::{Decode, Encode};
use tables::WriteTables;
use types::LogIndex;

use super::ApplyResult;
use crate::namespace;
use crate::rows::{self, UserId};
use crate::tables::USERS;

/// Stores the public access block in the account's row. Every request that the block can affect
/// reads this row anyway, so the change takes effect with the next request.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetAccountBlock {
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub block: Option<PublicAccessBlock>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum SetAccountBlockRejected {
    #[n(0)]
    NoSuchAccount,
}

impl SetAccountBlock {
    pub(super) fn apply(
        self,
        _: LogIndex,
        tables: &mut dyn WriteTables,
    ) -> ApplyResult<(), SetAccountBlockRejected> {
        let mut account = namespace::user(tables, &self.account)?
            .ok_or(SetAccountBlockRejected::NoSuchAccount)?;
        account.block = self.block;
        rows::put(tables, USERS, account.id.0.as_bytes(), &account);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Namespace;

    #[test]
    fn a_block_stays_when_its_account_is_ensured_again() {
        let mut om = Namespace::with_users(["ada"]);
        let ada = UserId("ada".into());
        let block =
            Some(PublicAccessBlock { ignore_public_acls: true, ..PublicAccessBlock::default() });
        om.apply(SetAccountBlock { account: ada.clone(), block }).expect("there is one");
        om.apply(om.account("ada")).expect("good");
        assert_eq!(
            namespace::user(&om.tables, &ada).expect("memory").and_then(|row| row.block),
            block
        );
        let nobody = SetAccountBlock { account: UserId("eve".into()), block };
        assert_eq!(om.apply(nobody), Err(SetAccountBlockRejected::NoSuchAccount));
    }
}
