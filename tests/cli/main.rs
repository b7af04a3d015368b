//! Tests of the command line's output and exit codes, with real processes.
//!
//! One binary, so that it is linked once. Clusters under faults are in `tests/processes`.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "helpers of tests fail by panicking, and speak to who runs them"
)]

mod node;
mod process;

mod bench;
mod commands;
mod limits;
mod open_files;
mod dev;
mod tail;
mod user;
mod applications;
mod search;
mod import;
mod webhook;
mod backup;
mod chains;
mod bucket;
#[cfg(target_os = "linux")]
mod owner;
mod policy;
mod queue;
mod retention;
mod disk;
#[cfg(target_os = "linux")]
mod verify;
mod versions;
