//! A webhook receives every event, despite node crashes and its own failures.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;

use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::harness::{Cluster, Sender, eventually};

const MESSAGES: usize = 240;

/// A receiver's events in order, and its call count.
#[derive(Default)]
struct Received {
    events: Vec<Value>,
    calls: usize,
}

impl Received {
    /// The messages' texts, deduplicated by event ID.
    fn bodies(&self) -> Vec<&str> {
        let mut known = HashSet::new();
        let first = self.events.iter().filter(|event| known.insert(event["id"].as_str()));
        first.filter_map(|event| event["message"]["body"].as_str()).collect()
    }
}

/// Listens until the process ends. Each third call fails: some before it is recorded, some after.
fn listen(received: &Arc<Mutex<Received>>) -> SocketAddr {
    let received = Arc::clone(received);
    let response = move |Json(call): Json<Value>| async move {
        let mut received = received.lock();
        received.calls += 1;
        if received.calls % 6 == 2 {
            return StatusCode::SERVICE_UNAVAILABLE;
        }
        received.events.extend(call["events"].as_array().unwrap().iter().cloned());
        if received.calls % 6 == 5 { StatusCode::BAD_GATEWAY } else { StatusCode::NO_CONTENT }
    };
    let (sender, address) = std::sync::mpsc::channel();
    thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            sender.send(listener.local_addr().unwrap()).unwrap();
            axum::serve(listener, Router::new().route("/", post(response))).await.unwrap();
        });
    });
    address.recv().unwrap()
}

#[test]
fn a_backend_receives_everything_whoever_is_killed() {
    let mut cluster = Cluster::start(3, &[]);
    let received = Arc::default();
    let webhook = json!({ "url": format!("http://{}/", listen(&received)), "kinds": ["message"] });
    eventually("the cluster knows webhooks", || {
        let (status, _) = cluster.ask(0, "PUT", "/v1/webhooks/shop", &webhook)?;
        (status == 201).then_some(())
    });
    let mut alice = Sender::new(&cluster, "alice");
    let sent: Vec<String> = (0..MESSAGES).map(|number| number.to_string()).collect();
    for (number, body) in sent.iter().enumerate() {
        alice.send(&cluster, "bob", body);
        if number == MESSAGES / 4 || number == MESSAGES / 2 {
            // The leader is the node that calls webhooks.
            let leader = cluster.leader();
            cluster.kill(leader);
            cluster.restart(leader);
        }
        if number == MESSAGES * 3 / 4 {
            for node in 0..3 {
                cluster.kill(node);
            }
            for node in 0..3 {
                cluster.restart(node);
            }
        }
    }
    eventually("everything came", || (received.lock().bodies().len() >= MESSAGES).then_some(()));
    assert_eq!(received.lock().bodies(), sent);
}
