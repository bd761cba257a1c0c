//! Checks that the committed build of the web console is up to date with its sources.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::workspace::Workspace;

/// Files and directories from which the console is built. `server/console/scripts/sources.mjs` has
/// the same list and computes the same hash.
const ROOTS: &[&str] = &[
    "index.html",
    "package-lock.json",
    "package.json",
    "public",
    "scripts",
    "src",
    "tsconfig.json",
    "vite.config.ts",
];

fn collect_files(path: &Path, found: &mut Vec<PathBuf>) {
    if path.is_dir() {
        let entries = std::fs::read_dir(path).expect("a readable folder");
        entries.for_each(|entry| collect_files(&entry.expect("readable").path(), found));
    } else {
        found.push(path.to_owned());
    }
}

#[test]
fn the_console_was_built_from_its_sources() {
    let folder = Workspace::read().root.join("server/console");
    let mut found = Vec::new();
    ROOTS.iter().for_each(|root| collect_files(&folder.join(root), &mut found));
    let mut files: Vec<(String, PathBuf)> = found
        .into_iter()
        .map(|path| {
            let name = path
                .strip_prefix(&folder)
                .expect("the path is in the folder")
                .display()
                .to_string();
            (name, path)
        })
        .collect();
    files.sort();
    let mut hash = Sha256::new();
    for (name, path) in files {
        let content = std::fs::read(path).expect("a readable file");
        hash.update(format!("{name} {}\n", content.len()));
        hash.update(content);
    }
    let hash = hash.finalize().iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    });
    let built = std::fs::read_to_string(folder.join("dist/sources.sha256")).expect("a build");
    assert_eq!(built.trim(), hash, "the sources have changed since the build: run `make console`");
}
