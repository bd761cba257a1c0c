//! Tests for the log's memory usage and flusher thread.

use super::*;

/// Returns the peak memory of this process so far.
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("procfs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
    line.split_whitespace().next().and_then(|kib| kib.parse().ok()).expect("a number")
}

/// One group appends and purges many entries. Another group is idle, and its few entries are in the
/// first segment.
#[test]
fn a_start_takes_memory_and_disk_space_for_live_entries_alone() {
    const DIR: &str = "LOG_OF_THIS_TEST";
    let options = WalOptions { segment_bytes: 1 << 20, garbage_bytes: 2 << 20, ..small() };
    if let Some(dir) = std::env::var_os(DIR) {
        let before = peak_kib();
        let wal = Wal::open(Path::new(&dir), options).expect("the log opens again");
        println!("{DIR}={}", peak_kib() - before);
        assert_eq!(indexes(&wal, OTHER), (0..10).collect::<Vec<_>>());
        assert_eq!(indexes(&wal, GROUP), (299_900..300_000).collect::<Vec<_>>());
        return;
    }
    let dir = TempDir::new().expect("a folder");
    let wal = Wal::open(dir.path(), options).expect("the log opens");
    start(&wal, OTHER);
    append(&wal, OTHER, 0..10);
    start(&wal, GROUP);
    for end in (1..=300).map(|round| round * 1000) {
        append(&wal, GROUP, end - 1000..end);
        if end % 10_000 == 0 {
            synced(|done| wal.purge(GROUP, at(end - 101), done));
        }
    }
    drop(wal);
    let kept = segments(&dir).len();
    assert!(kept <= 8, "{kept} segments for at most 10,000 live entries");

    // Run in a separate process, so that other tests do not skew the memory measurement.
    let mut again = std::process::Command::new(std::env::current_exe().expect("this test"));
    let name = "wal::tests::resources::a_start_takes_memory_and_disk_space_for_live_entries_alone";
    let output =
        again.args(["--exact", name, "--nocapture"]).env(DIR, dir.path()).output().expect("runs");
    let output = String::from_utf8_lossy(&output.stdout).into_owned();
    let took = output.lines().find_map(|line| line.split_once(&format!("{DIR}=")));
    let took: u64 =
        took.and_then(|(_, kib)| kib.trim().parse().ok()).unwrap_or_else(|| panic!("{output}"));
    assert!(took < 12 << 10, "{took} KiB to open a log of 110 live entries");
    assert!(output.contains("1 passed"), "{output}");
}

#[test]
fn a_panic_of_the_writing_thread_fails_the_log() {
    let dir = TempDir::new().expect("a folder");
    let wal = open(&dir);
    start(&wal, GroupId(1));
    wal.append(GroupId(1), vec![(at(0), payload(0))], Box::new(|_| panic!("intentional panic")));
    let (said, outcome) = std::sync::mpsc::channel();
    // This append fails, whether it is queued before or after the thread ends.
    wal.append(
        GroupId(1),
        vec![(at(1), payload(1))],
        Box::new(move |outcome| said.send(outcome.is_err()).expect("listens")),
    );
    assert!(outcome.recv_timeout(std::time::Duration::from_secs(20)).unwrap_or(true));
    while wal.failure().borrow().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(2));
    }
}
