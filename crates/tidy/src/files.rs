//! Checks that every source file has documentation and a reasonable length.

use std::path::Path;

use crate::workspace::Workspace;

/// Maximum number of lines in a file. A longer file usually covers several topics, which should be
/// separate modules.
const MAX_LINES: usize = 700;

/// Returns whether the file is an out-of-line test module. The parent module's documentation covers
/// both.
fn is_sibling_tests(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == "tests.rs")
}

#[test]
fn every_file_starts_with_documentation() {
    let workspace = Workspace::read();
    let headless: Vec<_> = workspace
        .sources()
        .into_iter()
        .filter(|path| !is_sibling_tests(path))
        .filter(|path| !std::fs::read_to_string(path).expect("reads").starts_with("//! "))
        .map(|path| workspace.relative(&path).to_owned())
        .collect();
    assert!(headless.is_empty(), "these files do not start with `//!`: {headless:#?}");
}

#[test]
fn no_file_is_too_long() {
    let workspace = Workspace::read();
    let long: Vec<_> = workspace
        .sources()
        .into_iter()
        .map(|path| (std::fs::read_to_string(&path).expect("reads").lines().count(), path))
        .filter(|(lines, _)| *lines > MAX_LINES)
        .map(|(lines, path)| format!("{}: {lines}", workspace.relative(&path).display()))
        .collect();
    assert!(long.is_empty(), "these files have more than {MAX_LINES} lines: {long:#?}");
}

#[test]
fn the_source_files_are_found() {
    let workspace = Workspace::read();
    let sources = workspace.sources();
    assert!(sources.len() > 50, "{}", sources.len());
    let this = Path::new("crates/tidy/src/files.rs");
    assert!(sources.iter().any(|path| workspace.relative(path) == this));
}
