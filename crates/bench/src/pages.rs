//! Question: does the cost of a page depend only on what it returns, even with a delimiter or at
//! the end of a long listing?
//!
//! Estimate: 100,000 keys take 100 pages of 4 ms each. The last page is as fast as the first one,
//! because each page begins with one seek. With a delimiter and 10 prefixes, a page takes 11 seeks
//! of about 10 µs. This is less than a millisecond, no matter how many keys the prefixes contain.

use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Method, Request};
use http_body_util::{BodyExt, Full};

use crate::client::{Ask, Client, Payload, connect, element, encoded};
use crate::drive::{Load, Repeat};
use crate::error::BenchError;
use crate::launch::Server;
use crate::operation::SMALL_CLIENTS;

const PREFIXES: u64 = 10;
/// Number of passes over a listing. Only each page's best time is kept, to filter out noise.
const WALKS: u32 = 3;

/// Writes the keys, lists them with and without a delimiter, and returns a summary.
pub(crate) async fn measure(server: &Server, keys: u64) -> Result<String, BenchError> {
    Load::counted(SMALL_CLIENTS, keys).drive(&server.target, WriteKeys).await?;
    let pages = walk(&mut server.client(), "", "<Key>", keys).await?;
    let before = seeks(server).await?;
    let prefixes = PREFIXES.min(keys);
    let grouped =
        walk(&mut server.client(), "delimiter=%2F&", "<CommonPrefixes>", prefixes).await?;
    let mut summary = format!("pages {pages:.1?}; with a delimiter {grouped:.1?}");
    if let Some((after, before)) = seeks(server).await?.zip(before) {
        summary += &format!(" and {} seeks", (after - before) / f64::from(WALKS));
    }
    Ok(summary)
}

/// Returns the best time of each page. The listing must contain `tag` at least `expected` times.
async fn walk(
    client: &mut Client,
    delimiter: &str,
    tag: &str,
    expected: u64,
) -> Result<Vec<Duration>, BenchError> {
    let mut best: Vec<Duration> = Vec::new();
    for _ in 0..WALKS {
        let (mut token, mut found) = (String::new(), 0);
        for index in 0.. {
            let query = format!("{token}{delimiter}list-type=2&max-keys=1000&prefix=pages%2F");
            let ask =
                Ask { query, ..Ask::new(Method::GET, format!("/{}", client.target().bucket)) };
            let start = Instant::now();
            let page = client.fetch(&ask).await?;
            match best.get_mut(index) {
                Some(time) => *time = start.elapsed().min(*time),
                None => best.push(start.elapsed()),
            }
            let page = String::from_utf8_lossy(&page);
            found += page.matches(tag).count() as u64;
            let Some(next) = element(&page, "NextContinuationToken") else { break };
            token = format!("continuation-token={}&", encoded(next));
        }
        if found < expected {
            let message = format!("the listing has {found} {tag} elements, expected {expected}");
            return Err(BenchError::Unexpected(message));
        }
    }
    Ok(best)
}

/// Returns the number of seeks in all listings so far, or `None` if the server does not report it.
async fn seeks(server: &Server) -> Result<Option<f64>, BenchError> {
    let Some(admin) = &server.admin else { return Ok(None) };
    let request = Request::get("/metrics").header("host", admin).body(Full::new(Bytes::new()))?;
    let response = connect(admin).await?.send_request(request).await?;
    let metrics = response.into_body().collect().await?.to_bytes();
    let metrics = String::from_utf8_lossy(&metrics);
    Ok(metrics.lines().find_map(|line| line.strip_prefix("gateway_list_seeks_sum ")?.parse().ok()))
}

/// Writes the keys to list, evenly distributed over the prefixes.
struct WriteKeys;

impl Repeat for WriteKeys {
    async fn send(&self, client: &mut Client, number: u64) -> Result<(), BenchError> {
        let path = client.target().path(&format!("pages/p{:04}/{number:08}", number % PREFIXES));
        let ask = Ask { payload: Payload::noise(1), ..Ask::new(Method::PUT, path) };
        client.send(&ask).await.map(drop)
    }
}
