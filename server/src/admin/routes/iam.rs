//! IAM on the admin listener. AWS clients use the AWS protocol. `trioxide admin` sends the
//! parameters in the query and receives JSON.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::{ConnectInfo, Query, State};
use axum::http::Request as HttpRequest;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use gateway::{Client, IamIds, MAX_IAM_BYTES, Peer, is_iam_call};
use http_body_util::{BodyExt, Collected, Limited};
use om_api::{Explain, IamCall, IamRejected, IamService, Requester};
use rpc::CallError;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use types::{IamValue, RequestId};

use super::failure::Failure;
use super::listener::Trace;
use super::{Admin, LIMITS, Reply, Request};

/// Handles an IAM request in the AWS Query protocol.
pub(super) async fn wire(
    State(admin): State<Arc<Admin>>,
    ConnectInfo(from): ConnectInfo<Peer>,
    request: HttpRequest<Body>,
) -> Response {
    let (head, body) = request.into_parts();
    if !is_iam_call(&head.method, head.uri.path(), &head.headers) {
        return Failure::not_here().into_response();
    }
    let Ok(operations) = admin.operations() else { return Failure::not_here().into_response() };
    let body = match read(body, LIMITS.header_timeout).await {
        Ok(body) => body,
        Err(failure) => return failure.into_response(),
    };
    let ids = IamIds {
        request: Trace::from_request(&head)
            .map_or_else(|| RequestId::from_u128(admin.entropy.u128()), Trace::id),
        first_call: admin.context(&head).request_id,
        second_call: admin.context(&head).request_id,
    };
    let (answer, record) = operations.iam.answer(&head, &body, ids, Client::direct(from)).await;
    let mut answer = answer.map(Body::from);
    answer.extensions_mut().insert(Arc::new(record));
    answer
}

/// Reads the request body. The sender is not authenticated yet, so the short header timeout
/// applies.
async fn read(body: Body, within: Duration) -> Result<Bytes, Failure> {
    let whole = Limited::new(body, MAX_IAM_BYTES).collect();
    let whole = tokio::time::timeout(within, whole).await.map_err(|_| Failure::too_slow())?;
    whole.map(Collected::to_bytes).map_err(|_| Failure::too_large())
}

/// Handles a call from `trioxide admin`: `?Action=…`, signed like any other admin request.
pub(super) async fn asked(
    State(admin): State<Arc<Admin>>,
    Query(mut parameters): Query<Vec<(String, String)>>,
    request: Request,
) -> Reply {
    Failure::unless_post(&request)?;
    let by = admin.signer(&request).await?;
    let at = parameters.iter().position(|(name, _)| name == "Action");
    let action = at.map(|at| parameters.swap_remove(at).1).ok_or_else(Failure::method)?;
    let mut result = ask(&admin, &request, &by, IamService::Iam, &action, &parameters).await?;
    // Collect all pages, because `trioxide admin` does not paginate.
    while let Some(marker) = next_page(&result) {
        parameters.retain(|(name, _)| name != "Marker");
        parameters.push(("Marker".to_owned(), marker));
        let more = ask(&admin, &request, &by, IamService::Iam, &action, &parameters).await?;
        append(&mut result, more);
    }
    Ok(Json(json!({ "action": action, "result": show(&result) })))
}

pub(super) async fn ask(
    admin: &Admin,
    request: &Request,
    by: &Requester,
    service: IamService,
    action: &str,
    parameters: &[(String, String)],
) -> Result<IamValue, Failure> {
    let call = IamCall {
        by: by.clone(),
        service,
        action: action.to_owned(),
        parameters: parameters.to_vec(),
    };
    admin.operations()?.om.iam(admin.context(request), call).await.map_err(|error| match error {
        CallError::Rejected(IamRejected::Denied(denied)) => {
            Failure::call(CallError::Rejected(denied))
        }
        CallError::Rejected(IamRejected::Error(error)) => Failure::iam(&error),
        CallError::NotApplied(why) => Failure::call(CallError::<om_api::Denied>::NotApplied(why)),
        CallError::Unknown(why) => Failure::call(CallError::<om_api::Denied>::Unknown(why)),
    })
}

fn next_page(answer: &IamValue) -> Option<String> {
    let is_truncated = answer.get("IsTruncated").and_then(IamValue::as_text) == Some("true");
    answer.get("Marker").and_then(IamValue::as_text).filter(|_| is_truncated).map(str::to_owned)
}

fn append(answer: &mut IamValue, more: IamValue) {
    let (IamValue::Fields(fields), IamValue::Fields(later)) = (answer, more) else { return };
    for (name, value) in later {
        let known = fields.iter_mut().find(|(known, _)| *known == name).map(|(_, value)| value);
        match (known, value) {
            (Some(IamValue::List(values)), IamValue::List(more)) => values.extend(more),
            (Some(known), value) => *known = value,
            (None, value) => fields.push((name, value)),
        }
    }
    if let Some(at) = fields.iter().position(|(name, _)| name == "Marker")
        && fields
            .iter()
            .any(|(name, value)| name == "IsTruncated" && value.as_text() == Some("false"))
    {
        fields.remove(at);
    }
}

pub(super) fn show(value: &IamValue) -> Value {
    match value {
        IamValue::Text(text) | IamValue::Secret(text) => Value::String(text.clone()),
        IamValue::Fields(fields) => {
            fields.iter().map(|(name, value)| (name.clone(), show(value))).collect()
        }
        IamValue::List(values) => values.iter().map(show).collect(),
        IamValue::Map(entries) => {
            let entry = |entry: &IamValue| {
                Some((entry.get("key")?.as_text()?.to_owned(), show(entry.get("value")?)))
            };
            Value::Object(entries.iter().filter_map(entry).collect::<Map<_, _>>())
        }
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct ExplainQuery {
    id: String,
}

/// Explains why a request was refused.
pub(super) async fn explain(
    State(admin): State<Arc<Admin>>,
    Query(ExplainQuery { id }): Query<ExplainQuery>,
    request: Request,
) -> Reply {
    let by = admin.signer(&request).await?;
    let asked: RequestId = id.parse().map_err(|_| Failure::no_such_request())?;
    let operations = admin.operations()?;
    let known = operations
        .om
        .explain(admin.context(&request), Explain { by, request: asked })
        .await
        .map_err(Failure::call)?;
    // A request with an invalid signature never reaches the OM, so only the gateway can explain it.
    let known = known.or_else(|| operations.authenticator.explain(asked));
    let found = known.ok_or_else(Failure::no_such_request)?;
    Ok(Json(json!({
        "id": id,
        "time": gateway_core::dates::format_iso8601(found.at),
        "caller": found.caller,
        "bucket": found.bucket,
        "why": found.why,
    })))
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use futures_util::stream;

    use super::*;

    #[tokio::test]
    async fn a_body_that_does_not_arrive_times_out() {
        let within = Duration::from_millis(10);
        let stalled = Body::from_stream(stream::pending::<Result<Bytes, std::io::Error>>());
        let refused = read(stalled, within).await.expect_err("nothing came").into_response();
        assert_eq!(refused.status(), StatusCode::REQUEST_TIMEOUT);
        assert_eq!(
            read(Body::from("Action=ListUsers"), within).await.ok().as_deref(),
            Some(&b"Action=ListUsers"[..])
        );
    }
}
