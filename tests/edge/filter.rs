//! The message filter, which can reject or rewrite a message before it is stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use standardwebhooks::Webhook;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::messages::ask;
use crate::support::{JsonClient, TestNode, code, eventually};

/// A filter that reacts to three words and records its requests.
#[derive(Default)]
struct MockFilter {
    verify: Mutex<Option<Webhook>>,
    calls: Mutex<Vec<Value>>,
}

async fn handle_call(
    State(filter): State<Arc<MockFilter>>,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, Json<Value>) {
    filter.verify.lock().as_ref().unwrap().verify(body.as_bytes(), &headers).unwrap();
    let call: Value = serde_json::from_str(&body).unwrap();
    filter.calls.lock().push(call.clone());
    let texts = ["body", "name", "text", "reaction"].map(|field| call[field].as_str());
    let body = texts.into_iter().flatten().next().unwrap_or_default();
    let (status, response) = match body.split(' ').next().unwrap() {
        "slow" => {
            // Responds only after the filter was called for a later message.
            while !filter.calls.lock().iter().any(|call| call["body"] == "last") {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
            (200, json!({}))
        }
        // Rewritten, but only after a second attempt has passed and a later message was asked about.
        "fickle" if filter.calls.lock().len() == 1 => {
            while filter.calls.lock().len() < 3 {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
            (200, json!({ "body": "****" }))
        }
        "hang" => std::future::pending().await,
        "damn" => (200, json!({ "body": "****" })),
        "spam" => (200, json!({ "refuse": "no advertisements, please" })),
        "blocked" => {
            (200, json!({ "refuse": { "code": "blocked", "message": "she does not want it" } }))
        }
        "garbled" => (200, json!("<html>")),
        "down" => (500, json!({})),
        _ => (200, json!({})),
    };
    (StatusCode::from_u16(status).unwrap(), Json(response))
}

async fn listen(filter: &Arc<MockFilter>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/filter", listener.local_addr().unwrap());
    let routes =
        Router::new().route("/filter", post(self::handle_call)).with_state(Arc::clone(filter));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    url
}

async fn set_filter(node: &TestNode, filter: &MockFilter, mut request: Value) {
    // The longest timeout, or a slow machine would let messages pass unfiltered.
    request.as_object_mut().unwrap().entry("timeout_ms").or_insert(json!(5_000));
    if let Some(secret) =
        node.admin_request("PUT", "/v1/filter", Some(request)).await["secret"].as_str()
    {
        *filter.verify.lock() = Some(Webhook::new(secret).unwrap());
    }
}

async fn send_message(client: &mut JsonClient, id: u64, body: &str) -> Value {
    let message = json!({ "to": "bob", "client_id": format!("c{id}"), "body": body });
    client.ask(id, "send", message).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_passes_is_changed_or_refused_before_it_is_stored() {
    let node = TestNode::start().await;
    let filter = Arc::new(MockFilter::default());
    let url = listen(&filter).await;
    set_filter(&node, &filter, json!({ "url": url })).await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;

    let passed = send_message(&mut alice, 10, "hi").await;
    let conversation = passed["ok"]["conversation"].as_str().unwrap().to_owned();
    assert_eq!(passed["ok"]["seq"], 1);
    assert_eq!(send_message(&mut alice, 11, "damn it").await["ok"]["seq"], 2);
    let refused = send_message(&mut alice, 12, "spam").await;
    assert_eq!(code(&refused), "forbidden");
    assert_eq!(refused["error"]["message"], "no advertisements, please");
    assert_eq!(code(&send_message(&mut alice, 13, "blocked").await), "blocked");
    // A retry gets the same response without calling the filter.
    let calls = filter.calls.lock().len();
    let again = json!({ "to": "bob", "client_id": "c11", "body": "damn it" });
    let again = alice.ask(14, "send", again).await;
    assert_eq!((&again["ok"]["seq"], &again["ok"]["duplicate"]), (&json!(2), &json!(true)));
    assert_eq!(filter.calls.lock().len(), calls);
    let edit = json!({ "conversation": conversation, "seq": 1, "client_id": "e", "body": "damn" });
    assert!(alice.ask(15, "edit", edit).await["ok"].is_object());
    let received = bob.items(3).await;
    let kinds: Vec<_> = received.iter().map(|item| item["kind"].as_str().unwrap()).collect();
    assert_eq!(kinds, ["message", "message", "edit"]);
    assert!(received[1..].iter().all(|item| item["message"]["body"] == "****"), "{received:?}");
    let filter_requests = filter.calls.lock().clone();
    assert_eq!(
        (&filter_requests[0]["kind"], &filter_requests[0]["sender"]),
        (&json!("message"), &json!("alice"))
    );
    assert_eq!(
        (&filter_requests[0]["to"], &filter_requests[0]["body"]),
        (&json!("bob"), &json!("hi"))
    );
    assert_eq!(
        (&filter_requests[4]["kind"], &filter_requests[4]["seq"]),
        (&json!("edit"), &json!(1))
    );

    // Backend messages bypass the filter unless it is enabled for them.
    let path = format!("/v1/conversations/{conversation}/messages");
    let message = |name: &str| Some(json!({ "sender": "bob", "client_id": name, "body": "spam" }));
    assert_eq!(node.http("POST", &path, Some(&node.backend_token()), message("1")).await.0, 201);
    set_filter(&node, &filter, json!({ "url": url, "back_ends": true })).await;
    assert_eq!(node.http("POST", &path, Some(&node.backend_token()), message("2")).await.0, 403);
    assert_eq!(node.http("DELETE", "/v1/filter", Some(&node.admin()), None).await.0, 200);
    assert!(send_message(&mut alice, 16, "spam").await["ok"].is_object());
    assert_eq!(node.http("GET", "/v1/filter", Some(&node.admin()), None).await.0, 404);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_users_messages_stay_ordered_despite_a_slow_filter() {
    let node = TestNode::start().await;
    let filter = Arc::new(MockFilter::default());
    let url = listen(&filter).await;
    set_filter(&node, &filter, json!({ "url": url })).await;
    let mut alice = node.client("alice", "phone").await;
    for (id, body) in (20..).zip(["slow", "hi", "slow", "spam", "last"]) {
        let message = json!({ "to": "bob", "client_id": format!("c{id}"), "body": body });
        let request = json!({ "id": id, "send": message }).to_string();
        alice.send(tokio_tungstenite::tungstenite::Message::text(request)).await;
    }
    let mut seqs = BTreeMap::new();
    while seqs.len() < 5 {
        let envelope = alice.next().await.unwrap();
        if let Some(id) = envelope["id"].as_u64() {
            seqs.insert(id, envelope["ok"]["seq"].as_u64());
        }
    }
    assert_eq!(seqs.into_values().flatten().collect::<Vec<_>>(), [1, 2, 3, 4]);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unavailable_filter_blocks_nobody_and_its_failure_policy_applies() {
    let node = TestNode::start().await;
    let filter = Arc::new(MockFilter::default());
    let url = listen(&filter).await;
    set_filter(&node, &filter, json!({ "url": url, "otherwise": "refuse" })).await;
    let mut alice = node.client("alice", "phone").await;
    assert_eq!(code(&send_message(&mut alice, 9, "garbled").await), "not_available");
    let refused = send_message(&mut alice, 10, "down").await;
    assert_eq!((code(&refused), &refused["error"]["retry"]), ("not_available", &json!(true)));

    set_filter(&node, &filter, json!({ "url": url, "timeout_ms": 200 })).await;
    let (mut id, mut shown) = (10, Value::Null);
    eventually("a message passes unasked while the filter rests", async || {
        id += 1;
        assert!(send_message(&mut alice, id, "hang").await["ok"].is_object());
        shown = node.admin_request("GET", "/v1/filter", None).await;
        let was_asked =
            filter.calls.lock().iter().any(|call| call["client_id"] == format!("c{id}"));
        shown["resting"] == true && !was_asked
    })
    .await;
    assert!(shown["last_error"].as_str().unwrap().contains("200 ms"), "{shown}");
    assert!(node.metric("roost_filtered_total{outcome=\"silent\"}").await > (id - 10) as f64);
    for wrong in
        [json!({ "url": url.replace("http", "ftp") }), json!({ "url": url, "timeout_ms": 0 })]
    {
        let refused = node.http("PUT", "/v1/filter", Some(&node.admin()), Some(wrong)).await;
        assert_eq!((refused.0, code(&refused.1)), (400, "bad_request"));
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_filter_sees_all_that_a_user_shows_to_others() {
    let node = TestNode::start().await;
    let filter = Arc::new(MockFilter::default());
    let url = listen(&filter).await;
    set_filter(&node, &filter, json!({ "url": url, "kinds": ["message"] })).await;
    let mut alice = node.client("alice", "phone").await;
    let creation = json!({ "kind": "group", "members": ["bob"], "client_id": "g", "name": "spam" });
    let id =
        ask(&mut alice, 10, "create_conversation", creation).await["ok"]["conversation"].clone();
    assert!(filter.calls.lock().is_empty(), "it did not ask for names");
    let mut message = json!({
        "conversation": id, "client_id": "m", "body": "hi", "data": { "caption": "buy" },
        "mentions": ["bob"], "silent": true,
    });
    assert!(ask(&mut alice, 20, "send", message.clone()).await["ok"].is_object());
    (message["kind"], message["sender"]) = (json!("message"), json!("alice"));
    assert_eq!(filter.calls.lock().pop(), Some(message));

    let kinds = json!(["profile", "conversation", "relation", "reaction"]);
    set_filter(&node, &filter, json!({ "url": url })).await;
    assert_eq!(node.admin_request("GET", "/v1/filter", None).await["kinds"], kinds);
    let (picture, data) = ("https://a.example/b.png", json!({ "about": "me" }));
    let described = json!({ "conversation": id, "picture": picture, "data": data });
    let created = json!({ "kind": "group", "members": ["bob"], "client_id": "h" });
    for (operation, kind, field, mut fields) in [
        ("set_profile", "profile", "name", json!({ "picture": picture, "data": data })),
        ("create_conversation", "conversation", "name", created),
        ("change_conversation", "conversation", "name", described),
        ("set_relation", "relation", "text", json!({ "user": "bob", "contact": true })),
        ("react", "reaction", "reaction", json!({ "conversation": id, "seq": 1 })),
    ] {
        for (text, is_refused) in [("spam", true), ("damn", true), ("fine", false)] {
            fields[field] = json!(text);
            let response = alice.ask(30, operation, fields.clone()).await;
            assert_eq!(
                response["error"]["code"] == "forbidden",
                is_refused,
                "{operation}: {response}"
            );
            let call = filter.calls.lock().pop().unwrap();
            assert_eq!((&call["kind"], &call["sender"]), (&json!(kind), &json!("alice")));
            for shown in [field, "picture", "data", "conversation"] {
                assert_eq!(call[shown], fields[shown], "{operation}: {call}");
            }
        }
    }
    let private = json!({ "user": "bob", "remark": "spam" });
    assert!(alice.ask(40, "set_relation", private).await["ok"].is_object());
    assert!(filter.calls.lock().is_empty());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rewritten_attempt_is_a_duplicate_of_an_overlapping_one_that_passed() {
    let node = TestNode::start().await;
    let filter = Arc::new(MockFilter::default());
    set_filter(&node, &filter, json!({ "url": listen(&filter).await })).await;
    let (mut phone, mut web) =
        (node.client("alice", "phone").await, node.client("alice", "web").await);
    let overtake = async {
        while filter.calls.lock().is_empty() {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
        assert_eq!(send_message(&mut web, 10, "fickle").await["ok"]["duplicate"], false);
        send_message(&mut web, 11, "hi").await
    };
    let (first, _) = tokio::join!(send_message(&mut phone, 10, "fickle"), overtake);
    assert!(first["ok"]["seq"] == 1 && first["ok"]["duplicate"] == true, "{first}");
    assert_eq!(code(&send_message(&mut phone, 10, "damn").await), "client_id_reused");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_filter_connection_closed_on_reuse_lets_nothing_pass() {
    const REFUSAL: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 15\r\n\r\n{\"refuse\":\"no\"}";
    let node = TestNode::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move {
        // The first calls are answered together, so that the node has several idle connections.
        let together = Arc::new(tokio::sync::Barrier::new(3));
        for count in 0..u64::MAX {
            let ((mut stream, _), together) = (listener.accept().await.unwrap(), together.clone());
            tokio::spawn(async move {
                while stream.read_u8().await.unwrap() != b'}' {}
                if count < 3 {
                    together.wait().await;
                }
                stream.write_all(REFUSAL).await.unwrap();
                // It ends with the first byte of the next request.
                stream.read_u8().await
            });
        }
    });
    node.admin_request("PUT", "/v1/filter", Some(json!({ "url": url, "timeout_ms": 5_000 }))).await;
    let refused = async |user: &str, id| {
        assert_eq!(
            code(&send_message(&mut node.client(user, "phone").await, id, "spam").await),
            "forbidden"
        );
    };
    tokio::join!(refused("ann", 10), refused("cy", 10), refused("dee", 10));
    for id in 11..15 {
        refused("ann", id).await;
    }
    node.node.shutdown().await;
}
