//! Integration tests of Raft replicas on simulated disks and networks, in one binary to save link time.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

mod common;
mod elections;
mod golden;
mod history;
mod lagging;
mod log_bound;
mod openraft_suite;
mod snapshot_faults;
mod snapshot_disk_space;
