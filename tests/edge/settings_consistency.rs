//! A setting applies on every node to each request that starts after its change was acknowledged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::cluster::Cluster;
use crate::events::wait_for_webhooks;
use crate::support::{JsonClient, TestNode, code, eventually, free_address};

/// Each call of a receiver: the last part of its path, and its body.
pub(crate) type Calls = Arc<Mutex<Vec<(String, Value)>>>;

/// Starts a mock receiver that serves any `/{name}`. As a filter, it replaces each message with that name. Returns its
/// base URL and its calls.
pub(crate) async fn receiver() -> (String, Calls) {
    async fn record_call(
        State(calls): State<Calls>,
        Path(name): Path<String>,
        Json(call): Json<Value>,
    ) -> Json<Value> {
        calls.lock().push((name.clone(), call));
        Json(json!({ "body": name }))
    }
    let (calls, listener) = (Calls::default(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let url = format!("http://{}", listener.local_addr().unwrap());
    let routes = Router::new().route("/{name}", post(record_call)).with_state(Arc::clone(&calls));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (url, calls)
}

async fn set_policies(node: &TestNode, request: Value) {
    node.admin_request("PUT", "/v1/policies", Some(request)).await;
}

/// A client at each of three nodes.
async fn clients(cluster: &Cluster) -> Vec<JsonClient> {
    let mut clients = Vec::new();
    for index in 0..3 {
        clients.push(cluster.node(index).client(&format!("user{index}"), "phone").await);
    }
    clients
}

fn outcome(answer: &Value) -> &str {
    if answer["ok"].is_object() { "ok" } else { code(answer) }
}

fn group(name: usize) -> Value {
    json!({ "kind": "group", "members": [], "client_id": format!("g{name}") })
}

fn message(name: usize) -> Value {
    json!({ "to": "bob", "client_id": format!("m{name}"), "body": name.to_string() })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_holds_for_the_next_request_at_every_node() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let mut bob = cluster.node(0).client("bob", "phone").await;
    for round in 0..300 {
        // A silent client is disconnected.
        bob.ask(2, "ping", json!({})).await;
        let (policy, expected, seen) =
            [("back_end", "forbidden", 0), ("anyone", "ok", 1)][round % 2];
        let request = json!({ "groups": policy, "profiles": policy, "presence": policy });
        set_policies(cluster.node(round % 3), request).await;
        for client in &mut clients {
            client.request(2, "create_conversation", group(round)).await;
            client.request(3, "set_profile", json!({ "name": round.to_string() })).await;
        }
        clients[0].request(4, "presence", json!({ "users": ["bob"] })).await;
        for (index, client) in clients.iter_mut().enumerate() {
            for id in [2, 3] {
                assert_eq!(
                    outcome(&client.answer(id).await),
                    expected,
                    "round {round}, node {index}"
                );
            }
        }
        let online = clients[0].answer(4).await;
        assert_eq!(online["ok"]["bob"].as_array().map(Vec::len), Some(seen), "round {round}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_filter_that_was_set_last_decides_and_is_asked_once() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let (url, calls) = receiver().await;
    for round in 0..108 {
        // Cycle through setting, replacing and removing the filter.
        let (name, node) =
            ((round % 3 < 2).then(|| format!("filter-{round}")), cluster.node(round / 3 % 3));
        let params = name.as_ref().map(|name| {
            json!({ "url": format!("{url}/{name}"), "timeout_ms": 5_000, "otherwise": "refuse", "back_ends": true })
        });
        node.admin_request(if name.is_some() { "PUT" } else { "DELETE" }, "/v1/filter", params)
            .await;
        for client in &mut clients {
            client.request(2, "send", message(round)).await;
        }
        let request = Some(json!({ "send": message(round) }));
        cluster.node(round / 9 % 3).admin_request("POST", "/v1/users/shop/requests", request).await;
        for client in &mut clients {
            let sent = &client.answer(2).await["ok"];
            let page = json!({ "conversation": sent["conversation"], "limit": 1 });
            let stored = &client.ask(3, "history", page).await["ok"]["messages"][0];
            assert_eq!(stored["body"], name.clone().unwrap_or_else(|| round.to_string()));
        }
        // A lagging node may also call the one that was replaced.
        let asked = calls.lock().drain(..).filter(|(it, _)| Some(it) == name.as_ref()).count();
        assert_eq!(asked, name.map_or(0, |_| 4), "round {round}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_allowed_send_is_checked_without_the_leader() {
    let cluster = Cluster::start(2).await;
    let ((url, calls), index) = (receiver().await, cluster.follower());
    let mut alice = cluster.node(index).client("alice", "phone").await;
    assert_eq!(outcome(&alice.ask(2, "send", message(0)).await), "ok");
    set_policies(cluster.node(index), json!({ "direct": "contacts" })).await;
    let request = json!({ "url": format!("{url}/filter"), "timeout_ms": 5_000 });
    cluster.node(index).admin_request("PUT", "/v1/filter", Some(request)).await;
    assert_eq!(outcome(&alice.ask(2, "send", message(1)).await), "ok");
    let paused = cluster.pause(1 - index).await;
    alice.request(2, "send", message(2)).await;
    eventually("the filter is asked", async || calls.lock().len() == 2).await;
    drop(paused);
    assert_eq!(alice.answer(2).await["ok"]["seq"], 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_event_never_goes_to_an_address_that_its_webhook_had_before() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let (url, calls) = receiver().await;
    for round in 0..60 {
        let request = json!({ "url": format!("{url}/{round}"), "kinds": ["message"] });
        cluster.node(round % 3).admin_request("PUT", "/v1/webhooks/shop", Some(request)).await;
        assert_eq!(outcome(&clients[round / 3 % 3].ask(2, "send", message(round)).await), "ok");
    }
    wait_for_webhooks(cluster.node(0)).await;
    let mut received = std::collections::BTreeSet::new();
    for (name, call) in calls.lock().iter() {
        for event in call["events"].as_array().unwrap() {
            let round: usize = event["message"]["body"].as_str().unwrap().parse().unwrap();
            assert!(name.parse::<usize>().unwrap() >= round, "message {round} went to {name}");
            received.insert(round);
        }
    }
    assert_eq!(received.len(), 60);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_paused_applies_the_changes_that_it_missed() {
    let cluster = Cluster::start(3).await;
    let mut clients = clients(&cluster).await;
    let mut bobs = Vec::new();
    for index in 0..3 {
        bobs.push(cluster.node(index).client("bob", &index.to_string()).await);
    }
    for round in 0..20 {
        bobs[round % 3].ask(2, "ping", json!({})).await;
        let (policy, expected) = [("back_end", "forbidden"), ("anyone", "ok")][round % 2];
        let index = cluster.follower();
        let paused = cluster.pause(index).await;
        set_policies(
            cluster.node((index + 1) % 3),
            json!({ "groups": policy, "presence": policy }),
        )
        .await;
        let client = &mut clients[index];
        client.request(2, "create_conversation", group(round)).await;
        client.request(3, "presence", json!({ "users": ["bob"] })).await;
        drop(paused);
        assert_eq!(outcome(&client.answer(2).await), expected, "round {round}");
        let online = client.answer(3).await;
        assert_eq!(
            online["ok"]["bob"].as_array().unwrap().is_empty(),
            expected != "ok",
            "round {round}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_majority_does_not_use_policies_that_may_be_stale() {
    // The requests time out before the node closes its sessions for lack of a leader.
    let mut cluster =
        Cluster::start_with(2, |edge| edge.request_timeout = Duration::from_secs(3)).await;
    set_policies(cluster.node(0), json!({ "groups": "back_end" })).await;
    let index = cluster.follower();
    let mut alice = cluster.node(index).client("alice", "phone").await;
    cluster.kill(1 - index);
    alice.request(2, "presence", json!({ "users": ["alice"] })).await;
    alice.request(3, "create_conversation", group(0)).await;
    for id in [2, 3] {
        assert_eq!(code(&alice.answer(id).await), "not_available");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_hold_from_the_first_request_after_a_restart() {
    let mut node = TestNode::start().await;
    let (url, calls) = receiver().await;
    set_policies(&node, json!({ "groups": "back_end" })).await;
    let params = json!({ "url": format!("{url}/filter"), "timeout_ms": 5_000, "back_ends": true });
    node.admin_request("PUT", "/v1/filter", Some(params)).await;
    for round in 0..5 {
        let (data, keys) = node.stop().await;
        node = TestNode::start_on(data, keys, free_address(), BTreeMap::new(), |_| {}).await;
        let request = Some(json!({ "send": message(round) }));
        node.admin_request("POST", "/v1/users/shop/requests", request).await;
        assert_eq!(calls.lock().len(), round + 1);
        let mut alice = node.client("alice", "phone").await;
        assert_eq!(code(&alice.ask(2, "create_conversation", group(round)).await), "forbidden");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_keeps_its_order_while_settings_change_under_it() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(cluster.follower()).client("alice", "phone").await;
    assert_eq!(alice.ask(2, "send", message(0)).await["ok"]["seq"], 1);
    let changes = std::cell::Cell::new(0);
    let changing = async {
        loop {
            // Neither forbids these sends; the last one has each of them examined.
            let round = changes.replace(changes.get() + 1);
            let request = [json!({}), json!({ "add": "shared" }), json!({ "direct": "contacts" })];
            set_policies(cluster.node(round / 3 % 3), request[round % 3].clone()).await;
        }
    };
    let sending = async {
        const WINDOW: usize = 32;
        let mut next = 1;
        while changes.get() < 60 {
            alice.request(next as u64 + 10, "send", message(next)).await;
            if let Some(oldest) = next.checked_sub(WINDOW).filter(|oldest| *oldest > 0) {
                let sent = alice.answer(oldest as u64 + 10).await;
                let found = (&sent["ok"]["seq"], &sent["ok"]["duplicate"]);
                assert_eq!(found, (&json!(oldest + 1), &json!(false)), "{sent}");
            }
            next += 1;
        }
        assert!(next > 2 * WINDOW);
    };
    tokio::select! {
        () = sending => {}
        () = changing => {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rate_limit_that_is_raised_or_lifted_refuses_nothing_more() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut sent = 0..;
    let mut send = async || alice.ask(2, "send", message(sent.next().unwrap())).await;
    for (round, lifted) in [json!({ "user_rate": 6_000 }), json!({})].into_iter().enumerate() {
        set_policies(cluster.node(1), json!({ "user_rate": round + 1 })).await;
        for _ in 0..5 {
            assert_eq!(outcome(&send().await), "ok");
        }
        assert_eq!(outcome(&send().await), "rate_limited");
        set_policies(cluster.node(2), lifted).await;
        assert_eq!(outcome(&send().await), "ok");
    }
}
