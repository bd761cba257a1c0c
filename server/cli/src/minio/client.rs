//! `trioxide mc …`: the subset of MinIO's client that compose files and Helm charts use to wait for
//! a server and set up buckets. The MinIO-compatible image installs this command as `mc`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{Args, Subcommand, ValueEnum};
use gateway_core::auth::Credentials;
use gateway_core::encoding::{Slash, percent_encode};
use gateway_core::xml::{MalformedXml, XmlReader};
use http::{Method, Request, StatusCode};
use http_body_util::Full;
use runtime::{Clock, SystemClock};
use serde_json::{Value, json};
use web_client::{Limits, WebClient, WebError, check_address};

use crate::region::ServerRegion;

/// How long to retry requests while the server is starting. Many compose files run `mc` at the same
/// time as the server, and MinIO's client retries its requests too.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_EVERY: Duration = Duration::from_millis(300);
/// Per-request limits. A listing holds at most 1,000 keys of up to 1,024 bytes each.
const LIMITS: Limits = Limits { timeout: Duration::from_secs(30), max_bytes: 16 << 20 };
/// Maximum number of elements in a listing: a thousand objects with up to ten properties each.
const MAX_ELEMENTS: usize = 20_000;

#[derive(Debug, Args)]
#[command(after_help = "For everything else, use an S3 client such as aws-cli or rclone.")]
pub struct ClientArgs {
    /// Directory that contains the server aliases [default: ~/.mc]
    #[arg(long, short = 'C', value_name = "DIR", env = "MC_CONFIG_DIR", global = true)]
    config_dir: Option<PathBuf>,
    #[arg(long, short, global = true, hide = true)]
    quiet: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Manage server aliases
    #[command(subcommand)]
    Alias(AliasCommand),
    /// Manage server aliases with the old `config host add` command
    #[command(subcommand, hide = true)]
    Config(ConfigCommand),
    /// Check whether a server is ready
    Ready { server: String },
    /// Create buckets
    Mb {
        #[arg(required = true, value_name = "SERVER/BUCKET")]
        buckets: Vec<String>,
        /// Succeed if the bucket exists
        #[arg(long, short = 'p')]
        ignore_existing: bool,
        #[arg(long, hide = true)]
        region: Option<String>,
    },
    /// Delete an object, or all objects under a prefix
    Rm {
        #[arg(value_name = "SERVER/BUCKET/KEY")]
        target: String,
        /// Delete all objects whose keys start with the given prefix
        #[arg(long, short, requires = "force")]
        recursive: bool,
        /// Confirm the deletion
        #[arg(long)]
        force: bool,
    },
    /// Set anonymous access permissions
    #[command(subcommand, alias = "policy")]
    Anonymous(AnonymousCommand),
    /// Enable versioning, which keeps old versions of objects
    #[command(subcommand)]
    Version(VersionCommand),
}

#[derive(Debug, Subcommand)]
enum AliasCommand {
    /// Store the address and keys of a server under an alias
    Set(Server),
    /// Remove an alias
    #[command(alias = "rm")]
    Remove { name: String },
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    #[command(subcommand)]
    Host(HostCommand),
}

#[derive(Debug, Subcommand)]
enum HostCommand {
    Add(Server),
}

#[derive(Debug, Args)]
struct Server {
    name: String,
    url: String,
    #[arg(default_value = "")]
    access_key: String,
    #[arg(default_value = "")]
    secret_key: String,
    #[arg(long, hide = true)]
    api: Option<String>,
    #[arg(long, hide = true)]
    path: Option<String>,
}

#[derive(Debug, Subcommand)]
enum AnonymousCommand {
    /// Replace the permissions for a bucket, or for all keys with a prefix
    Set {
        permission: Permission,
        #[arg(value_name = "SERVER/BUCKET[/PREFIX]")]
        target: String,
    },
    /// Replace the policy of a bucket
    SetJson {
        file: PathBuf,
        #[arg(value_name = "SERVER/BUCKET")]
        target: String,
    },
}

#[derive(Debug, Subcommand)]
enum VersionCommand {
    Enable {
        #[arg(value_name = "SERVER/BUCKET")]
        target: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Permission {
    #[value(alias = "none")]
    Private,
    Download,
    Upload,
    Public,
}

impl Permission {
    /// Returns the bucket-level and object-level actions.
    fn actions(self) -> (Vec<&'static str>, Vec<&'static str>) {
        let (mut bucket, mut objects) = (Vec::new(), Vec::new());
        if matches!(self, Self::Download | Self::Public) {
            bucket.push("s3:ListBucket");
            objects.push("s3:GetObject");
        }
        if matches!(self, Self::Upload | Self::Public) {
            bucket.push("s3:ListBucketMultipartUploads");
            objects.extend(["s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"]);
            objects.extend(["s3:PutObject", "s3:DeleteObject"]);
        }
        if !bucket.is_empty() {
            bucket.push("s3:GetBucketLocation");
        }
        (bucket, objects)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("unknown server {0:?}: add it with `mc alias set {0} URL ACCESS_KEY SECRET_KEY`")]
    UnknownServer(String),
    #[error("{0} is invalid: use http://ACCESS_KEY:SECRET_KEY@HOST:PORT")]
    Variable(String),
    #[error("{0:?} does not name a bucket: use SERVER/BUCKET")]
    NoBucket(String),
    #[error("{0:?} does not name an object: use SERVER/BUCKET/KEY, or --recursive --force")]
    NoKey(String),
    #[error("cannot access {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("{0} is not valid JSON")]
    Json(String),
    #[error(transparent)]
    Web(#[from] WebError),
    #[error("cannot sign the request: {0}")]
    Signing(String),
    #[error("the server is not ready")]
    NotReady,
    #[error("{code} ({status}): {message}")]
    Refused { status: u16, code: String, message: String },
    #[error("the response is not from an S3 server")]
    Stranger(#[from] MalformedXml),
}

/// Address and keys of a server. Without keys, requests are not signed.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Host {
    url: String,
    access_key: String,
    secret_key: String,
}

impl Host {
    /// Signs a request for this region. Without keys, the request stays unsigned.
    fn sign(
        &self,
        mut request: Request<Bytes>,
        region: &str,
    ) -> Result<Request<Bytes>, ClientError> {
        if !self.access_key.is_empty() {
            let (access_key, secret_key) = (self.access_key.as_str(), self.secret_key.as_str());
            let body = request.body().clone();
            Credentials { access_key, secret_key, region }
                .sign(&mut request, &body, SystemClock.now())
                .map_err(|error| ClientError::Signing(error.to_string()))?;
        }
        Ok(request)
    }
}

/// Runs the command and returns the text to print.
pub async fn run(args: &ClientArgs) -> Result<String, ClientError> {
    let client = Client {
        web: WebClient::new(&[])?,
        region: ServerRegion::default(),
        names: Names::new(args.config_dir.as_deref()),
    };
    match &args.command {
        Command::Alias(AliasCommand::Set(server))
        | Command::Config(ConfigCommand::Host(HostCommand::Add(server))) => {
            client.add(server).await
        }
        Command::Alias(AliasCommand::Remove { name }) => {
            client.names.change(|names| names.remove(name))?;
            Ok(format!("Removed `{name}` successfully."))
        }
        Command::Ready { server } => {
            let host = Host { access_key: String::new(), ..client.names.find(server)? };
            let path = "/minio/health/cluster";
            match client.send(&host, Method::GET, path, String::new()).await {
                Ok(_) => Ok("The cluster is ready".to_owned()),
                Err(ClientError::Refused { .. }) => Err(ClientError::NotReady),
                Err(error) => Err(error),
            }
        }
        Command::Mb { buckets, ignore_existing, .. } => {
            for bucket in buckets {
                client.make_bucket(&client.target(bucket)?, *ignore_existing).await?;
            }
            Ok(format!("Bucket created successfully `{}`.", buckets.join("`, `")))
        }
        Command::Rm { target, recursive, .. } => client.remove(target, *recursive).await,
        Command::Anonymous(AnonymousCommand::Set { permission, target }) => {
            client.set_permission(&client.target(target)?, *permission).await?;
            Ok(format!("Access permission for `{target}` is set"))
        }
        Command::Anonymous(AnonymousCommand::SetJson { file, target }) => {
            let failed = |source| ClientError::File { path: file.clone(), source };
            let policy = std::fs::read_to_string(file).map_err(failed)?;
            client.target(target)?.send(&client, Method::PUT, "?policy", policy).await?;
            Ok(format!("Access permission for `{target}` is set from `{}`", file.display()))
        }
        Command::Version(VersionCommand::Enable { target }) => {
            let body =
                "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
            let target_bucket = client.target(target)?;
            target_bucket.send(&client, Method::PUT, "?versioning", body.to_owned()).await?;
            Ok(format!("{target} versioning is enabled"))
        }
    }
}

/// Bucket on a server, with a key or prefix that may be empty.
struct Target {
    host: Host,
    bucket: String,
    key: String,
}

impl Target {
    /// Sends a bucket-level request.
    async fn send(
        &self,
        client: &Client,
        method: Method,
        query: &str,
        body: String,
    ) -> Result<Bytes, ClientError> {
        let path = format!("/{}{query}", percent_encode(self.bucket.as_bytes(), Slash::Encoded));
        client.send(&self.host, method, &path, body).await
    }
}

struct Client {
    web: WebClient,
    region: ServerRegion,
    names: Names,
}

impl Client {
    /// Saves an alias after checking that the server accepts its credentials.
    async fn add(&self, server: &Server) -> Result<String, ClientError> {
        check_address(&server.url)?;
        let url = server.url.trim_end_matches('/').to_owned();
        let (access_key, secret_key) = (server.access_key.clone(), server.secret_key.clone());
        let host = Host { url, access_key, secret_key };
        match self.send(&host, Method::GET, "/", String::new()).await {
            // The credentials may be valid but lack permission to list buckets.
            Err(ClientError::Refused { code, .. }) if code == "AccessDenied" => {}
            answer => answer.map(drop)?,
        }
        self.names.change(|names| names.insert(server.name.clone(), host))?;
        Ok(format!("Added `{}` successfully.", server.name))
    }

    fn target(&self, text: &str) -> Result<Target, ClientError> {
        let mut parts = text.splitn(3, '/');
        let host = self.names.find(parts.next().unwrap_or_default())?;
        let bucket = parts.next().filter(|bucket| !bucket.is_empty());
        let bucket = bucket.ok_or_else(|| ClientError::NoBucket(text.to_owned()))?.to_owned();
        Ok(Target { host, bucket, key: parts.next().unwrap_or_default().to_owned() })
    }

    async fn make_bucket(&self, bucket: &Target, ignore: bool) -> Result<(), ClientError> {
        match bucket.send(self, Method::PUT, "", String::new()).await {
            Err(ClientError::Refused { code, .. })
                if ignore && code == "BucketAlreadyOwnedByYou" =>
            {
                Ok(())
            }
            answer => answer.map(drop),
        }
    }

    async fn remove(&self, text: &str, recursive: bool) -> Result<String, ClientError> {
        let target = self.target(text)?;
        let delete = async |key: &str| {
            let key = percent_encode(key.as_bytes(), Slash::Kept);
            target.send(self, Method::DELETE, &format!("/{key}"), String::new()).await
        };
        if !recursive {
            // Without an object key, this request would delete the bucket.
            if target.key.is_empty() {
                return Err(ClientError::NoKey(text.to_owned()));
            }
            delete(&target.key).await?;
            return Ok(format!("Removed `{text}`."));
        }
        let prefix = percent_encode(target.key.as_bytes(), Slash::Encoded);
        let query = format!("?list-type=2&prefix={prefix}");
        let mut count = 0;
        loop {
            // No marker is needed: the previous page has been deleted, so each listing returns new
            // keys.
            let listing = target.send(self, Method::GET, &query, String::new()).await?;
            let keys = listed_keys(&listing)?;
            if keys.is_empty() {
                return Ok(format!("Removed {count} objects below `{text}`."));
            }
            for key in &keys {
                delete(key).await?;
            }
            count += keys.len();
        }
    }

    async fn set_permission(
        &self,
        target: &Target,
        permission: Permission,
    ) -> Result<(), ClientError> {
        let policy = match target.send(self, Method::GET, "?policy", String::new()).await {
            Ok(policy) => serde_json::from_slice(&policy)
                .map_err(|_| ClientError::Json("the bucket's policy".to_owned()))?,
            Err(ClientError::Refused { status: 404, code, .. }) if code == "NoSuchBucketPolicy" => {
                json!({ "Version": "2012-10-17", "Statement": [] })
            }
            Err(error) => return Err(error),
        };
        let policy = with_permission(policy, &target.bucket, &target.key, permission);
        let is_empty = policy["Statement"].as_array().is_some_and(Vec::is_empty);
        let (method, body) = if is_empty {
            (Method::DELETE, String::new())
        } else {
            (Method::PUT, policy.to_string())
        };
        target.send(self, method, "?policy", body).await.map(drop)
    }

    async fn send(
        &self,
        host: &Host,
        method: Method,
        path: &str,
        body: String,
    ) -> Result<Bytes, ClientError> {
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", host.url))
            .body(Bytes::from(body))
            .map_err(|error| ClientError::Signing(error.to_string()))?;
        let give_up = Instant::now() + RETRY_TIMEOUT;
        let send = async |region: &str| -> Result<_, ClientError> {
            loop {
                let signed = host.sign(request.clone(), region)?;
                let answer = self.web.send(signed.map(Full::new), LIMITS).await;
                let is_starting = match &answer {
                    Ok(answer) => answer.status() == StatusCode::SERVICE_UNAVAILABLE,
                    Err(error) => matches!(error, WebError::Connect(_)),
                };
                if !is_starting || Instant::now() >= give_up {
                    return Ok(answer?);
                }
                tokio::time::sleep(RETRY_EVERY).await;
            }
        };
        let answer = self.region.send(send).await?;
        let status = answer.status();
        if status.is_success() {
            Ok(answer.into_body())
        } else {
            Err(refusal(status, answer.body()))
        }
    }
}

/// Converts an error response. Health check responses have no body.
fn refusal(status: StatusCode, body: &[u8]) -> ClientError {
    let read = || -> Result<(String, String), MalformedXml> {
        let (mut code, mut message) = (String::new(), String::new());
        let mut xml = XmlReader::enter(body, "Error", MAX_ELEMENTS)?;
        while let Some(name) = xml.child()? {
            let text = xml.text()?;
            match name.as_str() {
                "Code" => code = text,
                "Message" => message = text,
                _ => {}
            }
        }
        Ok((code, message))
    };
    let (code, message) = read().unwrap_or_else(|_| (status.to_string(), "no details".to_owned()));
    ClientError::Refused { status: status.as_u16(), code, message }
}

fn listed_keys(listing: &[u8]) -> Result<Vec<String>, MalformedXml> {
    let mut keys = Vec::new();
    let mut xml = XmlReader::enter(listing, "ListBucketResult", MAX_ELEMENTS)?;
    while let Some(name) = xml.child()? {
        if name != "Contents" {
            xml.text()?;
            continue;
        }
        while let Some(property) = xml.child()? {
            let text = xml.text()?;
            if property == "Key" {
                keys.push(text);
            }
        }
    }
    Ok(keys)
}

/// Replaces the public-access policy statements for this bucket or prefix.
fn with_permission(mut policy: Value, bucket: &str, prefix: &str, grant: Permission) -> Value {
    let bucket = format!("arn:aws:s3:::{bucket}");
    let prefix = prefix.trim_end_matches('*');
    let objects = format!("{bucket}/{prefix}*");
    let (on_bucket, on_objects) = grant.actions();
    let everyone = json!({ "AWS": ["*"] });
    // A grant on a prefix omits the bucket-level actions, because listing the bucket would expose
    // keys outside the prefix.
    let wanted = [(bucket, on_bucket, prefix.is_empty()), (objects, on_objects, true)];
    let Some(statements) = policy["Statement"].as_array_mut() else { return policy };
    for (resource, actions, applies) in wanted {
        if !applies {
            continue;
        }
        statements.retain(|known| {
            known["Principal"] != everyone || known["Resource"] != json!([resource])
        });
        if !actions.is_empty() {
            statements.push(json!({ "Effect": "Allow", "Principal": everyone, "Action": actions,
                                    "Resource": [resource] }));
        }
    }
    policy
}

/// The server alias file, in `mc`'s format.
struct Names(PathBuf);

impl Names {
    fn new(folder: Option<&Path>) -> Self {
        let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_else(|| "/".into()));
        Self(folder.map_or_else(|| home().join(".mc"), Path::to_owned).join("config.json"))
    }

    /// Returns the server with this alias, from the `MC_HOST_name` variable or the file.
    fn find(&self, name: &str) -> Result<Host, ClientError> {
        let variable = format!("MC_HOST_{name}");
        if let Ok(address) = std::env::var(&variable) {
            // Keep the URL out of the error, because it contains the secret key.
            return host_in(&address).ok_or(ClientError::Variable(variable));
        }
        let local = || {
            let url = "http://localhost:9000".to_owned();
            let host = Host { url, access_key: String::new(), secret_key: String::new() };
            (name == "local").then_some(host)
        };
        let found = self.read()?.remove(name).or_else(local);
        found.ok_or_else(|| ClientError::UnknownServer(name.to_owned()))
    }

    fn read(&self) -> Result<BTreeMap<String, Host>, ClientError> {
        let text = match std::fs::read(&self.0) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
            Err(source) => return Err(ClientError::File { path: self.0.clone(), source }),
        };
        let damaged = || ClientError::Json(self.0.display().to_string());
        let file: Value = serde_json::from_slice(&text).map_err(|_| damaged())?;
        let names = file["aliases"].as_object().ok_or_else(damaged)?;
        let text =
            |entry: &Value, field: &str| entry[field].as_str().unwrap_or_default().to_owned();
        let host = |entry: &Value| Host {
            url: text(entry, "url"),
            access_key: text(entry, "accessKey"),
            secret_key: text(entry, "secretKey"),
        };
        Ok(names.iter().map(|(name, entry)| (name.clone(), host(entry))).collect())
    }

    /// Updates the alias file. Ignores the return value of `change`, which is the alias's previous
    /// entry.
    fn change(
        &self,
        change: impl FnOnce(&mut BTreeMap<String, Host>) -> Option<Host>,
    ) -> Result<(), ClientError> {
        let mut names = self.read()?;
        change(&mut names);
        let entry = |host: &Host| {
            json!({ "url": host.url, "accessKey": host.access_key, "secretKey": host.secret_key,
                    "api": "S3v4", "path": "auto" })
        };
        let names: serde_json::Map<String, Value> =
            names.iter().map(|(name, host)| (name.clone(), entry(host))).collect();
        let file = json!({ "version": "10", "aliases": names }).to_string();
        let write = || {
            runtime::private_folder(self.0.parent().unwrap_or(Path::new(".")))?;
            runtime::write_durably(&self.0, file.as_bytes())
        };
        write().map_err(|source| ClientError::File { path: self.0.clone(), source })
    }
}

/// Parses an address such as `http://ACCESS_KEY:SECRET_KEY@minio:9000`.
fn host_in(address: &str) -> Option<Host> {
    let (scheme, rest) = address.split_once("://")?;
    // A secret key may contain `@`, but a host name cannot.
    let (keys, host) = rest.rsplit_once('@').unwrap_or((":", rest));
    let (access_key, secret_key) = keys.split_once(':')?;
    let url = format!("{scheme}://{}", host.trim_end_matches('/'));
    check_address(&url).ok()?;
    Some(Host { url, access_key: access_key.to_owned(), secret_key: secret_key.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_in_an_address_may_contain_separators() {
        let host = host_in("http://admin:p@ss:word@minio:9000/").expect("valid");
        assert_eq!(host.url, "http://minio:9000");
        assert_eq!((host.access_key.as_str(), host.secret_key.as_str()), ("admin", "p@ss:word"));
        assert_eq!(host_in("http://minio:9000").expect("valid").access_key, "");
        assert_eq!(host_in("minio:9000"), None);
    }

    #[test]
    fn names_of_servers_are_kept_in_a_file() {
        let folder = tempfile::tempdir().expect("a directory");
        let names = Names::new(Some(&folder.path().join("mc")));
        assert_eq!(names.find("local").expect("built in").url, "http://localhost:9000");
        assert!(matches!(names.find("mine"), Err(ClientError::UnknownServer(_))));
        let mine = host_in("http://a:b@mine:1").expect("valid");
        names.change(|names| names.insert("mine".to_owned(), mine.clone())).expect("ok");
        assert_eq!(names.find("mine").expect("stored"), mine);
    }

    #[test]
    fn permissions_replace_only_those_of_the_same_bucket_or_prefix() {
        let empty = json!({ "Version": "2012-10-17", "Statement": [] });
        let count = |policy: &Value| policy["Statement"].as_array().map_or(0, Vec::len);
        let one = with_permission(empty, "b", "", Permission::Download);
        assert_eq!(count(&one), 2);
        assert_eq!(with_permission(one.clone(), "b", "", Permission::Download), one);
        let two = with_permission(one, "b", "in/*", Permission::Upload);
        assert_eq!(two["Statement"][2]["Resource"], json!(["arn:aws:s3:::b/in/*"]));
        let one = with_permission(two, "b", "", Permission::Private);
        assert_eq!(count(&one), 1);
        assert_eq!(count(&with_permission(one, "b", "in/", Permission::Private)), 0);
    }

    #[test]
    fn responses_are_parsed() {
        let listing = b"<ListBucketResult><Name>b</Name><Contents><Key>a&amp;b</Key>\
                        <Size>1</Size></Contents></ListBucketResult>";
        assert_eq!(listed_keys(listing).expect("valid"), ["a&b"]);
        let error =
            refusal(StatusCode::NOT_FOUND, b"<Error><Code>C</Code><Message>m</Message></Error>");
        assert_eq!(error.to_string(), "C (404): m");
        assert!(refusal(StatusCode::SERVICE_UNAVAILABLE, b"").to_string().contains("503"));
    }
}
