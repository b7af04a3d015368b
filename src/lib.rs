//! The `roost` program: its command line ([`cli`]), and the server's crates under their public paths.
//!
//! Reading order: [`config`], [`keys`] and [`auth`] (what a node is told and owns), [`roost_service`] (every operation),
//! [`edge`] (listeners, sessions, HTTP), [`node`] (how it is all put together).

pub mod cli;
mod log_lines;

pub use roost_config as config;
pub use roost_config::{auth, joined, keys, open_files};
pub use roost_edge as edge;
pub use roost_node as node;
