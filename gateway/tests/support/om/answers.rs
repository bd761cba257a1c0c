//! Rejections returned by the in-memory OM.

use super::*;

pub(super) type Answer<T, R> = Result<T, CallError<R>>;

/// Result of calls that the fake OM does not implement.
pub(super) fn absent<T, R>() -> Result<T, CallError<R>> {
    Err(CallError::unavailable("the tests do not need this call"))
}

pub(super) fn reject<T, R>(rejection: R) -> Result<T, CallError<R>> {
    Err(CallError::Rejected(rejection))
}

pub(super) fn refused<W: From<Denied>, R>(
    make: impl FnOnce(W) -> R,
) -> impl FnOnce(Denied) -> CallError<R> {
    move |why| CallError::Rejected(make(why.into()))
}

/// Returns which precondition failed, or `None` if the condition holds.
pub(super) fn failing(condition: &WriteCondition, current: Option<ETag>) -> Option<Precondition> {
    let (holds, which) = match (condition, current) {
        (WriteCondition::Always, _) => return None,
        (WriteCondition::IfAbsent, current) => (current.is_none(), Precondition::IfNoneMatch),
        (WriteCondition::IfPresent, current) => (current.is_some(), Precondition::IfMatch),
        (WriteCondition::IfMatch(etag), current) => (current == Some(*etag), Precondition::IfMatch),
        (WriteCondition::IfNoneMatch(etag), current) => {
            (current != Some(*etag), Precondition::IfNoneMatch)
        }
    };
    (!holds).then_some(which)
}
