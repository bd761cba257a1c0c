//! Other S3 servers, configured to sync each write before they reply.

use std::process::Command;
use std::time::Duration;

use crate::child::output;
use crate::cli::Cli;
use crate::error::BenchError;
use crate::launch::{ACCESS_KEY, SECRET_KEY, Server, free_address, free_port};

/// Returns the version of a peer, or `None` if its program is not on the `PATH`.
pub(crate) fn version(program: &str) -> Option<String> {
    let argument = if program == "weed" { "version" } else { "--version" };
    let text = output(Command::new(program).arg(argument)).ok()?;
    text.lines().next().map(str::to_owned)
}

/// Starts MinIO with one drive. It syncs by default.
pub(crate) async fn minio(cli: &Cli) -> Result<Server, BenchError> {
    let mut server = Server::new(cli)?;
    let mut command = Command::new("minio");
    command.args(["server", "data", "--certs-dir", "certs", "--address", &server.target.host]);
    command.env("MINIO_ROOT_USER", ACCESS_KEY).env("MINIO_ROOT_PASSWORD", SECRET_KEY);
    server.spawn(command.env("MINIO_BROWSER", "off").env("MINIO_UPDATE", "off"))?;
    server.wait_until_writable().await
}

/// Starts the master, volume server, filer and S3 gateway of SeaweedFS in one process.
///
/// Version 4.18 accepts the `fsync` setting, but does not apply it to S3 requests.
pub(crate) async fn seaweedfs(cli: &Cli) -> Result<Server, BenchError> {
    let mut server = Server::new(cli)?;
    let (master, master_grpc) = (free_port()?, free_port()?);
    let s3 = server.target.host.trim_start_matches("127.0.0.1:");
    let mut command = Command::new("weed");
    command.args(["server", "-dir=.", "-ip=127.0.0.1", "-s3", "-s3.port.iceberg=0"]);
    command.args(["-volume.max=100", "-master.volumeSizeLimitMB=1024", "-master.telemetry=false"]);
    command.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
    command.arg(format!("-s3.port={s3}")).arg(format!("-master.port={master}"));
    command.arg(format!("-master.port.grpc={master_grpc}"));
    for port in ["volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"]
    {
        command.arg(format!("-{port}={}", free_port()?));
    }
    command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    server.spawn(&mut command)?;
    let server = server.wait_until_writable().await?;
    let shell = format!(
        "echo fs.configure -locationPrefix=/buckets/ -fsync -apply \
         | weed shell -master=127.0.0.1:{master}.{master_grpc}"
    );
    output(Command::new("sh").args(["-c", &shell]))?;
    // Concurrent writes right after the start fail with "the client connection is closing".
    tokio::time::sleep(Duration::from_secs(2)).await;
    server.wait_until_writable().await
}

/// Starts a Garage cluster that keeps one copy on each node. All requests go to the first node.
pub(crate) async fn garage(cli: &Cli, nodes: usize) -> Result<Server, BenchError> {
    let mut server = Server::new(cli)?;
    let folder = server.folder.clone();
    let command = |node: usize, arguments: &str| {
        let mut command = Command::new("garage");
        command.current_dir(&folder).env("RUST_LOG", "warn");
        command.args(["--config", &format!("{node}.toml")]).args(arguments.split(' '));
        command
    };
    let mut steps = Vec::new();
    for node in 0..nodes {
        let s3 = if node == 0 { server.target.host.clone() } else { free_address()? };
        let (rpc, path) = (free_address()?, folder.join(format!("{node}.toml")));
        let config = format!(
            "metadata_dir = 'meta{node}'\ndata_dir = 'data{node}'\n\
             metadata_fsync = true\ndata_fsync = true\nreplication_factor = {nodes}\n\
             rpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\nrpc_secret = '{SECRET_KEY}'\n\
             [s3_api]\ns3_region = 'us-east-1'\napi_bind_addr = '{s3}'\n"
        );
        std::fs::write(&path, config).map_err(BenchError::file("writing", &path))?;
        server.spawn(&mut command(node, "server"))?;
        let address = server.retry(async || output(&mut command(node, "node id --quiet"))).await?;
        if node > 0 {
            steps.push(format!("node connect {address}"));
        }
        let id = address.split('@').next().unwrap_or_default();
        steps.push(format!("layout assign --zone zone{node} --capacity 100G {id}"));
    }
    steps.push("layout apply --version 1".to_owned());
    steps.push(format!("key import --yes {ACCESS_KEY} {SECRET_KEY}"));
    steps.push(format!("key allow --create-bucket {ACCESS_KEY}"));
    for step in steps {
        server.retry(async || output(&mut command(0, &step))).await?;
    }
    server.wait_until_writable().await
}
