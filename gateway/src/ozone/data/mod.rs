//! The data port, which serves the Ozone datanode protocol over gRPC.
//!
//! Clients see an object as a series of blocks of [`READ_BLOCK`] bytes. A block's container ID is
//! the object ID, and its local ID is the block index. Each request carries a token that specifies
//! which object the client may access, and on whose behalf.

mod batched_writes;
mod paced_response;
mod read_ahead;
mod reads;
mod server;
mod service;
mod tokens;

use om_api::ObjectInfo;
use ozone_core::messages::common::{
    BlockId, ContainerBlockId, DatanodeDetails, Pipeline, PipelineId, Port, STAND_ALONE, Uuid,
};
use ozone_core::messages::files::KeyLocation;
use types::{BucketPath, ObjectKey};

use super::FrontEnd;
use super::call::Command;
use super::identity::Caller;
pub(super) use read_ahead::ReadAhead;
pub(super) use server::serve;
pub(super) use tokens::BlockTokens;
use tokens::{Grant, ReadGrant};

/// Client-visible block size for reads.
pub(super) const READ_BLOCK: u64 = 256 << 20;
/// Client-visible block size for writes. It must exceed the 32 MiB that a client may have to
/// resend, or the client deadlocks.
pub(super) const WRITE_BLOCK: u64 = 256 << 20;

impl FrontEnd {
    /// Returns the data port host name to advertise to this client.
    pub(super) fn host(&self, caller: &Caller) -> String {
        self.config
            .data_host
            .clone()
            .unwrap_or_else(|| caller.local.ip().to_canonical().to_string())
    }

    /// Returns a pipeline whose only datanode is this gateway.
    fn pipeline(&self, caller: &Caller) -> Pipeline {
        let host = self.host(caller);
        // The pipeline's id depends only on the gateway's address, so that clients reuse their
        // connection.
        let id = uuid(&format!("{host}:{}", self.data_port));
        let datanode = DatanodeDetails {
            id: Some(id.0.clone()),
            ip_address: host.clone(),
            host_name: host,
            ports: vec![Port { name: "STANDALONE".into(), value: self.data_port.into() }],
            operational_state: Some(1),
            version: Some(0),
            uuid: Some(id.1),
        };
        Pipeline {
            members: vec![datanode],
            state: Some(Pipeline::OPEN),
            replication_type: Some(STAND_ALONE),
            factor: Some(1),
            id: PipelineId { id: Some(id.0.clone()), uuid: Some(id.1) },
            leader: Some(id.0),
            created: Some(0),
        }
    }
}

/// Derives a UUID from a name. Returns it both as a string and in Ozone's format.
fn uuid(name: &str) -> (String, Uuid) {
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, name.as_bytes());
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&digest.as_ref()[..16]);
    let number = u128::from_be_bytes(bytes);
    let hex = format!("{number:032x}");
    let text =
        format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]);
    let (high, low) = ((number >> 64) as u64, number as u64);
    (text, Uuid { high: high.cast_signed(), low: low.cast_signed() })
}

impl Command<'_> {
    /// Returns the block locations for reading an object.
    pub(super) fn read_locations(
        &self,
        bucket: &BucketPath,
        key: &ObjectKey,
        object: &ObjectInfo,
    ) -> Vec<KeyLocation> {
        let grant = ReadGrant { bucket: bucket.clone(), key: key.clone(), size: object.size };
        (0..object.size.div_ceil(READ_BLOCK))
            .map(|block| {
                let length = READ_BLOCK.min(object.size - block * READ_BLOCK);
                self.location(object.object.0, block, length, Some(&grant))
            })
            .collect()
    }

    /// Returns the location of a client-visible block, with read access if `read` is set and write
    /// access otherwise.
    pub(super) fn location(
        &self,
        object: u64,
        block: u64,
        length: u64,
        read: Option<&ReadGrant>,
    ) -> KeyLocation {
        let position = ContainerBlockId {
            container: object.cast_signed(),
            local: i64::try_from(block).unwrap_or(i64::MAX),
        };
        let grant = Grant::new(self.caller, object, read.cloned());
        let token = self.front.tokens.seal(&grant, position, length, self.cx.shared.clock.now());
        KeyLocation {
            block: BlockId { position, commit_sequence: Some(0) },
            offset: 0,
            length,
            version: Some(0),
            token: Some(token),
            pipeline: Some(self.front.pipeline(self.caller)),
        }
    }
}
