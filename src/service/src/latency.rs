//! Reports measured peer round-trip times and log sync times for `GET /v1/cluster`.

use std::time::Duration;

use roost_api::{Latency, PeerLatency};
use roost_cluster::Cluster;

/// This node's figures.
pub(crate) fn shown(cluster: &Cluster) -> Latency {
    let whole_ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let ms = |time: Duration| time.as_micros() as f64 / 1_000.0;
    let (status, mut shown) = (cluster.latency(), Latency::default());
    shown.expected_ms = whole_ms(status.expected);
    shown.measured_ms = status.measured.map(ms);
    shown.recommended_ms = status.advice.map(|advice| whole_ms(advice.value));
    shown.sync_ms = status.sync.map(ms);
    shown.avoids_leading = status.avoids_leading;
    for (id, measured) in status.peers {
        let peer: &mut PeerLatency = shown.peers.entry(id.to_string()).or_default();
        peer.round_trip_ms = ms(measured.round_trip);
        peer.sync_ms = measured.sync.map(ms);
        peer.expected_ms = measured.expected.map(whole_ms);
        peer.avoids_leading = measured.avoids_leading;
    }
    shown
}
