//! The protections and limits of a cluster whose operator has set nothing.

use roost_storage::command::Command;
use roost_storage::store::MetadataKey;
use serde_json::{Value, json};

use crate::bots::wait_for_newest_version;
use crate::cluster::Cluster;
use crate::support::{DEADLINE, JsonClient, TestNode};
use crate::user_limits::{outcome, set_policies};

async fn say(client: &mut JsonClient, to: &str) -> Value {
    let send = json!({ "to": to, "client_id": rand::random::<u64>().to_string(), "body": "hi" });
    client.ask(2, "send", send).await
}

async fn is_seen(client: &mut JsonClient, user: &str) -> bool {
    client.ask(3, "presence", json!({ "users": [user] })).await["ok"][user] != json!([])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_sees_presence_only_after_a_reply_or_when_a_backend_brings_them_together() {
    let cluster = Cluster::start(3).await;
    let node = cluster.node(cluster.follower());
    wait_for_newest_version(node).await;
    let (mut eve, mut ann) = (node.client("eve", "phone").await, node.client("ann", "phone").await);
    let _bob = node.client("bob", "phone").await;
    assert_eq!(outcome(&say(&mut eve, "ann").await), "ok");
    let group = json!({ "kind": "group", "members": ["ann", "bob"], "client_id": "g" });
    assert_eq!(outcome(&eve.ask(4, "create_conversation", group).await), "ok");
    assert!(!is_seen(&mut eve, "ann").await && !is_seen(&mut eve, "bob").await);
    assert!(is_seen(&mut ann, "eve").await);

    assert_eq!(outcome(&say(&mut ann, "eve").await), "ok");
    let online = json!({ "user": "ann", "device": "phone", "kind": "app", "online": true });
    assert_eq!(eve.next_push_of("presence").await, online, "the refused watch begins by itself");

    let pair = json!({ "kind": "direct", "owner": "eve", "members": ["bob"], "client_id": "d" });
    node.admin_request("POST", "/v1/conversations", Some(pair)).await;
    assert!(is_seen(&mut eve, "bob").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_have_limits_until_a_preset_lifts_them_and_backends_have_none() {
    let node = TestNode::start_with(|edge| edge.raises_default_limits = false).await;
    wait_for_newest_version(&node).await;
    let first_refusal = async |client: &mut JsonClient| {
        for id in 10..310 {
            let client_id = rand::random::<u64>().to_string();
            client
                .request(id, "send", json!({ "body": "hi", "to": "ann", "client_id": client_id }))
                .await;
        }
        let mut outcomes = Vec::new();
        for id in 10..310 {
            outcomes.push(outcome(&client.answer(id).await));
        }
        outcomes.into_iter().find(|it| it != "ok")
    };
    let mut eve = node.client("eve", "phone").await;
    assert_eq!(outcome(&say(&mut eve, "ann").await), "ok");
    assert_eq!(first_refusal(&mut eve).await.as_deref(), Some("rate_limited user_rate"));
    let mut backend = node.websocket().await;
    backend.connect(&node.backend_token(), "server", json!({})).await;
    assert_eq!(first_refusal(&mut backend).await, None);

    let lifted = node.admin_request("GET", "/v1/policies/presets/unlimited", None).await;
    set_policies(&node, lifted).await;
    assert_eq!(first_refusal(&mut eve).await, None);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_defaults_of_0_1_5_count_as_not_chosen_in_the_store_and_in_a_request() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let shown = async || node.admin_request("GET", "/v1/policies", None).await;
    let mut expected = shown().await;
    assert_eq!(
        json!([expected["presence"], expected["push_tokens"]]),
        json!(["shared", "exclusive"])
    );
    expected["direct"] = "contacts".into();
    let old = json!({
        "direct": "contacts", "presence": "anyone", "push_tokens": "shared", "edits": "senders",
        "blocks": "strict", "user_rate": null,
    });
    let about = MetadataKey::Setting("policies".parse().unwrap());
    let record = Command::SetMetadata { about, value: Some(old.to_string().into()) };
    node.node.cluster().submit(record, tokio::time::Instant::now() + DEADLINE).await.unwrap();
    assert_eq!(shown().await, expected);
    set_policies(&node, old).await;
    assert_eq!(shown().await, expected);

    set_policies(&node, json!({ "presence": "anyone", "user_rate": null })).await;
    let chosen = shown().await;
    assert_eq!(json!([chosen["presence"], chosen["user_rate"]]), json!(["anyone", null]));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_members_messages_keep_their_authors_name_until_a_block() {
    let node = TestNode::start().await;
    set_policies(&node, json!({ "profile_readers": "shared" })).await;
    let (mut doc, mut ann) = (node.client("doc", "phone").await, node.client("ann", "phone").await);
    doc.ask(2, "set_profile", json!({ "name": "Dr Example" })).await;
    let group = json!({ "kind": "group", "members": ["ann"], "client_id": "g" });
    let id = doc.ask(3, "create_conversation", group).await["ok"]["conversation"].take();
    doc.ask(4, "send", json!({ "conversation": id, "client_id": "1", "body": "one a day" })).await;
    assert_eq!(outcome(&doc.ask(5, "leave", json!({ "conversation": id })).await), "ok");
    let name = async |reader: &mut JsonClient| {
        reader.ask(6, "profiles", json!({ "users": ["doc"] })).await["ok"]["doc"]["name"].clone()
    };
    assert_eq!(name(&mut ann).await, "Dr Example");
    assert_eq!(name(&mut node.client("eve", "phone").await).await, Value::Null);
    doc.ask(7, "set_relation", json!({ "user": "ann", "blocked": true })).await;
    assert_eq!(name(&mut ann).await, Value::Null);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metrics_through_a_proxy_need_an_administrator_and_a_filter_gets_all_kinds() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let url = format!("http://{}/metrics", node.address());
    for (token, status) in [(String::new(), 401), (node.token("eve"), 403), (node.admin(), 200)] {
        let request = roost_outbound::builder()
            .build()
            .unwrap()
            .get(&url)
            .header("x-forwarded-for", "192.0.2.7");
        assert_eq!(request.bearer_auth(token).send().await.unwrap().status(), status);
    }
    let all = json!(["profile", "conversation", "relation", "reaction"]);
    for (kinds, expected) in [(json!([]), all), (json!(["message"]), json!(["message"]))] {
        let filter = json!({ "url": format!("http://{}/filter", node.address()), "kinds": kinds });
        node.admin_request("PUT", "/v1/filter", Some(filter)).await;
        assert_eq!(node.admin_request("GET", "/v1/filter", None).await["kinds"], expected);
    }
    node.node.shutdown().await;
}
