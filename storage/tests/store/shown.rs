//! Visibility and counts of recalled, expired and edited messages, for current and former members.

use crate::support::*;
use roost_storage::command::{Actor, Attempt, Command, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::retention::Retention;
use roost_storage::version;

/// A node at the first version that indexes expired and recalled messages.
fn new_node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(version::SETTLED_TIME)).unwrap();
    node
}

fn with_ttl(command: Command, lifetime_ms: u64) -> Command {
    match command {
        Command::Send { sender, target, client_id, attempt, body, content_type, .. } => {
            let ttl_ms = Some(lifetime_ms);
            Command::Send { sender, target, client_id, attempt, body, content_type, ttl_ms }
        }
        other => other,
    }
}

/// Unread messages and the newest body of a user's only conversation.
fn unread_and_last(node: &Node, who: &str, now_ms: u64) -> (u64, Option<String>) {
    let (mut page, more) = node.store.conversations(&user(who), None, 9, now_ms).unwrap();
    assert!(page.len() == 1 && !more);
    let only = page.remove(0);
    let body = |body: bytes::Bytes| String::from_utf8_lossy(&body).into_owned();
    (only.unread, only.last.map(|message| body(message.body)))
}

#[test]
fn hidden_messages_do_not_count_as_unread() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    // More than two blocks of expiry records. All but a few messages expire or are recalled.
    for n in 1..=2_500_u64 {
        let name = n.to_string();
        let body = format!("hi {n}");
        let command = send("alice", &id, &name, &body);
        node.run(if n % 2 == 0 { with_ttl(command, 1_000) } else { command }).unwrap();
        if n % 2 == 1 && n > 21 {
            node.run(recall("alice", &id, n, &format!("r{n}"))).unwrap();
        }
        if n == 1_300 {
            node.store.checkpoint().unwrap();
        }
    }
    node.run(read("bob", &id, 4)).unwrap();
    let before_expiry = (9 + 1_248, Some("hi 2500".to_owned()));
    let after_expiry = (9, Some("hi 21".to_owned()));
    for _ in 0..2 {
        assert_eq!(unread_and_last(&node, "bob", 0), before_expiry);
        assert_eq!(unread_and_last(&node, "bob", 1_000), after_expiry);
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    assert_eq!(unread_and_last(&node, "alice", 0).0, 0);
}

#[test]
fn messages_past_their_conversations_retention_do_not_count() {
    let mut node = new_node();
    let retention = Retention::Ttl { ttl_ms: 1_000 };
    let created = node.run(Command::CreateConversation {
        owner: user("alice"),
        kind: ConversationKind::Group,
        members: vec![user("bob")],
        name: None,
        retention,
        client_id: client_id("make"),
        attempt: Attempt(1),
    });
    let Ok(Reply::Created { conversation, .. }) = created else { panic!("{created:?}") };
    for n in 0..10 {
        let command = send("alice", conversation.as_str(), &n.to_string(), &n.to_string());
        let command = if n == 7 { with_ttl(command, 10) } else { command };
        node.run_at(n * 100, command).unwrap();
    }
    assert_eq!(unread_and_last(&node, "bob", 1_350), (5, Some("9".to_owned())), "4, 5, 6, 8, 9");
    assert_eq!(unread_and_last(&node, "bob", 1_900), (0, None));
}

#[test]
fn a_former_member_sees_no_later_edits() {
    let mut node = new_node();
    let id = node.group("alice", &["bob", "carol"]);
    for n in 1..=3 {
        node.run(send("alice", &id, &n.to_string(), &format!("first {n}"))).unwrap();
    }
    node.run(edit("alice", &id, 1, "e1", "before")).unwrap();
    let removed = vec![user("bob")];
    let remove = Command::RemoveMembers {
        actor: by("alice"),
        conversation: conversation(&id),
        members: removed,
    };
    node.run(remove).unwrap();
    node.run(edit("alice", &id, 2, "e2", "a secret")).unwrap();
    node.run(recall("alice", &id, 3, "r3")).unwrap();
    for _ in 0..2 {
        let queue = node.queue("bob").join("\n");
        assert!(queue.contains("#1 alice: before") && !queue.contains("secret"), "{queue}");
        assert_eq!(queue.matches("expired").count(), 2, "{queue}");
        assert!(node.queue("carol").join("\n").contains("a secret"));
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    // After rejoining, Bob sees the same as everyone else.
    let add = Command::AddMembers {
        actor: by("alice"),
        conversation: conversation(&id),
        members: vec![user("bob")],
    };
    node.run(add).unwrap();
    assert!(node.queue("bob").join("\n").contains("a secret"));
}

#[test]
fn a_deleted_direct_conversation_can_be_recreated() {
    let mut node = new_node();
    let Ok(Reply::Sent { conversation: id, .. }) = node.run(send_to("alice", "bob", "1", "old"))
    else {
        panic!("not sent")
    };
    node.run(send_to("bob", "alice", "2", "older")).unwrap();
    node.run(Command::DeleteConversation { conversation: id.clone() }).unwrap();
    let to_id = send("alice", id.as_str(), "3", "to nobody");
    assert_eq!(node.run(to_id), Err(Rejection::NotFound("conversation".to_owned())));
    let sent = node.run(send_to("bob", "alice", "4", "new"));
    assert!(matches!(&sent, Ok(Reply::Sent { conversation, seq: 3, .. }) if *conversation == id));
    for _ in 0..2 {
        let queue = node.queue("alice");
        assert_eq!(queue[0..2], ["1 expired", "2 expired"]);
        assert!(queue.last().unwrap().ends_with("#3 bob: new"), "{queue:?}");
        assert_eq!(unread_and_last(&node, "alice", 0), (1, Some("new".to_owned())));
        assert_eq!(refused_edit(&mut node, id.as_str()), Rejection::NotFound("message".to_owned()));
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    // Recreate it again, this time explicitly.
    node.run(Command::DeleteConversation { conversation: id.clone() }).unwrap();
    let again = create("alice", ConversationKind::Direct, &["bob"], "again");
    assert_eq!(node.run(again), Ok(Reply::Created { conversation: id, duplicate: false }));
    assert_eq!(unread_and_last(&node, "alice", 0), (0, None));
    assert_eq!(node.store.counts().conversations, 1);
}

fn refused_edit(node: &mut Node, id: &str) -> Rejection {
    let name = format!("e{}", node.log.len());
    node.run(edit("alice", id, 1, &name, "again")).unwrap_err()
}

#[test]
fn a_thousand_people_join_and_leave_a_large_group_at_once() {
    let mut node = new_node();
    let names =
        |from: usize| (from..from + MAX_MEMBERS_PER_COMMAND).map(|n| user(&format!("u{n:05}")));
    let first: Vec<String> = names(0).map(|user| user.to_string()).collect();
    let first: Vec<&str> = first.iter().map(String::as_str).collect();
    let id = conversation(&node.group("alice", &first));
    let members: Vec<_> = names(5_000).collect();
    let (actor, conversation) = (Actor::Admin, id.clone());
    let add = Command::AddMembers { actor: actor.clone(), conversation, members: members.clone() };
    assert_eq!(node.run(add), Ok(Reply::Members { count: 2_001 }));
    assert_eq!((node.queue("alice").len(), node.queue("u05999").len()), (1, 1));
    let remove = Command::RemoveMembers { actor, conversation: id.clone(), members };
    assert_eq!(node.run(remove), Ok(Reply::Members { count: 1_001 }));
    assert_eq!((node.queue("alice").len(), node.queue("u05999").len()), (1, 2));
    // All members are notified of a small change.
    let add =
        Command::AddMembers { actor: by("alice"), conversation: id, members: vec![user("bob")] };
    node.run(add).unwrap();
    assert_eq!(node.queue("alice").len(), 2);
}

#[test]
fn leaving_again_after_a_lost_answer_is_no_error() {
    let mut node = new_node();
    let id = node.group("alice", &["bob", "carol"]);
    let leave = Command::Leave { user: user("bob"), conversation: conversation(&id) };
    let remove_self = Command::RemoveMembers {
        actor: by("bob"),
        conversation: conversation(&id),
        members: vec![user("bob")],
    };
    for command in [&leave, &remove_self, &leave] {
        assert_eq!(node.run(command.clone()), Ok(Reply::Members { count: 2 }));
    }
    assert_eq!(node.queue("alice").len(), 2, "notified only once");
    let stranger = Command::Leave { user: user("dave"), conversation: conversation(&id) };
    assert_eq!(node.run(stranger), Err(Rejection::NotAMember));
}
