//! Push notifications: who is told what when its devices are away.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

use crate::events::until_taken;
use crate::support::{JsonClient, PATIENCE, TestNode, code};

type Heard = Arc<Mutex<Vec<Value>>>;

async fn hear(State(heard): State<Heard>, Json(call): Json<Value>) {
    heard.lock().extend(call["events"].as_array().unwrap().iter().cloned());
}

async fn listen() -> (String, Heard) {
    let heard = Heard::default();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/push", listener.local_addr().unwrap());
    let routes = Router::new().route("/push", post(hear)).with_state(Arc::clone(&heard));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (url, heard)
}

async fn reachable(node: &TestNode, user: &str, device: &str) -> JsonClient {
    let mut client = node.client(user, device).await;
    let push = json!({ "token": format!("{user}-{device}"), "service": "apns" });
    let deadline = Instant::now() + PATIENCE;
    // The rules of a young cluster know no notes yet.
    while client.ask(2, "set_push", push.clone()).await["ok"].is_null() {
        assert!(Instant::now() < deadline);
        sleep(Duration::from_millis(50)).await;
    }
    client
}

async fn until(heard: &Heard, count: usize) -> Vec<Value> {
    let deadline = Instant::now() + 2 * PATIENCE;
    while heard.lock().len() < count {
        assert!(Instant::now() < deadline, "{:?}", heard.lock());
        sleep(Duration::from_millis(50)).await;
    }
    heard.lock().clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn devices_that_are_away_are_notified_and_no_others() {
    let node = TestNode::start().await;
    let (url, heard) = listen().await;
    drop(reachable(&node, "bob", "phone").await);
    let mut tablet = reachable(&node, "bob", "tablet").await;
    let mut carol = reachable(&node, "carol", "phone").await;
    let mut alice = reachable(&node, "alice", "phone").await;
    drop(reachable(&node, "alice", "web").await);
    let wanted = json!({ "url": url, "kinds": ["push", "preview"] });
    let (status, made) =
        node.http("PUT", "/v1/webhooks/push", Some(&node.admin()), Some(wanted)).await;
    assert_eq!(status, 201, "{made}");
    for kinds in [json!(["preview"]), json!(["push", "message"])] {
        let wrong = Some(json!({ "url": url, "kinds": kinds }));
        let refused = node.http("PUT", "/v1/webhooks/push", Some(&node.admin()), wrong).await;
        assert_eq!((refused.0, code(&refused.1)), (400, "bad_request"));
    }

    let group = json!({ "kind": "group", "members": ["bob", "carol"], "client_id": "g" });
    let group = alice.ask(3, "create_conversation", group).await["ok"]["conversation"].take();
    let off = json!({ "conversation": group, "on": false });
    assert!(carol.ask(3, "set_notifications", off).await["ok"].is_object());
    let listed = carol.ask(4, "conversations", json!({})).await;
    assert_eq!(listed["ok"]["conversations"][0]["notifications"], false);
    drop(carol);
    let message = json!({ "conversation": group, "client_id": "1", "body": "lunch?" });
    assert_eq!(alice.ask(5, "send", message).await["ok"]["seq"], 1);

    let [push] = &until(&heard, 1).await[..] else { panic!("{:?}", heard.lock()) };
    let expected = json!({
        "id": push["id"], "kind": "push", "user": "bob", "device": "phone", "token": "bob-phone",
        "service": "apns", "conversation": group, "seq": 1, "sender": "alice",
        "at_ms": push["at_ms"], "badge": 1, "preview": "lunch?",
    });
    assert_eq!(*push, expected);
    let read = json!({ "conversation": group, "seq": 1 });
    assert!(tablet.ask(3, "read", read).await["ok"].is_object());
    let withdrawn = until(&heard, 2).await[1].clone();
    assert_eq!((&withdrawn["device"], &withdrawn["withdrawn"]), (&json!("phone"), &json!(1)));
    assert_eq!(withdrawn["badge"], 0);

    // The push service knows the token no more.
    let phone = "/v1/users/bob/devices/phone/push";
    assert_eq!(node.http("DELETE", phone, Some(&node.back_end()), None).await.0, 200);
    let (_, shown) = node.http("GET", "/v1/users/bob/devices", Some(&node.back_end()), None).await;
    assert_eq!(shown["devices"][0].get("push"), None);
    assert_eq!(shown["devices"][1]["push"]["token"], "bob-tablet");
    let message = json!({ "conversation": group, "client_id": "2", "body": "now?" });
    assert!(alice.ask(6, "send", message).await["ok"].is_object());
    until_taken(&node).await;
    assert_eq!(heard.lock().len(), 2, "{:?}", heard.lock());
    node.node.shutdown().await;
}
