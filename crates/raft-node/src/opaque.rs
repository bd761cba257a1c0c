//! A shared pointer that hides its content from the compiler's checks of `Send` and `Sync`.
//!
//! These checks visit every type inside a value, and are repeated for each `async_trait` method
//! that holds the value. For the types of openraft, each check takes about 0.3 seconds. For the
//! same reason, the methods that the OM, the SCM and the datanode await return boxed futures.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

/// Behaves like `Arc<T>`.
pub(crate) struct Opaque<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
