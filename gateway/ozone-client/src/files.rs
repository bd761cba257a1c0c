//! Sends file commands, and reads and writes file content.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ozone_core::chunks;
use ozone_core::messages::common::{BlockId, KeyValue};
use ozone_core::messages::datanode::{
    self, BlockData, ChunkInfo, DatanodeBlockId, GetBlock, PutBlock, ReadChunk, WriteChunk,
};
use ozone_core::messages::files::{
    AllocateBlock, CommitKey, CreateFile, FileStatus, KeyArgs, KeyLocation, KeyRequest, ListStatus,
};
use ozone_core::messages::namespace::{
    BucketInfo, ListBuckets, ListVolumes, VolumeInfo, VolumeScope,
};
use ozone_core::messages::om::{Command, Request, RequestBody, Response, ResponseBody, Status};
use ozone_core::names::FilePath;
use ozone_core::token::Token;
use tokio_rustls::rustls::ClientConfig;
use types::{BucketName, VolumeName};

use crate::ClientError;
use crate::blocks::Datanode;
use crate::rpc::{Connection, Credentials};

/// Chunk size for writes.
const CHUNK: usize = 4 << 20;
/// Number of bytes covered by each checksum when writing.
const BYTES_PER_CHECKSUM: u32 = 1 << 20;
/// Maximum number of chunk reads in flight.
const PARALLEL: usize = 4;
/// Number of chunks to write before committing them.
const CHUNKS_PER_COMMIT: usize = 8;
/// Time after which an idle connection is not reused, because the OM may have closed it.
const MAX_IDLE: Duration = Duration::from_secs(10);
/// Page size for directory listings.
const PAGE: u64 = 1_000;

/// A file or directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Path in the bucket, without leading or trailing slashes.
    pub path: String,
    pub is_directory: bool,
    pub size: u64,
    /// Modification time, in milliseconds since the Unix epoch.
    pub modified: u64,
    pub owner: String,
}

impl Entry {
    fn from_status(status: FileStatus) -> Self {
        let info = status.info.unwrap_or_default();
        Self {
            path: info.key.trim_matches('/').to_owned(),
            is_directory: status.is_directory.unwrap_or(false),
            size: info.size,
            modified: info.modified,
            owner: info.owner.unwrap_or_default(),
        }
    }
}

/// Client for a single cluster.
pub struct OzoneClient {
    oms: Vec<String>,
    credentials: Credentials,
    /// Cryptographically secure source of random numbers.
    random: Box<dyn Fn() -> u128 + Send + Sync>,
    /// TLS settings for the data port; `None` uses plaintext connections.
    tls: Option<Arc<ClientConfig>>,
    /// Connection to the current OM, and the time of its last response.
    connection: Option<(Connection, Instant)>,
    /// Index of the current OM in `oms`.
    current: usize,
    /// Random client id. The cluster uses it with the call number to deduplicate commands retried
    /// after a failover.
    id: Bytes,
    /// Number of the current call.
    call: u32,
    datanodes: BTreeMap<String, Datanode>,
}

impl fmt::Debug for OzoneClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OzoneClient").field("oms", &self.oms).finish_non_exhaustive()
    }
}

impl OzoneClient {
    /// Creates a client for the OMs at these addresses. It connects lazily, on the first command.
    pub fn new(
        oms: Vec<String>,
        credentials: Credentials,
        random: impl Fn() -> u128 + Send + Sync + 'static,
        tls: Option<Arc<ClientConfig>>,
    ) -> Self {
        Self {
            oms,
            credentials,
            id: Bytes::copy_from_slice(&random().to_be_bytes()),
            call: 0,
            random: Box::new(random),
            tls,
            connection: None,
            current: 0,
            datanodes: BTreeMap::new(),
        }
    }

    /// Sends a command, and fails over to the next OM if one fails.
    pub(crate) async fn send(
        &mut self,
        command: Command,
        body: RequestBody,
    ) -> Result<Response, ClientError> {
        let request = Request {
            command: command as i32,
            trace_id: None,
            client_id: "trioxide".into(),
            version: Some(3),
            body: Some(body),
        };
        self.call += 1;
        let mut last = ClientError::Unreachable("no OM is configured".into());
        for _ in 0..self.oms.len() {
            match self.try_to_send(&request).await {
                Err(error) if error.is_failure_of_om() => {
                    self.connection = None;
                    self.current = (self.current + 1) % self.oms.len();
                    last = error;
                }
                outcome => return outcome,
            }
        }
        Err(last)
    }

    async fn try_to_send(&mut self, request: &Request) -> Result<Response, ClientError> {
        let open = self.connection.take().filter(|(_, used)| used.elapsed() < MAX_IDLE);
        let mut connection = match open {
            Some((connection, _)) => connection,
            None => {
                let address = self.oms.get(self.current).cloned().unwrap_or_default();
                Connection::open(&address, &self.credentials, self.id.clone(), (self.random)())
                    .await?
            }
        };
        let response = connection.call(self.call, request).await?;
        self.connection = Some((connection, Instant::now()));
        Ok(response)
    }

    /// Sends a command, and returns an error if the server refused it.
    pub(crate) async fn ask(
        &mut self,
        command: Command,
        body: RequestBody,
    ) -> Result<ResponseBody, ClientError> {
        let response = self.send(command, body).await?;
        if response.status != Status::Ok as i32 {
            return Err(ClientError::refused(response));
        }
        response.body.ok_or(ClientError::Unexpected)
    }

    pub async fn volumes(&mut self) -> Result<Vec<VolumeInfo>, ClientError> {
        let mut volumes: Vec<VolumeInfo> = Vec::new();
        loop {
            let list = ListVolumes {
                scope: VolumeScope::Cluster as i32,
                user: None,
                prefix: None,
                previous: volumes.last().map(|last| last.volume.clone()),
                limit: Some(1_000),
            };
            let ResponseBody::ListVolumes(page) =
                self.ask(Command::ListVolume, RequestBody::ListVolumes(list)).await?
            else {
                return Err(ClientError::Unexpected);
            };
            if page.volumes.is_empty() {
                return Ok(volumes);
            }
            volumes.extend(page.volumes);
        }
    }

    pub async fn buckets(&mut self, volume: &VolumeName) -> Result<Vec<BucketInfo>, ClientError> {
        let mut buckets: Vec<BucketInfo> = Vec::new();
        loop {
            let list = ListBuckets {
                volume: volume.as_str().into(),
                start: buckets.last().map(|last| last.bucket.clone()),
                prefix: None,
                limit: Some(1_000),
            };
            let ResponseBody::ListBuckets(page) =
                self.ask(Command::ListBuckets, RequestBody::ListBuckets(list)).await?
            else {
                return Err(ClientError::Unexpected);
            };
            if page.buckets.is_empty() {
                return Ok(buckets);
            }
            buckets.extend(page.buckets);
        }
    }

    pub async fn status(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
    ) -> Result<Entry, ClientError> {
        let request = KeyRequest { args: args(bucket, path) };
        match self.ask(Command::GetFileStatus, RequestBody::GetFileStatus(request)).await? {
            ResponseBody::GetFileStatus(found) => Ok(Entry::from_status(found.status)),
            _ => Err(ClientError::Unexpected),
        }
    }

    /// Returns all entries of a directory.
    pub async fn list(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
    ) -> Result<Vec<Entry>, ClientError> {
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let start = entries.last().map(|entry| entry.path.clone()).unwrap_or_default();
            let list = ListStatus {
                args: args(bucket, path),
                recursive: false,
                start: start.clone(),
                limit: PAGE,
                allow_partial_prefix: None,
            };
            let ResponseBody::ListStatus(page) =
                self.ask(Command::ListStatus, RequestBody::ListStatus(list)).await?
            else {
                return Err(ClientError::Unexpected);
            };
            let is_last = (page.statuses.len() as u64) < PAGE;
            // Each page repeats the last entry of the previous one.
            let new = page.statuses.into_iter().map(Entry::from_status);
            entries.extend(new.filter(|entry| start.is_empty() || entry.path != start));
            if is_last {
                return Ok(entries);
            }
        }
    }

    /// Creates a directory and its parents. Succeeds if the directory already exists.
    pub async fn make_directory(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
    ) -> Result<(), ClientError> {
        let request = KeyRequest { args: args(bucket, path) };
        match self.ask(Command::CreateDirectory, RequestBody::CreateDirectory(request)).await {
            Err(ClientError::Status { status: Status::DirectoryAlreadyExists, .. }) => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    /// Reads a file and passes its bytes to `sink` in order.
    pub async fn read<E: From<ClientError>>(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
        mut sink: impl FnMut(Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        let request = KeyRequest { args: args(bucket, path) };
        let found = self.ask(Command::LookupFile, RequestBody::LookupFile(request)).await?;
        let ResponseBody::LookupFile(found) = found else {
            return Err(ClientError::Unexpected.into());
        };
        let locations = found.info.unwrap_or_default().locations;
        for location in locations.into_iter().flat_map(|version| version.locations) {
            let mut datanode = self.datanode(&location).await?;
            let (block, token) = (block_id(&location.block), token_of(&location));
            let get = datanode::RequestBody::GetBlock(GetBlock { block });
            let request = block_request(datanode::Command::GetBlock, &location, &token, get);
            let datanode::ResponseBody::GetBlock(data) = datanode.call(request).await? else {
                return Err(ClientError::Unexpected.into());
            };
            let chunks = data.data.chunks.into_iter().map(|chunk| {
                let mut datanode = datanode.clone();
                let read =
                    datanode::RequestBody::ReadChunk(ReadChunk { block, chunk: chunk.clone() });
                let request = block_request(datanode::Command::ReadChunk, &location, &token, read);
                async move { read_chunk(&mut datanode, request, &chunk).await }
            });
            let mut chunks = stream::iter(chunks).buffered(PARALLEL);
            while let Some(data) = chunks.try_next().await? {
                sink(data)?;
            }
        }
        Ok(())
    }

    /// Writes a file, pulling chunks from `next` until it returns `None`.
    pub async fn write<E: From<ClientError>>(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
        overwrite: bool,
        mut next: impl FnMut(usize) -> Result<Option<Bytes>, E>,
    ) -> Result<(), E> {
        let create = CreateFile { args: args(bucket, path), recursive: true, overwrite };
        let created = self.ask(Command::CreateFile, RequestBody::CreateFile(create)).await?;
        let ResponseBody::CreateFile(created) = created else {
            return Err(ClientError::Unexpected.into());
        };
        let session = created.session.ok_or(ClientError::Unexpected)?;
        let first = created.info.unwrap_or_default().locations;
        let mut waiting = first.into_iter().flat_map(|version| version.locations).next();
        let mut written: Vec<KeyLocation> = Vec::new();
        let mut left = next(CHUNK)?;
        while left.is_some() {
            let location = match waiting.take() {
                Some(location) => location,
                None => self.allocate(bucket, path, session).await?,
            };
            let mut block = BlockWriter::new(self.datanode(&location).await?, location);
            while let Some(data) = left.take() {
                if block.end + data.len() as u64 > block.location.length {
                    left = Some(data);
                    break;
                }
                block.write(data).await?;
                left = next(CHUNK)?;
            }
            written.push(block.finish().await?);
        }
        let size = written.iter().map(|location| location.length).sum();
        let args = KeyArgs { size: Some(size), locations: written, ..args(bucket, path) };
        let commit = CommitKey { args, session, hsync: None, recovery: None };
        self.ask(Command::CommitKey, RequestBody::CommitKey(commit)).await?;
        Ok(())
    }

    async fn allocate(
        &mut self,
        bucket: (&VolumeName, &BucketName),
        path: &FilePath,
        session: u64,
    ) -> Result<KeyLocation, ClientError> {
        let request = AllocateBlock { args: args(bucket, path), session, exclude: None };
        match self.ask(Command::AllocateBlock, RequestBody::AllocateBlock(request)).await? {
            ResponseBody::AllocateBlock(allocated) => {
                allocated.location.ok_or(ClientError::Unexpected)
            }
            _ => Err(ClientError::Unexpected),
        }
    }

    async fn datanode(&mut self, location: &KeyLocation) -> Result<Datanode, ClientError> {
        let address = location.pipeline.as_ref().and_then(Datanode::address_of);
        let address = address.ok_or(ClientError::Unexpected)?;
        if let Some(datanode) = self.datanodes.get(&address) {
            return Ok(datanode.clone());
        }
        let datanode = Datanode::connect(address, self.tls.clone()).await?;
        self.datanodes.insert(datanode.address.clone(), datanode.clone());
        Ok(datanode)
    }
}

/// Writes one block.
struct BlockWriter {
    datanode: Datanode,
    location: KeyLocation,
    token: String,
    chunks: Vec<ChunkInfo>,
    end: u64,
    /// Number of chunks that have not been committed yet.
    open: usize,
}

impl BlockWriter {
    fn new(datanode: Datanode, location: KeyLocation) -> Self {
        let token = token_of(&location);
        Self { datanode, location, token, chunks: Vec::new(), end: 0, open: 0 }
    }

    async fn write(&mut self, data: Bytes) -> Result<(), ClientError> {
        let chunk = ChunkInfo {
            name: format!("chunk_{}", self.chunks.len()),
            offset: self.end,
            length: data.len() as u64,
            metadata: Vec::<KeyValue>::new(),
            checksums: chunks::crc32c_of(&data, BYTES_PER_CHECKSUM),
        };
        let write = WriteChunk {
            block: block_id(&self.location.block),
            chunk: Some(chunk.clone()),
            data: Some(data),
            put_block: None,
        };
        let write = datanode::RequestBody::WriteChunk(write);
        let command = datanode::Command::WriteChunk;
        self.datanode.call(block_request(command, &self.location, &self.token, write)).await?;
        self.end += chunk.length;
        self.chunks.push(chunk);
        self.open += 1;
        if self.open == CHUNKS_PER_COMMIT { self.commit(false).await } else { Ok(()) }
    }

    async fn commit(&mut self, eof: bool) -> Result<(), ClientError> {
        let data = BlockData {
            block: block_id(&self.location.block),
            metadata: Vec::new(),
            chunks: self.chunks.clone(),
            size: i64::try_from(self.end).ok(),
        };
        let put = datanode::RequestBody::PutBlock(PutBlock { data, eof: Some(eof) });
        let command = datanode::Command::PutBlock;
        self.datanode.call(block_request(command, &self.location, &self.token, put)).await?;
        self.open = 0;
        Ok(())
    }

    /// Commits the block, and returns its location with its final length.
    async fn finish(mut self) -> Result<KeyLocation, ClientError> {
        self.commit(true).await?;
        Ok(KeyLocation { length: self.end, pipeline: None, token: None, ..self.location })
    }
}

async fn read_chunk(
    datanode: &mut Datanode,
    request: datanode::Request,
    chunk: &ChunkInfo,
) -> Result<Bytes, ClientError> {
    let datanode::ResponseBody::ReadChunk(read) = datanode.call(request).await? else {
        return Err(ClientError::Unexpected);
    };
    let data = match (read.data, read.buffers) {
        (Some(data), _) => data,
        (None, Some(buffers)) => buffers.buffers.concat().into(),
        (None, None) => return Err(ClientError::Unexpected),
    };
    if data.len() as u64 != chunk.length {
        return Err(ClientError::Block("a chunk is incomplete".into()));
    }
    chunks::verify(&data, &chunk.checksums)
        .map_err(|error| ClientError::Block(error.to_string()))?;
    Ok(data)
}

pub(crate) fn args((volume, bucket): (&VolumeName, &BucketName), path: &FilePath) -> KeyArgs {
    KeyArgs {
        volume: volume.as_str().into(),
        bucket: bucket.as_str().into(),
        key: path.as_str().into(),
        ..KeyArgs::default()
    }
}

fn block_id(block: &BlockId) -> DatanodeBlockId {
    DatanodeBlockId {
        container: block.position.container,
        local: block.position.local,
        commit_sequence: block.commit_sequence,
    }
}

fn token_of(location: &KeyLocation) -> String {
    location.token.as_ref().map_or_else(String::new, |token| {
        Token {
            identifier: token.identifier.to_vec(),
            password: token.password.to_vec(),
            kind: token.kind.clone(),
            service: token.service.clone(),
        }
        .to_url_text()
    })
}

fn block_request(
    command: datanode::Command,
    location: &KeyLocation,
    token: &str,
    body: datanode::RequestBody,
) -> datanode::Request {
    let datanode = location.pipeline.as_ref().and_then(|pipeline| pipeline.leader.clone());
    datanode::Request {
        command: command as i32,
        trace_id: None,
        container: location.block.position.container,
        datanode: datanode.unwrap_or_default(),
        pipeline: None,
        token: Some(token.to_owned()),
        body: Some(body),
    }
}
