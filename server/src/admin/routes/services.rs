//! Lists the cluster's live processes.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;

use super::failure::Failure;
use super::{Admin, Reply, Request};
use crate::admin::view;

pub(super) async fn services(State(admin): State<Arc<Admin>>, request: Request) -> Reply {
    let operations = admin.administrator(&request).await?;
    let services = operations.om.list_services(admin.context(&request), ()).await;
    Ok(Json(services.map_err(Failure::call)?.iter().map(view::service).collect()))
}
