//! Initializes the cluster. This is the first command in a new cluster's log.

use minicbor::{Decode, Encode};
use tables::{StorageFault, WriteTables};
use types::{ClusterId, Timestamp};

use super::Change;
use crate::rows::{Authority, ClusterRow, Counters, TokenKeyRow, insert};

/// Sets the cluster's id, certificate authority and first token key. The first leader proposes it.
/// Later leaders may propose it again, which has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Initialize {
    #[n(0)]
    pub id: ClusterId,
    #[n(1)]
    pub now: Timestamp,
    #[n(2)]
    pub authority: Option<Authority>,
    #[n(3)]
    pub token_key: TokenKeyRow,
}

/// The cluster's identity, as set by this entry or an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Initialized {
    #[n(0)]
    pub cluster: ClusterRow,
}

impl Change for Initialize {
    type Outcome = Initialized;

    fn apply(self, tables: &mut dyn WriteTables) -> Result<Initialized, StorageFault> {
        if let Some(cluster) = ClusterRow::read(tables)? {
            return Ok(Initialized { cluster });
        }
        let cluster = ClusterRow { id: self.id, created: self.now, authority: self.authority };
        cluster.write(tables);
        let mut counters = Counters::read(tables)?;
        insert(tables, counters.token_key, &self.token_key)?;
        counters.token_key += 1;
        counters.write(tables)?;
        Ok(Initialized { cluster })
    }
}

#[cfg(test)]
mod tests {
    use tables::MemoryTables;

    use super::*;
    use crate::commands::testing::{NOW, key_until};
    use crate::rows::all;

    #[test]
    fn only_the_first_initialization_takes_effect() {
        let mut tables = MemoryTables::default();
        let first = Initialize {
            id: ClusterId::from_u128(1),
            now: NOW,
            authority: None,
            token_key: key_until(NOW),
        };
        let second = Initialize { id: ClusterId::from_u128(2), ..first.clone() };
        first.apply(&mut tables).expect("applies");
        let after_first = tables.clone();
        let answer = second.apply(&mut tables).expect("applies");
        assert_eq!(answer.cluster.id, ClusterId::from_u128(1));
        assert_eq!(tables, after_first);
        assert_eq!(all::<TokenKeyRow>(&tables).expect("reads").len(), 1);
    }
}
