//! Connections and signatures: which clients the gateway serves, what it rejects before reading a
//! body, and how it shuts down.

#[expect(unreachable_pub, reason = "each test file is a crate that includes this module")]
mod support;

use std::time::Duration;

use bytes::Bytes;
use gateway::{Config, TrustedProxies};
use http::HeaderValue;
use support::client::{Client, Payload, element, head_text};
use support::{World, om, until};

#[tokio::test]
async fn requests_without_a_valid_signature_are_rejected() {
    let (world, client) = World::with_bucket().await;
    client.put("/bucket/key", "secret").await;
    let anonymous = client.host_only();
    for (method, target) in [
        ("GET", "/"),
        ("GET", "/bucket"),
        ("GET", "/bucket/key"),
        ("PUT", "/bucket/key"),
        ("DELETE", "/bucket/key"),
        ("DELETE", "/bucket"),
        ("POST", "/bucket/key?uploads"),
        ("GET", "/bucket?policy"),
    ] {
        let refused = client.send_raw(method, target, anonymous.clone(), "body".into()).await;
        assert_eq!(refused.error(), (403, "AccessDenied".into()), "{method} {target}");
    }
    let wrong = Client::new(world.addr, om::ACCESS_KEY, "another secret");
    assert_eq!(wrong.get("/bucket/key").await.error(), (403, "SignatureDoesNotMatch".into()));
    let unknown = Client::new(world.addr, "NOSUCHKEY", om::SECRET_KEY);
    assert_eq!(unknown.get("/bucket/key").await.error(), (403, "InvalidAccessKeyId".into()));
    let mut headers = client.signed(
        Payload::Hashed,
        "GET",
        "/bucket/key",
        &[("x-amz-security-token", "made-up")],
        b"",
    );
    let refused = client.send_raw("GET", "/bucket/key", headers.clone(), Bytes::new()).await;
    assert_eq!(refused.error(), (400, "InvalidToken".into()));
    headers.insert("x-amz-copy-source", HeaderValue::from_static("/bucket/other"));
    assert_eq!(
        client.send_raw("GET", "/bucket/key", headers, Bytes::new()).await.error(),
        (403, "AccessDenied".into())
    );
    world.clock.advance(types::Millis(16 * 60 * 1000));
    assert_eq!(client.get("/bucket/key").await.error(), (403, "RequestTimeTooSkewed".into()));
}

#[tokio::test]
async fn only_repeated_wrong_signatures_are_answered_late() {
    let (world, client) = World::with_bucket().await;
    let wrong = Client::new(world.addr, om::ACCESS_KEY, "another secret");
    let begin = std::time::Instant::now();
    for _ in 0..22 {
        assert_eq!(wrong.get("/bucket").await.error(), (403, "SignatureDoesNotMatch".into()));
    }
    assert!(begin.elapsed() >= Duration::from_secs(2), "the last two responses were delayed");
    // Requests that are signed with the correct secret are not delayed, even from the same address.
    let begin = std::time::Instant::now();
    for _ in 0..20 {
        assert_eq!(client.get("/bucket").await.status, 200);
    }
    assert!(begin.elapsed() < Duration::from_secs(15), "correct signatures are not delayed");
}

#[tokio::test]
async fn a_new_secret_replaces_the_old_one_at_once() {
    let (world, client) = World::with_bucket().await;
    assert_eq!(client.get("/bucket").await.status, 200);
    world.om.state().secret = ("a new secret".into(), 2);
    assert_eq!(client.get("/bucket").await.error(), (403, "SignatureDoesNotMatch".into()));
    let renewed = Client::new(world.addr, om::ACCESS_KEY, "a new secret");
    assert_eq!(renewed.get("/bucket").await.status, 200);
}

#[tokio::test]
async fn a_presigned_url_allows_only_what_it_was_signed_for() {
    let (world, client) = World::with_bucket().await;
    let url = client.presigned("PUT", "/bucket/key?x-id=PutObject");
    assert_eq!(client.send_raw("PUT", &url, client.host_only(), "by url".into()).await.status, 200);
    let url = client.presigned("GET", "/bucket/key?response-content-type=text%2Fcss");
    let got = client.send_raw("GET", &url, client.host_only(), Bytes::new()).await;
    assert_eq!((got.text(), got.header("content-type")), ("by url".into(), "text/css".into()));
    for bent in [url.replace("/bucket/key", "/bucket/other"), format!("{url}&versionId=null")] {
        let refused = client.send_raw("GET", &bent, client.host_only(), Bytes::new()).await;
        assert_eq!(refused.error(), (403, "SignatureDoesNotMatch".into()));
    }
    assert_eq!(
        client.send_raw("DELETE", &url, client.host_only(), Bytes::new()).await.error().0,
        403
    );
    world.clock.advance(types::Millis(61_000));
    assert_eq!(
        client.send_raw("GET", &url, client.host_only(), Bytes::new()).await.error(),
        (403, "AccessDenied".into())
    );
    let signature = url.split("X-Amz-Signature=").nth(1).expect("signed");
    assert!(world.audit.all().iter().all(|line| !line.contains(signature)));
}

#[tokio::test]
async fn operations_that_are_not_implemented_return_an_error_and_change_nothing() {
    let (_world, client) = World::with_bucket().await;
    for (method, target) in [
        ("DELETE", "/bucket?replication"),
        ("DELETE", "/bucket?inventory&id=1"),
        ("PUT", "/bucket?analytics&id=1"),
        ("PUT", "/bucket/key?annotation&annotationName=a"),
        ("POST", "/bucket/key?select&select-type=2"),
    ] {
        let answer = client.send(method, target, &[], "").await;
        assert_eq!(answer.error(), (501, "NotImplemented".into()), "{method} {target}");
        assert!(!answer.element("Message").is_empty());
    }
    let annotated = client
        .send("PUT", "/bucket/key", &[("x-amz-object-annotation-directive", "COPY")], "x")
        .await;
    assert_eq!(annotated.error(), (501, "NotImplemented".into()));
    assert_eq!(client.send("HEAD", "/bucket", &[], "").await.status, 200);
    assert_eq!(client.get("/bucket/key").await.error(), (404, "NoSuchKey".into()));
    assert_eq!(
        client.send("PATCH", "/bucket", &[], "").await.error(),
        (405, "MethodNotAllowed".into())
    );
    assert_eq!(client.get("/bucket?acl&policy").await.error(), (400, "InvalidArgument".into()));
}

#[tokio::test]
async fn every_answer_and_audit_line_carries_the_request_id() {
    let (world, client) = World::with_bucket().await;
    let answer = client.get("/bucket/none").await;
    assert_eq!(answer.element("RequestId"), answer.header("x-amz-request-id"));
    assert_eq!(answer.element("HostId"), answer.header("x-amz-id-2"));
    assert_eq!(answer.element("Resource"), "/bucket/none");
    let lines = || {
        world
            .audit
            .all()
            .into_iter()
            .filter(|line| line.contains(&answer.header("x-amz-request-id")))
            .collect::<Vec<_>>()
    };
    until("the audit line is written", || lines().len() == 1).await;
    let line: serde_json::Value = serde_json::from_str(&lines()[0]).expect("JSON");
    for (field, value) in [
        ("operation", "GetObject"),
        ("bucket", "bucket"),
        ("key", "none"),
        ("error", "NoSuchKey"),
        ("access_key", om::ACCESS_KEY),
        ("user", "owner-id"),
    ] {
        assert_eq!(line[field], value, "{line}");
    }
    assert_eq!(line["status"], 404);
}

#[tokio::test]
async fn the_gateway_asks_for_a_body_only_after_the_write_is_allowed() {
    let (_world, client) = World::with_bucket().await;
    let with_expect = |target: &str, client: &Client| {
        let mut headers = client.signed(
            Payload::Unsigned,
            "PUT",
            target,
            &[("content-length", "5368709120")],
            b"",
        );
        headers.insert("expect", HeaderValue::from_static("100-continue"));
        headers
    };
    let wrong = Client::new(client.addr, om::ACCESS_KEY, "wrong");
    for (signer, target, code) in [
        (&wrong, "/bucket/key", "SignatureDoesNotMatch"),
        (&client, "/nobucket/key", "NoSuchBucket"),
    ] {
        let mut raw = client.raw().await;
        raw.write(head_text("PUT", target, &with_expect(target, signer))).await;
        let answer = raw.read_to_end().await;
        assert!(!answer.contains("100 Continue") && answer.contains(code), "{answer}");
    }
    let mut headers = with_expect("/bucket/key", &client);
    let mut small =
        client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[("content-length", "5")], b"");
    small.insert("expect", headers.remove("expect").expect("set"));
    let mut raw = client.raw().await;
    raw.write(head_text("PUT", "/bucket/key", &small)).await;
    raw.read_until("HTTP/1.1 100 Continue\r\n\r\n").await;
    raw.write("hello").await;
    assert!(raw.read_until("\r\n\r\n").await.starts_with("HTTP/1.1 200 "));
}

#[tokio::test]
async fn requests_without_permission_are_rejected_before_their_document_is_read() {
    let (_world, client) = World::with_bucket().await;
    let upload = "0".repeat(32);
    let complete = format!("/bucket/key?uploadId={upload}");
    for (target, is_signed, code) in [
        (complete.as_str(), false, "AccessDenied"),
        (complete.as_str(), true, "NoSuchUpload"),
        ("/bucket?delete", false, "AccessDenied"),
        ("/nobucket?delete", true, "NoSuchBucket"),
    ] {
        let of_body = [("content-length", "1000000"), ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")];
        let mut headers = client.signed(Payload::Unsigned, "POST", target, &of_body, b"");
        if !is_signed {
            for name in ["authorization", "x-amz-content-sha256", "x-amz-date"] {
                headers.remove(name);
            }
        }
        let mut raw = client.raw().await;
        raw.write(head_text("POST", target, &headers)).await;
        let answer = raw.read_until("</Error>").await;
        assert!(answer.contains(&format!("<Code>{code}</Code>")), "{target}: {answer}");
    }
}

#[tokio::test]
async fn slow_uploads_of_one_address_leave_memory_for_others() {
    let world = World::with(Config { upload_memory: 4 << 20, ..Config::default() }).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let headers = client.signed(
        Payload::Unsigned,
        "PUT",
        "/bucket/slow",
        &[("content-length", "5368709120")],
        b"",
    );
    let mut slow = Vec::new();
    for _ in 0..40 {
        let mut upload = client.raw_from(2).await;
        upload.write(head_text("PUT", "/bucket/slow", &headers)).await;
        upload.write("x").await;
        slow.push(upload);
    }
    until("some of them hold memory", || world.om.state().sessions.len() >= 5).await;
    for size in [1, 100_000, 8 << 20] {
        let put = tokio::time::timeout(
            Duration::from_secs(30),
            client.put("/bucket/key", vec![b'x'; size]),
        );
        assert_eq!(put.await.expect("it does not wait for them").status, 200);
    }
}

#[tokio::test]
async fn lengths_and_headers_are_checked_before_the_body_is_read() {
    let (_world, client) = World::with_bucket().await;
    let large = ("content-length", "5368709121");
    let headers = client.signed(
        Payload::Unsigned,
        "PUT",
        "/bucket/key",
        &[large, ("connection", "close")],
        b"",
    );
    let mut raw = client.raw().await;
    raw.write(head_text("PUT", "/bucket/key", &headers)).await;
    assert!(raw.read_until("</Error>").await.contains("<Code>EntityTooLarge</Code>"));
    let headers =
        client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[("connection", "close")], b"");
    let mut raw = client.raw().await;
    raw.write(head_text("PUT", "/bucket/key", &headers)).await;
    let answer = raw.read_to_end().await;
    assert!(
        answer.starts_with("HTTP/1.1 411 ") && answer.contains("MissingContentLength"),
        "{answer}"
    );
    let long = "v".repeat(20_000);
    let answer = client.send("GET", "/bucket", &[("x-amz-meta-long", &long)], "").await;
    assert_eq!(answer.error(), (400, "RequestHeaderSectionTooLarge".into()));
    let meta = "v".repeat(2049);
    let answer = client.send("PUT", "/bucket/key", &[("x-amz-meta-k", &meta)], "x").await;
    assert_eq!(answer.error(), (400, "MetadataTooLarge".into()));
    let document = "<Delete>".repeat(300_000);
    let answer = client
        .send("POST", "/bucket?delete", &[("x-amz-checksum-crc32", "AAAAAA==")], document)
        .await;
    assert_eq!(answer.error(), (400, "MaxMessageLengthExceeded".into()));
}

#[tokio::test]
async fn a_request_with_a_stalled_head_or_body_is_ended() {
    let config = Config {
        header_timeout: Duration::from_millis(100),
        idle_timeout: Duration::from_millis(100),
        ..Config::default()
    };
    let world = World::with(config).await;
    let client = world.client();
    client.put("/bucket", "").await;
    let mut raw = client.raw().await;
    raw.write("GET /bucket HTTP/1.1\r\nHo").await;
    raw.read_to_end().await;
    let headers =
        client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[("content-length", "10")], b"");
    let mut raw = client.raw().await;
    raw.write(head_text("PUT", "/bucket/key", &headers)).await;
    raw.write("half").await;
    assert!(raw.read_to_end().await.contains("<Code>RequestTimeout</Code>"));
    until("the write has been abandoned", || world.om.state().sessions.is_empty()).await;
}

#[tokio::test]
async fn the_time_limit_for_heads_does_not_apply_to_idle_connections() {
    let config = Config {
        header_timeout: Duration::from_millis(100),
        keep_alive: Duration::from_millis(1000),
        ..Config::default()
    };
    let client = World::with(config).await.client();
    let mut raw = client.raw().await;
    let request = head_text("GET", "/", &client.host_only());
    raw.write(&request).await;
    raw.read_until("</Error>").await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    raw.write(&request).await;
    raw.read_until("</Error>").await;
    assert_eq!(raw.read_to_end().await, "", "it ends without a response");
}

#[tokio::test]
async fn silent_connections_from_one_address_do_not_keep_others_out() {
    let config =
        Config { max_connections: 8, max_connections_per_address: Some(6), ..Config::default() };
    let world = World::with(config).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let mut silent = Vec::new();
    for _ in 0..20 {
        silent.push(client.raw_from(2).await);
    }
    for _ in 0..20 {
        silent.push(client.raw_from(3).await);
    }
    // The gateway has closed the oldest silent connections, so it serves this request at once.
    assert_eq!(client.get("/bucket").await.status, 200);
    assert_eq!(silent[0].read_to_end().await, "");
    assert_eq!(silent[20].read_to_end().await, "");
}

#[tokio::test]
async fn only_a_few_large_heads_may_be_incomplete() {
    let (_world, client) = World::with_bucket().await;
    let half = format!("GET /bucket HTTP/1.1\r\nhost: h\r\nx-large: {}", "x".repeat(60_000));
    let mut heads = Vec::new();
    for _ in 0..200 {
        let mut raw = client.raw().await;
        raw.write(&half).await;
        heads.push(raw);
    }
    assert_eq!(client.get("/bucket").await.status, 200);
    let mut closed = 0;
    for raw in &mut heads {
        let end = tokio::time::timeout(Duration::from_millis(10), raw.read_to_end());
        closed += usize::from(end.await.is_ok());
    }
    assert!((50..=100).contains(&closed), "{closed} of 200 were closed");
}

#[tokio::test]
async fn new_connections_do_not_interrupt_requests_in_progress() {
    let config =
        Config { max_connections: 8, max_connections_per_address: Some(2), ..Config::default() };
    let world = World::with(config).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let headers =
        client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[("content-length", "10")], b"");
    let mut uploads = [client.raw_from(2).await, client.raw_from(2).await];
    for upload in &mut uploads {
        upload.write(head_text("PUT", "/bucket/key", &headers)).await;
        upload.write("hello").await;
    }
    until("both are open", || world.om.state().sessions.len() == 2).await;
    assert_eq!(client.raw_from(2).await.read_to_end().await, "", "the address is at its limit");
    assert_eq!(client.get("/bucket").await.status, 200);
    for upload in &mut uploads {
        upload.write("world").await;
        assert!(upload.read_until("\r\n\r\n").await.starts_with("HTTP/1.1 200 "));
    }
}

#[tokio::test]
async fn a_trusted_proxy_may_have_more_connections_than_a_client() {
    let trusted_proxies = TrustedProxies::parse(&["127.0.0.2".into()]).expect("an address");
    let config =
        Config { max_connections_per_address: Some(1), trusted_proxies, ..Config::default() };
    let client = World::with(config).await.client();
    let mut proxied = Vec::new();
    for _ in 0..10 {
        proxied.push(client.raw_from(2).await);
    }
    for raw in &mut proxied {
        raw.write(head_text("GET", "/", &client.host_only())).await;
        assert!(raw.read_until("</Error>").await.contains("AccessDenied"));
    }
}

#[tokio::test]
async fn the_host_can_name_the_bucket() {
    let (_world, client) = World::with_bucket().await;
    client.put("/bucket/key", "x").await;
    let mut headers = client.host_only();
    headers.insert("host", HeaderValue::from_static("bucket.s3.test:9878"));
    // The Host header contains the bucket name, so the whole path is the key. The request is not
    // signed, so only the audit log shows the key.
    client.send_raw("GET", "/bucket/key", headers, Bytes::new()).await;
    let line = _world.audit.all().into_iter().next_back().expect("a line");
    assert!(line.contains(r#""bucket":"bucket","key":"bucket/key""#), "{line}");
    for host in ["bucket .s3.test", "a@b"] {
        let mut raw = client.raw().await;
        raw.write(format!("GET /bucket HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"))
            .await;
        assert!(raw.read_to_end().await.contains("HTTP/1.1 400 "), "{host}");
    }
}

#[tokio::test]
async fn shutdown_waits_for_a_request_in_progress() {
    let (world, client) = World::with_bucket().await;
    let headers =
        client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[("content-length", "10")], b"");
    let mut raw = client.raw().await;
    raw.write(head_text("PUT", "/bucket/key", &headers)).await;
    raw.write("hello").await;
    until("the write is open", || !world.om.state().sessions.is_empty()).await;
    world.shutdown.start();
    raw.write("world").await;
    assert!(raw.read_to_end().await.starts_with("HTTP/1.1 200 "));
    world.served.await.expect("no panic").expect("served");
    assert!(world.om.state().buckets["bucket"].keys.contains_key("key"));
    assert!(tokio::net::TcpStream::connect(world.addr).await.is_err());
}

#[tokio::test]
async fn shutdown_ends_connections_without_a_request_at_once() {
    let (world, client) = World::with_bucket().await;
    let (mut half, idle) = (client.raw().await, client.raw().await);
    half.write("GET /bucket HTTP/1.1\r\nHost: h\r\nx-half: ").await;
    // Once this later connection has been served, the gateway must have accepted the other two.
    client.get("/bucket").await;
    world.shutdown.start();
    tokio::time::timeout(Duration::from_secs(5), world.served)
        .await
        .expect("at once")
        .expect("no panic")
        .expect("served");
    drop(idle);
}

#[tokio::test]
async fn shutdown_waits_until_a_response_is_sent() {
    let (world, client) = World::with_bucket().await;
    let body = vec![b'x'; 12 << 20];
    assert_eq!(client.put("/bucket/large", body.clone()).await.status, 200);
    let headers = client.signed(Payload::Unsigned, "GET", "/bucket/large", &[], b"");
    let mut raw = client.raw().await;
    raw.write(head_text("GET", "/bucket/large", &headers)).await;
    let begun = raw.read_until("\r\n\r\n").await;
    world.shutdown.start();
    until("no more connections are accepted", || std::net::TcpStream::connect(world.addr).is_err())
        .await;
    let (_, first) = begun.split_once("\r\n\r\n").expect("a head");
    assert_eq!(first.len() + raw.read_to_end().await.len(), body.len());
}

#[tokio::test]
async fn an_invalid_head_gets_an_error_in_xml() {
    let (world, client) = World::with_bucket().await;
    let many: String = (0..300).map(|n| format!("x-h-{n}: 1\r\n")).collect();
    let long = format!("x-long: {}\r\n", "v".repeat(70_000));
    for (head, status, code) in [
        (
            format!("GET /bucket HTTP/1.1\r\nHost: h\r\n{many}\r\n"),
            400,
            "RequestHeaderSectionTooLarge",
        ),
        (
            format!("GET /bucket HTTP/1.1\r\nHost: h\r\n{long}\r\n"),
            400,
            "RequestHeaderSectionTooLarge",
        ),
        (
            "PUT /bucket/key HTTP/1.1\r\nHost: h\r\n\
             Content-Length: 18446744073709551615\r\n\r\n"
                .into(),
            400,
            "EntityTooLarge",
        ),
        (
            "PUT /bucket/key HTTP/1.1\r\nHost: h\r\nContent-Length: -1\r\n\r\n".into(),
            400,
            "InvalidRequest",
        ),
        (
            "PUT /bucket/key HTTP/1.1\r\nHost: h\r\n\
             Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"
                .into(),
            400,
            "InvalidRequest",
        ),
        ("GET /bucket HTTP/1.1\r\nHo st: h\r\n\r\n".into(), 400, "InvalidRequest"),
    ] {
        let mut raw = client.raw().await;
        raw.write(head.clone()).await;
        let answer = raw.read_to_end().await;
        let shown = &head[..head.len().min(90)];
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status} "))
                && answer.contains(&format!("<Code>{code}</Code>")),
            "{shown}: {answer}"
        );
        let id = element(&answer, "RequestId");
        assert!(answer.contains(&format!("x-amz-request-id: {id}\r\n")), "{answer}");
        let lines: Vec<String> =
            world.audit.all().into_iter().filter(|line| line.contains(&id)).collect();
        assert!(
            lines.len() == 1 && lines[0].contains(&format!(r#""error":"{code}""#)),
            "{lines:?}"
        );
    }
}

#[tokio::test]
async fn a_body_with_two_headers_for_its_end_is_rejected() {
    let (world, client) = World::with_bucket().await;
    for framing in [
        "Content-Length: 3\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 3",
        "transfer-encoding: chunked\r\nTransfer-Encoding: chunked",
    ] {
        let signed = client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[], b"");
        let head = head_text("PUT", "/bucket/key", &signed);
        let head =
            head.replacen("\r\n\r\n", &format!("\r\n{framing}\r\n\r\n3\r\nabc\r\n0\r\n\r\n"), 1);
        // Also send the request line and headers in fragments, as the network might deliver them.
        for size in [1, 50, head.len()] {
            let mut raw = client.raw().await;
            for piece in head.as_bytes().chunks(size) {
                raw.write(String::from_utf8_lossy(piece).into_owned()).await;
            }
            let answer = raw.read_to_end().await;
            assert!(
                answer.starts_with("HTTP/1.1 400 ")
                    && answer.contains("<Code>InvalidRequest</Code>"),
                "{framing}: {answer}"
            );
        }
    }
    assert!(!world.om.state().buckets["bucket"].keys.contains_key("key"));
}
