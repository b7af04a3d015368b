//! Tests of the event feed and webhooks.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{MethodRouter, post};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde_json::{Value, json};
use standardwebhooks::Webhook;
use tokio::net::TcpListener;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::cluster::Cluster;
use crate::support::{JsonClient, TestNode, code, eventually};

/// Waits until the event feed is available, and returns its current cursor.
pub(crate) async fn feed_cursor(node: &TestNode) -> String {
    let page = eventually("there is a feed", async || {
        let (status, page) =
            node.http("GET", "/v1/events", Some(&node.backend_token()), None).await;
        if status == 200 { Ok(page) } else { Err(page) }
    })
    .await;
    assert_eq!((&page["events"], &page["more"]), (&json!([]), &json!(false)));
    page["next"].as_str().unwrap().to_owned()
}

async fn events(node: &TestNode, query: &str) -> (Vec<Value>, String) {
    let path = format!("/v1/events?{query}");
    let (status, page) = node.http("GET", &path, Some(&node.backend_token()), None).await;
    assert_eq!(status, 200, "{page}");
    (page["events"].as_array().unwrap().clone(), page["next"].as_str().unwrap().to_owned())
}

/// Waits until all webhooks have caught up.
pub(crate) async fn wait_for_webhooks(node: &TestNode) {
    eventually("the webhooks have taken everything", async || {
        let (_, listed) = node.http("GET", "/v1/webhooks", Some(&node.admin()), None).await;
        listed["webhooks"].as_array().is_some_and(|all| all.iter().all(|hook| hook["lag"] == 0))
    })
    .await;
}

fn kinds(events: &[Value]) -> Vec<&str> {
    events.iter().map(|event| event["kind"].as_str().unwrap()).collect()
}

async fn send_numbered(client: &mut JsonClient, number: u64) -> Value {
    let message =
        json!({ "to": "bob", "client_id": format!("c{number}"), "body": format!("{number}") });
    client.ask(10 + number, "send", message).await["ok"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_receives_everything_and_waits_for_more() {
    let node = TestNode::start().await;
    let position = feed_cursor(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let sent = send_numbered(&mut alice, 1).await;
    let edit =
        json!({ "conversation": sent["conversation"], "seq": 1, "client_id": "e", "body": "one" });
    alice.ask(3, "edit", edit).await;
    let (found, next) = events(&node, &format!("after={position}")).await;
    let expected = ["user", "user", "user", "conversation", "member", "member", "message", "edit"];
    let mut sorted = kinds(&found);
    sorted.sort_unstable();
    let mut expected_sorted = expected;
    expected_sorted.sort_unstable();
    assert_eq!(sorted, expected_sorted, "{found:?}");
    let message = found.iter().find(|event| event["kind"] == "message").unwrap();
    assert_eq!((&message["message"]["body"], message.get("seq")), (&json!("one"), None));
    let mut ids: Vec<_> = found.iter().map(|event| event["id"].as_str().unwrap()).collect();
    ids.dedup();
    assert_eq!(ids.len(), found.len());

    let (messages, _) =
        events(&node, &format!("after={position}&kinds=message,edit&limit=1")).await;
    assert_eq!(kinds(&messages), ["message"]);
    let elsewhere = format!("after={position}&conversation=g-0-9");
    assert_eq!(events(&node, &elsewhere).await.0, Vec::<Value>::new());

    let query = format!("after={next}&wait=60s&kinds=message");
    let waiting = events(&node, &query);
    let sending = async {
        // Events outside its filter do not end the wait.
        let recall = json!({ "conversation": sent["conversation"], "seq": 1, "client_id": "r" });
        assert!(alice.ask(4, "recall", recall).await["ok"].is_object());
        send_numbered(&mut alice, 2).await
    };
    let ((found, _), _) = tokio::join!(waiting, sending);
    assert_eq!(found[0]["message"]["body"], "2");
    for wrong in ["after=7", "kinds=nonsense", "wait=soon", "limit=501"] {
        let path = format!("/v1/events?{wrong}");
        let (status, refused) = node.http("GET", &path, Some(&node.backend_token()), None).await;
        assert_eq!((status, code(&refused)), (400, "bad_request"), "{wrong}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_one_entry_behind_does_not_move_a_cursor_back() {
    let node = TestNode::start().await;
    // A cursor ends with its event's number. Another node gives this one while it applies the next entry.
    let mut bytes = URL_SAFE_NO_PAD.decode(feed_cursor(&node).await).unwrap();
    let ahead = u64::from_be_bytes(bytes[16..].try_into().unwrap()) + 1;
    bytes[16..].copy_from_slice(&ahead.to_be_bytes());
    let (found, next) = events(&node, &format!("after={}", URL_SAFE_NO_PAD.encode(&bytes))).await;
    assert_eq!(found, Vec::<Value>::new());
    assert_eq!(URL_SAFE_NO_PAD.decode(next).unwrap()[16..], bytes[16..]);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_feed_comes_over_a_websocket_as_things_happen() {
    let node = TestNode::start_with(|options| options.idle_timeout = Duration::from_secs(3)).await;
    let position = feed_cursor(&node).await;
    let follow = async |query: &str, token: &str| {
        let url = format!("ws://{}/v1/events?{query}", node.address());
        let mut request = url.into_client_request().unwrap();
        let token = format!("Bearer {token}").parse().unwrap();
        request.headers_mut().insert("authorization", token);
        connect_async(request).await.map(|(socket, _)| JsonClient::from_socket(socket))
    };
    let mut alice = node.client("alice", "phone").await;
    send_numbered(&mut alice, 1).await;
    let query = format!("after={position}&kinds=message&limit=1");
    let mut feed = follow(&query, &node.backend_token()).await.unwrap();
    let mut position = String::new();
    for number in 1..4 {
        let page = feed.next().await.unwrap();
        assert_eq!(page["events"][0]["message"]["body"], number.to_string(), "{page}");
        page["next"].as_str().unwrap().clone_into(&mut position);
        send_numbered(&mut alice, number + 1).await;
    }
    drop(feed);
    let mut feed =
        follow(&format!("after={position}&kinds=message"), &node.backend_token()).await.unwrap();
    assert_eq!(feed.next().await.unwrap()["events"][0]["message"]["body"], "4");
    assert_eq!(node.http("DELETE", "/v1/feed", Some(&node.admin()), None).await.0, 200);
    send_numbered(&mut alice, 5).await;
    let mut last = Value::Null;
    while last["error"].is_null() {
        last = feed.next().await.unwrap();
    }
    assert_eq!(code(&last), "not_found");
    assert_eq!(feed.end().await.1, 1008);

    // Invalid requests are rejected before the upgrade.
    for (query, token, status) in [
        ("after=7", node.backend_token(), 400),
        (&*format!("after={position}"), node.backend_token(), 404),
        ("", node.token("alice"), 403),
    ] {
        let Err(Error::Http(refused)) = follow(query, &token).await else { panic!("{query}") };
        assert_eq!(refused.status(), status, "{query}");
    }
    let mut feed = follow("", &node.backend_token()).await.unwrap();
    assert_eq!(feed.next().await.unwrap()["events"], json!([]), "it begins anew");
    let ((), end) = tokio::join!(node.node.shutdown(), feed.end());
    assert_eq!(end.1, 1001);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_cursor_gets_a_position_to_restart_from() {
    let node = TestNode::start().await;
    let position = feed_cursor(&node).await;
    let kept = Some(json!({ "ms": 3_600_000, "events": 10 }));
    assert_eq!(node.http("PUT", "/v1/feed", Some(&node.admin()), kept).await.0, 200);
    let mut alice = node.client("alice", "phone").await;
    let group = json!({ "kind": "group", "members": ["bob"], "client_id": "g" });
    let group = alice.ask(2, "create_conversation", group).await["ok"]["conversation"].take();
    // More than one trim step.
    for batch in 0..10 {
        for number in 0..500 {
            let message = json!({ "conversation": group, "client_id": format!("{batch}-{number}"), "body": "x" });
            let request = json!({ "id": 100 + number, "send": message });
            alice.send(Message::text(request.to_string())).await;
        }
        for number in 0..500 {
            alice.answer(100 + number).await;
        }
    }
    let path = format!("/v1/events?after={position}");
    let (status, gone) = node.http("GET", &path, Some(&node.backend_token()), None).await;
    assert_eq!((status, code(&gone)), (404, "not_found"));
    assert!(gone["error"]["message"].as_str().unwrap().contains("omit `after`"), "{gone}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_feeds_cursor_works_at_every_node() {
    let cluster = Cluster::start(3).await;
    feed_cursor(cluster.node(0)).await;
    let rounds = async {
        for round in 0..60 {
            let node = cluster.node(round % 3);
            let ended = node.http("DELETE", "/v1/feed", Some(&node.admin()), None).await;
            assert_eq!(ended.0, 200);
            let position = feed_cursor(node).await;
            let path = format!("/v1/events?after={position}");
            let others = [1, 2].map(|other| {
                let node = cluster.node((round + other) % 3);
                let (path, token) = (&path, node.backend_token());
                async move { node.http("GET", path, Some(&token), None).await }
            });
            for (status, found) in join_all(others).await {
                assert_eq!(status, 200, "in round {round}: {found}");
            }
        }
    };
    // Under load, nodes lag behind each other.
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let busy = async {
        for batch in 0..u64::MAX {
            for number in 0..200 {
                let message =
                    json!({ "to": "bob", "client_id": format!("{batch}-{number}"), "body": "x" });
                let request = json!({ "id": 100 + number, "send": message });
                alice.send(Message::text(request.to_string())).await;
            }
            for number in 0..200 {
                alice.answer(100 + number).await;
            }
        }
    };
    tokio::select! {
        () = rounds => {}
        () = busy => {}
    }
}

/// A webhook receiver that fails intermittently, and verifies signatures with a third-party library.
#[derive(Default)]
struct Receiver {
    verify: Mutex<Option<Webhook>>,
    calls: Mutex<u64>,
    accepted: Mutex<Vec<Value>>,
}

async fn take(
    State(receiver): State<Arc<Receiver>>,
    headers: HeaderMap,
    body: String,
) -> StatusCode {
    let mut calls = receiver.calls.lock();
    *calls += 1;
    if calls.is_multiple_of(3) {
        return StatusCode::INTERNAL_SERVER_ERROR;
    }
    let verified = receiver.verify.lock().as_ref().unwrap().verify(body.as_bytes(), &headers);
    if verified.is_err() {
        return StatusCode::UNAUTHORIZED;
    }
    let call: Value = serde_json::from_str(&body).unwrap();
    receiver.accepted.lock().extend(call["events"].as_array().unwrap().iter().cloned());
    // Processed but reported as failed, so it is retried.
    if calls.is_multiple_of(5) { StatusCode::BAD_GATEWAY } else { StatusCode::NO_CONTENT }
}

impl Receiver {
    /// The distinct message bodies, in order of first arrival.
    fn bodies(&self) -> Vec<String> {
        let mut seen = std::collections::HashSet::new();
        let accepted = self.accepted.lock();
        let first =
            accepted.iter().filter(|event| seen.insert(event["id"].as_str().unwrap().to_owned()));
        first.filter_map(|event| Some(event["message"]["body"].as_str()?.to_owned())).collect()
    }
}

/// Starts three nodes with a webhook to `receiver`, and makes the first the leader. Also returns the webhook's secret.
async fn cluster_with_webhook(receiver: MethodRouter, mut webhook: Value) -> (Cluster, String) {
    let cluster = Cluster::start(3).await;
    let node = cluster.node(2);
    feed_cursor(node).await;
    let lead = Some(json!({ "node": 1 }));
    node.http("POST", "/v1/cluster/leader", Some(&node.admin()), lead).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    webhook["url"] = format!("http://{}/hook", listener.local_addr().unwrap()).into();
    let routes = Router::new().route("/hook", receiver);
    tokio::spawn(async move { axum::serve(listener, routes).await });
    let (status, made) =
        node.http("PUT", "/v1/webhooks/shop", Some(&node.admin()), Some(webhook)).await;
    assert_eq!(status, 201, "{made}");
    (cluster, made["secret"].as_str().unwrap().to_owned())
}

/// Alice sends Bob numbered messages while the leader is killed. Returns the conversation and the bodies.
async fn send_during_failover(cluster: &mut Cluster, messages: u64) -> (String, Vec<String>) {
    let mut alice = cluster.node(2).client("alice", "phone").await;
    let mut conversation = String::new();
    for number in 0..messages {
        if number == messages / 2 {
            cluster.kill(0);
        }
        conversation = eventually("a leader is found", async || {
            let sent = send_numbered(&mut alice, number).await;
            sent["seq"].is_u64().then(|| sent["conversation"].as_str().unwrap().to_owned())
        })
        .await;
    }
    (conversation, (0..messages).map(|number| number.to_string()).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_webhook_gets_everything_in_order_though_receiver_and_leader_fail() {
    const MESSAGES: u64 = 300;
    let receiver = Arc::new(Receiver::default());
    let (mut cluster, secret) = cluster_with_webhook(
        post(take).with_state(Arc::clone(&receiver)),
        json!({ "kinds": ["message"] }),
    )
    .await;
    *receiver.verify.lock() = Some(Webhook::new(&secret).unwrap());
    let (_, expected) = send_during_failover(&mut cluster, MESSAGES).await;
    eventually("all messages arrive", async || {
        let count = receiver.bodies().len();
        (count >= expected.len()).then_some(()).ok_or(count)
    })
    .await;
    assert_eq!(receiver.bodies(), expected);
    let node = cluster.node(2);
    let (_, listed) = node.http("GET", "/v1/webhooks", Some(&node.admin()), None).await;
    assert_eq!(listed["webhooks"][0]["id"], "shop");
    assert!(!listed.to_string().contains("whsec_"), "secrets are told once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn setting_a_webhook_again_ends_its_wait() {
    let calls = Arc::new(Mutex::new(0));
    let unavailable = async |State(calls): State<Arc<Mutex<u64>>>| {
        *calls.lock() += 1;
        (StatusCode::SERVICE_UNAVAILABLE, [("retry-after", "300")])
    };
    let receiver = axum::routing::post(unavailable).with_state(calls.clone());
    let (cluster, _) = cluster_with_webhook(receiver, json!({})).await;
    let (leader, follower) = (cluster.node(0), cluster.node(1));
    send_numbered(&mut follower.client("alice", "phone").await, 1).await;
    let url = eventually("the webhook waits", async || {
        let listed = leader.admin_request("GET", "/v1/webhooks", None).await;
        let webhook = &listed["webhooks"][0];
        webhook["next_try_ms"].is_u64().then(|| webhook["url"].clone()).ok_or(listed.clone())
    })
    .await;
    let before = *calls.lock();
    let again = Some(json!({ "url": url }));
    follower.http("PUT", "/v1/webhooks/shop", Some(&follower.admin()), again).await;
    eventually("it is called again", async || *calls.lock() > before).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_webhook_that_cannot_be_called_says_why_and_harms_nobody() {
    let node = TestNode::start().await;
    feed_cursor(&node).await;
    let admin = node.admin();
    let set = async |url: &str| {
        node.http("PUT", "/v1/webhooks/shop", Some(&admin), Some(json!({ "url": url }))).await
    };
    for wrong in ["ftp://a/b", "nonsense"] {
        let (status, refused) = set(wrong).await;
        assert_eq!((status, code(&refused)), (400, "bad_request"), "{wrong}");
    }
    let nobody = crate::support::free_address();
    assert_eq!(set(&format!("http://{nobody}/")).await.0, 201);
    let mut alice = node.client("alice", "phone").await;
    assert_eq!(send_numbered(&mut alice, 1).await["seq"], 1);
    let failing = eventually("the webhook fails", async || {
        let (_, listed) = node.http("GET", "/v1/webhooks", Some(&admin), None).await;
        let webhook = listed["webhooks"][0].clone();
        webhook["last_error"].is_string().then_some(webhook).ok_or(listed)
    })
    .await;
    assert!(failing["next_try_ms"].as_u64().is_some() && failing["lag"].as_u64() > Some(0));
    assert!(node.metric("roost_webhook_lag_events{webhook=\"shop\"}").await > 0.0);
    assert!(
        node.metric("roost_webhook_calls_total{webhook=\"shop\",outcome=\"failed\"}").await > 0.0
    );
    let (status, renewed) = node.http("POST", "/v1/webhooks/shop/secret", Some(&admin), None).await;
    assert_eq!(status, 201);
    assert!(renewed["secret"].as_str().unwrap().starts_with("whsec_"));
    let again = node.http("POST", "/v1/webhooks/shop/replay", Some(&admin), Some(json!({}))).await;
    assert_eq!(again.0, 202);
    assert_eq!(node.http("DELETE", "/v1/webhooks/shop", Some(&admin), None).await.0, 200);
    assert_eq!(node.http("DELETE", "/v1/webhooks/shop", Some(&admin), None).await.0, 404);
    node.node.shutdown().await;
}

/// An echo bot. Every third response is lost.
async fn repeat(State(calls): State<Arc<Mutex<u64>>>, body: String) -> (StatusCode, String) {
    let mut calls = calls.lock();
    *calls += 1;
    let call: Value = serde_json::from_str(&body).unwrap();
    let messages = call["events"].as_array().unwrap().iter().filter(|e| e["kind"] == "message");
    // Each call words its replies differently.
    let replies = messages.map(|event| {
        let body = format!("{} ({calls})", event["message"]["body"].as_str().unwrap());
        json!({ "conversation": event["conversation"], "body": body })
    });
    let response = json!({ "replies": replies.collect::<Vec<_>>() }).to_string();
    let status = if calls.is_multiple_of(3) { StatusCode::BAD_GATEWAY } else { StatusCode::OK };
    (status, response)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bot_answers_each_message_once_and_never_itself() {
    const MESSAGES: u64 = 40;
    let (mut cluster, _) =
        cluster_with_webhook(post(repeat).with_state(Arc::default()), json!({ "user": "bob" }))
            .await;
    let (conversation, expected) = send_during_failover(&mut cluster, MESSAGES).await;
    let path = format!("/v1/conversations/{conversation}/messages?limit=500");
    let answers = async || -> Vec<String> {
        let node = cluster.node(2);
        let (_, page) = node.http("GET", &path, Some(&node.admin()), None).await;
        let messages = page["messages"].as_array().into_iter().flatten();
        let by_bob = messages.filter(|message| message["sender"] == "bob");
        let body = |message: &Value| message["body"].as_str().unwrap().to_owned();
        by_bob.map(|message| body(message).split(' ').next().unwrap().to_owned()).collect()
    };
    eventually("all are answered", async || {
        let answers = answers().await;
        (answers.len() >= MESSAGES as usize).then_some(()).ok_or(answers)
    })
    .await;
    // The bot's own replies are in its queue too, so by now it has processed everything that could trigger another
    // reply.
    wait_for_webhooks(cluster.node(2)).await;
    assert_eq!(answers().await, expected);
}
