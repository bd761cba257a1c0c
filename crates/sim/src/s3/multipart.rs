//! Multipart uploads in which two completions with different parts race with an abort. At most one
//! completion wins, and the object consists of its parts.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use super::client::content;
use super::{Client, Workload};
use crate::counters::count;
use crate::os;

/// Keys, each with the contents that it may have.
#[derive(Default)]
pub(super) struct Multipart(Vec<(String, Vec<Option<Bytes>>)>);

#[async_trait]
impl Workload for Multipart {
    async fn step(&mut self, client: &Client) -> Result<(), String> {
        let key = format!("/plain/multipart-{}", os::random());
        let id =
            client.call("POST", &format!("{key}?uploads=")).await?.elements("UploadId").concat();
        let (mut bodies, mut parts) = (Vec::new(), Vec::new());
        // The second upload replaces the first one.
        for number in [1, 1, 2] {
            let body = content(os::random(), 1 + os::below(20_000) as usize);
            let stored = client
                .put(&format!("{key}?partNumber={number}&uploadId={id}"), body.clone())
                .await?;
            let etag = stored.header("etag");
            parts
                .push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"));
            bodies.push(body);
        }
        let upload = &format!("{key}?uploadId={id}");
        let race = |method: &'static str, body: String| async move {
            tokio::time::sleep(Duration::from_millis(os::below(6))).await;
            client
                .send(method, upload, &[], body.into())
                .await
                .map(|response| response.status < 300)
        };
        let list = |parts: &[String]| {
            format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat())
        };
        let (both, last, abort) = tokio::join!(
            race("POST", list(&parts[1..])),
            race("POST", list(&parts[2..])),
            race("DELETE", String::new())
        );
        let mut outcomes =
            vec![(both, Some(bodies[1..].concat().into())), (last, bodies.pop()), (abort, None)];
        let winners = outcomes.iter().filter(|(won, _)| *won == Ok(true)).count();
        client
            .expect(winners <= 1, || format!("{winners} requests have ended the upload of {key}"));
        outcomes.retain(|(won, _)| *won == Ok(true) || (winners == 0 && won.is_err()));
        self.0.push((key, outcomes.into_iter().map(|(_, content)| content).collect()));
        Ok(())
    }

    async fn verify(&self, client: &Client) -> Result<(), String> {
        for (key, allowed) in &self.0 {
            let found = client.get(key).await?;
            client.expect(allowed.contains(&found), || {
                format!("{key} does not match the request that ended its upload")
            });
            count("CheckedUpload");
        }
        Ok(())
    }
}
