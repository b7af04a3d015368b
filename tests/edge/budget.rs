//! Writes over HTTP and a bot's replies count against the same command budget as those of sessions.

use axum::routing::post;
use axum::{Json, Router};
use futures_util::future::{join_all, select};
use roost_storage::command::{Attempt, Command};
use roost_storage::messages::Target;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::support::{DEADLINE, NEVER, TestNode, code, eventually};

fn message(name: &str) -> Value {
    json!({ "to": "bob", "client_id": name, "body": "hi" })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_over_http_uses_the_shared_budget() {
    let mut cluster =
        Cluster::start_with(2, |edge| (edge.max_commands, edge.request_timeout) = (1, NEVER)).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    // Without a majority, the command that gets the slot keeps it.
    cluster.kill(1);
    let (node, token) = (cluster.node(0), cluster.node(0).backend_token());
    let send = |name| {
        let request = Some(json!({ "send": message(name) }));
        Box::pin(node.http("POST", "/v1/users/shop/requests", Some(&token), request))
    };
    let ((status, refused), _waiting) = select(send("1"), send("2")).await.factor_first();
    assert_eq!((status, code(&refused)), (503, "overloaded"));
    assert!(refused["error"]["retry_after_ms"].as_u64() > Some(0), "{refused}");
    assert_eq!(code(&alice.ask(2, "send", message("3")).await), "overloaded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_budget_refuses_http_writes_and_holds_back_a_bot_but_takes_settings() {
    let node = TestNode::start_with(|edge| edge.max_commands = 0).await;
    let message = json!({ "sender": "bob", "client_id": "1", "body": "hi" });
    for (method, path, body) in [
        ("POST", "/v1/conversations", Some(json!({ "kind": "group", "members": ["bob"] }))),
        ("POST", "/v1/conversations/g-0-1/messages", Some(message)),
        ("PUT", "/v1/conversations/g-0-1/members/carol", None),
        ("DELETE", "/v1/conversations/g-0-1", None),
        ("DELETE", "/v1/users/bob", None),
        ("DELETE", "/v1/users/bob/devices/phone", None),
    ] {
        let (status, refused) = node.http(method, path, Some(&node.backend_token()), body).await;
        assert_eq!((status, code(&refused)), (503, "overloaded"), "{method} {path}");
    }
    node.admin_request("PUT", "/v1/policies", Some(json!({ "user_rate": 60 }))).await;

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let bot = post(async || Json(json!({ "replies": [{ "to": "alice", "body": "ho" }] })));
    tokio::spawn(async move { axum::serve(listener, Router::new().route("/", bot)).await });
    node.admin_request("PUT", "/v1/webhooks/bot", Some(json!({ "url": url, "user": "bot" }))).await;
    let send = Command::Send {
        sender: "alice".parse().unwrap(),
        target: Target::User("bot".parse().unwrap()),
        client_id: "1".parse().unwrap(),
        attempt: Attempt(1),
        body: "hi".into(),
        content_type: None,
        ttl_ms: None,
    };
    node.node.cluster().submit(send, Instant::now() + DEADLINE).await.unwrap();
    eventually("the bot's reply waits", async || {
        let listed = node.admin_request("GET", "/v1/webhooks", None).await;
        listed["webhooks"][0]["last_error"].as_str().is_some_and(|why| why.contains("waiting"))
    })
    .await;
    assert_eq!(node.node.cluster().store().counts().messages, 1);

    // Once the budget allows it, the reply is sent once.
    let (data, keys) = node.stop().await;
    let address = crate::support::free_address();
    let node = TestNode::start_on(data, keys, address, [].into(), |_| {}).await;
    crate::events::wait_for_webhooks(&node).await;
    assert_eq!(node.node.cluster().store().counts().messages, 2);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_and_a_backend_that_flood_wait_and_nobody_is_refused() {
    const FLOOD: u64 = 100;
    // Either flood is six times the budget.
    let node = TestNode::start_with(|edge| {
        (edge.max_command_bytes, edge.request_timeout) = (1 << 20, NEVER);
    })
    .await;
    let large =
        |n: u64| json!({ "to": "carol", "client_id": n.to_string(), "body": "x".repeat(60_000) });
    let (mut heavy, mut alice, token) =
        (node.websocket().await, node.client("alice", "phone").await, node.backend_token());
    heavy.connect(&node.token("heavy"), "phone", json!({ "window": 0 })).await;
    let connection = async {
        for n in 0..FLOOD {
            heavy.send(json!({ "id": 2 + n, "send": large(n) }).to_string().into()).await;
        }
        for _ in 0..FLOOD {
            let response = heavy.next().await.unwrap();
            assert!(response.get("ok").is_some(), "{response}");
        }
    };
    let backend = join_all((0..FLOOD).map(async |n| {
        let (path, request) = (format!("/v1/users/shop{n}/requests"), json!({ "send": large(n) }));
        let (status, response) = node.http("POST", &path, Some(&token), Some(request)).await;
        assert_eq!(status, 200, "{response}");
    }));
    let quiet = async {
        for n in 2..22 {
            let response = alice.ask(n, "send", message(&n.to_string())).await;
            assert!(response.get("ok").is_some(), "{response}");
        }
    };
    tokio::join!(connection, backend, quiet);
    assert_eq!(node.node.cluster().store().counts().messages, 2 * FLOOD + 20);
    node.node.shutdown().await;
}
