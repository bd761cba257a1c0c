//! Checks that the messages between processes stay compatible with those of older builds.
//!
//! The schema in [`RECORDED`] has one line for each type that derives `Decode`, for each of its
//! fields and variants, and for each part of an `rpc::service!`. A test compares this file with the
//! source code. `UPDATE_MESSAGES=1 cargo test -p tidy` records compatible changes, and refuses to
//! record breaking ones.
//!
//! The check reads tokens, and compares types by name. It does not notice changes to:
//!
//! - handwritten `Encode` and `Decode` implementations, and the functions that `cbor(with)` names
//! - type aliases, and types that a macro generates (`ids!`, `checked_name!`, `kinds!`)
//! - the frames of `rpc`, the method numbers of Raft, and the HTTP requests to datanodes
//! - the roles that may call a method, and the meaning of a value
//!
//! It also cannot know when a process uses a new variant or method, which older builds refuse.

mod schema;
mod tests;

use self::schema::Schema;

/// Path of the recorded schema in the workspace.
const RECORDED: &str = "crates/tidy/testdata/messages.txt";

/// Definition that reserves the number of a removed field, variant or method.
const RETIRED: &str = "retired";

/// Differences between the recorded schema and the source code, one line for each.
#[derive(Debug, Default)]
struct Changes {
    compatible: Vec<String>,
    breaking: Vec<String>,
}

impl Changes {
    fn between(recorded: &Schema, current: &Schema) -> Self {
        let mut changes = Self::default();
        for (key, old) in recorded {
            let problem = match current.get(key) {
                None if old == RETIRED => continue,
                Some(new) if new == old => continue,
                None => format!("removed: {key} = {old}"),
                Some(new) if old == RETIRED => format!("number reused: {key} = {new}"),
                Some(new) => format!("changed: {key} = {new} (was {old})"),
            };
            changes.breaking.push(problem);
        }
        for (key, new) in current.iter().filter(|(key, _)| !recorded.contains_key(*key)) {
            if can_add(recorded, key, new) {
                changes.compatible.push(format!("added: {key} = {new}"));
            } else {
                changes.breaking.push(format!("new required field: {key} = {new}"));
            }
        }
        changes
    }
}

/// Returns whether a build with this new line can decode the messages of the recorded schema.
fn can_add(recorded: &Schema, key: &str, definition: &str) -> bool {
    let Some((owner, _)) = key.rsplit_once('.') else { return true };
    if !recorded.contains_key(owner) {
        return true;
    }
    let prefix = format!("{owner}.");
    // An older build fills the gaps between its fields with null, which only an `Option` accepts.
    let is_last = recorded.keys().all(|old| !old.starts_with(&prefix) || old.as_str() < key);
    let (field, cbor) = definition.split_once(" cbor(").unwrap_or((definition, ""));
    let has_default = cbor.split([' ', ',', '(', ')']).any(|w| w == "default" || w == "skip_if");
    let field_type = field.split_once(": ").map_or(field, |(_, field_type)| field_type);
    field_type.starts_with("Option<") || (has_default && is_last)
}

/// Returns the new content of the recorded file, or the explanation why the test fails.
fn plan_update(file: &str, current: &Schema, may_update: bool) -> Result<String, String> {
    let (header, lines): (Vec<_>, Vec<_>) = file.lines().partition(|line| line.starts_with('#'));
    let lines = lines.iter().filter_map(|line| line.split_once(" = "));
    let mut recorded: Schema = lines.map(|(key, old)| (key.into(), old.into())).collect();
    let Changes { compatible, breaking } = Changes::between(&recorded, current);
    if !breaking.is_empty() {
        return Err(format!(
            "these changes to messages break a rolling upgrade:\n  {}\n\
             Keep the old definitions, and use new numbers for optional fields or variants.\n\
             If older builds can still exchange the message, as after a rename, edit its lines in\n\
             {RECORDED} by hand. Mark a number that is no longer used with `= {RETIRED}`.",
            breaking.join("\n  ")
        ));
    }
    if !compatible.is_empty() && !may_update {
        return Err(format!(
            "these changes to messages are compatible, but not recorded:\n  {}\n\
             Run `UPDATE_MESSAGES=1 cargo test -p tidy`, and commit {RECORDED}.\n\
             Use a new variant or method only when its receivers have been upgraded.",
            compatible.join("\n  ")
        ));
    }
    recorded.extend(current.clone());
    let lines = recorded.iter().map(|(key, definition)| format!("{key} = {definition}"));
    Ok(header.into_iter().map(String::from).chain(lines).map(|line| line + "\n").collect())
}

#[test]
fn the_messages_between_processes_match_the_recorded_schema() {
    let workspace = crate::workspace::Workspace::read();
    let path = workspace.root.join(RECORDED);
    let file = std::fs::read_to_string(&path).expect("reads");
    let may_update = std::env::var_os("UPDATE_MESSAGES").is_some_and(|value| value == "1");
    let updated = plan_update(&file, &schema::read(&workspace), may_update);
    let updated = updated.unwrap_or_else(|explanation| panic!("{explanation}"));
    if may_update {
        std::fs::write(&path, updated).expect("writes");
    }
}
