//! Histories in Jepsen's format, with one event per line. Each operation has its own process
//! number, because a process of Jepsen ends with its first unknown outcome.

use std::collections::BTreeMap;
use std::time::Duration;

use super::linearizable::{Action, Operation, Value};

/// Writes operations with their keys. Those with an unknown outcome are recorded at `end`.
pub(crate) fn write(operations: &[(u64, Operation)], end: Duration) -> String {
    let edn = |value: Value| value.map_or("nil".to_owned(), |value| value.to_string());
    let mut events = Vec::new();
    for (process, (key, operation)) in operations.iter().enumerate() {
        let (function, value, outcome) = match operation.action {
            Action::Read(value) => ("read", edn(value), "ok"),
            Action::Write { expected: None, value } => ("write", edn(value), "ok"),
            Action::Write { expected: Some(old), value } => {
                ("cas", format!("[{} {}]", edn(old), edn(value)), "ok")
            }
            Action::Rejected { expected } => ("cas", format!("[{} nil]", edn(expected)), "fail"),
        };
        let end = operation.ended.map_or((end, "info"), |ended| (ended, outcome));
        for (time, kind) in [(operation.began, "invoke"), end] {
            let time = time.as_nanos();
            let line = format!(
                "{{:process {process}, :type :{kind}, :f :{function}, :key {key}, \
                 :value {value}, :time {time}}}\n"
            );
            events.push((time, line));
        }
    }
    events.sort_by_key(|(time, _)| *time);
    events.into_iter().map(|(_, line)| line).collect()
}

/// Reads the format of [`write`], which the drills with real processes also use.
pub(crate) fn read(text: &str) -> Result<Vec<(u64, Operation)>, String> {
    let (mut running, mut operations) = (BTreeMap::new(), Vec::new());
    for line in text.lines() {
        read_event(line, &mut running, &mut operations)
            .ok_or_else(|| format!("invalid event: {line}"))?;
    }
    match running.keys().next() {
        Some(process) => Err(format!("the operation of process {process} has no outcome")),
        None => Ok(operations),
    }
}

fn read_event(
    line: &str,
    running: &mut BTreeMap<usize, Duration>,
    operations: &mut Vec<(u64, Operation)>,
) -> Option<()> {
    let fields = line.strip_prefix('{')?.strip_suffix('}')?.split(", ");
    let fields: BTreeMap<_, _> = fields.filter_map(|field| field.split_once(' ')).collect();
    let number = |name| fields.get(name)?.parse::<u64>().ok();
    let (client, time) = (number(":process")? as usize, Duration::from_nanos(number(":time")?));
    let kind = *fields.get(":type")?;
    if kind == ":invoke" {
        return running.insert(client, time).is_none().then_some(());
    }
    let parse = |text: &str| if text == "nil" { Some(None) } else { text.parse().ok().map(Some) };
    let values = fields.get(":value")?.trim_matches(['[', ']']).split(' ');
    let values: Vec<Value> = values.map(parse).collect::<Option<_>>()?;
    let action = match (*fields.get(":f")?, kind, &values[..]) {
        (":read", ":ok", &[value]) => Action::Read(value),
        (":write", ":ok" | ":info", &[value]) => Action::Write { expected: None, value },
        (":cas", ":ok" | ":info", &[old, value]) => Action::Write { expected: Some(old), value },
        (":cas", ":fail", &[expected, _]) => Action::Rejected { expected },
        _ => return None,
    };
    let (began, ended) = (running.remove(&client)?, (kind != ":info").then_some(time));
    operations.push((number(":key")?, Operation { client, action, began, ended }));
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_is_read_as_it_was_written() {
        let actions = [
            Action::Read(None),
            Action::Write { expected: None, value: Some(1) },
            Action::Rejected { expected: Some(2) },
            Action::Write { expected: Some(Some(1)), value: None },
        ];
        let operation = |(client, action)| {
            let began = Duration::from_secs(client as u64);
            (7, Operation { client, action, began, ended: (client < 3).then_some(began) })
        };
        let operations: Vec<_> = actions.into_iter().enumerate().map(operation).collect();
        let text = write(&operations, Duration::from_secs(9));
        assert_eq!(format!("{:?}", read(&text).expect("valid")), format!("{operations:?}"));
        assert!(read(text.lines().next().expect("an event")).is_err());
        assert!(read("{:process 1}").is_err());
    }
}
