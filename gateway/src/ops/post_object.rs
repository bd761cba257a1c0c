//! `PostObject`: an upload from a browser form.
//!
//! The fields come before the file. They are checked against the form's signed policy, and
//! converted to a `PutObject` whose body is the file. An upload from a form therefore has the same
//! features and limits as a PUT.

use std::sync::Arc;

use gateway_core::auth::PayloadMode;
use gateway_core::dispatch::S3Operation;
use gateway_core::encryption::check_headers;
use gateway_core::form::{
    Form, FormDecoder, FormFile, FormTarget, MAX_IN_FRONT, Policy, SuccessAction,
};
use gateway_core::metadata::reject_unsupported_headers;
use gateway_core::xml::post_response;
use gateway_core::{RequestHead, S3Error, S3ErrorCode};
use http::StatusCode;
use types::{BucketName, ETag, ObjectKey, VolumeName};

use super::put_object::{PutObject, Stored};
use crate::context::OpContext;
use crate::operation::{Operation, S3Request};
use crate::reply::{self, Reply, ReplyBody};
use crate::request_context;

pub(crate) struct PostObject {
    decoder: FormDecoder,
    head: RequestHead,
}

pub(crate) struct Uploaded {
    stored: Stored,
    bucket: BucketName,
    key: ObjectKey,
    location: String,
    action: SuccessAction,
}

impl Operation for PostObject {
    type Reply = Uploaded;

    fn parse(request: &S3Request) -> Result<Self, S3Error> {
        let decoder = FormDecoder::new(request)?;
        if !request.is_anonymous {
            // A form is authenticated by its signed policy. A signature in the headers or query
            // string would not cover the form's fields.
            return Err(S3Error::invalid_argument(
                "Only one auth mechanism allowed; a form is authenticated by its signed policy",
                "Authorization",
                "[Authorization]",
            ));
        }
        refuse_meaning_outside(request)?;
        Ok(Self { decoder, head: request.head.clone() })
    }

    async fn run(self, cx: &mut OpContext) -> Result<Uploaded, S3Error> {
        let Self { decoder, mut head } = self;
        let shared = Arc::clone(&cx.shared);
        let (form, mut file) = shared.read_unsigned(read_form(decoder, cx)).await?;
        let key = form.key()?;
        cx.key = Some(key.clone());
        let around = cx.authentication.by.context().cloned().unwrap_or_default();
        let authenticated =
            shared.authenticator.authenticate_form(&form, around.source, cx.ids.next()).await;
        let authentication = match authenticated {
            Ok(authentication) => authentication,
            Err(error) => {
                let claimed_key = shared.authenticator.claimed_key_of_form(&form);
                let (client, id) = (around.source, cx.ids.next());
                let attribute = |home: Option<VolumeName>| {
                    cx.authentication.home = home.clone();
                    cx.bucket = RequestHead { home, ..head }.bucket().ok();
                };
                let refused =
                    shared.authenticator.refuse(error, claimed_key, client, id, attribute);
                return Err(refused.await);
            }
        };
        // The bucket's volume is known only after authentication.
        head.home = authentication.home.clone();
        let bucket = head.bucket()?;
        cx.bucket = Some(bucket.clone());
        cx.authentication = authentication;
        if let Some(policy) = form.get("policy") {
            let posted = FormTarget { bucket: &bucket, home: head.home() };
            file.allow(Policy::parse(policy)?.check(&form, &posted, cx.shared.clock.now())?);
        }
        let put_head = form.to_put(&head)?;
        let mut context =
            request_context::from_form(&form, &put_head, around, cx.shared.clock.now())?;
        context.is_logged = cx.shared.access_logs.logs(&bucket);
        cx.authentication.by = cx.authentication.by.clone().with_context(context);
        let put = S3Request {
            head: put_head,
            payload: PayloadMode::Unsigned,
            is_anonymous: cx.authentication.is_anonymous(),
        };
        reject_unsupported_headers(&put)?;
        check_headers(S3Operation::PutObject, &put)?;
        cx.check_key_transport(&put)?;
        let put = PutObject::parse(&put)?;
        cx.body.enter(file);
        let stored = put.run(cx).await?;
        let (location, action) =
            (location(cx.scheme(), &head, &key), SuccessAction::from_form(&form));
        Ok(Uploaded { location, action, stored, bucket: bucket.into_name(), key })
    }

    fn render(posted: Uploaded) -> Reply {
        let Uploaded { stored, bucket, key, location, action } = posted;
        let etag = stored.committed.etag;
        let mut reply = PutObject::render(stored);
        let page = match action {
            SuccessAction::Redirect(target) => {
                *reply.status_mut() = StatusCode::SEE_OTHER;
                SuccessAction::location(&target, &bucket, &key, etag)
            }
            SuccessAction::Status(status) => {
                if status == StatusCode::CREATED {
                    reply = with_document(reply, &location, &bucket, &key, etag);
                }
                *reply.status_mut() = status;
                location
            }
        };
        reply::set(reply.headers_mut(), "location", page);
        reply
    }
}

async fn read_form(
    mut decoder: FormDecoder,
    cx: &mut OpContext,
) -> Result<(Form, FormFile), S3Error> {
    let _reservation = cx.reserve_for_document(MAX_IN_FRONT).await?;
    loop {
        decoder = match decoder.form()? {
            Ok(found) => return Ok(found),
            Err(decoder) => decoder,
        };
        match cx.body.next().await? {
            Some(bytes) => decoder.push(&bytes),
            None => return Err(S3ErrorCode::MalformedPOSTRequest.into()),
        }
    }
}

/// Rejects HTTP headers that would affect the upload, because the signed policy does not cover
/// them.
fn refuse_meaning_outside(head: &RequestHead) -> Result<(), S3Error> {
    const HARMLESS: &[&str] =
        &["x-amz-content-sha256", "x-amz-date", "x-amz-expected-bucket-owner", "x-amz-user-agent"];
    let mut names = head.headers.keys().map(|name| name.as_str());
    match names.find(|name| name.starts_with("x-amz-") && !HARMLESS.contains(name)) {
        Some(name) => Err(S3Error::not_implemented(&format!("The {name} header in a form upload"))),
        None => Ok(()),
    }
}

/// Returns the URL of the object.
fn location(scheme: &str, head: &RequestHead, key: &ObjectKey) -> String {
    let host = head.headers.get("host").and_then(|host| host.to_str().ok()).unwrap_or_default();
    let key = gateway_core::encoding::percent_encode(
        key.as_str().as_bytes(),
        gateway_core::encoding::Slash::Kept,
    );
    format!("{scheme}://{host}{}/{key}", head.target.raw_path().trim_end_matches('/'))
}

fn with_document(
    reply: Reply,
    location: &str,
    bucket: &BucketName,
    key: &ObjectKey,
    etag: ETag,
) -> Reply {
    let document = post_response(location, bucket.as_str(), key.as_str(), &etag);
    let mut reply = reply.map(|_| ReplyBody::Whole(document.into()));
    reply::set(reply.headers_mut(), "content-type", "application/xml");
    reply
}
