//! Inputs at their limits are accepted together, and one past its limit is refused by name.

use std::collections::BTreeMap;

use axum::Router;
use axum::routing::post;
use roost_edge::limits::MAX_HEAD_BYTES;
use roost_protocol::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_FRAME_BYTES, MAX_GREETING_BYTES,
    MAX_ID_BYTES, MAX_MENTIONS, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PROFILES,
    MAX_PUSH_TOKEN_BYTES, MAX_TOKEN_BYTES, MAX_USERS_PER_REQUEST,
};
use roost_protocol::{Frame, QueryProfiles, Request, RequestKind, Response, build};
use roost_service::limits::{MAX_FILTER_REASON_BYTES, PROFILES_THAT_FIT};
use roost_storage::store::NEWEST_VERSION;
use roost_storage::webhooks::{MAX_URL_BYTES, MAX_WEBHOOK_KINDS};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::quic;
use crate::support::{TestNode, code, eventually};

/// A node whose state machine has the newest version.
async fn start() -> TestNode {
    let node = TestNode::start().await;
    let is_newest = async || node.node.cluster().store().active_version() == NEWEST_VERSION;
    eventually("the newest version is active", is_newest).await;
    node
}

/// A text that takes six times its length in JSON.
fn escapes(bytes: usize) -> String {
    "\u{1}".repeat(bytes)
}

/// A distinct ID of the greatest length.
fn id(number: usize) -> String {
    format!("{number:\u{1}>MAX_ID_BYTES$}")
}

/// `data` at its limit, with as many keys as possible.
fn data() -> BTreeMap<String, String> {
    let key = |number: usize| [number / 32, number % 32].map(|code| char::from(code as u8));
    (0..MAX_DATA_BYTES / 2).map(|number| (String::from_iter(key(number)), String::new())).collect()
}

fn profile() -> Value {
    json!({ "name": escapes(MAX_NAME_BYTES), "picture": escapes(MAX_PICTURE_BYTES), "data": data() })
}

/// Starts a receiver that answers every request with this, and returns a URL of the greatest length.
async fn receiver(answer: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/?", listener.local_addr().unwrap());
    let routes = Router::new().route("/", post(move || async move { answer }));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    format!("{url:\"<MAX_URL_BYTES$}")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_profile_at_every_limit_is_stored_and_read_on_every_transport() {
    let node = start().await;
    let mut ann = node.client("ann", "phone").await;
    assert!(ann.ask(10, "set_profile", profile()).await["ok"].is_object());
    let read = ann.ask(11, "profiles", json!({ "users": ["ann"] })).await;
    assert_eq!(read["ok"]["ann"], profile());
    let export = node.admin_request("GET", "/v1/users/ann/export", None).await;
    let first = export.as_str().unwrap().lines().next().unwrap();
    assert_eq!(serde_json::from_str::<Value>(first).unwrap()["profile"], profile());

    let mut bob = quic::Client::connected(&node, "bob").await;
    let request = serde_json::from_value(profile()).unwrap();
    bob.request(2, Request::SetProfile(request)).await;
    assert!(matches!(bob.next(RequestKind::SetProfile).await, Some(Frame::Outcome(_, Ok(_)))));
    bob.request(3, Request::Profiles(build!(QueryProfiles { users: vec!["bob".into()] }))).await;
    let read = bob.next(RequestKind::Profiles).await;
    let Some(Frame::Outcome(_, Ok(Response::Profiles(read)))) = read else { panic!() };
    assert_eq!(json!(read)["bob"], profile());

    let users: Vec<String> = (0..MAX_PROFILES / 2).map(|number| format!("u{number}")).collect();
    for user in &users {
        let path = format!("/v1/users/{user}/requests");
        node.admin_request("POST", &path, Some(json!({ "set_profile": profile() }))).await;
    }
    let read = ann.ask(12, "profiles", json!({ "users": users[..PROFILES_THAT_FIT] })).await;
    assert_eq!(read["ok"].as_object().unwrap().len(), PROFILES_THAT_FIT);
    assert!(read.to_string().len() <= MAX_FRAME_BYTES);
    assert_eq!(code(&ann.ask(13, "profiles", json!({ "users": users })).await), "too_large");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fields_at_their_limits_are_accepted_together() {
    let node = start().await;
    let mut ann = node.client(&id(0), "phone").await;
    let members: Vec<String> = (1..=MAX_USERS_PER_REQUEST).map(id).collect();
    let mut number = 10;
    let mut accepted = async |operation: &str, fields: Value| {
        number += 1;
        let response = ann.ask(number, operation, fields).await;
        assert!(response["ok"].is_object(), "{operation}: {}", response["error"]);
        assert!(response.to_string().len() <= MAX_FRAME_BYTES, "{operation}");
        response["ok"].clone()
    };
    let name = escapes(MAX_NAME_BYTES);
    let group = json!({ "kind": "group", "members": members, "name": name, "client_id": id(1) });
    let group = accepted("create_conversation", group).await["conversation"].clone();
    let mut details = profile();
    details["conversation"] = group.clone();
    accepted("change_conversation", details).await;
    let mut message = json!({
        "conversation": group, "client_id": id(2), "body": escapes(MAX_BODY_BYTES), "data": data(),
        "content_type": escapes(MAX_CONTENT_TYPE_BYTES), "mentions": members[..MAX_MENTIONS],
    });
    accepted("send", message.clone()).await;
    let read = accepted("conversation", json!({ "conversation": group })).await;
    assert_eq!(read["conversation"]["data"], json!(data()));
    assert_eq!(read["conversation"]["last"]["body"], message["body"]);
    let text = escapes(MAX_GREETING_BYTES);
    accepted(
        "set_relation",
        json!({ "user": id(1), "contact": true, "text": text, "remark": name }),
    )
    .await;

    message.as_object_mut().unwrap().remove("conversation");
    (message["sender"], message["client_id"]) = (id(0).into(), id(3).into());
    let path = format!("/v1/conversations/{}/messages", group.as_str().unwrap());
    node.admin_request("POST", &path, Some(message)).await;

    let push = json!({ "token": escapes(MAX_PUSH_TOKEN_BYTES), "service": id(0) });
    let mut bob = node.client("bob", "phone").await;
    assert!(bob.ask(10, "set_push", push.clone()).await["ok"].is_object());
    let devices = node.admin_request("GET", "/v1/users/bob/devices", None).await;
    assert_eq!(devices["devices"][0]["push"], push);

    let url = receiver(json!({ "body": "filtered" }).to_string()).await;
    let kinds = ["message"; MAX_WEBHOOK_KINDS];
    let hook = json!({ "url": url, "user": id(0), "kinds": kinds, "paused": true });
    node.admin_request("PUT", &format!("/v1/webhooks/{}", "w".repeat(MAX_ID_BYTES)), Some(hook))
        .await;
    let kinds = ["profile", "conversation", "relation", "reaction"];
    node.admin_request("PUT", "/v1/filter", Some(json!({ "url": url, "kinds": kinds }))).await;
    node.admin_request("POST", "/v1/filter/secret", None).await;
    assert_eq!(node.admin_request("GET", "/v1/filter", None).await["url"], url);
    bob.ask(11, "send", json!({ "to": "bob", "client_id": "1", "body": "hi" })).await;
    assert_eq!(bob.items(1).await[0]["message"]["body"], "filtered");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_names_the_field_and_quotes_only_an_excerpt() {
    let node = start().await;
    let (long, many) = ("M".repeat(20_000), (0..2_000).map(|n| n.to_string()).collect::<Vec<_>>());
    let send = |field: &str, value: Value| {
        let mut message = json!({ "sender": "ann", "client_id": "1", "body": "" });
        message[field] = value;
        message
    };
    let (messages, url) = ("POST /v1/conversations/g/messages", receiver(String::new()).await);
    let cases = [
        (messages, send("client_id", json!(long)), "`client_id`"),
        (messages, send("content_type", json!(long)), "`content_type`"),
        (messages, send("mentions", json!(many)), "`mentions`"),
        (messages, send("mentions", json!([long])), "`mentions`"),
        (messages, send("data", json!({ "key": long })), "`data`"),
        (messages, send("data", json!({ &long: 7 })), "`data."),
        (messages, send("body", json!(long.repeat(4))), "`body`"),
        ("POST /v1/conversations", json!({ "kind": "group", "members": many }), "`members`"),
        (
            "POST /v1/conversations",
            json!({ "kind": format!(", expected {long} at line ") }),
            "`kind`",
        ),
        ("PATCH /v1/conversations/g", json!({ "name": long }), "`name`"),
        ("PATCH /v1/conversations/g", json!({ "picture": long }), "`picture`"),
        ("PUT /v1/users/ann/devices/d/push", json!({ "token": "t", "service": long }), "`service`"),
        ("PUT /v1/webhooks/w", json!({ "url": format!("{url}{long}") }), "`url`"),
        ("PUT /v1/webhooks/w", json!({ "url": url, "kinds": vec!["message"; 33] }), "`kinds`"),
        ("PUT /v1/filter", json!({ "url": format!("{url}{long}") }), "`url`"),
        ("PUT /v1/backups", json!({ "to": long }), "`to`"),
        ("PUT /v1/backups", json!({ "paused": long }), "`paused`"),
        (
            "POST /v1/cluster/nodes",
            json!({ "node": 2, "peer_addr": format!("{long}:1") }),
            "`peer_addr`",
        ),
        (&format!("GET /v1/users/{long}/devices"), Value::Null, "`user`"),
        (&format!("GET /v1/conversations/g/members?after={long}"), Value::Null, "`after`"),
        (&format!("GET /v1/users/ann/conversations?after={long}"), Value::Null, "`after`"),
        (&format!("GET /v1/backup?after={long}"), Value::Null, "`after`"),
        (&format!("GET /v1/events?wait=1{long}"), Value::Null, "`wait`"),
        (&format!("GET /v1/events?conversation={long}"), Value::Null, "`conversation`"),
    ];
    let mut wrong = Vec::new();
    for (request, body, field) in cases {
        let (method, path) = request.split_once(' ').unwrap();
        let body = Some(body).filter(|body| !body.is_null());
        let (status, response) = node.http(method, path, Some(&node.admin()), body).await;
        let message = response["error"]["message"].as_str().unwrap_or_default();
        if ![400, 413].contains(&status) || !message.contains(field) || message.len() > 400 {
            wrong.push(format!("{request:.50}, {field}: {status} {message:.500}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    let head = roost_outbound::builder()
        .build()
        .unwrap()
        .get(format!("http://{}/healthz", node.address()));
    let head = head.header("x-long", "x".repeat(MAX_HEAD_BYTES)).send().await.unwrap();
    assert_eq!(head.status(), 431);
    let (status, response) = node.http("GET", "/v1/policies", Some(&long), None).await;
    assert!(
        status == 401 && response.to_string().contains(&MAX_TOKEN_BYTES.to_string()),
        "{response}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_reason_of_the_filter_is_cut() {
    let node = start().await;
    let url = receiver(json!({ "refuse": "é".repeat(750_000) }).to_string()).await;
    node.admin_request("PUT", "/v1/filter", Some(json!({ "url": url, "timeout_ms": 5_000 }))).await;
    let mut ann = node.client("ann", "phone").await;
    let refused = ann.ask(10, "send", json!({ "to": "bob", "client_id": "1", "body": "" })).await;
    assert_eq!(code(&refused), "forbidden");
    let reason = "é".repeat((MAX_FILTER_REASON_BYTES - "…".len()) / 2) + "…";
    assert_eq!(refused["error"]["message"], reason);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_is_streamed_despite_an_unknown_parameter() {
    let node = start().await;
    let url = format!("http://{}/v1/users/ann/export?format=jsonl", node.address());
    let response = roost_outbound::builder()
        .build()
        .unwrap()
        .get(url)
        .bearer_auth(node.admin())
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), 200);
    // Only a body that was collected first has a length.
    assert_eq!(response.content_length(), None);
    assert!(response.text().await.unwrap().contains(r#""kind":"end""#));
    let policies = node.admin_request("GET", "/v1/policies?format=jsonl", None).await;
    assert_eq!(policies["warnings"], json!(["`format` is unknown and was ignored"]));
}
