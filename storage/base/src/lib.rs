//! The parts of Roost's storage that know nothing about chat. `roost-storage` re-exports them.
//!
//! This crate is synchronous, and has no network, no randomness and no async runtime. Read the modules in this order:
//!
//! 1. [`limits`] and [`model`]: the bounds and IDs that the others share;
//! 2. [`fs`]: the file trait below the log, the journal and the snapshots, real and simulated;
//! 3. [`log`]: the durable, ordered Raft log;
//! 4. [`engine`]: the cold tier's engine trait and its implementations;
//! 5. [`parts`]: the bytes of files, which are not in the log or the store.

pub mod limits;
pub mod model;
pub mod activity;
pub mod background;
pub mod timings;
pub mod fs;
pub mod log;
pub mod engine;
pub mod parts;
pub mod planted;

mod buffers;
mod fault;
mod gather;

pub use fault::{Divergence, Fault};
pub use gather::Gather;
