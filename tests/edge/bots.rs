//! Webhooks and bots continue after unusable events and responses.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use roost_cluster::host::unix_ms;
use roost_storage::store::NEWEST_VERSION;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::events::wait_for_webhooks;
use crate::support::{TestNode, bodies, eventually};

/// A mock webhook receiver, which records the events of accepted calls.
pub(crate) struct Hook {
    pub(crate) url: String,
    /// The events of each.
    calls: Arc<Mutex<Vec<Vec<Value>>>>,
}

impl Hook {
    /// Sets a webhook whose receiver answers a call's events with a status and a body. A 429 asks for a long pause.
    pub(crate) async fn set(
        node: &TestNode,
        name: &str,
        mut settings: Value,
        respond: fn(&[Value]) -> (u16, String),
    ) -> Self {
        let calls = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&calls);
        let handler = move |Json(call): Json<Value>| async move {
            let events = call["events"].as_array().unwrap();
            let (status, body) = respond(events);
            recorded.lock().extend((status == 200).then(|| events.clone()));
            (StatusCode::from_u16(status).unwrap(), [("retry-after", "1800")], body)
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        tokio::spawn(async {
            axum::serve(listener, Router::new().route("/", post(handler))).await
        });
        settings["url"] = url.clone().into();
        let path = format!("/v1/webhooks/{name}");
        let (status, created) = node.http("PUT", &path, Some(&node.admin()), Some(settings)).await;
        assert!(status < 300, "{created}");
        Self { url, calls }
    }

    pub(crate) fn events(&self) -> Vec<Value> {
        self.calls.lock().concat()
    }

    pub(crate) fn call_sizes(&self) -> Vec<usize> {
        self.calls.lock().iter().map(Vec::len).collect()
    }

    fn message_ids(&self) -> Vec<String> {
        let messages = self.events().into_iter().filter(|event| event["kind"] == "message");
        messages.map(|event| event["id"].to_string()).collect()
    }
}

/// Waits until the newest state machine version is active.
pub(crate) async fn wait_for_newest_version(node: &TestNode) {
    eventually("the newest rules", async || {
        node.node.cluster().store().active_version() == NEWEST_VERSION
    })
    .await;
}

/// Runs an operation on behalf of a user.
pub(crate) async fn ask(node: &TestNode, user: &str, operation: &str, fields: Value) -> Value {
    let path = format!("/v1/users/{user}/requests");
    node.admin_request("POST", &path, Some(json!({ operation: fields }))).await
}

async fn send_message(node: &TestNode, to: &str, body: &str) {
    let id = rand::random::<u64>().to_string();
    ask(node, "alice", "send", json!({ "to": to, "client_id": id, "body": body })).await;
}

async fn status(node: &TestNode) -> Value {
    node.admin_request("GET", "/v1/webhooks", None).await["webhooks"][0].take()
}

/// What bots have sent to Alice.
async fn replies(node: &TestNode) -> Vec<Value> {
    let queue = node.admin_request("GET", "/v1/users/alice/queue?limit=500", None).await;
    let is_reply =
        |item: &&Value| item["kind"] == "message" && item["message"]["sender"] != "alice";
    queue["items"].as_array().unwrap().iter().filter(is_reply).cloned().collect()
}

fn echo(events: &[Value]) -> (u16, String) {
    let messages = events.iter().filter(|event| event["kind"] == "message");
    let replies = messages.map(
        |event| json!({ "conversation": event["conversation"], "body": event["message"]["body"] }),
    );
    (200, json!({ "replies": replies.collect::<Vec<_>>() }).to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bot_continues_after_a_bad_answer_and_a_replay_sends_only_the_missing_replies() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let faulty = |events: &[Value]| {
        let reply = match bodies(events)[0] {
            "long" => json!({ "to": "alice", "body": "x".repeat(70_000) }),
            "huge" => json!({ "to": "alice", "body": "x".repeat(3_000_000) }),
            "null" => json!({ "to": "alice", "body": null }),
            "stranger" => json!({ "conversation": "g-0-9", "body": "" }),
            "html" => return (200, "<html>".to_owned()),
            body => json!({
                "to": "alice", "body": body, "reply_to": 1, "mentions": ["alice"],
                "data": { "ticket": "17" }, "silent": true,
            }),
        };
        (200, json!({ "replies": [reply] }).to_string())
    };
    let first = Hook::set(&node, "bot", json!({ "user": "bot" }), faulty).await;
    for body in ["one", "long", "huge", "two", "three", "null", "stranger", "html", "four"] {
        send_message(&node, "bot", body).await;
        wait_for_webhooks(&node).await;
    }
    let sent = replies(&node).await;
    assert_eq!(bodies(&sent), ["one", "two", "three", "four"]);
    let fields = ["reply_to", "mentions", "data", "silent"].map(|name| &sent[0]["message"][name]);
    assert_eq!(json!(fields), json!([1, ["alice"], { "ticket": "17" }, true]));
    let dropped = status(&node).await["dropped"].take();
    assert_eq!(
        (&dropped["count"], &dropped["last"]),
        (&json!(5), &json!("the response is not a JSON object"))
    );

    let repaired = Hook::set(&node, "bot", json!({ "user": "bot" }), echo).await;
    for round in 1..=2 {
        let replay = Some(json!({}));
        node.http("POST", "/v1/webhooks/bot/replay", Some(&node.admin()), replay).await;
        wait_for_webhooks(&node).await;
        assert_eq!(repaired.message_ids(), vec![first.message_ids(); round].concat());
        assert_eq!(
            bodies(&replies(&node).await)[4..],
            ["long", "huge", "null", "stranger", "html"]
        );
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_bots_stop_answering_each_other_and_their_events_have_different_ids() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let group = json!({ "kind": "group", "members": ["one", "two"], "client_id": "g" });
    let group = ask(&node, "alice", "create_conversation", group).await["conversation"].take();
    let one = Hook::set(&node, "one", json!({ "user": "one", "max_bot_chain": 4 }), echo).await;
    let two = Hook::set(&node, "two", json!({ "user": "two", "max_bot_chain": 4 }), echo).await;
    for round in 0..2 {
        let before = replies(&node).await.len();
        let message =
            json!({ "conversation": group, "client_id": round.to_string(), "body": "hi" });
        ask(&node, "alice", "send", message).await;
        let store = node.node.cluster().store();
        eventually("the bots are silent", async || {
            let tail = || store.queue_bounds(&"one".parse().unwrap()).unwrap().tail;
            store.feed().webhooks.iter().all(|(_, hook)| hook.taken == tail())
        })
        .await;
        let count = replies(&node).await.len() - before;
        assert!((4..=9).contains(&count), "{count}");
    }
    let shown = node.admin_request("GET", "/v1/webhooks", None).await;
    assert_eq!(shown["webhooks"][0]["max_bot_chain"], 4);
    assert!(shown.to_string().contains("`max_bot_chain` is 4"), "{shown}");
    let ids = [one.message_ids(), two.message_ids()].concat();
    assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), ids.len());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_that_is_too_large_is_split_and_a_receiver_can_ask_for_a_pause() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let limited = |events: &[Value]| match bodies(events) {
        all if all.contains(&"busy") => (429, String::new()),
        all if all.concat().len() > 25 => (413, String::new()),
        _ => echo(events),
    };
    let mut hooks = Vec::new();
    let settings =
        [("feed", json!({ "kinds": ["message"] })), ("helper", json!({ "user": "bot" }))];
    for (name, mut settings) in settings.clone() {
        settings["paused"] = true.into();
        Hook::set(&node, name, settings, limited).await;
    }
    let messages: Vec<String> = (0..9).map(|n| format!("{n:010}")).collect();
    for (n, body) in messages.iter().enumerate() {
        send_message(&node, "bot", body).await;
        if n == 4 {
            send_message(&node, "bot", &"x".repeat(26)).await;
        }
    }
    for (name, settings) in settings {
        hooks.push(Hook::set(&node, name, settings, limited).await);
    }
    wait_for_webhooks(&node).await;
    assert_eq!(bodies(&hooks[0].events())[..messages.len()], messages);
    assert_eq!(bodies(&replies(&node).await), messages);
    let dropped = status(&node).await["dropped"].take();
    assert!(dropped["count"] == 1 && dropped["last"].to_string().contains("413"), "{dropped}");

    let asked_ms = unix_ms();
    send_message(&node, "bot", "busy").await;
    eventually("the call fails", async || status(&node).await["next_try_ms"].is_u64()).await;
    assert!(status(&node).await["next_try_ms"].as_u64() >= Some(asked_ms + 1_800_000));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_mode_drops_none_of_a_bots_replies() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    Hook::set(&node, "bot", json!({ "user": "bot" }), echo).await;
    let group = json!({ "kind": "group", "client_id": "g", "members": ["bot"], "terms": { "slow_ms": 60_000 } });
    let id = ask(&node, "alice", "create_conversation", group).await["conversation"].take();
    for body in ["one", "two"] {
        let fields = json!({ "conversation": id, "client_id": body, "body": body });
        ask(&node, "alice", "send", fields).await;
        wait_for_webhooks(&node).await;
    }
    assert_eq!(bodies(&replies(&node).await), ["one", "two"]);
    node.node.shutdown().await;
}
