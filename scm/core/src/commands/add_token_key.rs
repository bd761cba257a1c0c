//! Rotation of the keys that sign block tokens.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::Timestamp;

use super::Change;
use crate::rows::{Counters, TokenKeyRow, all, delete, insert};

/// Adds a key, unless another one has been added since the leader planned the rotation, and removes
/// old keys.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AddTokenKey {
    /// The newest key when the leader proposed this command. If two leaders rotate the keys at the
    /// same time, only the first rotation takes effect.
    #[n(0)]
    pub after: Option<u32>,
    #[n(1)]
    pub key: TokenKeyRow,
    #[n(2)]
    pub now: Timestamp,
    /// Keys to remove. `None` in log entries from earlier versions: every key that has expired by
    /// `now` is removed.
    #[n(3)]
    pub drop: Option<Vec<u32>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum KeyAdded {
    #[n(0)]
    Added,
    /// Another rotation was applied first.
    #[n(1)]
    AlreadyRotated,
}

impl Change for AddTokenKey {
    type Outcome = KeyAdded;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<KeyAdded, StorageFault> {
        let keys = all::<TokenKeyRow>(tables)?;
        if keys.last().map(|(id, _)| *id) != self.after {
            return Ok(KeyAdded::AlreadyRotated);
        }
        let is_dropped = |id: u32, key: &TokenKeyRow| match &self.drop {
            Some(drop) => drop.contains(&id),
            None => key.expires <= self.now,
        };
        for (id, _) in keys.iter().filter(|(id, key)| is_dropped(*id, key)) {
            delete::<TokenKeyRow>(tables, *id);
        }
        let mut counters = Counters::read(tables)?;
        // Key ids must increase monotonically, because signers treat the highest id as the newest
        // key.
        assert!(
            self.after < Some(counters.token_key),
            "the key {} is older than {:?}",
            counters.token_key,
            self.after
        );
        insert(tables, counters.token_key, &self.key)?;
        counters.token_key += 1;
        counters.write(tables)?;
        Ok(KeyAdded::Added)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::testing::{NOW, cluster, key_until};
    use types::Millis;

    #[test]
    fn only_the_first_of_two_concurrent_rotations_takes_effect() {
        let mut tables = cluster(0);
        let rotation = AddTokenKey {
            after: Some(1),
            key: key_until(NOW + Millis(50)),
            now: Timestamp(5),
            drop: None,
        };
        assert_eq!(rotation.clone().apply(&mut tables).expect("applies"), KeyAdded::Added);
        assert_eq!(rotation.apply(&mut tables).expect("applies"), KeyAdded::AlreadyRotated);
        assert_eq!(all::<TokenKeyRow>(&tables).expect("reads").len(), 2);
    }

    fn ids(tables: &tables::MemoryTables) -> Vec<u32> {
        all::<TokenKeyRow>(tables).expect("reads").into_iter().map(|(id, _)| id).collect()
    }

    #[test]
    fn keys_that_the_leader_names_are_removed_regardless_of_their_dates() {
        let mut tables = cluster(0);
        let key = key_until(NOW + Millis(50));
        let rotate = |after, drop| AddTokenKey {
            after: Some(after),
            key: key.clone(),
            now: Timestamp(u64::MAX),
            drop,
        };
        rotate(1, Some(Vec::new())).apply(&mut tables).expect("applies");
        assert_eq!(ids(&tables), [1, 2]);
        rotate(2, Some(vec![1])).apply(&mut tables).expect("applies");
        assert_eq!(ids(&tables), [2, 3], "ids are never reused");
    }

    #[test]
    fn an_entry_of_an_earlier_version_removes_expired_keys() {
        let mut tables = cluster(0);
        let key = key_until(NOW + Millis(50));
        AddTokenKey { after: Some(1), key, now: NOW + Millis(1), drop: None }
            .apply(&mut tables)
            .expect("applies");
        assert_eq!(ids(&tables), [2]);
    }
}
