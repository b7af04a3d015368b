//! The permitted cost growth of each operation and policy check.
//!
//! An operation that notifies all members declares `Members`.

use roost_protocol::RequestKind as Kind;
use serde_json::json;

use super::case::Dimension::{Contacts, Conversations, Members};
use super::case::{Case, PAGE, Request, as_user, ask, http, http_with, in_group, join, say};

/// A test fails for an operation without a case.
pub(super) fn operation_cases(kind: Kind) -> Vec<Case> {
    let constant = |fields| ask(kind, fields).constant();
    let here = |fields| in_group(kind, fields);
    let notifies_all = |fields| here(fields).grows_with(&[Members]);
    match kind {
        Kind::Connect | Kind::Ping | Kind::Unread | Kind::QuietHours | Kind::SetQuietHours => {
            vec![constant(json!({}))]
        }
        Kind::Notification => vec![here(json!({ "seq": "$seq" })).constant().given(say("bob"))],
        // The first search after a change reads that change into the index.
        Kind::Browse => [json!({}), json!({ "text": "ch" })]
            .map(|fields| {
                constant(fields)
                    .given(set_listed(true))
                    .given(ask(kind, json!({})))
                    .then(set_listed(false))
            })
            .into(),
        Kind::Pull => ["$oldest_item", "$ended_item", "$recent_item"]
            .map(|after| constant(json!({ "after": after, "limit": PAGE })))
            .into(),
        Kind::Ack => vec![constant(json!({ "seq": "$tail" }))],
        Kind::History => vec![
            constant(json!({ "conversation": "$archive", "limit": PAGE })),
            constant(json!({ "conversation": "$archive", "after": 0, "limit": PAGE })),
            here(json!({ "after": "$last_shown", "limit": PAGE })).constant(),
        ],
        Kind::Conversations => vec![
            constant(json!({ "limit": PAGE })),
            // The groups, of which the archive is the first.
            constant(json!({ "after": "g", "limit": PAGE })),
            constant(json!({ "order": "activity", "limit": PAGE })),
            constant(json!({ "order": "activity", "after": "$next", "limit": PAGE }))
                .given(ask(kind, json!({ "order": "activity", "limit": PAGE }))),
        ],
        Kind::Conversation => {
            vec![constant(json!({ "conversation": "$archive" })), here(json!({})).constant()]
        }
        Kind::Members => vec![here(json!({ "limit": PAGE })).constant()],
        Kind::Reactions => vec![here(json!({ "seq": 1, "limit": PAGE })).constant()],
        // Under `blocks=strict`, exact counts need all who block the caller.
        Kind::Readers => vec![
            // Nearly all members joined after this message.
            here(json!({ "seq": 1 })).grows_with(&[Contacts]),
            here(json!({ "seq": "$seq", "unread": true, "limit": PAGE }))
                .grows_with(&[Contacts])
                .given(say("bob")),
        ],
        Kind::Relations => vec![constant(json!({ "limit": PAGE }))],
        Kind::Presence | Kind::Profiles => vec![constant(json!({ "users": ["zoe", "u0001"] }))],
        Kind::SetProfile => vec![constant(json!({ "name": "Ann $n" }))],
        Kind::SetPush => vec![constant(json!({ "token": "token-$n" }))],
        Kind::SetRelation => vec![
            constant(json!({ "user": "zoe", "remark": "Zoe $n" })),
            constant(json!({ "user": "new-$n", "contact": true })),
            constant(json!({ "user": "bob", "blocked": true }))
                .then(ask(kind, json!({ "user": "bob", "blocked": false }))),
        ],
        Kind::CreateConversation => {
            vec![constant(json!({ "kind": "group", "members": ["zoe"], "client_id": "$n" }))]
        }
        Kind::Send => vec![
            notifies_all(json!({ "client_id": "$n", "body": "hi" })),
            constant(json!({ "conversation": "$channel", "client_id": "$n", "body": "hi" })),
            constant(json!({ "to": "zoe", "client_id": "$n", "body": "hi" })),
            notifies_all(
                json!({ "client_id": "$n", "body": "hi", "reply_to": 1, "mentions": ["bob"] }),
            ),
        ],
        Kind::Edit => vec![
            notifies_all(json!({ "seq": "$seq", "client_id": "$n", "body": "ho" }))
                .given(say("ann")),
        ],
        Kind::Recall => {
            vec![notifies_all(json!({ "seq": "$seq", "client_id": "$n" })).given(say("ann"))]
        }
        Kind::React => vec![
            notifies_all(json!({ "seq": 1, "reaction": "+1" }))
                .then(here(json!({ "seq": 1, "reaction": "+1", "on": false }))),
        ],
        // Only groups of up to 20 members are notified of reads.
        Kind::Read => vec![here(json!({ "seq": "$seq" })).constant().given(say("bob"))],
        // Use a new member each time, since repeated typing indicators are throttled.
        Kind::Typing => vec![
            as_user("new-$n", kind, json!({ "conversation": "$group" }))
                .grows_with(&[Members])
                .given(join("new-$n")),
        ],
        Kind::Arrange => {
            vec![here(json!({ "pinned": true })).constant().then(here(json!({ "pinned": false })))]
        }
        Kind::SetNotifications => {
            vec![here(json!({ "on": false })).constant().then(here(json!({ "on": true })))]
        }
        Kind::Pin => {
            vec![notifies_all(json!({ "seq": 1 })).then(here(json!({ "seq": 1, "on": false })))]
        }
        Kind::ChangeConversation => vec![notifies_all(json!({ "name": "Group $n" }))],
        Kind::SetRetention => vec![
            notifies_all(json!({ "retention": { "ttl_ms": 3_600_000 } }))
                .then(here(json!({ "retention": "forever" }))),
        ],
        Kind::AddMembers => vec![
            notifies_all(json!({ "members": ["zoe"] }))
                .then(http("DELETE /v1/conversations/$group/members/zoe")),
        ],
        Kind::RemoveMembers => vec![notifies_all(json!({ "members": ["bea"] })).then(join("bea"))],
        Kind::Leave => vec![
            as_user("bea", kind, json!({ "conversation": "$group" }))
                .grows_with(&[Members])
                .then(join("bea")),
        ],
        Kind::SetRole => vec![
            notifies_all(json!({ "user": "bea", "role": "admin" }))
                .then(here(json!({ "user": "bea", "role": "member" }))),
        ],
        Kind::Mute => vec![
            notifies_all(json!({ "user": "bea" }))
                .then(here(json!({ "user": "bea", "on": false }))),
        ],
        Kind::Ban => vec![
            notifies_all(json!({ "user": "bea" }))
                .then(here(json!({ "user": "bea", "on": false })))
                .then(join("bea")),
        ],
        Kind::Join => vec![
            as_user("zoe", kind, json!({ "conversation": "$channel" }))
                .constant()
                .given(set_join("anyone"))
                .then(http("DELETE /v1/conversations/$channel/members/zoe"))
                .then(set_join("added")),
        ],
        Kind::Report => vec![
            report()
                .constant()
                .then(http("GET /v1/reports"))
                .then(http("DELETE /v1/reports/$report")),
        ],
        Kind::Signal => vec![here(json!({ "type": "offer", "to": "bea" })).constant()],
        Kind::Append => {
            vec![streaming(notifies_all(json!({ "seq": "$seq", "offset": 0, "body": "a" })))]
        }
        Kind::Partial => vec![streaming(here(json!({ "seq": "$seq" })).constant())],
        Kind::Search => vec![indexed(
            as_user("ann", kind, json!({ "text": "hi n$n", "conversation": "$group" })).constant(),
        )],
        _ => Vec::new(),
    }
}

pub(super) fn report() -> Request {
    as_user("ann", Kind::Report, json!({ "conversation": "$group", "seq": 1, "reason": "$n" }))
}

fn set_listed(on: bool) -> Request {
    let terms = json!({ "join": if on { "anyone" } else { "added" }, "listed": on });
    http_with("PATCH /v1/conversations/$channel", json!({ "name": "Channel", "terms": terms }))
}

fn set_join(join: &str) -> Request {
    http_with("PATCH /v1/conversations/$channel", json!({ "terms": { "join": join } }))
}

/// A case while the message `$seq` is streaming.
fn streaming(case: Case) -> Case {
    case.given(in_group(Kind::Send, json!({ "client_id": "s-$n", "body": "", "streaming": true })))
        .then(in_group(Kind::Edit, json!({ "seq": "$seq", "client_id": "e-$n", "body": "all" })))
}

/// Search is on only around its own cases, since the indexer reads every new message. Each finds one message, with a word
/// that all others have too.
pub(super) fn indexed(case: Case) -> Case {
    let message = json!({ "sender": "bob", "client_id": "found-$n", "body": "hi n$n" });
    case.given(http_with("POST /v1/conversations/$group/messages", message))
        .given(Request::SwitchSearch(true))
        .then(Request::SwitchSearch(false))
}

/// The policies that can be `shared`. Every fixture sets them all to that.
pub(super) const SHARED_POLICIES: [&str; 4] = ["add", "direct", "presence", "profile_readers"];

/// Checks of a user who shares only the group with Ann, and of one who shares nothing.
pub(super) fn policy_cases(policy: &str) -> Vec<Case> {
    let request = match policy {
        "add" => ask(Kind::AddMembers, json!({ "conversation": "$side", "members": ["new-$n"] })),
        "direct" => ask(Kind::Send, json!({ "to": "new-$n", "client_id": "$n", "body": "hi" })),
        "presence" => {
            let unwatch = ask(Kind::Presence, json!({ "users": [] }));
            let watch = |users| ask(Kind::Presence, json!({ "users": users }));
            return vec![
                watch(json!(["bob", "stranger"])).constant().then(unwatch.clone()),
                // A check reads the shorter of two users' lists, and Bea's is as long as Ann's.
                watch(json!(["bea"])).grows_with(&[Conversations]).then(unwatch),
            ];
        }
        "profile_readers" => {
            let read = |users| ask(Kind::Profiles, json!({ "users": users }));
            return vec![
                read(json!(["bob", "stranger"])).constant(),
                read(json!(["bea"])).grows_with(&[Conversations]),
            ];
        }
        _ => panic!("the policy `{policy}` has no declaration"),
    };
    let leave = http("DELETE /v1/conversations/$side/members/new-$n");
    vec![
        request.clone().constant().given(join("new-$n")).then(leave),
        request.constant().forbidden(),
    ]
}
