//! Audit log: writes one line of JSON for every request, once its response has been sent or
//! aborted.
//!
//! Each line records who made the request, what was requested, and what the outcome was. For
//! administrative changes, it also has the parameters that identify the change
//! ([`AuditParameters`]). Nothing else from the body or the query is logged, because the query of a
//! presigned URL contains its signature. The user agent is the only header that is logged. JSON
//! escapes control characters in names.
//!
//! Clients control part of the content, so both the length of a line and the size of the queue are
//! limited. A failed write loses only the lines in that batch. The writer counts and reports them,
//! and continues with the next batch.

mod parameters;

use std::borrow::Cow;
use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use gateway_core::dates::iso8601;
use parking_lot::Mutex;
use serde::{Serialize, Serializer};
use smol_str::SmolStr;
use tracing::{error, info};
use types::Timestamp;

pub use parameters::AuditParameters;
pub(crate) use parameters::shortened;

/// Destination of the audit log. `record` takes a complete line without the line break, and must
/// not block.
pub trait AuditSink: Send + Sync + fmt::Debug {
    fn record(&self, line: String);

    /// Waits up to a few seconds for all recorded lines to be written. Called before the process
    /// exits.
    fn flush(&self) {}

    /// Returns a status message about recently dropped audit lines, or `None` if there were none.
    fn problem(&self) -> Option<String> {
        None
    }
}

/// Maximum number of lines in the queue: about a second's worth at full load.
const MAX_WAITING_LINES: usize = 32_768;
/// Maximum size of the queue, in bytes. A typical line is 400 bytes long.
const MAX_WAITING_BYTES: usize = 8 << 20;
/// How long the writer sleeps after draining the queue. Lines that arrive in the meantime do not
/// wake the writer thread and are batched into one write.
const BATCH_INTERVAL: Duration = Duration::from_millis(10);
/// Size at which a batch of lines is written.
const BATCH_BYTES: usize = 64 << 10;
const FLUSH_WITHIN: Duration = Duration::from_secs(5);
/// How long `trioxide admin status` keeps reporting lost lines after the last loss.
const REPORT_LOSS_FOR: Duration = Duration::from_secs(3600);

/// Writes to standard output or to a file. Writes happen on a dedicated thread, so that a slow disk
/// or reader does not delay requests.
#[derive(Debug)]
pub struct AuditLog {
    entries: SyncSender<Message>,
    waiting_bytes: Arc<AtomicUsize>,
    losses: Arc<Losses>,
}

enum Message {
    Line(String),
    /// Signals this channel once all earlier lines have been written.
    Flush(Sender<()>),
}

impl AuditLog {
    pub fn stdout() -> io::Result<Self> {
        // Bypass the standard library's buffer: it hides how many bytes of a failed write were
        // written.
        Self::start(Output::new(io::stdout().as_fd().try_clone_to_owned()?.into(), None))
    }

    /// Appends to a file that only its owner can read, because the log reveals who did what. If the
    /// file is renamed or removed, the log creates a new one at the same path, so log rotation
    /// needs no signal.
    pub fn file(path: &Path) -> io::Result<Self> {
        Self::start(Output::new(open(path)?, Some(path.to_owned())))
    }

    fn start(mut output: Output) -> io::Result<Self> {
        let (entries, queue) = sync_channel(MAX_WAITING_LINES);
        let waiting_bytes = Arc::new(AtomicUsize::new(0));
        let losses = Arc::new(Losses::default());
        let (waiting, lost) = (Arc::clone(&waiting_bytes), Arc::clone(&losses));
        thread::Builder::new()
            .name("audit".to_owned())
            .spawn(move || write_all(&mut output, &queue, &waiting, &lost))?;
        Ok(Self { entries, waiting_bytes, losses })
    }
}

impl AuditSink for AuditLog {
    fn record(&self, line: String) {
        let length = line.len();
        let waiting = self.waiting_bytes.fetch_add(length, Ordering::AcqRel);
        if waiting + length > MAX_WAITING_BYTES
            || self.entries.try_send(Message::Line(line)).is_err()
        {
            self.waiting_bytes.fetch_sub(length, Ordering::AcqRel);
            self.losses.add(1, "lines arrived faster than they could be written");
        }
    }

    fn flush(&self) {
        let (done, written) = channel();
        if self.entries.send(Message::Flush(done)).is_ok() {
            // A stalled reader of our output must not delay process exit.
            let _ = written.recv_timeout(FLUSH_WITHIN);
        }
    }

    fn problem(&self) -> Option<String> {
        self.losses.describe(Instant::now())
    }
}

/// Tracks lines that could not be written.
#[derive(Debug, Default)]
struct Losses(Mutex<Option<Loss>>);

#[derive(Debug, Clone)]
struct Loss {
    lines: u64,
    last: Instant,
    cause: String,
}

impl Losses {
    fn add(&self, lines: u64, cause: &str) {
        metrics::counter!("gateway_audit_lines_dropped_total").increment(lines);
        let mut loss = self.0.lock();
        let lines = lines + loss.as_ref().map_or(0, |before| before.lines);
        *loss = Some(Loss { lines, last: Instant::now(), cause: cause.to_owned() });
    }

    fn describe(&self, now: Instant) -> Option<String> {
        let Loss { lines, last, cause } = self.0.lock().clone()?;
        let ago = now.saturating_duration_since(last);
        (ago < REPORT_LOSS_FOR).then(|| {
            let ago = ago.as_secs();
            format!(
                "the audit log is incomplete: {lines} lines lost since startup, \
                 the last {ago} s ago: {cause}"
            )
        })
    }
}

struct Output {
    file: File,
    /// `None` for standard output, which is never rotated.
    path: Option<PathBuf>,
    /// Whether the last write ended in the middle of a line.
    is_torn: bool,
    is_failing: bool,
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o600).open(path)
}

/// Returns whether `path` still refers to the open file, that is, the file has not been rotated.
fn is_at(file: &File, path: &Path) -> bool {
    let identity = |metadata: std::fs::Metadata| (metadata.dev(), metadata.ino());
    match (file.metadata(), std::fs::metadata(path)) {
        (Ok(open), Ok(named)) => identity(open) == identity(named),
        (Err(_), _) | (_, Err(_)) => false,
    }
}

impl Output {
    fn new(file: File, path: Option<PathBuf>) -> Self {
        Self { file, path, is_torn: false, is_failing: false }
    }

    /// Opens the new file if the old one was rotated. If that fails, the log keeps writing to the
    /// old one.
    fn follow_rotation(&mut self) -> io::Result<()> {
        if let Some(path) = &self.path
            && !is_at(&self.file, path)
        {
            self.file = open(path)?;
            self.is_torn = false;
            info!(path = %path.display(), "the audit log was rotated, opened the new file");
        }
        Ok(())
    }

    /// Writes complete lines. An error includes the number of lines that were not written.
    fn write(&mut self, lines: &[u8]) -> Result<(), (u64, io::Error)> {
        let lost = |from: usize, error| {
            let rest = lines.get(from..).unwrap_or_default();
            (rest.iter().filter(|byte| **byte == b'\n').count() as u64, error)
        };
        if let Err(error) = self.follow_rotation()
            && !self.is_failing
        {
            error!(%error, "cannot reopen the rotated audit log, writing to the old file");
        }
        if self.is_torn {
            self.write_some(b"\n").map_err(|error| lost(0, error))?;
            self.is_torn = false;
        }
        let mut written = 0;
        while let Some(rest) = lines.get(written..).filter(|rest| !rest.is_empty()) {
            match self.write_some(rest) {
                Ok(count) => written += count,
                Err(error) => {
                    self.is_torn = written > 0 && lines.get(written - 1) != Some(&b'\n');
                    return Err(lost(written, error));
                }
            }
        }
        Ok(())
    }

    fn write_some(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = loop {
            match self.file.write(bytes) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                written => break written?,
            }
        };
        if written == 0 { Err(io::ErrorKind::WriteZero.into()) } else { Ok(written) }
    }
}

/// Writes batches of lines until the [`AuditLog`] is dropped. Errors do not end the loop.
fn write_all(
    output: &mut Output,
    queue: &Receiver<Message>,
    waiting_bytes: &AtomicUsize,
    losses: &Losses,
) {
    while let Ok(first) = queue.recv() {
        let (mut batch, mut flushed) = (Vec::new(), Vec::new());
        for entry in std::iter::once(first).chain(queue.try_iter()) {
            match entry {
                Message::Line(line) => {
                    waiting_bytes.fetch_sub(line.len(), Ordering::AcqRel);
                    batch.extend_from_slice(line.as_bytes());
                    batch.push(b'\n');
                }
                Message::Flush(done) => flushed.push(done),
            }
            if batch.len() >= BATCH_BYTES {
                break;
            }
        }
        match output.write(&batch) {
            Ok(()) if output.is_failing && !batch.is_empty() => {
                output.is_failing = false;
                info!("audit log writes have resumed");
            }
            Ok(()) => {}
            Err((lines, error)) => {
                losses.add(lines, &error.to_string());
                // Log this once per outage, not once per request.
                if !std::mem::replace(&mut output.is_failing, true) {
                    error!(
                        %error,
                        lines,
                        "cannot write the audit log, dropping lines until writes succeed"
                    );
                }
            }
        }
        for done in flushed {
            let _ = done.send(());
        }
        if batch.len() < BATCH_BYTES {
            thread::sleep(BATCH_INTERVAL);
        }
    }
}

/// Discards all lines.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoAudit;

impl AuditSink for NoAudit {
    fn record(&self, _: String) {}
}

/// A single audit log line.
///
/// Unauthenticated clients control the values of some fields. These fields are truncated.
#[derive(Debug, Clone, Default, Serialize)]
pub struct AuditRecord {
    #[serde(serialize_with = "iso_time")]
    pub time: Timestamp,
    pub request_id: String,
    pub remote: SmolStr,
    /// Address of the proxy, if the request came through a trusted proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    pub access_key: Option<SmolStr>,
    /// Access key claimed by a request whose signature did not match. The client has not proved
    /// that it knows the secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(serialize_with = "cut_if_any")]
    pub claimed_access_key: Option<String>,
    pub user: Option<SmolStr>,
    #[serde(serialize_with = "cut")]
    pub method: SmolStr,
    pub operation: Option<Cow<'static, str>>,
    pub bucket: Option<SmolStr>,
    #[serde(serialize_with = "cut_key")]
    pub key: Option<SmolStr>,
    /// Path of an admin request, which identifies what is being changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(serialize_with = "cut_if_any")]
    pub path: Option<String>,
    /// User, policy or account that an administrative request affects.
    #[serde(skip_serializing_if = "AuditParameters::is_empty")]
    pub parameters: AuditParameters,
    pub status: u16,
    pub error: Option<&'static str>,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// Whether the response was cut short.
    pub aborted: bool,
    pub milliseconds: u64,
    #[serde(serialize_with = "cut_if_any")]
    pub user_agent: Option<String>,
}

impl AuditRecord {
    pub fn to_line(&self) -> String {
        let mut line = Vec::with_capacity(512);
        serde_json::to_writer(&mut line, self).expect("all keys of a record are strings");
        String::from_utf8(line).expect("JSON is UTF-8")
    }
}

/// Maximum size of a truncated field, in bytes after JSON escaping. SDK user agents are up to 300
/// bytes long.
const MAX_FIELD_BYTES: usize = 512;
/// Maximum size of the object key, in bytes after JSON escaping. A key has up to 1,024 bytes.
/// Escaping at most doubles the size of a key without control characters, so only keys with control
/// characters can be truncated.
const MAX_KEY_BYTES: usize = 2048;

fn iso_time<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(iso8601(*time).as_str())
}

fn cut<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    cut_to(MAX_FIELD_BYTES, text, serializer)
}

fn cut_to<S: Serializer>(max: usize, text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    match shortened(text, max) {
        start if start.len() < text.len() => serializer.collect_str(&format_args!("{start}…")),
        whole => serializer.serialize_str(whole),
    }
}

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn cut_if_any<S: Serializer>(text: &Option<String>, serializer: S) -> Result<S::Ok, S::Error> {
    match text {
        Some(text) => cut(text, serializer),
        None => serializer.serialize_none(),
    }
}

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn cut_key<S: Serializer>(key: &Option<SmolStr>, serializer: S) -> Result<S::Ok, S::Error> {
    match key {
        Some(key) => cut_to(MAX_KEY_BYTES, key, serializer),
        None => serializer.serialize_none(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(path: &Path) -> Vec<String> {
        std::fs::read_to_string(path).expect("a file").lines().map(str::to_owned).collect()
    }

    fn record_and_flush(audit: &AuditLog, lines: &[&str]) {
        lines.iter().for_each(|line| audit.record((*line).to_owned()));
        audit.flush();
    }

    #[test]
    fn lines_are_in_the_file_once_it_is_flushed() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().join("audit.json");
        let audit = AuditLog::file(&path).expect("a file");
        record_and_flush(&audit, &["one", "two"]);
        assert_eq!(written(&path), ["one", "two"]);
        assert_eq!(audit.problem(), None);
    }

    #[test]
    fn a_failed_write_loses_its_lines_and_no_later_ones() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().join("audit.json");
        // Writes to `/dev/full` always fail, simulating a full disk.
        std::os::unix::fs::symlink("/dev/full", &path).expect("a link");
        let audit = AuditLog::file(&path).expect("a file");
        record_and_flush(&audit, &["one", "two"]);
        record_and_flush(&audit, &["three"]);
        let problem = audit.problem().expect("lines were lost");
        assert!(problem.contains("3 lines lost") && problem.contains("No space left"), "{problem}");
        std::fs::remove_file(&path).expect("the link exists");
        record_and_flush(&audit, &["four"]);
        assert_eq!(written(&path), ["four"]);
    }

    #[test]
    fn after_a_rotation_lines_go_to_the_new_file() {
        let folder = tempfile::tempdir().expect("a directory");
        let (path, old) = (folder.path().join("audit.json"), folder.path().join("audit.json.1"));
        let audit = AuditLog::file(&path).expect("a file");
        record_and_flush(&audit, &["one"]);
        std::fs::rename(&path, &old).expect("the file exists");
        record_and_flush(&audit, &["two"]);
        assert_eq!(
            (written(&old), written(&path)),
            (vec!["one".to_owned()], vec!["two".to_owned()])
        );
        assert_eq!(audit.problem(), None);
    }

    #[test]
    fn fields_that_clients_choose_are_truncated() {
        let long = "\"\u{1}ü".repeat(10_000);
        let record = AuditRecord {
            method: long.as_str().into(),
            path: Some(long.clone()),
            claimed_access_key: Some(long.clone()),
            user_agent: Some(long),
            ..AuditRecord::default()
        };
        let line = record.to_line();
        assert!(line.len() < 4 * (MAX_FIELD_BYTES + 3) + 500, "{} bytes", line.len());
        let parsed: serde_json::Value = serde_json::from_str(&line).expect("JSON");
        assert!(parsed["user_agent"].as_str().is_some_and(|agent| agent.ends_with('…')), "{line}");
        let usual =
            AuditRecord { user_agent: Some("aws-cli/2.31".into()), ..AuditRecord::default() };
        assert!(usual.to_line().contains(r#""user_agent":"aws-cli/2.31""#));
    }

    #[test]
    fn a_key_is_truncated_only_if_control_characters_make_it_long() {
        let of_key =
            |key: String| AuditRecord { key: Some(key.into()), ..AuditRecord::default() }.to_line();
        for usual in ["é".repeat(512), "\"".repeat(1024)] {
            let parsed: serde_json::Value =
                serde_json::from_str(&of_key(usual.clone())).expect("JSON");
            assert_eq!(parsed["key"], usual);
        }
        let line = of_key("\u{1}".repeat(1024));
        assert!(line.len() < MAX_KEY_BYTES + 500 && line.contains('…'), "{} bytes", line.len());
    }

    #[test]
    fn a_key_cannot_inject_a_line() {
        let record =
            AuditRecord { key: Some("a\r\n{\"x\":1}\u{1b}[31m".into()), ..AuditRecord::default() };
        let line = record.to_line();
        assert!(!line.contains(['\r', '\n', '\u{1b}']), "{line}");
        assert!(line.contains(r#""key":"a\r\n{\"x\":1}\u001b[31m""#), "{line}");
    }
}
