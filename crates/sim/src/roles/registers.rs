//! Small replicated service for testing `raft-node` on its own: registers with conditional writes.

#![expect(unreachable_pub, reason = "the macro declares what an api package exports")]

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use minicbor::{Decode, Encode};
use raft_node::{Core, Group, OpenError, TableMachine, TableOptions};
use rpc::{CallContext, CallError, Never, PeerRole, Service};
use runtime::Shutdown;
use tables::{ReadTables, StorageFault, Table, WriteTables, decode, encode};
use types::{GroupId, LogIndex};

use super::context;
use crate::checkers::linearizable::{Action, Value};
use crate::member::Role;
use crate::network::Connector;
use crate::planted::Bug;
use crate::workload::{Outcome, Store};

const REGISTERS: Table = Table { id: 1, name: "registers" };

/// Writes a register. If `expected` is set, the register must have this value.
#[derive(Debug, Clone, Copy, Encode, Decode)]
pub struct Write {
    #[n(0)]
    pub key: u64,
    #[n(1)]
    pub expected: Option<Expected>,
    #[n(2)]
    pub value: Option<u64>,
}

#[derive(Debug, Clone, Copy, Encode, Decode)]
pub struct Expected {
    #[n(0)]
    pub value: Option<u64>,
}

rpc::service! {
    /// Registers that each hold a 64-bit number.
    pub trait Registers = 60, client RegistersClient, server RegistersServer {
        /// Returns false if the register did not have the expected value.
        1 write(Write) -> bool, rejects Never, from [Gateway];
        2 read(u64) -> Option<u64>, rejects Never, from [Gateway];
    }
}

#[derive(Debug)]
pub(crate) struct RegistersCore;

fn get(tables: &dyn ReadTables, key: u64) -> Result<Value, StorageFault> {
    let row = tables.get(REGISTERS, &key.to_be_bytes())?;
    row.map(|row| decode(&row, "register")).transpose()
}

impl Core for RegistersCore {
    fn apply(
        &self,
        _: LogIndex,
        command: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        let Write { key, expected, value } = decode(command, "write")?;
        let before = get(&*tables, key)?;
        let is_met = expected.is_none_or(|expected| expected.value == before);
        match value {
            _ if !is_met => {}
            Some(value) => tables.put(REGISTERS, &key.to_be_bytes(), encode(&value)),
            None => tables.delete(REGISTERS, &key.to_be_bytes()),
        }
        Ok(encode(&is_met))
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct RegistersRole;

impl Role for RegistersRole {
    type Core = RegistersCore;
    const ROLE: PeerRole = PeerRole::Om;
    const GROUP: GroupId = GroupId(7);

    fn open(
        &self,
        dir: &Path,
        options: TableOptions,
    ) -> Result<Arc<TableMachine<RegistersCore>>, OpenError> {
        TableMachine::open(&dir.join("rows.redb"), RegistersCore, options)
    }

    fn serve(
        &self,
        group: Group,
        machine: Arc<TableMachine<RegistersCore>>,
        _: Arc<Connector>,
        _: Shutdown,
    ) -> Result<Arc<dyn Service>, String> {
        let former_leader = LAST_LEADER.load(Ordering::Relaxed);
        Ok(Arc::new(RegistersServer(Arc::new(LocalRegisters { group, machine, former_leader }))))
    }

    fn violations(_: &dyn ReadTables) -> Result<Vec<String>, StorageFault> {
        Ok(Vec::new())
    }
}

/// Last member that served a read as the leader, for [`Bug::RestoredLeader`].
static LAST_LEADER: AtomicU64 = AtomicU64::new(0);

/// The service on one member.
struct LocalRegisters {
    /// Value of [`LAST_LEADER`] when this process started.
    former_leader: u64,
    group: Group,
    machine: Arc<TableMachine<RegistersCore>>,
}

#[async_trait]
impl Registers for LocalRegisters {
    async fn write(&self, cx: CallContext, write: Write) -> Result<bool, CallError<Never>> {
        if Bug::EarlyCondition.is_planted()
            && let Some(Expected { value }) = write.expected
        {
            if self.read(cx.clone(), write.key).await? != value {
                return Ok(false);
            }
            return self.write(cx, Write { expected: None, ..write }).await;
        }
        let request = (!Bug::RepeatedRequest.is_planted()).then_some(cx.request_id);
        let proposed = self.group.propose(request, encode(&write), cx.deadline).await?;
        decode(&proposed.answer, "answer").map_err(|fault| CallError::Unknown(fault.to_string()))
    }

    async fn read(&self, cx: CallContext, key: u64) -> Result<Option<u64>, CallError<Never>> {
        let is_leader = self.group.is_leader();
        let is_restored = Bug::RestoredLeader.is_planted()
            && self.former_leader == self.group.me().0
            && self.group.leader().is_none();
        if is_leader && Bug::RestoredLeader.is_planted() {
            LAST_LEADER.store(self.group.me().0, Ordering::Relaxed);
        }
        if !(is_restored || (Bug::ReadWithoutQuorum.is_planted() && is_leader)) {
            self.group.read_barrier(cx.deadline).await?;
        }
        self.machine.read(|tables, _| get(tables, key)).map_err(CallError::unavailable)
    }
}

#[async_trait]
impl Store for RegistersClient {
    async fn read(&self, key: u64) -> Outcome {
        match Registers::read(self, context(), key).await {
            Ok(value) => Outcome::Done(Action::Read(value)),
            Err(_) => Outcome::Failed,
        }
    }

    async fn write(&self, key: u64, expected: Option<Value>, value: Value) -> Outcome {
        let write = Write { key, expected: expected.map(|value| Expected { value }), value };
        match (Registers::write(self, context(), write).await, expected) {
            (Ok(true), _) => Outcome::Done(Action::Write { expected, value }),
            (Ok(false), Some(expected)) => Outcome::Done(Action::Rejected { expected }),
            (Ok(false), None) => panic!("an unconditional write was rejected"),
            (Err(CallError::Unknown(_)), _) => Outcome::Unknown(Action::Write { expected, value }),
            (Err(_), _) => Outcome::Failed,
        }
    }
}
