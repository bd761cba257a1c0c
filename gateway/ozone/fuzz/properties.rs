//! Properties that must hold for any client input: parsers never panic, and parsed messages survive
//! an encode/parse round trip.

use bytes::Bytes;
use ozone_core::field_count::count_fields;
use ozone_core::hadoop_rpc::{Frame, parse_frame};
use ozone_core::login::Answer;
use ozone_core::messages::{common, datanode, om};
use ozone_core::names::FilePath;
use ozone_core::token::Token;
use prost::Message;

/// Feeds the input to every parser that handles client data.
pub(crate) fn ozone_messages(data: &[u8]) {
    if let Ok(Frame::Call(call)) = parse_frame(Bytes::copy_from_slice(data)) {
        survives_encoding::<om::Request>(&call.request);
    }
    survives_encoding::<om::Request>(data);
    survives_encoding::<datanode::Request>(data);
    survives_encoding::<common::OmTokenIdentifier>(data);
    assert!(count_fields(data) <= 12 * data.len());
    let _ = Answer::parse(data);
    let _ = Token::read_file(data);
    let Ok(text) = std::str::from_utf8(data) else { return };
    let _ = Token::from_url_text(text);
    if let Ok(path) = FilePath::parse(text) {
        assert_eq!(FilePath::parse(path.as_str()), Ok(path));
    }
}

fn survives_encoding<M: Message + Default + PartialEq + std::fmt::Debug>(data: &[u8]) {
    if let Ok(message) = M::decode(data) {
        let again = M::decode(message.encode_to_vec().as_slice());
        assert!(again.is_ok_and(|again| again == message), "{message:?}");
    }
}
