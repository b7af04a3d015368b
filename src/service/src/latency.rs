//! Reports measured peer round-trip times and log sync times for `GET /v1/cluster`.

use std::time::Duration;

use roost_api::{Latency, PeerLatency};
use roost_cluster::Cluster;

/// This node's latency status.
pub(crate) fn latency_status(cluster: &Cluster) -> Latency {
    let integer_ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let ms = |time: Duration| time.as_micros() as f64 / 1_000.0;
    let (status, mut latency_status) = (cluster.latency(), Latency::default());
    latency_status.expected_ms = integer_ms(status.expected);
    latency_status.measured_ms = status.measured.map(ms);
    latency_status.recommended_ms = status.advice.map(|advice| integer_ms(advice.value));
    latency_status.sync_ms = status.sync.map(ms);
    latency_status.avoids_leading = status.avoids_leading;
    for (id, measured) in status.peers {
        let peer: &mut PeerLatency = latency_status.peers.entry(id.to_string()).or_default();
        peer.round_trip_ms = ms(measured.round_trip);
        peer.sync_ms = measured.sync.map(ms);
        peer.expected_ms = measured.expected.map(integer_ms);
        peer.avoids_leading = measured.avoids_leading;
    }
    latency_status
}
