//! What a team needs: channels, notifications, incoming webhooks, guests, retention and legal holds.

mod channels;
mod compliance;
mod guests;
mod hooks;

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use crate::bots::wait_for_newest_version;
use crate::support::{JsonClient, TestNode};

async fn start() -> TestNode {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node
}

pub(crate) async fn make_guest(node: &TestNode, user: &str, conversations: &[&Value], for_ms: u64) {
    let guest = json!({ "until_ms": roost_cluster::host::unix_ms() + for_ms, "conversations": conversations });
    node.admin_request("PUT", &format!("/v1/users/{user}/guest"), Some(guest)).await;
}

/// A user with a connection.
struct Person(JsonClient);

impl Person {
    async fn all<const N: usize>(node: &TestNode, users: [&str; N]) -> [Self; N] {
        let mut all = Vec::new();
        for user in users {
            all.push(Self(node.client(user, "laptop").await));
        }
        all.try_into().ok().unwrap()
    }

    async fn ask(&mut self, operation: &str, mut fields: Value) -> Value {
        static NEXT: AtomicU64 = AtomicU64::new(100);
        let id = NEXT.fetch_add(1, Ordering::Relaxed);
        if ["send", "edit", "recall", "create_conversation"].contains(&operation) {
            fields["client_id"] = id.to_string().into();
        }
        self.0.ask(id, operation, fields).await
    }

    async fn ok(&mut self, operation: &str, fields: Value) -> Value {
        let mut response = self.ask(operation, fields).await;
        assert!(response["ok"].is_object(), "{operation}: {response}");
        response["ok"].take()
    }

    /// A refusal's reason, or else its code.
    async fn refusal(&mut self, operation: &str, fields: Value) -> String {
        let response = self.ask(operation, fields).await;
        let error = &response["error"];
        error["reason"]
            .as_str()
            .or(error["code"].as_str())
            .unwrap_or_else(|| panic!("{operation}: {response}"))
            .to_owned()
    }

    async fn create(&mut self, name: &str, members: &[&str], terms: Value) -> Value {
        let group = json!({ "kind": "group", "name": name, "members": members, "terms": terms });
        self.ok("create_conversation", group).await["conversation"].take()
    }

    async fn say(&mut self, id: &Value, body: &str) -> Value {
        self.ok("send", json!({ "conversation": id, "body": body })).await["seq"].take()
    }

    async fn history(&mut self, id: &Value) -> Value {
        self.ok("history", json!({ "conversation": id })).await["messages"].take()
    }

    async fn summary(&mut self, id: &Value) -> Value {
        self.ok("conversation", json!({ "conversation": id })).await["conversation"].take()
    }

    async fn browse(&mut self, fields: Value) -> Value {
        column(&self.ok("browse", fields).await["conversations"], "name")
    }

    async fn is_notified(&mut self, id: &Value, seq: &Value) -> bool {
        self.ok("notification", json!({ "conversation": id, "seq": seq })).await["notify"] == true
    }
}

fn open() -> Value {
    json!({ "join": "anyone", "listed": true })
}

fn column(rows: &Value, name: &str) -> Value {
    rows.as_array()
        .unwrap_or_else(|| panic!("no list: {rows}"))
        .iter()
        .map(|it| it[name].clone())
        .collect()
}
