//! Moves bytes between connections and datanodes.

mod download;
mod response_memory;
mod upload;

pub(crate) use crate::memory::{
    FIRST_RATE, MAX_RATE, MemoryPool, MemoryReservation, MemoryUser, Pace, upload_needs,
};
pub(crate) use crate::request_body::RequestBody;
pub(crate) use crate::upload_cache::{UploadCache, UploadProperties};
pub(crate) use download::{Located, ObjectSource, ReadObject, read_object, unreadable};
pub(crate) use response_memory::PageMemory;
pub(crate) use upload::{BlockSink, receive, receive_inline};
