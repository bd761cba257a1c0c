//! Client for Apache Ozone's protocols. It works with every Trioxide gateway that serves these
//! protocols, and with other servers that accept a token.
//!
//! [`OzoneClient`] sends commands to the OMs of one cluster and fails over to the next one if an OM
//! fails. [`OzoneClient::read`] and [`OzoneClient::write`] transfer file contents.

mod blocks;
mod changes;
mod files;
mod rpc;

use std::io;

use ozone_core::hadoop_rpc::InvalidFrame;
use ozone_core::login::LoginError;
use ozone_core::messages::om::{Response, Status};

pub use files::{Entry, OzoneClient};
pub use rpc::Credentials;

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("no OM responded: {0}")]
    Unreachable(String),
    #[error("the connection failed: {0}")]
    Connection(#[from] io::Error),
    #[error("invalid response: {0}")]
    Frame(#[from] InvalidFrame),
    #[error("cannot log in: {0}")]
    Login(#[from] LoginError),
    /// The server refused the login or the call.
    #[error("refused: {0}")]
    Refused(String),
    #[error("{}: {message}", status.as_str())]
    Status { status: Status, message: String },
    #[error("cannot transfer a block: {0}")]
    Block(String),
    #[error("the server sent an unexpected response")]
    Unexpected,
}

impl ClientError {
    pub(crate) fn status(status: Status, message: impl Into<String>) -> Self {
        Self::Status { status, message: message.into() }
    }

    /// Converts a non-`OK` response into an error.
    pub(crate) fn refused(response: Response) -> Self {
        let status = Status::try_from(response.status).unwrap_or(Status::Unspecified);
        Self::status(status, response.message.unwrap_or_default())
    }

    /// Returns whether the call may succeed on another OM.
    fn is_failure_of_om(&self) -> bool {
        matches!(self, Self::Connection(_) | Self::Frame(_) | Self::Unreachable(_))
    }

    /// Returns whether the file or directory does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(
            self,
            Self::Status {
                status: Status::FileNotFound
                    | Status::KeyNotFound
                    | Status::DirectoryNotFound
                    | Status::BucketNotFound
                    | Status::VolumeNotFound,
                ..
            }
        )
    }
}
