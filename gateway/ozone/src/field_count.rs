//! Counts the fields of a protobuf message before it is decoded.
//!
//! An empty list element takes two bytes on the wire, but hundreds in memory. Even a message within
//! the size limit could therefore need more memory than the server has.

use bytes::Buf;
use prost::encoding::{WireType, decode_key, decode_varint};

/// Maximum nesting depth of client messages.
const MAX_DEPTH: usize = 12;

/// Returns the number of strings, list elements and messages in a message, at all levels. A string
/// that happens to look like a message is parsed as one, so the result may be too high. Like
/// decoding, counting ends at the first invalid field.
pub fn count_fields(message: &[u8]) -> usize {
    count(message, MAX_DEPTH)
}

fn count(mut rest: &[u8], depth: usize) -> usize {
    let mut fields = 0;
    while let Some(content) = next_field(&mut rest) {
        if let Some(content) = content {
            fields += 1;
            if depth > 0 {
                fields += count(content, depth - 1);
            }
        }
    }
    fields
}

/// Consumes the next field and returns its payload. Returns `Some(None)` for a number or group
/// marker, which has no payload to descend into, and `None` at the end of the message or on an
/// invalid field.
fn next_field<'m>(rest: &mut &'m [u8]) -> Option<Option<&'m [u8]>> {
    if rest.is_empty() {
        return None;
    }
    let (_, wire_type) = decode_key(rest).ok()?;
    let length = match wire_type {
        WireType::Varint => return decode_varint(rest).ok().map(|_| None),
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => usize::try_from(decode_varint(rest).ok()?).ok()?,
        // Ozone does not use protobuf groups, so the decoder skips them and carries on.
        WireType::StartGroup | WireType::EndGroup => return Some(None),
    };
    let content = rest.get(..length)?;
    rest.advance(length);
    Some((wire_type == WireType::LengthDelimited).then_some(content))
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::messages::common::KeyValue;
    use crate::messages::files::{KeyArgs, KeyLocation};

    #[test]
    fn every_string_and_every_element_counts() {
        let mut args = KeyArgs { volume: "s3v".into(), ..KeyArgs::default() };
        let before = count_fields(&args.encode_to_vec());
        args.metadata = vec![KeyValue { key: "\u{1}a".into(), value: Some("~~".into()) }; 10];
        assert_eq!(count_fields(&args.encode_to_vec()), before + 30);
        args.locations = vec![KeyLocation::default(); 1000];
        let encoded = args.encode_to_vec();
        assert!(count_fields(&encoded) >= before + 1030);
        let locations = |bytes: &[u8]| count_fields(bytes) > 1000;
        assert!(locations(&encoded[..encoded.len() - 1]), "they are decoded before the error");
        // An empty group with the unknown field number 1000.
        let mut after_group = vec![0xc3, 0x3e, 0xc4, 0x3e];
        after_group.extend_from_slice(&encoded);
        assert_eq!(KeyArgs::decode(after_group.as_slice()), Ok(args));
        assert!(locations(&after_group), "they are decoded after a group");
    }
}
