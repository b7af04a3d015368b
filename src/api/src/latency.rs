//! Round trips and sync times, in `GET /v1/cluster`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What a node has measured of its links and its disk, and whether `peer_latency` fits that.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Latency {
    /// Its `peer_latency`, in milliseconds.
    pub expected_ms: u64,
    /// The longest round trip plus sync time that it or a voter has measured.
    #[schema(required)]
    pub measured_ms: Option<f64>,
    /// The value to set on every node, if the setting is too low or differs between nodes.
    #[schema(required)]
    pub recommended_ms: Option<u64>,
    /// How long its latest log syncs took; null before the first.
    #[schema(required)]
    pub sync_ms: Option<f64>,
    /// Whether it leads only when no other node can.
    pub avoids_leading: bool,
    /// The peers that answer it, by node ID.
    pub peers: BTreeMap<String, PeerLatency>,
}

/// The round-trip time to a peer, and the values that the peer reports.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct PeerLatency {
    /// The round trip to it, in milliseconds.
    pub round_trip_ms: f64,
    /// How long its latest log syncs took; null if it does not say.
    #[schema(required)]
    pub sync_ms: Option<f64>,
    /// Its `peer_latency`; null for a node of an earlier release.
    #[schema(required)]
    pub expected_ms: Option<u64>,
    /// Whether it leads only when no other node can.
    pub avoids_leading: bool,
}
