//! Calculates the MD5s of large uploads on another thread, several at once.
//!
//! MD5 is the slowest step of an upload, and one message cannot be split. However, the SIMD lanes
//! of a core hash eight messages in about the time of one. Each upload therefore takes a lane and
//! queues its data there. A lane is *due* when its queue is long or its upload is waiting for it.
//! The thread starts only when a lane is due, so the other lanes have time to fill.
//!
//! The thread hashes only data that has arrived. It never waits for a client to send more.

use std::collections::VecDeque;
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use gateway_core::{S3Error, S3ErrorCode};
use md5_many::{Md5Many, Md5State};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use types::Md5;

/// Minimum length of a body. A shorter one gains too little to pay for the thread switches.
const MIN_BODY: u64 = 256 << 10;
/// Number of lanes that are hashed in one step.
const WIDTH: usize = 8;
/// Maximum number of lanes in a group. If there are more than [`WIDTH`], they take turns.
const MAX_LANES: usize = 64;
/// Number of bytes that each lane hashes in one step. Smaller pieces are copied, because each piece
/// can keep a whole read buffer in memory.
const CHUNK: usize = 32 << 10;
/// Number of chunks that a lane may queue before it is due.
const DUE_CHUNKS: usize = (1 << 20) / CHUNK;
/// Number of chunks that the only lane of a group may queue before it is due. It is lower, because
/// this lane gains nothing by waiting.
const DUE_CHUNKS_ALONE: usize = DUE_CHUNKS / 4;
/// Number of chunks in a lane at which its upload waits.
const MAX_CHUNKS: usize = 2 * DUE_CHUNKS;

/// All lanes of a gateway.
#[derive(Debug)]
pub(crate) struct Md5Lanes(Vec<Arc<Group>>);

impl Md5Lanes {
    /// Creates at most one group for every two cores. Together, they queue about `memory` bytes at
    /// most, which the upload memory pool does not count.
    pub(crate) fn new(memory: usize) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        // Without AVX2, each upload gets its own thread.
        let capacity = if Md5Many::new().lanes() >= WIDTH { MAX_LANES } else { 1 };
        let max_chunks = (capacity.min(WIDTH) * MAX_CHUNKS).min(memory / CHUNK).max(1);
        let groups = (memory / CHUNK / max_chunks).min(cores / 2).max(1);
        Self::with_groups(groups, capacity, max_chunks)
    }

    fn with_groups(groups: usize, capacity: usize, max_chunks: usize) -> Self {
        let group = || Arc::new(Group { capacity, max_chunks, state: Mutex::default() });
        Self(std::iter::repeat_with(group).take(groups).collect())
    }

    /// Takes a lane for a body of this length. Returns `None` if the body is short or all lanes are
    /// in use.
    pub(crate) fn take(&self, length: u64) -> Option<LaneHasher> {
        if length < MIN_BODY {
            return None;
        }
        // Give one group `WIDTH` uploads before using the next, so that fewer threads run.
        let load = |group: &&Arc<Group>| {
            let state = group.state.lock();
            (state.has_failed, state.lanes.len() / group.capacity.min(WIDTH))
        };
        self.0.iter().min_by_key(load)?.take()
    }
}

/// Lanes that are hashed together, by one thread.
#[derive(Debug)]
struct Group {
    /// Maximum number of lanes.
    capacity: usize,
    /// Number of chunks in all lanes at which an upload waits.
    max_chunks: usize,
    state: Mutex<GroupState>,
}

#[derive(Debug, Default)]
struct GroupState {
    lanes: VecDeque<Lane>,
    next_id: u64,
    is_running: bool,
    /// Whether the thread has panicked. The group then accepts no more uploads.
    has_failed: bool,
}

#[derive(Debug)]
struct Lane {
    id: u64,
    md5: Md5State,
    /// Chunks that `md5` does not cover yet, including the one that the thread is hashing.
    chunks: VecDeque<Bytes>,
    /// Whether the thread must run until `chunks` is empty.
    is_due: bool,
    /// The upload waits until `chunks` has this length.
    wake_at: Option<usize>,
    progress: Arc<Notify>,
}

impl GroupState {
    /// Records that the first chunk of a lane has been hashed, and gives the other lanes a turn.
    /// Does nothing if the upload has ended in the meantime.
    fn advance(&mut self, id: u64, md5: Md5State) {
        let position = self.lanes.iter().position(|lane| lane.id == id);
        let Some(mut lane) = position.and_then(|at| self.lanes.remove(at)) else { return };
        lane.md5 = md5;
        // Dropped after the lane is back, so that `Group::fail` finds the lane after a panic.
        let _hashed = lane.chunks.pop_front();
        lane.is_due &= !lane.chunks.is_empty();
        if lane.wake_at.take_if(|length| lane.chunks.len() <= *length).is_some() {
            lane.progress.notify_one();
        }
        self.lanes.push_back(lane);
    }

    fn chunks(&self) -> usize {
        self.lanes.iter().map(|lane| lane.chunks.len()).sum()
    }

    fn own_lane(&mut self, hasher: &LaneHasher) -> &mut Lane {
        let lane = self.lanes.iter_mut().find(|lane| lane.id == hasher.id);
        lane.expect("a lane exists until its hasher is dropped")
    }
}

impl Group {
    fn take(self: &Arc<Self>) -> Option<LaneHasher> {
        let mut state = self.state.lock();
        if state.lanes.len() == self.capacity || state.has_failed {
            return None;
        }
        let (id, progress) = (state.next_id, Arc::new(Notify::new()));
        state.next_id += 1;
        state.lanes.push_back(Lane {
            id,
            md5: Md5State::new(),
            chunks: VecDeque::new(),
            is_due: false,
            wake_at: None,
            progress: Arc::clone(&progress),
        });
        Some(LaneHasher { group: Arc::clone(self), id, progress, partial: Vec::new() })
    }

    /// Fails the uploads of this group, which would otherwise wait forever.
    fn fail(&self) {
        let mut state = self.state.lock();
        state.has_failed = true;
        state.lanes.iter().for_each(|lane| lane.progress.notify_one());
    }

    /// Hashes chunks until no lane is due. Blocks the calling thread.
    fn run(&self) {
        let engine = Md5Many::new();
        let (mut ids, mut chunks) = (Vec::new(), Vec::new());
        let mut md5s = [Md5State::new(); WIDTH];
        loop {
            let mut state = self.state.lock();
            for (id, md5) in ids.drain(..).zip(&md5s) {
                state.advance(id, *md5);
            }
            if !state.lanes.iter().any(|lane| lane.is_due) {
                state.is_running = false;
                return;
            }
            let lanes = |is_due| state.lanes.iter().filter(move |lane| lane.is_due == is_due);
            let ready = lanes(true).chain(lanes(false));
            let ready = ready.filter_map(|lane| Some((lane, lane.chunks.front()?)));
            for (md5, (lane, chunk)) in md5s.iter_mut().zip(ready) {
                *md5 = lane.md5;
                ids.push(lane.id);
                chunks.push(chunk.clone());
            }
            drop(state);
            hash(engine, &mut md5s, &chunks);
            chunks.clear();
        }
    }
}

/// Adds each chunk to the state with the same index. The other states become meaningless.
fn hash(engine: Md5Many, md5s: &mut [Md5State; WIDTH], chunks: &[Bytes]) {
    match chunks {
        [] => {}
        [only] => md5s[0].update(only),
        // The library is fast only if all lanes are full, so the spare ones repeat the first chunk.
        [first, ..] => {
            let inputs: [&[u8]; WIDTH] = std::array::from_fn(|i| &**chunks.get(i).unwrap_or(first));
            engine.update_many(md5s, &inputs);
        }
    }
}

/// Calculates the MD5 of one upload. Dropping it frees its lane.
#[derive(Debug)]
pub(crate) struct LaneHasher {
    group: Arc<Group>,
    id: u64,
    progress: Arc<Notify>,
    /// Bytes after the last whole chunk.
    partial: Vec<u8>,
}

impl LaneHasher {
    /// Adds the next bytes. Waits if the thread is too far behind.
    pub(crate) async fn update(&mut self, mut data: Bytes) -> Result<(), S3Error> {
        while let Some(chunk) = self.next_chunk(&mut data) {
            if let Some(length) = self.push(chunk) {
                self.hash_down_to(length).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn finish(self) -> Result<Md5, S3Error> {
        let mut md5 = self.hash_down_to(0).await?;
        md5.update(&self.partial);
        Ok(Md5(md5.finalize()))
    }

    /// Splits off a whole chunk. If there are too few bytes, keeps them for the next call.
    fn next_chunk(&mut self, data: &mut Bytes) -> Option<Bytes> {
        if self.partial.is_empty() && data.len() >= CHUNK {
            return Some(data.split_to(CHUNK));
        }
        if data.is_empty() {
            return None;
        }
        let missing = CHUNK - self.partial.len();
        self.partial.reserve_exact(missing);
        self.partial.extend_from_slice(&data.split_to(missing.min(data.len())));
        (self.partial.len() == CHUNK).then(|| std::mem::take(&mut self.partial).into())
    }

    /// Queues a chunk. If the lane or the group is full, returns the number of chunks to which the
    /// lane must shrink before the next one.
    fn push(&self, chunk: Bytes) -> Option<usize> {
        let mut state = self.group.state.lock();
        let limit = if state.lanes.len() == 1 { DUE_CHUNKS_ALONE } else { DUE_CHUNKS };
        let lane = state.own_lane(self);
        lane.chunks.push_back(chunk);
        let length = lane.chunks.len();
        let is_group_full = state.chunks() >= self.group.max_chunks;
        if length > limit {
            self.make_due(state);
        }
        if is_group_full { Some(0) } else { (length >= MAX_CHUNKS).then_some(DUE_CHUNKS) }
    }

    /// Waits until the lane has at most `length` chunks, and returns its state.
    async fn hash_down_to(&self, length: usize) -> Result<Md5State, S3Error> {
        loop {
            {
                let mut state = self.group.state.lock();
                if state.has_failed {
                    return Err(S3ErrorCode::InternalError.into());
                }
                let lane = state.own_lane(self);
                if lane.chunks.len() <= length {
                    return Ok(lane.md5);
                }
                lane.wake_at = Some(length);
                self.make_due(state);
            }
            self.progress.notified().await;
        }
    }

    /// Lets the thread hash all chunks of the lane, which must not be empty.
    fn make_due(&self, mut state: MutexGuard<'_, GroupState>) {
        state.own_lane(self).is_due = true;
        if !std::mem::replace(&mut state.is_running, true) {
            drop(state);
            let group = Arc::clone(&self.group);
            tokio::task::spawn_blocking(move || {
                if catch_unwind(AssertUnwindSafe(|| group.run())).is_err() {
                    group.fail();
                }
            });
        }
    }
}

impl Drop for LaneHasher {
    fn drop(&mut self) {
        self.group.state.lock().lanes.retain(|lane| lane.id != self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;
    use md5::Digest;

    use super::*;

    /// Returns bytes that differ for each seed and do not repeat from chunk to chunk.
    fn noise(seed: usize, length: usize) -> Bytes {
        let mut state = seed as u64;
        let mut next = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 56) as u8
        };
        (0..length).map(|_| next()).collect()
    }

    /// Calculates an MD5 with another library.
    fn reference(data: &[u8]) -> Md5 {
        Md5(md5::Md5::digest(data).into())
    }

    fn new_lanes(groups: usize, capacity: usize) -> Md5Lanes {
        Md5Lanes::with_groups(groups, capacity, WIDTH * MAX_CHUNKS)
    }

    fn take(lanes: &Md5Lanes) -> LaneHasher {
        lanes.take(MIN_BODY).expect("a free lane")
    }

    fn queued(hasher: &LaneHasher) -> usize {
        hasher.group.state.lock().own_lane(hasher).chunks.len()
    }

    #[tokio::test]
    async fn the_first_upload_that_finishes_hashes_the_data_of_the_others() {
        let lanes = new_lanes(1, WIDTH);
        for count in 1..=WIDTH {
            let mut uploads = Vec::new();
            for i in 0..count {
                let (mut hasher, data) = (take(&lanes), noise(i, (i + 1) * CHUNK + 9 * i));
                hasher.update(data.clone()).await.expect("no failure");
                assert_eq!(queued(&hasher), i + 1);
                uploads.push((hasher, data));
            }
            while let Some((hasher, data)) = uploads.pop() {
                assert_eq!(
                    hasher.finish().await.expect("no failure"),
                    reference(&data),
                    "with {count} uploads"
                );
                assert!(uploads.iter().all(|(other, _)| queued(other) == 0));
            }
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn uploads_that_come_and_go_get_their_own_md5() {
        const PIECES: [usize; WIDTH] =
            [63, 1000, 8192, CHUNK - 1, CHUNK, CHUNK + 1, 99_999, 1 << 22];
        let lanes = Arc::new(new_lanes(1, MAX_LANES));
        let client = |(number, piece): (usize, usize)| {
            let lanes = Arc::clone(&lanes);
            tokio::spawn(async move {
                let all = noise(number, 3 << 20);
                for (round, length) in [0, 55, CHUNK, 700_001, 3 << 20, 1 << 20].iter().enumerate()
                {
                    let (mut hasher, data) = (take(&lanes), all.slice(..length));
                    for bytes in data.chunks(piece) {
                        hasher.update(data.slice_ref(bytes)).await.expect("no failure");
                        assert!(queued(&hasher) < MAX_CHUNKS);
                    }
                    // Some clients disconnect while their data is being hashed.
                    if (number + round) % 3 != 0 {
                        assert_eq!(
                            hasher.finish().await.expect("no failure"),
                            reference(&data),
                            "{piece}, {length}"
                        );
                    }
                }
            })
        };
        let clients = PIECES.into_iter().cycle().take(WIDTH + 3).enumerate().map(client);
        futures_util::future::try_join_all(clients).await.expect("no client fails");
    }

    #[tokio::test]
    async fn stalled_clients_that_fill_the_group_do_not_stop_another_upload() {
        let (lanes, data) = (Md5Lanes::with_groups(1, MAX_LANES, 21), noise(1, 3 << 20));
        let mut uploads: Vec<_> = (0..11).map(|_| take(&lanes)).collect();
        for stalled in &mut uploads[..10] {
            stalled.update(data.slice(..2 * CHUNK + 1)).await.expect("no failure");
        }
        let upload = async {
            let mut hasher = uploads.remove(10);
            hasher.update(data.clone()).await?;
            hasher.finish().await
        };
        let md5 = tokio::time::timeout(Duration::from_secs(60), upload).await.expect("in time");
        assert_eq!(md5.expect("no failure"), reference(&data));
    }

    #[tokio::test]
    async fn a_failed_thread_wakes_its_uploads_and_gets_no_new_ones() {
        let lanes = new_lanes(2, MAX_LANES);
        let (group, mut hasher) = (&lanes.0[0], take(&lanes));
        group.state.lock().is_running = true;
        hasher.update(noise(1, CHUNK)).await.expect("no failure");
        let mut finishing = std::pin::pin!(hasher.finish());
        assert!(finishing.as_mut().now_or_never().is_none());
        group.fail();
        assert!(finishing.now_or_never().expect("woken").is_err());
        assert!(Arc::ptr_eq(&take(&lanes).group, &lanes.0[1]));
        lanes.0[1].fail();
        assert!(lanes.take(MIN_BODY).is_none());
    }

    #[tokio::test]
    async fn a_panic_in_the_thread_fails_the_upload() {
        struct PanicOnDrop(Bytes);
        impl AsRef<[u8]> for PanicOnDrop {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }
        impl Drop for PanicOnDrop {
            fn drop(&mut self) {
                panic!("this test panics on purpose");
            }
        }
        let mut hasher = take(&new_lanes(1, MAX_LANES));
        // The thread drops the first chunk before it hashes the second.
        hasher.update(Bytes::from_owner(PanicOnDrop(noise(1, CHUNK)))).await.expect("queued");
        hasher.update(noise(2, CHUNK)).await.expect("queued");
        let finished = tokio::time::timeout(Duration::from_secs(30), hasher.finish()).await;
        assert!(finished.expect("the upload must not hang").is_err());
    }

    #[test]
    fn the_groups_stay_within_their_memory() {
        for memory in [CHUNK, 1 << 20, 20 << 20, 1 << 30] {
            let chunks: usize = Md5Lanes::new(memory).0.iter().map(|group| group.max_chunks).sum();
            assert!((CHUNK..=memory).contains(&(chunks * CHUNK)), "{chunks} chunks in {memory}");
        }
    }

    #[tokio::test]
    async fn many_uploads_together_queue_a_bounded_number_of_chunks() {
        let (lanes, data) = (new_lanes(1, MAX_LANES), noise(1, DUE_CHUNKS * CHUNK));
        let mut uploads: Vec<_> = (0..3 * WIDTH).map(|_| take(&lanes)).collect();
        for hasher in &mut uploads {
            hasher.update(data.clone()).await.expect("no failure");
            assert!(hasher.group.state.lock().chunks() < hasher.group.max_chunks);
        }
        let expected = reference(&data);
        for hasher in uploads {
            assert_eq!(hasher.finish().await.expect("no failure"), expected);
        }
    }

    #[test]
    fn uploads_fill_the_registers_of_one_group_before_they_use_the_next() {
        let lanes = new_lanes(2, MAX_LANES);
        let mut uploads = Vec::new();
        for expected in [[WIDTH, 0], [WIDTH, WIDTH], [2 * WIDTH, WIDTH]] {
            uploads.extend((0..WIDTH).map(|_| take(&lanes)));
            assert_eq!([0, 1].map(|i| lanes.0[i].state.lock().lanes.len()), expected);
        }
    }

    #[test]
    fn a_lane_is_free_again_when_its_upload_ends() {
        let lanes = new_lanes(2, 1);
        assert!(lanes.take(MIN_BODY - 1).is_none());
        let (first, _second) = (take(&lanes), take(&lanes));
        assert!(lanes.take(MIN_BODY).is_none());
        drop(first);
        assert!(lanes.take(MIN_BODY).is_some());
    }
}
