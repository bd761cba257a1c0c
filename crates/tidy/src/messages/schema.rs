//! Extracts the schema of encoded types and RPC services from the source code.

use std::collections::BTreeMap;

use proc_macro2::{TokenStream, TokenTree};

use crate::modules::{is_end, is_skipped, tokens};
use crate::workspace::Workspace;

/// Packages that are left out. Golden bytes protect the commands and rows of the two cores, and
/// the messages of the simulator never leave its process.
const EXEMPT: &[&str] = &["om-core", "scm-core", "sim"];

/// Definitions by key. The header of the recorded file explains the keys.
pub(super) type Schema = BTreeMap<String, String>;

pub(super) fn read(workspace: &Workspace) -> Schema {
    let (mut schema, sources) = (Schema::new(), workspace.sources());
    for (name, package) in &workspace.packages {
        for path in sources.iter().filter(|_| !EXEMPT.contains(&name.as_str())) {
            let Ok(module) = path.strip_prefix(package.folder.join("src")) else { continue };
            if module.with_extension("").iter().all(|part| part != "tests") {
                add_items(&mut schema, name, tokens(path));
            }
        }
    }
    schema
}

pub(super) fn add_items(schema: &mut Schema, package: &str, code: TokenStream) {
    for item in Vec::from_iter(code).split_inclusive(is_end).map(Item::parse) {
        if item.attributes.iter().cloned().any(is_skipped) {
            continue;
        }
        let is_decoded = item.arguments("derive").any(|traits| traits.contains("Decode"));
        match item.code {
            [path @ .., TokenTree::Group(body)] if text(path).ends_with("service !") => {
                add_service(schema, &Vec::from_iter(body.stream()));
            }
            [word, _, TokenTree::Group(body)] if word.to_string() == "mod" => {
                add_items(schema, package, body.stream());
            }
            [kind, name, rest @ ..] if is_decoded => {
                let key = format!("{package}::{name}");
                add(schema, key.clone(), format!("{kind}{}", item.cbor()));
                add_members(schema, &key, rest, &kind.to_string());
            }
            _ => {}
        }
    }
}

/// Adds the variants of an enum, or the fields of a struct or variant.
fn add_members(schema: &mut Schema, owner: &str, code: &[TokenTree], kind: &str) {
    let Some(TokenTree::Group(body)) = code.iter().find(|t| matches!(t, TokenTree::Group(_)))
    else {
        return;
    };
    let (body, mut depth) = (Vec::from_iter(body.stream()), 0);
    let members = body.split(|token| {
        let token = token.to_string();
        depth += i32::from(token == "<") - i32::from(token == ">");
        token == "," && depth == 0
    });
    for member in members.filter(|member| !member.is_empty()).map(Item::parse) {
        if member.arguments("cbor").any(|arguments| arguments == "skip") {
            continue;
        }
        let number = member.arguments("n").chain(member.arguments("b")).next();
        assert!(
            number.is_some() || schema[owner].contains("transparent"),
            "{owner}: give each field and variant its number with `#[n(…)]`"
        );
        let number = number.unwrap_or_default();
        if kind == "enum" {
            let key = format!("{owner}/{number:0>2}");
            add(schema, key.clone(), format!("{}{}", member.code[0], member.cbor()));
            add_members(schema, &key, member.code, "variant");
        } else {
            add(schema, format!("{owner}.{number:0>2}"), text(member.code) + &member.cbor());
        }
    }
}

fn add_service(schema: &mut Schema, code: &[TokenTree]) {
    let [_, name, _, id, .., TokenTree::Group(methods)] = Item::parse(code).code else {
        panic!("cannot parse the service {}", text(code));
    };
    add(schema, format!("service-{id}"), name.to_string());
    for method in Vec::from_iter(methods.stream()).split_inclusive(is_end).map(Item::parse) {
        let [number, name, TokenTree::Group(request), _, _, types @ .., _, _, _, _] = method.code
        else {
            panic!("cannot parse the method {}", text(method.code));
        };
        let (key, types) = (format!("service-{id}/{:0>2}", number.to_string()), text(types));
        let (reply, rejection) = types.split_once(", rejects ").expect("a method has a rejection");
        add(schema, format!("{key}.request"), text(&Vec::from_iter(request.stream())));
        add(schema, format!("{key}.reply"), reply.into());
        add(schema, format!("{key}.rejection"), rejection.into());
        add(schema, key, name.to_string());
    }
}

fn add(schema: &mut Schema, key: String, definition: String) {
    assert!(!schema.contains_key(&key), "{key} is defined twice: change its name or number");
    schema.insert(key, definition);
}

/// An item, field, variant or method.
struct Item<'a> {
    attributes: Vec<TokenStream>,
    /// Tokens after the attributes and the visibility.
    code: &'a [TokenTree],
}

impl<'a> Item<'a> {
    fn parse(mut code: &'a [TokenTree]) -> Self {
        let mut attributes = Vec::new();
        while let [first, second, ..] = code {
            let length = match (first.to_string().as_str(), second) {
                ("#", TokenTree::Group(attribute)) => {
                    attributes.push(attribute.stream());
                    2
                }
                // An inner attribute, such as `//!`, belongs to the module.
                ("#", _) => 3,
                ("pub", _) if ["(crate)", "(super)"].contains(&&*second.to_string()) => 2,
                ("pub", _) => 1,
                _ => break,
            };
            code = &code[length..];
        }
        Self { attributes, code }
    }

    /// Returns the text in parentheses of each attribute with this name.
    fn arguments(&self, name: &str) -> impl Iterator<Item = String> {
        self.attributes.iter().filter_map(move |attribute| {
            match Vec::from_iter(attribute.clone()).as_slice() {
                [TokenTree::Ident(word), TokenTree::Group(arguments)] if word == name => {
                    Some(text(&Vec::from_iter(arguments.stream())))
                }
                _ => None,
            }
        })
    }

    fn cbor(&self) -> String {
        self.arguments("cbor").map(|arguments| format!(" cbor({arguments})")).collect()
    }
}

/// Formats tokens with the spacing of rustfmt.
fn text(code: &[TokenTree]) -> String {
    let text = TokenStream::from_iter(code.iter().cloned()).to_string();
    let text = [" :", " <", " >", " ,", " ;"].iter().fold(text, |t, s| t.replace(s, s.trim()));
    [":: ", "< ", "& "].iter().fold(text, |t, s| t.replace(s, s.trim()))
}
