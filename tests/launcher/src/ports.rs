//! Ports on the loopback address that no other test gets, in this program or in another.
//!
//! A program reserves a block of ports by keeping its first one bound until it exits.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

use parking_lot::Mutex;

/// Below the system's ephemeral range and the fixed ports of some scripts, and above 10,080, which browsers refuse.
const PORTS: Range<u16> = 10_200..27_000;
const BLOCK: u16 = 200;

pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// An address at which nothing listens, unless the caller does.
pub fn free_address() -> SocketAddr {
    loopback(free_ports(1))
}

/// The first of `count` consecutive ports that are free for TCP and UDP.
///
/// No port is returned twice, since a stopped node needs its own again.
pub fn free_ports(count: u16) -> u16 {
    static UNUSED: Mutex<Range<u16>> = Mutex::new(0..0);
    assert!(count < BLOCK, "{count} ports do not fit in a block");
    let mut unused = UNUSED.lock();
    if unused.len() < count.into() {
        *unused = PORTS.step_by(BLOCK.into()).find_map(reserve).expect("a block of ports is free");
    }
    unused.start += count;
    unused.start - count
}

/// Reserves the block that starts at `first`, if all of it is free.
fn reserve(first: u16) -> Option<Range<u16>> {
    let reservation = UdpSocket::bind(loopback(first)).ok()?;
    let is_free = |address| TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok();
    let ports = first + 1..first + BLOCK;
    ports.clone().map(loopback).all(is_free).then(|| {
        std::mem::forget(reservation);
        ports
    })
}
