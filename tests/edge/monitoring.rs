//! Nodes expose everything that `monitoring/` queries.

use std::collections::BTreeSet;
use std::fs;

use crate::support::TestNode;

/// Metrics that appear only with peers, webhooks, requests, sites or a certificate.
const CONDITIONAL_METRICS: [&str; 17] = [
    "roost_finding",
    "roost_wechat_callbacks_total",
    "roost_certificate_expiry_timestamp_seconds",
    "roost_certificate_lifetime_seconds",
    "roost_peer_lag_entries",
    "roost_peer_reached",
    "roost_peer_clock_ahead_ms",
    "roost_webhook_lag_events",
    "roost_sessions",
    "roost_site_link_up",
    "roost_site_last_contact_time_ms",
    "roost_site_unsent_writes",
    "roost_site_unsent_age_seconds",
    "roost_site_behind",
    "roost_site_access_pending",
    "roost_site_refused_writes",
    "roost_site_clock_ahead_ms",
];

/// The metrics that a text names.
fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.starts_with("roost_") || word.starts_with("process_")).collect()
}

#[tokio::test]
async fn alerts_and_dashboard_use_the_metrics_that_a_node_exports() {
    let node = TestNode::start().await;
    node.ready().await;
    let (_, output) = node.http("GET", "/metrics", None, None).await;
    let output = metric_names(output.as_str().expect("a text")).into_iter().map(str::to_owned);
    let output: BTreeSet<String> = output.collect();
    for file in ["alerts.yml", "grafana.json"] {
        let path = format!("{}/monitoring/{file}", env!("CARGO_MANIFEST_DIR"));
        let text = fs::read_to_string(path).unwrap();
        let queried = metric_names(&text);
        assert!(queried.len() > 10, "{file}");
        assert!(!text.contains("[1m]"), "{file}: Prometheus scrapes once a minute by default");
        for name in queried {
            // A histogram without a value yet has no counts either.
            let family =
                ["_bucket", "_count", "_sum"].iter().find_map(|end| name.strip_suffix(end));
            let is_exported = output.contains(family.unwrap_or(name)) || output.contains(name);
            assert!(is_exported || CONDITIONAL_METRICS.contains(&name), "{file}: {name}");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_that_is_ready_takes_every_request() {
    for count in [1, 1, 1, 3] {
        let cluster = crate::cluster::Cluster::start(count).await;
        for index in 0..count as usize {
            let node = cluster.node(index);
            assert_eq!(
                node.node.cluster().store().active_version(),
                roost_storage::store::NEWEST_VERSION
            );
            let send = serde_json::json!({
                "send": { "to": "bob", "client_id": index.to_string(), "body": "hi", "mentions": ["bob"] },
            });
            node.admin_request("POST", "/v1/users/ann/requests", Some(send)).await;
            let (_, metrics) = node.http("GET", "/metrics", None, None).await;
            let metrics = metrics.as_str().unwrap();
            let peers =
                if metrics.contains("\nroost_is_leader 1") { count as usize - 1 } else { 0 };
            assert_eq!(metrics.matches("roost_peer_lag_entries{").count(), peers);
        }
    }
}
