//! Tests of the application features in `docs/applications.md`.

mod back_ends;
mod conversations;
mod filtered_streams;
mod governance;
mod reasons;
mod reports;
mod signals;
mod stops;
mod streaming;
mod versions;

use serde_json::{Value, json};

use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::{TestNode, code, eventually};

pub(crate) async fn node() -> TestNode {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node
}

/// Starts three nodes. Also returns their indexes, with the leader's first.
pub(crate) async fn cluster() -> (Cluster, [usize; 3]) {
    let cluster = Cluster::start(3).await;
    for index in 0..3 {
        wait_for_newest_version(cluster.node(index)).await;
    }
    let mut indexes = [0, 1, 2];
    indexes.sort_by_key(|index| cluster.node(*index).node.cluster().status().role != "leader");
    (cluster, indexes)
}

pub(crate) fn merge(mut fields: Value, extra: Value) -> Value {
    let Value::Object(extra) = extra else { panic!("an object") };
    fields.as_object_mut().unwrap().extend(extra);
    fields
}

pub(crate) fn unique_id() -> String {
    rand::random::<u64>().to_string()
}

/// Creates a group that its first member owns; returns its ID.
pub(crate) async fn group(node: &TestNode, members: &[&str], extra: Value) -> String {
    let fields = json!({ "kind": "group", "owner": members[0], "members": members });
    let created = node.admin_request("POST", "/v1/conversations", Some(merge(fields, extra))).await;
    created["conversation"].as_str().unwrap().to_owned()
}

/// The fields of a `send`.
pub(crate) fn message(id: &str, extra: Value) -> Value {
    merge(json!({ "conversation": id, "client_id": unique_id(), "body": "hi" }), extra)
}

/// The fields of an operation on one message.
pub(crate) fn message_fields(id: &str, seq: u64, extra: Value) -> Value {
    merge(json!({ "conversation": id, "seq": seq }), extra)
}

pub(crate) async fn send_message(node: &TestNode, user: &str, id: &str, extra: Value) -> u64 {
    ask(node, user, "send", message(id, extra)).await["seq"].as_u64().unwrap()
}

pub(crate) async fn recall(node: &TestNode, user: &str, id: &str, seq: u64) {
    ask(node, user, "recall", message_fields(id, seq, json!({ "client_id": unique_id() }))).await;
}

pub(crate) async fn history(node: &TestNode, user: &str, id: &str, extra: Value) -> Vec<Value> {
    let page = ask(node, user, "history", merge(json!({ "conversation": id }), extra)).await;
    page["messages"].as_array().unwrap().clone()
}

/// The error code of an HTTP request.
async fn refusal(node: &TestNode, method: &str, path: &str, body: Option<Value>) -> String {
    code(&node.http(method, path, Some(&node.backend_token()), body).await.1).to_owned()
}

/// The error code of an operation on behalf of a user.
async fn operation_error(node: &TestNode, user: &str, operation: &str, fields: Value) -> String {
    let path = format!("/v1/users/{user}/requests");
    refusal(node, "POST", &path, Some(json!({ operation: fields }))).await
}

/// Deletes a user with their messages.
pub(crate) async fn delete_user(node: &TestNode, user: &str) {
    node.admin_request("DELETE", &format!("/v1/users/{user}?messages=remove"), None).await;
    let path = format!("/v1/users/{user}/deletion");
    let is_done = async || node.admin_request("GET", &path, None).await["done"] == true;
    eventually("the user is deleted", is_done).await;
}

/// One field of each element of a list.
pub(crate) fn pluck(list: &Value, field: &str) -> Value {
    list.as_array().unwrap().iter().map(|element| element[field].clone()).collect()
}
