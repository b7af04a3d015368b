//! Push notifications for unacknowledged messages: recipients, content and badge updates.

use serde_json::{Value, json};

use crate::bots::{Hook, ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::events::wait_for_webhooks;
use crate::support::{JsonClient, TestNode, code, eventually};

pub(crate) async fn connect_with_push_token(
    node: &TestNode,
    user: &str,
    device: &str,
    token: &str,
) -> JsonClient {
    let mut client = node.client(user, device).await;
    let set = client.ask(2, "set_push", json!({ "token": token, "service": "apns" })).await;
    assert!(set["ok"].is_object(), "{set}");
    client
}

async fn group(node: &TestNode, members: &[&str]) -> Value {
    let group =
        json!({ "kind": "group", "name": "Lunch", "members": members, "client_id": members[0] });
    ask(node, "alice", "create_conversation", group).await["conversation"].take()
}

async fn send_message(node: &TestNode, user: &str, conversation: &Value, mut more: Value) {
    more["conversation"] = conversation.clone();
    more["client_id"] = rand::random::<u64>().to_string().into();
    more["body"] = "lunch?".into();
    ask(node, user, "send", more).await;
}

/// One field of each event for a user.
fn event_fields(hook: &Hook, user: &str, field: &str) -> Vec<Value> {
    let events = hook.events().into_iter().filter(|event| event["user"] == user);
    events.map(|event| event[field].clone()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_notification_reaches_the_right_devices_and_no_others() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let _sleeping = connect_with_push_token(&node, "bob", "phone", "bob").await;
    let mut tablet = connect_with_push_token(&node, "bob", "tablet", "tablet").await;
    let members = ["bob", "quiet", "named", "blocker", "suspended", "former", "present", "gone"];
    for user in members.iter().skip(1).chain(&["alice"]) {
        let token = if *user == "present" { "former" } else { user };
        drop(connect_with_push_token(&node, user, "phone", token).await);
    }
    let group = group(&node, &members).await;
    let off = |mentions| json!({ "conversation": group, "on": false, "mentions": mentions });
    for (user, mentions) in [("quiet", true), ("quiet", false), ("named", true)] {
        ask(&node, user, "set_notifications", off(mentions)).await;
        let own = &ask(&node, user, "conversations", json!({})).await["conversations"][0];
        assert_eq!(own["notifications"], false);
        assert_eq!(own["mentions_only"].as_bool(), mentions.then_some(true));
        let one = ask(&node, user, "conversation", json!({ "conversation": group })).await;
        assert_eq!(&one["conversation"], own);
        let listed =
            node.admin_request("GET", &format!("/v1/users/{user}/conversations"), None).await;
        assert_eq!(&listed["conversations"][0], own);
    }
    ask(&node, "alice", "set_profile", json!({ "name": "Alice" })).await;
    ask(&node, "blocker", "set_relation", json!({ "user": "alice", "blocked": true })).await;
    node.admin_request("PUT", "/v1/users/suspended/suspension", None).await;
    // Simulates a token that the push service has invalidated.
    node.admin_request("DELETE", "/v1/users/gone/devices/phone/push", None).await;
    for (user, token) in [("gone", None), ("former", None), ("present", Some("former"))] {
        let shown = node.admin_request("GET", &format!("/v1/users/{user}/devices"), None).await;
        assert_eq!(shown["devices"][0]["push"]["token"].as_str(), token, "{user}");
    }
    // This receiver takes two notifications at a time.
    let limit = |events: &[Value]| (if events.len() > 2 { 413 } else { 200 }, String::new());
    let hook = Hook::set(&node, "push", json!({ "kinds": ["push", "preview"] }), limit).await;
    let plain = Hook::set(&node, "plain", json!({ "kinds": ["push"] }), limit).await;
    for kinds in [json!(["preview"]), json!(["context"]), json!(["push", "message"])] {
        let wrong = Some(json!({ "url": hook.url, "kinds": kinds }));
        let refused = node.http("PUT", "/v1/webhooks/push", Some(&node.admin()), wrong).await;
        assert_eq!((refused.0, code(&refused.1)), (400, "bad_request"));
    }

    for more in [json!({}), json!({ "mentions": ["quiet", "named"] })] {
        send_message(&node, "alice", &group, more).await;
    }
    let tail = node.node.cluster().store().queue_bounds(&"bob".parse().unwrap()).unwrap().tail;
    assert!(tablet.ask(3, "ack", json!({ "seq": tail })).await["ok"].is_object());
    wait_for_webhooks(&node).await;
    let events = hook.events();
    let all = events.iter().map(|it| format!("{} {} {}", it["user"], it["seq"], it["mentioned"]));
    assert_eq!(
        all.collect::<Vec<_>>().join(", ").replace('"', ""),
        "bob 1 false, present 1 false, bob 2 false, named 2 true, present 2 false"
    );
    let expected = json!({
        "id": events[0]["id"], "kind": "push", "user": "bob", "device": "phone", "token": "bob",
        "service": "apns", "conversation": group, "seq": 1, "sender": "alice",
        "at_ms": events[0]["at_ms"], "badge": 2, "preview": "lunch?", "sender_name": "Alice",
        "conversation_name": "Lunch", "conversation_kind": "group", "mentioned": false,
    });
    assert_eq!(events[0], expected);
    assert_eq!(event_fields(&plain, "named", "sender_name"), [Value::Null]);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_notified_device_gets_badge_updates_under_any_leader() {
    let mut cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let node = cluster.node(index);
    wait_for_newest_version(node).await;
    let taken = |_: &[Value]| (200, String::new());
    let hook = Hook::set(node, "push", json!({ "kinds": ["push"] }), taken).await;
    let ways = ["read", "answer", "recall", "leave", "clear", "expire", "delete"];
    let mut groups = Vec::new();
    for way in ways {
        drop(connect_with_push_token(node, way, "phone", way).await);
        groups.push(group(node, &[way]).await);
        send_message(node, "alice", groups.last().unwrap(), json!({})).await;
    }
    send_message(node, "alice", &groups[0], json!({})).await;
    // A device that was not notified has nothing to withdraw.
    drop(connect_with_push_token(node, "prompt", "phone", "prompt").await);
    let prompt = group(node, &["prompt"]).await;
    send_message(node, "alice", &prompt, json!({})).await;
    ask(node, "prompt", "read", json!({ "conversation": prompt, "seq": 1 })).await;
    wait_for_webhooks(node).await;
    // The first has a badge of 1 if it left before the second message came.
    let notified = event_fields(&hook, "read", "badge");
    assert!(notified == [2, 2] || notified == [1, 2], "{notified:?}");

    let leader = node.node.cluster().status().leader.unwrap();
    cluster.kill(leader as usize - 1);
    let node = cluster.node(index);
    eventually("another node leads", async || {
        node.node.cluster().status().leader.is_some_and(|other| other != leader)
    })
    .await;
    let at = |way: usize, mut fields: Value| {
        fields["conversation"] = groups[way].clone();
        fields
    };
    ask(node, "read", "read", at(0, json!({ "seq": 1 }))).await;
    send_message(node, "answer", &groups[1], json!({})).await;
    ask(node, "answer", "read", at(1, json!({ "seq": 2 }))).await;
    ask(node, "alice", "recall", at(2, json!({ "seq": 1, "client_id": "r" }))).await;
    ask(node, "leave", "leave", at(3, json!({}))).await;
    ask(node, "clear", "arrange", at(4, json!({ "cleared_to": 1 }))).await;
    ask(node, "alice", "set_retention", at(5, json!({ "retention": { "ttl_ms": 1 } }))).await;
    node.admin_request(
        "DELETE",
        &format!("/v1/conversations/{}", groups[6].as_str().unwrap()),
        None,
    )
    .await;
    for (way, group) in ways.into_iter().zip(&groups) {
        let read = json!(if way == "answer" { 2 } else { 1 });
        eventually(way, async || event_fields(&hook, way, "withdrawn").last() == Some(&read)).await;
        assert_eq!(
            event_fields(&hook, way, "badge").pop().unwrap(),
            u64::from(way == "read"),
            "{way}"
        );
        assert_eq!(event_fields(&hook, way, "conversation").last(), Some(group));
    }
    ask(node, "read", "read", at(0, json!({ "seq": 2 }))).await;
    eventually("all is read", async || event_fields(&hook, "read", "badge")[1..] == [2, 1, 0])
        .await;
    assert_eq!(hook.events().len(), 2 * ways.len() + 2, "{:?}", hook.events());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_are_full_however_many_other_events_lie_between_theirs() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    drop(connect_with_push_token(&node, "away", "phone", "away").await);
    let group = group(&node, &["away", "bob", "cat", "dan"]).await;
    let paused = |kind| json!({ "kinds": [kind], "paused": true });
    let accept = |_: &[Value]| (200, String::new());
    let messages = Hook::set(&node, "message", paused("message"), accept).await;
    let notifications = Hook::set(&node, "push", paused("push"), accept).await;
    for seq in 1..=150 {
        send_message(&node, "alice", &group, json!({})).await;
        for reader in ["bob", "cat", "dan"] {
            ask(&node, reader, "read", json!({ "conversation": group, "seq": seq })).await;
        }
    }
    // All notifications are then due.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    for (kind, hook) in [("message", &messages), ("push", &notifications)] {
        let resumed = json!({ "url": hook.url, "kinds": [kind] });
        node.admin_request("PUT", &format!("/v1/webhooks/{kind}"), Some(resumed)).await;
    }
    wait_for_webhooks(&node).await;
    assert_eq!((messages.call_sizes(), notifications.call_sizes()), (vec![100, 50], vec![150]));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pending_call_whose_kinds_are_widened_still_has_at_most_100_events() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let group = group(&node, &["bob"]).await;
    let settings = json!({ "kinds": ["message"], "paused": true });
    let refusing = Hook::set(&node, "all", settings, |_| (429, String::new())).await;
    for seq in 1..=80 {
        send_message(&node, "alice", &group, json!({})).await;
        ask(&node, "bob", "read", json!({ "conversation": group, "seq": seq })).await;
    }
    let resumed = json!({ "url": refusing.url, "kinds": ["message"] });
    node.admin_request("PUT", "/v1/webhooks/all", Some(resumed)).await;
    eventually("a call fails", async || {
        node.admin_request("GET", "/v1/webhooks", None).await["webhooks"][0]["last_error"]
            .is_string()
    })
    .await;
    let hook = Hook::set(&node, "all", json!({}), |_| (200, String::new())).await;
    wait_for_webhooks(&node).await;
    assert_eq!(hook.call_sizes(), [100, 60]);
    node.node.shutdown().await;
}
