//! Runs the fuzz targets' property checks on the seed corpus and on random bytes. If a fuzzer finds
//! a failing input, add it to the corpus.

#[path = "../fuzz/properties.rs"]
mod properties;

use std::path::Path;

use proptest::prelude::*;

/// Returns all seeds of a fuzz target with their paths.
#[expect(clippy::disallowed_methods, reason = "the fuzz seeds are read from files")]
fn seeds(target: &str) -> Vec<(String, Vec<u8>)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/seeds").join(target);
    let mut seeds: Vec<(String, Vec<u8>)> = std::fs::read_dir(&folder)
        .expect("a folder of seeds")
        .map(|entry| entry.expect("an entry").path())
        .map(|path| (path.display().to_string(), std::fs::read(&path).expect("a seed")))
        .collect();
    seeds.sort();
    assert!(seeds.len() >= 3, "{}", folder.display());
    seeds
}

/// Tests all seeds: unchanged, truncated, and with a single byte changed.
fn over_seeds(target: &str, property: fn(&[u8])) {
    for (name, seed) in seeds(target) {
        eprintln!("{name}");
        property(&seed);
        let step = (seed.len() / 100).max(1);
        for at in (0..seed.len()).step_by(step) {
            property(&seed[..at]);
            for other in [0, b'<', b'%', b'"', b'\n', 0xff] {
                let mut bent = seed.clone();
                bent[at] = other;
                property(&bent);
            }
        }
    }
}

#[test]
fn request_targets() {
    over_seeds("uri_query", properties::uri_query);
}

#[test]
fn chunked_bodies() {
    over_seeds("chunk_decoder", properties::chunk_decoder);
}

#[test]
fn xml_bodies() {
    over_seeds("xml_bodies", properties::xml_bodies);
}

#[test]
fn post_forms() {
    over_seeds("post_form", properties::post_form);
}

proptest! {
    #[test]
    fn any_bytes(
        bytes in proptest::collection::vec(any::<u8>(), 0..80),
        text in "[ -~\r\n]{0,80}",
    ) {
        for data in [&bytes[..], text.as_bytes()] {
            properties::uri_query(data);
            properties::chunk_decoder(data);
            properties::xml_bodies(data);
            properties::post_form(data);
        }
    }
}
