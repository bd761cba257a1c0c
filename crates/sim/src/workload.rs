//! Clients that read and write random registers, and the history of their operations.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use runtime::Shutdown;

use crate::checkers::edn;
use crate::checkers::linearizable::{self, Action, Operation, Value, Verdict};
use crate::os;

/// Result of an operation, from its client's point of view.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Outcome {
    Done(Action),
    /// The operation may have taken effect, or may still do so.
    Unknown(Action),
    /// The operation had no effect.
    Failed,
}

/// Key-value store that the clients use.
#[async_trait]
pub(crate) trait Store: Send + Sync + 'static {
    async fn read(&self, key: u64) -> Outcome;
    /// Writes a value, or deletes the key if `value` is `None`. If `expected` is set, the write
    /// takes effect only if the key currently has that value.
    async fn write(&self, key: u64, expected: Option<Value>, value: Value) -> Outcome;
}

/// Several connections to one store. Each operation uses a random one, so some of them still
/// believe in an old leader.
pub(crate) struct AnyOf<S>(pub(crate) Vec<S>);

impl<S> AnyOf<S> {
    fn choose(&self) -> &S {
        &self.0[os::below(self.0.len() as u64) as usize]
    }
}

#[async_trait]
impl<S: Store> Store for AnyOf<S> {
    async fn read(&self, key: u64) -> Outcome {
        self.choose().read(key).await
    }

    async fn write(&self, key: u64, expected: Option<Value>, value: Value) -> Outcome {
        self.choose().write(key, expected, value).await
    }
}

/// Operations of all clients, each with its key.
#[derive(Default)]
pub(crate) struct History(Mutex<Vec<(u64, Operation)>>);

impl History {
    pub(crate) fn add(&self, client: usize, key: u64, began: Duration, outcome: Outcome) {
        let (action, ended) = match outcome {
            Outcome::Done(action) => (action, Some(os::now())),
            Outcome::Unknown(action) => (action, None),
            Outcome::Failed => return,
        };
        os::trace(&format!("client {client} key {key} {action:?} from {began:?} to {ended:?}"));
        self.0.lock().push((key, Operation { client, action, began, ended }));
    }

    /// Returns the number of operations with a known outcome.
    pub(crate) fn acknowledged(&self) -> usize {
        self.0.lock().iter().filter(|(_, operation)| operation.ended.is_some()).count()
    }

    /// Describes each key whose operations are not linearizable.
    pub(crate) fn violations(&self) -> Vec<String> {
        let history = self.0.lock();
        let check = |key: u64| {
            let of_key = history.iter().filter(|(of, _)| *of == key);
            let operations: Vec<Operation> = of_key.map(|(_, operation)| *operation).collect();
            match linearizable::check(&operations) {
                Verdict::Linearizable => None,
                Verdict::Unknown => {
                    Some(format!("key {key}: the linearizability check took too long"))
                }
                Verdict::Violation(at) => Some(describe(key, &operations, at)),
            }
        };
        let keys: BTreeSet<u64> = history.iter().map(|(key, _)| *key).collect();
        keys.into_iter().filter_map(check).collect()
    }

    /// Returns the history in Jepsen's format.
    pub(crate) fn to_edn(&self) -> String {
        edn::write(&self.0.lock(), os::now())
    }

    pub(crate) fn from_edn(text: &str) -> Result<Self, String> {
        edn::read(text).map(|operations| Self(Mutex::new(operations)))
    }
}

/// Describes the operations close to the one that violates linearizability.
fn describe(key: u64, operations: &[Operation], at: usize) -> String {
    let wrong = operations[at];
    let mut text =
        format!("key {key} is not linearizable; the operation marked with `!` does not fit:");
    for (n, operation) in operations.iter().enumerate() {
        let Operation { client, action, began, ended } = operation;
        let is_near = began.abs_diff(wrong.began) < Duration::from_secs(3) || ended.is_none();
        if is_near {
            let mark = if n == at { '!' } else { ' ' };
            text += &format!("\n  {mark} client {client} {began:?}..{ended:?} {action:?}");
        }
    }
    text
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) clients: usize,
    pub(crate) keys: u64,
    /// Maximum pause between two operations of a client.
    pub(crate) pause: Duration,
}

/// Starts clients that run until `shutdown` starts.
pub(crate) fn start(
    load: Load,
    store: &Arc<dyn Store>,
    history: &Arc<History>,
    shutdown: &Shutdown,
) {
    for client in 0..load.clients {
        let (store, history, stop) = (Arc::clone(store), Arc::clone(history), shutdown.clone());
        shutdown.spawn(async move {
            let mut last = vec![None; load.keys as usize];
            while !stop.has_started() {
                let pause = os::below(load.pause.as_micros() as u64);
                tokio::time::sleep(Duration::from_micros(pause)).await;
                let key = os::below(load.keys);
                let known = &mut last[key as usize];
                step(&*store, &history, client, key, known).await;
            }
        });
    }
}

/// Runs one random operation. `known` is the last value that this client saw.
pub(crate) async fn step(
    store: &dyn Store,
    history: &History,
    client: usize,
    key: u64,
    known: &mut Value,
) {
    let began = os::now();
    // Write unique values, so that each read identifies the write whose value it returns.
    let value = os::random() >> 16;
    let outcome = match os::below(10) {
        0..4 => store.read(key).await,
        4..7 => store.write(key, None, Some(value)).await,
        7..9 => store.write(key, Some(*known), Some(value)).await,
        _ => store.write(key, None, None).await,
    };
    if let Outcome::Done(Action::Read(value) | Action::Write { value, .. }) = outcome {
        *known = value;
    }
    history.add(client, key, began, outcome);
}
