use super::*;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

const LIMITS: Limits = Limits { timeout: Duration::from_secs(10), max_bytes: 8 };
const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
    let authority = format!("127.0.0.1:{}", listener.local_addr().expect("bound").port());
    (listener, authority)
}

/// Reads a request sent by [`post`] or [`get`], and returns its text.
async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> String {
    let mut asked = Vec::new();
    let is_whole = |asked: &[u8]| {
        let end: &[u8] = if asked.starts_with(b"GET") { b"\r\n\r\n" } else { b"\r\n\r\nbody" };
        asked.ends_with(end)
    };
    while !is_whole(&asked) {
        let mut some = [0; 1024];
        let length = stream.read(&mut some).await.expect("a request");
        assert_ne!(length, 0, "closed in the middle of a request");
        asked.extend_from_slice(&some[..length]);
    }
    String::from_utf8(asked).expect("text")
}

async fn serve(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), answer: &str) -> String {
    let asked = receive(stream).await;
    stream.write_all(answer.as_bytes()).await.expect("taken");
    asked
}

/// Waits until the client closes the connection.
async fn closed(stream: &mut (impl AsyncRead + Unpin)) {
    let read = tokio::time::timeout(LIMITS.timeout, stream.read(&mut [0; 1])).await;
    assert_eq!(read.expect("closed in time").expect("closed properly"), 0);
}

async fn get(client: &WebClient, address: &str) -> Result<Response<Bytes>, WebError> {
    client.get(&check_address(address)?, LIMITS).await
}

async fn post(client: &WebClient, authority: &str) -> Result<Response<Bytes>, WebError> {
    let request = Request::post(check_address(&format!("http://{authority}/"))?);
    client.send(request.body(Full::from("body")).expect("a request"), LIMITS).await
}

/// Sends a GET to a stub server that replies with `answer` and closes the connection.
async fn answered(answer: &'static str) -> (Result<Response<Bytes>, WebError>, String) {
    let (listener, authority) = listen().await;
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a client");
        serve(&mut stream, answer).await
    });
    let client = WebClient::new(&[]).expect("a client");
    let got = get(&client, &format!("http://{authority}/a?b")).await;
    (got, server.await.expect("served"))
}

#[tokio::test]
async fn an_answer_is_read_to_its_end_unless_it_exceeds_the_limit() {
    let (got, asked) = answered("HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello").await;
    assert_eq!(got.expect("an answer").into_body(), "hello");
    assert!(asked.starts_with("GET /a?b HTTP/1.1\r\nhost: 127.0.0.1:"), "{asked}");
    let (got, _) = answered("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhello you").await;
    assert!(matches!(got, Err(WebError::Body(8))));
    let (got, _) = answered(
        "HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:1/\r\ncontent-length: 0\r\n\r\n",
    )
    .await;
    assert_eq!(got.expect("an answer").status(), 302);
    let (got, _) = answered("").await;
    assert!(matches!(got, Err(WebError::Exchange(_))));
}

#[tokio::test]
async fn a_server_that_does_not_respond_is_given_up() {
    let (listener, authority) = listen().await;
    let client = WebClient::new(&[]).expect("a client");
    let address = check_address(&format!("http://{authority}/")).expect("an address");
    let limits = Limits { timeout: Duration::from_millis(50), ..LIMITS };
    assert!(matches!(client.get(&address, limits).await, Err(WebError::TimedOut)));
    drop(listener);
}

#[tokio::test]
async fn a_server_without_tls_is_distinguished_from_an_unreachable_one() {
    let (listener, authority) = listen().await;
    let address = format!("https://{authority}/");
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a client");
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.expect("taken");
    });
    let client = WebClient::new(&[]).expect("a client");
    assert!(matches!(get(&client, &address).await, Err(WebError::NotTls)));
    server.await.expect("served");
    let refused = get(&client, &address).await.expect_err("the port is closed");
    assert!(matches!(refused, WebError::Connect(_)));
    assert_eq!(refused.to_string(), "cannot connect: Connection refused (os error 111)");
}

/// Creates a certificate authority and a TLS server configuration with a certificate for `host`.
fn certified(host: &str) -> (String, TlsAcceptor) {
    let key = || KeyPair::generate().expect("a key");
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, key()).expect("an authority");
    let own = key();
    let certificate = CertificateParams::new([host.to_owned()]).expect("a host");
    let certificate = certificate.signed_by(&own, &authority).expect("signed");
    let tls = ServerConfig::builder().with_no_client_auth().with_single_cert(
        vec![certificate.der().clone()],
        PrivateKeyDer::try_from(own.serialize_der()).expect("a key"),
    );
    (authority.pem(), TlsAcceptor::from(Arc::new(tls.expect("a matching pair"))))
}

#[tokio::test]
async fn a_certificate_must_have_a_trusted_authority_and_the_name_of_the_server() {
    let (authority, tls) = certified("localhost");
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), authority).expect("written");
    let (listener, address) = listen().await;
    let port = address.trim_start_matches("127.0.0.1:").to_owned();
    let server = tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.expect("a client");
            // The handshake fails if the client rejects the certificate.
            if let Ok(mut stream) = tls.accept(stream).await {
                return serve(&mut stream, OK).await;
            }
        }
    });
    let stranger = WebClient::new(&[]).expect("a client");
    let client = WebClient::new(&[file.path().to_owned()]).expect("a client");
    assert!(matches!(
        get(&stranger, &format!("https://localhost:{port}/")).await,
        Err(WebError::Certificate(CertificateError::UnknownIssuer))
    ));
    assert!(matches!(
        get(&client, &format!("https://127.0.0.1:{port}/")).await,
        Err(WebError::Certificate(CertificateError::NotValidForNameContext { .. }))
    ));
    let got = get(&client, &format!("https://localhost:{port}/")).await;
    assert_eq!(got.expect("an answer").status(), 200);
    assert!(server.await.expect("served").contains(&format!("host: localhost:{port}\r\n")));
}

#[tokio::test]
async fn a_connection_is_reused_and_replaced_after_the_server_closed_it() {
    let (listener, authority) = listen().await;
    let server = tokio::spawn(async move {
        let (mut first, _) = listener.accept().await.expect("a client");
        serve(&mut first, OK).await;
        serve(&mut first, OK).await;
        drop(first);
        let (mut second, _) = listener.accept().await.expect("a client");
        serve(&mut second, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
            .await;
        let (mut third, _) = listener.accept().await.expect("a client");
        serve(&mut third, OK).await;
    });
    let client = WebClient::new(&[]).expect("a client");
    for _ in 0..4 {
        assert_eq!(post(&client, &authority).await.expect("an answer").status(), 200);
        // Give the client time to notice that the server closed the connection.
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    server.await.expect("three connections for four requests");
}

#[tokio::test]
async fn a_request_is_not_repeated_if_a_reused_connection_breaks() {
    let (listener, authority) = listen().await;
    let server = tokio::spawn(async move {
        let (mut first, _) = listener.accept().await.expect("a client");
        serve(&mut first, OK).await;
        receive(&mut first).await;
        drop(first);
        let (mut second, _) = listener.accept().await.expect("a client");
        serve(&mut second, "HTTP/1.1 204 No Content\r\n\r\n").await;
    });
    let client = WebClient::new(&[]).expect("a client");
    assert_eq!(post(&client, &authority).await.expect("an answer").status(), 200);
    assert!(matches!(post(&client, &authority).await, Err(WebError::Exchange(_))));
    assert_eq!(post(&client, &authority).await.expect("an answer").status(), 204);
    server.await.expect("three requests");
}

#[tokio::test]
async fn a_connection_with_an_unread_answer_is_not_reused() {
    let (listener, authority) = listen().await;
    let server = tokio::spawn(async move {
        for answer in [
            "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhello you",
            "HTTP/1.1 204 No Content\r\n\r\n",
        ] {
            let (mut stream, _) = listener.accept().await.expect("a client");
            serve(&mut stream, answer).await;
        }
    });
    let client = WebClient::new(&[]).expect("a client");
    assert!(matches!(post(&client, &authority).await, Err(WebError::Body(8))));
    assert_eq!(post(&client, &authority).await.expect("an answer").status(), 204);
    server.await.expect("two connections");
}

#[tokio::test]
async fn idle_connections_are_limited_in_number_and_time() {
    let idle = IdleLimits { timeout: Duration::from_millis(300), per_server: 1 };
    let client = WebClient::with_idle_limits(&[], idle).expect("a client");
    let (listener, authority) = listen().await;
    let server = tokio::spawn(async move {
        let (mut one, _) = listener.accept().await.expect("a client");
        let (mut other, _) = listener.accept().await.expect("a client");
        // The two requests overlap, which leaves two idle connections in the pool.
        tokio::join!(receive(&mut one), receive(&mut other));
        one.write_all(OK.as_bytes()).await.expect("taken");
        other.write_all(OK.as_bytes()).await.expect("taken");
        let started = std::time::Instant::now();
        tokio::select! {
            () = closed(&mut one) => {
                assert!(started.elapsed() < idle.timeout);
                closed(&mut other).await;
            }
            () = closed(&mut other) => {
                assert!(started.elapsed() < idle.timeout);
                closed(&mut one).await;
            }
        }
        assert!(started.elapsed() >= idle.timeout);
    });
    let (one, other) = tokio::join!(post(&client, &authority), post(&client, &authority));
    assert_eq!(
        (one.expect("an answer").status(), other.expect("an answer").status()),
        (http::StatusCode::OK, http::StatusCode::OK)
    );
    server.await.expect("both are closed");
}

#[test]
fn only_http_and_https_addresses_are_accepted() {
    for wrong in ["", "file:///etc/passwd", "/path", "ftp://host/", "http://"] {
        assert!(check_address(wrong).is_err(), "{wrong}");
    }
    assert!(check_address("https://host:8443/path").is_ok());
}
