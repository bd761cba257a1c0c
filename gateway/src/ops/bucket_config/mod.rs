//! Bucket configurations. The same get, put and delete operations serve all kinds of configuration.
//! A kind with special behavior has its own file.
//!
//! A PUT request reads and validates the whole document, then replaces the stored one. The
//! `xml::configs` module of `gateway-core` defines the XML formats and the response for an unset
//! configuration.

mod acceleration;
mod kinds;
mod lifecycle;
mod logging;
mod notification;
mod policy;
mod resource_tags;
mod unset;
mod website;

use std::marker::PhantomData;

use bucket_config::{BucketDocument, ConfigKind};
use gateway_core::payload::PayloadPlan;
use gateway_core::xml::MAX_SMALL_BODY;
use gateway_core::xml::configs::{ConfigXml, parse_config, show_config};
use gateway_core::{S3Error, S3ErrorCode};
use http::StatusCode;
use om_api::{
    BucketConfig, ConfigChange, GetBucketConfig, InvalidLogTarget, SetBucketConfig,
    SetBucketConfigRejected,
};
use rpc::CallError;
use types::BucketPath;

use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::rejections::call_failed;
use crate::reply::{self, Reply};

pub(super) use acceleration::PutAcceleration;
pub(super) use lifecycle::{GetLifecycle, PutLifecycle};
pub(super) use logging::{GetLogging, PutLogging};
pub(super) use notification::PutNotification;
pub(super) use policy::{DeletePolicy, GetPolicy, GetPolicyStatus, PutPolicy};
pub(super) use resource_tags::{ListTagsForResource, TagResource, UntagResource};
pub(super) use unset::{
    GetAnalytics, GetAttributeAccess, GetIntelligentTiering, GetInventory, GetMetadata, GetMetrics,
    GetReplication, ListAnalytics, ListIntelligentTiering, ListInventory, ListMetrics,
};
pub(super) use website::PutWebsite;

/// Kind of configuration that is stored exactly as the client sent it.
pub(super) trait PlainConfig: ConfigXml + Send + Sync + 'static {
    const INTEGRITY: Integrity = Integrity::Optional;
    const PUT_STATUS: StatusCode = StatusCode::OK;
}

/// Whether a body needs a checksum in addition to the signature. S3 rejects some documents without
/// one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Integrity {
    Required,
    Optional,
}

pub(super) struct GetConfig<D> {
    bucket: BucketPath,
    kind: PhantomData<D>,
}

impl<D: ConfigXml + Send + 'static> Operation for GetConfig<D> {
    type Reply = String;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()?, kind: PhantomData })
    }

    async fn run(self, cx: &mut OpContext) -> Result<String, S3Error> {
        let document: Option<D> = get(cx, &self.bucket).await?;
        show_config(document.as_ref())
    }

    fn render(document: String) -> Reply {
        reply::xml(StatusCode::OK, document)
    }
}

pub(super) struct PutConfig<D> {
    bucket: BucketPath,
    plan: PayloadPlan,
    kind: PhantomData<D>,
}

impl<D: PlainConfig> Operation for PutConfig<D> {
    type Reply = StatusCode;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self {
            bucket: request.bucket()?,
            plan: plan(request, D::INTEGRITY)?,
            kind: PhantomData,
        })
    }

    async fn run(self, cx: &mut OpContext) -> Result<StatusCode, S3Error> {
        let body = cx.read_document(self.plan, MAX_SMALL_BODY).await?;
        put::<D>(cx, self.bucket, parse_config(&body)?).await?;
        Ok(D::PUT_STATUS)
    }

    fn render(status: StatusCode) -> Reply {
        reply::empty(status)
    }
}

pub(super) struct DeleteConfig<D> {
    bucket: BucketPath,
    kind: PhantomData<D>,
}

impl<D: ConfigXml + Send + 'static> Operation for DeleteConfig<D> {
    type Reply = ();

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()?, kind: PhantomData })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(), S3Error> {
        set(cx, self.bucket, ConfigChange::Delete(D::KIND)).await
    }

    fn render((): ()) -> Reply {
        reply::empty(StatusCode::NO_CONTENT)
    }
}

fn plan(request: &S3Request, integrity: Integrity) -> Result<PayloadPlan, S3Error> {
    let plan = request.plan()?;
    if integrity == Integrity::Required && !plan.has_integrity() {
        return Err(S3Error::invalid_request(
            "Missing required header for this request: Content-MD5 OR x-amz-checksum-*",
        ));
    }
    Ok(plan)
}

async fn get<D: ConfigXml>(cx: &OpContext, bucket: &BucketPath) -> Result<Option<D>, S3Error> {
    Ok(get_document(cx, bucket, D::KIND).await?.and_then(D::from_document))
}

async fn get_document(
    cx: &OpContext,
    bucket: &BucketPath,
    kind: ConfigKind,
) -> Result<Option<BucketDocument>, S3Error> {
    Ok(ask(cx, bucket, kind).await?.document)
}

async fn ask(
    cx: &OpContext,
    bucket: &BucketPath,
    kind: ConfigKind,
) -> Result<BucketConfig, S3Error> {
    let request = GetBucketConfig { by: cx.by(), bucket: bucket.clone(), kind };
    match cx.om().get_bucket_config(cx.call(), request).await {
        Ok(config) => Ok(config),
        Err(CallError::Rejected(why)) => Err(cx.refused(why, bucket)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

/// Stores the document. `None` stands for a document without settings, and deletes the
/// configuration.
async fn put<D: ConfigXml>(
    cx: &OpContext,
    bucket: BucketPath,
    document: Option<D>,
) -> Result<(), S3Error> {
    let change = match document {
        Some(document) => ConfigChange::Put(Box::new(document.into())),
        None => ConfigChange::Delete(D::KIND),
    };
    set(cx, bucket, change).await
}

async fn set(cx: &OpContext, bucket: BucketPath, change: ConfigChange) -> Result<(), S3Error> {
    type Rejected = SetBucketConfigRejected;
    let request = SetBucketConfig { by: cx.by(), bucket: bucket.clone(), change };
    match cx.om().set_bucket_config(cx.call(), request).await {
        Ok(()) => Ok(()),
        Err(CallError::Rejected(Rejected::Bucket(why))) => Err(cx.refused(why, &bucket)),
        Err(CallError::Rejected(Rejected::Invalid(why))) => Err(why.into()),
        Err(CallError::Rejected(Rejected::NoSuchStorageClass(class))) => {
            let error = S3Error::new(S3ErrorCode::InvalidStorageClass);
            Err(error.field("StorageClassRequested", class))
        }
        Err(CallError::Rejected(Rejected::AclIsNotPrivate)) => {
            Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into())
        }
        Err(CallError::Rejected(Rejected::NoSuchLogTarget)) => {
            Err(S3ErrorCode::InvalidTargetBucketForLogging.into())
        }
        Err(CallError::Rejected(Rejected::NoSuchDestination(arn))) => {
            Err(notification::unknown_destination(&arn))
        }
        Err(CallError::Rejected(Rejected::InvalidLogTarget(why))) => Err(invalid_log_target(why)),
        Err(failure) => Err(call_failed(&failure)),
    }
}

fn invalid_log_target(why: InvalidLogTarget) -> S3Error {
    let text = match why {
        InvalidLogTarget::Itself => "A bucket cannot be the target of its own access log",
        InvalidLogTarget::HasLog => {
            "The target bucket for logging must not have access logging enabled"
        }
        InvalidLogTarget::IsEncrypted => {
            "The target bucket for logging is encrypted with SSE-KMS by default; use SSE-S3"
        }
        InvalidLogTarget::RequesterPays => {
            "The target bucket for logging is a Requester Pays bucket"
        }
    };
    S3Error::with_message(S3ErrorCode::InvalidArgument, text)
}
