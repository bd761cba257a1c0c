//! Arguments and environment variables of MinIO's server.
//!
//! `server /data --console-address ":9001"` starts Trioxide with MinIO's defaults: S3 on port 9000,
//! any region, any CORS origin, and a bucket for each directory in `/data`. Explicit configuration
//! takes precedence over these defaults. Settings without an equivalent are ignored and logged
//! once.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use clap::Args;
use types::BucketAddress;

use server_config::{Bucket, Config, ConsoleAddr, LoadError, LogFormat, Notice};

/// MinIO's default port.
const S3_PORT: u16 = 9000;
/// Console port used in MinIO's documentation and in most compose files.
const CONSOLE_PORT: u16 = 9001;
/// MinIO's internal metadata directory. If it exists, the objects alongside it are stored in
/// MinIO's format.
const DATA_OF_MINIO: &str = ".minio.sys";
/// Trioxide's own directories, which are not buckets.
const OWN_FOLDERS: [&str; 6] = ["blocks", "om", "pki", "pki-admin", "raft", "scm"];

/// MinIO environment variables that have a Trioxide equivalent.
const KNOWN_VARIABLES: [&str; 9] = [
    "MINIO_ROOT_USER",
    "MINIO_ROOT_PASSWORD",
    "MINIO_ACCESS_KEY",
    "MINIO_SECRET_KEY",
    DOMAIN,
    ORIGINS,
    REGIONS[0],
    REGIONS[1],
    REGIONS[2],
];
const DOMAIN: &str = "MINIO_DOMAIN";
const ORIGINS: &str = "MINIO_API_CORS_ALLOW_ORIGIN";
const REGIONS: [&str; 3] = ["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"];

/// Arguments of `minio server`. They are hidden from the help, because `trioxide server` has native
/// equivalents.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub struct ServerCompat {
    /// Data directory, as in MinIO
    #[arg(value_name = "DIR", hide = true, conflicts_with = "data")]
    folders: Vec<String>,
    /// Address of the S3 endpoint, as in MinIO
    #[arg(long, value_name = "[HOST]:PORT", hide = true, conflicts_with = "s3_addr")]
    address: Option<String>,
    /// Address of the web console, as in MinIO
    #[arg(long, value_name = "[HOST]:PORT", hide = true)]
    console_address: Option<String>,
    /// Directory with the files `public.crt` and `private.key`
    #[arg(long, short = 'S', value_name = "DIR", hide = true)]
    certs_dir: Option<PathBuf>,
    #[arg(long, hide = true)]
    json: bool,
    #[arg(long, hide = true)]
    quiet: bool,
    #[arg(long, hide = true)]
    anonymous: bool,
}

/// Removes the word `minio` from `minio server /data`. MinIO's image accepts the command with and
/// without it.
pub fn normalize(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let is_name = |index, word: &OsString| index == 1 && word == "minio";
    let kept = arguments.enumerate().filter(|(index, word)| !is_name(*index, word));
    kept.map(|(_, word)| word).collect()
}

impl ServerCompat {
    /// Applies the arguments and MinIO's variables to the configuration. Does nothing unless
    /// MinIO-style arguments were given.
    pub fn apply(
        &self,
        config: &mut Config,
        environment: impl Iterator<Item = (String, String)>,
    ) -> Result<(), LoadError> {
        if *self == Self::default() {
            return Ok(());
        }
        let variables: Vec<(String, String)> =
            environment.filter(|(name, _)| name.starts_with("MINIO_")).collect();
        let variable = |name: &str| {
            let found = variables.iter().find(|(known, text)| known == name && !text.is_empty());
            found.map(|(_, text)| text.clone())
        };
        if let Some(folder) = self.folder()? {
            config.bucket.extend(buckets_in(&folder, &config.bucket)?);
            config.data = Some(folder);
        }
        if self.address.is_some() || !config.is_configured("gateway.s3_addr") {
            let address = self.address.as_deref().unwrap_or(":");
            config.gateway.s3_addr = listen_address("--address", address, S3_PORT)?;
        }
        if let Some(address) = &self.console_address {
            let address = listen_address("--console-address", address, CONSOLE_PORT)?;
            config.console.addr = ConsoleAddr::At(address);
        }
        let region = REGIONS.iter().find_map(|name| variable(name));
        if region.is_some() || !config.is_configured("gateway.region") {
            config.gateway.region = region.unwrap_or_else(|| "any".to_owned());
        }
        if let Some(domains) = variable(DOMAIN) {
            config.gateway.domains.extend(split_list(&domains));
        }
        let origins = config.gateway.cors_origins.get_or_insert_with(|| vec!["*".to_owned()]);
        if let Some(list) = variable(ORIGINS) {
            *origins = split_list(&list);
        }
        if self.json {
            config.log.format = LogFormat::Json;
        }
        self.use_certificate(config)?;
        let ignored = self.ignored(variables.into_iter().map(|(name, _)| name));
        let address = config.gateway.s3_addr;
        config.notices.push(Notice::MinioArguments { address, ignored });
        Ok(())
    }

    /// Returns the data directory given on the command line. Fails if there is more than one.
    fn folder(&self) -> Result<Option<PathBuf>, LoadError> {
        let [folder] = self.folders.as_slice() else {
            return match self.folders.len() {
                0 => Ok(None),
                _ => Err(invalid(
                    &self.folders.join(" "),
                    "a single server takes one data directory. To use multiple disks or \
                     machines, start a cluster: see docs/deployment.md",
                )),
            };
        };
        if folder.contains("://") || folder.contains("...") {
            let problem =
                "using multiple disks or machines requires a cluster: see docs/deployment.md";
            return Err(invalid(folder, problem));
        }
        Ok(Some(PathBuf::from(folder)))
    }

    /// Uses the certificate in `--certs-dir`. A missing file is an error. MinIO falls back to plain
    /// HTTP in that case, which would let clients send their data unencrypted.
    fn use_certificate(&self, config: &mut Config) -> Result<(), LoadError> {
        let Some(folder) = &self.certs_dir else { return Ok(()) };
        let file = |name: &str| {
            let path = folder.join(name);
            let failed = |error: std::io::Error| {
                let path = path.display();
                let problem = format!(
                    "{path}: {error}. The directory must contain public.crt and private.key; omit \
                     this argument to serve without TLS"
                );
                invalid("--certs-dir", &problem)
            };
            path.metadata().map_err(failed)?;
            Ok(path)
        };
        config.gateway.tls.cert_file = Some(file("public.crt")?);
        config.gateway.tls.key_file = Some(file("private.key")?);
        Ok(())
    }

    fn ignored(&self, variables: impl Iterator<Item = String>) -> Vec<String> {
        let flags = [(self.quiet, "--quiet"), (self.anonymous, "--anonymous")];
        let flags = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| (*name).to_owned());
        let unknown = variables.filter(|name| !KNOWN_VARIABLES.contains(&name.as_str()));
        flags.chain(unknown).collect()
    }
}

fn split_list(text: &str) -> Vec<String> {
    text.split(',').map(|item| item.trim().to_owned()).collect()
}

/// Parses an address such as `:9000`, which means all interfaces. The port is optional after the
/// colon.
fn listen_address(argument: &str, text: &str, default: u16) -> Result<SocketAddr, LoadError> {
    let port = match text.strip_prefix(':') {
        Some("") => Some(default),
        Some(port) => port.parse().ok(),
        None => None,
    };
    let address = port.map(|port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)));
    let address = address.or_else(|| text.parse().ok());
    address.ok_or_else(|| invalid(argument, "use IP:PORT or :PORT"))
}

/// Returns a bucket definition for each subdirectory not already in `configured`. Many compose
/// files create MinIO buckets with `mkdir -p /data/BUCKET`.
fn buckets_in(folder: &Path, configured: &[Bucket]) -> Result<Vec<Bucket>, LoadError> {
    if folder.join(DATA_OF_MINIO).exists() {
        return Err(invalid(
            &folder.display().to_string(),
            "this directory contains MinIO data, which Trioxide cannot read. Use an empty \
             directory, and copy the objects with an S3 client: see docs/from-minio.md",
        ));
    }
    let Ok(entries) = std::fs::read_dir(folder) else {
        return Ok(Vec::new()); // The directory is created later.
    };
    let is_bucket = |name: &String| {
        !OWN_FOLDERS.contains(&name.as_str())
            && BucketAddress::parse(name).is_ok()
            && configured.iter().all(|bucket| bucket.name != *name)
    };
    let folders = entries.flatten().filter(|entry| entry.path().is_dir());
    let mut names: Vec<String> = folders
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(is_bucket)
        .collect();
    names.sort();
    Ok(names.into_iter().map(|name| Bucket { name, owner: None, access: None }).collect())
}

fn invalid(whence: &str, problem: &str) -> LoadError {
    LoadError::Invalid { whence: whence.to_owned(), problem: problem.to_owned() }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        minio: ServerCompat,
        #[arg(long)]
        data: Option<PathBuf>,
        #[arg(long)]
        s3_addr: Option<SocketAddr>,
    }

    fn applied(arguments: &[&str], variables: &[(&str, &str)]) -> Result<Config, String> {
        applied_to(Config::default(), arguments, variables)
    }

    fn applied_to(
        mut config: Config,
        arguments: &[&str],
        variables: &[(&str, &str)],
    ) -> Result<Config, String> {
        let words = std::iter::once("server").chain(arguments.iter().copied());
        let cli = Cli::try_parse_from(words).map_err(|error| error.to_string())?;
        let variables = variables.iter().map(|(name, text)| ((*name).into(), (*text).into()));
        cli.minio.apply(&mut config, variables).map_err(|error| error.to_string())?;
        Ok(config)
    }

    #[test]
    fn arguments_of_minio_select_its_port_and_the_folder() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().to_str().expect("a name");
        for name in ["photos", "raft", "lost+found"] {
            std::fs::create_dir(folder.path().join(name)).expect("created");
        }
        let variables = [("MINIO_DOMAIN", "minio"), ("MINIO_UPDATE", "off"), ("HOME", "/")];
        let arguments = [path, "--console-address", ":9090", "--quiet"];
        let config = applied(&arguments, &variables).expect("valid");
        let console = ConsoleAddr::At("0.0.0.0:9090".parse().expect("an address"));
        assert_eq!(config.console.addr, console);
        assert_eq!(config.gateway.s3_addr, "0.0.0.0:9000".parse().expect("an address"));
        assert_eq!((config.gateway.region.as_str(), config.data), ("any", Some(path.into())));
        assert_eq!(config.gateway.domains, ["minio"]);
        let buckets: Vec<&str> = config.bucket.iter().map(|bucket| bucket.name.as_str()).collect();
        assert_eq!(buckets, ["photos"]);
        assert_eq!(
            config.notices[0].to_string(),
            "started with MinIO-style arguments; serving S3 on 0.0.0.0:9000; ignored: --quiet, \
             MINIO_UPDATE"
        );
        let config = applied(&["--address", "127.0.0.1:7"], &[("MINIO_REGION", "eu")]);
        let gateway = config.expect("valid").gateway;
        assert_eq!((gateway.s3_addr.port(), gateway.region.as_str()), (7, "eu"));
    }

    #[test]
    fn only_an_explicit_address_replaces_the_configured_one() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let text = "[gateway]\ns3_addr = \"127.0.0.1:9878\"\nregion = \"us-east-1\"";
        std::fs::write(file.path(), text).expect("written");
        let mut flag = Config::default();
        flag.set_s3_addr(([127, 0, 0, 1], 9878).into());
        for (configured, region) in
            [(Config::load(Some(file.path())).expect("valid"), "us-east-1"), (flag, "any")]
        {
            let address = |arguments: &[&str]| {
                let gateway =
                    applied_to(configured.clone(), arguments, &[]).expect("valid").gateway;
                assert_eq!(gateway.region, region);
                gateway.s3_addr.to_string()
            };
            assert_eq!(address(&["/data", "--console-address", ":9001"]), "127.0.0.1:9878");
            assert_eq!(address(&["/data", "--address", ":9001"]), "0.0.0.0:9001");
        }
    }

    #[test]
    fn a_folder_with_a_certificate_enables_tls() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().to_str().expect("a name");
        let (cert, key) = (folder.path().join("public.crt"), folder.path().join("private.key"));
        std::fs::write(&cert, "").expect("written");
        let error = applied(&["--certs-dir", path], &[]).expect_err("the key is missing");
        assert!(error.starts_with("--certs-dir: ") && error.contains("private.key: "), "{error}");
        std::fs::write(&key, "").expect("written");
        let tls = applied(&["--certs-dir", path], &[]).expect("valid").gateway.tls;
        assert_eq!((tls.cert_file, tls.key_file), (Some(cert), Some(key)));
    }

    #[test]
    fn variables_of_minio_alone_change_nothing() {
        let config = applied(&[], &[("MINIO_DOMAIN", "minio")]).expect("valid");
        assert!(config.gateway.domains.is_empty() && config.notices.is_empty());
    }

    #[test]
    fn data_of_minio_and_several_disks_are_refused() {
        let folder = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(folder.path().join(DATA_OF_MINIO)).expect("created");
        let path = folder.path().to_str().expect("a name");
        assert!(applied(&[path], &[]).expect_err("refused").contains("contains MinIO data"));
        for several in [["/a", "/b"].as_slice(), &["/data{1...4}"], &["http://minio1/data"]] {
            let error = applied(several, &[]).expect_err("refused");
            assert!(error.contains("docs/deployment.md"), "{error}");
        }
    }

    #[test]
    fn the_name_of_the_program_may_precede_the_command() {
        let words = |words: &[&str]| normalize(words.iter().map(OsString::from));
        assert_eq!(words(&["trioxide", "minio", "server"]), ["trioxide", "server"]);
        assert_eq!(words(&["trioxide", "server", "minio"]), ["trioxide", "server", "minio"]);
    }
}
