//! Errors that abort a benchmark run.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    #[error("{0}")]
    Usage(String),
    #[error("{attempt} {}", path.display())]
    File {
        attempt: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{attempt}")]
    Io {
        attempt: String,
        #[source]
        source: io::Error,
    },
    #[error("HTTP request failed")]
    Http(#[from] hyper::Error),
    #[error("cannot build a request")]
    Request(#[from] http::Error),
    #[error("{method} {path} returned {status}: {body}")]
    Status { method: http::Method, path: String, status: http::StatusCode, body: String },
    #[error("{0}")]
    Unexpected(String),
    #[error("a worker failed")]
    Worker(#[from] tokio::task::JoinError),
    #[error("interrupted")]
    Interrupted,
}

impl BenchError {
    pub(crate) fn io(attempt: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let attempt = attempt.into();
        move |source| Self::Io { attempt, source }
    }

    pub(crate) fn file(attempt: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { attempt, path, source }
    }

    /// Returns the message, followed by the messages of its causes.
    pub(crate) fn with_causes(&self) -> String {
        let chain = std::iter::successors(Some(self as &dyn Error), |&error| error.source());
        chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
    }
}
