//! Checks that the top-level modules of a package have no import cycles.
//!
//! Without cycles, a reader can understand a module without the modules that use it, and a module
//! can become a package of its own. Test code is ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::edges::cycle;
use crate::workspace::Workspace;

/// Packages that still have import cycles. Do not add any.
const WITH_CYCLES: &[&str] = &[
    "datanode-api",
    "gateway-core",
    "om-api",
    "om-core",
    "om-policy",
    "pki",
    "rpc",
    "server",
    "server-config",
];

#[test]
fn the_modules_of_a_package_have_no_import_cycle() {
    let workspace = Workspace::read();
    let mut cyclic = BTreeMap::new();
    for (name, package) in &workspace.packages {
        let folder = package.folder.join("src");
        let root = ["lib.rs", "main.rs"].map(|file| folder.join(file));
        let root = root.iter().find(|file| file.exists()).expect("a package has a root module");
        if let Some(cycle) = Imports::read(tokens(root), &folder).cycle() {
            cyclic.insert(name.as_str(), cycle.join(" → "));
        }
    }
    for name in WITH_CYCLES {
        assert!(cyclic.remove(name).is_some(), "{name} has no cycle: remove it from WITH_CYCLES");
    }
    assert!(cyclic.is_empty(), "move the items that cause these cycles: {cyclic:#?}");
}

/// A package's internal imports.
#[derive(Debug, Default)]
struct Imports {
    /// Top-level modules, and the names that each of them imports from the root module.
    modules: BTreeMap<String, BTreeSet<String>>,
    /// Names in the root module, and the top-level modules that define them.
    exports: BTreeMap<String, String>,
}

impl Imports {
    fn read(root: TokenStream, folder: &Path) -> Self {
        let mut imports = Self::default();
        imports.visit(root, &[], folder);
        imports
    }

    fn cycle(&self) -> Option<Vec<&str>> {
        cycle(self.modules.keys().map(String::as_str), |module| {
            let names = self.modules.get(module).into_iter().flatten();
            let used = names.map(|name| self.exports.get(name).unwrap_or(name).as_str());
            used.filter(|used| *used != module && self.modules.contains_key(*used)).collect()
        })
    }

    /// Scans a module's code. `folder` contains its submodule files.
    fn visit(&mut self, code: TokenStream, module: &[String], folder: &Path) {
        let code: Vec<TokenTree> = code.into_iter().collect();
        let mut rest = code.as_slice();
        while let [first, after @ ..] = rest {
            rest = after;
            match (first, after) {
                (TokenTree::Punct(hash), [TokenTree::Group(attribute), item @ ..])
                    if hash.as_char() == '#' && is_skipped(attribute.stream()) =>
                {
                    rest = item.iter().position(is_end).map_or(&[], |end| &item[end + 1..]);
                }
                (TokenTree::Ident(word), [TokenTree::Ident(name), body, ..]) if word == "mod" => {
                    self.visit_module(&name.to_string(), body, module, folder);
                    rest = &after[2..];
                }
                (TokenTree::Ident(word), _) if word == "use" && module.is_empty() => {
                    self.add_exports(after);
                }
                (TokenTree::Ident(word), _) if word == "crate" => {
                    self.add_import(module, 0, after);
                }
                (TokenTree::Ident(word), _) if word == "super" => {
                    self.add_import(module, module.len().saturating_sub(1), after);
                }
                (TokenTree::Group(group), _) => self.visit(group.stream(), module, folder),
                _ => {}
            }
        }
    }

    fn visit_module(&mut self, name: &str, body: &TokenTree, parent: &[String], folder: &Path) {
        let module = [parent, &[name.to_owned()]].concat();
        if parent.is_empty() {
            self.modules.entry(name.to_owned()).or_default();
        }
        let folder = folder.join(name);
        let code = match body {
            TokenTree::Group(body) => body.stream(),
            _ if folder.join("mod.rs").exists() => tokens(&folder.join("mod.rs")),
            _ => tokens(&folder.with_extension("rs")),
        };
        self.visit(code, &module, &folder);
    }

    /// Records the names that a path imports from the root module. `depth` is the nesting depth of
    /// the module that the path has reached so far. The root module has depth 0.
    fn add_import(&mut self, module: &[String], depth: usize, path: &[TokenTree]) {
        let Some(names) = module.first().and_then(|top| self.modules.get_mut(top)) else { return };
        match path {
            [colon, _, TokenTree::Ident(name), after @ ..] if is_colon(colon) => {
                if name == "super" {
                    self.add_import(module, depth.saturating_sub(1), after);
                } else if depth == 0 {
                    names.insert(name.to_string());
                }
            }
            [colon, _, TokenTree::Group(group), ..] if is_colon(colon) && depth == 0 => {
                let group: Vec<TokenTree> = group.stream().into_iter().collect();
                let items = group.split(|token| token.to_string() == ",");
                names.extend(items.filter_map(<[_]>::first).map(ToString::to_string));
            }
            _ => {}
        }
    }

    /// Records the names that a `use` in the root module defines.
    fn add_exports(&mut self, path: &[TokenTree]) {
        let end = path.iter().position(|token| token.to_string() == ";").unwrap_or(path.len());
        let mut names = Vec::new();
        collect_names(&path[..end], &mut names);
        let is_own = |word: &&TokenTree| !["crate", "self", ":"].contains(&&*word.to_string());
        if let Some(module) = path.iter().find(is_own) {
            self.exports.extend(names.into_iter().map(|name| (name, module.to_string())));
        }
    }
}

pub(crate) fn tokens(file: &Path) -> TokenStream {
    let code = std::fs::read_to_string(file);
    let code = code.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    code.parse().unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Returns whether an attribute marks test code, or a module that belongs to another package.
pub(crate) fn is_skipped(attribute: TokenStream) -> bool {
    let text: String = attribute.to_string().split_whitespace().collect();
    text == "cfg(test)" || text.starts_with("path=")
}

/// Returns whether an item ends with this token.
pub(crate) fn is_end(token: &TokenTree) -> bool {
    match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        other => other.to_string() == ";",
    }
}

fn is_colon(token: &TokenTree) -> bool {
    token.to_string() == ":"
}

/// Collects the last segment of each path in a `use`, or the name after `as`.
fn collect_names(path: &[TokenTree], names: &mut Vec<String>) {
    for (index, token) in path.iter().enumerate() {
        let next = path.get(index + 1).map(ToString::to_string);
        match token {
            TokenTree::Group(group) => {
                collect_names(&group.stream().into_iter().collect::<Vec<_>>(), names);
            }
            TokenTree::Ident(name) if next.is_none_or(|next| next == ",") => {
                names.push(name.to_string());
            }
            _ => {}
        }
    }
}

#[test]
fn imports_are_found_in_all_their_forms_but_not_in_tests() {
    let imports = |code: &str| {
        let code =
            format!("mod a {{ {code} }} mod b {{ pub struct B; }} pub use b::{{c, B as D}};");
        let imports = Imports::read(code.parse().expect("Rust code"), Path::new("/"));
        let names = imports.modules["a"].iter().cloned().collect::<Vec<_>>().join(" ");
        assert_eq!(imports.cycle(), None);
        names
    };
    assert_eq!(imports("use crate::b::B;"), "b");
    assert_eq!(imports("use crate::{D, b::{self, B}};"), "D b");
    assert_eq!(imports("use super::b::B;"), "b");
    assert_eq!(imports("fn f() { vec![crate::b::B] }"), "b");
    assert_eq!(imports("mod c { use super::d; use super::super::b; }"), "b");
    assert_eq!(imports("// crate::b\n const A: &str = \"crate::b\";"), "");
    assert_eq!(imports("#[cfg(test)] mod tests { use crate::b; } use std::fmt;"), "");
}

#[test]
fn a_cycle_through_a_name_in_the_root_module_is_found() {
    let code = "mod a { use crate::D; } mod b { use crate::a::A; } pub use b::{c, B as D};";
    let imports = Imports::read(code.parse().expect("Rust code"), Path::new("/"));
    assert_eq!(imports.cycle(), Some(vec!["a", "b"]));
}
