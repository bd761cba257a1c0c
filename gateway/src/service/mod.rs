//! The router's inner services: S3, IAM and websites.

pub(crate) mod iam;
mod misaddressed;
mod requester_pays;
mod s3;
pub(crate) mod website;

pub(crate) use s3::S3Service;
