//! Runs each check with 10,000 random schedules, or as many as `SCHEDULES` says.

use schedules::checks;
use shuttle::scheduler::RandomScheduler;
use shuttle::{Config, Runner};

/// If a run fails, shuttle prints its seed. Set `SHUTTLE_RANDOM_SEED` to repeat it.
fn explore(check: impl Fn() + Send + Sync + 'static) {
    let count = std::env::var("SCHEDULES").ok().and_then(|count| count.parse().ok());
    let mut config = Config::new();
    // redb needs more than the default.
    config.stack_size = 1 << 20;
    Runner::new(RandomScheduler::new(count.unwrap_or(10_000)), config).run(check);
}

#[test]
fn container_syncs() {
    explore(checks::a_sync_succeeds_only_if_its_page_is_durable);
}

#[test]
fn open_files() {
    explore(checks::a_file_with_unsynced_bytes_stays_open);
}

#[test]
fn append_order() {
    explore(checks::appends_are_processed_in_the_order_of_their_numbers);
}

#[test]
fn connection_table() {
    explore(checks::no_more_connections_are_busy_than_the_limit_allows);
}

#[test]
fn memory_pool() {
    explore(checks::uploads_get_their_memory_and_return_all_of_it);
}

#[test]
fn double_buffer() {
    // Syncs on a real disk would take most of the time.
    let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
    let dir = dir.expect("a directory");
    explore(move || {
        checks::readers_see_every_applied_entry_during_flushes(&dir.path().join("rows.redb"));
    });
}
