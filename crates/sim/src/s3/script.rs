//! Fixed sequence of requests, which a power cut interrupts at any point.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Client;
use super::client::content;
use crate::roles::node::BLOCK_SIZE;

/// Key of the multipart uploads.
const MULTIPART: &str = "/plain/multipart";

#[derive(Debug, Clone, Copy)]
pub(crate) enum Request {
    /// Writes this number of bytes.
    Put(&'static str, usize),
    Copy {
        from: &'static str,
        to: &'static str,
    },
    Delete(&'static str),
    CreateUpload,
    UploadPart,
    CompleteUpload,
    AbortUpload,
}

/// Requests, each with the name of its phase.
pub(crate) const REQUESTS: [(&str, Request); 16] = [
    ("put-inline", Request::Put("/plain/inline", 100)),
    ("put-small", Request::Put("/plain/small", 20_000)),
    ("put-medium", Request::Put("/plain/medium", 50_000)),
    ("put-large", Request::Put("/plain/large", BLOCK_SIZE + 40_000)),
    ("copy", Request::Copy { from: "/plain/large", to: "/plain/copy" }),
    ("overwrite", Request::Put("/plain/large", BLOCK_SIZE)),
    ("overwrite-with-inline", Request::Put("/plain/small", 200)),
    ("create-upload", Request::CreateUpload),
    ("upload-part", Request::UploadPart),
    ("upload-part", Request::UploadPart),
    ("complete-upload", Request::CompleteUpload),
    ("create-upload", Request::CreateUpload),
    ("upload-part", Request::UploadPart),
    ("abort-upload", Request::AbortUpload),
    ("delete", Request::Delete("/plain/large")),
    ("delete", Request::Delete("/plain/inline")),
];

/// Client that knows what each key must contain.
#[derive(Default)]
pub(crate) struct Script {
    /// Acknowledged content of each key. `None` means that the key does not exist.
    objects: BTreeMap<&'static str, Option<Bytes>>,
    /// Request that has no response yet.
    pending: Option<Request>,
    /// Id of the last multipart upload. Empty before the first one.
    upload: String,
    /// ETag and content of the upload's parts.
    parts: Vec<(String, Bytes)>,
    is_upload_open: bool,
    acknowledged: u64,
}

impl Script {
    pub(crate) async fn send(&mut self, client: &Client, request: Request) -> Result<(), String> {
        self.pending = Some(request);
        let effect = self.effect(request);
        let upload = format!("{MULTIPART}?uploadId={}", self.upload);
        match request {
            Request::Put(key, size) => drop(client.put(key, self.body(size)).await?),
            Request::Copy { from, to } => {
                let source = [("x-amz-copy-source", from)];
                client.send("PUT", to, &source, Bytes::new()).await?.success()?;
            }
            Request::Delete(key) => drop(client.call("DELETE", key).await?),
            Request::CreateUpload => {
                let created = client.call("POST", &format!("{MULTIPART}?uploads=")).await?;
                (self.upload, self.parts) = (created.elements("UploadId").concat(), Vec::new());
            }
            Request::UploadPart => {
                let (number, body) = (self.parts.len() + 1, self.body(150_000));
                let target = format!("{MULTIPART}?partNumber={number}&uploadId={}", self.upload);
                self.parts.push((client.put(&target, body.clone()).await?.header("etag"), body));
            }
            Request::CompleteUpload => {
                client.send("POST", &upload, &[], self.part_list().into()).await?.success()?;
            }
            // The retry of an abort that has taken effect gets a 404.
            Request::AbortUpload => drop(client.send("DELETE", &upload, &[], Bytes::new()).await?),
        }
        self.objects.extend(effect);
        self.is_upload_open = matches!(request, Request::CreateUpload | Request::UploadPart);
        self.pending = None;
        self.acknowledged += 1;
        Ok(())
    }

    /// Sends the interrupted request again, if there is one.
    pub(crate) async fn retry(&mut self, client: &Client) -> Result<(), String> {
        match self.pending {
            Some(request) => self.send(client, request).await,
            None => Ok(()),
        }
    }

    /// Checks each key. The key of an interrupted request may have its old or its new content.
    pub(crate) async fn verify(&self, client: &Client) -> Result<(), String> {
        let pending = self.pending.and_then(|request| self.effect(request));
        for key in self.objects.keys().chain(pending.as_ref().map(|(key, _)| key)) {
            let found = client.get(key).await?;
            let is_old = found == self.objects.get(key).cloned().flatten();
            let is_new = pending.as_ref().is_some_and(|new| (&new.0, &new.1) == (key, &found));
            client.expect(is_old || is_new, || format!("{key} is lost or has wrong content"));
        }
        self.verify_upload(client).await
    }

    /// Checks that an open upload has its acknowledged parts, and that an ended one is gone.
    async fn verify_upload(&self, client: &Client) -> Result<(), String> {
        if self.upload.is_empty() {
            return Ok(());
        }
        let Some(list) = client.get(&format!("{MULTIPART}?uploadId={}", self.upload)).await? else {
            let may_end =
                matches!(self.pending, Some(Request::CompleteUpload | Request::AbortUpload));
            client.expect(may_end || !self.is_upload_open, || "the upload is lost".to_owned());
            return Ok(());
        };
        client.expect(self.is_upload_open, || "an upload that has ended is back".to_owned());
        let list = String::from_utf8_lossy(&list);
        for (etag, _) in &self.parts {
            client.expect(list.contains(etag.trim_matches('"')), || format!("part {etag} is lost"));
        }
        Ok(())
    }

    /// Returns the key that a request changes, and its new content.
    fn effect(&self, request: Request) -> Option<(&'static str, Option<Bytes>)> {
        match request {
            Request::Put(key, size) => Some((key, Some(self.body(size)))),
            Request::Copy { from, to } => Some((to, self.objects.get(from).cloned().flatten())),
            Request::Delete(key) => Some((key, None)),
            Request::CompleteUpload => {
                let parts: Vec<&[u8]> = self.parts.iter().map(|(_, body)| &body[..]).collect();
                Some((MULTIPART, Some(parts.concat().into())))
            }
            Request::CreateUpload | Request::UploadPart | Request::AbortUpload => None,
        }
    }

    /// Returns a body that differs between requests, but not between the attempts of one request.
    fn body(&self, size: usize) -> Bytes {
        content(self.acknowledged, size)
    }

    fn part_list(&self) -> String {
        let parts = (1..).zip(&self.parts).map(|(number, (etag, _))| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
        });
        format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.collect::<String>())
    }
}
