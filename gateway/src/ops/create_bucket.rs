//! `CreateBucket`.

use std::borrow::Cow;

use bucket_config::access::ObjectOwnership;
use gateway_core::payload::PayloadPlan;
use gateway_core::request::AddressStyle;
use gateway_core::xml::{CreateBucketConfiguration, MAX_SMALL_BODY};
use gateway_core::{S3Error, S3ErrorCode};
use http::StatusCode;
use om_api::{BucketLayout, CreateBucketRejected};
use rpc::CallError;
use types::BucketPath;

use super::head_bucket::owns_bucket;
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::rejections::{call_failed, no_versions};
use crate::reply::{self, Reply};

const OWNERSHIP: &str = "x-amz-object-ownership";

/// Header that sets the bucket layout. This is an extension to S3.
pub(super) const LAYOUT: &str = "x-trioxide-bucket-layout";

const LAYOUTS: [(&str, BucketLayout); 2] =
    [("file-system", BucketLayout::FileSystem), ("object-store", BucketLayout::ObjectStore)];

pub(super) fn layout_name(layout: BucketLayout) -> &'static str {
    match layout {
        BucketLayout::FileSystem => LAYOUTS[0].0,
        BucketLayout::ObjectStore => LAYOUTS[1].0,
    }
}

fn parse_layout(text: &str) -> Result<BucketLayout, S3Error> {
    let known = LAYOUTS.into_iter().find(|(name, _)| *name == text);
    known.map(|(_, layout)| layout).ok_or_else(|| {
        S3Error::invalid_argument("The value must be file-system or object-store", LAYOUT, text)
    })
}

fn wrong_ownership(text: &str) -> S3Error {
    S3Error::invalid_argument("Invalid x-amz-object-ownership header", OWNERSHIP, text)
}

pub(crate) struct CreateBucket {
    bucket: BucketPath,
    /// Name of the bucket as the client wrote it.
    address: String,
    /// The request's host. `None` for virtual-hosted-style requests.
    host: Option<String>,
    plan: PayloadPlan,
    object_lock: bool,
    ownership: Option<ObjectOwnership>,
    layout: Option<BucketLayout>,
}

impl Operation for CreateBucket {
    type Reply = String;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let object_lock = match request.header("x-amz-bucket-object-lock-enabled")?.as_deref() {
            None => false,
            Some(text) if text.eq_ignore_ascii_case("true") => true,
            Some(text) if text.eq_ignore_ascii_case("false") => false,
            Some(other) => {
                let why = "The value must be true or false";
                return Err(S3Error::invalid_argument(
                    why,
                    "x-amz-bucket-object-lock-enabled",
                    other,
                ));
            }
        };
        let ownership = request
            .header(OWNERSHIP)?
            .map(|text| ObjectOwnership::parse(&text).ok_or_else(|| wrong_ownership(&text)));
        let layout = request.header(LAYOUT)?.map(|text| parse_layout(&text)).transpose()?;
        let address = request.target.bucket.as_ref().map(ToString::to_string).unwrap_or_default();
        let (bucket, plan) = (request.bucket()?, request.bodyless_plan()?);
        let host = request
            .header("host")?
            .filter(|_| request.target.style == AddressStyle::Path)
            .map(Cow::into_owned);
        let ownership = ownership.transpose()?;
        Ok(Self { bucket, address, host, plan, object_lock, ownership, layout })
    }

    async fn run(self, cx: &mut OpContext) -> Result<String, S3Error> {
        self.refuse_upload(cx).await?;
        let body = cx.read_document(self.plan, MAX_SMALL_BODY).await?;
        let CreateBucketConfiguration { location_constraint: location, tags } =
            CreateBucketConfiguration::parse(&body)?;
        if let Some(location) = &location {
            cx.region().check_location(location)?;
        }
        let may_repeat = cx.region().allows_repeated_creation(location.as_deref());
        let request = om_api::CreateBucket {
            by: cx.by(),
            bucket: self.bucket.clone(),
            location,
            owner: None,
            object_lock: self.object_lock,
            ownership: self.ownership,
            tags,
            layout: self.layout,
        };
        match cx.om().create_bucket(cx.call(), request).await {
            Err(CallError::Rejected(CreateBucketRejected::OwnedByYou(_))) if !may_repeat => {
                Err(S3Error::new(S3ErrorCode::BucketAlreadyOwnedByYou)
                    .field("BucketName", self.bucket.name().as_str()))
            }
            // Re-creating a bucket that the requester already owns is a successful no-op, as in
            // S3's us-east-1 region.
            Ok(_) | Err(CallError::Rejected(CreateBucketRejected::OwnedByYou(_))) => {
                cx.shared.owners.forget(&self.bucket);
                Ok(self.address)
            }
            Err(CallError::Rejected(CreateBucketRejected::Denied(why))) => Err(cx.denied(why)),
            Err(CallError::Rejected(CreateBucketRejected::Exists)) => {
                Err(S3Error::new(S3ErrorCode::BucketAlreadyExists)
                    .field("BucketName", self.bucket.name().as_str()))
            }
            Err(CallError::Rejected(CreateBucketRejected::OwnedWithOtherSettings)) => {
                Err(S3Error::new(S3ErrorCode::BucketAlreadyOwnedByYou)
                    .field("BucketName", self.bucket.name().as_str()))
            }
            Err(CallError::Rejected(CreateBucketRejected::NoSuchVolume)) => {
                let why = "The specified bucket is not valid: the volume does not exist.";
                Err(S3Error::with_message(S3ErrorCode::InvalidBucketName, why)
                    .field("BucketName", self.bucket.to_string()))
            }
            Err(CallError::Rejected(CreateBucketRejected::AclWithoutAcls)) => {
                Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into())
            }
            Err(CallError::Rejected(CreateBucketRejected::FileSystem)) => Err(no_versions()),
            Err(CallError::Rejected(CreateBucketRejected::TooMany)) => {
                Err(S3ErrorCode::TooManyBuckets.into())
            }
            Err(failure) => Err(call_failed(&failure)),
        }
    }

    fn render(address: String) -> Reply {
        let mut reply = reply::empty(StatusCode::OK);
        reply::set(reply.headers_mut(), "location", format!("/{address}"));
        reply
    }
}

impl CreateBucket {
    /// Rejects an upload that the gateway mistook for a CreateBucket request. This happens if the
    /// client sends a virtual-hosted-style request to a domain that is not configured: the gateway
    /// then treats the request as path-style, and the key as the name of a new bucket.
    async fn refuse_upload(&self, cx: &OpContext) -> Result<(), S3Error> {
        let named = self
            .host
            .as_deref()
            .and_then(|host| cx.shared.addressing.bucket_before_unknown_domain(host));
        let Some((name, error)) = named else { return Ok(()) };
        let in_host = BucketPath::new(self.bucket.volume().clone(), name);
        let is_upload = owns_bucket(cx, &in_host).await && !owns_bucket(cx, &self.bucket).await;
        if is_upload { Err(error) } else { Ok(()) }
    }
}
