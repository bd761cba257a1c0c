//! `trioxide admin user|group|role|policy|key`: manages an account's identities through the IAM
//! API.

use std::path::PathBuf;

use clap::Subcommand;

/// Subcommands shared by users, groups and roles, all of which can hold policies.
#[derive(Debug, Subcommand)]
pub enum HolderCommand {
    /// List the names of all identities of this kind
    List,
    /// Show an identity and its settings
    Show { name: String },
    /// Create an identity
    Create {
        name: String,
        /// IAM path; must begin and end with a slash
        #[arg(long)]
        path: Option<String>,
        /// Trust policy file, which controls who can assume the role (roles only)
        #[arg(long, value_name = "FILE")]
        trust: Option<PathBuf>,
    },
    /// Delete an identity that has no policies, keys or members
    Delete { name: String },
    /// List the attached managed policies
    Policies { name: String },
    /// Attach a managed policy
    Attach { name: String, policy_arn: String },
    /// Detach a managed policy
    Detach { name: String, policy_arn: String },
    /// Add an inline policy, or replace the one with this name
    PutPolicy {
        name: String,
        policy: String,
        #[arg(value_name = "FILE")]
        document: PathBuf,
    },
    /// Delete an inline policy
    DeletePolicy { name: String, policy: String },
    /// List a group's members (groups only)
    Members { name: String },
    /// Add a user to a group (groups only)
    Add { name: String, user: String },
    /// Remove a user from a group (groups only)
    Remove { name: String, user: String },
    /// Replace the trust policy, which controls who can assume the role (roles only)
    Trust {
        name: String,
        #[arg(value_name = "FILE")]
        document: PathBuf,
    },
}

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// List the account's managed policies and the built-in ones
    List,
    /// Show the text of the policy's current version
    Show { arn: String },
    /// Create a managed policy
    Create {
        name: String,
        #[arg(value_name = "FILE")]
        document: PathBuf,
    },
    /// Create a new policy version, which takes effect immediately
    Update {
        arn: String,
        #[arg(value_name = "FILE")]
        document: PathBuf,
    },
    /// Delete a managed policy
    Delete { arn: String },
}

#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// List access keys
    List {
        /// User who owns the keys [default: the account itself]
        user: Option<String>,
    },
    /// Create a key pair and show its secret once
    Create {
        /// User to create the key pair for [default: the account itself]
        user: Option<String>,
    },
    /// Disable a key: requests signed with it fail from now on
    Disable {
        key: String,
        #[arg(long)]
        user: Option<String>,
    },
    /// Enable a disabled key
    Enable {
        key: String,
        #[arg(long)]
        user: Option<String>,
    },
    /// Delete a key permanently
    Delete {
        key: String,
        #[arg(long)]
        user: Option<String>,
    },
    /// Show when a key was last used
    LastUsed { key: String },
}
