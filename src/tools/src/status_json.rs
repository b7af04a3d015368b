//! Serializes a node's entry in `roost status --json`: a subset of its status, omitting fields that older nodes lack.
//!
//! Some released field names are nonstandard: `rules` and `knows_rules` are the active and the newest supported state
//! machine version, and `room` is disk usage.

use std::collections::BTreeMap;

use roost_api::Latency;
use roost_api::Warning;
use roost_api::authority::CaRotation;
use roost_api::backups::BackupHealth;
use roost_api::cluster::{
    ClusterNode, DiskUsage, NodeStatus, PeerStatus, StateDigest, StoreCounts, TimeStatus,
};
use roost_api::disk::EvictionBlocked;
use serde::{Serialize, Serializer};

/// The fields of [`NodeStatus`] that are printed, in this order.
#[derive(Serialize)]
#[serde(remote = "NodeStatus")]
struct Printed {
    node: u64,
    role: String,
    removed: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    outdated_nodes: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ca_rotation: Option<CaRotation>,
    #[serde(skip_serializing_if = "Option::is_none")]
    build: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "rules")]
    active_version: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "knows_rules")]
    supported_version: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ready: Option<bool>,
    leader: Option<u64>,
    term: u64,
    last_log: Option<u64>,
    committed: Option<u64>,
    applied: Option<u64>,
    checkpoint: Option<u64>,
    digest: Option<StateDigest>,
    #[serde(with = "PrintedCounts")]
    counts: StoreCounts,
    #[serde(serialize_with = "members")]
    nodes: BTreeMap<u64, ClusterNode>,
    peers: BTreeMap<u64, PeerStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<TimeStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "room")]
    disk_space: Option<DiskUsage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    eviction_blocked: Option<EvictionBlocked>,
    #[serde(skip_serializing_if = "Option::is_none")]
    backups: Option<BackupHealth>,
    #[serde(skip_serializing_if = "Option::is_none")]
    alarm: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    latency: Option<Latency>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Warning>,
}

#[derive(Serialize)]
#[serde(remote = "StoreCounts")]
struct PrintedCounts {
    users: u64,
    conversations: u64,
    messages: u64,
    references: u64,
}

#[derive(Serialize)]
#[serde(remote = "ClusterNode")]
struct PrintedMember {
    client_addr: String,
    peer_addr: String,
    voter: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    replica: bool,
}

fn members<S: Serializer>(nodes: &BTreeMap<u64, ClusterNode>, to: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Member<'a>(#[serde(with = "PrintedMember")] &'a ClusterNode);

    to.collect_map(nodes.iter().map(|(id, node)| (id, Member(node))))
}

/// Serializes the printed fields of a node that answered.
pub(crate) fn serialize<S: Serializer>(
    status: &Option<NodeStatus>,
    to: S,
) -> Result<S::Ok, S::Error> {
    match status {
        Some(status) => Printed::serialize(status, to),
        None => to.serialize_none(),
    }
}

#[cfg(test)]
mod tests {
    use crate::survey::Answer;
    use crate::survey::tests::silence;

    #[test]
    fn the_first_releases_response_is_read_and_printed_as_ever() {
        let response = r#"{"applied":9,"checkpoint":null,"committed":9,"connected_devices":0,
            "counts":{"conversations":2,"dedup":6,"devices":5,"messages":3,"references":4,"users":1},
            "digest":{"applied":9,"value":"aa"},"last_log":9,"leader":1,"node":1,
            "nodes":{"1":{"client_addr":"a:1","matched":null,"peer_addr":"a:2","store_id":7,"voter":true}},
            "purged":null,"ready":true,"role":"leader","term":2,
            "tiers":{"checkpoint":null,"cold_bytes":0,"dirty_bytes":0,"warm_bytes":0},"version":"0.1.0"}"#;
        let status = Some(serde_json::from_str(response).unwrap());
        let answers = [Answer { status, error: None, ..silence("a:1") }, silence("b:1")];
        let printed = r#"[{"address":"a:1","node":1,"role":"leader","removed":null,"ready":true,"leader":1,"term":2,
            "last_log":9,"committed":9,"applied":9,"checkpoint":null,"digest":{"applied":9,"value":"aa"},
            "counts":{"users":1,"conversations":2,"messages":3,"references":4},
            "nodes":{"1":{"client_addr":"a:1","peer_addr":"a:2","voter":true}},"peers":{}},
            {"address":"b:1","error":"connection refused"}]"#;
        let printed: String = printed.lines().map(str::trim).collect();
        assert_eq!(serde_json::to_string(&answers).unwrap(), printed);
    }
}
