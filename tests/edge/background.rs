//! Connections in the background: they have no presence, and a user who has no other is notified at once.

use serde_json::{Value, json};

use crate::bots::{Hook, ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::events::wait_for_webhooks;
use crate::support::{JsonClient, TestNode, eventually};
use crate::user_limits::show_presence_to_anyone;

/// How long a notification waits for a user who is present.
const GRACE_MS: u64 = 5_000;

/// A phone with a push token, in the background.
async fn pocket(node: &TestNode, user: &str) -> JsonClient {
    let mut phone = node.websocket().await;
    let connected = phone.connect(&node.token(user), "phone", json!({ "background": true })).await;
    assert!(connected["ok"].is_object(), "{connected}");
    assert!(phone.ask(2, "set_push", json!({ "token": user })).await["ok"].is_object());
    phone
}

async fn send(node: &TestNode, to: &str, body: &str) -> Value {
    let id = rand::random::<u64>().to_string();
    ask(node, "alice", "send", json!({ "to": to, "client_id": id, "body": body })).await
}

/// Accepts a call, but not one that notifies `desk` before the grace has passed.
fn accept_in_time(events: &[Value]) -> (u16, String) {
    let now_ms = roost_cluster::host::unix_ms();
    // The cluster's time may differ a little from this clock.
    let is_early = |it: &Value| it["at_ms"].as_u64().is_some_and(|ms| now_ms + 500 < ms + GRACE_MS);
    let is_wrong = events.iter().any(|it| it["user"] == "desk" && is_early(it));
    (if is_wrong { 410 } else { 200 }, String::new())
}

fn notified(hook: &Hook, body: &str) -> Vec<String> {
    let events = hook.events().into_iter().filter(|it| it["preview"] == body);
    events.map(|it| it["user"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_has_presence_only_while_it_is_in_the_foreground() {
    let cluster = Cluster::start(3).await;
    show_presence_to_anyone(cluster.node(0)).await;
    let (here, there) = (cluster.node(0), cluster.node(1));
    let mut bob = there.client("bob", "phone").await;
    let mut ann = pocket(here, "ann").await;
    let online = bob.ask(2, "presence", json!({ "users": ["ann"] })).await;
    assert_eq!(online["ok"]["ann"], json!([]));
    assert_eq!(there.admin_request("GET", "/v1/users/ann/presence", None).await["online"], false);

    for (id, is_background) in [(3, false), (5, true), (7, false)] {
        assert!(
            ann.ask(id, "ping", json!({ "background": is_background })).await["ok"].is_object()
        );
        // A plain ping changes nothing.
        ann.ask(id + 1, "ping", json!({})).await;
        assert_eq!(bob.next_push_of("presence").await["online"], !is_background);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_user_with_a_foreground_connection_waits_and_no_leader_loses_that() {
    let mut cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let node = cluster.node(index);
    wait_for_newest_version(node).await;
    let hook =
        Hook::set(node, "push", json!({ "kinds": ["push", "preview"] }), accept_in_time).await;
    let _phones = (pocket(node, "away").await, pocket(node, "desk").await);
    // Only the follower knows this connection.
    let _desktop = node.client("desk", "desktop").await;

    // A node that has just started counts everybody as present, as does a leader whose peer is slow to respond.
    eventually("a later message overtakes one that waits", async || {
        let body = rand::random::<u64>().to_string();
        for user in ["desk", "away"] {
            send(node, user, &body).await;
        }
        eventually("both are notified", async || notified(&hook, &body).len() == 2).await;
        notified(&hook, &body) == ["away", "desk"]
    })
    .await;

    send(node, "desk", "held").await;
    send(node, "away", "held").await;
    eventually("the leader has read both", async || !notified(&hook, "held").is_empty()).await;
    let leader = node.node.cluster().status().leader.unwrap();
    cluster.kill(leader as usize - 1);
    let is_complete = async || notified(&hook, "held").iter().any(|user| user == "desk");
    eventually("the next leader notifies", is_complete).await;
    wait_for_webhooks(cluster.node(index)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_skips_its_backlog_learns_which_conversations_that_concerns() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let mut chats = Vec::new();
    for other in ["busy", "quiet", "recalled", "read"] {
        let message = json!({ "to": other, "client_id": other, "body": "hi" });
        chats.push(ask(&node, "ann", "send", message).await["conversation"].take());
    }
    let group = json!({ "kind": "group", "members": ["ann"], "client_id": "g" });
    let left = ask(&node, "bob", "create_conversation", group).await["conversation"].take();
    let after = ask(&node, "ann", "pull", json!({ "after": 0 })).await["tail"].take();

    for id in ["1", "2", "3"] {
        ask(&node, "busy", "send", json!({ "to": "ann", "client_id": id, "body": "hi" })).await;
    }
    let at = |chat: &Value| json!({ "conversation": chat, "seq": 1, "client_id": "recall" });
    ask(&node, "ann", "recall", at(&chats[2])).await;
    ask(&node, "read", "read", json!({ "conversation": chats[3], "seq": 1 })).await;
    ask(&node, "ann", "leave", json!({ "conversation": left })).await;

    let changes = async |more: Value| {
        let mut connected = node.websocket().await.connect(&node.token("ann"), "phone", more).await;
        assert!(connected["ok"].is_object(), "{connected}");
        connected["ok"]["changes"].take()
    };
    let mut messages = [&chats[0], &chats[2], &left].map(|id| id.as_str().unwrap());
    messages.sort_unstable();
    assert_eq!(
        changes(json!({ "after": after, "max_backlog": 2, "changes": true })).await,
        json!({ "messages": messages, "details": [chats[3]] })
    );
    assert_eq!(changes(json!({ "after": after, "max_backlog": 2 })).await, Value::Null);
    assert_eq!(
        changes(json!({ "after": after, "max_backlog": 99, "changes": true })).await,
        Value::Null
    );

    let (user, range) =
        ("ann".parse().unwrap(), (after.as_u64().unwrap(), after.as_u64().unwrap() + 6));
    let count = |max| node.node.cluster().store().view(|view| view.changes(&user, range, max));
    assert_eq!([4, 3].map(|max| count(max).unwrap().map(|all| all.len())), [Some(4), None]);
    node.node.shutdown().await;
}
