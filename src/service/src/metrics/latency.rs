//! Metrics for round-trip time, sync time and the latency setting.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use roost_cluster::LatencyStatus;

use super::PeerLabels;
use super::register::metrics;

type Seconds = Gauge<f64, AtomicU64>;

metrics! {
    /// The gauges.
    pub(super) struct LatencyMetrics {
        pub(super) round_trip: Family<PeerLabels, Seconds> = "peer_round_trip_seconds",
            "Median of the latest round trips to the peer, in seconds; absent while it does not respond";
        sync: Seconds = "sync_time_seconds",
            "Median time of this node's latest Raft log syncs, in seconds; 0 before the first";
        expected: Seconds = "peer_latency_expected_seconds",
            "This node's peer_latency setting, in seconds";
        measured: Seconds = "peer_latency_measured_seconds",
            "Longest round trip plus sync time that this node or a voter has measured, in seconds";
        recommended: Seconds = "peer_latency_recommended_seconds",
            "The peer_latency to set on every node if it is too low or differs between nodes, in seconds; otherwise 0";
    }
}

impl LatencyMetrics {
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
