//! The gateway's listeners for S3 and for websites. Both pass their requests to the [`router`].

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use gateway_core::proxies::Peer;
use http::{Request, Response};
use hyper::body::Incoming;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tower::Service;

use crate::context::Shared;
use crate::exchange::ListenerKind;
use crate::front::{self, Limits, Refusal, RequestHandler};
use crate::gateway::Gateway;
use crate::log_delivery::deliver_until;
use crate::malformed_head::refuse;
use crate::moves;
use crate::ozone;
use crate::router::router;

impl Gateway {
    /// Accepts connections until shutdown starts, then waits up to the drain timeout for in-flight
    /// requests.
    ///
    /// The server runs in a tracked task, so [`Shutdown::drained`](runtime::Shutdown::drained)
    /// waits for the requests even if this future is dropped.
    pub fn serve(self, listener: TcpListener) -> BoxFuture<'static, std::io::Result<()>> {
        // Return a boxed future: the body of an `async fn` would be compiled in the calling crate,
        // along with the HTTP stack and the Ozone front end.
        Box::pin(async move {
            let served = self.shutdown.clone().spawn(self.run(listener)).await;
            served.unwrap_or_else(|ended| Err(std::io::Error::other(ended)))
        })
    }

    async fn run(self, listener: TcpListener) -> std::io::Result<()> {
        let config = &self.shared.config;
        let limits = Limits {
            connections: config.max_connections,
            connections_per_address: config.connections_per_address(),
            header_timeout: config.header_timeout,
            keep_alive: config.keep_alive,
            idle_timeout: config.idle_timeout,
            drain_timeout: config.drain_timeout,
        };
        let (ended, end) = oneshot::channel::<()>();
        let delivery =
            tokio::spawn(deliver_until(Arc::clone(&self.shared), async { drop(end.await) }));
        self.shutdown.spawn_until(moves::run(Arc::clone(&self.shared)));
        let router = router(&self);
        let application = |kind| {
            Arc::new(Application { kind, router: router.clone(), shared: Arc::clone(&self.shared) })
        };
        let websites = async {
            if let Some(listener) = self.website {
                front::serve(
                    listener,
                    None,
                    limits,
                    &self.shutdown,
                    application(ListenerKind::Website),
                )
                .await;
            }
        };
        let s3 =
            front::serve(listener, self.tls, limits, &self.shutdown, application(ListenerKind::S3));
        let ozone = async {
            if let Some((config, listeners)) = self.ozone {
                ozone::serve(Arc::clone(&self.shared), config, listeners, &self.shutdown).await;
            }
        };
        tokio::join!(s3, websites, ozone);
        // From now on, no request adds records to the access logs.
        drop(ended);
        let _ = delivery.await;
        let audit = Arc::clone(&self.shared.audit);
        // Flushing blocks until another thread has written the lines, so it must not run on a
        // thread of the async runtime.
        let _ = tokio::task::spawn_blocking(move || audit.flush()).await;
        Ok(())
    }
}

/// The router, and the kind of listener that it serves.
struct Application {
    kind: ListenerKind,
    router: Router,
    shared: Arc<Shared>,
}

impl RequestHandler for Application {
    fn gauge(&self) -> &'static str {
        match self.kind {
            ListenerKind::S3 => "gateway_connections",
            ListenerKind::Website => "gateway_website_connections",
        }
    }

    fn is_trusted_proxy(&self, address: IpAddr) -> bool {
        self.shared.config.trusted_proxies.trusts(address)
    }

    fn handle(&self, peer: Peer, mut request: Request<Incoming>) -> BoxFuture<'_, Response<Body>> {
        request.extensions_mut().insert(ConnectInfo(peer));
        if self.kind != ListenerKind::default() {
            request.extensions_mut().insert(self.kind);
        }
        let response = self.router.clone().call(request);
        async move {
            let Ok(response) = response.await;
            response
        }
        .boxed()
    }

    fn refuse(&self, remote: SocketAddr, refusal: Refusal<'_>) -> Option<Vec<u8>> {
        Some(refuse(&self.shared, remote, refusal))
    }
}
