use http::HeaderValue;
use proptest::prelude::*;

use super::*;

fn head(host: &str, target: &str) -> Result<RequestHead, S3Error> {
    let mut headers = HeaderMap::new();
    headers.insert(header::HOST, HeaderValue::from_str(host).expect("a header value"));
    let uri: Uri = target.parse().expect("a valid URI");
    RequestHead::parse(
        Method::GET,
        &uri,
        headers,
        &Addressing::new(["s3.example.com", "example.com", "localhost"]),
    )
}

/// Returns the bucket and key, with an empty string for either one that is absent.
fn names(host: &str, target: &str) -> Result<(String, String), S3ErrorCode> {
    let target = head(host, target).map_err(|error| error.code())?.target;
    let bucket = target.bucket.map(|bucket| bucket.to_string());
    let key = target.key.map(|key| key.as_str().to_owned());
    Ok((bucket.unwrap_or_default(), key.unwrap_or_default()))
}

#[test]
fn the_bucket_is_in_the_path_or_in_the_host() {
    for (host, target, bucket, key) in [
        ("127.0.0.1:9878", "/", "", ""),
        ("127.0.0.1:9878", "/bucket", "bucket", ""),
        ("127.0.0.1:9878", "/bucket/", "bucket", ""),
        ("127.0.0.1:9878", "/bucket/a/b", "bucket", "a/b"),
        ("s3.example.com", "/bucket/a", "bucket", "a"),
        ("S3.Example.COM:443", "/bucket/a", "bucket", "a"),
        ("bucket.s3.example.com", "/other/a", "bucket", "other/a"),
        ("bucket.s3.example.com:9878", "/", "bucket", ""),
        ("my.bucket.s3.example.com", "/a", "my.bucket", "a"),
        ("bucket.localhost:9878", "/a", "bucket", "a"),
        ("unknown.org", "/bucket/a", "bucket", "a"),
        ("s3.example.com", "/red:bucket/a:b", "red:bucket", "a:b"),
        ("s3.example.com", "/red%3Abucket/a", "red:bucket", "a"),
        ("s3.example.com", "/red%3abucket", "red:bucket", ""),
        ("s3.example.com", "/:bucket/a", ":bucket", "a"),
        ("s3.example.com", "/s3v:bucket/a", ":bucket", "a"),
        ("bucket.s3.example.com", "/red:other/a", "bucket", "red:other/a"),
        ("[::1]:9878", "/bucket/a", "bucket", "a"),
        ("[::1]", "/bucket", "bucket", ""),
    ] {
        assert_eq!(names(host, target), Ok((bucket.into(), key.into())), "{host} {target}");
    }
}

#[test]
fn a_request_to_s3_control_has_no_bucket() {
    let control = |host: &str, target: &str, account: Option<&'static str>| {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_str(host).expect("a header value"));
        headers.extend(account.map(|number| {
            (HeaderName::from_static("x-amz-account-id"), HeaderValue::from_static(number))
        }));
        let uri: Uri = target.parse().expect("a target");
        let head = RequestHead::parse(Method::GET, &uri, headers, &Addressing::new(["localhost"]))
            .expect("well formed");
        (head.target.control, head.target.bucket.map(|bucket| bucket.to_string()))
    };
    let path = "/v20180820/configuration/publicAccessBlock";
    let is_control = (Some("configuration/publicAccessBlock".to_owned()), None);
    for host in
        ["123456789012.localhost:9878", "localhost", "123456789012.store.example", "127.0.0.1:9878"]
    {
        assert_eq!(control(host, path, Some("123456789012")), is_control, "{host}");
    }
    // Without the account header, this is an ordinary bucket and key.
    assert_eq!(control("localhost", path, None), (None, Some("v20180820".into())));
    assert_eq!(control("123456789012.localhost", path, None), (None, Some("123456789012".into())));
    assert_eq!(control("localhost", "/v20180820x/k", Some("1")), (None, Some("v20180820x".into())));
}

#[test]
fn a_key_is_decoded_once_and_is_not_a_path() {
    for (target, key) in [
        ("/bucket/../other/key", "../other/key"),
        ("/bucket/%2e%2e/other/key", "../other/key"),
        ("/bucket/..%2fother/key", "../other/key"),
        ("/bucket/%252e%252e/other", "%2e%2e/other"),
        ("/bucket/..%5cother", "..\\other"),
        ("/bucket//../key", "/../key"),
        ("/bucket/./k", "./k"),
        ("/bucket//", "/"),
        ("/bucket///", "//"),
        ("/bucket/a%2Fb", "a/b"),
        ("/bucket/a+b%20c%2Bd", "a b c+d"),
        ("/bucket/%01%7F%EF%BF%BE", "\u{1}\u{7f}\u{fffe}"),
        ("/bucket/e%CC%81", "e\u{301}"),
        ("/bucket/%C3%A9", "\u{e9}"),
        ("/bucket/CON:x", "CON:x"),
    ] {
        assert_eq!(names("h", target), Ok(("bucket".into(), key.into())), "{target}");
    }
}

#[test]
fn invalid_and_long_targets_are_rejected() {
    let long = format!("/bucket/{}", "k".repeat(1025));
    for (target, code) in [
        ("/bucket/%c3%28", S3ErrorCode::InvalidURI),
        ("/bucket/%ff", S3ErrorCode::InvalidURI),
        ("/bucket/%", S3ErrorCode::InvalidURI),
        ("/bucket/%zz", S3ErrorCode::InvalidURI),
        ("/bucket/a%00b", S3ErrorCode::InvalidURI),
        ("/bucket/k?prefix=%zz", S3ErrorCode::InvalidURI),
        (long.as_str(), S3ErrorCode::KeyTooLongError),
        ("//key", S3ErrorCode::InvalidBucketName),
        ("/bucket%2Fkey", S3ErrorCode::InvalidBucketName),
        ("/..", S3ErrorCode::InvalidBucketName),
        ("/a", S3ErrorCode::InvalidBucketName),
        ("/Bucket/k", S3ErrorCode::InvalidBucketName),
        ("/192.168.5.4/k", S3ErrorCode::InvalidBucketName),
        ("*", S3ErrorCode::InvalidURI),
    ] {
        assert_eq!(names("h", target), Err(code), "{target}");
    }
    assert_eq!(
        names("h", &format!("/bucket/{}", "k".repeat(1024))).map(|(_, key)| key.len()),
        Ok(1024)
    );
    let many = format!("/bucket?{}", "a&".repeat(10_000));
    assert_eq!(names("h", &many), Err(S3ErrorCode::InvalidURI));
}

#[test]
fn a_missing_invalid_or_ambiguous_host_is_rejected() {
    for host in ["a b", "", ":80", "h:80x", "h:123456", "[::1", "[zz]", "[::1]x", "h/b", "h@b"] {
        assert_eq!(names(host, "/bucket"), Err(S3ErrorCode::InvalidRequest), "{host}");
    }
    assert_eq!(names("Bad_Label.s3.example.com", "/k"), Err(S3ErrorCode::InvalidBucketName));
    let uri: Uri = "/bucket".parse().expect("a target");
    let mut twice = HeaderMap::new();
    twice.append(header::HOST, HeaderValue::from_static("a"));
    twice.append(header::HOST, HeaderValue::from_static("b"));
    for headers in [twice, HeaderMap::new()] {
        let refused = RequestHead::parse(Method::GET, &uri, headers, &Addressing::default())
            .expect_err("refused");
        assert_eq!(refused.code(), S3ErrorCode::InvalidRequest);
    }
    assert_eq!(names("a", "http://b/bucket"), Err(S3ErrorCode::InvalidRequest));
    assert_eq!(names("b", "http://b/bucket/k"), Ok(("bucket".into(), "k".into())));
}

#[test]
fn a_query_returns_values_and_repeated_names() {
    let query = Query::parse("uploads&prefix=a%2Bb+c&&x=1=2&=v").expect("well formed");
    assert_eq!(query.get("uploads"), Some(""));
    assert_eq!(query.get("prefix"), Some("a+b c"));
    assert_eq!(query.get("x"), Some("1=2"));
    assert_eq!(query.get("Uploads"), None);
    assert_eq!(query.repeated(), None);
    assert_eq!(Query::parse("a=1&b&a=2").expect("well formed").repeated(), Some("a"));
}

#[test]
fn a_header_with_a_single_value_may_not_be_repeated() {
    let mut head = head("h", "/bucket/k").expect("well formed");
    head.headers.append("content-md5", HeaderValue::from_static("a"));
    assert_eq!(head.header("content-md5").expect("once").as_deref(), Some("a"));
    head.headers.append("content-md5", HeaderValue::from_static("b"));
    assert_eq!(head.header("content-md5").expect_err("twice").code(), S3ErrorCode::InvalidRequest);
    for (text, length) in [
        ("5", Ok(Some(5))),
        ("18446744073709551616", Err(S3ErrorCode::EntityTooLarge)),
        ("-1", Err(S3ErrorCode::InvalidArgument)),
        ("+5", Err(S3ErrorCode::InvalidArgument)),
        ("", Err(S3ErrorCode::InvalidArgument)),
    ] {
        head.headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static(text));
        assert_eq!(head.content_length().map_err(|error| error.code()), length, "{text}");
    }
}

proptest! {
    #[test]
    fn every_key_is_parsed_from_its_encoded_path(key in "[^\0]{1,60}") {
        let path = format!(
            "/bucket/{}",
            crate::encoding::percent_encode(key.as_bytes(), crate::encoding::Slash::Kept)
        );
        let target =
            RequestTarget::parse(&path, "", AddressStyle::Path, None).expect("a valid key");
        prop_assert_eq!(target.key.as_ref().map(ObjectKey::as_str), Some(key.as_str()));
        let hosted = RequestTarget::parse(
            &path["/bucket".len()..],
            "",
            AddressStyle::VirtualHost,
            Some("bucket"),
        )
        .expect("a valid key");
        prop_assert_eq!(hosted.key, target.key);
    }

    #[test]
    fn no_target_makes_the_parser_panic(
        path in "[/a-z%0-9+.]{0,30}",
        query in "[&=a-z%0-9+]{0,30}",
        host in "\\PC{0,20}",
    ) {
        let _ = RequestTarget::parse(&path, &query, AddressStyle::Path, None);
        let _ = RequestTarget::parse(&path, &query, AddressStyle::VirtualHost, Some(&host));
        let _ = address::Addressing::default();
    }
}

#[test]
fn an_upload_to_an_unknown_domain_does_not_create_a_bucket() {
    let ask = |method: Method, host: &'static str, path: &'static str| {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static(host));
        let addressing = Addressing::new(["known.s3.example.com"]);
        RequestHead::parse(method, &Uri::from_static(path), headers, &addressing)
            .map(|_| ())
            .map_err(|error| error.code())
    };
    for host in
        ["photos.s3.example.com", "my.photos.s3.example.com:9878", "photos.s3-eu.example.com"]
    {
        for path in ["/cat.jpg", "/Cat_1.JPG", "/cat.jpg/", "/"] {
            assert_eq!(
                ask(Method::PUT, host, path),
                Err(S3ErrorCode::InvalidRequest),
                "{host}{path}"
            );
        }
        assert_eq!(
            ask(Method::DELETE, host, "/cat.jpg"),
            Err(S3ErrorCode::InvalidRequest),
            "{host}"
        );
        assert_eq!(ask(Method::GET, host, "/cat.jpg"), Ok(()), "{host}");
        assert_eq!(ask(Method::PUT, host, "/bucket/cat.jpg"), Ok(()), "{host}");
    }
    for host in [
        "known.s3.example.com",
        "s3.example.com",
        "store.example.com",
        "store.s3.svc.cluster.local",
        "store.s3",
        "127.0.0.1",
    ] {
        assert_eq!(ask(Method::PUT, host, "/bucket"), Ok(()), "{host}");
    }
}

#[test]
fn the_label_before_s3_may_be_a_bucket() {
    let addressing = Addressing::new(["known.s3.example.com"]);
    let bucket =
        |host| addressing.bucket_before_s3_domain(host).map(|(bucket, _)| bucket.to_string());
    assert_eq!(bucket("Photos.s3.example.com:9878").as_deref(), Some("photos"));
    assert_eq!(bucket("my.photos.s3-eu.example.com").as_deref(), Some("my.photos"));
    for host in ["known.s3.example.com", "s3.example.com", "photos.example.com", "127.0.0.1"] {
        assert_eq!(bucket(host), None, "{host}");
    }
}

#[test]
fn the_first_label_of_an_unknown_host_may_be_a_bucket() {
    let addressing = Addressing::new(["known.example.com"]);
    let bucket =
        |host| addressing.bucket_before_unknown_domain(host).map(|(bucket, _)| bucket.to_string());
    assert_eq!(bucket("Photos.minio.example.com:9878").as_deref(), Some("photos"));
    assert_eq!(bucket("known.example.org").as_deref(), Some("known"));
    for host in [
        "known.example.com",
        "localhost:9878",
        "127.0.0.1",
        "[::1]:9878",
        "store.ns.svc.cluster.local",
        "a.example.com",
    ] {
        assert_eq!(bucket(host), None, "{host}");
    }
}

/// Builds the request head for a presigned URL.
fn signed_url(
    version: &str,
    parameters: &str,
    headers: &[(&'static str, &'static str)],
) -> RequestHead {
    let signature = if version == "V4" {
        "X-Amz-Signature=00&X-Amz-Date=d"
    } else {
        "AWSAccessKeyId=a&Signature=b&Expires=9"
    };
    let mut head =
        head("h", &format!("/bucket/key?{signature}&{parameters}")).expect("well formed");
    head.headers.extend(
        headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value))),
    );
    head
}

/// Copies the headers in the query to the request's headers, and returns all headers except `host`.
fn adopted(mut head: RequestHead) -> Result<Vec<(String, String)>, S3ErrorCode> {
    head.apply_query_headers().map_err(|error| error.code())?;
    let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let headers = head.headers.iter().map(|(name, value)| (name.as_str().to_owned(), text(value)));
    let mut headers: Vec<_> = headers.filter(|(name, _)| name != "host").collect();
    headers.sort_unstable();
    Ok(headers)
}

#[test]
fn a_presigned_url_has_headers_in_its_query() {
    let parameters = "Content-Type=text%2Fplain&x-amz-acl=private&If-None-Match=*&\
        X-Amz-Checksum-Mode=ENABLED&prefix=p&x-id=PutObject";
    let expected = [
        ("content-type", "text/plain"),
        ("if-none-match", "*"),
        ("x-amz-acl", "private"),
        ("x-amz-checksum-mode", "ENABLED"),
    ];
    let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(adopted(signed_url("V4", parameters, &[])).as_deref(), Ok(&expected[..]));
    assert_eq!(adopted(signed_url("V2", parameters, &[])).as_deref(), Ok(&expected[..]));
    // If the URL is not presigned, only parameters with the prefix `x-amz-` are headers.
    let unsigned = head("h", &format!("/bucket/key?{parameters}")).expect("well formed");
    assert_eq!(adopted(unsigned).as_deref(), Ok(&expected[2..]));
}

#[test]
fn a_checksum_in_a_url_is_not_compared_with_the_body() {
    for parameters in [
        "x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32",
        "X-Amz-Checksum-Sha256=x",
    ] {
        let head = signed_url("V4", parameters, &[]);
        assert!(head.has_checksum_in_query());
        assert_eq!(adopted(head).as_deref(), Ok(&[][..]), "{parameters}");
    }
    assert!(!signed_url("V4", "x-amz-checksum-mode=ENABLED", &[]).has_checksum_in_query());
}

#[test]
fn the_signed_value_of_a_header_takes_precedence() {
    let type_of = |version: &str, sent: &'static str| {
        let headers =
            adopted(signed_url(version, "Content-Type=text%2Fplain", &[("content-type", sent)]))?;
        Ok::<_, S3ErrorCode>(headers.into_iter().map(|(_, value)| value).collect::<String>())
    };
    // Browsers add the charset to the content type. A Version 4 signature covers the type in the
    // URL, and a Version 2 signature the type in the header.
    assert_eq!(type_of("V4", "text/plain;charset=UTF-8").as_deref(), Ok("text/plain"));
    assert_eq!(
        type_of("V2", "text/plain;charset=UTF-8").as_deref(),
        Ok("text/plain;charset=UTF-8")
    );
}

#[test]
fn contradictory_values_of_a_header_are_rejected() {
    let code = |parameters: &str, headers: &[(&'static str, &'static str)]| {
        adopted(signed_url("V4", parameters, headers))
    };
    assert!(code("x-amz-acl=private", &[("x-amz-acl", "private")]).is_ok());
    for (parameters, headers) in [
        ("x-amz-acl=private", &[("x-amz-acl", "public-read")][..]),
        ("x-amz-acl=private&X-Amz-Acl=public-read", &[]),
        ("Content-Type=a&content-type=b", &[]),
        ("x-amz-acl=a%0Ab", &[]),
    ] {
        assert_eq!(code(parameters, headers), Err(S3ErrorCode::InvalidArgument), "{parameters}");
    }
}
