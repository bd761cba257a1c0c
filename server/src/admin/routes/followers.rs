//! Namespace change feed and snapshots, for clients that mirror the namespace.

use std::io;
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream;
use om_api::{ListChanges, ReadSnapshot, Requester, SnapshotPage};
use serde::Deserialize;
use serde_json::json;

use super::failure::Failure;
use super::{Admin, Reply, Request};
use crate::admin::namespace;

/// Default number of changes per page.
const CHANGES: u32 = 1_000;
/// Maximum number of changes per page.
const MAX_CHANGES: u32 = 10_000;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ChangesQuery {
    /// Log index of the last change that the client has seen.
    after: u64,
    limit: Option<u32>,
}

/// Returns the changes after a log index, in order.
pub(super) async fn changes(
    State(admin): State<Arc<Admin>>,
    Query(ChangesQuery { after, limit }): Query<ChangesQuery>,
    request: Request,
) -> Reply {
    let by = admin.signer(&request).await?;
    let limit = limit.unwrap_or(CHANGES).min(MAX_CHANGES);
    let asked = ListChanges { by, after, limit };
    let page = admin.operations()?.om.list_changes(admin.context(&request), asked).await;
    let page = page.map_err(Failure::call)?;
    let changes: Vec<_> =
        page.changes.iter().map(|(index, change)| namespace::change(*index, change)).collect();
    Ok(Json(json!({"changes": changes, "last": page.last, "more": page.more})))
}

/// Streams the log index on the first line, and then each volume, bucket and key on a line of its
/// own. If the OM fails partway, the response ends without the final chunk, so that clients detect
/// the truncation.
pub(super) async fn snapshot(
    State(admin): State<Arc<Admin>>,
    request: Request,
) -> Result<Response, Failure> {
    let by = admin.signer(&request).await?;
    let first = page(&admin, &request, &by, None, 0).await?;
    let head = format!("{}\n", json!({"index": first.index}));
    let reading = Reading { admin, request, by, number: 0, page: Some(first) };
    let pages = stream::try_unfold((Some(head), reading), |(head, reading)| async move {
        match head {
            Some(head) => Ok(Some((Bytes::from(head), (None, reading)))),
            None => Ok::<_, io::Error>(
                reading.next().await?.map(|(lines, reading)| (lines, (None, reading))),
            ),
        }
    });
    let kind = [(header::CONTENT_TYPE, "application/x-ndjson")];
    Ok((kind, Body::from_stream(pages)).into_response())
}

/// Read cursor into a snapshot.
struct Reading {
    admin: Arc<Admin>,
    request: Request,
    by: Requester,
    number: u64,
    /// Page to send next. `None` after the last one.
    page: Option<SnapshotPage>,
}

impl Reading {
    async fn next(mut self) -> io::Result<Option<(Bytes, Self)>> {
        let Some(now) = self.page.take() else { return Ok(None) };
        let mut lines = Vec::new();
        for item in &now.items {
            serde_json::to_writer(&mut lines, &namespace::item(item))?;
            lines.push(b'\n');
        }
        if now.more {
            self.number += 1;
            let next =
                page(&self.admin, &self.request, &self.by, Some(now.snapshot), self.number).await;
            self.page = Some(next.map_err(|failure| {
                tracing::warn!(code = failure.code(), "cannot read the rest of a snapshot");
                io::Error::other("the OM did not return the rest of the snapshot")
            })?);
        }
        Ok(Some((Bytes::from(lines), self)))
    }
}

async fn page(
    admin: &Admin,
    request: &Request,
    by: &Requester,
    snapshot: Option<u64>,
    page: u64,
) -> Result<SnapshotPage, Failure> {
    let asked = ReadSnapshot { by: by.clone(), snapshot, page };
    let om = &admin.operations()?.om;
    om.read_snapshot(admin.context(request), asked).await.map_err(Failure::call)
}
