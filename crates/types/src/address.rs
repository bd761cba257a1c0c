//! Bucket names qualified by a volume. Two volumes can contain buckets of the same name, so the
//! name alone does not identify a bucket.

use std::fmt;

use minicbor::encode::{Error, Write};
use minicbor::{Decode, Decoder, Encode, Encoder};

use crate::{BucketName, InvalidName, VolumeName};

/// Identifies a bucket by volume and name, regardless of the requester's own volume.
///
/// Formatted as `volume:name`, or just `name` in volume `s3v`. The same string is used on the wire
/// and in table rows, so data that predates volumes still decodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BucketPath {
    /// `None` means `s3v`. That volume is never stored as `Some`.
    volume: Option<VolumeName>,
    name: BucketName,
}

impl BucketPath {
    pub fn new(volume: VolumeName, name: BucketName) -> Self {
        Self { volume: Some(volume).filter(|volume| !volume.is_s3v()), name }
    }

    pub fn in_s3v(name: BucketName) -> Self {
        Self { volume: None, name }
    }

    pub fn volume(&self) -> &VolumeName {
        self.volume.as_ref().unwrap_or(VolumeName::s3v_ref())
    }

    pub fn name(&self) -> &BucketName {
        &self.name
    }

    /// Returns the ARN of the bucket. S3 leaves the account field of a bucket's ARN empty, since
    /// its bucket names are global. In Trioxide, this field contains the volume, unless the volume
    /// is `s3v`.
    pub fn arn(&self) -> String {
        let volume = self.volume.as_ref().map_or("", VolumeName::as_str);
        format!("arn:aws:s3::{volume}:{}", self.name)
    }

    /// Returns the name without the volume, as it appears in S3 responses.
    pub fn into_name(self) -> BucketName {
        self.name
    }
}

impl fmt::Display for BucketPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_address(f, self.volume.as_ref().map(VolumeName::as_str), &self.name)
    }
}

impl fmt::Debug for BucketPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{self}\"")
    }
}

impl<C> Encode<C> for BucketPath {
    fn encode<W: Write>(&self, e: &mut Encoder<W>, _: &mut C) -> Result<(), Error<W::Error>> {
        match &self.volume {
            None => e.str(self.name.as_str())?.ok(),
            Some(_) => e.str(&self.to_string())?.ok(),
        }
    }
}

impl<'b, C> Decode<'b, C> for BucketPath {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        let address = BucketAddress::parse(d.str()?).map_err(minicbor::decode::Error::message)?;
        Ok(address.within(VolumeName::s3v_ref()))
    }
}

/// A bucket as named by a client. `name` refers to the client's own volume, `volume:name` to the
/// given volume, and `:name` to `s3v`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct BucketAddress {
    volume: Option<VolumeName>,
    name: BucketName,
}

impl BucketAddress {
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        let (volume, name) = match text.split_once(':') {
            None => (None, text),
            Some(("", name)) => (Some(VolumeName::s3v()), name),
            Some((volume, name)) => (Some(VolumeName::parse(volume)?), name),
        };
        Ok(Self { volume, name: BucketName::parse(name)? })
    }

    pub fn name(&self) -> &BucketName {
        &self.name
    }

    /// Resolves the address, using `home` as the default volume.
    pub fn within(&self, home: &VolumeName) -> BucketPath {
        let volume = self.volume.as_ref().unwrap_or(home);
        BucketPath {
            volume: Some(volume).filter(|volume| !volume.is_s3v()).cloned(),
            name: self.name.clone(),
        }
    }
}

impl From<BucketName> for BucketAddress {
    fn from(name: BucketName) -> Self {
        Self { volume: None, name }
    }
}

impl fmt::Display for BucketAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let volume =
            self.volume.as_ref().map(|volume| if volume.is_s3v() { "" } else { volume.as_str() });
        write_address(f, volume, &self.name)
    }
}

impl fmt::Debug for BucketAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{self}\"")
    }
}

impl<C> Encode<C> for BucketAddress {
    fn encode<W: Write>(&self, e: &mut Encoder<W>, _: &mut C) -> Result<(), Error<W::Error>> {
        e.str(&self.to_string())?.ok()
    }
}

impl<'b, C> Decode<'b, C> for BucketAddress {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        Self::parse(d.str()?).map_err(minicbor::decode::Error::message)
    }
}

fn write_address(
    f: &mut fmt::Formatter<'_>,
    volume: Option<&str>,
    name: &BucketName,
) -> fmt::Result {
    match volume {
        None => f.write_str(name.as_str()),
        Some(volume) => write!(f, "{volume}:{name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume(name: &str) -> VolumeName {
        VolumeName::parse(name).expect("valid")
    }

    #[test]
    fn a_plain_name_resolves_to_the_home_volume_and_a_qualified_one_to_its_own() {
        for (text, in_tenant, of_others) in [
            ("photos", "red:photos", "photos"),
            ("red:photos", "red:photos", "red:photos"),
            ("blue:photos", "blue:photos", "blue:photos"),
            (":photos", "photos", "photos"),
            ("s3v:photos", "photos", "photos"),
        ] {
            let address = BucketAddress::parse(text).expect(text);
            assert_eq!(address.within(&volume("red")).to_string(), in_tenant, "{text}");
            assert_eq!(address.within(VolumeName::s3v_ref()).to_string(), of_others, "{text}");
        }
    }

    #[test]
    fn an_address_needs_a_valid_volume_and_bucket_name() {
        for text in [
            "",
            ":",
            "red:",
            "::photos",
            "red::photos",
            "red:photos:x",
            "Red:photos",
            "r:photos",
            "red:Photos",
            "red/x:photos",
        ] {
            assert!(BucketAddress::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_path_is_encoded_as_its_text_without_the_volume_for_s3v() {
        for text in ["photos", "red:photos"] {
            let path = BucketAddress::parse(text).expect(text).within(VolumeName::s3v_ref());
            let bytes = minicbor::to_vec(&path).expect("memory");
            assert_eq!(bytes, minicbor::to_vec(text).expect("memory"));
            assert_eq!(minicbor::decode::<BucketPath>(&bytes).expect("decodes"), path);
        }
        let explicit =
            BucketPath::new(VolumeName::s3v(), BucketName::parse("photos").expect("valid"));
        assert_eq!(explicit, BucketPath::in_s3v(BucketName::parse("photos").expect("valid")));
    }

    #[test]
    fn an_address_survives_encoding_and_display() {
        for text in ["photos", "red:photos", ":photos"] {
            let address = BucketAddress::parse(text).expect(text);
            let bytes = minicbor::to_vec(&address).expect("memory");
            assert_eq!(minicbor::decode::<BucketAddress>(&bytes).expect("decodes"), address);
            assert_eq!(address.to_string(), text);
        }
    }
}
