//! The paths, requests and responses of the HTTP API. The server and the command line share them, and the OpenAPI description is
//! generated from them: their doc comments are its texts.
//!
//! A response field that released nodes lack is an `Option` or has `#[serde(default)]`, so that the command line works with
//! those nodes. `#[schema(required)]` marks such a field, or one that may be `null`, as always present today. IDs and limits
//! come from [`roost_protocol::schema`], by `#[schema(value_type = …)]`.

mod common;
mod path;
pub mod conversations;
pub mod users;
pub mod directory;
pub mod reports;
pub mod search;
pub mod accounts;
pub mod access;
pub mod events;
pub mod files;
pub mod imports;
pub mod pages;
pub mod sign_in;

pub mod health;
pub mod cluster;
pub mod verdict;
pub mod judge;
pub mod nodes;
pub mod authority;
pub mod backups;
pub mod disk;
pub mod erasure;
pub mod retention;
pub mod file_store;
pub mod queues;
pub mod policies;
pub mod usage;
pub mod filter;
pub mod webhooks;
pub mod incoming;
pub mod push;
pub mod wechat;
pub mod sites;
mod latency;
mod warning;

pub use common::{Deleted, ErrorResponse, Freshness, Removed};
pub use latency::{Latency, PeerLatency};
pub use path::{PathTemplate, escape};
pub use warning::Warning;
