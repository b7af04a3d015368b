//! Responses to clients while their node installs a snapshot.

use std::fs;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Instant;

use axum::body::Bytes;
use roost_cluster::Observer as _;
use roost_config::auth::Auth;
use roost_edge::{EdgeOptions, Hub, LocalEdge};
use roost_protocol::Encoding;
use serde_json::{Value, json};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::timeout;

use crate::concurrent::node_signed_token;
use crate::support::{DEADLINE, TestNode, bodies, code};

/// Starts installing a snapshot of the node's own state, and returns a closure that lets the install finish.
///
/// `None` if the node applied another entry after the export. The node is then unusable: its store is behind its log,
/// which no real snapshot causes, and the next entry stops it.
fn begin_install(node: &TestNode) -> Option<impl FnOnce() + use<>> {
    let store = node.node.cluster().store().clone();
    store.checkpoint().unwrap();
    let snapshot = store.export_snapshot().unwrap();
    let received = store.incoming_snapshot_path();
    fs::copy(node.data().join(&snapshot.path), node.data().join(&received)).unwrap();

    // An install waits for the queries under way, so this one holds it up.
    let (query_started, started) = mpsc::channel();
    let (resume, resumed) = mpsc::channel();
    let scanned = store.clone();
    let query = thread::spawn(move || {
        scanned.view(|_| {
            query_started.send(()).unwrap();
            resumed.recv().unwrap();
            Ok(())
        })
    });
    started.recv().unwrap();
    let replaced = store.clone();
    let install = thread::spawn(move || replaced.import_snapshot(&received));
    let deadline = Instant::now() + DEADLINE;
    while store.try_view(|_| Ok(())).is_some() {
        assert!(Instant::now() < deadline, "the install does not begin");
        thread::yield_now();
    }
    let finish = move || {
        resume.send(()).unwrap();
        query.join().unwrap().unwrap();
        install.join().unwrap().unwrap();
    };
    if store.applied_state().applied == snapshot.state.applied {
        return Some(finish);
    }
    finish();
    None
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_are_refused_at_once_while_a_snapshot_is_installed() {
    let deadline = Instant::now() + DEADLINE;
    let (node, mut alice, sent, finish) = loop {
        let node = TestNode::start().await;
        // A new node publishes its keys in entries of its own.
        node_signed_token(&node).await;
        let mut alice = node.client("alice", "app").await;
        let message = json!({ "to": "bob", "client_id": "1", "body": "before" });
        let sent = alice.ask(2, "send", message).await;
        if let Some(finish) = begin_install(&node) {
            break (node, alice, sent, finish);
        }
        assert!(Instant::now() < deadline, "the node never rests");
    };
    let conversation = sent["ok"]["conversation"].as_str().unwrap().to_owned();

    let admin = node.admin();
    for path in [
        "/v1/users/bob/queue",
        "/v1/users/bob/queue?local=true",
        "/v1/users/bob/devices?local=true",
        &format!("/v1/conversations/{conversation}?local=true"),
    ] {
        let (status, response) = node.http("GET", path, Some(&admin), None).await;
        assert_eq!((status, code(&response)), (503, "not_available"), "{path}");
    }
    let reads = [
        ("pull", json!({ "after": 0 })),
        ("history", json!({ "conversation": conversation })),
        ("conversations", json!({})),
    ];
    for (id, (operation, fields)) in (10..).zip(&reads) {
        let response = alice.ask(id, operation, fields.clone()).await;
        assert_eq!(code(&response), "not_available", "{operation}");
        assert_eq!(response["error"]["retry"], true, "{operation}");
    }
    let mut late = node.websocket().await;
    let refused = late.connect(&node.token("alice"), "app", json!({})).await;
    assert_eq!(code(&refused), "not_available");
    for (path, status) in [("/healthz", 200), ("/v1/cluster", 200), ("/readyz", 503)] {
        assert_eq!(node.http("GET", path, Some(&admin), None).await.0, status, "{path}");
    }

    finish();
    for (id, (operation, fields)) in (20..).zip(&reads) {
        let response = alice.ask(id, operation, fields.clone()).await;
        assert!(response.get("ok").is_some(), "{response}");
    }
    let (_, page) = node.http("GET", "/v1/users/bob/queue", Some(&admin), None).await;
    assert_eq!(bodies(page["items"].as_array().unwrap()), ["before"]);
}

/// Sessions that get no apply notifications, so that every change reaches them as if by snapshot.
fn edge_without_notifications(node: &TestNode) -> (LocalEdge, Arc<Hub>) {
    let auth = Auth::load(&node.keys.token, &[] as &[&Path], &[] as &[&Path]).unwrap();
    let (hub, options) = (Hub::new(), EdgeOptions::on(node.address()));
    (LocalEdge::new(node.node.cluster().clone(), Arc::clone(&hub), auth, options), hub)
}

/// A client of such a session.
struct Device(Sender<Bytes>, Receiver<Bytes>);

impl Device {
    async fn connect(edge: &LocalEdge, token: &str, id: &str) -> Self {
        let ((requests, from_client), (to_client, frames)) = (channel(8), channel(8));
        let edge = edge.clone();
        tokio::spawn(async move { edge.carry(Encoding::Json, from_client, to_client).await });
        let mut device = Self(requests, frames);
        device
            .ask("connect", json!({ "token": token, "device": { "id": id, "kind": "app" } }))
            .await;
        device
    }

    async fn ask(&mut self, operation: &str, fields: Value) {
        self.0.send(json!({ "id": 1, operation: fields }).to_string().into()).await.unwrap();
        let response = self.next().await;
        assert!(response["ok"].is_object(), "{response}");
    }

    async fn next(&mut self) -> Value {
        loop {
            let frame = timeout(DEADLINE, self.1.recv()).await.unwrap().unwrap();
            if !frame.is_empty() {
                return serde_json::from_slice(&frame).unwrap();
            }
        }
    }
}

/// Makes a change that ends the connection of Alice's phone, but not that of `other`'s laptop.
async fn assert_install_disconnects(method: &str, path: &str, other: &str) {
    let node = TestNode::start().await;
    let (edge, hub) = edge_without_notifications(&node);
    let mut phone = Device::connect(&edge, &node.token("alice"), "phone").await;
    let mut laptop = Device::connect(&edge, &node.token(other), "laptop").await;
    node.admin_request(method, path, None).await;
    phone.ask("ping", json!({})).await;
    hub.state_replaced();
    assert_eq!(phone.next().await["closing"]["code"], "unauthorized");
    laptop.ask("ping", json!({})).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_the_installed_state_does_not_have_is_disconnected() {
    assert_install_disconnects("DELETE", "/v1/users/alice/devices/phone", "alice").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_suspension_that_arrives_in_a_snapshot_ends_the_connection() {
    assert_install_disconnects("PUT", "/v1/users/alice/suspension", "bob").await;
}
