//! One run of each test. A function panics or deadlocks if its structure has a bug.

#![expect(clippy::expect_used, reason = "these functions are tests")]

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};

use bytes::Bytes;
use shuttle::future::block_on;
use shuttle::rand::{Rng, thread_rng};
use shuttle::thread;
use tables::{ReadTables, StorageFault, Table, Visit, WriteTables};
use types::LogIndex;

use crate::append_order::AppendOrder;
use crate::connections::{ConnectionTable, Source};
use crate::disk::DataFile;
use crate::memory::{MAX_PIECE, MIN_MEMORY, MemoryPool, MemoryUser, upload_needs};
use crate::open_files::{OpenFiles, Slot};
use crate::progress::LogPosition;
use crate::syncer::Syncer;
use crate::table::{TableMachine, TableOptions};
use crate::wire::StreamPosition;
use crate::{Command, Core, Entry, Progress, StateMachine};

/// Runs `work` on this many threads, each with its number, and waits for them.
fn in_parallel(threads: u32, work: impl Fn(u32) + Send + Sync + 'static) {
    let work = Arc::new(work);
    let start = |number| {
        let work = Arc::clone(&work);
        thread::spawn(move || work(number))
    };
    let running: Vec<_> = (0..threads).map(start).collect();
    running.into_iter().for_each(|thread| thread.join().expect("no thread panics"));
}

/// Two uploads and a flush sync the same file. In most runs, the disk loses one of their pages.
pub fn a_sync_succeeds_only_if_its_page_is_durable() {
    let bad = thread_rng().gen_range(0..4);
    let (syncer, file) = (Arc::new(Syncer::default()), Arc::new(DataFile::with_bad_page(bad)));
    in_parallel(3, move |page| {
        file.write(page);
        let synced =
            if page == 0 { syncer.sync_blocking(&file) } else { block_on(syncer.sync(&file)) };
        assert!(synced.is_err() || file.is_durable(page), "page {page} is acknowledged but lost");
        assert!(synced.is_ok() || bad < 3, "a sync has failed on an intact disk");
    });
}

/// Three containers compete for one file descriptor.
pub fn a_file_with_unsynced_bytes_stays_open() {
    let files = OpenFiles::new(1);
    in_parallel(3, move |page| {
        let slot = Arc::<Slot>::default();
        files.open(&slot, || Ok(DataFile::default())).expect("the model opens").write(page);
        let file = slot.get().expect("the file is still open");
        file.sync().expect("the disk is intact");
        assert!(file.is_durable(page));
    });
}

pub fn appends_are_processed_in_the_order_of_their_numbers() {
    let (order, next) = (AppendOrder::default(), AtomicU64::new(0));
    in_parallel(4, move |number| {
        let position = StreamPosition { stream: 1, number: number.into() };
        let deadline = Instant::now() + Duration::from_secs(3600);
        let permit = block_on(order.wait(position, deadline)).expect("no append is missing");
        assert_eq!(next.fetch_add(1, SeqCst), position.number);
        permit.pass();
    });
}

/// Four connections with two requests each compete for two slots, while the listener waits for
/// the table to be empty.
pub fn no_more_connections_are_busy_than_the_limit_allows() {
    let (table, busy) = (ConnectionTable::new(2, 2), AtomicUsize::new(0));
    let shared = Arc::clone(&table);
    in_parallel(5, move |number| {
        if number == 4 {
            return block_on(shared.is_empty());
        }
        let source = Source::client(Ipv4Addr::from_bits(number % 3).into());
        let Ok(slot) = block_on(shared.admit(source)).map(Arc::new) else { return };
        for _ in 0..2 {
            let Ok(_request) = slot.busy() else { return block_on(slot.must_close()) };
            assert!(busy.fetch_add(1, SeqCst) < 2, "three connections are busy");
            thread::yield_now();
            busy.fetch_sub(1, SeqCst);
        }
    });
    block_on(table.is_empty());
}

/// Three uploads of one client share memory for two. Other threads release their buffers.
pub fn uploads_get_their_memory_and_return_all_of_it() {
    static PIECE: [u8; MAX_PIECE] = [0; MAX_PIECE];
    let pool = MemoryPool::new(MIN_MEMORY);
    let shared = Arc::clone(&pool);
    in_parallel(3, move |_| {
        let (client, pace) = (MemoryUser::client(None, None), Arc::default());
        let reservation = block_on(shared.reserve(&client, upload_needs(None), &pace));
        let send = |_| {
            let piece = block_on(reservation.hold(Bytes::from_static(&PIECE)));
            thread::spawn(move || drop(piece))
        };
        let sending: Vec<_> = (0..3).map(send).collect();
        drop(reservation);
        sending.into_iter().for_each(|thread| thread.join().expect("no thread panics"));
    });
    let all = pool.try_reserve(&MemoryUser::System, MIN_MEMORY, &Arc::default());
    assert!(all.is_some(), "some memory has leaked");
}

const ROWS: Table = Table { id: 1, name: "rows" };

/// State machine whose only row has the index of the last entry as its key.
struct LastIndex;

impl Core for LastIndex {
    fn apply(
        &self,
        index: LogIndex,
        _: &[u8],
        tables: &mut dyn WriteTables,
    ) -> Result<Vec<u8>, StorageFault> {
        tables.delete(ROWS, &(index.0 - 1).to_be_bytes());
        tables.put(ROWS, &index.0.to_be_bytes(), Vec::new());
        Ok(Vec::new())
    }
}

fn apply(machine: &TableMachine<LastIndex>, index: u64) {
    let command = Some(Command { request: None, bytes: &[] });
    let applied = Some(LogPosition { term: 1, leader: 1, index });
    let progress = Progress { applied, ..Progress::default() };
    machine
        .apply(&[Entry { index: LogIndex(index), command }], progress)
        .expect("the entry applies");
}

/// Returns the applied index, after checking that the rows belong to it.
fn read(machine: &TableMachine<LastIndex>) -> u64 {
    machine.read(|tables, index| {
        let mut keys = Vec::new();
        let scanned = tables.scan(ROWS, b"", &mut |key, _| {
            keys.push(key.to_vec());
            Ok(Visit::Next)
        });
        scanned.expect("the rows are readable");
        assert_eq!(keys, [index.0.to_be_bytes()]);
        index.0
    })
}

/// One thread applies entries, two flush them and one reads. `file` keeps its rows between runs.
pub fn readers_see_every_applied_entry_during_flushes(file: &Path) {
    let options = TableOptions { cache_bytes: 1 << 20, ..TableOptions::default() };
    let machine = TableMachine::open(file, LastIndex, options).expect("the tables open");
    let first = machine.progress().expect("the progress is in memory").index().0 + 1;
    apply(&machine, first);
    let applied = AtomicU64::new(first);
    in_parallel(4, move |number| match number {
        0 => (first + 1..first + 4).for_each(|index| {
            apply(&machine, index);
            applied.store(index, SeqCst);
        }),
        1 => (0..4).for_each(|_| {
            let before = applied.load(SeqCst);
            assert!(read(&machine) >= before, "a reader has missed an entry");
        }),
        _ => {
            let before = applied.load(SeqCst);
            assert!(
                machine.flush().expect("the tables flush").0 >= before,
                "a flush has missed an entry"
            );
            assert!(read(&machine) >= before, "a flush has hidden an entry");
        }
    });
}
