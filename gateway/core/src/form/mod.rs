//! HTML form uploads: `multipart/form-data` with a signed policy and a file
//! (<https://docs.aws.amazon.com/AmazonS3/latest/API/RESTObjectPOST.html>).
//!
//! There are four steps. [`FormDecoder`] reads the fields before the file into a [`Form`], up to a
//! maximum size, and then returns the file's data as it arrives. [`FormSignature`] checks who
//! signed the policy, and [`Policy`] checks the fields and the size of the file. Finally,
//! [`Form::to_put`] converts the form to the head of a `PutObject` request, so that both kinds of
//! uploads behave the same.

mod decoder;
mod disposition;
mod fields;
mod json;
mod policy;
mod signature;
mod success;

pub use decoder::{FormDecoder, FormFile, MAX_IN_FRONT};
pub use fields::Form;
pub use policy::{FormTarget, LengthRange, Policy};
pub use signature::{FormSignature, PolicyV2, PolicyV4};
pub use success::SuccessAction;

use crate::error::{S3Error, S3ErrorCode};

/// Returns the error for a missing field.
fn missing_field(name: &'static str) -> S3Error {
    let why = format!(
        "Bucket POST must contain a field named '{name}'.  If it is specified, please check the \
         order of the fields."
    );
    S3Error::invalid_argument(why, name, "")
}

fn malformed(why: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::MalformedPOSTRequest, why)
}

#[cfg(test)]
mod tests;
