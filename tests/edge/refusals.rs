//! Authorization: one table of every operation in every state of a user, tried over WebSocket, QUIC and HTTP. Its matches are
//! exhaustive, so an operation or a state that it lacks does not compile.

use roost_protocol::RequestKind as Kind;
use serde_json::{Value, json};

use crate::messages::ask;
use crate::support::{JsonClient, TestNode, code, eventually};

macro_rules! states {
    ($($(#[$doc:meta])* $state:ident,)*) => {
        /// The requesting user's state in alice's conversation.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        enum State { $($(#[$doc])* $state,)* }

        const STATES: &[State] = &[$(State::$state,)*];
    };
}

states! {
    Stranger,
    Left,
    Banned,
    Member,
    Muted,
    /// The mute has expired.
    Unmuted,
    /// In a direct conversation with alice, who blocks the user.
    Blocked,
    /// Only admins write.
    ReadOnly,
    /// Only admins add members and change the conversation.
    Restricted,
    /// Joined again under `history: joined`, so the first message is hidden.
    Newcomer,
    /// Has cleared the first message.
    Cleared,
    Admin,
    /// An admin who acts on another admin.
    AdminOnAdmin,
    Owner,
}

/// The permission that an operation requires.
#[derive(Clone, Copy)]
enum Requirement {
    /// Nothing: it concerns the user alone.
    Nothing,
    /// Alice must not have blocked the user.
    NotBlocked,
    Membership,
    /// The message must be visible.
    Visible,
    Writing,
    /// Write permission, and the message must be visible.
    Replying,
    Editing,
    Reacting,
    Pinning,
    /// The conversation's permissions (`terms`) must let members change it.
    Changing,
    /// The user must be the owner or an admin.
    AdminRole,
    /// The previous requirement, and a higher role than the other member.
    HigherRole,
    OwnerRole,
    Leaving,
    /// Existing membership, since the conversation is not open.
    Joining,
    /// The message must be another user's, which the first message is not.
    Reporting,
    /// Write permission and a streaming message, which the first message is not.
    Streaming,
    /// Search must be enabled, and here it is not.
    SearchEnabled,
}

/// An operation's fields, and what it needs. The user wrote the first message, and zoe is another member.
fn operation(kind: Kind) -> (Value, Requirement) {
    use Requirement::*;
    match kind {
        Kind::Pull => (json!({ "after": 0 }), Nothing),
        Kind::Ack => (json!({ "seq": 0 }), Nothing),
        Kind::Notification => (json!({ "seq": 1 }), Nothing),
        Kind::Connect
        | Kind::Ping
        | Kind::Conversations
        | Kind::Unread
        | Kind::Relations
        | Kind::SetProfile
        | Kind::Browse
        | Kind::QuietHours
        | Kind::SetQuietHours
        | Kind::SetPush => (json!({}), Nothing),
        Kind::Presence | Kind::Profiles => (json!({ "users": ["alice"] }), Nothing),
        Kind::SetRelation => (json!({ "user": "alice", "contact": true }), NotBlocked),
        Kind::CreateConversation => {
            (json!({ "kind": "group", "members": ["alice"], "client_id": "new" }), NotBlocked)
        }
        Kind::History | Kind::Members | Kind::Conversation | Kind::Arrange => {
            (json!({}), Membership)
        }
        Kind::SetNotifications => (json!({ "on": false }), Membership),
        Kind::Read => (json!({ "seq": 1 }), Membership),
        Kind::Reactions | Kind::Readers => (json!({ "seq": 1 }), Visible),
        Kind::Recall => (json!({ "seq": 1, "client_id": "r" }), Visible),
        Kind::Send => (json!({ "client_id": "s", "body": "hi" }), Writing),
        Kind::Typing => (json!({}), Writing),

        Kind::Edit => (json!({ "seq": 1, "client_id": "e", "body": "ho" }), Editing),
        Kind::React => (json!({ "seq": 1, "reaction": "+1" }), Reacting),
        Kind::Pin => (json!({ "seq": 1 }), Pinning),
        Kind::AddMembers => (json!({ "members": ["yan"] }), Changing),
        Kind::ChangeConversation => (json!({ "name": "Mine" }), Changing),
        Kind::SetRetention => (json!({ "retention": "forever" }), AdminRole),
        Kind::RemoveMembers => (json!({ "members": ["zoe"] }), HigherRole),
        Kind::Mute | Kind::Ban => (json!({ "user": "zoe" }), HigherRole),
        Kind::SetRole => (json!({ "user": "zoe", "role": "member" }), OwnerRole),
        Kind::Leave => (json!({}), Leaving),
        Kind::Join => (json!({}), Joining),
        Kind::Report => (json!({ "seq": 1 }), Reporting),
        Kind::Partial => (json!({ "seq": 1 }), Visible),
        Kind::Signal => (json!({ "type": "offer" }), Writing),
        Kind::Append => (json!({ "seq": 1, "offset": 0, "body": "" }), Streaming),
        Kind::Search => (json!({ "text": "hi" }), SearchEnabled),
        other => panic!("{other:?} has no request"),
    }
}

/// The expected result for each permission and user state.
fn expected(needs: Requirement, state: State, by_http: bool) -> &'static str {
    const OK: &str = "ok";
    const OUT: &str = "not_a_member";
    const NO: &str = "forbidden";
    const BLK: &str = "blocked";
    const BAD: &str = "bad_request";
    const HID: &str = "not_found";
    let column = match state {
        State::Stranger => 0,
        State::Left | State::Banned => 1,
        State::Member | State::Unmuted => 2,
        State::Muted => 3,
        State::Blocked => 4,
        // A backend may still edit in the user's name.
        State::ReadOnly if by_http => 5,
        State::ReadOnly => 6,
        State::Restricted => 7,
        State::Newcomer | State::Cleared => 8,
        State::Admin => 9,
        State::AdminOnAdmin => 10,
        State::Owner => 11,
    };
    #[rustfmt::skip]
    let row = match needs {
        //                    0    1    2   3   4    5   6   7   8    9   10  11
        Requirement::Nothing =>    [OK,  OK,  OK, OK, OK,  OK, OK, OK, OK,  OK, OK, OK],
        Requirement::NotBlocked =>    [OK,  OK,  OK, OK, BLK, OK, OK, OK, OK,  OK, OK, OK],
        Requirement::Membership => [OUT, OUT, OK, OK, OK,  OK, OK, OK, OK,  OK, OK, OK],
        Requirement::Visible =>    [OUT, OUT, OK, OK, OK,  OK, OK, OK, HID, OK, OK, OK],
        Requirement::Writing =>    [OUT, OUT, OK, NO, BLK, NO, NO, OK, OK,  OK, OK, OK],
        Requirement::Replying =>   [OUT, OUT, OK, NO, BLK, NO, NO, OK, HID, OK, OK, OK],
        Requirement::Editing =>    [OUT, OUT, OK, NO, BLK, OK, NO, OK, HID, OK, OK, OK],
        Requirement::Reacting =>   [OUT, OUT, OK, NO, BLK, OK, OK, OK, HID, OK, OK, OK],
        Requirement::Pinning =>    [OUT, OUT, OK, NO, NO,  OK, OK, NO, HID, OK, OK, OK],
        Requirement::Changing =>   [OUT, OUT, OK, NO, NO,  OK, OK, NO, OK,  OK, OK, OK],
        Requirement::AdminRole =>    [OUT, OUT, NO, NO, BLK, NO, NO, NO, NO,  OK, OK, OK],
        Requirement::HigherRole => [OUT, OUT, NO, NO, NO,  NO, NO, NO, NO,  OK, NO, OK],
        Requirement::OwnerRole =>     [OUT, OUT, NO, NO, NO,  NO, NO, NO, NO,  NO, NO, OK],
        // Leaving again succeeds.
        Requirement::Leaving =>    [OUT, OK,  OK, OK, NO,  OK, OK, OK, OK,  OK, OK, OK],
        Requirement::Joining =>    [NO,  NO,  OK, OK, OK,  OK, OK, OK, OK,  OK, OK, OK],
        Requirement::Streaming =>  [OUT, OUT, BAD, NO, BLK, NO, NO, BAD, HID, BAD, BAD, BAD],
        // A user who rejoined received the message during the earlier membership.
        Requirement::Reporting if state == State::Newcomer => [BAD; 12],
        Requirement::Reporting =>  [OUT, BAD, BAD, BAD, BAD, BAD, BAD, BAD, HID, BAD, BAD, BAD],
        Requirement::SearchEnabled =>      [NO; 12],
    };
    row[column]
}

/// An operation's request in a conversation.
pub(crate) fn request(kind: Kind, conversation: &str) -> Value {
    let mut fields = operation(kind).0;
    if kind != Kind::CreateConversation {
        fields["conversation"] = json!(conversation);
    }
    fields
}

fn outcome(answer: &Value) -> &str {
    if answer["error"].is_null() { "ok" } else { code(answer) }
}

/// All operations, with those that change the user's state last.
pub(crate) fn operations() -> Vec<Kind> {
    let mut all = Kind::ALL.to_vec();
    let last = [Kind::Recall, Kind::RemoveMembers, Kind::Ban, Kind::Leave];
    all.sort_by_key(|kind| last.iter().position(|one| one == kind));
    all
}

/// Brings a user into a state; returns the conversation.
async fn set_up(node: &TestNode, user: &str, state: State) -> String {
    let act = async |user: &str, kind: Kind, fields: Value| {
        let response = requested(node, user, kind, fields).await;
        assert_eq!(outcome(&response), "ok", "{kind:?} for {state:?}: {response}");
        response
    };
    let (kind, members) = match state {
        State::Stranger => ("group", json!(["zoe"])),
        State::Blocked => ("direct", json!([user])),
        _ => ("group", json!([user, "zoe"])),
    };
    let request = json!({ "kind": kind, "members": members, "client_id": user });
    let id = act("alice", Kind::CreateConversation, request).await["conversation"].clone();
    let here = async |user: &str, kind: Kind, mut fields: Value| {
        fields["conversation"] = id.clone();
        act(user, kind, fields).await
    };
    let sender = if state == State::Stranger { "zoe" } else { user };
    here(sender, Kind::Send, json!({ "client_id": user, "body": "hi" })).await;
    let terms =
        async |terms| here("alice", Kind::ChangeConversation, json!({ "terms": terms })).await;
    let role = async |user: &str, role: &str| {
        here("alice", Kind::SetRole, json!({ "user": user, "role": role })).await
    };
    match state {
        State::Stranger | State::Member => {}
        State::Left => drop(here(user, Kind::Leave, json!({})).await),
        State::Banned => drop(here("alice", Kind::Ban, json!({ "user": user })).await),
        State::Muted => drop(here("alice", Kind::Mute, json!({ "user": user })).await),
        State::Unmuted => {
            let until_ms = roost_cluster::host::unix_ms() + 500;
            here("alice", Kind::Mute, json!({ "user": user, "until_ms": until_ms })).await;
            // Nothing is written meanwhile, so the log's time stands still.
            eventually("the mute is no longer shown", async || {
                let own = here(user, Kind::Conversation, json!({})).await;
                let all = here("alice", Kind::Members, json!({})).await;
                !format!("{own}{all}").contains("muted_until_ms")
            })
            .await;
            here(user, Kind::Typing, json!({})).await;
        }
        State::Blocked => {
            act("alice", Kind::SetRelation, json!({ "user": user, "blocked": true })).await;
        }
        State::ReadOnly => drop(terms(json!({ "write": "admins" })).await),
        State::Restricted => drop(terms(json!({ "add": "admins", "change": "admins" })).await),
        State::Newcomer => {
            terms(json!({ "history": "joined" })).await;
            here(user, Kind::Leave, json!({})).await;
            here("alice", Kind::AddMembers, json!({ "members": [user] })).await;
        }
        State::Cleared => drop(here(user, Kind::Arrange, json!({ "cleared_to": 1 })).await),
        State::Admin => drop(role(user, "admin").await),
        State::AdminOnAdmin => drop((role(user, "admin").await, role("zoe", "admin").await)),
        State::Owner => drop(role(user, "owner").await),
    }
    id.as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_operation_rejects_unauthorized_users() {
    let node = TestNode::start().await;
    // A new cluster takes a moment to activate the newest version.
    let mut alice = node.client("alice", "phone").await;
    assert_eq!(outcome(&ask(&mut alice, 200, "set_profile", json!({})).await), "ok");
    for interface in ["websocket", "quic", "http"] {
        let by_http = interface == "http";
        for &state in STATES {
            let user = format!("{state:?}-{interface}");
            let conversation = Box::pin(set_up(&node, &user, state)).await;
            let mut client = node.client(&user, "laptop").await;
            let mut quic = crate::quic::Client::connected(&node, &user).await;
            let reply = json!({ "conversation": conversation, "client_id": "p", "body": "hi", "reply_to": 1 });
            let all = operations()
                .into_iter()
                .map(|kind| (kind, request(kind, &conversation), operation(kind).1));
            let all = [(Kind::Send, reply, Requirement::Replying)].into_iter().chain(all);
            for (id, (kind, fields, needs)) in (1_000..).zip(all) {
                let devices_own = [Kind::Ack, Kind::Ping, Kind::Presence, Kind::SetPush];
                let expected = match kind == Kind::Connect || by_http && devices_own.contains(&kind)
                {
                    true => "bad_request",
                    false => expected(needs, state, by_http),
                };

                let response = match interface {
                    "http" => requested(&node, &user, kind, fields).await,
                    "quic" => quic.ask(id, kind.as_str(), fields).await,
                    _ => client.ask(id, kind.as_str(), fields).await,
                };
                assert_eq!(outcome(&response), expected, "{kind:?} of {user}: {response}");
            }
        }
    }
    node.node.shutdown().await;
}

pub(crate) async fn requested(node: &TestNode, user: &str, kind: Kind, fields: Value) -> Value {
    let (path, request) = (format!("/v1/users/{user}/requests"), json!({ kind.as_str(): fields }));
    node.http("POST", &path, Some(&node.backend_token()), Some(request)).await.1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_token_authorizes_nothing() {
    let node = TestNode::start().await;
    let token = |exp: u64| node.with_claims(&json!({ "sub": "alice", "exp": exp }));
    let now_s = jsonwebtoken::get_current_timestamp();
    let connected = node.websocket().await.connect(&token(now_s + 600), "phone", json!({})).await;
    assert!(connected["ok"].is_object(), "only its end tells the other one from it: {connected}");
    let ended = token(now_s - 11);
    for kind in operations() {
        let mut client: JsonClient = node.websocket().await;
        let refused = match kind {
            Kind::Connect => client.connect(&ended, "phone", json!({})).await,
            _ => client.ask(2, kind.as_str(), request(kind, "g-0-1")).await,
        };
        let expected = if kind == Kind::Connect { "unauthorized" } else { "not_connected" };
        assert_eq!(code(&refused), expected, "{kind:?}");
        let mut quic = crate::quic::Client::on(node.quic().await).await;
        let connect = json!({ "token": ended, "device": { "id": "phone", "kind": "app" } });
        let fields = if kind == Kind::Connect { connect } else { request(kind, "g-0-1") };
        assert_eq!(code(&quic.ask(2, kind.as_str(), fields).await), expected, "{kind:?}");
    }
    node.node.shutdown().await;
}
