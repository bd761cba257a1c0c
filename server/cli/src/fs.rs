//! `trioxide fs …`: manages files by their `ofs://` or `o3fs://` address, in any configured
//! cluster.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use indicatif::{ProgressBar, ProgressStyle};
use ozone_client::{ClientError, Credentials, Entry, OzoneClient};
use ozone_core::address::{Address, InvalidAddress, Place};
use ozone_core::names::FilePath;
use runtime::{Entropy, SystemEntropy};
use serde_json::{Value, json};
use server_config::{ClusterSection, Config, LoadError};
use types::{BucketName, VolumeName};
use web_client::{WebClient, WebError};

use crate::args::{FsArgs, FsCommand};

#[derive(Debug, thiserror::Error)]
pub enum FsError {
    #[error(transparent)]
    Config(#[from] LoadError),
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    #[error("no access key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")]
    NoKeys,
    #[error("{0} does not name a file or directory in a bucket")]
    NoPath(String),
    #[error("both addresses must be in the same bucket")]
    OtherBucket,
    #[error("{path}: {source}")]
    File { path: PathBuf, source: io::Error },
    #[error("cannot write the output: {0}")]
    Output(io::Error),
    #[error(transparent)]
    Authorities(#[from] WebError),
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl FsError {
    /// Exit code: 1 if the cluster rejected the command, 2 for a usage error, 3 if no server
    /// responded.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Client(ClientError::Unreachable(_) | ClientError::Connection(_)) => 3,
            Self::Client(_) | Self::File { .. } | Self::Output(_) => 1,
            _ => 2,
        }
    }
}

/// A bucket, and a path in it.
struct Target {
    volume: VolumeName,
    bucket: BucketName,
    path: FilePath,
}

impl Target {
    fn new(address: &Address) -> Result<Self, FsError> {
        match &address.place {
            Place::Path(volume, bucket, path) => {
                Ok(Self { volume: volume.clone(), bucket: bucket.clone(), path: path.clone() })
            }
            Place::Cluster | Place::Volume(_) => Err(FsError::NoPath(address.to_string())),
        }
    }

    fn bucket(&self) -> (&VolumeName, &BucketName) {
        (&self.volume, &self.bucket)
    }
}

/// Runs a command and prints its result.
pub async fn run(args: &FsArgs) -> Result<(), FsError> {
    let config = Config::load(args.file.config.as_deref())?;
    let address = Address::parse(args.command.address())?;
    let mut client = connect(args, &config, &address.service)?;
    let json = args.json;
    match &args.command {
        FsCommand::Ls { .. } => list(&mut client, &address, json).await,
        FsCommand::Stat { .. } => {
            let target = Target::new(&address)?;
            let entry = client.status(target.bucket(), &target.path).await?;
            show(&[entry], json)
        }
        FsCommand::Du { .. } => {
            let target = Target::new(&address)?;
            let (bytes, files) = usage(&mut client, &target).await?;
            let text = if json {
                json!({ "bytes": bytes, "files": files }).to_string()
            } else {
                format!("{bytes} bytes in {files} files")
            };
            print(&text)
        }
        FsCommand::Mkdir { .. } => {
            let target = Target::new(&address)?;
            Ok(client.make_directory(target.bucket(), &target.path).await?)
        }
        FsCommand::Mv { to, .. } => {
            let (source, to) = (Target::new(&address)?, Address::parse(to)?);
            let target = Target::new(&to)?;
            if to.service != address.service || source.bucket() != target.bucket() {
                return Err(FsError::OtherBucket);
            }
            Ok(client.rename(source.bucket(), &source.path, &target.path).await?)
        }
        FsCommand::Rm { recursive, .. } => {
            let target = Target::new(&address)?;
            Ok(client.delete(target.bucket(), &target.path, *recursive).await?)
        }
        FsCommand::Cat { .. } => {
            let target = Target::new(&address)?;
            let mut out = io::stdout().lock();
            let sink = |data: Bytes| out.write_all(&data).map_err(FsError::Output);
            client.read(target.bucket(), &target.path, sink).await
        }
        FsCommand::Get { file, .. } => {
            get(&mut client, &Target::new(&address)?, file.as_deref()).await
        }
        FsCommand::Put { file, overwrite, .. } => {
            put(&mut client, &Target::new(&address)?, file, *overwrite).await
        }
    }
}

fn connect(args: &FsArgs, config: &Config, service: &str) -> Result<OzoneClient, FsError> {
    let (Some(access_key), Some(secret_key)) = (&args.access_key, &args.secret_key) else {
        return Err(FsError::NoKeys);
    };
    let credentials = Credentials {
        access_key: access_key.clone(),
        secret_key: secret_key.clone(),
        session_token: args.session_token.clone(),
    };
    let clusters: &BTreeMap<String, ClusterSection> = &config.ozone.clusters;
    let (oms, ca_file) = match clusters.get(service) {
        Some(cluster) => (cluster.oms.clone(), cluster.ca_file.as_ref()),
        // Not a configured cluster name, so treat it as the address of a single server or gateway.
        None if service.contains(':') => (vec![service.to_owned()], None),
        None => (vec![format!("{service}:9862")], None),
    };
    let tls = match ca_file {
        None => None,
        Some(path) => Some(WebClient::new(std::slice::from_ref(path))?.tls()),
    };
    Ok(OzoneClient::new(oms, credentials, || SystemEntropy.u128(), tls))
}

async fn list(client: &mut OzoneClient, address: &Address, json: bool) -> Result<(), FsError> {
    match &address.place {
        Place::Cluster => {
            let volumes = client.volumes().await?;
            show_names(volumes.into_iter().map(|volume| volume.volume), json)
        }
        Place::Volume(volume) => {
            let buckets = client.buckets(volume).await?;
            show_names(buckets.into_iter().map(|bucket| bucket.bucket), json)
        }
        Place::Path(volume, bucket, path) => {
            let bucket = (volume, bucket);
            let entry = client.status(bucket, path).await?;
            let entries =
                if entry.is_directory { client.list(bucket, path).await? } else { vec![entry] };
            show(&entries, json)
        }
    }
}

/// Returns the total size and number of the files in a directory.
async fn usage(client: &mut OzoneClient, target: &Target) -> Result<(u64, u64), FsError> {
    let entry = client.status(target.bucket(), &target.path).await?;
    if !entry.is_directory {
        return Ok((entry.size, 1));
    }
    let (mut bytes, mut files) = (0, 0);
    let mut waiting = vec![target.path.clone()];
    while let Some(directory) = waiting.pop() {
        for entry in client.list(target.bucket(), &directory).await? {
            if entry.is_directory {
                waiting.push(FilePath::parse(&entry.path).map_err(InvalidAddress::from)?);
            } else {
                bytes += entry.size;
                files += 1;
            }
        }
    }
    Ok((bytes, files))
}

async fn get(client: &mut OzoneClient, target: &Target, to: Option<&Path>) -> Result<(), FsError> {
    let entry = client.status(target.bucket(), &target.path).await?;
    let path = to.map_or_else(|| PathBuf::from(target.path.name()), Path::to_owned);
    let path = if path.is_dir() { path.join(target.path.name()) } else { path };
    let failed = |source| FsError::File { path: path.clone(), source };
    // Write to a temporary file, which is renamed once it is complete. Pipes and devices are
    // written directly.
    let is_file = std::fs::metadata(&path).map_or(true, |found| found.is_file());
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.partial", std::process::id()));
    let partial = if is_file { path.with_file_name(name) } else { path.clone() };
    let file = OpenOptions::new().write(true).create_new(is_file).open(&partial);
    let mut file = file.map_err(failed)?;
    let bar = progress(entry.size);
    let sink = |data: Bytes| {
        bar.inc(data.len() as u64);
        file.write_all(&data).map_err(failed)
    };
    let read = client.read(target.bucket(), &target.path, sink).await;
    bar.finish_and_clear();
    if !is_file {
        return read;
    }
    let kept = read.and_then(|()| {
        file.sync_all().and_then(|()| std::fs::rename(&partial, &path)).map_err(failed)
    });
    if kept.is_err() {
        // The original error is more useful than an error about removing the file.
        let _ = std::fs::remove_file(&partial);
    }
    kept
}

async fn put(
    client: &mut OzoneClient,
    target: &Target,
    path: &Path,
    overwrite: bool,
) -> Result<(), FsError> {
    let failed = |source| FsError::File { path: path.to_owned(), source };
    let mut file = File::open(path).map_err(failed)?;
    let bar = progress(file.metadata().map_err(failed)?.len());
    // A file that is uploaded to a directory keeps its name.
    let found = client.status(target.bucket(), &target.path).await;
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
    let to = match (found, name) {
        (Ok(entry), Some(name)) if entry.is_directory => {
            target.path.child(&name).map_err(InvalidAddress::from)?
        }
        _ => target.path.clone(),
    };
    let next = |most: usize| {
        let mut data = Vec::with_capacity(most);
        let read = (&mut file).take(most as u64).read_to_end(&mut data).map_err(failed)?;
        bar.inc(read as u64);
        Ok::<_, FsError>((read > 0).then(|| data.into()))
    };
    client.write(target.bucket(), &to, overwrite, next).await?;
    bar.finish_and_clear();
    Ok(())
}

/// Returns a progress bar that appears only on a terminal.
fn progress(bytes: u64) -> ProgressBar {
    let style =
        ProgressStyle::with_template("{bar:40} {bytes}/{total_bytes} {binary_bytes_per_sec} {eta}");
    ProgressBar::new(bytes).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

fn show(entries: &[Entry], json: bool) -> Result<(), FsError> {
    if json {
        let value = |entry: &Entry| {
            json!({
                "path": entry.path,
                "type": if entry.is_directory { "directory" } else { "file" },
                "size": entry.size,
                "modified": entry.modified,
                "owner": entry.owner,
            })
        };
        return print(&Value::Array(entries.iter().map(value).collect()).to_string());
    }
    let width = entries.iter().map(|entry| entry.size.to_string().len()).max().unwrap_or(0);
    let line = |entry: &Entry| {
        let slash = if entry.is_directory { "/" } else { "" };
        let modified = gateway_core::dates::format_iso8601(types::Timestamp(entry.modified));
        format!("{modified} {:>width$} {}{slash}", entry.size, entry.path)
    };
    print(&entries.iter().map(line).collect::<Vec<_>>().join("\n"))
}

fn show_names(names: impl Iterator<Item = String>, json: bool) -> Result<(), FsError> {
    let names: Vec<String> = names.collect();
    if json { print(&json!(names).to_string()) } else { print(&names.join("\n")) }
}

fn print(text: &str) -> Result<(), FsError> {
    if text.is_empty() { Ok(()) } else { writeln!(io::stdout(), "{text}").map_err(FsError::Output) }
}
