//! Public API tests: single-member groups on disk, and multi-member groups over a partitionable
//! network.

mod alone;
mod members;
mod reads;
mod succession;
mod support;
