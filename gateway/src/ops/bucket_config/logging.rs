//! `PutBucketLogging`, and `GetBucketLogging`, whose response also reports when logging was
//! configured.

use bucket_config::{ConfigKind, Document, LoggingConfiguration};
use gateway_core::S3Error;
use gateway_core::dates::format_http_date;
use gateway_core::payload::PayloadPlan;
use gateway_core::xml::MAX_SMALL_BODY;
use gateway_core::xml::configs::{LogGrantee, log_grantees, parse_config, show_config};
use http::StatusCode;
use tracing::debug;
use types::{BucketPath, Timestamp};

use super::{Integrity, ask, plan, put};
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::reply::{self, Reply};

pub(crate) struct GetLogging {
    bucket: BucketPath,
}

impl Operation for GetLogging {
    type Reply = (String, Option<Timestamp>);

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<Self::Reply, S3Error> {
        let config = ask(cx, &self.bucket, ConfigKind::Logging).await?;
        let logging = config.document.and_then(LoggingConfiguration::from_document);
        Ok((show_config(logging.as_ref())?, config.changed))
    }

    fn render((document, changed): Self::Reply) -> Reply {
        let mut reply = reply::xml(StatusCode::OK, document);
        if let Some(changed) = changed {
            reply::set(reply.headers_mut(), "last-modified", format_http_date(changed));
        }
        reply
    }
}

pub(crate) struct PutLogging {
    bucket: BucketPath,
    plan: PayloadPlan,
}

impl Operation for PutLogging {
    type Reply = ();

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        Ok(Self { bucket: request.bucket()?, plan: plan(request, Integrity::Optional)? })
    }

    async fn run(self, cx: &mut OpContext) -> Result<(), S3Error> {
        let body = cx.read_document(self.plan, MAX_SMALL_BODY).await?;
        let logging: Option<LoggingConfiguration> = parse_config(&body)?;
        // The target bucket's owner and the log delivery service already have access to log
        // objects, so grants to them are harmless. Grants to anyone else are not supported.
        let needs_none = |grantee: &LogGrantee| match grantee {
            LogGrantee::User(id) => cx.user().is_some_and(|user| user.id.0 == *id),
            LogGrantee::LogDelivery => true,
            LogGrantee::Other => false,
        };
        if !log_grantees(&body)?.iter().all(needs_none) {
            return Err(S3Error::not_implemented(
                "TargetGrants to grantees other than the owner and the LogDelivery group",
            ));
        }
        put(cx, self.bucket, logging).await?;
        // Apply the change on this gateway at once. Other gateways apply it at their next refresh.
        // The configuration is already stored, so the request succeeds even if this refresh fails.
        if let Err(error) = cx.shared.access_logs.refresh(&cx.shared, &cx.ids).await {
            debug!(%error, "cannot update the list of buckets with access logs, will retry");
        }
        Ok(())
    }

    fn render((): ()) -> Reply {
        reply::empty(StatusCode::OK)
    }
}
