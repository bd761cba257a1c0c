//! Handles Ozone datanode protocol requests.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use om_api::Requester;
use ozone_core::chunks;
use ozone_core::messages::datanode::{
    BlockPut, ChunkInfo, ChunkWritten, Command as Kind, CommittedLength, DatanodeBlockId, Echoed,
    PutBlock, Request, RequestBody, RequestHead, Response, ResponseBody, ResultCode, WriteChunk,
};
use prost::{DecodeError, Message};

use super::tokens::Grant;
use crate::ozone::FrontEnd;
use crate::ozone::call::Command;
use crate::ozone::identity::Caller;
use crate::ozone::refusal::Refusal;
use crate::ozone::writes::{OpenFile, WriteError};

/// Maximum length of a request, excluding chunk data. A PutBlock that lists the chunks of a 256 MiB
/// block needs a fifth of this. Decoding can multiply the size by a hundred.
const MAX_METADATA: usize = 512 << 10;

/// Reason why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    result: ResultCode,
    message: Cow<'static, str>,
}

impl Failure {
    pub(super) fn new(result: ResultCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self { result, message: message.into() }
    }

    /// Returns a failure that makes the client ask the OM for a new token.
    pub(super) fn token() -> Self {
        Self::new(
            ResultCode::BlockTokenVerificationFailed,
            "the block token is not valid on this gateway",
        )
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(ResultCode::IoException, refusal.message)
    }
}

impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Self {
        let result = match error {
            // This result makes the client request another block and resend the data.
            WriteError::Failed(_) => ResultCode::ContainerNotOpen,
            WriteError::NotOpen | WriteError::Order | WriteError::Lost => ResultCode::IoException,
        };
        Self::new(result, error.to_string())
    }
}

impl FrontEnd {
    /// Handles one request from the client at `remote`.
    pub(super) async fn serve_block(
        self: &Arc<Self>,
        remote: SocketAddr,
        request: Bytes,
    ) -> Result<Response, DecodeError> {
        let RequestHead { command, trace_id, write_chunk, token } =
            RequestHead::decode(request.clone())?;
        let data = write_chunk.and_then(|chunk| chunk.data).map_or(0, |data| data.len());
        let grant = self.tokens.open(&token.unwrap_or_default(), self.shared.clock.now());
        let outcome = match grant {
            Some(_) if request.len() - data > MAX_METADATA => {
                Err(Failure::new(ResultCode::MalformedRequest, "the request is too large"))
            }
            Some(grant) => self.carry_out(remote, &grant, Request::decode(request)?).await,
            None => Err(Failure::token()),
        };
        let (result, message, body) = match outcome {
            Ok(body) => (ResultCode::Success, None, Some(body)),
            Err(failure) => (failure.result, Some(failure.message.into_owned()), None),
        };
        let kind = Kind::try_from(command).unwrap_or(Kind::Unknown);
        metrics::counter!(
            "gateway_ozone_block_requests_total",
            "command" => kind.as_str(),
            "result" => result.as_str()
        )
        .increment(1);
        Ok(Response { command, trace_id, result: result as i32, message, body })
    }

    async fn carry_out(
        self: &Arc<Self>,
        remote: SocketAddr,
        grant: &Grant,
        request: Request,
    ) -> Result<ResponseBody, Failure> {
        let unsupported = || {
            let text = format!("command {} is not supported", request.command);
            Failure::new(ResultCode::UnsupportedRequest, text)
        };
        let caller = Caller {
            by: Requester::signed(grant.access_key.clone(), grant.secret_version),
            access_key: grant.access_key.clone(),
            user: grant.user.clone(),
            remote,
            local: remote,
            client: Bytes::new(),
        };
        let command = Command::new(self, &caller);
        Ok(match request.body.ok_or_else(unsupported)? {
            RequestBody::GetBlock(asked) => {
                ResponseBody::GetBlock(command.get_block(grant, asked.block).await?)
            }
            RequestBody::GetCommittedBlockLength(asked) => {
                ResponseBody::GetCommittedBlockLength(command.get_length(grant, asked.block)?)
            }
            RequestBody::ReadChunk(asked) => {
                ResponseBody::ReadChunk(command.read_chunk(grant, asked).await?)
            }
            RequestBody::WriteChunk(asked) => {
                ResponseBody::WriteChunk(self.write_chunk(&command, grant, asked).await?)
            }
            RequestBody::PutBlock(asked) => {
                let committed = self.put_block(grant, &asked).await?;
                ResponseBody::PutBlock(BlockPut { committed })
            }
            RequestBody::Echo(asked) => ResponseBody::Echo(Echoed { payload: asked.payload }),
        })
    }

    async fn write_chunk(
        &self,
        command: &Command<'_>,
        grant: &Grant,
        request: WriteChunk,
    ) -> Result<ChunkWritten, Failure> {
        let WriteChunk { block, chunk, data, put_block } = request;
        let (file, number) = self.written_file(grant, block)?;
        let malformed = |text| Failure::new(ResultCode::MalformedRequest, text);
        let chunk = chunk.ok_or_else(|| malformed("the chunk is missing"))?;
        let data: Bytes = data.unwrap_or_default();
        if data.len() as u64 != chunk.length {
            return Err(malformed("the chunk does not match its declared length"));
        }
        chunks::verify(&data, &chunk.checksums)
            .map_err(|error| Failure::new(ResultCode::ChecksumMismatch, error.to_string()))?;
        metrics::counter!("gateway_written_bytes_total").increment(chunk.length);
        file.write(&command.cx, number, chunk.offset, data).await?;
        let committed = match put_block {
            Some(put) => Some(self.put_block(grant, &put).await?),
            None => None,
        };
        Ok(ChunkWritten { committed })
    }

    async fn put_block(
        &self,
        grant: &Grant,
        request: &PutBlock,
    ) -> Result<CommittedLength, Failure> {
        let block = request.data.block;
        let (file, number) = self.written_file(grant, block)?;
        let length = length_of(&request.data.chunks).ok_or_else(|| {
            Failure::new(ResultCode::MalformedRequest, "the chunks are not contiguous")
        })?;
        file.put_block(number, length).await?;
        let length = i64::try_from(length).unwrap_or(i64::MAX);
        Ok(CommittedLength { block, length })
    }

    /// Returns the file that a block belongs to, and the block's index in that file.
    fn written_file(
        &self,
        grant: &Grant,
        block: DatanodeBlockId,
    ) -> Result<(Arc<OpenFile>, usize), Failure> {
        if grant.read.is_some() || block.container.cast_unsigned() != grant.object {
            return Err(Failure::token());
        }
        let file = self.files.get(grant.object).filter(|file| file.writer == grant.access_key);
        let number = usize::try_from(block.local).ok();
        file.zip(number).ok_or_else(|| WriteError::NotOpen.into())
    }
}

/// Returns the total length of the chunks, or `None` if there is a gap between them.
fn length_of(chunks: &[ChunkInfo]) -> Option<u64> {
    chunks.iter().try_fold(0, |end: u64, chunk| {
        if chunk.offset == end { end.checked_add(chunk.length) } else { None }
    })
}
