//! Logs each request once its response has been sent or its client has disconnected: one line in
//! the audit log, and one record in the bucket's access log.

use std::borrow::Cow;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use gateway_core::encoding::from_latin1;
use gateway_core::proxies::Client;
use http::{HeaderMap, header};
use http_body::{Frame, SizeHint};
use smol_str::ToSmolStr;
use tower::{Layer, Service};

use super::{ChangedResponse, ResponseChange};
use crate::access_log::Entry;
use crate::audit::AuditRecord;
use crate::exchange::Exchange;

#[derive(Clone)]
pub(crate) struct AuditLayer;

impl<S> Layer<S> for AuditLayer {
    type Service = Audit<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Audit { inner }
    }
}

#[derive(Clone)]
pub(crate) struct Audit<S> {
    inner: S,
}

impl<S> Service<Request> for Audit<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    type Response = Response;
    type Error = Infallible;
    type Future = ChangedResponse<S::Future, RecordResponse>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let exchange = Exchange::from_request(&request);
        exchange.log().audit = start_record(&exchange, request.headers());
        ChangedResponse::new(self.inner.call(request), RecordResponse(Some(exchange)))
    }
}

/// Starts the record of a request, before the inner layers process it.
fn start_record(exchange: &Exchange, headers: &HeaderMap) -> AuditRecord {
    let client = exchange.arrival.client;
    let proxy = exchange.peer.filter(|peer| client.address != Client::direct(*peer).address);
    let remote = match (client.address, exchange.peer) {
        // Omit the port, because it belongs to the proxy's connection.
        (Some(address), _) if proxy.is_some() => address.to_smolstr(),
        (Some(_), Some(peer)) => peer.address.to_smolstr(),
        _ => "-".into(),
    };
    AuditRecord {
        time: exchange.arrival.at,
        request_id: exchange.request_id.clone(),
        remote,
        proxy: proxy.map(|peer| peer.address.to_string()),
        method: exchange.method.as_str().into(),
        user_agent: headers
            .get(header::USER_AGENT)
            .map(|value| from_latin1(value.as_bytes()).into_owned()),
        ..AuditRecord::default()
    }
}

/// Adds the response's status to the log records. They are written once the response body has
/// ended. If the client disconnects before there is a response, the records are written at once,
/// because the request may already have changed something.
pub(crate) struct RecordResponse(Option<Arc<Exchange>>);

/// Status logged when the client disconnects before the response. nginx uses the same code.
const CLIENT_DISCONNECTED: u16 = 499;

impl ResponseChange for RecordResponse {
    fn apply(mut self, response: Response) -> Response {
        let exchange = self.0.take().expect("only `apply` removes the exchange, and it runs once");
        let records = Records::take(exchange, response.status().as_u16());
        response.map(|body| Body::new(AuditedBody { body, records }))
    }
}

impl Drop for RecordResponse {
    fn drop(&mut self) {
        if let Some(exchange) = self.0.take() {
            Records::take(exchange, CLIENT_DISCONNECTED).write(true);
        }
    }
}

/// A request's audit and access log records.
struct Records {
    audit: AuditRecord,
    /// `None` if the request is not recorded in an access log.
    access: Option<Box<Entry>>,
    exchange: Arc<Exchange>,
}

impl Records {
    fn take(exchange: Arc<Exchange>, status: u16) -> Self {
        let log = std::mem::take(&mut *exchange.log());
        let (mut audit, mut access) = (log.audit, log.access);
        audit.status = status;
        if let Some(entry) = &mut access {
            let (id, host_id) = (&exchange.request_id, &exchange.shared.host_id);
            entry.set_answer(status, audit.error, id, host_id);
        }
        Self { audit, access, exchange }
    }

    /// Writes the records and updates the metrics.
    fn write(&mut self, aborted: bool) {
        let spent = self.exchange.arrival.began.elapsed();
        let record = &mut self.audit;
        record.aborted = aborted;
        record.milliseconds = u64::try_from(spent.as_millis()).unwrap_or(u64::MAX);
        // The client chooses the operation name of an IAM call. As a metric label, this name would
        // have unbounded cardinality.
        let operation = match record.operation {
            Some(Cow::Borrowed(name)) => name,
            Some(Cow::Owned(_)) => "IAM",
            None => "none",
        };
        let outcome = record.error.unwrap_or("ok");
        self.exchange.shared.metrics.record(operation, outcome, spent);
        if let Some(entry) = self.access.take() {
            entry.finish(record.bytes_out);
        }
        self.exchange.shared.audit.record(record.to_line());
    }
}

/// Response body that counts its bytes. When it is dropped, it writes the request's records and
/// metrics.
struct AuditedBody {
    body: Body,
    records: Records,
}

impl HttpBody for AuditedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let this = self.get_mut();
        let frame = Pin::new(&mut this.body).poll_frame(cx);
        if let Poll::Ready(Some(Ok(frame))) = &frame {
            this.records.audit.bytes_out += frame.data_ref().map_or(0, |data| data.len() as u64);
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for AuditedBody {
    fn drop(&mut self) {
        // hyper drops a HEAD response's body without reading it. That does not mean that the client
        // disconnected.
        let aborted = !self.body.is_end_stream() && self.records.audit.method != "HEAD";
        self.records.write(aborted);
    }
}
