//! The policies for open sign-up, one at a time; a user's own limits; and the list of those who cost most.

use roost_protocol::RequestKind as Kind;
use serde_json::{Value, json};
use tokio::time::{Duration, Instant};

use crate::attachments::try_upload;
use crate::bots::wait_for_newest_version;
use crate::cluster::Cluster;
use crate::refusals::requested;
use crate::support::{JsonClient, TestNode, code};

pub(crate) async fn set_policies(node: &TestNode, policies: Value) {
    wait_for_newest_version(node).await;
    node.admin_request("PUT", "/v1/policies", Some(policies)).await;
}

/// Lets strangers see each other's presence.
pub(crate) async fn show_presence_to_anyone(node: &TestNode) {
    set_policies(node, json!({ "presence": "anyone" })).await;
}

/// The error's code with the limit that it names, or `ok`.
pub(crate) fn outcome(answer: &Value) -> String {
    let Some(message) = answer["error"]["message"].as_str() else { return "ok".to_owned() };
    if code(answer) == "rate_limited" {
        assert!(answer["error"]["retry_after_ms"].as_u64() > Some(0), "{answer}");
    }
    match message.split_once(": ") {
        Some((limit, _)) => format!("{} {limit}", code(answer)),
        None => code(answer).to_owned(),
    }
}

async fn ask(client: &mut JsonClient, operation: &str, mut fields: Value) -> String {
    if ["send", "create_conversation", "recall"].contains(&operation)
        && fields["client_id"].is_null()
    {
        fields["client_id"] = rand::random::<u64>().to_string().into();
    }
    outcome(&client.ask(2, operation, fields).await)
}

async fn say(client: &mut JsonClient, to: &str, bytes: usize) -> String {
    ask(client, "send", json!({ "to": to, "body": "x".repeat(bytes) })).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bytes_are_limited_on_all_devices_until_a_backend_raises_the_limit() {
    const FULL: &str = "rate_limited user_bytes_per_day";
    let cluster = Cluster::start(3).await;
    let node = cluster.node(cluster.follower());
    let other = cluster.node((cluster.follower() + 1) % 3);
    let (mut phone, mut laptop) =
        (node.client("eve", "phone").await, node.client("eve", "laptop").await);
    set_policies(other, json!({ "user_bytes_per_day": 100_000, "user_rate": null })).await;
    let first = json!({ "to": "ann", "client_id": "first", "body": "x".repeat(60_000) });
    let chat = phone.ask(2, "send", first.clone()).await["ok"]["conversation"].take();
    assert_eq!(say(&mut laptop, "eve", 60_000).await, FULL);
    assert_eq!(ask(&mut phone, "send", first).await, "ok", "a retry gets its response");
    let refused = json!({ "conversation": "g-0-99", "body": "x".repeat(39_000) });
    assert_eq!(ask(&mut phone, "send", refused).await, "not_found");
    assert_eq!(say(&mut laptop, "ann", 39_000).await, "ok", "neither has cost anything");
    assert_eq!(say(&mut phone, "ann", 5_000).await, FULL);
    for (operation, fields) in [
        ("recall", json!({ "conversation": chat, "seq": 1 })),
        ("set_relation", json!({ "user": "bob", "blocked": true })),
        ("report", json!({ "user": "ann", "reason": "x".repeat(1_000) })),
        ("read", json!({ "conversation": chat, "seq": 2 })),
    ] {
        assert_eq!(ask(&mut phone, operation, fields).await, "ok", "{operation}");
    }
    assert_eq!(say(&mut node.client("ann", "phone").await, "eve", 60_000).await, "ok");
    let send = json!({ "to": "ann", "client_id": "backend", "body": "x".repeat(60_000) });
    assert_eq!(outcome(&requested(node, "eve", Kind::Send, send).await), "ok");

    let own = json!({ "user_bytes_per_day": 1_000_000, "user_rate": 1 });
    let backend = other.backend_token();
    assert_eq!(other.http("PUT", "/v1/users/eve/limits", Some(&backend), Some(own)).await.0, 200);
    for _ in 0..10 {
        assert_eq!(say(&mut phone, "ann", 60_000).await, "ok", "no policy sets a rate");
    }
    let usage = other.admin_request("GET", "/v1/usage", None).await;
    let [eve, ann] = [0, 1].map(|rank| &usage["users"][rank]);
    assert_eq!(
        (&eve["user"], &eve["limited"], &ann["user"]),
        (&json!("eve"), &json!(2), &json!("ann"))
    );
    assert!(
        eve["bytes"].as_u64() > Some(600_000) && usage["missing_nodes"] == json!([]),
        "{usage}"
    );

    other.admin_request("DELETE", "/v1/users/eve", None).await;
    crate::support::eventually("her limits are deleted with her", async || {
        node.admin_request("GET", "/v1/users/eve/limits", None).await["user_rate"].is_null()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streamed_text_and_profiles_count_and_leave_the_reserve_for_blocking() {
    const FULL: &str = "rate_limited user_bytes_per_day";
    let node = TestNode::start().await;
    let mut eve = node.client("eve", "phone").await;
    set_policies(&node, json!({ "user_bytes_per_day": 20_000 })).await;
    let send = json!({ "to": "ann", "client_id": "1", "body": "", "streaming": true });
    let chat = eve.ask(2, "send", send).await["ok"]["conversation"].take();
    let piece = |offset: u64| json!({ "conversation": chat, "seq": 1, "offset": offset, "body": "x".repeat(12_000) });
    assert_eq!(ask(&mut eve, "append", piece(0)).await, "ok");
    assert_eq!(ask(&mut eve, "append", piece(0)).await, "ok", "a repeat adds nothing");
    assert_eq!(ask(&mut eve, "append", piece(12_000)).await, FULL);
    let usage = node.admin_request("GET", "/v1/usage", None).await;
    assert!(usage["users"][0]["bytes"].as_u64() > Some(12_000), "{usage}");

    let mut outcomes = Vec::new();
    for n in 0..4 {
        let profile = json!({ "data": { "k": format!("{n:02000}") } });
        outcomes.push(ask(&mut eve, "set_profile", profile).await);
    }
    assert_eq!(outcomes, ["ok", "ok", "ok", FULL]);
    assert_eq!(
        ask(&mut eve, "set_relation", json!({ "user": "ann", "blocked": true })).await,
        "ok"
    );
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_users_own_limit_holds_at_a_follower_right_after_it_is_set() {
    let cluster = Cluster::start(3).await;
    let (lagging, path) = (cluster.follower(), "/v1/users/eve/limits");
    let other = cluster.node((lagging + 1) % 3);
    let mut eve = cluster.node(lagging).client("eve", "phone").await;
    set_policies(other, json!({ "user_bytes_per_day": 1 })).await;
    for _ in 0..100 {
        for (bytes, expected) in [(100_000, "ok"), (500, "too_large user_bytes_per_day")] {
            other.admin_request("PUT", path, Some(json!({ "user_bytes_per_day": bytes }))).await;
            assert_eq!(say(&mut eve, "ann", 600).await, expected);
        }
    }
    let (token, typo) = (other.backend_token(), json!({ "user_rat": 5 }));
    assert_eq!(other.http("PUT", path, Some(&token), Some(typo)).await.0, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_conversations_recipients_and_contact_requests_are_counted_and_nothing_else() {
    let node = TestNode::start().await;
    let limits = json!({
        "user_conversations_per_day": 3, "user_recipients_per_day": 5, "user_contact_requests_per_day": 1,
    });
    set_policies(&node, limits).await;
    let (mut eve, mut ann) = (node.client("eve", "phone").await, node.client("ann", "phone").await);
    let group = |members: &[&str]| json!({ "kind": "group", "members": members });
    for _ in 0..5 {
        assert_eq!(say(&mut eve, "ann", 1).await, "ok");
    }
    let many = group(&["a", "b", "c", "d", "e", "f"]);
    assert_eq!(
        ask(&mut eve, "create_conversation", many).await,
        "too_large user_recipients_per_day"
    );
    assert_eq!(ask(&mut eve, "create_conversation", group(&["a", "b", "eve"])).await, "ok");
    let add = |members: &[&str]| json!({ "conversation": "g-0-1", "members": members });
    let refused = ask(&mut eve, "add_members", add(&["c", "d", "e"])).await;
    assert_eq!(refused, "rate_limited user_recipients_per_day");
    assert_eq!(ask(&mut eve, "add_members", add(&["c"])).await, "ok");
    assert_eq!(ask(&mut eve, "create_conversation", group(&[])).await, "ok");
    assert_eq!(say(&mut eve, "bob", 1).await, "rate_limited user_conversations_per_day");
    assert_eq!(say(&mut eve, "ann", 1).await, "ok");

    let request = |user: &str| json!({ "user": user, "contact": true });
    assert_eq!(ask(&mut eve, "set_relation", request("bob")).await, "ok");
    let again = ask(&mut eve, "set_relation", request("bob")).await;
    assert_eq!(again, "rate_limited user_contact_requests_per_day");
    assert_eq!(ask(&mut ann, "set_relation", request("eve")).await, "ok");
    assert_eq!(ask(&mut eve, "set_relation", request("ann")).await, "ok", "accepting is free");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_create_no_users_and_send_contact_requests_only_as_the_policy_allows() {
    let cluster = Cluster::start(3).await;
    let (node, other) =
        (cluster.node(cluster.follower()), cluster.node((cluster.follower() + 1) % 3));
    set_policies(other, json!({ "recipients": "known", "contact_requests": "shared" })).await;
    let mut eve = node.client("eve", "phone").await;
    let alone = json!({ "kind": "group", "members": [] });
    assert_eq!(ask(&mut eve, "create_conversation", alone).await, "ok");
    for (operation, fields) in [
        ("send", json!({ "to": "nobody", "body": "hi" })),
        ("create_conversation", json!({ "kind": "direct", "members": ["nobody"] })),
        ("create_conversation", json!({ "kind": "group", "members": ["eve", "nobody"] })),
        ("add_members", json!({ "conversation": "g-0-1", "members": ["nobody"] })),
        ("set_relation", json!({ "user": "nobody", "blocked": true })),
    ] {
        assert_eq!(ask(&mut eve, operation, fields).await, "not_found recipients", "{operation}");
    }
    for operation in ["ban", "mute", "set_role", "report"] {
        let fields = json!({ "conversation": "g-0-1", "user": "nobody", "role": "admin" });
        eve.ask(2, operation, fields).await;
    }
    ask(&mut eve, "send", json!({ "conversation": "g-0-1", "body": "", "mentions": ["nobody"] }))
        .await;
    assert_eq!(
        node.admin_request("GET", "/v1/users?prefix=nobody", None).await["users"],
        json!([])
    );

    let mut ann = other.client("ann", "phone").await;
    let request = |user: &str| json!({ "user": user, "contact": true, "text": "an offer" });
    assert_eq!(ask(&mut eve, "set_relation", request("ann")).await, "forbidden");
    assert_eq!(say(&mut eve, "ann", 1).await, "ok", "she has just connected elsewhere");
    assert_eq!(ask(&mut eve, "set_relation", request("ann")).await, "ok");
    set_policies(other, json!({ "contact_requests": "back_end" })).await;
    assert_eq!(ask(&mut eve, "set_relation", request("ann")).await, "forbidden");
    assert_eq!(ask(&mut ann, "set_relation", request("eve")).await, "ok", "she accepts");

    assert_eq!(
        ask(&mut ann, "set_relation", json!({ "user": "eve", "blocked": true })).await,
        "ok"
    );
    for (operation, fields) in [
        ("create_conversation", json!({ "kind": "group", "members": ["ann"] })),
        ("add_members", json!({ "conversation": "g-0-1", "members": ["ann"] })),
    ] {
        assert_eq!(ask(&mut eve, operation, fields).await, "blocked", "{operation}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn devices_and_uploads_are_limited() {
    let node = TestNode::start().await;
    set_policies(&node, json!({ "user_devices_per_day": 2, "user_file_bytes_per_day": 1_000 }))
        .await;
    let token = node.token("eve");
    let connect =
        async |device| outcome(&node.websocket().await.connect(&token, device, json!({})).await);
    for (device, expected) in
        [("a", "ok"), ("b", "ok"), ("c", "rate_limited user_devices_per_day"), ("a", "ok")]
    {
        assert_eq!(connect(device).await, expected, "{device}");
    }
    let upload =
        async |query, bytes| outcome(&try_upload(&node, "eve", query, vec![0; bytes]).await.1);
    assert_eq!(upload("", 1_001).await, "too_large user_file_bytes_per_day");
    assert_eq!(upload("client_id=1", 600).await, "ok");
    assert_eq!(upload("client_id=1", 600).await, "ok", "a retry stores nothing");
    assert_eq!(upload("", 600).await, "rate_limited user_file_bytes_per_day");
    set_policies(&node, json!({ "user_upload_rate": 1 })).await;
    for _ in 0..5 {
        assert_eq!(upload("", 1).await, "ok");
    }
    assert_eq!(upload("", 1).await, "rate_limited user_upload_rate");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_over_the_request_rate_is_slowed_down_and_loses_no_response() {
    let node = TestNode::start_with(|edge| edge.raises_default_limits = false).await;
    let mut eve = node.client("eve", "phone").await;
    assert_eq!(say(&mut eve, "ann", 1).await, "ok");
    // The burst is 1,000, and these count 1,200.
    let (began, ids) = (Instant::now(), 10..250);
    for id in ids.clone() {
        eve.request(id, "ping", json!({ "padding": "x".repeat(4 * 16_384) })).await;
    }
    for id in ids {
        assert_eq!(outcome(&eve.answer(id).await), "ok");
    }
    assert!(began.elapsed() >= Duration::from_millis(1_900), "{:?}", began.elapsed());

    set_policies(&node, json!({ "user_request_rate": 1 })).await;
    let mut eve = node.client("eve", "phone").await;
    let refused = node.websocket().await.connect(&node.token("eve"), "laptop", json!({})).await;
    assert_eq!(outcome(&refused), "rate_limited user_request_rate");
    let (status, refused) =
        node.http("GET", "/v1/file-usage", Some(&node.token("eve")), None).await;
    assert_eq!((status, outcome(&refused).as_str()), (429, "rate_limited user_request_rate"));
    assert_eq!(outcome(&eve.ask(2, "ping", json!({})).await), "ok");
    node.admin_request("POST", "/v1/users/eve/sign-out", None).await;
    assert_eq!(eve.end().await.0, "unauthorized", "a pause does not delay that");
    node.node.shutdown().await;
}
