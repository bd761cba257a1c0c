//! Properties that must hold for any untrusted input: parsers never panic, parsed values survive a
//! round trip, and the result does not depend on how the input is split.
#![allow(dead_code, reason = "each fuzz target runs one of them")]

use bucket_config as config;
use bytes::Bytes;
use gateway_core::auth::{
    self, AcceptedSignatures, AuthRequest, PayloadMode, Scope, SigningKey, Verified,
};
use gateway_core::dispatch::dispatch;
use gateway_core::encoding::{Slash, percent_encode};
use gateway_core::form::{Form, FormDecoder, FormSignature, FormTarget, Policy, SuccessAction};
use gateway_core::payload::{EtagDigest, PayloadPlan};
use gateway_core::request::{AddressStyle, Addressing, Query, RequestTarget};
use gateway_core::tagging::TagSet;
use gateway_core::xml::configs::{ConfigXml, parse_config, show_config};
use gateway_core::xml::{
    CompleteMultipartUpload, CreateBucketConfiguration, DeleteObjects, parse_versioning,
};
use gateway_core::{RequestHead, S3Error, S3ErrorCode, lock};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use types::{BucketName, BucketPath, Timestamp, VolumeName};

const NOW: Timestamp = Timestamp(1_782_864_000_000);

fn head(method: Method, target: &Uri, headers: &[(&str, &[u8])]) -> Option<RequestHead> {
    let mut map = HeaderMap::new();
    map.insert("host", HeaderValue::from_static("h"));
    for (name, value) in headers {
        map.insert(HeaderName::try_from(*name).ok()?, HeaderValue::from_bytes(value).ok()?);
    }
    RequestHead::parse(method, target, map, &Addressing::default()).ok()
}

/// Parses the input as a request target, optionally followed by a line break and an `Authorization`
/// header value.
pub(crate) fn uri_query(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let (target, authorization) = text.split_once('\n').unwrap_or((text, ""));
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    for (style, host) in [(AddressStyle::Path, None), (AddressStyle::VirtualHost, Some("bucket"))] {
        if let Ok(parsed) = RequestTarget::parse(path, query, style, host) {
            check_target_round_trip(&parsed);
        }
    }
    let Ok(uri) = target.parse::<Uri>() else { return };
    for method in [Method::GET, Method::PUT, Method::POST, Method::DELETE] {
        let signed = [
            ("authorization", authorization.as_bytes()),
            ("date", b"Wed, 01 Jul 2026 00:00:00 GMT"),
        ];
        let headers = if authorization.is_empty() { &signed[..0] } else { &signed[..] };
        let Some(mut head) = head(method, &uri, headers) else { return };
        match auth::parse(&head, AcceptedSignatures::V4AndV2) {
            Ok(AuthRequest::Signed(signed)) => {
                let _ = signed.check(&head, NOW, Some("us-east-1"));
                let _ = signed.verify(&head, &SigningKey::from_bytes([7; 32]));
            }
            Ok(AuthRequest::SignedV2(signed)) => {
                let _ = signed.check(NOW);
                if let Ok(texts) = signed.strings_to_sign(&head) {
                    assert!((1..=16).contains(&texts.len()), "{} texts", texts.len());
                }
            }
            Ok(AuthRequest::Anonymous(_)) | Err(_) => {}
        }
        let _ = head.apply_query_headers();
        let _ = dispatch(&head);
    }
}

fn check_target_round_trip(parsed: &RequestTarget) {
    if let Some(key) = &parsed.key {
        let path = format!("/bucket/{}", percent_encode(key.as_str().as_bytes(), Slash::Kept));
        let again =
            RequestTarget::parse(&path, "", AddressStyle::Path, None).expect("a valid path");
        assert_eq!(again.key.as_ref(), Some(key));
    }
    let encode = |text: &str| percent_encode(text.as_bytes(), Slash::Encoded);
    let pairs = parsed
        .query
        .pairs()
        .iter()
        .map(|(name, value)| format!("{}={}", encode(name), encode(value)));
    let again = Query::parse(&pairs.collect::<Vec<_>>().join("&")).expect("a valid query");
    assert_eq!(again, parsed.query);
}

/// Input split into pieces, as it might arrive over the network.
type Pieces<'d> = Vec<&'d [u8]>;

/// The first byte of the input is a piece length, the second a test parameter, and the rest a body.
/// Returns the parameter, and the body in two forms: whole, and split into pieces of that length.
fn pieces(data: &[u8]) -> Option<(u8, [Pieces<'_>; 2])> {
    let [step, number, body @ ..] = data else { return None };
    Some((*number, [vec![body], body.chunks(usize::from(*step).max(1)).collect()]))
}

/// Tests a chunked body. The second byte of the input selects whether the chunks are signed and
/// whether a checksum trailer follows.
pub(crate) fn chunk_decoder(data: &[u8]) {
    let Some((number, ways)) = pieces(data) else { return };
    let [at_once, in_pieces] = ways.map(|pieces| match number % 3 {
        0 => decoded(PayloadMode::StreamingUnsigned, None, &pieces),
        1 => decoded(PayloadMode::StreamingUnsigned, Some("x-amz-checksum-crc32c"), &pieces),
        _ => decoded(PayloadMode::StreamingSigned { trailer: false }, None, &pieces),
    });
    assert_eq!(at_once, in_pieces);
}

fn decoded(
    mode: PayloadMode,
    trailer: Option<&str>,
    pieces: &[&[u8]],
) -> Result<(Vec<u8>, Option<types::Checksum>), S3ErrorCode> {
    let length = if matches!(mode, PayloadMode::StreamingSigned { .. }) { "66560" } else { "5" };
    let mut headers = vec![
        ("x-amz-decoded-content-length", length.as_bytes()),
        ("transfer-encoding", b"chunked"),
    ];
    headers.extend(trailer.map(|name| ("x-amz-trailer", name.as_bytes())));
    let head = head(Method::PUT, &Uri::from_static("/bucket/key"), &headers).expect("a valid head");
    let plan = PayloadPlan::parse(&head, mode).expect("a valid plan");
    let mut decoder =
        plan.start(Some(&documented()), EtagDigest::Needed, u64::MAX).expect("a valid body");
    let mut out = Vec::new();
    for piece in pieces.iter().filter(|piece| !piece.is_empty()) {
        decoder.push(Bytes::copy_from_slice(piece));
        while let Some(data) = decoder.pull().map_err(|error| error.code())? {
            out.extend_from_slice(&data);
            assert!(out.len() <= 66560, "more than was announced");
        }
    }
    decoder.finish().map(|summary| (out, summary.checksum)).map_err(|error| error.code())
}

/// Verifies the signature of the example request in S3's documentation on signed chunks.
fn documented() -> Verified {
    let authorization = "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/\
        aws4_request,SignedHeaders=content-encoding;content-length;host;x-amz-content-sha256;\
        x-amz-date;x-amz-decoded-content-length;x-amz-storage-class,Signature=\
        4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9";
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("host", "s3.amazonaws.com"),
        ("x-amz-date", "20130524T000000Z"),
        ("x-amz-storage-class", "REDUCED_REDUNDANCY"),
        ("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
        ("content-encoding", "aws-chunked"),
        ("x-amz-decoded-content-length", "66560"),
        ("content-length", "66824"),
        ("authorization", authorization),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    let uri = Uri::from_static("/examplebucket/chunkObject.txt");
    let head = RequestHead::parse(Method::PUT, &uri, headers, &Addressing::default())
        .expect("well formed");
    let Ok(AuthRequest::Signed(signed)) = auth::parse(&head, AcceptedSignatures::V4) else {
        panic!("not signed")
    };
    let key = SigningKey::derive(
        "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
        &Scope::s3("20130524", "us-east-1"),
    );
    signed.verify(&head, &key).expect("a valid signature")
}

pub(crate) fn xml_bodies(data: &[u8]) {
    if let Ok(request) = DeleteObjects::parse(data) {
        assert!((1..=1000).contains(&request.objects.len()));
        request.objects.iter().for_each(|object| {
            let _ = object.resolve();
        });
    }
    let _ = CompleteMultipartUpload::parse(data);
    let _ = CreateBucketConfiguration::parse(data);
    let _ = parse_versioning(data);
    let _ = lock::parse_configuration(data);
    let _ = lock::parse_retention(data);
    let _ = lock::parse_legal_hold(data);
    if let Ok(tags) = TagSet::parse_xml(data) {
        assert_eq!(TagSet::parse_xml(tags.to_xml().as_bytes()), Ok(tags));
    }
    check_document_round_trip::<config::CorsConfiguration>(data);
    check_document_round_trip::<config::LifecycleConfiguration>(data);
    check_document_round_trip::<config::EncryptionConfiguration>(data);
    check_document_round_trip::<config::WebsiteConfiguration>(data);
    check_document_round_trip::<config::NotificationConfiguration>(data);
    check_document_round_trip::<config::LoggingConfiguration>(data);
    check_document_round_trip::<config::BucketTags>(data);
    check_document_round_trip::<config::RequestPayment>(data);
    check_document_round_trip::<config::PublicAccessBlock>(data);
    check_document_round_trip::<config::OwnershipControls>(data);
    check_document_round_trip::<config::Acceleration>(data);
}

fn check_document_round_trip<D: ConfigXml + PartialEq + std::fmt::Debug>(data: &[u8]) {
    let Ok(Some(document)) = parse_config::<D>(data) else { return };
    let shown = show_config(Some(&document)).expect("a document");
    assert_eq!(parse_config::<D>(shown.as_bytes()), Ok(Some(document)), "{shown}");
}

/// Tests the parsing of a form whose boundary is `b`.
pub(crate) fn post_form(data: &[u8]) {
    let Some((_, ways)) = pieces(data) else { return };
    let [at_once, piece_by_piece] =
        ways.map(|pieces| decode_form(&pieces).map_err(|error| error.code()));
    match (&at_once, &piece_by_piece) {
        (Ok(one), Ok(other)) => assert_eq!(one, other),
        // The way the input is split may affect which error is reported, but not whether there is
        // one.
        (Err(_), Err(_)) => {}
        _ => panic!("{at_once:?} at once, {piece_by_piece:?} in pieces"),
    }
    let Ok((form, _)) = at_once else { return };
    let bucket = BucketPath::in_s3v(BucketName::parse("bucket").expect("a name"));
    let posted_to = FormTarget { bucket: &bucket, home: VolumeName::s3v_ref() };
    for accepted in [AcceptedSignatures::V4, AcceptedSignatures::V4AndV2] {
        if let Ok(FormSignature::V4(signed)) = FormSignature::parse(&form, accepted) {
            let _ = signed.check(NOW, Some("us-east-1"));
            let _ = signed.verify(&SigningKey::from_bytes([7; 32]));
        }
    }
    if let Some(policy) = form.get("policy")
        && let Ok(policy) = Policy::parse(policy)
    {
        let _ = policy.check(&form, &posted_to, NOW);
    }
    let _ = SuccessAction::from_form(&form);
    let posted = form_head();
    if let Ok(put) = form.to_put(&posted) {
        assert_eq!(put.key(), form.key());
        assert!(!put.has_header("authorization"));
    }
}

fn form_head() -> RequestHead {
    head(
        Method::POST,
        &Uri::from_static("/bucket"),
        &[("content-type", b"multipart/form-data; boundary=b")],
    )
    .expect("a valid head")
}

/// Returns the fields and the file.
fn decode_form(pieces: &[&[u8]]) -> Result<(Form, Vec<u8>), S3Error> {
    let malformed = || S3Error::new(S3ErrorCode::MalformedPOSTRequest);
    let mut decoder = FormDecoder::new(&form_head())?;
    let mut pieces = pieces.iter();
    let (form, mut file) = loop {
        decoder.push(pieces.next().ok_or_else(malformed)?);
        decoder = match decoder.form()? {
            Ok(complete) => break complete,
            Err(again) => again,
        };
    };
    let mut bytes = Vec::new();
    loop {
        while let Some(data) = file.pull()? {
            bytes.extend_from_slice(&data);
        }
        match pieces.next() {
            Some(piece) if !file.is_at_end() => file.push(Bytes::copy_from_slice(piece)),
            _ => return file.finish().map(|()| (form, bytes)),
        }
    }
}
