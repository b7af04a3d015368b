//! Tests that retention (deleting old messages, trimming queues and expiry) stays correct when writes arrive between its
//! steps, or between a scan and the commands that it proposes.

use roost_storage::command::{Actor, Command, Reply, Retired};
use roost_storage::limits::MAX_TRIMS;
use roost_storage::messages::HistoryRange;
use roost_storage::model::{DeviceId, UserId};
use roost_storage::retention::{
    EXPIRED_KEPT_MS, ExpirySearch, ReleaseSearch, Retention, RetentionLimits, TRIM_STEP, TrimSearch,
};
use roost_storage::store::{MetadataKey, NEWEST_VERSION};
use roost_storage::version;
use roost_storage::webhooks::WebhookSettings;

use crate::support::*;

pub(crate) const DAY: u64 = 24 * 60 * 60 * 1_000;
const UNTIL_DELIVERED: Retention = Retention::UntilDelivered { ttl_ms: 30 * DAY };
/// The version of a half-upgraded cluster, and the newest.
const BOTH_VERSIONS: [u32; 2] = [version::FLOOR, NEWEST_VERSION];

pub(crate) fn node_at_version(version: u32) -> Node {
    let mut node = Node::new();
    node.run(activate_version(version)).unwrap();
    node
}

fn set_retention(id: &str, retention: Retention) -> Command {
    Command::Retain { actor: Actor::Admin, conversation: conversation(id), retention }
}

fn set_queue_limits(about: MetadataKey, items: Option<u64>, ms: Option<u64>) -> Command {
    Command::SetMetadata { about, value: Some(RetentionLimits { items, ms }.to_metadata()) }
}

fn set_webhook(name: &str, bot_user: Option<&str>, paused: bool, after: Option<u64>) -> Command {
    let settings = WebhookSettings {
        user: bot_user.map(user),
        url: "http://127.0.0.1/".to_owned(),
        secrets: Vec::new(),
        kinds: Vec::new(),
        paused: paused.then(|| "by hand".to_owned()),
    };
    Command::SetWebhook { id: name.parse().unwrap(), settings, after }
}

/// Proposes commands as the leader does: it reports its clock first.
pub(crate) fn propose(node: &mut Node, now_ms: u64, commands: Vec<Command>) {
    node.run_at(now_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    for command in commands {
        assert_eq!(node.run_at(now_ms, command), Ok(Reply::Done));
    }
}

fn scan_messages(node: &Node, now_ms: u64) -> Vec<Command> {
    node.store.view(|view| view.needless(&mut ReleaseSearch::default(), now_ms)).unwrap()
}

fn scan_queues(node: &Node, now_ms: u64) -> Vec<Command> {
    node.store.view(|view| view.overfull(&mut TrimSearch::default(), now_ms)).unwrap()
}

fn purge_due_messages(node: &mut Node, now_ms: u64) {
    let commands = scan_messages(node, now_ms);
    propose(node, now_ms, commands);
}

/// The sequences of the messages that are still shown.
pub(crate) fn visible_seqs(node: &Node, id: &str) -> Vec<u64> {
    let now_ms = node.store.now_ms();
    let page = node.store.history(&conversation(id), HistoryRange::Newest, 500, now_ms).unwrap();
    page.messages.iter().map(|message| message.seq).collect()
}

pub(crate) fn queue_head(node: &Node, who: &str) -> u64 {
    node.store.queue_bounds(&user(who)).unwrap().head
}

fn acknowledge_all(node: &mut Node, users: &[&str]) {
    for who in users {
        let tail = node.store.queue_bounds(&user(who)).unwrap().tail;
        node.run(register(who, "phone")).unwrap();
        node.run(acknowledge(who, "phone", tail)).unwrap();
    }
}

/// A group of alice and bob, with one message that both have acknowledged. Carol has left it unread.
fn group_with_delivered_message(node: &mut Node) -> String {
    let id = node.group("alice", &["bob", "carol"]);
    node.run(set_retention(&id, UNTIL_DELIVERED)).unwrap();
    node.run(send("alice", &id, &id, "hi")).unwrap();
    node.run(leave("carol", &id)).unwrap();
    acknowledge_all(node, &["alice", "bob"]);
    id
}

#[test]
fn a_message_sent_between_two_steps_of_a_search_stays() {
    for version in BOTH_VERSIONS {
        let mut node = node_at_version(version);
        let ids: Vec<_> =
            (0..2 * MAX_TRIMS).map(|_| group_with_delivered_message(&mut node)).collect();
        let mut search = ReleaseSearch::in_steps_of(MAX_TRIMS);
        let mut commands = node.store.view(|view| view.needless(&mut search, 0)).unwrap();
        for id in &ids {
            node.run(send("alice", id, &format!("new {id}"), "hi")).unwrap();
        }
        assert!(!search.has_ended());
        while !search.has_ended() {
            commands.extend(node.store.view(|view| view.needless(&mut search, 0)).unwrap());
        }
        for command in commands {
            node.run(command).unwrap();
        }
        assert!(ids.iter().all(|id| visible_seqs(&node, id) == [2]), "rules {version}");
    }
}

#[test]
fn a_write_after_the_scan_can_prevent_a_purge() {
    let changes: [fn(&str) -> Command; 8] = [
        |_| register("bob", "tablet"),
        |id| edit("alice", id, 1, "edit", "ho"),
        |id| add(by("alice"), id, &["carol"]),
        |id| set_retention(id, Retention::Forever),
        |id| set_retention(id, Retention::Ttl { ttl_ms: DAY }),
        |_| set_webhook("archive", None, false, Some(0)),
        |_| set_webhook("bot", Some("bob"), false, Some(0)),
        |id| {
            let (user, conversation) = (user("bob"), conversation(id));
            Command::React { user, conversation, seq: 1, reaction: "+1".into(), on: true }
        },
    ];
    for version in BOTH_VERSIONS {
        for change in changes.map(Some).into_iter().chain([None]) {
            let mut node = node_at_version(version);
            node.run(set_webhook("archive", None, true, None)).unwrap();
            let id = group_with_delivered_message(&mut node);
            let commands = scan_messages(&node, 0);
            assert_eq!(commands.len(), 1);
            let change = change.map(|change| change(&id));
            if let Some(change) = &change {
                node.run(change.clone()).unwrap();
            }
            propose(&mut node, 0, commands);
            assert_eq!(visible_seqs(&node, &id).len(), usize::from(change.is_some()), "{change:?}");
            assert_integrity(&node);
        }
    }
}

#[test]
fn a_recreated_direct_conversation_keeps_its_new_messages() {
    let mut node = node_at_version(NEWEST_VERSION);
    let Ok(Reply::Sent { conversation: id, .. }) = node.run(send_to("alice", "bob", "1", "hi"))
    else {
        panic!("not sent")
    };
    node.run(set_retention(id.as_str(), UNTIL_DELIVERED)).unwrap();
    node.run(delete(id.as_str())).unwrap();
    node.run(send_to("alice", "bob", "2", "again")).unwrap();
    acknowledge_all(&mut node, &["alice", "bob"]);
    node.run(Command::ReleaseDue { conversation: id.clone(), to: u64::MAX }).unwrap();
    assert_eq!((visible_seqs(&node, id.as_str()), node.store.counts().messages), (vec![2], 1));
}

#[test]
fn retention_extended_after_the_scan_is_honoured() {
    for version in BOTH_VERSIONS {
        let mut node = node_at_version(version);
        let id = node.group("alice", &["bob"]);
        node.run(set_retention(&id, Retention::Ttl { ttl_ms: DAY })).unwrap();
        node.run_at(1, send("alice", &id, "1", "hi")).unwrap();
        node.store.checkpoint().unwrap();
        // A leader whose clock is ahead.
        let ahead_ms = 2 * DAY + EXPIRED_KEPT_MS;
        let commands = scan_messages(&node, ahead_ms);
        assert_eq!(commands.len(), 1);
        let mut search = ExpirySearch::default();
        assert_eq!(node.store.view(|view| view.expired(&mut search, ahead_ms)).unwrap(), []);
        node.run_at(2, set_retention(&id, Retention::Ttl { ttl_ms: 9 * DAY })).unwrap();
        propose(&mut node, ahead_ms, commands);
        let expire = Command::Expire { conversation: conversation(&id), first: 1, last: 1 };
        node.run_at(ahead_ms, expire).unwrap();
        assert!(node.queue("bob").iter().any(|item| item.ends_with("alice: hi")));
    }
}

#[test]
fn a_delivered_message_waits_for_active_webhooks() {
    for version in BOTH_VERSIONS {
        let mut node = node_at_version(version);
        node.run(set_webhook("archive", None, false, None)).unwrap();
        node.run(set_webhook("paused", None, true, None)).unwrap();
        let id = group_with_delivered_message(&mut node);
        purge_due_messages(&mut node, 0);
        assert_eq!(visible_seqs(&node, &id), [1]);
        let tail = node.store.queue_bounds(&UserId::feed()).unwrap().tail;
        for taken in [0, tail] {
            let id = "archive".parse().unwrap();
            node.run(Command::Retired(Retired::Deliver {
                id,
                taken,
                next: tail,
                answers: Vec::new(),
            }))
            .unwrap();
        }
        purge_due_messages(&mut node, 0);
        assert_eq!(visible_seqs(&node, &id), [0; 0]);
    }
}

#[test]
fn it_waits_for_a_webhook_that_a_restore_paused_since_version_12() {
    for (active_version, remaining) in [(version::RESTORES - 1, &[][..]), (version::RESTORES, &[1])]
    {
        let mut node = node_at_version(active_version);
        let mut paused = set_webhook("archive", None, true, None);
        if let Command::SetWebhook { settings, .. } = &mut paused {
            settings.paused = Some("the cluster was restored from a backup".to_owned());
        }
        node.run(paused).unwrap();
        let id = group_with_delivered_message(&mut node);
        node.run(Command::ReleaseDue { conversation: conversation(&id), to: 1 }).unwrap();
        assert_eq!(visible_seqs(&node, &id), remaining);
        node.run(set_webhook("archive", None, true, None)).unwrap();
        purge_due_messages(&mut node, 0);
        assert_eq!(visible_seqs(&node, &id), [0; 0], "a manually paused webhook is not awaited");
    }
}

#[test]
fn the_command_lines_devices_are_not_waited_for_unless_they_acknowledge() {
    for version in BOTH_VERSIONS {
        let mut node = node_at_version(version);
        node.run(register("alice", DeviceId::CALLER)).unwrap();
        node.run(register("bob", DeviceId::VIEWER)).unwrap();
        let id = group_with_delivered_message(&mut node);
        purge_due_messages(&mut node, 0);
        assert_eq!(visible_seqs(&node, &id), [0; 0]);
        node.run(acknowledge("alice", DeviceId::CALLER, 1)).unwrap();
        let id = group_with_delivered_message(&mut node);
        purge_due_messages(&mut node, 0);
        assert_eq!(visible_seqs(&node, &id), [1]);
    }
}

#[test]
fn behind_a_long_backlog_new_messages_and_edits_are_awaited() {
    let mut node = node_at_version(NEWEST_VERSION);
    let (id, other) =
        (group_with_delivered_message(&mut node), group_with_delivered_message(&mut node));
    let busy = node.group("alice", &["bob"]);
    for n in 0..=TRIM_STEP / 512 {
        let sends = (0..512).map(|m| send("alice", &busy, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(1 + n, sends);
    }
    node.run(send("alice", &id, "new", "hi")).unwrap();
    node.run(edit("alice", &other, 1, "edit", "ho")).unwrap();
    acknowledge_all(&mut node, &["alice"]);
    purge_due_messages(&mut node, 100);
    assert_eq!((visible_seqs(&node, &id), visible_seqs(&node, &other)), (vec![2], vec![1]));
}

#[test]
fn a_queue_limit_that_is_lifted_after_the_search_trims_nothing() {
    let lifted = [
        Command::SetMetadata { about: MetadataKey::Queues, value: None },
        set_queue_limits(MetadataKey::Queues, Some(100), Some(100 * DAY)),
        set_queue_limits(MetadataKey::Queue(user("bob")), None, None),
    ];
    for version in BOTH_VERSIONS {
        for (items, ms) in [(Some(2), None), (None, Some(DAY))] {
            for change in lifted.iter().map(Some).chain([None]) {
                let mut node = node_at_version(version);
                for n in 1..=5 {
                    node.run_at(n, send_to("alice", "bob", &n.to_string(), "hi")).unwrap();
                }
                node.run(set_queue_limits(MetadataKey::Queues, items, ms)).unwrap();
                let commands = scan_queues(&node, 2 * DAY);
                if let Some(change) = change {
                    node.run(change.clone()).unwrap();
                }
                propose(&mut node, 2 * DAY, commands);
                assert_eq!(queue_head(&node, "bob") == 1, change.is_some(), "{change:?}");
            }
        }
    }
}

#[test]
fn queue_items_of_purged_messages_are_trimmed_by_their_own_age() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    node.run(set_retention(&id, UNTIL_DELIVERED)).unwrap();
    node.run(set_queue_limits(MetadataKey::Queues, None, Some(16 * DAY))).unwrap();
    let before = node.store.queue_bounds(&user("bob")).unwrap().tail;
    for day in 1..=60 {
        node.run_at(day * DAY, send("alice", &id, &day.to_string(), "hi")).unwrap();
        acknowledge_all(&mut node, &["alice", "bob"]);
        purge_due_messages(&mut node, day * DAY);
        assert_eq!(visible_seqs(&node, &id), [0; 0]);
        if day % 7 == 0 {
            node.store.checkpoint().unwrap();
            node.reopen();
        }
        let commands = scan_queues(&node, day * DAY);
        propose(&mut node, day * DAY, commands);
        let retained = day.min(before + day + 1 - queue_head(&node, "bob"));
        assert!((day.min(16)..=18).contains(&retained), "{retained} messages on day {day}");
    }
    assert_integrity(&node);
}

#[test]
fn a_dry_run_counts_what_the_setting_then_deletes() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    for day in 1..=10 {
        node.run_at(day * DAY, send("alice", &id, &day.to_string(), "hi")).unwrap();
        propose(&mut node, day * DAY, Vec::new());
        if day == 4 {
            acknowledge_all(&mut node, &["alice", "bob"]);
        }
    }
    let (now_ms, week) = (10 * DAY, Retention::Ttl { ttl_ms: 7 * DAY });
    let count = |node: &Node, retention| {
        node.store.view(|view| view.would_release(&conversation(&id), retention, now_ms)).unwrap()
    };
    assert_eq!(
        [Retention::Forever, week, UNTIL_DELIVERED].map(|it| count(&node, it)),
        [0, 3, 4].map(Some)
    );
    node.run(set_retention(&id, week)).unwrap();
    assert_eq!((visible_seqs(&node, &id).len(), count(&node, UNTIL_DELIVERED)), (7, Some(1)));

    let retention_limits = RetentionLimits { items: None, ms: Some(2 * DAY) };
    node.run(set_queue_limits(MetadataKey::Queue(user("alice")), None, None)).unwrap();
    let mut search = TrimSearch::default();
    let counts = node
        .store
        .view(|view| view.would_trim_next(&mut search, retention_limits, now_ms))
        .unwrap();
    node.run(set_queue_limits(MetadataKey::Queues, retention_limits.items, retention_limits.ms))
        .unwrap();
    let commands = scan_queues(&node, now_ms);
    propose(&mut node, now_ms, commands);
    assert_eq!((counts, queue_head(&node, "bob"), queue_head(&node, "alice")), (vec![9], 10, 1));
}
