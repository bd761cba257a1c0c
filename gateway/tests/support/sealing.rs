//! Encryption for the in-memory OM. It uses a single data key for everything, and consecutive
//! numbers as salts.

use om_api::*;
use types::sealed::plain_length;
use types::{Salt, SealedStream};
use zeroize::Zeroizing;

/// Salt and length of each stream in an encrypted object.
pub type Streams = Vec<(Salt, u64)>;

pub fn data_key() -> DataKey {
    DataKey::new(Zeroizing::new([7; 32]))
}

pub fn info(wanted: Option<&RequestedEncryption>, number: u64) -> Option<EncryptionInfo> {
    let counted = salt(number);
    match wanted? {
        RequestedEncryption::Customer { salt, check } => {
            Some(EncryptionInfo { scheme: EncryptionScheme::Customer(*check), salt: *salt })
        }
        RequestedEncryption::Kms { key, context, bucket_key } => {
            let (key, context) = (key.clone()?, context.clone());
            let with = KmsEncryption { key, context, bucket_key: *bucket_key };
            Some(EncryptionInfo { scheme: EncryptionScheme::Kms(with), salt: counted })
        }
        RequestedEncryption::Store => {
            Some(EncryptionInfo { scheme: EncryptionScheme::Store, salt: counted })
        }
        RequestedEncryption::ByDefault { .. } | RequestedEncryption::Unusable => None,
    }
}

pub fn salt(number: u64) -> Salt {
    Salt(u128::from(number).to_be_bytes())
}

/// Returns the data key of an object, or `None` if only the client has the key.
pub fn key_of(info: &EncryptionInfo) -> Option<DataKey> {
    (!matches!(info.scheme, EncryptionScheme::Customer(_))).then(data_key)
}

pub fn seal_with(info: EncryptionInfo, stream: Salt) -> EncryptionParameters {
    EncryptionParameters { data_key: key_of(&info), info, stream }
}

pub fn size(blocks: &[CommittedBlock], is_sealed: bool) -> u64 {
    let stored = blocks.iter().map(|block| block.length).sum();
    if is_sealed { plain_length(stored).expect("whole segments") } else { stored }
}

fn layout(streams: &Streams) -> Vec<SealedStream> {
    let mut placed: Vec<SealedStream> = Vec::new();
    for (salt, length) in streams {
        let (first, stored_first) =
            placed.last().map_or((0, 0), |last| (last.end(), last.stored_end()));
        placed.push(SealedStream { salt: *salt, first, stored_first, length: *length });
    }
    placed
}

/// Returns the start and end of the stored bytes that contain this range of an object.
pub fn stored(streams: &Streams, first: u64, length: u64) -> (u64, u64) {
    let placed = layout(streams);
    let of = |position: u64| {
        placed
            .iter()
            .find(|stream| (stream.first..stream.end()).contains(&position))
            .expect("the position is in a stream")
    };
    if length == 0 {
        return (0, 0);
    }
    let last = first + length - 1;
    (of(first).segment_start(first), of(last).segment_end(last))
}

/// Returns only the streams that these pieces need, so that a test fails if the reader forgets to
/// fetch the remaining streams.
pub fn open_with(
    info: &EncryptionInfo,
    streams: &Streams,
    (stored_first, stored_end): (u64, u64),
    located: &[BlockPiece],
) -> Option<DecryptionParameters> {
    let (first, last) = (located.first()?, located.last()?);
    let end = last.object_offset + last.length;
    let streams = layout(streams)
        .into_iter()
        .filter(|stream| stream.stored_end() > first.object_offset && stream.stored_first < end);
    Some(DecryptionParameters {
        data_key: key_of(info),
        stored_first,
        stored_end,
        streams: streams.collect(),
    })
}
