//! Multipart upload of one large object, with several parts in flight, as the AWS CLI sends it.

use std::sync::{Arc, LazyLock};

use futures_util::future::try_join_all;
use http::Method;
use http::header::ETAG;

use crate::client::{Ask, Client, Payload, element, encoded};
use crate::error::BenchError;

pub(crate) const OBJECT_SIZE: u64 = 256 << 20;
/// Default part size of the AWS CLI.
const PART_SIZE: u64 = 8 << 20;

static PART: LazyLock<Payload> = LazyLock::new(|| Payload::noise(PART_SIZE));

/// Creates an upload, sends its parts over this many connections, and completes it.
pub(crate) async fn upload(
    client: &mut Client,
    path: &str,
    connections: usize,
) -> Result<(), BenchError> {
    let ask = |method, query, payload| Ask { method, path: path.to_owned(), query, payload };
    let created = client.fetch(&ask(Method::POST, "uploads=".to_owned(), Payload::empty())).await?;
    let created = String::from_utf8_lossy(&created);
    let id = element(&created, "UploadId").map(encoded);
    let id = &id.ok_or_else(|| BenchError::Unexpected(format!("no upload id in {created}")))?;

    let senders = (1..=connections as u64).map(|first| {
        let mut client = Client::new(Arc::clone(client.target()));
        async move {
            let mut parts = Vec::new();
            for part in (first..=OBJECT_SIZE / PART_SIZE).step_by(connections) {
                let query = format!("partNumber={part}&uploadId={id}");
                let answer = client.send(&ask(Method::PUT, query, PART.clone())).await?;
                let etag = answer.headers.get(ETAG).and_then(|etag| etag.to_str().ok());
                parts.push((part, etag.unwrap_or_default().to_owned()));
            }
            Ok::<_, BenchError>(parts)
        }
    });
    let mut parts = try_join_all(senders).await?.concat();
    parts.sort();

    let mut list = String::from("<CompleteMultipartUpload>");
    for (part, etag) in parts {
        list += &format!("<Part><PartNumber>{part}</PartNumber><ETag>{etag}</ETag></Part>");
    }
    list += "</CompleteMultipartUpload>";
    let complete = ask(Method::POST, format!("uploadId={id}"), Payload::new(list));
    let answer = client.fetch(&complete).await?;
    // `CompleteMultipartUpload` can return an error in a response with status 200.
    let answer = String::from_utf8_lossy(&answer);
    match element(&answer, "ETag") {
        Some(_) => Ok(()),
        None => Err(BenchError::Unexpected(format!("completing {path}: {answer}"))),
    }
}
