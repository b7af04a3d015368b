//! The replicated log: openraft over Roost's own log and store.
//!
//! This is the only crate that names openraft. Below it are [`roost_storage::log::Log`] (durable,
//! ordered) and [`roost_storage::store::Store`] (what the entries mean); above it, a
//! [`PeerTransport`] carries opaque bytes between nodes, and a [`Replica`] is the handle through
//! which a node proposes, reads and reports.
//!
//! What it promises:
//! - an accepted proposal is on a majority of disks, fsynced, and applied here ([`Replica::propose`]);
//! - a read index covers everything acknowledged before it was asked for ([`Replica::read_index`]);
//! - Pre-Vote is on, a restarted leader stands for election again, a node that met a
//!   [`Fault`](roost_storage::Fault) neither votes nor leads.
//!
//! Modules, in reading order: [`types`] (what openraft is told about us), [`history`] (what must never
//! be cut off), [`log_store`] and [`state_machine`] (its storage traits), `applier` (the thread for large entries),
//! `prefetch` (reading their records concurrently),
//! [`host`] (the clock, and where to wait for the disk), `jobs` (the supervisor of background work), [`wire`]
//! (peer messages as bytes), [`timing`] (timers for the expected latency), `pacing` (how
//! much to send at a time), `precedence` (who goes first in an election), [`network`] (sending them), [`snapshot`] (moving a whole state),
//! [`checkpoints`] (when the store writes itself down and the log is purged), `stopper` (faults that
//! openraft does not meet), [`replica`] (the handle), [`recovery`] (going on with the one node that is left),
//! `replay` (what came after a backup), [`timeline`] (when entries were written and applied).
//!
//! Futures in which openraft runs leave this crate boxed: an async function is compiled anew in every crate that
//! awaits it, with all that it awaits.

pub mod types;

pub mod history;
pub mod log_store;
pub mod state_machine;
pub mod host;
pub mod jobs;
pub mod timeline;
pub mod timing;

pub mod wire;

mod pacing;
mod precedence;
mod pressure;
mod purge;

pub mod network;
pub mod snapshot;

mod applier;
pub mod prefetch;
pub mod checkpoints;
mod stopper;

pub mod replica;
pub mod recovery;

mod replay;

pub use network::{PeerTransport, TransportError};
pub use replay::{entry_time_ms, replay, replay_up_to};
pub use replica::{
    LOG_KEEP_ENTRIES, ProposeError, Proposed, Replica, ReplicaOptions, ReplicaStatus, Role,
};
pub use timing::Timing;
pub use types::{MemberNode, NodeId};
