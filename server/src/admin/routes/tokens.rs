//! Delegation tokens: `POST` creates one, `PUT` renews, `DELETE` cancels, `GET` lists.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use om_api::IamService;
use serde::Deserialize;

use super::failure::Failure;
use super::{Admin, Reply, Request, iam};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct TokenRequest {
    /// Access key of the token to renew or cancel.
    id: Option<String>,
    renewer: Option<String>,
    /// Maximum lifetime of the token in seconds, including renewals.
    max_lifetime: Option<String>,
    /// Account to operate on, by default the caller's own. Only administrators can specify a
    /// different account.
    account: Option<String>,
}

pub(super) async fn tokens(
    State(admin): State<Arc<Admin>>,
    Query(asked): Query<TokenRequest>,
    request: Request,
) -> Reply {
    let TokenRequest { id, renewer, max_lifetime, account } = asked;
    let is_named = id.is_some();
    let is_described = renewer.is_some() || max_lifetime.is_some();
    let (action, fits) = match request.method.as_str() {
        "POST" => ("GetDelegationToken", !is_named),
        "PUT" => ("RenewDelegationToken", is_named && !is_described && account.is_none()),
        "DELETE" => ("CancelDelegationToken", is_named && !is_described && account.is_none()),
        "GET" => ("ListDelegationTokens", !is_named && !is_described),
        _ => return Err(Failure::method()),
    };
    let by = admin.signer(&request).await?;
    if !fits {
        return Err(Failure::argument("invalid query parameters for this HTTP method"));
    }
    let fields = [
        ("AccessKeyId", id),
        ("Renewer", renewer),
        ("MaxLifetime", max_lifetime),
        ("AccountId", account),
    ];
    let parameters: Vec<_> =
        fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
    let answer =
        iam::ask(&admin, &request, &by, IamService::Delegation, action, &parameters).await?;
    Ok(Json(iam::show(&answer)))
}
