//! Tests sessions, bots and push webhooks in large conversations, which use a shared stream instead of per-member
//! fan-out.

use std::collections::BTreeSet;

use roost_storage::command::Command;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::MetadataKey;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::bots::{Hook, ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::events::wait_for_webhooks;
use crate::support::{DEADLINE, NEVER, TestNode, bodies, eventually, seqs, within};

/// Enough for a stream in any build.
const MEMBERS: usize = 5_100;

fn member(n: usize) -> String {
    format!("m{n:04}")
}

/// Waits until the leader has no step left to propose for any stream.
async fn wait_for_stream_steps(node: &TestNode) {
    // A follower may not have applied the write that makes them due.
    node.node.cluster().read_barrier(Instant::now() + DEADLINE).await.unwrap();
    let store = node.node.cluster().store();
    let is_idle = async || store.view(|view| Ok(view.stream_steps().is_empty())).unwrap();
    // Each of the many steps waits for a thread of low priority.
    within(3 * DEADLINE, "conversions and deletions have ended", is_idle).await;
}

/// Creates a group of Alice and many others, and waits for its conversion to a shared stream.
pub(crate) async fn large_group(node: &TestNode) -> String {
    wait_for_newest_version(node).await;
    let group = json!({ "kind": "group", "members": [], "client_id": "large" });
    let group = ask(node, "alice", "create_conversation", group).await["conversation"].take();
    let members: Vec<String> = (0..MEMBERS).map(member).collect();
    for members in members.chunks(MAX_MEMBERS_PER_COMMAND) {
        ask(node, "alice", "add_members", json!({ "conversation": group, "members": members }))
            .await;
    }
    wait_for_stream_steps(node).await;
    group.as_str().unwrap().to_owned()
}

async fn send_message(node: &TestNode, mut target: Value, body: &str) {
    (target["client_id"], target["body"]) = (body.into(), body.into());
    ask(node, "alice", "send", target).await;
}

fn tail(node: &TestNode, user: &str) -> u64 {
    node.node.cluster().store().queue_bounds(&user.parse().unwrap()).unwrap().tail
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_and_bots_at_a_follower_are_woken_by_a_stream() {
    // Delivery must not depend on queue polling.
    let cluster = Cluster::start_with(3, |options| options.poll_interval = NEVER).await;
    let node = cluster.node(cluster.follower());
    let mut early = node.client("early", "phone").await;
    let group = large_group(node).await;
    let to_group = || json!({ "conversation": group });
    ask(
        node,
        "alice",
        "add_members",
        json!({ "conversation": group, "members": ["early", "bot"] }),
    )
    .await;
    let reply = |events: &[Value]| match events.iter().find(|it| it["message"]["body"] == "two") {
        Some(event) => {
            let reply = json!({ "conversation": event["conversation"], "body": "heard" });
            (200, json!({ "replies": [reply] }).to_string())
        }
        None => (200, String::new()),
    };
    let _bot = Hook::set(node, "bot", json!({ "user": "bot" }), reply).await;
    let (converted, mut late) = (member(7), node.websocket().await);
    let subscribed = |user: &str| {
        let user: UserId = user.parse().unwrap();
        node.node.cluster().store().view(|view| view.streams_of(&user)).unwrap()
    };
    assert_eq!(subscribed(&converted), [ConversationId::new(&group).unwrap()]);
    let before = tail(node, &converted);
    late.connect(&node.token(&converted), "phone", json!({ "after": before })).await;
    assert_eq!(early.items(1).await[0]["kind"], "member");

    send_message(node, to_group(), "one").await;
    assert_eq!(bodies(&late.items(1).await), ["one"]);
    send_message(node, json!({ "to": converted }), "direct").await;
    send_message(node, to_group(), "two").await;
    let items = late.items(3).await;
    assert_eq!(bodies(&items), ["direct", "two", "heard"]);
    assert_eq!(seqs(&items), [before + 2, before + 3, before + 4]);
    assert_eq!(bodies(&early.items(3).await), ["one", "two", "heard"]);
    assert_eq!(late.ask(5, "ack", json!({ "seq": before + 4 })).await["ok"]["cursor"], before + 4);
    assert_eq!(late.ask(6, "unread", json!({})).await["ok"]["unread"], 4);

    node.admin_request("DELETE", &format!("/v1/conversations/{group}"), None).await;
    let removed = late.items(1).await.remove(0);
    assert_eq!((&removed["user"], &removed["change"]), (&json!(converted), &json!("removed")));
    assert_eq!(early.ask(5, "conversations", json!({})).await["ok"]["conversations"], json!([]));
    wait_for_stream_steps(node).await;
    assert_eq!((subscribed(&converted), tail(node, &converted)), (vec![], before + 5));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_direct_message_is_notified_ahead_of_a_large_group_whose_backlog_outlasts_the_leader() {
    let mut cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let node = cluster.node(index);
    let group = large_group(node).await;
    let reachable: Vec<String> =
        (0..MEMBERS).step_by(5).map(member).chain(["bob".into()]).collect();
    let commands = reachable.iter().flat_map(|name| {
        let (user, device) = (UserId::new(name).unwrap(), "phone".parse().unwrap());
        let about = MetadataKey::Device(user.clone(), "phone".parse().unwrap());
        let kind = roost_storage::devices::DeviceKind::App;
        let value = Some(json!({ "token": name }).to_string().into());
        [Command::RegisterDevice { user, device, kind }, Command::SetMetadata { about, value }]
    });
    let submitted = commands.map(|it| node.node.cluster().submit(it, Instant::now() + DEADLINE));
    futures_util::future::try_join_all(submitted.collect::<Vec<_>>()).await.unwrap();
    let settings = json!({ "kinds": ["push"], "paused": true });
    let hook = Hook::set(node, "push", settings, |_| (200, String::new())).await;
    for body in ["one", "two", "three"] {
        send_message(node, json!({ "conversation": group }), body).await;
    }
    send_message(node, json!({ "to": "bob" }), "direct").await;
    // Within the grace period, a slow peer makes every member count as present, and held notifications keep their order.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    let resumed = json!({ "url": hook.url, "kinds": ["push"], "paused": false });
    node.admin_request("PUT", "/v1/webhooks/push", Some(resumed)).await;

    let bobs = || hook.events().iter().position(|event| event["user"] == "bob");
    eventually("Bob is notified", async || bobs().is_some()).await;
    let all = 3 * (reachable.len() - 1) + 1;
    assert!(bobs() < Some(all / 2), "{:?} of {all} came first", bobs());
    let leader = node.node.cluster().status().leader.unwrap();
    cluster.kill(leader as usize - 1);
    let ids = || hook.events().iter().map(|it| it["id"].to_string()).collect::<BTreeSet<_>>();
    eventually("all are notified", async || ids().len() == all).await;
    wait_for_webhooks(cluster.node(index)).await;
    assert_eq!(ids().len(), all);
}
