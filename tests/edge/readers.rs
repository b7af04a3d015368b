//! Read receipts, over the client protocol and over HTTP.

use roost_protocol::limits::{DEFAULT_PAGE, MAX_ID_BYTES, MAX_PAGE};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::{TestNode, code, eventually};

/// A conversation of ann's, whose first message she has sent.
struct Fixture<'a> {
    node: &'a TestNode,
    id: String,
}

/// A page's counts and users, or the error's code.
fn summarize(response: &Value) -> Value {
    if response["error"].is_object() {
        return json!(code(response));
    }
    let page = response.get("ok").unwrap_or(response);
    json!([page["read_count"], page["unread_count"], page["users"]])
}

impl<'a> Fixture<'a> {
    async fn new(node: &'a TestNode, kind: &str, members: Value) -> Self {
        let mut ann = node.client("ann", "phone").await;
        ask(&mut ann, 100, "set_profile", json!({})).await;
        let new = json!({ "kind": kind, "members": members, "client_id": kind });
        let created = ann.ask(2, "create_conversation", new).await;
        let fixture = Self { node, id: created["ok"]["conversation"].as_str().unwrap().to_owned() };
        fixture.act("ann", "send", json!({ "client_id": fixture.id, "body": "hi" })).await;
        fixture
    }

    async fn request(&self, user: &str, request: Value) -> Value {
        let path = format!("/v1/users/{user}/requests");
        self.node.http("POST", &path, Some(&self.node.backend_token()), Some(request)).await.1
    }

    async fn act(&self, user: &str, operation: &str, mut fields: Value) -> Value {
        fields["conversation"] = json!(self.id);
        let response = self.request(user, json!({ operation: fields })).await;
        assert!(response["error"].is_null(), "{operation}: {response}");
        response
    }

    async fn get(&self, seq: u64, query: &str) -> Value {
        let path = format!("/v1/conversations/{}/messages/{seq}/readers?{query}", self.id);
        self.node.http("GET", &path, Some(&self.node.backend_token()), None).await.1
    }

    /// A user's result, which must be equal on all three paths.
    async fn seen_by(&self, user: &str, seq: u64, unread: bool) -> Value {
        let by_route = summarize(&self.get(seq, &format!("user={user}&unread={unread}")).await);
        let fields = json!({ "conversation": self.id, "seq": seq, "unread": unread });
        assert_eq!(summarize(&self.request(user, json!({ "readers": fields })).await), by_route);
        let mut client = self.node.client(user, "phone").await;
        assert_eq!(summarize(&client.ask(2, "readers", fields).await), by_route);
        by_route
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_shows_a_read_at_once() {
    let cluster = Cluster::start(3).await;
    let members: Vec<_> = (0..9).map(|n| format!("m{n}")).collect();
    let fixture = Fixture::new(cluster.node(0), "channel", json!(members)).await;
    for (n, member) in members.iter().enumerate() {
        let [own, second, third] = [0, 1, 2].map(|offset| cluster.node((n + offset) % 3));
        let mut reader = own.client(member, "phone").await;
        let mut ann = second.client("ann", "phone").await;
        let mut fields = json!({ "conversation": fixture.id, "seq": 1 });
        let read = reader.ask(2, "read", fields.clone()).await;
        let at_own = reader.ask(3, "readers", fields.clone());
        fields["applied"] = read["ok"]["applied"].clone();
        let elsewhere = Fixture { node: third, id: fixture.id.clone() };
        let pages = tokio::join!(at_own, ann.ask(2, "readers", fields), elsewhere.get(1, ""));
        for page in <[Value; 3]>::from(pages) {
            assert_eq!(summarize(&page), json!([n + 1, 8 - n, members[..=n]]));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_current_members_who_received_the_message_count() {
    let node = TestNode::start().await;
    let members = json!(["b", "c", "d", "e", "f", "g", "h", "i", "j", "k"]);
    let fixture = Fixture::new(&node, "group", members).await;
    assert_eq!(fixture.seen_by("k", 1, false).await, json!([0, 10, []]));
    for user in ["b", "c", "d"] {
        fixture.act(user, "read", json!({ "seq": 1 })).await;
    }
    fixture.act("e", "arrange", json!({ "cleared_to": 1 })).await;
    fixture.act("ann", "add_members", json!({ "members": ["late"] })).await;
    fixture.act("f", "read", json!({ "seq": 1 })).await;
    fixture.act("f", "send", json!({ "client_id": "t", "body": "re", "thread": 1 })).await;
    fixture.act("late", "read", json!({ "seq": 2 })).await;
    assert_eq!(fixture.seen_by("late", 1, false).await, json!([5, 5, ["b", "c", "d", "e", "f"]]));
    assert_eq!(fixture.seen_by("f", 2, false).await, json!([1, 10, ["late"]]));

    fixture.act("ann", "change_conversation", json!({ "terms": { "history": "joined" } })).await;
    for user in ["late", "e"] {
        assert_eq!(fixture.seen_by(user, 1, false).await, "not_found");
    }
    fixture.act("b", "leave", json!({})).await;
    fixture.act("ann", "ban", json!({ "user": "g" })).await;
    assert_eq!(fixture.seen_by("b", 1, false).await, "not_a_member");
    fixture.act("ann", "add_members", json!({ "members": ["b"] })).await;
    assert_eq!(fixture.seen_by("ann", 1, true).await, json!([4, 4, ["h", "i", "j", "k"]]));
    node.admin_request("DELETE", "/v1/users/c", None).await;
    eventually("the deleted user is no reader", async || {
        summarize(&fixture.get(1, "").await) == json!([3, 4, ["d", "e", "f"]])
    })
    .await;

    fixture.act("ann", "recall", json!({ "seq": 1, "client_id": "r" })).await;
    fixture.act("ann", "send", json!({ "client_id": "s", "body": "x", "ttl_ms": 200 })).await;
    eventually("the message expires", async || summarize(&fixture.get(3, "").await) == "not_found")
        .await;
    for seq in [0, 1, 3, 4, u64::MAX] {
        assert_eq!(fixture.seen_by("ann", seq, false).await, "not_found", "{seq}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_strict_block_looks_like_not_having_read() {
    let node = TestNode::start().await;
    let group = Fixture::new(&node, "group", json!(["bob", "cy", "di"])).await;
    let direct = Fixture::new(&node, "direct", json!(["bob"])).await;
    for (fixture, user) in [(&group, "bob"), (&group, "cy"), (&direct, "bob")] {
        fixture.act(user, "read", json!({ "seq": 1 })).await;
    }
    group.request("bob", json!({ "set_relation": { "user": "ann", "blocked": true } })).await;
    assert_eq!(direct.seen_by("ann", 1, true).await, json!([0, 1, ["bob"]]));
    assert_eq!(group.seen_by("ann", 1, false).await, json!([1, 2, ["cy"]]));
    assert_eq!(group.seen_by("ann", 1, true).await, json!([1, 2, ["bob", "di"]]));
    assert_eq!(group.seen_by("di", 1, false).await, json!([2, 1, ["bob", "cy"]]));
    assert_eq!(summarize(&group.get(1, "").await), json!([2, 1, ["bob", "cy"]]));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_keep_their_limits_and_skip_nobody_while_members_read() {
    let node = TestNode::start().await;
    let members: Vec<_> = (0..MAX_PAGE + 3).map(|n| format!("{n:0MAX_ID_BYTES$}")).collect();
    let fixture = Fixture::new(&node, "channel", json!(members)).await;
    assert_eq!(fixture.get(1, "unread=true").await["users"], json!(members[..DEFAULT_PAGE]));
    let mut ann = node.client("ann", "phone").await;
    let mut fields =
        json!({ "conversation": fixture.id, "seq": 1, "unread": true, "limit": MAX_PAGE });
    let first = ann.ask(2, "readers", fields.clone()).await["ok"].take();
    assert_eq!((&first["users"], &first["more"]), (&json!(members[..MAX_PAGE]), &json!(true)));
    for n in [0, MAX_PAGE - 1, MAX_PAGE + 2] {
        fixture.act(&members[n], "read", json!({ "seq": 1 })).await;
    }
    fields["after"] = first["next"].clone();
    let last = ann.ask(3, "readers", fields).await["ok"].take();
    assert_eq!(summarize(&last), json!([3, MAX_PAGE, members[MAX_PAGE..MAX_PAGE + 2]]));
    assert_eq!((&last["more"], &last["next"]), (&json!(false), &Value::Null));

    let long = format!("after={}0", members[0]);
    for query in ["limit=0", "limit=501", "unread=maybe", "user=", &long] {
        assert_eq!(summarize(&fixture.get(1, query).await), "bad_request", "{query}");
    }
    let path = format!("/v1/conversations/{}/messages/1/readers", fixture.id);
    assert_eq!(node.http("GET", &path, Some(&node.token("ann")), None).await.0, 403);
    node.admin_request("DELETE", &format!("/v1/conversations/{}", fixture.id), None).await;
    assert_eq!(fixture.seen_by("ann", 1, false).await, "not_found");
    node.node.shutdown().await;
}
