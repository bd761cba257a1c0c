//! Tests form-to-PUT conversion and the success response.

use super::*;

#[test]
fn a_form_is_converted_to_the_equivalent_put() {
    let put =
        |fields: &[(&str, &str)]| form(fields).to_put(&posted("multipart/form-data; boundary=b"));
    let head = put(&[
        ("key", "a b/${filename}"),
        ("acl", "private"),
        ("Cache-Control", "no-store"),
        ("X-Amz-Meta-A", "é"),
        ("x-amz-storage-class", "STANDARD"),
        (
            "tagging",
            "<Tagging><TagSet><Tag><Key>a b</Key><Value>1+2</Value></Tag><Tag><Key>c</Key><Value/>\
             </Tag></TagSet></Tagging>",
        ),
        ("x-amz-date", "20151229T000000Z"),
        ("submit", "Upload"),
        ("success_action_status", "201"),
    ])
    .expect("valid");
    assert_eq!(
        (head.method.as_str(), head.key()),
        ("PUT", Ok(ObjectKey::parse("a b/photo.jpg").expect("a key")))
    );
    let names: Vec<&str> = head.headers.keys().map(HeaderName::as_str).collect();
    let expected = [
        "cache-control",
        "host",
        "transfer-encoding",
        "x-amz-acl",
        "x-amz-meta-a",
        "x-amz-storage-class",
        "x-amz-tagging",
    ];
    assert_eq!(
        names.into_iter().collect::<std::collections::BTreeSet<_>>(),
        expected.into_iter().collect()
    );
    assert_eq!(head.headers["x-amz-meta-a"].as_bytes(), "é".as_bytes());
    assert_eq!(head.headers["x-amz-tagging"], "a%20b=1%2B2&c=");

    for (name, value, expected) in [
        ("key", "", S3ErrorCode::InvalidArgument),
        ("x-amz-meta-a", "two\r\nlines", S3ErrorCode::InvalidArgument),
        ("x-amz-copy-source", "/bucket/other", S3ErrorCode::NotImplemented),
        ("x-amz-copy-source-range", "bytes=0-1", S3ErrorCode::NotImplemented),
        ("x-amz-write-offset-bytes", "0", S3ErrorCode::NotImplemented),
        ("If-None-Match", "*", S3ErrorCode::NotImplemented),
        ("x-amz-meta-\u{e9}", "v", S3ErrorCode::InvalidArgument),
        ("tagging", "a=b", S3ErrorCode::MalformedXML),
        (
            "tagging",
            "<Tagging><TagSet><Tag><Key>aws:a</Key><Value/></Tag></TagSet></Tagging>",
            S3ErrorCode::InvalidTag,
        ),
        (
            "tagging",
            "<Tagging><TagSet><Tag><Value>a</Value></Tag></TagSet></Tagging>",
            S3ErrorCode::MalformedXML,
        ),
    ] {
        let fields: &[(&str, &str)] =
            if name == "key" { &[(name, value)] } else { &[("key", "k"), (name, value)] };
        assert_eq!(code(put(fields)), expected, "{name}: {value}");
    }
    assert_eq!(code(put(&[("acl", "private")])), S3ErrorCode::InvalidArgument);
    assert_eq!(code(put(&[("key", &"k".repeat(1025))])), S3ErrorCode::KeyTooLongError);
}

#[test]
fn the_form_selects_the_response() {
    let status = |value: &str| SuccessAction::from_form(&form(&[("success_action_status", value)]));
    for (text, code) in
        [("200", 200), ("201", 201), ("204", 204), ("404", 204), ("", 204), ("0201", 204)]
    {
        assert_eq!(
            status(text),
            SuccessAction::Status(http::StatusCode::from_u16(code).expect("a status")),
            "{text}"
        );
    }
    let redirect = |field, target: &str| {
        SuccessAction::from_form(&form(&[(field, target), ("success_action_status", "200")]))
    };
    for field in ["success_action_redirect", "redirect"] {
        for target in ["http://h/done", "https://h:8443/done?a=b#c"] {
            assert_eq!(redirect(field, target), SuccessAction::Redirect(target.to_owned()));
        }
        for target in [
            "",
            "/done",
            "javascript:alert(1)",
            "http://",
            "http://h/\r\nset-cookie: a",
            "ftp://h/",
        ] {
            assert_eq!(
                redirect(field, target),
                SuccessAction::Status(http::StatusCode::OK),
                "{target}"
            );
        }
    }
    let (key, etag) = (ObjectKey::parse("a/b c").expect("a key"), ETag::whole(Md5([0; 16])));
    let location = |target| SuccessAction::location(target, bucket().name(), &key, etag);
    let appended = "bucket=bucket&key=a%2Fb%20c&etag=%2200000000000000000000000000000000%22";
    assert_eq!(location("http://h/done"), format!("http://h/done?{appended}"));
    assert_eq!(location("http://h/done?a=b#c"), format!("http://h/done?a=b&{appended}#c"));
}
