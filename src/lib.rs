//! The `roost` program: its command line ([`cli`]).
//!
//! Reading order: [`roost_config`] (what a node is told and owns), [`roost_service`] (every operation), [`roost_edge`] (listeners,
//! sessions, HTTP), [`roost_node`] (how it is all put together).

pub mod cli;
mod log_lines;
