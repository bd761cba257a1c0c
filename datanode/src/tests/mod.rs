//! Tests of datanodes with real files, logs and sockets, and with the clients that gateways use.
//! The SCM is a fake that only hands out ids, keys and commands.

mod bugs;
mod caching;
mod crash;
mod damage;
mod deletes;
mod disks;
mod files;
mod full;
mod lost_files;
mod model;
mod orders;
mod pipelines;
mod rig;
mod serving;
mod snapshots;
mod tokens;
mod unreadable;
