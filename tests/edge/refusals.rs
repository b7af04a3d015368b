//! Who may not do something is refused at every operation of both interfaces: one table says how, and an operation
//! that it lacks does not compile.

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use roost_protocol::OperationKind as Kind;
use serde_json::{Value, json};

use crate::messages::ask;
use crate::support::{JsonClient, TestNode, code};

/// What a request is answered with.
#[derive(Clone, Copy)]
struct Row {
    /// For who is no member: never was one, left, or is banned.
    stranger: &'static str,
    /// For a muted member.
    muted: &'static str,
    /// In a direct conversation whose other member blocks who asks.
    blocked: &'static str,
}

/// It concerns the user alone.
const OWN: Row = Row { stranger: "ok", muted: "ok", blocked: "ok" };
/// Members read it.
const READ: Row = Row { stranger: "not_a_member", ..OWN };
/// Members write, who may.
const WRITE: Row = Row { stranger: "not_a_member", muted: "forbidden", blocked: "blocked" };
/// Some members change it, in groups and channels.
const RUN: Row = Row { blocked: "forbidden", ..WRITE };

/// What each operation is asked of a conversation where the user wrote the first message, if any.
fn table(kind: Kind, conversation: &str) -> (Value, Row) {
    let mut fields = json!({});
    let row = match kind {
        Kind::Connect => (
            json!({}),
            Row { stranger: "bad_request", muted: "bad_request", blocked: "bad_request" },
        ),
        Kind::Pull => (json!({ "after": 0 }), OWN),
        Kind::Ack => (json!({ "seq": 0 }), OWN),
        Kind::Ping
        | Kind::Conversations
        | Kind::Unread
        | Kind::Relations
        | Kind::SetProfile
        | Kind::SetPush => (json!({}), OWN),
        Kind::Presence | Kind::Profiles => (json!({ "users": ["alice"] }), OWN),
        Kind::SetRelation => (json!({ "user": "alice", "remark": "Al" }), OWN),
        Kind::CreateConversation => (
            json!({ "kind": "group", "members": ["alice"], "client_id": "new" }),
            Row { blocked: "blocked", ..OWN },
        ),
        Kind::Send => (json!({ "client_id": "s", "body": "hi" }), WRITE),
        Kind::Post => (json!({ "client_id": "p", "body": "hi", "silent": true }), WRITE),
        Kind::Edit => (json!({ "seq": 1, "client_id": "e", "body": "ho" }), WRITE),
        Kind::React => (json!({ "seq": 1, "reaction": "+1" }), WRITE),
        Kind::Typing => (json!({}), WRITE),
        Kind::History | Kind::Members | Kind::Conversation | Kind::Arrange => (json!({}), READ),
        Kind::SetNotifications => (json!({ "on": false }), READ),
        Kind::NotifyOfMentions => (json!({ "on": false, "mentions": true }), READ),
        Kind::Read | Kind::Reactions => (json!({ "seq": 1 }), READ),
        Kind::Recall => (json!({ "seq": 1, "client_id": "r" }), READ),
        Kind::AddMembers | Kind::RemoveMembers => (json!({ "members": ["zoe"] }), RUN),
        Kind::ChangeConversation => (json!({ "name": "Mine" }), RUN),
        Kind::SetRetention => (json!({ "retention": "forever" }), WRITE),
        Kind::SetRole => (json!({ "user": "alice", "role": "member" }), RUN),
        Kind::Mute | Kind::Ban => (json!({ "user": "alice" }), RUN),
        Kind::Pin => (json!({ "seq": 1 }), RUN),
        Kind::Leave => (json!({}), Row { blocked: "forbidden", ..READ }),
    };
    fields["conversation"] = json!(conversation);
    if kind == Kind::CreateConversation {
        fields = json!({});
    }
    fields.as_object_mut().unwrap().extend(row.0.as_object().unwrap().clone());
    (fields, row.1)
}

fn outcome(answer: &Value) -> &str {
    if answer["error"].is_null() { "ok" } else { code(answer) }
}

/// All operations, those last after which the others would find something else.
fn operations() -> Vec<Kind> {
    let mut all = Kind::ALL.to_vec();
    all.sort_by_key(|kind| {
        matches!(kind, Kind::Recall) as u8 + 2 * matches!(kind, Kind::Leave) as u8
    });
    all
}

/// A group of alice's where bob is muted, carol has left and dave is banned; and a direct conversation with erin, whom
/// she blocks.
async fn set_up(node: &TestNode) -> (String, String) {
    let mut alice = node.client("alice", "phone").await;
    // A young cluster takes a moment to note who leaves, and all that follows.
    assert_eq!(outcome(&ask(&mut alice, 200, "set_profile", json!({})).await), "ok");
    let wanted = json!({ "kind": "group", "members": ["bob", "carol", "dave"], "client_id": "g" });
    let made = alice.ask(10, "create_conversation", wanted).await["ok"].clone();
    let group = made["conversation"].as_str().unwrap().to_owned();
    let mut bob = node.client("bob", "laptop").await;
    let first = json!({ "conversation": group, "client_id": "1", "body": "hi" });
    assert_eq!(outcome(&bob.ask(10, "send", first).await), "ok");
    let mut carol = node.client("carol", "laptop").await;
    assert_eq!(outcome(&carol.ask(10, "leave", json!({ "conversation": group })).await), "ok");
    let mut erin = node.client("erin", "laptop").await;
    let sent = json!({ "to": "alice", "client_id": "1", "body": "hi" });
    let sent = erin.ask(10, "send", sent).await["ok"].clone();
    for (id, operation, fields) in [
        (100, "mute", json!({ "conversation": group, "user": "bob" })),
        (101, "ban", json!({ "conversation": group, "user": "dave" })),
        (102, "set_relation", json!({ "user": "erin", "blocked": true })),
    ] {
        assert_eq!(outcome(&ask(&mut alice, id, operation, fields).await), "ok", "{operation}");
    }
    (group, sent["conversation"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_operation_refuses_who_may_not() {
    // What one interface has done, the other would find done.
    for by_http in [false, true] {
        let node = TestNode::start().await;
        let (group, direct) = Box::pin(set_up(&node)).await;
        for user in ["mallory", "carol", "dave", "bob", "erin"] {
            let mut client = node.client(user, "phone").await;
            for (id, kind) in (1_000..).zip(operations()) {
                let place = if user == "erin" { &direct } else { &group };
                let (fields, row) = table(kind, place);
                let mut due = match user {
                    "bob" => row.muted,
                    "erin" => row.blocked,
                    // Who has left has what was asked for.
                    "carol" | "dave" if kind == Kind::Leave => "ok",
                    _ => row.stranger,
                };
                let devices_own = [Kind::Ack, Kind::Ping, Kind::Presence, Kind::SetPush];
                if by_http && devices_own.contains(&kind) {
                    due = "bad_request";
                }
                let answer = match by_http {
                    true => requested(&node, user, kind, fields).await,
                    false => client.ask(id, kind.as_str(), fields).await,
                };
                assert_eq!(outcome(&answer), due, "{kind:?} of {user}, {by_http}: {answer}");
            }
        }
        node.node.shutdown().await;
    }
}

async fn requested(node: &TestNode, user: &str, kind: Kind, fields: Value) -> Value {
    let (path, request) = (format!("/v1/users/{user}/requests"), json!({ kind.as_str(): fields }));
    node.http("POST", &path, Some(&node.back_end()), Some(request)).await.1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_done_for_a_token_that_has_ended() {
    let node = TestNode::start().await;
    let token = |exp: u64| {
        let key = EncodingKey::from_ed_pem(node.keys.token.private_pem.as_bytes()).unwrap();
        let header =
            Header { kid: Some(node.keys.token.kid.clone()), ..Header::new(Algorithm::EdDSA) };
        jsonwebtoken::encode(&header, &json!({ "sub": "alice", "exp": exp }), &key).unwrap()
    };
    let now_s = jsonwebtoken::get_current_timestamp();
    let connected = node.websocket().await.connect(&token(now_s + 600), "phone", json!({})).await;
    assert!(connected["ok"].is_object(), "only its end tells the other one from it: {connected}");
    let ended = token(now_s - 11);
    for kind in operations() {
        let mut client: JsonClient = node.websocket().await;
        let refused = match kind {
            Kind::Connect => client.connect(&ended, "phone", json!({})).await,
            _ => client.ask(2, kind.as_str(), table(kind, "g-0-1").0).await,
        };
        let due = if kind == Kind::Connect { "unauthorized" } else { "not_connected" };
        assert_eq!(code(&refused), due, "{kind:?}");
    }
    let api: Value =
        serde_json::from_str(include_str!("../../src/edge/http/openapi.json")).unwrap();
    for (path, operations) in api["paths"].as_object().unwrap() {
        let operations = operations.as_object().unwrap();
        let is_guarded = |one: &Value| one["security"].as_array().is_some_and(|by| !by.is_empty());
        for (method, _) in operations.iter().filter(|(_, one)| is_guarded(one)) {
            let place = path.replace(['{', '}'], "").replace("seq", "1");
            let answer = node.http(&method.to_uppercase(), &place, Some(&ended), None).await;
            assert_eq!(answer.0, 401, "{method} {path}: {}", answer.1);
        }
    }
    node.node.shutdown().await;
}
