//! What one user's act must leave to others: unread messages, a direct conversation's past, kept files and answers.

use std::collections::BTreeMap;

use roost_storage::command::{Actor, Attempt, Command, Outcome, Rejection};
use roost_storage::files::{FILES_PER_STEP, FileCommand, FileRef, Files, Holder};
use roost_storage::governance::{Allowed, Governance, Permission};
use roost_storage::messages::{
    Amendment, Extras, HistoryRange, Message, PostRequest, Progress, StreamingEnd, Target,
    VersionedEdit,
};
use roost_storage::model::ConversationId;
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::retention::Retention;
use roost_storage::version;

use crate::due::node_at_version;
use crate::files::{collect_garbage, id, upload_files};
use crate::support::*;

fn unread(node: &Node, who: &str, at: &str) -> (u64, u64) {
    let (who, at) = (user(who), conversation(at));
    let read = node.store.view(|view| view.read_up_to(&who, &at)).unwrap().unwrap();
    (read, node.store.view(|view| view.unread_in(&who, &at, 1)).unwrap())
}

fn arrange(who: &str, at: &str, payload: PreferencesUpdate) -> Command {
    Command::SetPreferences { user: user(who), conversation: conversation(at), payload }
}

fn history(node: &Node, at: &str, now_ms: u64) -> Vec<Message> {
    node.store.history(&conversation(at), HistoryRange::Newest, 100, now_ms).unwrap().messages
}

#[test]
fn a_member_that_never_reads_counts_all_messages_of_others_and_none_of_its_own() {
    let mut node = node_at_version(version::NEWEST);
    let group = node.group("ann", &["bot"]);
    node.run(send("bot", &group, "0", "hello")).unwrap();
    assert_eq!(unread(&node, "bot", &group), (1, 0), "nothing came before");
    let mut reads = Vec::new();
    for round in 0..3 {
        let pair = |n| ["ann", "bot"].map(|who| send(who, &group, &format!("{round}-{n}"), "a"));
        let before = node.store.records_read();
        node.apply_at(1, (0..500).flat_map(pair).collect());
        reads.push(node.store.records_read() - before);
        node.store.checkpoint().unwrap();
    }
    assert!(reads[2] < 2 * reads[0], "a send costs no more after many: {reads:?}");
    assert_eq!(unread(&node, "bot", &group), (1, 1_500));
    node.run(read("bot", &group, 1_001)).unwrap();
    node.run(recall("bot", &group, 2_001, "r")).unwrap();
    assert_eq!(unread(&node, "bot", &group), (1_001, 1_000));
    assert_integrity(&node);
}

#[test]
fn the_badge_counts_what_the_list_shows() {
    let mut node = node_at_version(version::NEWEST);
    let group = node.group("ann", &["ben"]);
    let badge = |node: &Node| {
        let sum = node.store.view(|view| view.unread_with_label(&user("ben"), None, 1)).unwrap();
        (sum.all, sum.unmuted)
    };
    let none = PreferencesUpdate::default();
    node.run(send("ann", &group, "1", "a")).unwrap();
    node.run(arrange("ben", &group, PreferencesUpdate { hidden: Some(true), ..none })).unwrap();
    assert_eq!(badge(&node), (0, 0));
    node.run(send("ann", &group, "2", "b")).unwrap();
    assert_eq!(badge(&node), (2, 2));
    node.run(read("ben", &group, 2)).unwrap();
    let marked = PreferencesUpdate { unread: Some(true), notifications: Some(false), ..none };
    node.run(arrange("ben", &group, marked)).unwrap();
    node.run(send("ben", &group, "3", "an automatic reply")).unwrap();
    assert_eq!(badge(&node), (1, 0), "a send keeps the mark");
}

#[test]
fn a_users_retention_in_a_direct_conversation_covers_only_later_messages() {
    let mut node = node_at_version(version::NEWEST);
    node.run_at(1, send_to("ann", "ben", "1", "earlier")).unwrap();
    let direct = ConversationId::direct(&user("ann"), &user("ben"));
    let retain =
        |actor, retention| Command::Retain { actor, conversation: direct.clone(), retention };
    let bodies = |node: &Node, now_ms| {
        Vec::from_iter(history(node, direct.as_str(), now_ms).into_iter().map(|it| it.body))
    };
    let delivered = node.run_at(1, retain(by("ben"), Retention::UntilDelivered { ttl_ms: 10 }));
    assert!(matches!(delivered, Err(Rejection::Forbidden(_))), "{delivered:?}");
    node.run_at(1, retain(by("ben"), Retention::Ttl { ttl_ms: 10 })).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    node.run_at(1, send_to("ann", "ben", "2", "brief")).unwrap();
    assert_eq!(bodies(&node, 10), ["earlier", "brief"]);
    node.run_at(20, retain(by("ben"), Retention::Forever)).unwrap();
    node.run_at(20, send_to("ann", "ben", "3", "later")).unwrap();
    assert_eq!(bodies(&node, 1_000), ["earlier", "later"]);
    node.run_at(20, retain(Actor::Admin, Retention::Ttl { ttl_ms: 10 })).unwrap();
    assert!(bodies(&node, 1_000).is_empty(), "a backend still deletes for both");
    assert_integrity(&node);
}

fn post_file(who: &str, at: &str, name: &str, file: FileRef) -> Command {
    let payload = PostRequest::Message {
        target: Target::Conversation(conversation(at)),
        body: "".into(),
        content_type: None,
        ttl_ms: None,
        extras: Extras { files: Files::Asked(vec![file]), ..Extras::default() },
    };
    let (user, client_id) = (user(who), client_id(name));
    Command::Post { user, client_id, attempt: Attempt(1), asked: None, payload }
}

fn reserve_recall(at: &str, who: Allowed) -> Command {
    let mut governance = Box::<Governance>::default();
    governance.controls.set(Permission::Recall, Some(who));
    let (conversation, update) = (conversation(at), Box::default());
    Command::Govern { actor: Actor::Admin, conversation, version: None, update, governance }
}

fn remove_file(node: &mut Node, actor: Actor, number: u32) -> Outcome {
    node.run(Command::File(FileCommand::Remove { actor, id: id(number) }))
}

#[test]
fn an_uploader_removes_no_file_from_a_kept_history_however_and_whenever_it_got_there() {
    for first_version in [version::SAFE_DEFAULTS - 1, version::SAFE_DEFAULTS] {
        let mut node = node_at_version(first_version);
        let (chat, record) = (node.group("ann", &["doctor"]), node.group("doctor", &["nurse"]));
        let count = FILES_PER_STEP as u32 + 2;
        upload_files(&mut node, 0..count);
        let sent =
            |n: u32| post_file("ann", &chat, &n.to_string(), FileRef { id: id(n), from: None });
        node.apply_at(1, (0..count).map(sent).collect());
        let from = Some(Holder::Message(conversation(&chat), 1));
        node.run(post_file("doctor", &record, "f", FileRef { id: id(0), from })).unwrap();
        node.run(reserve_recall(&record, Allowed::Backend)).unwrap();

        node.run(activate_version(version::NEWEST)).unwrap();
        assert!(remove_file(&mut node, by("ann"), 0).is_err(), "also before it is indexed");
        collect_garbage(&mut node, 2);
        let refused = remove_file(&mut node, by("ann"), 0);
        assert!(matches!(refused, Err(Rejection::Forbidden(_))), "{refused:?}");
        remove_file(&mut node, by("ann"), 1).unwrap();
        node.run(reserve_recall(&chat, Allowed::Backend)).unwrap();
        assert!(remove_file(&mut node, by("ann"), count - 1).is_err());
        remove_file(&mut node, Actor::Admin, count - 1).unwrap();
        node.run(reserve_recall(&chat, Allowed::Members)).unwrap();
        node.run(delete(&record)).unwrap();
        remove_file(&mut node, by("ann"), 0).unwrap();
        assert_integrity(&node);
    }
}

/// An edit of the first message.
fn edit_of(
    actor: Actor,
    at: &str,
    name: &str,
    body: Option<&str>,
    title: Option<&str>,
) -> VersionedEdit {
    VersionedEdit::new(StreamingEnd::new(Amendment {
        actor,
        conversation: conversation(at),
        seq: 1,
        client_id: client_id(name),
        attempt: Attempt(1),
        asked: None,
        body: body.map(|text| text.to_owned().into()),
        data: title.map(|title| BTreeMap::from([("title".into(), title.into())])),
        interrupts: false,
    }))
}

#[test]
fn a_regeneration_without_text_leaves_the_former_answer_until_a_recall_erases_it() {
    let mut node = node_at_version(version::NEWEST);
    let group = node.group("ann", &["bot"]);
    node.run(send("bot", &group, "1", "draft")).unwrap();
    let run = |node: &mut Node, name, body, title, change: fn(&mut VersionedEdit)| {
        let mut edit = edit_of(by("bot"), &group, name, body, title);
        change(&mut edit);
        node.run(Command::EditVersion(Box::new(edit))).unwrap();
        let message = history(node, &group, 1).remove(0);
        let title = message.more.as_ref().unwrap().extras.data.get("title").cloned();
        (
            message.body.clone(),
            title.unwrap(),
            matches!(message.progress(), Progress::Finished { .. }),
        )
    };
    run(&mut node, "a", Some("the wide ones"), Some("source"), |_| {});
    let former = ("the wide ones".into(), "source".into(), true);
    run(&mut node, "b", Some(""), Some("none"), |it| it.restarts = true);
    run(&mut node, "c", Some(""), None, |it| it.restarts = true);
    assert_eq!(run(&mut node, "d", None, None, |it| it.end.edit.interrupts = true), former);
    assert_eq!(run(&mut node, "e", Some(" \n"), Some("late"), |_| {}), former);
    run(&mut node, "f", Some(""), None, |it| it.restarts = true);
    assert_eq!(run(&mut node, "g", Some("the slim ones"), None, |_| {}).0, "the slim ones");
    run(&mut node, "h", Some(""), None, |it| it.restarts = true);
    node.store.checkpoint().unwrap();
    assert!(node.contains_text("the slim ones") && !node.contains_text("the wide ones"));
    node.run(recall("bot", &group, 1, "r")).unwrap();
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("the slim ones"));
}

#[test]
fn a_users_edit_conflicts_only_with_a_change_of_what_it_replaces() {
    let mut node = node_at_version(version::NEWEST);
    let group = node.group("ann", &["ben"]);
    node.run(send("ann", &group, "1", "teh bike")).unwrap();
    let mut from_original = |actor, name, body, title| {
        let mut edit = edit_of(actor, &group, name, body, title);
        edit.version = Some(0);
        node.run(Command::EditVersion(Box::new(edit))).err()
    };
    assert_eq!(from_original(Actor::Admin, "a", None, Some("A bike")), None);
    assert_eq!(from_original(by("ann"), "b", None, Some("mine")), Some(Rejection::Outdated));
    assert_eq!(from_original(by("ann"), "c", Some("the bike"), None), None);
    assert_eq!(from_original(by("ann"), "d", Some("a bike"), None), Some(Rejection::Outdated));
    assert_eq!(from_original(Actor::Admin, "e", None, Some("old")), Some(Rejection::Outdated));
}
