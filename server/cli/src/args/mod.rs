//! Command-line arguments and help text.

mod generate;
mod iam;
mod volumes;

pub use generate::{print_completion, write_man_pages};
pub use iam::{HolderCommand, KeyCommand, PolicyCommand};
pub use volumes::{Limit, QuotaCommand, VolumeCommand};

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use crate::minio::{ClientArgs, ServerCompat};
use crate::selftest::SelftestArgs;

#[derive(Debug, Parser)]
#[command(name = "trioxide", version, about = "An S3-compatible object store")]
pub struct Cli {
    #[command(subcommand)]
    pub command: Option<Command>,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run all roles in one process: a durable S3 endpoint on one machine
    Server(ServerArgs),
    /// Run a member of the OM group, which stores the namespace
    Om(RoleArgs),
    /// Run a member of the SCM group, which manages the datanodes
    Scm(RoleArgs),
    /// Run a datanode, which stores blocks on this machine's disks
    Datanode(RoleArgs),
    /// Run an S3 gateway for a cluster
    Gateway(RoleArgs),
    /// Administer a running server or cluster
    Admin(AdminArgs),
    /// Manage files by address: ofs://CLUSTER/VOLUME/BUCKET/PATH
    Fs(FsArgs),
    /// Check whether the process on this machine is ready; containers use this as their health
    /// check
    Health(HealthArgs),
    /// Check whether objects stored on this machine survive a power failure
    Selftest(SelftestArgs),
    /// Set up buckets with MinIO's `mc` commands, for existing compose files
    Mc(ClientArgs),
    /// Generate a join token, the secret shared by all processes in a cluster
    Token,
    /// Check the configuration and show the settings in effect, without secrets
    Config(ConfigArgs),
    /// Repair the data of a stopped process; without --yes, each tool only reports what it would do
    Repair(RepairArgs),
    /// Print a completion script for your shell
    Completion { shell: clap_complete::Shell },
    /// Generate man pages for all commands, for packaging
    #[command(hide = true)]
    ManPages {
        /// Output directory, which must already exist
        folder: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct ConfigFile {
    /// Configuration file
    #[arg(long, value_name = "FILE", env = "TRIOXIDE_CONFIG")]
    pub config: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct ServerArgs {
    #[command(flatten)]
    pub file: ConfigFile,
    /// Data directory for this process
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Address of the S3 endpoint [default: 127.0.0.1:9878]
    #[arg(long, value_name = "HOST:PORT")]
    pub s3_addr: Option<SocketAddr>,
    /// Address for health, metrics and administration [default: 127.0.0.1:19878]
    #[arg(long, value_name = "HOST:PORT")]
    pub admin_addr: Option<SocketAddr>,
    #[command(flatten)]
    pub minio: ServerCompat,
}

#[derive(Debug, Args)]
pub struct RoleArgs {
    #[command(flatten)]
    pub file: ConfigFile,
    /// Data directory for this process
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Name of this process in the cluster
    #[arg(long, value_name = "NAME")]
    pub node: Option<String>,
    /// Address for health and metrics; on a gateway also for administration
    #[arg(long, value_name = "HOST:PORT")]
    pub admin_addr: Option<SocketAddr>,
}

#[derive(Debug, Args)]
pub struct FsArgs {
    #[command(flatten)]
    pub file: ConfigFile,
    /// Access key; prefer the environment variable
    #[arg(long, value_name = "KEY", env = "AWS_ACCESS_KEY_ID", global = true)]
    pub access_key: Option<String>,
    /// Secret key; prefer the environment variable
    #[arg(
        long,
        value_name = "SECRET",
        env = "AWS_SECRET_ACCESS_KEY",
        hide_env_values = true,
        global = true
    )]
    pub secret_key: Option<String>,
    /// Session token of a temporary credential
    #[arg(
        long,
        value_name = "TOKEN",
        env = "AWS_SESSION_TOKEN",
        hide_env_values = true,
        global = true
    )]
    pub session_token: Option<String>,
    /// Print the result as one JSON document
    #[arg(long, global = true)]
    pub json: bool,
    #[command(subcommand)]
    pub command: FsCommand,
}

#[derive(Debug, Subcommand)]
pub enum FsCommand {
    /// List a directory, the buckets of a volume, or the volumes of a cluster
    Ls { address: String },
    /// Print a file
    Cat { address: String },
    /// Upload a file
    Put {
        file: PathBuf,
        address: String,
        /// Replace an existing file
        #[arg(long)]
        overwrite: bool,
    },
    /// Download a file
    Get {
        address: String,
        /// File or directory to write [default: the name of the file]
        file: Option<PathBuf>,
    },
    /// Create a directory and its parents
    Mkdir { address: String },
    /// Rename a file or directory within its bucket
    Mv { address: String, to: String },
    /// Delete a file or an empty directory
    Rm {
        address: String,
        /// Delete a directory with everything in it
        #[arg(long, short)]
        recursive: bool,
    },
    /// Show the size of a file, or of all files in a directory
    Du { address: String },
    /// Show the metadata of a file or directory
    Stat { address: String },
}

impl FsCommand {
    /// Returns the address that the command applies to.
    pub fn address(&self) -> &str {
        match self {
            Self::Ls { address }
            | Self::Cat { address }
            | Self::Put { address, .. }
            | Self::Get { address, .. }
            | Self::Mkdir { address }
            | Self::Mv { address, .. }
            | Self::Rm { address, .. }
            | Self::Du { address }
            | Self::Stat { address } => address,
        }
    }
}

#[derive(Debug, Args)]
pub struct HealthArgs {
    #[command(flatten)]
    pub file: ConfigFile,
    /// URL of the admin listener [default: the listener in the configuration]
    #[arg(long, value_name = "URL", env = "TRIOXIDE_ENDPOINT")]
    pub endpoint: Option<String>,
    /// PEM file with certificate authorities to trust in addition to the system's
    #[arg(long, value_name = "FILE", env = "TRIOXIDE_CA_FILE")]
    pub ca_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct ConfigArgs {
    #[command(flatten)]
    pub file: ConfigFile,
}

#[derive(Debug, Args)]
pub struct RepairArgs {
    #[command(subcommand)]
    pub tool: RepairTool,
}

#[derive(Debug, Subcommand)]
pub enum RepairTool {
    /// Truncate a damaged write-ahead log at the first damaged entry. All later operations are lost
    Wal {
        /// The `raft` directory in the data directory of the stopped process
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Apply the repair; without this option, only report the damage
        #[arg(long)]
        yes: bool,
        /// Allow truncating the log of a cluster member. Its Raft group may lose acknowledged
        /// writes
        #[arg(long, requires = "yes")]
        accept_loss: bool,
    },
    /// Rebuild a disk's block index from its container files
    Index {
        /// Directory named in `datanode.disks`, or `blocks` in the data directory
        #[arg(long, value_name = "DIR")]
        disk: PathBuf,
        /// Apply the repair
        #[arg(long)]
        yes: bool,
    },
    /// Initialize an empty replacement for a failed disk. Data stored only on the failed disk
    /// cannot be recovered
    Disk {
        /// Directory named in `datanode.disks`, or `blocks` in the data directory
        #[arg(long, value_name = "DIR")]
        disk: PathBuf,
        /// Apply the repair
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub struct AdminArgs {
    /// Admin listener URL of a server or gateway
    #[arg(
        long,
        value_name = "URL",
        env = "TRIOXIDE_ENDPOINT",
        default_value = "http://127.0.0.1:19878",
        global = true
    )]
    pub endpoint: String,
    /// PEM file with certificate authorities to trust in addition to the system's
    #[arg(long, value_name = "FILE", env = "TRIOXIDE_CA_FILE", global = true)]
    pub ca_file: Option<PathBuf>,
    /// Access key; prefer the environment variable
    #[arg(long, value_name = "KEY", env = "AWS_ACCESS_KEY_ID", global = true)]
    pub access_key: Option<String>,
    /// Secret key; prefer the environment variable
    #[arg(
        long,
        value_name = "SECRET",
        env = "AWS_SECRET_ACCESS_KEY",
        hide_env_values = true,
        global = true
    )]
    pub secret_key: Option<String>,
    /// Operate on another account (cluster administrators only)
    #[arg(long, value_name = "ID", global = true)]
    pub account: Option<String>,
    /// Print the result as one JSON document
    #[arg(long, global = true)]
    pub json: bool,
    #[command(subcommand)]
    pub command: AdminCommand,
}

#[derive(Debug, Subcommand)]
pub enum AdminCommand {
    /// Show the cluster status and any problems
    Status,
    /// List the running processes with their addresses, roles and versions
    Services,
    /// Manage the OM: its Raft group and its clock
    #[command(subcommand)]
    Om(OmCommand),
    /// Manage the SCM: its Raft group, safe mode, pipelines and containers
    #[command(subcommand)]
    Scm(ScmCommand),
    /// Show the datanodes, which store the blocks
    #[command(subcommand)]
    Datanode(DatanodeCommand),
    /// Manage S3 secrets
    #[command(subcommand)]
    Secret(SecretCommand),
    /// Manage accounts, which own buckets
    #[command(subcommand)]
    Account(AccountCommand),
    /// Manage volumes, which contain buckets
    #[command(subcommand)]
    Volume(VolumeCommand),
    /// Manage volume and bucket quotas
    #[command(subcommand)]
    Quota(QuotaCommand),
    /// Manage IAM users
    #[command(subcommand)]
    User(HolderCommand),
    /// Manage IAM groups
    #[command(subcommand)]
    Group(HolderCommand),
    /// Manage IAM roles
    #[command(subcommand)]
    Role(HolderCommand),
    /// Administer the account's managed policies
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Manage access keys for the account and its users
    #[command(subcommand)]
    Key(KeyCommand),
    /// Manage delegation tokens: credentials for a job that acts on your behalf
    #[command(subcommand)]
    Token(TokenCommand),
    /// Manage Ozone ACLs on VOLUME[/BUCKET[/KEY or PREFIX/]]
    #[command(subcommand)]
    Acl(AclCommand),
    /// Create the token file that Ozone's clients use to log in with the given access key
    OzoneToken {
        /// Address that clients use for a gateway's `ozone.rpc_addr`; repeat this option for each
        /// gateway
        #[arg(long = "om", value_name = "HOST:PORT", default_value = "127.0.0.1:9862")]
        oms: Vec<String>,
        /// File to write; protect it like the secret key
        #[arg(long, value_name = "FILE")]
        output: PathBuf,
    },
    /// Explain why a request was refused, given the request id from the response
    Explain { request_id: String },
    /// Manage SSE-KMS keys
    #[command(subcommand)]
    Kms(KmsCommand),
    /// Show undelivered events
    Notifications {
        /// Only events for this destination
        #[arg(long)]
        destination: Option<String>,
        /// Retry the dead-lettered events of this destination
        #[arg(long, requires = "destination")]
        revive: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum OmCommand {
    /// Show the leader, the followers and how far each has applied the log
    Roles,
    /// Transfer leadership to another member
    Transfer {
        /// Id of the new leader [default: the most up-to-date member]
        #[arg(long)]
        to: Option<u64>,
    },
    /// Confirm that the leader's clock is correct after a jump, so that object locks and lifecycle
    /// rules use the new time immediately
    ConfirmClock,
}

#[derive(Debug, Subcommand)]
pub enum ScmCommand {
    /// Show the leader, the followers and how far each has applied the log
    Roles,
    /// Transfer leadership to another member
    Transfer {
        /// Id of the new leader [default: the most up-to-date member]
        #[arg(long)]
        to: Option<u64>,
    },
    /// Show whether the cluster is in safe mode and refuses writes
    SafeMode {
        /// Leave safe mode now
        #[arg(long)]
        leave: bool,
    },
    /// List pipelines: the groups of datanodes that replicate the same writes
    Pipelines,
    /// List containers and their replicas
    Containers {
        /// Show only containers with too few healthy replicas
        #[arg(long)]
        unhealthy: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum DatanodeCommand {
    /// List datanodes with their state and disks
    List,
    /// Move all replicas off a datanode, so that you can remove it
    Decommission {
        /// Name or id of the datanode
        datanode: String,
        /// Give up a dead datanode now, even if it has the last copy of some data
        #[arg(long)]
        force: bool,
    },
    /// Return a datanode to service, during or after its decommissioning
    Recommission {
        /// Name or id of the datanode
        datanode: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum SecretCommand {
    /// Create a secret and show it once
    Create {
        /// User to create the secret for [default: you]
        user: Option<String>,
        /// Issue a second secret; the current secret stays valid until revoked
        #[arg(long)]
        rotate: bool,
    },
    /// Import an existing key pair for a user
    Import {
        user: String,
        /// Access key to import
        key: String,
        /// File that contains the secret key [default: standard input]
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
        /// Add a second secret; the current secret stays valid until revoked
        #[arg(long)]
        rotate: bool,
    },
    /// Revoke secrets: requests signed with them fail from now on
    Revoke {
        /// User whose secrets are revoked [default: you]
        user: Option<String>,
        /// Revoke only this access key
        #[arg(long, value_name = "KEY")]
        key: Option<String>,
    },
}

#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List the entries of an ACL
    Get { object: String },
    /// Grant permissions
    Add {
        object: String,
        /// user|group|world|anonymous:NAME:RIGHTS[ACCESS|DEFAULT]; RIGHTS is any combination of the
        /// letters rwcldxy, or "a" for all or "n" for none
        #[arg(required = true)]
        entries: Vec<String>,
    },
    /// Revoke permissions
    Remove {
        object: String,
        #[arg(required = true)]
        entries: Vec<String>,
    },
    /// Replace all entries of an ACL
    Set { object: String, entries: Vec<String> },
}

#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token and show it once
    Get {
        /// User that may renew the token: a name, an account number or an ARN
        #[arg(long, value_name = "NAME")]
        renewer: Option<String>,
        /// Maximum lifetime of the token, including renewals [default: the cluster's maximum]
        #[arg(long, value_name = "SECONDS")]
        max_lifetime: Option<u32>,
    },
    /// Renew a token; only its renewer can do this
    Renew { id: String },
    /// Cancel a token: requests signed with it fail from now on
    Cancel { id: String },
    /// List your tokens; the root user of an account sees all of the account's tokens
    List,
}

#[derive(Debug, Subcommand)]
pub enum KmsCommand {
    /// List the keys and whether they are enabled
    List,
    /// Create a key. Keys cannot be deleted, because objects may be encrypted with them
    Create { name: String },
    /// Add a new version to a key. Objects encrypted with older versions stay readable
    Rotate { name: String },
    /// Enable a disabled key
    Enable { name: String },
    /// Disable a key: objects encrypted with it can be neither written nor read
    Disable { name: String },
}

#[derive(Debug, Subcommand)]
pub enum AccountCommand {
    /// List the accounts with their access keys
    List,
    /// Create an account with a key pair, and show the secret once
    Create {
        /// Canonical id in S3
        id: String,
        /// Display name in S3 [default: the id]
        #[arg(long)]
        name: Option<String>,
        /// Email address, which ACLs can use to identify the account
        #[arg(long)]
        email: Option<String>,
        /// Volume for the account's buckets; it cannot be changed later [default: the shared volume
        /// s3v]
        #[arg(long)]
        volume: Option<String>,
        /// Make the account a cluster administrator
        #[arg(long)]
        admin: bool,
        /// Do not create a key pair; `secret import` can add one later
        #[arg(long)]
        without_key: bool,
    },
    /// Update an account's settings
    #[command(group(
        clap::ArgGroup::new("what").required(true).multiple(true).args(["name", "email", "admin"])
    ))]
    Update {
        /// Account id or number
        id: String,
        /// Display name in S3
        #[arg(long)]
        name: Option<String>,
        /// Email address; an empty value removes it
        #[arg(long)]
        email: Option<String>,
        /// Whether the account is a cluster administrator
        #[arg(long)]
        admin: Option<bool>,
    },
    /// Delete an account and its keys; the account must have no buckets or identities
    Delete {
        /// Account id or number
        id: String,
    },
}
