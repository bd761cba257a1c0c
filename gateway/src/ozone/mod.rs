//! Front end for Apache Ozone's own clients: `hdfs dfs` with `ofs://`, Spark, and `ozone sh`.
//!
//! To these clients, each gateway looks like an OM and like the only datanode of every pipeline:
//! - The *RPC port* speaks Hadoop RPC (`connection.rs`). Each command becomes one or more calls to
//!   the OM.
//! - The *data port* speaks the datanodes' protocol over gRPC (`data/`). The gateway relays the
//!   bytes to and from Trioxide's datanodes, as it does for S3.
//!
//! A client may use any gateway, and fails over to the next one. Files that are open for writing
//! are the exception, because their state exists only on the gateway that opened them. If that
//! gateway dies, closing the file fails, and no part of the file becomes visible.
//!
//! The protocol itself is implemented in `ozone-core`. `docs/ozone.md` lists the supported
//! features.

mod acls;
mod answer;
mod buckets;
mod call;
mod connection;
mod data;
mod files;
mod identity;
mod keys;
mod listing;
mod refusal;
mod services;
mod tokens;
mod volumes;
mod writes;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use om_api::AccessKeyId;
use runtime::Shutdown;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::ServerConfig;
use tracing::warn;

use crate::context::Shared;
use crate::front::{ConnectionSlot, ConnectionTable, Source};
use data::{BlockTokens, ReadAhead};
use writes::OpenFiles;

/// Backoff after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Settings of the Ozone front end.
#[derive(Debug, Clone)]
pub struct OzoneConfig {
    /// The cluster's service ID, as configured on clients.
    pub service_id: String,
    /// Host name or address at which clients reach the data port. `None` means the address that
    /// they used for the RPC port.
    pub data_host: Option<String>,
    /// Users that may connect without a token, each mapped to the access key that they act as. The
    /// name `*` matches all users that are not listed.
    pub simple_users: BTreeMap<String, AccessKeyId>,
    /// PEM certificate that clients must trust on the data port, if the port uses TLS.
    pub ca: Option<String>,
    /// Time after which the OM drops a file that has not been closed.
    pub session_lifetime: Duration,
}

/// Ports of the Ozone front end.
#[derive(Debug)]
pub struct OzoneListeners {
    pub rpc: TcpListener,
    pub data: TcpListener,
    /// TLS for the data port. Hadoop RPC does not support TLS.
    pub data_tls: Option<Arc<ServerConfig>>,
}

/// Front end state shared by all connections.
pub(crate) struct FrontEnd {
    shared: Arc<Shared>,
    config: OzoneConfig,
    rpc_port: u16,
    data_port: u16,
    files: OpenFiles,
    /// Last known login key of each access key.
    login_keys: quick_cache::sync::Cache<String, om_api::SigningKey>,
    tokens: BlockTokens,
    read_ahead: ReadAhead,
}

/// Accepts the next connection. Returns `None` when shutdown starts.
async fn accept(
    listener: &TcpListener,
    table: &Arc<ConnectionTable>,
    name: &'static str,
    shutdown: &Shutdown,
) -> Option<(TcpStream, SocketAddr, ConnectionSlot)> {
    loop {
        let accepted = tokio::select! {
            () = shutdown.started() => return None,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, remote)) => {
                let remote = SocketAddr::new(remote.ip().to_canonical(), remote.port());
                let admitted = tokio::select! {
                    () = shutdown.started() => return None,
                    admitted = table.admit(Source::client(remote.ip())) => admitted,
                };
                if let Ok(slot) = admitted {
                    return Some((stream, remote, slot));
                }
                metrics::counter!("connections_refused_total", "listener" => name).increment(1);
            }
            Err(error) => {
                table.make_room();
                warn!(%error, listener = name, "cannot accept a connection, will retry");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Serves both ports until shutdown starts.
pub(crate) async fn serve(
    shared: Arc<Shared>,
    config: OzoneConfig,
    listeners: OzoneListeners,
    shutdown: &Shutdown,
) {
    let port = |listener: &TcpListener| listener.local_addr().map_or(0, |address| address.port());
    let front = Arc::new(FrontEnd {
        rpc_port: port(&listeners.rpc),
        data_port: port(&listeners.data),
        files: OpenFiles::default(),
        login_keys: quick_cache::sync::Cache::new(identity::MAX_LOGIN_KEYS),
        tokens: BlockTokens::new(shared.entropy.as_ref()),
        read_ahead: ReadAhead::default(),
        shared,
        config,
    });
    let data = data::serve(Arc::clone(&front), listeners.data, listeners.data_tls, shutdown);
    let rpc = connection::serve(Arc::clone(&front), listeners.rpc, shutdown);
    tokio::join!(rpc, data, writes::close_idle(&front, shutdown));
}
