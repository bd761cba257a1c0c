//! Serves a bucket as a website, as configured by its owner. Visitors have the permissions of
//! anonymous requesters.

use bucket_config::website::{Redirection, Site};
use bucket_config::{ConfigKind, WebsiteConfiguration};
use gateway_core::{RequestHead, S3Error, S3ErrorCode, website};
use http::{HeaderMap, Method, StatusCode, header};
use om_api::{GetServingSettings, ObjectInfo, ServingSettingsRejected, SystemHeader};
use rpc::CallError;
use types::{BucketPath, ObjectKey};

use super::encryption::{check_key, located};
use super::object_reading::{Blocks, Reading};
use crate::context::OpContext;
use crate::data::read_object;
use crate::error_response::Refused;
use crate::operation::S3Request;
use crate::rejections::{call_failed, no_such_bucket};
use crate::reply::{self, Reply, ReplyBody};

pub(crate) async fn serve(request: &S3Request, cx: &OpContext) -> Result<Reply, Refused> {
    if !matches!(request.head.method, Method::GET | Method::HEAD) {
        return Err(website::method_not_allowed(&request.head.method).into());
    }
    let bucket = request.bucket()?;
    let website = configuration(cx, &bucket).await?;
    let key = request.head.target.key.as_ref().map_or("", |key| key.as_str());
    if let Some(to) = website.redirection(key) {
        return Ok(redirect(request, cx, &to));
    }
    match &website {
        WebsiteConfiguration::Site(site) => page(request, cx, &website, site, key).await,
        // Unreachable: the function returns early for a configuration that redirects every request.
        WebsiteConfiguration::RedirectAll(_) => {
            Err(S3Error::new(S3ErrorCode::InternalError).into())
        }
    }
}

async fn page(
    request: &S3Request,
    cx: &OpContext,
    website: &WebsiteConfiguration,
    site: &Site,
    key: &str,
) -> Result<Reply, Refused> {
    let error = match read(cx, &request.head, &site.document(key), Followed::Yes).await {
        Ok(reply) => return Ok(reply),
        Err(error) if error.status() == StatusCode::NOT_MODIFIED => return Err(error.into()),
        Err(error) => error,
    };
    if !error.status().is_client_error() {
        return Err(error.into());
    }
    if is_folder(request, cx, site, key, &error).await {
        return Ok(moved(StatusCode::FOUND, &website::folder_location(key)));
    }
    if let Some(to) = website.redirection_of_error(key, error.status().as_u16()) {
        return Ok(redirect(request, cx, &to));
    }
    let Some(own) = &site.error_key else { return Err(error.into()) };
    // Ignore the request headers, because the client may have asked for a range of the missing
    // object. The error page is always sent whole, and it never redirects.
    let head = RequestHead { headers: HeaderMap::new(), ..request.head.clone() };
    match read(cx, &head, own, Followed::No).await {
        Ok(mut reply) => {
            *reply.status_mut() = error.status();
            Ok(reply)
        }
        Err(own_page) => Err(Refused { error, own_page: Some(own_page) }),
    }
}

async fn configuration(
    cx: &OpContext,
    bucket: &BucketPath,
) -> Result<WebsiteConfiguration, S3Error> {
    let request = GetServingSettings { bucket: bucket.clone(), kinds: vec![ConfigKind::Website] };
    match cx.om().serving_settings(cx.call(), request).await {
        Ok(conduct) => conduct.document().ok_or_else(|| {
            S3Error::new(S3ErrorCode::NoSuchWebsiteConfiguration)
                .field("BucketName", bucket.name().as_str())
        }),
        Err(CallError::Rejected(ServingSettingsRejected::NoSuchBucket)) => {
            Err(no_such_bucket(bucket))
        }
        Err(failure) => Err(call_failed(&failure)),
    }
}

/// Returns whether the missing key is a folder with an index page that the visitor may read. In
/// that case, the visitor only omitted the trailing slash.
///
/// Visitors who may not list the bucket get `AccessDenied` for every missing key, so this error is
/// treated like `NoSuchKey`. This reveals nothing, because the function returns `true` only if the
/// visitor may read the index page.
async fn is_folder(
    request: &S3Request,
    cx: &OpContext,
    site: &Site,
    key: &str,
    error: &S3Error,
) -> bool {
    let may_be = matches!(error.code(), S3ErrorCode::NoSuchKey | S3ErrorCode::AccessDenied);
    if !may_be || key.is_empty() || key.ends_with('/') {
        return false;
    }
    let head =
        RequestHead { method: Method::HEAD, headers: HeaderMap::new(), ..request.head.clone() };
    read(cx, &head, &site.document(&format!("{key}/")), Followed::Yes).await.is_ok()
}

/// Whether to return an object's website redirect instead of its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Followed {
    Yes,
    No,
}

/// Returns the response for an object: its bytes, or its redirect.
async fn read(
    cx: &OpContext,
    head: &RequestHead,
    key: &str,
    followed: Followed,
) -> Result<Reply, S3Error> {
    let mut head = head.clone();
    let is_head = head.method == Method::HEAD;
    head.target.key = Some(
        ObjectKey::parse(key)
            .map_err(|_| S3Error::new(S3ErrorCode::NoSuchKey).field("Key", key))?,
    );
    let request = S3Request { head, payload: cx.authentication.payload, is_anonymous: true };
    let reading = Reading::parse(&request)?;
    let source = reading.source.clone();
    let blocks = if is_head { Blocks::NotNeeded } else { Blocks::Needed };
    let found = reading.ask(cx, blocks).await?;
    // A redirect does not contain the object's bytes, so the range and the conditions do not
    // matter.
    if let Some(target) = redirection_of(&found.info).filter(|_| followed == Followed::Yes) {
        check_key(found.info.encryption.as_ref(), reading.customer.as_ref())?;
        return Ok(moved(StatusCode::MOVED_PERMANENTLY, target));
    }
    let mut found = reading.check_object(cx, blocks, found).await?;
    if is_head {
        return Ok(found.into_reply(ReplyBody::empty()));
    }
    let located = located(&mut found.read, found.customer.as_ref())?;
    let body = read_object(cx, source, located, found.range).await?;
    Ok(found.into_reply(body))
}

fn redirection_of(info: &ObjectInfo) -> Option<&str> {
    let headers = &info.attributes.headers;
    headers
        .iter()
        .find(|(name, _)| *name == SystemHeader::WebsiteRedirectLocation)
        .map(|(_, target)| target.as_str())
}

fn redirect(request: &S3Request, cx: &OpContext, to: &Redirection) -> Reply {
    let host = request
        .head
        .headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let status = StatusCode::from_u16(to.status).unwrap_or(StatusCode::MOVED_PERMANENTLY);
    moved(status, &website::location(to, cx.scheme(), host))
}

fn moved(status: StatusCode, location: &str) -> Reply {
    let mut reply = reply::empty(status);
    reply::set(reply.headers_mut(), "location", location);
    reply
}
