//! Tests with real `roost` processes: commands, and nodes that are killed and restarted.
//!
//! One binary, so that the harness is compiled and linked once. Each test has its own cluster, and only a few run at a
//! time.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "helpers of tests fail by panicking, and speak to who runs them"
)]

mod harness;
mod node;
mod programs;
mod trace;

mod cli;
mod backups;
mod import;
mod refusals;
mod reconnect;
mod clocks;
mod repair;
mod replicas;
mod lost_nodes;
mod folders;
#[cfg(test)]
mod erasure;
mod files;
mod authority;
mod leaks;
mod hooks;
mod otlp;
mod slow_links;
mod diagnostics;
mod manual;
mod acme;
mod providers;
mod quick_start;
mod upgrade;
mod released_access;
mod released_data;
mod released_features;
mod released_sites;
mod replay;
