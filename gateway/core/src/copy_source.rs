//! The `x-amz-copy-source` header, which names the object to copy
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html>).

use std::borrow::Cow;

use types::{BucketAddress, BucketPath, ObjectKey, VersionId, VolumeName};

use crate::encoding::{from_latin1, percent_decode};
use crate::error::S3Error;
use crate::request::RequestHead;

const HEADER: &str = "x-amz-copy-source";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopySource {
    pub bucket: BucketPath,
    pub key: ObjectKey,
    pub version: Option<VersionId>,
}

impl CopySource {
    /// Returns the request's copy source, or `None` if the request is not a copy.
    pub fn from_head(head: &RequestHead) -> Result<Option<Self>, S3Error> {
        // This call also rejects a repeated header.
        if head.header(HEADER)?.is_none() {
            return Ok(None);
        }
        // The value should be percent-encoded, but some clients send raw UTF-8 or Latin-1.
        let bytes = head.headers.get(HEADER).map_or(&[][..], |value| value.as_bytes());
        let text = std::str::from_utf8(bytes).map_or_else(|_| from_latin1(bytes), Cow::Borrowed);
        Self::parse(&text, head.home()).map(Some)
    }

    /// Parses `[http://host][/][[volume]:]bucket/key[?versionId=…]`. A bucket without a volume is
    /// in `home`.
    ///
    /// The text is decoded exactly once, so a `%` that remains is part of the key. The parser looks
    /// for `?versionId=` before decoding, so an encoded `%3FversionId=` is part of the key too.
    pub fn parse(header: &str, home: &VolumeName) -> Result<Self, S3Error> {
        let (path, version) = match header.split_once("?versionId=") {
            Some((path, version)) => (path, Some(version)),
            None => (header, None),
        };
        let must_name = || {
            let why = "Copy Source must mention the source bucket and key: sourcebucket/sourcekey";
            S3Error::invalid_argument(why, HEADER, header)
        };
        let path = without_host(path).ok_or_else(must_name)?;
        let path = percent_decode(path).map_err(|_| must_name())?;
        let (bucket, key) =
            path.strip_prefix('/').unwrap_or(&path).split_once('/').ok_or_else(must_name)?;
        let bucket = BucketAddress::parse(bucket).map_err(|_| must_name())?.within(home);
        let key = ObjectKey::parse(key).map_err(|_| must_name())?;
        let version = match version {
            None | Some("") => None,
            Some(text) => {
                let text = percent_decode(text).map_err(|_| must_name())?;
                Some(VersionId::parse(&text).ok_or_else(|| invalid_version(&text))?)
            }
        };
        Ok(Self { bucket, key, version })
    }
}

/// Strips the scheme and host from a URL-style source. Returns any other source unchanged, and
/// `None` for a URL without a path.
fn without_host(source: &str) -> Option<&str> {
    match source.strip_prefix("http://").or_else(|| source.strip_prefix("https://")) {
        Some(url) => url.split_once('/').map(|(_, path)| path),
        None => Some(source),
    }
}

/// Parses `x-amz-rename-source`: a key in the same bucket, with or without a leading slash. The
/// value never includes the bucket name: in bucket `b`, the source `b/k` is the key `b/k`, not `k`.
pub fn parse_rename_source(header: &str) -> Result<ObjectKey, S3Error> {
    let invalid = || {
        S3Error::invalid_argument(
            "The rename source must name an object in the bucket",
            "x-amz-rename-source",
            header,
        )
    };
    let path = percent_decode(header).map_err(|_| invalid())?;
    ObjectKey::parse(path.strip_prefix('/').unwrap_or(&path)).map_err(|_| invalid())
}

/// Returns the error for a version ID that Trioxide could not have issued.
pub fn invalid_version(text: &str) -> S3Error {
    S3Error::invalid_argument("Invalid version id specified", "versionId", text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::S3ErrorCode;
    use crate::request::Addressing;
    use http::{HeaderMap, HeaderValue, Method, Uri};
    use proptest::prelude::*;

    #[test]
    fn a_source_is_decoded_once_and_may_include_a_version() {
        let home = VolumeName::s3v_ref();
        for (header, key, version) in [
            ("bucket/key", "key", None),
            ("/bucket/key", "key", None),
            ("/bucket//key", "/key", None),
            ("bucket/a%2Fb%20c", "a/b c", None),
            ("bucket/a+b%2Bc", "a b+c", None),
            ("http://127.0.0.1:9878/bucket/a%20b", "a b", None),
            (
                "https://s3.example.com/bucket/http://x/y?versionId=null",
                "http://x/y",
                Some(VersionId::NULL),
            ),
            ("bucket/%2525", "%25", None),
            ("bucket/foo%3Fbar?versionId=null", "foo?bar", Some(VersionId::NULL)),
            ("bucket/foo%3FversionId=null", "foo?versionId=null", None),
            ("bucket/..%2f..%2fother", "../../other", None),
            ("bucket%2Fkey", "key", None),
            ("bucket/key?versionId=", "key", None),
        ] {
            let source = CopySource::parse(header, home).expect(header);
            assert_eq!(
                (source.bucket.to_string().as_str(), source.key.as_str(), source.version),
                ("bucket", key, version),
                "{header}"
            );
        }
    }

    #[test]
    fn a_source_is_in_the_volume_it_names_or_in_that_of_the_requester() {
        let red = VolumeName::parse("red").expect("legal");
        for (header, bucket) in [
            ("bucket/key", "red:bucket"),
            ("/bucket/key", "red:bucket"),
            ("blue:bucket/key", "blue:bucket"),
            ("/blue%3Abucket/key", "blue:bucket"),
            (":bucket/key", "bucket"),
            ("bucket/a:b", "red:bucket"),
        ] {
            assert_eq!(
                CopySource::parse(header, &red).expect(header).bucket.to_string(),
                bucket,
                "{header}"
            );
        }
        assert_eq!(
            CopySource::parse("a:b:c/key", &red).expect_err("two volumes").code(),
            S3ErrorCode::InvalidArgument
        );
    }

    #[test]
    fn an_unencoded_source_is_read_as_utf8_or_latin1() {
        let source = |bytes: &[u8]| {
            let mut headers = HeaderMap::new();
            headers.insert("host", HeaderValue::from_static("h"));
            headers.insert(HEADER, HeaderValue::from_bytes(bytes).expect("a value"));
            let head = RequestHead::parse(
                Method::PUT,
                &Uri::from_static("/bkt/k"),
                headers,
                &Addressing::default(),
            );
            let source = CopySource::from_head(&head.expect("well formed"))
                .expect("well formed")
                .expect("a copy");
            source.key.as_str().to_owned()
        };
        assert_eq!(source("bucket/ü".as_bytes()), "ü");
        assert_eq!(source(b"bucket/\xfc"), "ü");
        assert_eq!(source(b"bucket/%C3%BC"), "ü");
    }

    #[test]
    fn a_rename_source_is_a_key_without_a_bucket() {
        for (header, key) in [
            ("k", "k"),
            ("/k", "k"),
            ("bucket/k", "bucket/k"),
            ("/bucket/k", "bucket/k"),
            ("//k", "/k"),
            ("a%20b", "a b"),
        ] {
            assert_eq!(
                parse_rename_source(header).map(|key| key.as_str().to_owned()),
                Ok(key.to_owned()),
                "{header}"
            );
        }
        for header in ["", "/", "%zz"] {
            assert_eq!(
                parse_rename_source(header).map_err(|error| error.code()),
                Err(S3ErrorCode::InvalidArgument),
                "{header}"
            );
        }
    }

    #[test]
    fn a_source_without_a_valid_bucket_and_key_is_rejected() {
        for header in [
            "",
            "/",
            "bucket",
            "/bucket",
            "bucket/",
            "../bucket/key",
            "%2e%2e/key",
            "bucket/%zz",
            "bucket/%ff",
            "bucket/a%00",
            "B/k",
            "//key",
            "http://host",
            "http://host/bucket",
        ] {
            assert_eq!(
                CopySource::parse(header, VolumeName::s3v_ref()).expect_err(header).code(),
                S3ErrorCode::InvalidArgument,
                "{header}"
            );
        }
        assert_eq!(
            CopySource::parse("bucket/k?versionId=x", VolumeName::s3v_ref())
                .expect_err("no version")
                .code(),
            S3ErrorCode::InvalidArgument
        );
    }

    proptest! {
        #[test]
        fn no_header_makes_the_parser_panic(header in "[/a-z%0-9?=+]{0,40}") {
            let _ = CopySource::parse(&header, VolumeName::s3v_ref());
        }
    }
}
