//! Checks that core packages are deterministic: their results depend only on their arguments.
//!
//! A core must not use clocks, random numbers, files, tasks, or iteration orders that differ
//! between processes. It must not depend on crates that provide them. Its own `clippy.toml` must
//! ban the corresponding standard library functions and types, with a reason for each ban.

use std::collections::BTreeSet;

use toml::Value;

use crate::workspace::Workspace;

const BANNED_METHODS: &[&str] = &[
    "std::time::SystemTime::now",
    "std::time::Instant::now",
    "std::fs::read",
    "std::fs::write",
    "std::fs::File::open",
];
const BANNED_TYPES: &[&str] = &["std::collections::HashMap", "std::collections::HashSet"];

const BANNED_CRATES: &[&str] = &[
    "tokio",
    "tokio-util",
    "futures-util",
    "rand",
    "redb",
    "openraft",
    "hyper",
    "hyper-util",
    "axum",
    "rustix",
    "rustls",
    "parking_lot",
    "tracing",
    "metrics",
];

/// Non-core packages that must also be deterministic, because a core depends on them or they make
/// decisions from a core's tables.
const PURE: &[&str] = &["bucket-config", "om-access", "om-policy", "om-types"];

fn cores(workspace: &Workspace) -> impl Iterator<Item = (&String, &crate::workspace::Package)> {
    workspace
        .packages
        .iter()
        .filter(|(name, _)| name.ends_with("-core") || PURE.contains(&name.as_str()))
}

#[test]
fn the_list_of_deterministic_packages_is_complete() {
    let workspace = Workspace::read();
    let names: Vec<_> = cores(&workspace).map(|(name, _)| name.as_str()).collect();
    assert_eq!(
        names,
        [
            "bucket-config",
            "datanode-core",
            "gateway-core",
            "om-access",
            "om-core",
            "om-policy",
            "om-types",
            "ozone-core",
            "scm-core"
        ]
    );
}

#[test]
fn no_core_depends_on_a_crate_with_side_effects() {
    let workspace = Workspace::read();
    let mut wrong = Vec::new();
    for (name, package) in cores(&workspace) {
        let effects = BANNED_CRATES.iter().filter(|banned| package.foreign.contains(**banned));
        wrong.extend(effects.map(|banned| format!("{name} → {banned}")));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_core_bans_clocks_files_and_hash_order_with_a_reason() {
    let workspace = Workspace::read();
    for (name, package) in cores(&workspace) {
        let file = package.folder.join("clippy.toml");
        let text = std::fs::read_to_string(&file)
            .unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let bans: Value =
            toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        for (list, wanted) in
            [("disallowed-methods", BANNED_METHODS), ("disallowed-types", BANNED_TYPES)]
        {
            let banned = banned_with_reason(&bans, list);
            for path in wanted {
                assert!(banned.contains(*path), "{name} does not ban {path} with a reason");
            }
        }
    }
}

fn banned_with_reason(bans: &Value, list: &str) -> BTreeSet<String> {
    let entries = bans.get(list).and_then(Value::as_array).into_iter().flatten();
    let text =
        |entry: &Value, field: &str| entry.get(field).and_then(Value::as_str).map(str::to_owned);
    entries
        .filter(|entry| text(entry, "reason").is_some_and(|why| !why.is_empty()))
        .filter_map(|entry| text(entry, "path"))
        .collect()
}
