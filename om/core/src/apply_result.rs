//! Results of commands and queries: a reply, a rejection or a fault.

use tables::StorageFault;

/// Error returned by a command or query.
#[derive(Debug, Clone)]
pub enum ApplyError<R> {
    /// The request was rejected. All members reject it for the same reason.
    Rejected(R),
    /// A storage fault, which is fatal to this cluster member.
    Fault(StorageFault),
}

impl<R> ApplyError<R> {
    /// Maps a rejection, leaving a fault untouched.
    pub fn map_rejection<S>(self, convert: impl FnOnce(R) -> S) -> ApplyError<S> {
        match self {
            Self::Rejected(rejected) => ApplyError::Rejected(convert(rejected)),
            Self::Fault(fault) => ApplyError::Fault(fault),
        }
    }
}

/// Result of a command or query. The `?` operator propagates both rejections and faults.
pub type ApplyResult<T, R> = Result<T, ApplyError<R>>;

/// The inner result is the reply or rejection, which is identical on every replica. The outer error
/// is a local storage fault.
pub type Outcome<T, R> = Result<Result<T, R>, StorageFault>;

/// Separates deterministic rejections from storage faults.
pub fn outcome<T, R>(applied: ApplyResult<T, R>) -> Outcome<T, R> {
    match applied {
        Ok(answer) => Ok(Ok(answer)),
        Err(ApplyError::Rejected(rejected)) => Ok(Err(rejected)),
        Err(ApplyError::Fault(fault)) => Err(fault),
    }
}

/// Marker for rejection types. The `?` operator converts them to [`ApplyError::Rejected`].
pub trait Rejection {}

impl<R: Rejection> From<R> for ApplyError<R> {
    fn from(rejected: R) -> Self {
        Self::Rejected(rejected)
    }
}

impl<R> From<StorageFault> for ApplyError<R> {
    fn from(fault: StorageFault) -> Self {
        Self::Fault(fault)
    }
}
