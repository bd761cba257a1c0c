//! S3 client that signs its requests and passes them to the router of a random gateway. It never
//! retries, so each request has one outcome.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::SystemTime;

use aws_sigv4::sign::v4::{calculate_signature, generate_signing_key};
use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request};
use bytes::Bytes;
use sha2::{Digest, Sha256};
use time::OffsetDateTime;
use time::macros::format_description;
use tower::ServiceExt;

use crate::cluster::Violations;
use crate::os;
use crate::process::Probe;
use crate::workload::History;

pub(crate) const ACCESS_KEY: &str = "SIMULATIONACCESSKEY1";
pub(crate) const SECRET_KEY: &str = "simulation-secret-key-without-any-value1";

pub(crate) struct Client {
    gateways: Vec<Probe<Router>>,
    violations: Violations,
    acknowledged: AtomicUsize,
    pub(crate) history: History,
}

pub(super) struct Response {
    pub(super) status: u16,
    headers: HeaderMap,
    pub(super) body: Bytes,
}

/// A response that says what has happened, or the reason why the outcome is unknown.
pub(super) type Answer = Result<Response, String>;

impl Response {
    pub(super) fn header(&self, name: &str) -> String {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
    }

    /// Returns the text of all XML elements with this name.
    pub(super) fn elements(&self, name: &str) -> Vec<String> {
        let (text, tag) = (String::from_utf8_lossy(&self.body), format!("<{name}>"));
        text.split(&tag)
            .skip(1)
            .filter_map(|rest| Some(rest.split_once('<')?.0.to_owned()))
            .collect()
    }

    /// Turns a refusal into an error.
    pub(super) fn success(self) -> Answer {
        if self.status < 300 { Ok(self) } else { Err(self.describe()) }
    }

    fn describe(&self) -> String {
        format!("status {} {:?} {:?}", self.status, self.elements("Code"), self.elements("Message"))
    }
}

/// Returns up to 256 KiB of random bytes that depend on `id`.
pub(super) fn content(id: u64, length: usize) -> Bytes {
    const HALF: usize = 256 << 10;
    static NOISE: LazyLock<Bytes> = LazyLock::new(|| {
        (0..HALF / 4).map(|_| os::random().to_le_bytes()).collect::<Vec<_>>().concat().into()
    });
    NOISE.slice(id as usize % HALF..).slice(..length)
}

/// Builds a signed request. The query in `target` must be in canonical form.
fn signed(method: &str, target: &str, more: &[(&str, &str)], body: Bytes) -> Request<Body> {
    const PAYLOAD: &str = "UNSIGNED-PAYLOAD";
    let now = SystemTime::now();
    let format = format_description!("[year][month][day]T[hour][minute][second]Z");
    let date = OffsetDateTime::from(now).format(format).unwrap_or_default();
    let mut headers =
        vec![("host", "localhost"), ("x-amz-content-sha256", PAYLOAD), ("x-amz-date", &date)];
    headers.extend(more);
    headers.sort_unstable();
    let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
    let lines: Vec<_> = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let canonical = format!("{method}\n{path}\n{query}\n{}\n{names}\n{PAYLOAD}", lines.concat());
    let scope = format!("{}/us-east-1/s3/aws4_request", &date[..8]);
    let text =
        format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", hex::encode(Sha256::digest(canonical)));
    let signature = calculate_signature(
        generate_signing_key(SECRET_KEY, now, "us-east-1", "s3"),
        text.as_bytes(),
    );
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, \
         Signature={signature}"
    );
    headers.push(("authorization", &authorization));
    let request =
        Request::builder().method(method).uri(target).header("content-length", body.len());
    let request =
        headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
    request.body(body.into()).unwrap_or_else(|error| panic!("invalid request {target}: {error}"))
}

async fn exchange(gateway: &Probe<Router>, request: Request<Body>) -> Answer {
    let respond = gateway.run(|router| async move {
        let Ok(response) = router.oneshot(request).await;
        let (head, body) = response.into_parts();
        let body =
            axum::body::to_bytes(body, usize::MAX).await.map_err(|error| error.to_string())?;
        Ok(Response { status: head.status.as_u16(), headers: head.headers, body })
    });
    respond.await.ok_or("no response")?
}

impl Client {
    pub(crate) fn new(gateways: Vec<Probe<Router>>, violations: Violations) -> Self {
        Self {
            gateways,
            violations,
            acknowledged: AtomicUsize::new(0),
            history: History::default(),
        }
    }

    /// Returns the number of requests that have succeeded.
    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged.load(Ordering::Relaxed)
    }

    /// Records a violation unless the condition holds.
    pub(super) fn expect(&self, holds: bool, violation: impl FnOnce() -> String) {
        if !holds {
            self.violations.add(violation());
        }
    }

    pub(super) fn is_connected(&self) -> bool {
        self.gateways.iter().any(Probe::is_running)
    }

    pub(super) async fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Answer {
        let running: Vec<_> = self.gateways.iter().filter(|one| one.is_running()).collect();
        let gateway = running.get(os::below(running.len() as u64) as usize).ok_or("no gateway")?;
        let answer = exchange(gateway, signed(method, target, headers, body)).await;
        let status = answer.as_ref().map(|response| response.status);
        tracing::debug!(method, target, ?headers, ?status, "request");
        let response = answer?;
        // A slow copy or completion reports its error in the body of a 200.
        let is_late_error = method != "GET" && !response.elements("Code").is_empty();
        match response.status {
            200..300 if !is_late_error => {
                self.acknowledged.fetch_add(1, Ordering::Relaxed);
                Ok(response)
            }
            404 | 412 => Ok(response),
            _ => Err(format!("{method} {target}: {}", response.describe())),
        }
    }

    /// Returns the content of an object, or `None` if it does not exist.
    pub(super) async fn get(&self, target: &str) -> Result<Option<Bytes>, String> {
        let response = self.send("GET", target, &[], Bytes::new()).await?;
        Ok((response.status == 200).then_some(response.body))
    }

    pub(super) async fn put(&self, target: &str, body: Bytes) -> Answer {
        self.send("PUT", target, &[], body).await?.success()
    }

    /// Sends a request without a body, which must succeed.
    pub(super) async fn call(&self, method: &str, target: &str) -> Answer {
        self.send(method, target, &[], Bytes::new()).await?.success()
    }

    pub(crate) async fn create_buckets(&self) -> Result<(), String> {
        for bucket in ["/plain", "/versioned", &format!("/{}", super::Quota::BUCKET)] {
            if self.call("HEAD", bucket).await.is_err() {
                self.call("PUT", bucket).await?;
            }
        }
        self.set_versioning("Enabled").await
    }

    pub(super) async fn set_versioning(&self, status: &str) -> Result<(), String> {
        let body =
            format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        self.put("/versioned?versioning=", body.into()).await.map(drop)
    }

    /// Writes and reads five objects through each gateway. They are too large to be inline.
    pub(crate) async fn check_service(&self) -> Result<(), String> {
        for gateway in self.gateways.iter().flat_map(|gateway| [gateway; 5]) {
            let id = os::random();
            let (target, body) = (format!("/plain/service-{id}"), content(id, 5000));
            exchange(gateway, signed("PUT", &target, &[], body.clone())).await?.success()?;
            let read = exchange(gateway, signed("GET", &target, &[], Bytes::new())).await?;
            self.expect(read.status != 404, || format!("{target} is lost"));
            self.expect(read.success()?.body == body, || format!("{target} has wrong content"));
        }
        Ok(())
    }
}
