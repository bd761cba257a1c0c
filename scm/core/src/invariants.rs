//! Invariants that hold for the rows after every log entry.
//!
//! Tests and simulations call [`violations`], which reads all rows. A running member calls
//! [`check_row`] for a sample of its rows, and [`check_all`] only if it has few rows.

use std::collections::BTreeSet;

use tables::{ReadTables, StorageFault, Table, Visit, decode};
use types::{ContainerId, DatanodeId, PipelineId};

use crate::commands::LOST_PIPELINE;
use crate::rows::{
    CONTAINERS, ContainerPhase, ContainerRow, Counters, DATANODES, DELETIONS, DatanodeRow,
    DeletionRow, Key, PIPELINE_CONTAINERS, PIPELINES, PipelinePhase, PipelineRow,
    RETAINED_DELETIONS, RetainedDeletionRow, TABLES, TOKEN_KEYS, TokenKeyRow, all, get,
    is_unfinished_in, parse_index_key,
};

/// Returns a description of every violated invariant; empty if all of them hold.
pub fn violations(tables: &dyn ReadTables) -> Result<Vec<String>, StorageFault> {
    let mut found = Vec::new();
    for table in TABLES {
        tables.scan(table, b"", &mut |key, value| {
            check_row(tables, table, key, value, &mut found).map(|()| Visit::Next)
        })?;
    }
    check_all(tables, &mut found)?;
    Ok(found)
}

/// Checks cross-row invariants and appends any violations to `found`. Reads all datanodes and
/// pipelines.
pub fn check_all(tables: &dyn ReadTables, found: &mut Vec<String>) -> Result<(), StorageFault> {
    let mut registrations = BTreeSet::new();
    for (id, row) in all::<DatanodeRow>(tables)? {
        expect(found, registrations.insert(row.registration), || {
            format!("{id} shares its registration number with another datanode")
        });
    }
    let mut members = BTreeSet::new();
    for member in all::<PipelineRow>(tables)?.into_iter().flat_map(|(_, row)| row.members) {
        expect(found, members.insert(member.member), || {
            format!("{} is in two pipelines", member.member)
        });
    }
    Ok(())
}

/// Checks one row's invariants and appends any violations to `found`. Also reads the rows it
/// references.
pub fn check_row(
    tables: &dyn ReadTables,
    table: Table,
    key: &[u8],
    value: &[u8],
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    let counters = Counters::read(tables)?;
    match table {
        DATANODES => check_datanode(&counters, id(key)?, &decode(value, table.name)?, found),
        PIPELINES => {
            return check_pipeline(tables, &counters, id(key)?, &decode(value, table.name)?, found);
        }
        CONTAINERS => {
            return check_container(
                tables,
                &counters,
                id(key)?,
                &decode(value, table.name)?,
                found,
            );
        }
        PIPELINE_CONTAINERS => {
            let (pipeline, container) = parse_index_key(key)?;
            let row = get::<ContainerRow>(tables, container)?;
            let is_unfinished =
                row.is_some_and(|row| row.pipeline == pipeline && row.is_unfinished());
            expect(found, is_unfinished, || {
                format!("{container} is indexed as unfinished in {pipeline}, but it is not")
            });
        }
        TOKEN_KEYS => check_token_key(&counters, id(key)?, &decode(value, table.name)?, found),
        DELETIONS => {
            return check_deletion(tables, &counters, id(key)?, &decode(value, table.name)?, found);
        }
        RETAINED_DELETIONS => {
            let row: RetainedDeletionRow = decode(value, table.name)?;
            return check_deletion(tables, &counters, id(key)?, &row.deletion, found);
        }
        _ => {}
    }
    Ok(())
}

fn id<K: Key>(key: &[u8]) -> Result<K, StorageFault> {
    K::parse(key).ok_or_else(|| StorageFault("a key has the wrong length".to_owned()))
}

fn check_datanode(counters: &Counters, id: DatanodeId, row: &DatanodeRow, found: &mut Vec<String>) {
    expect(found, id.0 < counters.datanode, || format!("{id} is not below its counter"));
    expect(found, row.registration < counters.registration, || {
        format!("{id} has a registration number that was never assigned")
    });
}

fn check_pipeline(
    tables: &dyn ReadTables,
    counters: &Counters,
    id: PipelineId,
    row: &PipelineRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    expect(found, id.0 < counters.pipeline, || format!("{id} is not below its counter"));
    let different: BTreeSet<_> = row.datanodes().collect();
    expect(
        found,
        different.len() == row.replication.copies() && different.len() == row.members.len(),
        || format!("{id} has duplicate members, or the wrong number of them"),
    );
    for member in &row.members {
        expect(found, member.member.0 < counters.member, || {
            format!("{} is not below its counter", member.member)
        });
        let is_known = get::<DatanodeRow>(tables, member.datanode)?.is_some();
        expect(found, is_known, || format!("{id} has the unknown member {}", member.datanode));
    }
    Ok(())
}

fn check_container(
    tables: &dyn ReadTables,
    counters: &Counters,
    id: ContainerId,
    row: &ContainerRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    expect(found, id.0 < counters.container, || format!("{id} is not below its counter"));
    expect(found, row.next_local > 1, || format!("{id} was created without leasing a block"));
    // The members of an adopted container are the datanodes that held a replica when the container
    // was adopted.
    let is_adopted = row.pipeline == LOST_PIPELINE;
    expect(found, is_adopted || row.members.len() == row.replication.copies(), || {
        format!("{id} has the wrong number of members")
    });
    let pipeline = get::<PipelineRow>(tables, row.pipeline)?.map(|pipeline| pipeline.phase);
    let is_settled = row.sequence.is_some();
    let fits = match row.phase {
        ContainerPhase::Open => pipeline == Some(PipelinePhase::Open) && !is_settled,
        ContainerPhase::Closing => {
            matches!(pipeline, Some(PipelinePhase::Open | PipelinePhase::Closing)) && !is_settled
        }
        ContainerPhase::Closed => is_settled && row.was_reported,
        ContainerPhase::QuasiClosed => pipeline.is_none() && !is_settled,
        ContainerPhase::Deleted => true,
    };
    expect(found, fits, || {
        format!("{id} is {:?} on a pipeline that is {pipeline:?}, settled: {is_settled}", row.phase)
    });
    let is_indexed = is_unfinished_in(tables, row.pipeline, id)?;
    expect(found, is_indexed == row.is_unfinished(), || {
        format!("{id} is {:?}, indexed as unfinished: {is_indexed}", row.phase)
    });
    Ok(())
}

fn check_token_key(counters: &Counters, id: u32, key: &TokenKeyRow, found: &mut Vec<String>) {
    expect(found, id < counters.token_key, || format!("token key {id} is not below its counter"));
    let in_order = key.seals_from <= key.seals_until && key.seals_until <= key.expires;
    expect(found, in_order, || format!("token key {id} expires before it stops sealing"));
}

fn check_deletion(
    tables: &dyn ReadTables,
    counters: &Counters,
    id: u64,
    row: &DeletionRow,
    found: &mut Vec<String>,
) -> Result<(), StorageFault> {
    expect(found, id < counters.deletion, || format!("deletion {id} is not below its counter"));
    expect(found, !row.blocks.is_empty(), || format!("deletion {id} contains no blocks"));
    let next_local =
        get::<ContainerRow>(tables, row.container)?.map_or(0, |container| container.next_local);
    let were_leased = row.blocks.iter().all(|local| (1..next_local).contains(local));
    expect(found, were_leased, || format!("deletion {id} names blocks that were never leased"));
    let different: BTreeSet<_> = row.done.iter().collect();
    expect(found, different.len() == row.done.len(), || {
        format!("deletion {id} was acknowledged twice by the same datanode")
    });
    Ok(())
}

fn expect(found: &mut Vec<String>, holds: bool, otherwise: impl FnOnce() -> String) {
    if !holds {
        found.push(otherwise());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::testing::{cluster, open_container, open_pipeline};
    use crate::rows::put;

    #[test]
    fn finds_a_closed_container_that_is_open_again_and_a_counter_that_went_back() {
        let mut tables = cluster(3);
        let pipeline = open_pipeline(&mut tables);
        let container = open_container(&mut tables, pipeline);
        assert_eq!(violations(&tables).expect("reads"), Vec::<String>::new());
        let row = get::<ContainerRow>(&tables, container).expect("reads").expect("the row exists");
        let row = ContainerRow { sequence: Some(7), ..row };
        [container, ContainerId(99)].into_iter().for_each(|id| put(&mut tables, id, &row));
        let found = violations(&tables).expect("reads").join("\n");
        assert!(
            found.contains("settled: true") && found.contains("99 is not below its counter"),
            "{found}"
        );
    }
}
