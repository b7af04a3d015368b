//! What a Roost store *is*: its words, its commands, what they do, and where the bytes go.
//!
//! This crate is synchronous and knows no network, no clock, no randomness and no async runtime.
//! Time reaches it inside the commands, stamped by the leader; everything else is a pure function
//! of the log. Equal logs give equal states on every node.
//!
//! Read the modules in this order:
//!
//! 1. [`limits`] and [`model`]: the bounds and IDs that all features share;
//! 2. `catalogue`: the state machine [versions](version), and the kinds of metadata records;
//! 3. [`command`]: the table of commands, their replies and their effects;
//! 4. [`codec`]: how all of it becomes versioned, checked bytes;
//! 5. [`roost_storage_base`]: the file system, the log, the engines and file parts, which know nothing about chat;
//! 6. `cold`: the cold tier: atomic checkpoints and snapshots over such an engine;
//! 7. [`store`]: the hot tier, `apply`, queries, checkpoints, snapshots.
//!
//! Each feature has one module with its types, limits, keys, handlers and queries; [`reports`] is a small example. [`replay`] holds
//! what only old logs need.

mod catalogue;
pub mod limits;
pub mod model;
pub mod command;
pub mod codec;
pub(crate) mod cold;
pub mod store;

// The features.
pub mod messages;
mod threads;
pub mod reactions;
pub mod receipts;
pub mod conversations;
pub mod members;
pub mod governance;
pub mod relations;
mod profiles;
pub mod devices;
pub mod queues;
pub mod notifications;
mod presence;
pub mod signals;
pub mod reports;
mod search;
pub mod files;
pub mod retention;
pub mod legal_holds;
pub mod users;
pub mod webhooks;
pub mod bots;
pub mod settings;
pub mod wechat;
pub mod streams;
pub mod imports;
pub mod sites;
pub mod replay;

pub use catalogue::version;
pub use roost_storage_base::{
    Divergence, Fault, Gather, activity, background, engine, fs, log, parts, planted, timings,
};
