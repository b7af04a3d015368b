//! Helpers for tests and benchmarks with real nodes: processes and signals, ports, deadlines, and slow links.
//!
//! The fault runner in `prove/` ships in the program, and starts its nodes in network namespaces by itself.

mod launcher;
mod narrow_link;
mod peers;
mod ports;
mod process;
mod turn;
mod wait;

pub use launcher::{Launcher, command, get};
pub use narrow_link::NarrowLink;
pub use peers::{long_timeouts, peer_latency, peer_listen};
pub use ports::{free_address, free_ports, loopback};
pub use process::{Process, log_tail, signal};
pub use rustix::process::Signal;
pub use turn::{Load, take_turn};
pub use wait::{DEADLINE, Outcome, POLL, eventually, nonblocking, within};
