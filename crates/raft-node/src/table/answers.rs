//! Stores the results of recent requests as rows. Members replicate them and include them in
//! snapshots, so every member can deduplicate retries.
//!
//! The results are in the reserved table 255: slot (log index mod [`SLOTS`], 2 bytes, big-endian) →
//! request id, index, result. A new result replaces the previous one in its slot. A request that is
//! retried after [`SLOTS`] later entries would therefore be applied again, so callers stop retrying
//! long before that ([`rpc::RETRY_WITHIN`]).

use std::collections::HashMap;

use bytes::Bytes;
use minicbor::{Decode, Encode};
use tables::{ReadTables, StorageFault, Table, Visit, WriteTables};
use types::{LogIndex, RequestId};

pub(super) const ANSWERS: Table = Table { id: 255, name: "answers" };

/// Number of stored results. This is the number of commands that a group can process within
/// [`rpc::RETRY_WITHIN`] at 8,000 commands per second. When all slots are used, the rows take about
/// 10 MB.
pub(super) const SLOTS: u64 = 1 << 16;

#[derive(Encode, Decode)]
struct AnswerRow {
    #[n(0)]
    request: RequestId,
    #[n(1)]
    index: LogIndex,
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    answer: Vec<u8>,
}

/// Rows of [`ANSWERS`] by request id. The map is never iterated, because `HashMap` order is
/// nondeterministic.
#[derive(Debug, Default)]
pub(super) struct AnswerCache {
    by_request: HashMap<RequestId, (LogIndex, Bytes)>,
    by_slot: HashMap<u64, RequestId>,
}

impl AnswerCache {
    pub(super) fn load(tables: &impl ReadTables) -> Result<Self, StorageFault> {
        let mut answers = Self::default();
        tables.scan(ANSWERS, &[], &mut |_, value| {
            let row: AnswerRow = tables::decode(value, "answer row")?;
            answers.remember(row.request, row.index, Bytes::from(row.answer));
            Ok(Visit::Next)
        })?;
        Ok(answers)
    }

    pub(super) fn get(&self, request: RequestId) -> Option<Bytes> {
        self.by_request.get(&request).map(|(_, answer)| answer.clone())
    }

    pub(super) fn store(
        &mut self,
        request: RequestId,
        index: LogIndex,
        answer: &Bytes,
        tables: &mut impl WriteTables,
    ) {
        let slot = ((index.0 % SLOTS) as u16).to_be_bytes();
        let row = AnswerRow { request, index, answer: answer.to_vec() };
        tables.put(ANSWERS, &slot, tables::encode(&row));
        self.remember(request, index, answer.clone());
    }

    fn remember(&mut self, request: RequestId, index: LogIndex, answer: Bytes) {
        if let Some(former) = self.by_slot.insert(index.0 % SLOTS, request) {
            self.by_request.remove(&former);
        }
        self.by_request.insert(request, (index, answer));
    }
}
