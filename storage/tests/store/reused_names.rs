//! A reused user name inherits nothing, and other users lose nothing, even with data from before version 6.

use roost_storage::command::{Actor, Command, Rejection, Reply, Retired};
use roost_storage::conversations::ConversationKind;
use roost_storage::members::MuteOrBan;
use roost_storage::relations::{Relation, RelationUpdate};
use roost_storage::replay::TraceSearch;
use roost_storage::store::NEWEST_VERSION;
use roost_storage::version;
use roost_storage::webhooks::WebhookSettings;

use crate::commands::sent;
use crate::erasing::{delete_user, exported_count, finish_deletions, new_node, visible_messages};
use crate::support::*;

fn restore(who: &str) -> Command {
    Command::RestoreUser { user: user(who) }
}

fn delete_and_free_name(node: &mut Node, who: &str) {
    delete_user(node, who, true);
    node.run(restore(who)).unwrap();
}

fn relate(who: &str, other: &str, payload: RelationUpdate) -> Command {
    Command::Relate { user: user(who), other: user(other), payload }
}

fn block(who: &str, other: &str, on: bool) -> Command {
    relate(who, other, RelationUpdate { blocks: Some(on), ..RelationUpdate::default() })
}

fn remark(who: &str, other: &str) -> Command {
    relate(who, other, RelationUpdate { remark: Some("Annie".into()), ..RelationUpdate::default() })
}

fn ban(from: &str, who: &str) -> Command {
    let payload = MuteOrBan::Banned { on: true };
    Command::Restrain {
        actor: Actor::Admin,
        conversation: conversation(from),
        user: user(who),
        payload,
    }
}

fn no_user() -> Result<Reply, Rejection> {
    Err(Rejection::NotFound("user".to_owned()))
}

/// The bodies of all of a user's conversations, sorted.
fn bodies(node: &Node, who: &str) -> Vec<String> {
    let (list, _) = node.store.conversations(&user(who), None, 99, 0).unwrap();
    let all = list.iter().flat_map(|summary| visible_messages(node, summary.id.as_str()));
    let mut all: Vec<String> = all.map(|(_, body)| body).collect();
    all.sort();
    all
}

fn relation(node: &Node, who: &str, other: &str) -> Relation {
    node.store.view(|view| view.relation(&user(who), &user(other))).unwrap()
}

/// Applies what the leader proposes after an upgrade, with a checkpoint between its steps.
fn run_index_migration(node: &mut Node) {
    let mut search = TraceSearch::default();
    while !search.has_ended() {
        for command in node.store.view(|view| view.unindexed(&mut search)).unwrap() {
            node.run(command).unwrap();
        }
        node.store.checkpoint().unwrap();
    }
}

#[test]
fn the_partner_keeps_a_conversation_with_each_owner_of_a_name() {
    let mut node = new_node();
    let mut ids = Vec::new();
    for owner in ["a", "b", "c"] {
        let direct_id =
            |node: &Node| node.store.view(|view| view.direct(&user("ann"), &user("bob"))).unwrap();
        assert_eq!(direct_id(&node), None, "they are strangers");
        // Each round reuses the client IDs.
        let (id, ..) = sent(node.run(send_to("ann", "bob", "1", owner)));
        node.run(send_to("ann", "ann", "2", &format!("self {owner}"))).unwrap();
        assert_eq!(sent(node.run(send_to("bob", "ann", owner, owner))).0, id);
        let created =
            node.run(create("bob", ConversationKind::Direct, &["ann"], &format!("make {owner}")));
        assert_eq!(
            created,
            Ok(Reply::Created { conversation: conversation(&id), duplicate: true })
        );
        assert_eq!(direct_id(&node), Some(conversation(&id)));
        assert_eq!(bodies(&node, "ann"), [owner, owner, &format!("self {owner}")]);
        ids.push(id);
        delete_and_free_name(&mut node, "ann");
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    assert_eq!(bodies(&node, "bob"), ["a", "a", "b", "b", "c", "c"]);
    assert_eq!(node.run(send("bob", &ids[1], "old", "anybody?")), no_user());

    // Deleting the first conversation does not make them reuse its ID.
    let (id, ..) = sent(node.run(send_to("bob", "ann", "d", "d")));
    node.run(delete(&ids[0])).unwrap();
    assert_eq!(sent(node.run(send_to("ann", "bob", "1", "d"))).0, id);
    assert_integrity(&node);
}

#[test]
fn the_same_request_of_a_new_owner_is_no_duplicate() {
    let mut node = new_node();
    let hello = |attempt| {
        send_as("ann", roost_storage::messages::Target::User(user("bob")), "1", attempt, "hi")
    };
    let first = sent(node.run(hello(1)));
    delete_and_free_name(&mut node, "ann");
    assert!(!node.store.view(|view| view.remembers(&user("ann"), &client_id("1"), 0)).unwrap());
    assert_eq!(sent(node.run(hello(1))), first, "a node's late retry of the old owner's");
    let second = sent(node.run(hello(2)));
    assert!(second.0 != first.0 && !second.3);
    assert!(sent(node.run(hello(3))).3);
    node.store.checkpoint().unwrap();
    assert_integrity(&node);
}

#[test]
fn a_block_neither_outlasts_its_user_nor_lets_messages_vanish() {
    let mut node = new_node();
    let (old, ..) = sent(node.run(send_to("bob", "ann", "1", "hi")));
    node.run(block("ann", "bob", true)).unwrap();
    delete_user(&mut node, "ann", true);
    assert_eq!(node.run(send_to("bob", "ann", "2", "hello?")), no_user());
    node.run(restore("ann")).unwrap();
    for on in [true, false] {
        node.run(block("ann", "bob", on)).unwrap();
    }
    assert_eq!(node.run(send("bob", &old, "3", "hello?")), no_user());
    node.run(send_to("bob", "ann", "4", "welcome")).unwrap();
    assert_eq!(bodies(&node, "ann"), ["welcome"]);
    node.run(block("ann", "bob", true)).unwrap();
    assert_eq!(node.run(send_to("bob", "ann", "5", "and?")), Err(Rejection::Blocked(user("ann"))));
}

#[test]
fn bans_remarks_webhooks_and_departures_are_not_inherited() {
    let mut node = new_node();
    let (was_in, never_in) = (node.group("bob", &["ann"]), node.group("bob", &[]));
    for command in
        [ban(&was_in, "ann"), ban(&never_in, "ann"), ban(&never_in, "eve"), remark("bob", "ann")]
    {
        node.run(command).unwrap();
    }
    delete_user(&mut node, "ann", true);
    assert_eq!(node.run(ban(&never_in, "ann")), no_user());
    let settings = WebhookSettings {
        user: Some(user("ann")),
        url: "http://localhost/".to_owned(),
        secrets: Vec::new(),
        kinds: Vec::new(),
        paused: None,
    };
    let webhook = Command::SetWebhook { id: "bot".parse().unwrap(), settings, after: None };
    assert_eq!(node.run(webhook), no_user());
    assert!(matches!(node.run(restore("deleted-3")), Err(Rejection::BadRequest(_))));

    node.run(restore("ann")).unwrap();
    assert_eq!(relation(&node, "bob", "ann"), Relation::default());
    assert_eq!(node.run(leave("ann", &was_in)), Err(Rejection::NotAMember));
    for id in [&was_in, &never_in] {
        node.run(add(by("bob"), id, &["ann"])).unwrap();
    }
    assert!(node.run(add(by("bob"), &never_in, &["eve"])).is_err());
}

#[test]
fn a_reused_name_keeps_its_deletion_time() {
    let mut node = new_node();
    let deleted_to_ms =
        |node: &Node| node.store.view(|view| view.deleted_to_ms(&user("ann"))).unwrap();
    node.run_at(500, register("ann", "phone")).unwrap();
    assert_eq!(deleted_to_ms(&node), None);
    delete_user(&mut node, "ann", true);
    assert_eq!(deleted_to_ms(&node), Some(u64::MAX));
    for at_ms in [900, 1_000] {
        node.run_at(at_ms, restore("ann")).unwrap();
        assert_eq!(deleted_to_ms(&node), Some(500));
    }
}

#[test]
fn export_and_deletion_cover_what_version_1_left_no_record_of() {
    let mut node = Node::new();
    let groups = [node.group("bob", &["ann", "cat"]), node.group("bob", &["ann", "cat"])];
    for (id, who) in groups.iter().flat_map(|id| [(id, "ann"), (id, "cat")]) {
        node.apply_at(0, (0..300).map(|n| send(who, id, &format!("{id} {n}"), "secret")).collect());
        node.run(leave(who, id)).unwrap();
    }
    node.run(send_to("ann", "bob", "d", "secret")).unwrap();
    node.run(activate_version(version::USER_DELETION)).unwrap();
    for command in [ban(&groups[0], "ann"), remark("bob", "ann"), remark("bob", "cat")] {
        node.run(command).unwrap();
    }
    // Trim her queue too, so that it does not reveal her former conversations.
    node.run(Command::Retired(Retired::Trim { user: user("ann"), head: 4_000 })).unwrap();
    assert_eq!(exported_count(&node, "ann"), 601);
    delete_user(&mut node, "cat", false);
    assert_eq!(exported_count(&node, "cat"), 600, "deletion under version 5 misses them");

    node.run(activate_version(NEWEST_VERSION)).unwrap();
    assert_eq!(exported_count(&node, "ann"), 601);
    node.run(Command::Retired(Retired::DeleteUser { user: user("ann"), keeps_messages: false }))
        .unwrap();
    finish_deletions(&mut node);
    assert_eq!(node.store.view(|view| view.being_deleted(9)).unwrap(), [user("ann")]);
    assert!(matches!(node.run(restore("cat")), Err(Rejection::BadRequest(_))));

    run_index_migration(&mut node);
    finish_deletions(&mut node);
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("secret") && !node.contains_text("Annie"));
    for who in ["ann", "cat"] {
        node.run(restore(who)).unwrap();
        node.run(add(by("bob"), &groups[0], &[who])).unwrap();
    }
    assert_integrity(&node);
}

#[test]
fn a_name_that_was_reused_before_the_upgrade_takes_nothing_from_the_partner() {
    let mut node = Node::new();
    node.run(activate_version(version::USER_DELETION)).unwrap();
    let (old, ..) = sent(node.run(send_to("bob", "ann", "1", "old")));
    node.run(block("ann", "bob", true)).unwrap();
    delete_and_free_name(&mut node, "ann");
    // Version 5 accepted this, although it has no recipient.
    node.run(send_to("bob", "ann", "2", "lost")).unwrap();
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    assert_eq!(node.run(send("bob", &old, "3", "hello?")), no_user());
    node.run(send_to("bob", "ann", "4", "new")).unwrap();
    assert_eq!(bodies(&node, "ann"), ["new"]);
    assert_eq!(bodies(&node, "bob"), ["lost", "new", "old"]);
}
