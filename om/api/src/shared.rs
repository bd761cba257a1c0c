//! Parts of messages that are shared instead of copied.

use std::ops::Deref;
use std::sync::Arc;

use minicbor::{Decode, Decoder, Encode, Encoder, decode, encode};

/// A value that can be cloned without allocating. It has the same encoding as `T`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shared<T>(Arc<T>);

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<C, T: Encode<C>> Encode<C> for Shared<T> {
    fn encode<W: encode::Write>(
        &self,
        encoder: &mut Encoder<W>,
        ctx: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        T::encode(self, encoder, ctx)
    }

    fn is_nil(&self) -> bool {
        T::is_nil(self)
    }
}

impl<'b, C, T: Decode<'b, C>> Decode<'b, C> for Shared<T> {
    fn decode(decoder: &mut Decoder<'b>, ctx: &mut C) -> Result<Self, decode::Error> {
        T::decode(decoder, ctx).map(Self::from)
    }

    fn nil() -> Option<Self> {
        T::nil().map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RequestContext;

    #[test]
    fn a_shared_value_has_the_encoding_of_the_value() {
        let context = RequestContext { region: Some("eu".to_owned()), ..RequestContext::default() };
        let bytes = minicbor::to_vec(&context).expect("encodes");
        let shared: Shared<RequestContext> = minicbor::decode(&bytes).expect("decodes");
        assert_eq!(*shared, context);
        assert_eq!(minicbor::to_vec(&shared).expect("encodes"), bytes);
    }
}
