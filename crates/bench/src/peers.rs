//! Other S3 servers, configured to sync each write before they reply, if they can.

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

/// Starts versitygw, which stores each object as a file and never syncs.
pub(crate) async fn versitygw(cli: &Cli) -> Result<Server, BenchError> {
    let mut server = Server::new(cli)?;
    let mut command = Command::new("versitygw");
    command.args(["--port", &server.target.host, "--keep-alive", "--quiet", "posix", "."]);
    server.spawn(command.env("ROOT_ACCESS_KEY", ACCESS_KEY).env("ROOT_SECRET_KEY", SECRET_KEY))?;
    server.wait_until_writable().await
}

/// Starts Ceph with one copy of the data. The OSD stores it in a sparse file, and always syncs.
pub(crate) async fn ceph(cli: &Cli) -> Result<Server, BenchError> {
    const CLUSTER_ID: &str = "00000000-0000-4000-8000-000000000001";
    let mut server = Server::new(cli)?;
    let (folder, monitor) = (server.folder.clone(), free_address()?);
    let (root, s3) = (folder.display(), &server.target.host);
    let config = format!(
        "[global]\nfsid = {CLUSTER_ID}\nmon_host = v2:{monitor}\npublic_addr = 127.0.0.1\n\
         auth_cluster_required = none\nauth_service_required = none\nauth_client_required = none\n\
         ms_mon_client_mode = crc\nms_bind_msgr1 = false\nadmin_socket =\nlog_file = {root}/log\n\
         run_dir = {root}\ncrash_dir = {root}\nmon_cluster_log_file = {root}/cluster.log\n\
         mon_data = {root}/mon\nmon_data_avail_crit = 0\nosd_data = {root}/osd\n\
         osd_pool_default_size = 1\nosd_pool_default_pg_num = 8\nosd_crush_chooseleaf_type = 0\n\
         rgw_data = {root}\nrgw_frontends = beast endpoint={s3}\n\
         debug_rgw = 0/0\ndebug_osd = 0/0\ndebug_bluestore = 0/0\ndebug_rocksdb = 0/0\n\
         debug_ms = 0/0\ndebug_rgw_access = 0/0\n"
    );
    let (path, osd) = (folder.join("ceph.conf"), folder.join("osd"));
    std::fs::write(&path, config).map_err(BenchError::file("writing", &path))?;
    std::fs::create_dir(&osd).map_err(BenchError::file("creating", &osd))?;
    let command = |line: &str| {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap_or_default());
        command.args(words).current_dir(&folder).env("CEPH_CONF", &path);
        command
    };
    output(&mut command(&format!(
        "monmaptool --create --addv a [v2:{monitor}] --fsid {CLUSTER_ID} monmap"
    )))?;
    output(&mut command("ceph-mon --id a --mkfs --monmap monmap"))?;
    server.spawn(&mut command(&format!("ceph-mon --id a -f --public-addrv [v2:{monitor}]")))?;
    output(&mut command("ceph --connect-timeout 60 osd create"))?;
    output(&mut command("ceph-osd --id 0 --mkfs"))?;
    server.spawn(&mut command("ceph-osd --id 0 -f"))?;
    // This command waits forever if the OSD does not start.
    output(&mut command(&format!(
        "timeout 120 radosgw-admin user create --uid bench --display-name bench \
         --access-key {ACCESS_KEY} --secret-key {SECRET_KEY}"
    )))?;
    server.spawn(&mut command("radosgw -f"))?;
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
