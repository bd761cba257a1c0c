//! Request payment and transfer acceleration settings. Trioxide stores them, but neither bills
//! requests nor accelerates transfers.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketRequestPayment.html>
//! - <https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAccelerateConfiguration.html>

use minicbor::{Decode, Encode};

use crate::Invalid;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct RequestPayment {
    #[n(0)]
    pub payer: Payer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Payer {
    #[n(0)]
    BucketOwner,
    #[n(1)]
    Requester,
}

impl Payer {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BucketOwner => "BucketOwner",
            Self::Requester => "Requester",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::BucketOwner, Self::Requester].into_iter().find(|payer| payer.as_str() == text)
    }
}

impl RequestPayment {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// The transfer acceleration setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Acceleration {
    #[n(0)]
    pub is_enabled: bool,
}

impl Acceleration {
    pub(crate) fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}
