//! The addresses and settings with which nodes start.

use std::net::SocketAddr;

use roost_launcher::free_address;

use super::{Cluster, Node};

impl Cluster {
    /// Keeps the shipped timeouts, for tests of those timeouts.
    pub(crate) fn with_default_timeouts(mut self) -> Self {
        self.has_long_timeouts = false;
        self
    }

    /// Nodes that start from now on reach this one through a relay.
    pub(crate) fn route_through(&mut self, node: usize, relay: SocketAddr) {
        self.nodes[node].relay = Some(relay);
    }

    /// Nodes that start from now on get this flag too.
    pub(crate) fn set(&mut self, flag: &str) {
        self.settings.push(flag.to_owned());
    }
}

/// Stopped nodes with free addresses.
pub(super) fn free_addresses(count: usize) -> Vec<Node> {
    (0..count)
        .map(|_| Node {
            client: free_address(),
            peer: free_address(),
            relay: None,
            program: None,
            process: None,
        })
        .collect()
}
