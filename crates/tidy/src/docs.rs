//! Checks that the documentation matches the code.

use std::path::Path;

use crate::workspace::Workspace;

/// Returns the strings between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

#[test]
fn every_source_file_that_the_architecture_names_exists() {
    let workspace = Workspace::read();
    let sources = workspace.sources();
    let text = std::fs::read_to_string(workspace.root.join("ARCHITECTURE.md")).expect("reads");
    let named: Vec<&str> = quoted(&text).filter(|word| word.ends_with(".rs")).collect();
    assert!(named.len() > 20, "{named:?}");
    // Some paths are relative to a package mentioned in the surrounding sentence.
    let exists = |name: &&str| sources.iter().any(|path| path.ends_with(Path::new(name)));
    let gone: Vec<_> = named.into_iter().filter(|name| !exists(name)).collect();
    assert!(gone.is_empty(), "not in the tree: {gone:?}");
}

/// Returns the names of the router's layers in the order in which they appear in the text.
fn layers(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| word.len() > "Layer".len() && word.ends_with("Layer")).collect()
}

#[test]
fn the_diagram_of_the_router_has_its_layers_in_the_right_order() {
    let workspace = Workspace::read();
    let read = |path: &str| std::fs::read_to_string(workspace.root.join(path)).expect("reads");
    let (code, page) = (read("gateway/src/router.rs"), read("docs/router.md"));
    let (_, built) = code.split_once("pub fn router").expect("router.rs defines it");
    let picture = page.split("```").nth(1).expect("a picture");
    assert!(layers(picture).len() > 5, "{picture}");
    assert_eq!(layers(picture), layers(built));
}
