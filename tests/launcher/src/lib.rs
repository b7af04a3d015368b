//! Helpers for tests and benchmarks with real nodes: processes and signals, ports, deadlines, and a relay.
//!
//! Rust uses it as a library. Python and JavaScript drive [its program](serve_requests).
//! The fault runner in `prove/` ships in the program, and starts its nodes in network namespaces by itself.

mod launcher;
mod peers;
mod ports;
mod process;
mod program;
mod relay;
mod turn;
mod wait;

pub use launcher::{Launcher, command, get};
pub use peers::{long_timeouts, peer_latency, peer_listen};
pub use ports::{free_address, free_ports, loopback};
pub use process::{Process, log_tail, signal};
pub use program::serve_requests;
pub use relay::{Link, Relay};
pub use rustix::process::Signal;
pub use turn::{Load, take_turn};
pub use wait::{DEADLINE, Outcome, POLL, eventually, nonblocking, within};
