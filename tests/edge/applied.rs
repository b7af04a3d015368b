//! A test helper that shares the highest applied index among a cluster's clients, so that each reads what another wrote
//! or saw.
//!
//! It is not used where the server itself guarantees a fresh read: HTTP, `connect`, a linearizable pull, and a
//! connection's own writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use crate::cluster::Cluster;

/// The operations that take `applied`.
const READS: [&str; 11] = [
    "browse",
    "pull",
    "history",
    "search",
    "conversations",
    "members",
    "conversation",
    "unread",
    "readers",
    "reactions",
    "relations",
];

/// One connection's index, and the highest among its clones.
#[derive(Clone, Default)]
pub(crate) struct Applied {
    own: u64,
    highest: Arc<AtomicU64>,
}

impl Applied {
    /// Records the index in an HTTP response or an envelope.
    pub(crate) fn observe(&mut self, received: &Value) {
        for body in [received, &received["ok"], &received["items"]] {
            self.own = self.own.max(body["applied"].as_u64().unwrap_or(0));
        }
        self.highest.fetch_max(self.own, Ordering::Relaxed);
    }

    /// Makes a read wait for what other connections have seen, unless it names an index itself.
    pub(crate) fn add_to(&self, operation: &str, fields: &mut Value) {
        let highest = self.highest.load(Ordering::Relaxed);
        if highest > self.own && READS.contains(&operation) && fields["linearizable"] != true {
            fields.as_object_mut().unwrap().entry("applied").or_insert(json!(highest));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_at_a_follower_reads_what_another_client_wrote() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.follower();
    let mut alice = cluster.node((follower + 1) % 3).client("alice", "phone").await;
    let mut bob = cluster.node(follower).client("bob", "phone").await;
    for n in 1..=20 {
        let message = json!({ "to": "bob", "client_id": n.to_string(), "body": "hi" });
        alice.ask(2, "send", message).await;
        assert_eq!(bob.ask(2, "unread", json!({})).await["ok"]["unread"], n);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_reads_its_own_writes_at_a_follower() {
    let cluster = Cluster::start(3).await;
    let node = cluster.node(cluster.follower());
    let group = json!({ "owner": "alice", "kind": "group", "members": ["bob"] });
    let token = node.backend_token();
    let group = node.http("POST", "/v1/conversations", Some(&token), Some(group)).await.1;
    let messages =
        format!("/v1/conversations/{}/messages", group["conversation"].as_str().unwrap());
    let start = node.admin_request("GET", "/v1/events", None).await;
    let feed = format!("/v1/events?limit=100&after={}", start["next"].as_str().unwrap());
    for n in 0..60 {
        let body = format!("message {n}.");
        let message = json!({ "sender": "alice", "client_id": n.to_string(), "body": body });
        let (status, sent) = node.http("POST", &messages, Some(&token), Some(message)).await;
        assert!(status < 300, "{sent}");
        assert!(node.node.cluster().acknowledged_index() >= sent["applied"].as_u64().unwrap());
        let path = [&feed, &messages][n % 2];
        let read = node.http("GET", path, Some(&token), None).await.1;
        assert!(read.to_string().contains(&body), "{path} lacks {body}: {read}");
    }
}
