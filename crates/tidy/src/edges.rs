//! Checks the dependencies between the packages of the workspace.
//!
//! Layering rules: `types` has no workspace dependencies. Core packages depend on `types` and
//! `tables`, and API packages on `types` and `rpc`. Each role depends on its own core and API
//! packages, and on other roles only through their APIs (gateway → om → scm ← datanode ← gateway),
//! so that roles can be started and upgraded in a fixed order. Only `server` and `sim` depend on
//! all roles.

use std::collections::{BTreeMap, BTreeSet};

use crate::workspace::Workspace;

/// Allowed workspace dependencies for each package.
const EDGES: &[(&str, &[&str])] = &[
    ("types", &[]),
    ("tables", &["types"]),
    // S3 defines these documents, so the same types are used to parse, send and store them.
    ("bucket-config", &["types"]),
    ("runtime", &["types"]),
    ("pki", &["types", "runtime"]),
    ("web-client", &[]),
    ("rpc", &["types", "runtime", "pki"]),
    ("raft-node", &["types", "tables", "runtime", "rpc"]),
    // Types shared by the OM's API and its tables.
    ("om-types", &["types", "bucket-config"]),
    ("om-api", &["types", "rpc", "bucket-config", "om-types"]),
    ("om-policy", &["types"]),
    ("om-core", &["types", "tables", "bucket-config", "om-types", "om-policy"]),
    // Makes authorization decisions based on the core's tables.
    ("om-access", &["types", "tables", "bucket-config", "om-types", "om-policy", "om-core"]),
    (
        "om",
        &[
            "types",
            "tables",
            "runtime",
            "pki",
            "rpc",
            "raft-node",
            "bucket-config",
            "web-client",
            "om-api",
            "om-core",
            "om-access",
            "om-policy",
            "scm-api",
        ],
    ),
    ("scm-api", &["types", "rpc"]),
    ("scm-core", &["types", "tables"]),
    ("scm", &["types", "tables", "runtime", "pki", "rpc", "raft-node", "scm-api", "scm-core"]),
    // Block requests contain a token from the SCM, whose format is defined in scm-api.
    ("datanode-api", &["types", "runtime", "pki", "rpc", "scm-api"]),
    ("datanode-core", &["types", "tables"]),
    (
        "datanode",
        &[
            "types",
            "tables",
            "runtime",
            "pki",
            "rpc",
            "raft-node",
            "datanode-api",
            "datanode-core",
            "scm-api",
        ],
    ),
    ("gateway-core", &["types", "bucket-config"]),
    ("ozone-core", &["types"]),
    // Token passwords are derived in the same way as S3 signing keys.
    ("ozone-client", &["types", "ozone-core", "gateway-core"]),
    (
        "gateway",
        &[
            "types",
            "runtime",
            "pki",
            "rpc",
            "bucket-config",
            "gateway-core",
            "ozone-core",
            "om-api",
            "datanode-api",
        ],
    ),
    ("server-membership", &["types", "runtime", "rpc", "raft-node"]),
    ("server-process", &["runtime"]),
    ("server-config", &["types", "runtime", "raft-node", "om-api"]),
    (
        "server-cli",
        &[
            "types",
            "runtime",
            "server-config",
            // `trioxide admin` signs its requests to the admin listener like S3 requests.
            "gateway-core",
            "web-client",
            // `trioxide fs` uses Apache Ozone's protocols.
            "ozone-core",
            "ozone-client",
        ],
    ),
    (
        "server",
        &[
            "types",
            "tables",
            "runtime",
            "pki",
            "rpc",
            "raft-node",
            "om",
            "om-api",
            "scm",
            "scm-api",
            "datanode",
            "datanode-api",
            "gateway",
            // The admin listener verifies the same signatures as the gateway.
            "gateway-core",
            // The configuration can make a bucket public by giving it a policy.
            "bucket-config",
            "server-config",
            "server-cli",
            "server-membership",
            "server-process",
        ],
    ),
    (
        "sim",
        &[
            "types",
            "tables",
            "runtime",
            "rpc",
            "raft-node",
            "om",
            "om-api",
            "om-core",
            "scm",
            "scm-api",
            "scm-core",
            "datanode",
            "datanode-api",
            "gateway",
            "server-membership",
        ],
    ),
    // Compiles some files of other packages again, and needs their dependencies.
    ("schedules", &["types", "tables", "runtime", "rpc", "om-api", "datanode-api", "gateway-core"]),
    ("bench", &[]),
    ("tidy", &[]),
];

/// Packages that any package may use as a dev-dependency.
const TESTS_MAY_KNOW: &[&str] = &["types", "tables", "runtime", "pki", "rpc", "raft-node"];
/// Core packages that `server` may use as dev-dependencies, to check their invariants in cluster
/// tests.
const TESTS_OF_SERVER_MAY_KNOW: &[&str] = &["om-core", "scm-core", "datanode-core", "gateway-core"];

fn allowed() -> BTreeMap<&'static str, BTreeSet<&'static str>> {
    EDGES.iter().map(|(from, to)| (*from, to.iter().copied().collect())).collect()
}

#[test]
fn every_package_has_only_the_allowed_dependencies() {
    let workspace = Workspace::read();
    let allowed = allowed();
    let mut wrong = Vec::new();
    for (name, package) in &workspace.packages {
        let Some(may_know) = allowed.get(name.as_str()) else {
            wrong.push(format!("{name} is missing from EDGES"));
            continue;
        };
        for known in &package.knows {
            if !may_know.contains(known.as_str()) {
                wrong.push(format!("{name} → {known}"));
            }
        }
        for known in &package.tests_know {
            let for_server = name == "server" && TESTS_OF_SERVER_MAY_KNOW.contains(&known.as_str());
            if !may_know.contains(known.as_str())
                && !TESTS_MAY_KNOW.contains(&known.as_str())
                && !for_server
            {
                wrong.push(format!("tests of {name} → {known}"));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "these dependencies are not allowed; remove them, or add them to EDGES: {wrong:#?}"
    );
}

#[test]
fn the_table_contains_only_existing_packages() {
    let workspace = Workspace::read();
    for (name, may_know) in allowed() {
        assert!(workspace.packages.contains_key(name), "{name}");
        for known in may_know {
            assert!(workspace.packages.contains_key(known), "{name} → {known}");
        }
    }
}

#[test]
fn the_table_has_no_cycle() {
    let allowed = allowed();
    let knows = |name: &str| allowed.get(name).into_iter().flatten().copied().collect();
    assert_eq!(cycle(allowed.keys().copied(), knows), None);
}

/// Cargo rejects dependency cycles in the code, but allows them through dev-dependencies. In such a
/// cycle, a test could use two different builds of the same package.
#[test]
fn the_packages_and_their_tests_have_no_cycle() {
    let workspace = Workspace::read();
    let knows = |name: &str| {
        let package = workspace.packages.get(name);
        package
            .into_iter()
            .flat_map(|package| package.knows.iter().chain(&package.tests_know))
            .map(String::as_str)
            .collect()
    };
    assert_eq!(cycle(workspace.packages.keys().map(String::as_str), knows), None);
}

/// Returns one dependency cycle among the packages or modules, if any exists.
pub(crate) fn cycle<'a>(
    names: impl Iterator<Item = &'a str>,
    knows: impl Fn(&str) -> Vec<&'a str>,
) -> Option<Vec<&'a str>> {
    fn visit<'a>(
        name: &'a str,
        path: &mut Vec<&'a str>,
        free: &mut BTreeSet<&'a str>,
        knows: &impl Fn(&str) -> Vec<&'a str>,
    ) -> Option<Vec<&'a str>> {
        if let Some(start) = path.iter().position(|on_path| *on_path == name) {
            return path.get(start..).map(<[_]>::to_vec);
        }
        if free.contains(name) {
            return None;
        }
        path.push(name);
        let found = knows(name).into_iter().find_map(|known| visit(known, path, free, knows));
        path.pop();
        free.insert(name);
        found
    }
    let mut free = BTreeSet::new();
    names.into_iter().find_map(|name| visit(name, &mut Vec::new(), &mut free, &knows))
}

#[test]
fn a_ring_is_a_cycle_and_a_diamond_is_not() {
    let knows = |edges: &'static [(&str, &[&'static str])]| {
        move |name: &str| {
            edges
                .iter()
                .find(|(from, _)| *from == name)
                .map(|(_, to)| to.to_vec())
                .unwrap_or_default()
        }
    };
    let diamond = knows(&[("a", &["b", "c"]), ("b", &["d"]), ("c", &["d"])]);
    assert_eq!(cycle(["a", "b", "c", "d"].into_iter(), diamond), None);
    let ring = knows(&[("a", &["b"]), ("b", &["c"]), ("c", &["b"])]);
    assert_eq!(cycle(["a", "b", "c"].into_iter(), ring), Some(vec!["b", "c"]));
}
