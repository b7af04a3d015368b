//! Replicas on simulated disks and networks. One program, since each costs a link.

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
