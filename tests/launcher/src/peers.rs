//! Raft timeouts for test clusters, and an optional mode that makes followers lag.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;

use crate::ports::free_address;
use crate::relay::Relay;

/// A leader survives a stall of about a second. More would prolong every test with a failover.
const PEER_LATENCY: Duration = Duration::from_millis(200);

pub(crate) static LAG: LazyLock<Duration> = LazyLock::new(|| {
    let text = std::env::var("ROOST_TEST_LAG_MS");
    Duration::from_millis(text.map_or(0, |ms| ms.parse().expect("ROOST_TEST_LAG_MS is a number")))
});

/// The setting `peer_latency`, which scales a node's timers, for tests whose subject is not a timeout.
pub fn peer_latency() -> Duration {
    PEER_LATENCY + *LAG
}

/// Gives [`peer_latency`] to the nodes that a command starts. A flag overrides it.
pub fn long_timeouts(command: &mut Command) -> &mut Command {
    command.env("ROOST_PEER_LATENCY", format!("{}ms", peer_latency().as_millis()))
}

/// Where a node must listen so that its peers reach it at `advertised`: usually that address itself.
///
/// With `ROOST_TEST_LAG_MS`, a relay between the two delays requests but not responses. Every follower then learns of a
/// commit that much later than the writer does, whichever node leads.
pub fn peer_listen(advertised: SocketAddr) -> SocketAddr {
    static RELAYED: Mutex<BTreeMap<SocketAddr, SocketAddr>> = Mutex::new(BTreeMap::new());
    if LAG.is_zero() {
        return advertised;
    }
    *RELAYED.lock().entry(advertised).or_insert_with(|| {
        let listen = free_address();
        lagging_relay().listen(advertised, listen).expect("the port is reserved");
        listen
    })
}

pub(crate) fn lagging_relay() -> Relay {
    let relay = Relay::default();
    relay.update(|link| link.delay_s[0] = LAG.as_secs_f64());
    relay
}
