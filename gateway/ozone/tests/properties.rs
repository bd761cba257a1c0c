//! Runs the fuzz target against its seed corpus and against random input.

#[path = "../fuzz/properties.rs"]
mod properties;

use std::path::Path;

use bytes::Bytes;
use ozone_core::hadoop_rpc::{Frame, parse_frame};
use ozone_core::messages::{datanode, om};
use prost::Message;

/// Returns a seed. All seeds except `path` were captured from the Ozone 2.2.0 client.
#[expect(clippy::disallowed_methods, reason = "the fuzz seeds are read from files")]
fn seed(name: &str) -> Bytes {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/seeds/ozone_messages");
    std::fs::read(folder.join(name)).expect("a seed").into()
}

/// Tests a seed: unchanged, truncated, and with a single byte changed.
fn check(seed: &[u8]) {
    properties::ozone_messages(seed);
    for at in 0..seed.len() {
        properties::ozone_messages(&seed[..at]);
        for other in [0, 0x7f, 0xff] {
            let mut changed = seed.to_vec();
            changed[at] = other;
            properties::ozone_messages(&changed);
        }
    }
}

#[test]
fn recorded_frames_are_parsed_also_if_they_are_damaged() {
    for name in ["create-bucket", "create-file", "commit-key", "list-status"] {
        let frame = seed(name);
        let Ok(Frame::Call(call)) = parse_frame(frame.clone()) else { panic!("{name}") };
        let request = om::Request::decode(call.request).expect(name);
        assert!(request.body.is_some(), "{name}");
        check(&frame);
    }
    for name in ["connection-context", "login"] {
        let frame = seed(name);
        let parsed = parse_frame(frame.clone());
        assert!(matches!(parsed, Ok(Frame::Context(_) | Frame::Sasl(_))), "{name}: {parsed:?}");
        check(&frame);
    }
}

#[test]
fn recorded_block_requests_are_parsed_also_if_they_are_damaged() {
    for name in ["write-chunk", "put-block", "get-block", "read-chunk"] {
        let message = seed(name);
        let request = datanode::Request::decode(message.clone()).expect(name);
        assert!(request.body.is_some(), "{name}");
        check(&message);
    }
}

proptest::proptest! {
    #[test]
    fn messages_of_clients_are_parsed_without_a_panic(bytes: Vec<u8>) {
        properties::ozone_messages(&bytes);
    }

    #[test]
    fn paths_have_one_form(text in "[a-c/.:]{0,12}") {
        properties::ozone_messages(text.as_bytes());
    }
}
