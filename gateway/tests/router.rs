//! Tests the router without a socket: sends requests to each service, and checks that every layer
//! is installed.

#[expect(unreachable_pub, reason = "each test file is a crate that includes this module")]
mod support;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use gateway::{Config, ListenerKind, Peer};
use http::{HeaderMap, HeaderValue, Response};
use http_body_util::BodyExt;
use support::client::{Answer, Client, Payload};
use support::{Fakes, gateway, om};
use tower::ServiceExt;

struct Application {
    router: Router,
    fakes: Fakes,
    client: Client,
}

impl Application {
    fn new() -> Self {
        let (gateway, fakes) = gateway(Config::default());
        let client =
            Client::new(SocketAddr::from(([127, 0, 0, 1], 9878)), om::ACCESS_KEY, om::SECRET_KEY);
        Self { router: gateway::router(&gateway), fakes, client }
    }

    async fn with_bucket() -> Self {
        let application = Self::new();
        assert_eq!(application.send("PUT", "/bucket", &[], "").await.status, 200);
        application
    }

    /// Sends a request signed by the test user.
    async fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: &'static str,
    ) -> Answer {
        let mut headers =
            self.client.signed(Payload::Hashed, method, target, headers, body.as_bytes());
        headers.insert("content-length", HeaderValue::from(body.len()));
        self.send_raw(request(method, target, headers, body)).await
    }

    async fn send_raw(&self, request: Request) -> Answer {
        let response: Response<Body> =
            self.router.clone().oneshot(request).await.expect("the router is infallible");
        let (head, body) = response.into_parts();
        let body = body.collect().await.expect("a whole body").to_bytes().to_vec();
        Answer { status: head.status.as_u16(), headers: head.headers, body, broken: false }
    }
}

fn request(method: &str, target: &str, headers: HeaderMap, body: impl Into<Body>) -> Request {
    let mut request =
        Request::builder().method(method).uri(target).body(body.into()).expect("a request");
    *request.headers_mut() = headers;
    request
}

#[tokio::test]
async fn an_object_is_written_and_read_without_a_socket() {
    let application = Application::with_bucket().await;
    let stored = application
        .send("PUT", "/bucket/a%2F/../%FFkey", &[("x-amz-meta-color", "red")], "hello")
        .await;
    assert_eq!(stored.error(), (400, "InvalidURI".into()), "a key must be valid UTF-8");
    // The router must not change paths. This key has empty segments, a dot segment and an encoded
    // slash.
    let target = "/bucket//a/../b%2Fc/";
    let stored = application.send("PUT", target, &[("x-amz-meta-color", "red")], "hello").await;
    assert_eq!(stored.status, 200, "{}", stored.text());
    let read = application.send("GET", target, &[], "").await;
    assert_eq!(
        (read.status, read.text(), read.header("x-amz-meta-color")),
        (200, "hello".into(), "red".into())
    );
    assert_eq!(read.header("etag"), stored.header("etag"));
    assert!(application.fakes.om.state().buckets["bucket"].keys.contains_key("/a/../b/c/"));
}

#[tokio::test]
async fn an_endpoint_that_looks_like_a_bucket_needs_no_additional_call_for_each_write() {
    let application = Application::with_bucket().await;
    // Returns the status and the number of OM calls that the write made.
    let write = async |host: &'static str| {
        let target = "/bucket/key";
        let client = &application.client;
        let mut headers = client.signed(Payload::Hashed, "PUT", target, &[("host", host)], b"data");
        headers.insert("host", HeaderValue::from_static(host));
        headers.insert("content-length", HeaderValue::from(4));
        let calls = || application.fakes.om.state().request_ids.len();
        let before = calls();
        let answer = application.send_raw(request("PUT", target, headers, "data")).await;
        (answer.status, calls() - before)
    };
    let (status, calls) = write("storage.example.com").await;
    assert_eq!(status, 200);
    assert_eq!(write("storage.s3.example.com").await, (200, calls + 1));
    assert_eq!(write("storage.s3.example.com").await, (200, calls));
    // Create the bucket that this host name refers to.
    assert_eq!(application.send("PUT", "/storage", &[], "").await.status, 200);
    assert_eq!(write("storage.s3.example.com").await, (400, 1));
    assert_eq!(write("storage.s3.example.com").await, (400, 1), "only the others are cached");
}

#[tokio::test]
async fn a_form_at_the_root_is_an_iam_call() {
    let application = Application::new();
    let mut headers = application.client.host_only();
    headers.insert(
        "content-type",
        HeaderValue::from_static("application/x-www-form-urlencoded; charset=utf-8"),
    );
    let answer = application
        .send_raw(request("POST", "/", headers, "Action=GetUser&Version=2010-05-08"))
        .await;
    assert_eq!(answer.error(), (403, "MissingAuthenticationToken".into()));
    assert_eq!(answer.header("x-amzn-requestid"), answer.header("x-amz-request-id"));
}

#[tokio::test]
async fn a_request_of_the_website_listener_gets_a_page() {
    let application = Application::with_bucket().await;
    let mut headers = HeaderMap::new();
    headers.insert("host", HeaderValue::from_static("bucket"));
    let mut visit = request("GET", "/index.html", headers, "");
    visit.extensions_mut().insert(ListenerKind::Website);
    let page = application.send_raw(visit).await;
    assert_eq!(
        (page.status, page.header("content-type")),
        (404, "text/html; charset=utf-8".into())
    );
    assert!(page.text().contains("<li>Code: NoSuchWebsiteConfiguration</li>"), "{}", page.text());
}

#[tokio::test]
async fn the_request_id_layer_names_every_response() {
    let application = Application::new();
    let (first, second) = (
        application.send("GET", "/", &[], "").await,
        application.send("GET", "/none", &[], "").await,
    );
    assert_eq!((first.status, second.status), (200, 404));
    assert_eq!(first.header("x-amz-request-id").len(), 32);
    assert_ne!(first.header("x-amz-request-id"), second.header("x-amz-request-id"));
    assert_eq!(second.element("RequestId"), second.header("x-amz-request-id"));
    assert_eq!(first.header("x-amz-id-2"), second.header("x-amz-id-2"));
    assert_eq!(first.header("server"), "Trioxide");
}

#[tokio::test]
async fn the_health_layer_answers_checks_without_an_audit_line() {
    let application = Application::new();
    let ready = [
        ("/health/live", 200, "live\n"),
        ("/minio/health/live", 200, "live\n"),
        ("/health/ready", 200, "ready\n"),
        ("/minio/health/ready", 200, "ready\n"),
        ("/minio/health/cluster", 200, "ready\n"),
    ];
    for (target, status, body) in ready {
        let send = |method| request(method, target, application.client.host_only(), "");
        let answer = application.send_raw(send("GET")).await;
        assert_eq!((answer.status, answer.text()), (status, body.into()), "{target}");
        assert_eq!(application.send_raw(send("HEAD")).await.status, status, "{target}");
    }
    assert_eq!(application.fakes.audit.all(), Vec::<String>::new());

    let (gateway, _fakes) = gateway(Config::default());
    let starting =
        Application { router: gateway::router(&gateway.with_ready_check(|| false)), ..application };
    for (target, status, body) in
        [("/health/live", 200, "live\n"), ("/health/ready", 503, "not ready\n")]
    {
        let answer = starting.send_raw(request("GET", target, HeaderMap::new(), "")).await;
        assert_eq!((answer.status, answer.text()), (status, body.into()), "{target}");
    }
}

#[tokio::test]
async fn health_checks_do_not_hide_the_objects_at_their_paths() {
    let application = Application::new();
    for bucket in ["/health", "/minio", "/photos"] {
        assert_eq!(application.send("PUT", bucket, &[], "").await.status, 200);
    }
    for target in ["/health/live", "/minio/health/cluster"] {
        assert_eq!(application.send("PUT", target, &[], "object").await.status, 200);
        assert_eq!(application.send("GET", target, &[], "").await.text(), "object");
    }
    // These unsigned requests look like health checks, but are not.
    let host = |name| HeaderMap::from_iter([(http::header::HOST, HeaderValue::from_static(name))]);
    for (method, target, host) in [
        ("GET", "/health/live", host("photos.s3.test")),
        ("GET", "/health/live?versionId=null", host("s3.test")),
        ("GET", "/health/live/", host("s3.test")),
        ("DELETE", "/health/live", host("s3.test")),
    ] {
        let answer = application.send_raw(request(method, target, host, "")).await;
        assert_eq!(answer.error(), (403, "AccessDenied".into()), "{method} {target}");
    }
}

#[tokio::test]
async fn the_audit_layer_writes_one_line_for_each_request() {
    let application = Application::with_bucket().await;
    application.send("PUT", "/bucket/key", &[], "hello").await;
    let headers = application.client.signed(Payload::Hashed, "GET", "/bucket/key", &[], b"");
    let mut read = request("GET", "/bucket/key", headers, "");
    let address = SocketAddr::from(([203, 0, 113, 7], 4711));
    read.extensions_mut().insert(ConnectInfo(Peer { address, tls: None }));
    application.send_raw(read).await;
    let lines: Vec<serde_json::Value> = application
        .fakes
        .audit
        .all()
        .iter()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    let [_, written, read] = lines.as_slice() else { panic!("{lines:?}") };
    assert_eq!(
        (&written["operation"], &written["bytes_in"], &written["remote"]),
        (&"PutObject".into(), &5.into(), &"-".into())
    );
    assert_eq!(
        (&read["operation"], &read["bytes_out"], &read["status"]),
        (&"GetObject".into(), &5.into(), &200.into())
    );
    assert_eq!((&read["remote"], &read["key"]), (&"203.0.113.7:4711".into(), &"key".into()));
}

#[tokio::test]
async fn a_request_is_audited_even_if_its_client_disconnects_before_the_response() {
    let application = Application::with_bucket().await;
    let mut headers = application.client.signed(Payload::Unsigned, "PUT", "/bucket/key", &[], b"");
    headers.insert("content-length", HeaderValue::from(5));
    let endless = Body::from_stream(futures_util::stream::pending::<Result<&str, Infallible>>());
    let sent = application.send_raw(request("PUT", "/bucket/key", headers, endless));
    assert!(tokio::time::timeout(Duration::from_millis(200), sent).await.is_err());
    let lines = application.fakes.audit.all();
    let line: serde_json::Value = serde_json::from_str(&lines[1]).expect("JSON");
    assert_eq!(
        (&line["operation"], &line["status"], &line["aborted"]),
        (&"PutObject".into(), &499.into(), &true.into())
    );
}

#[tokio::test]
async fn the_drain_layer_closes_the_connection_if_too_much_of_the_body_is_unread() {
    let application = Application::new();
    for (size, connection) in [(64 << 10, ""), ((64 << 10) + 1, "close")] {
        let mut headers = application.client.host_only();
        headers.insert("content-length", HeaderValue::from(size));
        let answer =
            application.send_raw(request("PUT", "/bucket/key", headers, vec![b'x'; size])).await;
        assert_eq!(
            (answer.error(), answer.header("connection")),
            ((403, "AccessDenied".into()), connection.into()),
            "{size}"
        );
    }
}

#[tokio::test]
async fn the_panic_layer_answers_with_an_internal_error_and_the_request_is_audited() {
    let application = Application::new();
    let om = std::sync::Arc::clone(&application.fakes.om);
    let poisoned = std::thread::spawn(move || {
        let _state = om.state();
        panic!("poisons the lock, so that every later call to the OM panics");
    });
    assert!(poisoned.join().is_err());
    let answer = application.send("GET", "/bucket/key", &[], "").await;
    assert_eq!(
        (answer.error(), answer.header("connection")),
        ((500, "InternalError".into()), "close".into())
    );
    let lines = application.fakes.audit.all();
    assert!(lines.len() == 1 && lines[0].contains(r#""error":"InternalError""#), "{lines:?}");
}

#[tokio::test]
async fn the_limits_layer_refuses_large_heads_and_unclear_framing() {
    let application = Application::with_bucket().await;
    let long = "v".repeat(17_000);
    let answer = application.send("GET", "/bucket", &[("x-amz-meta-long", &long)], "").await;
    assert_eq!(answer.error(), (400, "RequestHeaderSectionTooLarge".into()));
    let framing = [("transfer-encoding", "chunked"), ("transfer-encoding", "chunked")];
    let answer = application.send("PUT", "/bucket/key", &framing, "hello").await;
    assert_eq!(
        (answer.error(), answer.header("connection")),
        ((400, "InvalidRequest".into()), "close".into())
    );
}

#[tokio::test]
async fn the_cors_layer_lets_an_allowed_origin_read_every_response() {
    const RULES: &str = "<CORSConfiguration><CORSRule>\
        <AllowedOrigin>http://a.example</AllowedOrigin><AllowedMethod>GET</AllowedMethod>\
        </CORSRule></CORSConfiguration>";
    let application = Application::with_bucket().await;
    let set = application
        .send("PUT", "/bucket?cors", &[("x-amz-checksum-crc32", "ktiheQ==")], RULES)
        .await;
    assert_eq!(set.status, 200, "{}", set.text());
    for (origin, allowed) in [("http://a.example", "http://a.example"), ("http://b.example", "")] {
        let answer = application.send("GET", "/bucket/none", &[("origin", origin)], "").await;
        assert_eq!(
            (answer.status, answer.header("access-control-allow-origin")),
            (404, allowed.into())
        );
    }
}

/// This layer cannot simply be removed: the S3 service accepts only requests that the layer has
/// authenticated, so the router would not compile.
#[tokio::test]
async fn the_authentication_layer_refuses_a_wrong_signature() {
    let application = Application::with_bucket().await;
    let mut headers = application.client.signed(Payload::Hashed, "GET", "/bucket", &[], b"");
    headers.insert("x-amz-date", HeaderValue::from_static("20260701T000001Z"));
    let answer = application.send_raw(request("GET", "/bucket", headers, "")).await;
    assert_eq!(answer.error(), (403, "SignatureDoesNotMatch".into()));
}
