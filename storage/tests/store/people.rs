//! Tests contacts and blocks, member permissions (`Terms`), and per-conversation preferences (`Command::SetPreferences`).

use roost_storage::command::{Actor, Command, Effect, Rejection, Reply, Retired};
use roost_storage::conversations::{ConversationUpdate, MAX_PINNED, Terms, Who};
use roost_storage::members::{MAX_BANNED, MAX_MEMBERS_PER_COMMAND, MuteOrBan, Role};
use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::queues::ItemContent;
use roost_storage::relations::{Contact, RelationUpdate};
use roost_storage::version;

use crate::support::*;

fn new_node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(version::METADATA)).unwrap();
    node
}

fn relate(who: &str, other: &str, payload: RelationUpdate) -> Command {
    Command::Relate { user: user(who), other: user(other), payload }
}

fn block(who: &str, other: &str, on: bool) -> Command {
    relate(who, other, RelationUpdate { blocks: Some(on), ..RelationUpdate::default() })
}

fn contact(who: &str, other: &str, on: bool, text: &str) -> Command {
    let text = (!text.is_empty()).then(|| text.into());
    relate(who, other, RelationUpdate { contact: Some(on), text, ..RelationUpdate::default() })
}

fn mute_or_ban(by: &str, target: &str, payload: MuteOrBan) -> Command {
    let (actor, conversation) = (Actor::User(user(by)), conversation("g-0-1"));
    Command::Restrain { actor, conversation, user: user(target), payload }
}

fn set_permissions(terms: Terms) -> Command {
    Command::Retired(Retired::Describe {
        actor: Actor::User(user("alice")),
        conversation: conversation("g-0-1"),
        version: None,
        payload: ConversationUpdate { terms, ..ConversationUpdate::default() },
    })
}

fn blocked(by: &str) -> Result<Reply, Rejection> {
    Err(Rejection::Blocked(user(by)))
}

#[test]
fn a_contact_can_be_requested_accepted_and_removed() {
    let mut node = new_node();
    let state = |node: &Node, a: &str, b: &str| {
        let relation = node.store.view(|view| view.relation(&user(a), &user(b))).unwrap();
        (relation.contact, relation.text.map(|text| text.to_string()))
    };
    node.run(contact("alice", "bob", true, "It's me")).unwrap();
    let greeting = Some("It's me".to_owned());
    assert_eq!(state(&node, "alice", "bob"), (Contact::Asked, greeting.clone()));
    assert_eq!(state(&node, "bob", "alice"), (Contact::Wanted, greeting));
    let items = queue(&node.store, "bob", 0);
    let expected = ItemContent::Relation { user: user("bob"), other: user("alice") };
    assert_eq!(items.last().map(|item| &item.content), Some(&expected));
    node.run(contact("bob", "alice", true, "")).unwrap();
    assert_eq!(state(&node, "alice", "bob"), (Contact::Yes, None));
    node.run(contact("alice", "bob", false, "")).unwrap();
    assert_eq!(state(&node, "bob", "alice"), (Contact::No, None));
    let set_remark = RelationUpdate { remark: Some("Bobby".into()), ..RelationUpdate::default() };
    let before = queue(&node.store, "bob", 0).len();
    node.run(relate("alice", "bob", set_remark)).unwrap();
    assert_eq!(queue(&node.store, "bob", 0).len(), before, "a remark is private");
    let (page, more) = node.store.view(|view| view.relations(&user("alice"), None, 9)).unwrap();
    assert_eq!((page.len(), more, page[0].1.remark.as_deref()), (1, false, Some("Bobby")));
    assert_integrity(&node);
}

#[test]
fn a_block_holds_in_direct_conversations_old_and_new_and_for_groups() {
    let mut node = new_node();
    node.run(send_to("bob", "alice", "1", "hi")).unwrap();
    let effects = node.apply_at(0, vec![block("alice", "bob", true)]).effects;
    assert!(effects.contains(&Effect::Barred { user: user("bob"), by: user("alice") }));
    assert_eq!(node.run(send_to("bob", "alice", "2", "hello?")), blocked("alice"));
    let direct = ConversationId::direct(&user("alice"), &user("bob"));
    assert_eq!(node.run(edit("bob", direct.as_str(), 1, "e", "HI")), blocked("alice"));
    node.run(send_to("alice", "bob", "3", "no")).expect("the blocker may still write");
    assert_eq!(node.run(group("bob", &["alice"], "g")), blocked("alice"));
    node.run(group("bob", &["carol"], "g")).unwrap();
    assert_eq!(node.run(add(by("bob"), "g-0-1", &["alice"])), blocked("alice"));
    assert_eq!(node.run(contact("bob", "alice", true, "please")), blocked("alice"));

    // Also before the first message, in either direction.
    node.run(block("carol", "bob", true)).unwrap();
    assert_eq!(node.run(send_to("bob", "carol", "4", "hi")), blocked("carol"));
    node.run(send_to("carol", "bob", "5", "hi")).unwrap();
    node.reopen();
    assert_eq!(node.run(send_to("bob", "carol", "6", "hi")), blocked("carol"));
    node.run(block("carol", "bob", false)).unwrap();
    node.run(send_to("bob", "carol", "7", "hi")).unwrap();
    assert_integrity(&node);
}

#[test]
fn a_muted_member_writes_again_once_the_mute_expires() {
    let mut node = new_node();
    node.apply_at(1_000, vec![group("alice", &["bob", "carol"], "g")]);
    let mute = |until_ms| mute_or_ban("alice", "bob", MuteOrBan::Muted { until_ms });
    assert!(node.run(mute_or_ban("bob", "carol", MuteOrBan::Muted { until_ms: 9_000 })).is_err());
    assert!(node.run(mute_or_ban("alice", "alice", MuteOrBan::Muted { until_ms: 9_000 })).is_err());
    node.run(mute(9_000)).unwrap();
    let muted = |outcome| matches!(outcome, Err(Rejection::Forbidden(_)));
    assert!(muted(node.run(send("bob", "g-0-1", "1", "hi"))));
    // Leaving and coming back is no way around it.
    node.run(leave("bob", "g-0-1")).unwrap();
    node.run(add(by("carol"), "g-0-1", &["bob"])).unwrap();
    assert!(muted(node.run(send("bob", "g-0-1", "2", "hi"))));
    let (members, _) =
        node.store.view(|view| view.member_page(&conversation("g-0-1"), None, 9, 0)).unwrap();
    assert_eq!(members[1].muted_until_ms, Some(9_000));
    node.apply_at(9_000, vec![]);
    node.run(send("bob", "g-0-1", "3", "hi")).unwrap();
    node.run(mute(u64::MAX)).unwrap();
    assert!(muted(node.run(send("bob", "g-0-1", "4", "hi"))));
    node.run(mute(0)).unwrap();
    node.run(send("bob", "g-0-1", "5", "hi")).unwrap();
    assert_integrity(&node);
}

#[test]
fn a_banned_user_is_removed_and_not_added_again() {
    let mut node = new_node();
    node.run(group("alice", &["bob", "carol"], "g")).unwrap();
    let ban = |target: &str, on| mute_or_ban("alice", target, MuteOrBan::Banned { on });
    node.run(ban("bob", true)).unwrap();
    assert_eq!(node.run(send("bob", "g-0-1", "1", "hi")), Err(Rejection::NotAMember));
    assert!(matches!(node.run(add(by("carol"), "g-0-1", &["bob"])), Err(Rejection::Forbidden(_))));
    node.run(ban("bob", false)).unwrap();
    node.run(add(by("carol"), "g-0-1", &["bob"])).unwrap();
    for n in 0..MAX_BANNED {
        node.run(ban(&format!("u{n}"), true)).unwrap();
    }
    assert!(matches!(node.run(ban("one-more", true)), Err(Rejection::TooLarge(_))));
    assert_integrity(&node);
}

#[test]
fn permissions_control_writing_adding_updating_and_history_visibility() {
    let mut node = new_node();
    node.run(group("alice", &["bob"], "g")).unwrap();
    node.run(send("bob", "g-0-1", "1", "old")).unwrap();
    let admins = Some(Who::Admins);
    let terms =
        Terms { write: admins, add: admins, change: admins, hides_past: Some(true), is_open: None };
    let Command::Retired(Retired::Describe { conversation: id, version, payload, .. }) =
        set_permissions(terms)
    else {
        panic!()
    };
    let by_bob = Command::Retired(Retired::Describe {
        actor: Actor::User(user("bob")),
        conversation: id,
        version,
        payload,
    });
    assert!(matches!(node.run(by_bob), Err(Rejection::Forbidden(_))));
    node.run(set_permissions(terms)).unwrap();
    let refused = |outcome| matches!(outcome, Err(Rejection::Forbidden(_)));
    assert!(refused(node.run(send("bob", "g-0-1", "2", "hi"))));
    assert!(refused(node.run(add(by("bob"), "g-0-1", &["carol"]))));
    node.run(add(by("alice"), "g-0-1", &["carol"])).unwrap();
    node.run(send("alice", "g-0-1", "3", "new")).unwrap();
    node.run(edit("bob", "g-0-1", 1, "e", "older")).unwrap();
    node.reopen();
    let visible_seqs = |node: &Node, who: &str| {
        let (id, who) = (conversation("g-0-1"), user(who));
        let page =
            node.store.view(|view| view.history(&id, Some(&who), HistoryRange::Newest, 9, 0));
        page.unwrap().messages.iter().map(|message| message.seq).collect::<Vec<_>>()
    };
    assert_eq!((visible_seqs(&node, "bob"), visible_seqs(&node, "carol")), (vec![1, 2], vec![2]));
    let items = queue(&node.store, "carol", 0);
    assert_eq!(items.last().map(|item| &item.content), Some(&ItemContent::Expired));
    let all = Terms { write: Some(Who::Members), hides_past: Some(false), ..Terms::default() };
    node.run(set_permissions(all)).unwrap();
    node.run(send("bob", "g-0-1", "4", "hi")).unwrap();
    assert!(
        refused(node.run(add(by("bob"), "g-0-1", &["dave"]))),
        "omitted permissions are unchanged"
    );
    assert_eq!(visible_seqs(&node, "carol"), [1, 2, 3]);
    assert_integrity(&node);
}

#[test]
fn pins_are_bounded_and_removed_messages_do_not_count() {
    let mut node = new_node();
    node.run(group("alice", &["bob"], "g")).unwrap();
    for n in 0..=MAX_PINNED {
        node.run(send("alice", "g-0-1", &n.to_string(), "hi")).unwrap();
    }
    let pin = |seq| Command::Pin {
        actor: Actor::User(user("bob")),
        conversation: conversation("g-0-1"),
        seq,
        on: true,
    };
    assert!(matches!(node.run(pin(99)), Err(Rejection::NotFound(_))));
    for seq in 1..=MAX_PINNED as u64 {
        node.run(pin(seq)).unwrap();
    }
    let last = MAX_PINNED as u64 + 1;
    assert!(matches!(node.run(pin(last)), Err(Rejection::TooLarge(_))));
    node.run(recall("alice", "g-0-1", 1, "r")).unwrap();
    node.run(pin(last)).unwrap();
    let summary =
        node.store.view(|view| view.conversation_of(&user("bob"), &conversation("g-0-1"), 0));
    assert_eq!(summary.unwrap().unwrap().card.pinned, (2..=last).collect::<Vec<_>>());
    assert_integrity(&node);
}

#[test]
fn a_bulk_join_notifies_existing_members_once() {
    let mut node = new_node();
    let names: Vec<String> = (0..MAX_MEMBERS_PER_COMMAND).map(|n| format!("m{n}")).collect();
    let members: Vec<&str> = names.iter().map(String::as_str).collect();
    node.run(group("alice", &members, "g")).unwrap();
    let before = queue_tail(&node, "alice");
    let names: Vec<String> = (0..200).map(|n| format!("n{n}")).collect();
    let new: Vec<&str> = names.iter().map(String::as_str).collect();
    let joins = add(by("alice"), "g-0-1", &new);
    let expected = node.store.view(|view| view.fan_out(&joins)).unwrap() as u64;
    let references = node.store.counts().references;
    node.run(joins).unwrap();
    assert!((1..=expected).contains(&(node.store.counts().references - references)));
    assert_eq!((queue_tail(&node, "alice"), queue_tail(&node, "n7")), (before + 1, 1));
    node.run(remove(by("alice"), "g-0-1", &new)).unwrap();
    assert_eq!(queue_tail(&node, "alice"), before + 2);
    assert_integrity(&node);
}

#[test]
fn a_retried_conditional_update_reports_success() {
    let mut node = new_node();
    node.run(group("alice", &["bob"], "g")).unwrap();
    let name = |name: &str, version| {
        Command::Retired(Retired::Describe {
            actor: by("bob"),
            conversation: conversation("g-0-1"),
            version: Some(version),
            payload: ConversationUpdate {
                name: Some(name.into()),
                ..ConversationUpdate::default()
            },
        })
    };
    let done = |version, done| Ok(Reply::Described { version, done });
    assert_eq!(node.run(name("Lunch", 0)), done(1, true));
    assert_eq!(node.run(name("Lunch", 0)), done(1, true), "a retry after a lost reply");
    assert_eq!(node.run(name("Dinner", 0)), done(1, false));
    assert_eq!(node.run(name("Dinner", 1)), done(2, true));
    assert_eq!(node.run(name("Dinner", 0)), done(2, false), "another update intervened");
    assert_eq!(node.run(name("Dinner", u64::MAX)), done(2, false));
    assert_integrity(&node);
}

#[test]
fn preference_changes_reach_only_the_members_own_devices() {
    let mut node = new_node();
    node.run(group("alice", &["bob"], "g")).unwrap();
    node.run(send("alice", "g-0-1", "1", "hi")).unwrap();
    let request = |payload| Command::SetPreferences {
        user: user("bob"),
        conversation: conversation("g-0-1"),
        payload,
    };
    let tails = |node: &Node| [queue_tail(node, "alice"), queue_tail(node, "bob")];
    let before = tails(&node);
    let pinned = PreferencesUpdate {
        pinned: Some(true),
        unread: Some(true),
        ..PreferencesUpdate::default()
    };
    node.run(request(pinned)).unwrap();
    node.run(request(pinned)).unwrap();
    assert_eq!(tails(&node), [before[0], before[1] + 1]);
    let summary = |node: &Node| {
        let summary =
            node.store.view(|view| view.conversation_of(&user("bob"), &conversation("g-0-1"), 0));
        summary.unwrap().unwrap()
    };
    assert_eq!(summary(&node).preferences.unread_at, Some(0));
    node.run(request(PreferencesUpdate { cleared_to: Some(1), ..PreferencesUpdate::default() }))
        .unwrap();
    let cleared = summary(&node);
    assert_eq!((cleared.read, cleared.unread, cleared.last), (1, 0, None));
    assert!(cleared.preferences.is_pinned);
    assert_eq!(cleared.role, Role::Member);
    node.run(leave("bob", "g-0-1")).unwrap();
    node.run(add(by("alice"), "g-0-1", &["bob"])).unwrap();
    assert!(!summary(&node).preferences.is_pinned, "rejoining resets preferences");
    assert_integrity(&node);
}

fn queue_tail(node: &Node, who: &str) -> u64 {
    node.store.queue_bounds(&UserId::new(who).unwrap()).unwrap().tail
}
