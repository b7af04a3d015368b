//! Metrics for round-trip time, sync time and the latency setting.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use roost_cluster::LatencyStatus;

use super::PeerLabels;

type Seconds = Gauge<f64, AtomicU64>;

/// The gauges.
#[derive(Debug, Default)]
pub(super) struct LatencyMetrics {
    pub(super) round_trip: Family<PeerLabels, Seconds>,
    sync: Seconds,
    expected: Seconds,
    measured: Seconds,
    recommended: Seconds,
}

impl LatencyMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "peer_round_trip_seconds",
            "Median of the latest round trips to the peer, in seconds; absent while it does not respond",
            self.round_trip.clone(),
        );
        registry.register(
            "sync_time_seconds",
            "Median time of this node's latest Raft log syncs, in seconds; 0 before the first",
            self.sync.clone(),
        );
        registry.register(
            "peer_latency_expected_seconds",
            "This node's peer_latency setting, in seconds",
            self.expected.clone(),
        );
        registry.register(
            "peer_latency_measured_seconds",
            "Longest round trip plus sync time that this node or a voter has measured, in seconds",
            self.measured.clone(),
        );
        registry.register(
            "peer_latency_recommended_seconds",
            "The peer_latency to set on every node if it is too low or differs between nodes, in seconds; otherwise 0",
            self.recommended.clone(),
        );
    }

    pub(super) fn refresh(&self, status: LatencyStatus) {
        let seconds = |time: Option<Duration>| time.unwrap_or_default().as_secs_f64();
        self.round_trip.clear();
        for (peer, measured) in status.peers {
            self.round_trip
                .get_or_create(&PeerLabels { peer })
                .set(measured.round_trip.as_secs_f64());
        }
        self.sync.set(seconds(status.sync));
        self.expected.set(status.expected.as_secs_f64());
        self.measured.set(seconds(status.measured));
        self.recommended.set(seconds(status.advice.map(|advice| advice.value)));
    }
}
