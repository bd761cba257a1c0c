//! Tests that slow or unauthenticated clients cannot use up the connections, memory or time that
//! other clients need.

#[expect(unreachable_pub, reason = "each test file is a crate that includes this module")]
mod support;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use gateway::Config;
use http::HeaderValue;
use support::client::{Client, Payload, Raw, head_text};
use support::{World, pattern, until};
use tokio::net::TcpSocket;
use tokio::time::timeout;

/// Sends a GET from a different loopback address, but does not read the response.
async fn ask_and_read_nothing(client: &Client, target: &str, from: u8) -> Raw {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(SocketAddr::from(([127, 0, 0, from], 0))).expect("a valid loopback address");
    // With its default size, the kernel's receive buffer would accept much of the object even
    // though the client reads nothing.
    socket.set_recv_buffer_size(4096).expect("a size");
    let mut raw = Raw(socket.connect(client.addr).await.expect("the gateway listens"));
    let headers = client.signed(Payload::Unsigned, "GET", target, &[], b"");
    raw.write(head_text("GET", target, &headers)).await;
    raw
}

#[tokio::test]
async fn an_unsigned_document_has_the_same_time_limit_as_a_head() {
    let world =
        World::with(Config { header_timeout: Duration::from_millis(300), ..Config::default() })
            .await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let unsigned = |method, target, kind: &'static str| {
        let mut headers = client.host_only();
        headers.insert("content-length", HeaderValue::from_static("100"));
        headers.insert("content-type", HeaderValue::from_static(kind));
        head_text(method, target, &headers)
    };
    for head in [
        unsigned("PUT", "/bucket?acl", "application/xml"),
        unsigned("POST", "/bucket", "multipart/form-data; boundary=b"),
        unsigned("POST", "/", "application/x-www-form-urlencoded"),
    ] {
        let mut raw = client.raw().await;
        raw.write(&head).await;
        let answer = timeout(Duration::from_secs(10), raw.read_to_end())
            .await
            .expect("the gateway does not wait for the document");
        assert!(answer.contains("<Code>RequestTimeout</Code>"), "{head}{answer}");
    }
    // An authenticated client is allowed to be slow.
    let document = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
    let headers = [("content-length", "75"), ("content-md5", "jqzPL3CP1xqTN8blcrX3gg==")];
    let mut raw = client.raw().await;
    raw.write(head_text(
        "PUT",
        "/bucket?tagging",
        &client.signed(Payload::Unsigned, "PUT", "/bucket?tagging", &headers, b""),
    ))
    .await;
    tokio::time::sleep(Duration::from_millis(600)).await;
    raw.write(document).await;
    let answer = raw.read_until("\r\n\r\n").await;
    assert!(answer.starts_with("HTTP/1.1 20"), "{answer}");
}

#[tokio::test]
async fn stalled_readers_are_disconnected_for_a_new_connection() {
    let config =
        Config { max_connections: 4, max_connections_per_address: Some(2), ..Config::default() };
    let world = World::with(config).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    assert_eq!(client.put("/bucket/large", vec![b'x'; 8 << 20]).await.status, 200);
    let mut readers = Vec::new();
    for from in [2, 2, 3, 3] {
        let mut reader = ask_and_read_nothing(&client, "/bucket/large", from).await;
        reader.read_until("\r\n\r\n").await;
        readers.push(reader);
    }
    let answer = timeout(Duration::from_secs(20), client.get("/bucket"))
        .await
        .expect("one of them makes room");
    assert_eq!(answer.status, 200);
}

#[tokio::test]
async fn a_connection_ends_after_a_request_that_would_leave_large_buffers() {
    let (_world, client) = World::with_bucket().await;
    let large = format!("/bucket?prefix={}", "p".repeat(40_000));
    let answer = client.send_raw("GET", &large, client.host_only(), Bytes::new()).await;
    assert!(answer.status >= 400 && answer.header("connection") == "close", "{}", answer.text());
    let body = vec![b'x'; 200_000];
    let unsigned =
        client.send_raw("PUT", "/bucket/key", client.host_only(), body.clone().into()).await;
    assert_eq!((unsigned.status, unsigned.header("connection")), (403, "close".into()));
    let signed = client.put("/nobucket/key", body).await;
    assert_eq!((signed.status, signed.header("connection")), (404, String::new()));
}

#[tokio::test]
async fn stalled_readers_hold_little_memory_and_leave_some_for_others() {
    let world = World::with(Config { response_memory: 2 << 20, ..Config::default() }).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let object = pattern(8 << 20);
    assert_eq!(client.put("/bucket/large", object.clone()).await.status, 200);
    let mut readers = Vec::new();
    for _ in 0..40 {
        readers.push(ask_and_read_nothing(&client, "/bucket/large", 2).await);
    }
    let answered = || readers.iter().filter(|reader| reader.0.try_read(&mut [0]).is_ok()).count();
    until("some clients have received a response", || answered() > 0).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    // Each stalled reader occupies 192 KiB of the response memory. All stalled readers together
    // occupy at most half of it.
    assert!(answered() <= 6, "{} of 40 got a response", answered());
    let answer = timeout(Duration::from_secs(30), client.get("/bucket/large"))
        .await
        .expect("the client does not wait for the readers");
    assert!(answer.body == object && !answer.broken, "{} bytes", answer.body.len());
    assert_eq!(client.get("/bucket").await.status, 200);
}

#[tokio::test]
async fn a_requester_without_write_permission_does_not_wait_for_memory() {
    // 1280 KiB is enough for four uploads.
    let world = World::with(Config { upload_memory: 1280 << 10, ..Config::default() }).await;
    let client = world.client();
    assert_eq!(client.put("/bucket", "").await.status, 200);
    let large = ("content-length", "5368709120");
    let mut slow = Vec::new();
    for from in [2, 2, 3] {
        let mut upload = client.raw_from(from).await;
        let headers = client.signed(Payload::Unsigned, "PUT", "/bucket/slow", &[large], b"");
        upload.write(head_text("PUT", "/bucket/slow", &headers)).await;
        upload.write("x").await;
        slow.push(upload);
    }
    until("they hold memory", || world.om.state().sessions.len() == 3).await;
    let unsigned = |method, target, kind, length| {
        let mut headers = client.host_only();
        headers.insert("content-length", HeaderValue::from_static(length));
        headers.insert("content-type", HeaderValue::from_static(kind));
        head_text(method, target, &headers)
    };
    // The form's fields use part of the remaining memory.
    let mut form = client.raw_from(4).await;
    form.write(unsigned("POST", "/bucket", "multipart/form-data; boundary=b", "100000")).await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    let mut stranger = client.raw_from(5).await;
    stranger.write(unsigned("PUT", "/bucket/key", "text/plain", large.1)).await;
    let answer = timeout(Duration::from_secs(20), stranger.read_until("</Error>"))
        .await
        .expect("a response");
    assert!(answer.contains("<Code>AccessDenied</Code>"), "{answer}");
    assert_eq!(
        world.om.state().sessions.len(),
        3,
        "no upload is aborted to make room for a client without permission"
    );
}
