//! Question: what does it cost to read an object?
//!
//! Estimate for 4 KiB: an OM lookup and a block read, without an fsync or a Raft entry. This takes
//! 0.15 s of CPU time for 1,000 requests (HTTP 0.05, signature 0.02, lookup 0.03, read with
//! checksum 0.05), which is about 10,000 requests per second on two cores shared with the client.
//! For 1 MiB, the copy through the socket dominates, with 0.3 ms per request.

use http::Method;

use super::objects::Objects;
use super::{Bench, sized};
use crate::cli::LoadArgs;
use crate::client::Client;
use crate::drive::{Operation, drive};
use crate::error::BenchError;
use crate::report::{Report, Row};

pub(crate) async fn run(
    bench: &Bench,
    args: LoadArgs,
    objects: &Objects,
    report: &mut Report,
) -> Result<(), BenchError> {
    let read = ReadObject { objects: objects.clone() };
    let outcome = drive(&bench.target, &bench.server, args.clients, args.requests, read).await?;
    report.add(Row::new(format!("GET {}", sized(objects.size)), args.clients, &outcome));
    Ok(())
}

/// Reads an entire object.
#[derive(Debug)]
pub(crate) struct ReadObject {
    pub(crate) objects: Objects,
}

impl Operation for ReadObject {
    async fn run(&self, client: &mut Client, number: u64) -> Result<u64, BenchError> {
        let ask = self.objects.ask(Method::GET, client.target(), &self.objects.scattered(number));
        let answer = client.send(&ask).await?;
        if answer.body_bytes != self.objects.size {
            let Objects { size, .. } = self.objects;
            return Err(BenchError::Unexpected(format!(
                "{} is {} bytes long, expected {size}",
                ask.path, answer.body_bytes
            )));
        }
        Ok(answer.body_bytes)
    }
}
