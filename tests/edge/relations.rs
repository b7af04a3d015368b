//! Contacts, blocks, conversation permissions and member preferences.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::{JsonClient, TestNode, bodies, code};
use crate::user_limits::show_presence_to_anyone;

/// Reads the client's relation to a user.
async fn relation(client: &mut JsonClient, user: &str) -> Value {
    let page = client.ask(90, "relations", json!({})).await["ok"].clone();
    let relations = page["relations"].as_array().unwrap_or_else(|| panic!("{page}"));
    relations.iter().find(|one| one["user"] == user).cloned().unwrap_or(Value::Null)
}

async fn group(client: &mut JsonClient, members: &[&str]) -> String {
    let request = json!({ "kind": "group", "members": members, "client_id": "g" });
    let created = client.ask(91, "create_conversation", request).await;
    created["ok"]["conversation"].as_str().unwrap_or_else(|| panic!("{created}")).to_owned()
}

async fn expect_ok(client: &mut JsonClient, id: u64, operation: &str, fields: Value) {
    let response = client.ask(id, operation, fields).await;
    assert!(response["ok"].is_object(), "{response}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_contact_request_is_sent_and_accepted() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut bob = cluster.node(1).client("bob", "phone").await;
    let asked = json!({ "user": "bob", "contact": true, "text": "It's me" });
    assert!(ask(&mut alice, 100, "set_relation", asked).await["ok"].is_object());
    let items = bob.items(1).await;
    let expected = json!({ "user": "alice", "contact": "asks", "text": "It's me" });
    assert_eq!((&items[0]["kind"], &items[0]["relation"]), (&json!("relation"), &expected));
    expect_ok(&mut bob, 10, "set_relation", json!({ "user": "alice", "contact": true })).await;
    let remark = json!({ "user": "alice", "remark": "Al" });
    expect_ok(&mut bob, 11, "set_relation", remark).await;
    let expected = json!({ "user": "alice", "contact": "yes", "remark": "Al" });
    assert_eq!(relation(&mut bob, "alice").await, expected);
    let items = alice.items(2).await;
    assert_eq!(items[1]["relation"], json!({ "user": "bob", "contact": "yes" }));

    // A backend does it on behalf of a user, at any node.
    let node = cluster.node(2);
    let end = json!({ "set_relation": { "user": "bob", "contact": false } });
    let path = "/v1/users/alice/requests";
    assert_eq!(node.http("POST", path, Some(&node.backend_token()), Some(end)).await.0, 200);
    let items = alice.items(1).await;
    assert_eq!(items[0]["relation"], json!({ "user": "bob" }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_holds_for_messages_groups_typing_and_presence() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let message = |name: &str| json!({ "to": "alice", "client_id": name, "body": "hi" });
    let sent = ask(&mut bob, 100, "send", message("1")).await["ok"].clone();
    let seen = bob.ask(10, "presence", json!({ "users": ["alice"] })).await["ok"].clone();
    assert_eq!(seen["alice"].as_array().map(Vec::len), Some(1));

    let block = json!({ "user": "bob", "blocked": true });
    assert!(ask(&mut alice, 100, "set_relation", block).await["ok"].is_object());
    // From now on, bob sees her as offline.
    let offline = json!({ "user": "alice", "device": "phone", "kind": "app", "online": false });
    assert_eq!(bob.next_push_of("presence").await, offline);
    let seen = bob.ask(11, "presence", json!({ "users": ["alice"] })).await["ok"].clone();
    assert_eq!(seen, json!({ "alice": [] }));
    let direct = &sent["conversation"];
    let refusals = [
        ("send", message("2")),
        ("edit", json!({ "conversation": direct, "seq": 1, "client_id": "e", "body": "ho" })),
        ("react", json!({ "conversation": direct, "seq": 1, "reaction": "+1" })),
        ("typing", json!({ "conversation": direct })),
        ("set_relation", json!({ "user": "alice", "contact": true })),
        ("create_conversation", json!({ "kind": "group", "members": ["alice"], "client_id": "g" })),
    ];
    for (id, (operation, fields)) in (20..).zip(refusals) {
        assert_eq!(code(&bob.ask(id, operation, fields).await), "blocked", "{operation}");
    }
    assert_eq!(relation(&mut bob, "alice").await, Value::Null, "he is not told");
    let free = json!({ "user": "bob", "blocked": false });
    expect_ok(&mut alice, 12, "set_relation", free).await;
    expect_ok(&mut bob, 40, "send", message("3")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_muted_and_banned_by_group_admins() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let group = group(&mut alice, &["bob", "carol"]).await;
    let message = |name: &str| json!({ "conversation": group, "client_id": name, "body": "hi" });
    let bobs = |more: Value| {
        let mut fields = json!({ "conversation": group, "user": "bob" });
        fields.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        fields
    };
    assert!(ask(&mut alice, 100, "mute", bobs(json!({}))).await["ok"].is_object());
    assert_eq!(code(&bob.ask(10, "send", message("1")).await), "forbidden");
    assert_eq!(code(&bob.ask(11, "mute", bobs(json!({}))).await), "forbidden");
    let shown = bob.ask(12, "conversation", json!({ "conversation": group })).await["ok"].clone();
    assert_eq!(shown["conversation"]["muted_until_ms"], 8_640_000_000_000_000_u64);
    expect_ok(&mut alice, 13, "mute", bobs(json!({ "on": false }))).await;
    expect_ok(&mut bob, 14, "send", message("2")).await;

    let (token, path) = (node.backend_token(), format!("/v1/conversations/{group}"));
    let call = async |method: &str, rest: &str, body: Option<Value>| {
        node.http(method, &format!("{path}/{rest}"), Some(&token), body).await.0
    };
    let until = Some(json!({ "until_ms": 32_503_680_000_000_u64 }));
    assert_eq!(call("PUT", "members/bob/mute", until).await, 200);
    assert_eq!(code(&bob.ask(15, "send", message("3")).await), "forbidden");
    assert_eq!(call("DELETE", "members/bob/mute", None).await, 200);
    assert_eq!(call("PUT", "banned/bob", None).await, 200);
    assert_eq!(code(&bob.ask(16, "send", message("4")).await), "not_a_member");
    let add = json!({ "conversation": group, "members": ["bob"] });
    assert_eq!(code(&alice.ask(17, "add_members", add.clone()).await), "forbidden");
    let shown = alice.ask(18, "conversation", json!({ "conversation": group })).await;
    assert_eq!(shown["ok"]["banned"], json!(["bob"]));
    expect_ok(&mut alice, 19, "ban", bobs(json!({ "on": false }))).await;
    expect_ok(&mut alice, 20, "add_members", add).await;
    expect_ok(&mut bob, 21, "send", message("5")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_members_see_history_according_to_the_conversations_setting() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let group = group(&mut alice, &["bob"]).await;
    let message = |name: &str| json!({ "conversation": group, "client_id": name, "body": name });
    assert!(ask(&mut alice, 100, "send", message("old")).await["ok"].is_object());
    let terms = json!({ "history": "joined", "write": "admins" });
    let change = json!({ "conversation": group, "terms": terms });
    assert!(ask(&mut alice, 101, "change_conversation", change).await["ok"].is_object());
    expect_ok(
        &mut alice,
        10,
        "add_members",
        json!({ "conversation": group, "members": ["carol"] }),
    )
    .await;
    expect_ok(&mut alice, 11, "send", message("new")).await;
    let mut carol = node.client("carol", "phone").await;
    let seen = carol.ask(12, "history", json!({ "conversation": group })).await["ok"].clone();
    assert_eq!(bodies(&messages(&seen)), ["new"]);
    assert_eq!(code(&carol.ask(13, "send", message("me")).await), "forbidden");
    let old = json!({ "conversation": group, "seq": 1 });
    assert_eq!(code(&carol.ask(14, "reactions", old).await), "not_found");
    let shown = carol.ask(15, "conversation", json!({ "conversation": group })).await["ok"].clone();
    assert_eq!(shown["conversation"]["terms"], terms);
    let wrong = json!({ "conversation": group, "terms": { "write": "nobody" } });
    let refused = alice.ask(16, "change_conversation", wrong).await;
    assert_eq!(code(&refused), "bad_request");
    assert!(refused["error"]["message"].as_str().unwrap().contains("`write`"), "{refused}");
}

/// The messages of a page, each as an item has it.
fn messages(page: &Value) -> Vec<Value> {
    let messages = page["messages"].as_array().unwrap_or_else(|| panic!("{page}"));
    messages.iter().map(|message| json!({ "message": message })).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversation_preferences_apply_to_all_of_a_members_devices() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut laptop = node.client("alice", "laptop").await;
    let mut bob = node.client("bob", "phone").await;
    let group = group(&mut alice, &["bob"]).await;
    let message = |name: &str| json!({ "conversation": group, "client_id": name, "body": name });
    assert!(ask(&mut bob, 100, "send", message("1")).await["ok"].is_object());
    laptop.items(2).await;
    let arrange = |more: Value| {
        let mut fields = json!({ "conversation": group });
        fields.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        fields
    };
    let shown = async |client: &mut JsonClient| {
        let shown = client.ask(92, "conversation", json!({ "conversation": group })).await;
        shown["ok"]["conversation"].clone()
    };
    assert_eq!(alice.ask(10, "unread", json!({})).await["ok"]["unread"], 1);
    expect_ok(&mut alice, 11, "read", json!({ "conversation": group, "seq": 1 })).await;
    assert_eq!(alice.ask(12, "unread", json!({})).await["ok"]["unread"], 0);
    let request = arrange(json!({ "pinned": true, "hidden": true, "unread": true }));
    assert!(ask(&mut alice, 100, "arrange", request).await["ok"].is_object());
    assert_eq!(laptop.items(2).await[1]["kind"], "conversation");
    let now = shown(&mut laptop).await;
    let flags = |now: &Value| ["pinned", "hidden", "marked_unread"].map(|one| now[one] == true);
    assert_eq!(flags(&now), [true; 3], "{now}");
    // Opening it clears the unread flag; the next message brings it back into the list.
    expect_ok(&mut laptop, 13, "read", json!({ "conversation": group, "seq": 1 })).await;
    expect_ok(&mut bob, 14, "send", message("2")).await;
    assert_eq!(flags(&shown(&mut alice).await), [true, false, false]);
    expect_ok(&mut alice, 15, "arrange", arrange(json!({ "cleared_to": 2 }))).await;
    let now = shown(&mut laptop).await;
    assert_eq!(
        (&now["cleared_to"], &now["last"], &now["unread"]),
        (&json!(2), &Value::Null, &json!(0))
    );
    let seen = laptop.ask(16, "history", json!({ "conversation": group })).await["ok"].clone();
    assert_eq!(seen["messages"], json!([]));
    let seen = bob.ask(17, "history", json!({ "conversation": group })).await["ok"].clone();
    assert_eq!(bodies(&messages(&seen)), ["1", "2"], "it is gone for her alone");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_are_pinned_and_reactions_list_their_users() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let sent = json!({ "to": "bob", "client_id": "1", "body": "hi" });
    let sent = ask(&mut alice, 100, "send", sent).await["ok"].clone();
    let target = json!({ "conversation": sent["conversation"], "seq": 1 });
    assert!(ask(&mut bob, 101, "pin", target.clone()).await["ok"].is_object());
    for (id, client) in [(10, &mut alice), (11, &mut bob)] {
        let mut react = target.clone();
        react["reaction"] = json!("+1");
        expect_ok(client, id, "react", react).await;
    }
    let shown = alice.ask(12, "conversation", target.clone()).await["ok"]["conversation"].clone();
    assert_eq!(shown["pins"], json!([1]));
    let mut first = target.clone();
    first["limit"] = json!(1);
    let page = alice.ask(13, "reactions", first).await["ok"].clone();
    assert_eq!(page["reactions"], json!([{ "user": "alice", "texts": ["+1"] }]));
    assert_eq!((&page["more"], &page["next"]), (&json!(true), &json!("alice")));
    let mut rest = target;
    rest["after"] = page["next"].clone();
    let page = alice.ask(14, "reactions", rest).await["ok"].clone();
    assert_eq!(page["reactions"], json!([{ "user": "bob", "texts": ["+1"] }]));
    assert_eq!(page["more"], false);
}
