//! User deletion: the records and messages that remain.

use roost_storage::command::{Actor, Command, Rejection, Reply, Retired};
use roost_storage::messages::HistoryRange;
use roost_storage::model::UserId;
use roost_storage::queues::QueueBounds;
use roost_storage::relations::RelationUpdate;
use roost_storage::store::NEWEST_VERSION;
use roost_storage::users::{ERASE_WORK, ERASED_PER_COMMAND, Reading};

use crate::support::*;

pub(crate) fn new_node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    node
}

pub(crate) fn delete_user(node: &mut Node, who: &str, keeps_messages: bool) {
    node.run(Command::Retired(Retired::DeleteUser { user: user(who), keeps_messages })).unwrap();
    for _ in 0..1_000 {
        if node.run(Command::Retired(Retired::Erase { user: user(who) })) == Ok(Reply::Deleted) {
            return;
        }
    }
    panic!("the deletion did not finish");
}

fn request_contact(who: &str, other: &str) -> Command {
    let payload = RelationUpdate { contact: Some(true), ..RelationUpdate::default() };
    Command::Relate { user: user(who), other: user(other), payload }
}

/// The sender and body of each visible message.
pub(crate) fn visible_messages(node: &Node, id: &str) -> Vec<(String, String)> {
    let page = node.store.history(&conversation(id), HistoryRange::Newest, 500, 0).unwrap();
    let text = |body: &[u8]| String::from_utf8(body.to_vec()).unwrap();
    page.messages.iter().map(|message| (message.sender.to_string(), text(&message.body))).collect()
}

/// The number of messages in a user's data export.
pub(crate) fn exported_count(node: &Node, who: &str) -> usize {
    let (mut cursor, mut count) = (Reading::default(), 0);
    let owner = user(who);
    while let Some(part) = node.store.view(|view| view.writings(&owner, &mut cursor, 0)).unwrap() {
        count += part.messages.len();
    }
    count
}

#[test]
fn no_record_identifies_a_deleted_user() {
    for keeps_messages in [true, false] {
        let mut node = new_node();
        node.run(register("alice", "phone")).unwrap();
        let id = node.group("alice", &["bob"]);
        node.run(request_contact("alice", "bob")).unwrap();
        node.run(request_contact("bob", "alice")).unwrap();
        for n in 0..700 {
            node.run(send("alice", &id, &n.to_string(), "mine")).unwrap();
        }
        node.run(send("bob", &id, "b", "his")).unwrap();
        node.run(send_to("alice", "bob", "d", "for you")).unwrap();
        node.store.checkpoint().unwrap();
        assert_eq!(exported_count(&node, "alice"), 701);

        delete_user(&mut node, "alice", keeps_messages);
        assert_eq!(exported_count(&node, "alice"), 0);
        let successor = "deleted-2";
        let all = visible_messages(&node, &id);
        let (last, alice_messages) = all.split_last().unwrap();
        assert_eq!(last, &("bob".to_owned(), "his".to_owned()));
        if keeps_messages {
            assert_eq!(alice_messages.len(), 499, "a page");
            assert!(alice_messages.iter().all(|(who, text)| who == successor && text == "mine"));
        } else {
            assert!(alice_messages.is_empty());
        }
        let alice = user("alice");
        let view = |query: fn(&roost_storage::store::View<'_>, &UserId) -> usize| {
            node.store.view(|view| Ok(query(view, &alice))).unwrap()
        };
        assert_eq!(view(|view, who| view.devices(who).unwrap().len()), 0);
        assert_eq!(view(|view, who| view.relations(who, None, 9).unwrap().0.len()), 0);
        assert_eq!(
            view(|view, who| view
                .relations(&user("bob"), None, 9)
                .unwrap()
                .0
                .iter()
                .filter(|(other, _)| other == who)
                .count()),
            0
        );
        assert_eq!(node.store.conversations(&alice, None, 9, 0).unwrap().0.len(), 0);
        let QueueBounds { head, tail } = node.store.queue_bounds(&alice).unwrap();
        assert_eq!(head, tail + 1);
        // Bob keeps what they wrote to each other, and sees that she is gone.
        let (bob_conversations, _) = node.store.conversations(&user("bob"), None, 9, 0).unwrap();
        let with: Vec<_> =
            bob_conversations.iter().filter_map(|summary| summary.with.as_ref()).collect();
        assert_eq!(with, [&user(successor)]);
        node.store.checkpoint().unwrap();
        assert_eq!(node.contains_text("mine"), keeps_messages);
        assert_integrity(&node);
    }
}

#[test]
fn a_deleted_user_is_refused_everywhere_until_it_is_recreated() {
    let mut node = new_node();
    let id = node.group("bob", &["carol"]);
    node.run(send_to("alice", "bob", "1", "hi")).unwrap();
    delete_user(&mut node, "alice", true);
    let user_not_found = Err(Rejection::NotFound("user".to_owned()));
    let device = register("alice", "phone");
    for command in [
        device.clone(),
        send_to("alice", "bob", "2", "again"),
        send_to("bob", "alice", "3", "hello?"),
        add(by("bob"), &id, &["alice"]),
        request_contact("alice", "bob"),
        request_contact("bob", "alice"),
    ] {
        assert_eq!(node.run(command.clone()), user_not_found, "{command:?}");
    }
    let (bob_conversations, _) = node.store.conversations(&user("bob"), None, 9, 0).unwrap();
    let direct =
        bob_conversations.iter().find(|summary| summary.with.is_some()).unwrap().id.clone();
    assert_eq!(node.run(send("bob", direct.as_str(), "4", "anybody?")), user_not_found);

    node.run(Command::RestoreUser { user: user("alice") }).unwrap();
    node.run(device).unwrap();
    node.run(send_to("bob", "alice", "5", "who are you")).unwrap();
    node.run(send_to("alice", "bob", "6", "somebody else")).unwrap();
    assert_eq!(
        visible_messages(&node, direct.as_str()),
        [("deleted-2".to_owned(), "hi".to_owned())]
    );
    assert_integrity(&node);
}

#[test]
fn a_deletion_resumes_where_it_stopped() {
    let mut node = new_node();
    for _ in 0..5 {
        let id = node.group("alice", &["bob"]);
        node.run(send("alice", &id, &id, "hi")).unwrap();
    }
    node.run(Command::Retired(Retired::DeleteUser { user: user("alice"), keeps_messages: false }))
        .unwrap();
    let restore = Command::RestoreUser { user: user("alice") };
    assert!(
        matches!(node.run(restore), Err(Rejection::BadRequest(_))),
        "the deletion is still running"
    );
    let mut steps = 0;
    while node.run(Command::Retired(Retired::Erase { user: user("alice") })) == Ok(Reply::Done) {
        steps += 1;
        node.reopen();
        let pending = node.store.view(|view| view.being_deleted(9)).unwrap();
        assert_eq!(pending, [user("alice")]);
    }
    assert!(steps > 10, "{steps}");
    assert!(node.store.view(|view| view.being_deleted(9)).unwrap().is_empty());
    assert_integrity(&node);
}

/// Applies the leader's proposals until all deletions have finished. Returns the command count.
pub(crate) fn finish_deletions(node: &mut Node) -> usize {
    let mut count = 0;
    loop {
        let commands = node.store.view(|view| view.erasures()).unwrap();
        if commands.is_empty() {
            return count;
        }
        count += commands.len();
        assert!(node.apply_at(0, commands).outcomes.iter().all(Result::is_ok));
    }
}

#[test]
fn sends_by_and_to_a_user_are_refused_as_soon_as_its_deletion_begins() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    let (direct, ..) = crate::commands::sent(node.run(send_to("bob", "alice", "1", "hi")));
    node.run(send("alice", &id, "1", "hi")).unwrap();
    node.run(Command::Retired(Retired::DeleteUser { user: user("alice"), keeps_messages: true }))
        .unwrap();
    for _ in 0..2 {
        for command in [
            send("alice", &id, "2", "still here"),
            send_to("alice", "bob", "2", "still here"),
            send_to("bob", "alice", "2", "hello?"),
            send("bob", &direct, "2", "hello?"),
        ] {
            assert_eq!(node.run(command), Err(Rejection::NotFound("user".to_owned())));
        }
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    node.run(send("bob", &id, "2", "she is gone")).unwrap();
}

#[test]
fn members_are_notified_of_each_message_that_a_deletion_removes() {
    for keeps_messages in [true, false] {
        let mut node = new_node();
        let id = node.group("bob", &["alice"]);
        for n in 1..=3 {
            node.run(send("alice", &id, &n.to_string(), "private")).unwrap();
        }
        node.run(recall("alice", &id, 2, "r")).unwrap();
        let queue_len_before = node.queue("bob").len();
        delete_user(&mut node, "alice", keeps_messages);
        let items = node.queue("bob").split_off(queue_len_before);
        let recalls =
            [format!("7 {id}#1 of deleted-2 recalled"), format!("8 {id}#3 of deleted-2 recalled")];
        assert_eq!(items[0], format!("6 alice left {id}"));
        assert_eq!(items[1..], recalls[..if keeps_messages { 0 } else { 2 }]);
        assert_integrity(&node);
    }
}

#[test]
fn one_command_of_a_deletion_writes_a_bounded_number_of_references() {
    let mut node = new_node();
    let id = node.group("alice", &[]);
    let names: Vec<String> = (0..299).map(|n| format!("u{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    node.run(add(Actor::Admin, &id, &names)).unwrap();
    node.apply_at(0, (0..100).map(|n| send("alice", &id, &n.to_string(), "x")).collect());
    node.run(Command::Retired(Retired::DeleteUser { user: user("alice"), keeps_messages: false }))
        .unwrap();
    let steps = Command::EraseSteps { user: user("alice"), work: u32::MAX };
    let mut before = node.store.counts().references;
    while node.run(steps.clone()) == Ok(Reply::Done) {
        let now = node.store.counts().references;
        assert!(now <= before + 2 * u64::from(ERASE_WORK) + 299, "{before} to {now}");
        before = now;
    }
    let recalled = |line: &&String| line.ends_with("recalled");
    assert_eq!(
        node.queue("u7").iter().filter(recalled).count(),
        200,
        "the messages and their recalls"
    );
}

#[test]
fn one_command_takes_a_user_out_of_many_small_conversations() {
    let mut node = new_node();
    for part in 0..3 {
        let name = |n: usize| format!("u{part}-{n}");
        node.apply_at(0, (0..1_000).map(|n| send_to("shop", &name(n), &name(n), "x")).collect());
        if part == 1 {
            node.store.checkpoint().unwrap();
        }
    }
    node.run(Command::Retired(Retired::DeleteUser { user: user("shop"), keeps_messages: true }))
        .unwrap();
    let commands = finish_deletions(&mut node);
    assert!(commands <= 10, "{commands}");
    assert_eq!(exported_count(&node, "shop"), 0);
    let (list, _) = node.store.conversations(&user("u2-999"), None, 9, 0).unwrap();
    assert_eq!(list[0].with, Some(user("deleted-1")));
    assert_integrity(&node);
}

#[test]
fn a_deletion_ends_though_others_write_between_all_its_steps() {
    let mut node = new_node();
    let id = node.group("bob", &["alice"]);
    let alice_messages =
        (0..ERASED_PER_COMMAND + 9).map(|n| send("alice", &id, &n.to_string(), "hers"));
    node.apply_at(0, alice_messages.collect());
    node.run(Command::Retired(Retired::DeleteUser { user: user("alice"), keeps_messages: false }))
        .unwrap();
    let mut steps = 0;
    while node.run(Command::Retired(Retired::Erase { user: user("alice") })) == Ok(Reply::Done) {
        steps += 1;
        assert!(steps < 20);
        node.run(send("bob", &id, &steps.to_string(), "his")).unwrap();
    }
    assert_eq!(visible_messages(&node, &id), vec![("bob".to_owned(), "his".to_owned()); steps]);
}

#[test]
fn a_step_of_a_deletion_rewrites_about_a_megabyte_at_most() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 0..60 {
        node.run(send("alice", &id, &n.to_string(), &"x".repeat(60_000))).unwrap();
    }
    node.run(Command::Retired(Retired::DeleteUser { user: user("alice"), keeps_messages: true }))
        .unwrap();
    node.run(Command::EraseSteps { user: user("alice"), work: ERASE_WORK }).unwrap();
    let rewritten = visible_messages(&node, &id).iter().filter(|(who, _)| who != "alice").count();
    assert_eq!(rewritten, 18);
}
