//! Temporary servers: one Trioxide process, a Trioxide cluster, and the bare server.

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use http::Method;
use serde_json::Value;

use crate::child::{Started, output};
use crate::cli::Cli;
use crate::client::{Ask, Client, Payload, Target};
use crate::error::BenchError;
use crate::sign::Keys;

const START_TIMEOUT: Duration = Duration::from_secs(60);
const CLUSTER_SCRIPT: &str = "deploy/cluster/cluster.py";

// These keys need not be secret: the servers listen on localhost and are discarded after the run.
// They have the only format that Garage accepts.
pub(crate) const ACCESS_KEY: &str = "GK0123456789abcdef01234567";
pub(crate) const SECRET_KEY: &str =
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Server under measurement. Dropping it stops the processes that it started and removes their
/// data.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) target: Arc<Target>,
    pub(crate) pids: Vec<u32>,
    /// Address of Trioxide's metrics. `None` for other servers.
    pub(crate) admin: Option<String>,
    pub(crate) folder: PathBuf,
    children: Vec<Started>,
    /// Command that stops processes which are not children of this one.
    stop: Option<Command>,
}

impl Server {
    /// Chooses a directory and an S3 address. No process runs yet.
    pub(crate) fn new(cli: &Cli) -> Result<Self, BenchError> {
        static SERVERS: AtomicU32 = AtomicU32::new(0);
        let number = SERVERS.fetch_add(1, Ordering::Relaxed);
        let folder = cli.data.join(format!("bench-{}-{number}", std::process::id()));
        std::fs::create_dir_all(&folder).map_err(BenchError::file("creating", &folder))?;
        let folder = folder.canonicalize().map_err(BenchError::file("resolving", &folder))?;
        let target = Arc::new(Target {
            host: free_address()?,
            bucket: "trioxide-bench".to_owned(),
            keys: Keys {
                access: ACCESS_KEY.to_owned(),
                secret: SECRET_KEY.to_owned(),
                region: "us-east-1".to_owned(),
            },
            unsigned_payload: cli.unsigned_payload,
        });
        Ok(Self { target, pids: Vec::new(), admin: None, folder, children: Vec::new(), stop: None })
    }

    pub(crate) async fn trioxide(cli: &Cli, binary: &Path) -> Result<Self, BenchError> {
        let (mut server, admin) = (Self::new(cli)?, free_address()?);
        let mut command = Command::new(binary);
        command.args(["server", "--data", "data", "--s3-addr", &server.target.host]);
        command.args(["--admin-addr", &admin]).env("RUST_LOG", "warn");
        command.env("TRIOXIDE_ROOT_ACCESS_KEY", ACCESS_KEY);
        server.spawn(command.env("TRIOXIDE_ROOT_SECRET_KEY", SECRET_KEY))?;
        server.admin = Some(admin);
        server.wait_until_writable().await
    }

    pub(crate) async fn bare(cli: &Cli) -> Result<Self, BenchError> {
        let mut server = Self::new(cli)?;
        server.spawn(Command::new(this_program()?).args(["--serve-bare", &server.target.host]))?;
        server.wait_until_writable().await
    }

    /// Starts the cluster of `make cluster`. All requests go to its first gateway.
    ///
    /// An older binary rejects newer settings, so a binary inside a checkout uses that checkout's
    /// script. Other binaries use the script below the working directory.
    pub(crate) async fn cluster(cli: &Cli, binary: &Path) -> Result<Self, BenchError> {
        let mut server = Self::new(cli)?;
        let script = binary.ancestors().map(|path| path.join(CLUSTER_SCRIPT)).find(|s| s.exists());
        let script = script.unwrap_or_else(|| CLUSTER_SCRIPT.into());
        let folder = server.folder.clone();
        let command = |action| {
            let mut command = Command::new("python3");
            command.arg(&script).arg("--dir").arg(&folder).arg("--bin").arg(binary);
            command.args(["--free-ports", action]).env("RUST_LOG", "warn");
            command
        };
        server.stop = Some(command("down"));
        output(&mut command("up"))?;
        let plan = read_json(&folder.join("cluster.json"))?;
        for node in plan["nodes"].as_object().into_iter().flat_map(|nodes| nodes.keys()) {
            let pid = &read_json(&folder.join(format!("run/{node}.pid")))?["pid"];
            let invalid = || BenchError::Unexpected(format!("{node} has an invalid pid file"));
            server.pids.push(pid.as_u64().ok_or_else(invalid)? as u32);
        }
        let target = Arc::make_mut(&mut server.target);
        target.host = format!("127.0.0.1:{}", plan["nodes"]["gw1"]["ports"]["s3"]);
        target.keys.access = plan["access_key"].as_str().unwrap_or_default().to_owned();
        target.keys.secret = plan["secret_key"].as_str().unwrap_or_default().to_owned();
        server.wait_until_writable().await
    }

    /// Connects to a server that is already running.
    pub(crate) async fn running(cli: &Cli, url: &str) -> Result<Self, BenchError> {
        let (Some(host), Some(access), Some(secret)) =
            (url.strip_prefix("http://"), cli.access_key.clone(), cli.secret_key.clone())
        else {
            let usage = "--endpoint requires an http:// URL, --access-key and --secret-key";
            return Err(BenchError::Usage(usage.to_owned()));
        };
        let (mut server, host) = (Self::new(cli)?, host.trim_end_matches('/'));
        let target = Arc::make_mut(&mut server.target);
        target.host = if host.contains(':') { host.to_owned() } else { format!("{host}:80") };
        (target.keys.access, target.keys.secret) = (access, secret);
        server.pids.clone_from(&cli.pids);
        server.client().ensure_bucket().await?;
        Ok(server)
    }

    pub(crate) fn client(&self) -> Client {
        Client::new(Arc::clone(&self.target))
    }

    /// Starts one of the server's processes in its directory.
    pub(crate) fn spawn(&mut self, command: &mut Command) -> Result<(), BenchError> {
        let path = self.folder.join("log");
        let log = || {
            let file = File::options().create(true).append(true).open(&path);
            file.map_err(BenchError::file("opening", &path))
        };
        command.current_dir(&self.folder).stdin(Stdio::null()).stdout(log()?).stderr(log()?);
        let child = Started::start(command)?;
        self.pids.push(child.0.id());
        self.children.push(child);
        Ok(())
    }

    /// Repeats a step of the start until it succeeds, a process exits, or the time is up.
    pub(crate) async fn retry<T>(
        &mut self,
        step: impl AsyncFn() -> Result<T, BenchError>,
    ) -> Result<T, BenchError> {
        let start = Instant::now();
        loop {
            let error = match step().await {
                Ok(value) => return Ok(value),
                Err(error) => error.with_causes(),
            };
            let has_exited = |child: &mut Started| !matches!(child.0.try_wait(), Ok(None));
            if start.elapsed() > START_TIMEOUT || self.children.iter_mut().any(has_exited) {
                let log = std::fs::read_to_string(self.folder.join("log")).unwrap_or_default();
                let message = format!("the server did not start: {error}; its log:\n{log}");
                return Err(BenchError::Unexpected(message));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Creates the bucket and writes one object.
    pub(crate) async fn wait_until_writable(mut self) -> Result<Self, BenchError> {
        let target = Arc::clone(&self.target);
        let put = Ask { payload: Payload::noise(1), ..Ask::new(Method::PUT, target.path("ready")) };
        let write = async || {
            let mut client = Client::new(Arc::clone(&target));
            client.ensure_bucket().await?;
            client.send(&put).await
        };
        self.retry(write).await?;
        Ok(self)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.stop.as_mut().map(output) {
            eprintln!("cannot stop the cluster in {}: {error}", self.folder.display());
            return;
        }
        self.children.clear();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn read_json(path: &Path) -> Result<Value, BenchError> {
    let read = || Ok(serde_json::from_slice(&std::fs::read(path)?)?);
    read().map_err(BenchError::file("reading", path))
}

pub(crate) fn this_program() -> Result<PathBuf, BenchError> {
    std::env::current_exe().map_err(BenchError::io("finding this program"))
}

/// Returns a local port that is not currently in use.
pub(crate) fn free_port() -> Result<u16, BenchError> {
    let address = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    address.map(|address| address.port()).map_err(BenchError::io("finding a free port"))
}

pub(crate) fn free_address() -> Result<String, BenchError> {
    Ok(format!("127.0.0.1:{}", free_port()?))
}
