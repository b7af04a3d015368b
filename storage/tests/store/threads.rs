//! Threads and streaming messages, where they meet expiry and retention.

use roost_storage::command::{Actor, Attempt, Command, Outcome, Retired};
use roost_storage::messages::{
    Amendment, Extras, HistoryRange, PostRequest, Progress, Replies, Target,
};
use roost_storage::model::UserId;
use roost_storage::reports::MessageReport;
use roost_storage::retention::{EXPIRED_KEPT_MS, Retention};
use roost_storage::store::NEWEST_VERSION;

use crate::due::{DAY, node_at_version};
use crate::support::*;

/// Sends a message with these extras as alice.
pub(crate) fn post(node: &mut Node, id: &str, ttl_ms: Option<u64>, extras: Extras) -> Outcome {
    let (target, body) = (Target::Conversation(conversation(id)), "so far".into());
    let payload = PostRequest::Message { target, body, content_type: None, ttl_ms, extras };
    let client_id = client_id(&node.log.len().to_string());
    node.run(Command::Post {
        user: user("alice"),
        client_id,
        attempt: Attempt(1),
        asked: None,
        payload,
    })
}

fn reply(node: &mut Node, id: &str, root: u64, ttl_ms: Option<u64>) {
    post(node, id, ttl_ms, Extras { thread: Some(root), ..Extras::default() }).unwrap();
}

/// Acknowledges everything on both members' phones and requests a full purge. Returns the last deleted sequence.
fn acknowledge_and_purge(node: &mut Node, id: &str) -> u64 {
    for who in ["alice", "bob"] {
        node.run(register(who, "phone")).unwrap();
        node.run(acknowledge(who, "phone", node.store.queue_bounds(&user(who)).unwrap().tail))
            .unwrap();
    }
    purge(node, id)
}

fn purge(node: &mut Node, id: &str) -> u64 {
    node.run(Command::ReleaseDue { conversation: conversation(id), to: u64::MAX }).unwrap();
    node.store.conversation(&conversation(id)).unwrap().unwrap().gone_to()
}

fn until_delivered() -> (Node, String) {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    let retention = Retention::UntilDelivered { ttl_ms: DAY };
    node.run(Command::Retain { actor: Actor::Admin, conversation: conversation(&id), retention })
        .unwrap();
    (node, id)
}

#[test]
fn a_streaming_message_is_kept_until_its_end_is_delivered() {
    for interrupts in [false, true] {
        let (mut node, id) = until_delivered();
        for progress in [Progress::Whole, Progress::Streaming, Progress::Whole] {
            post(&mut node, &id, None, Extras { progress, ..Extras::default() }).unwrap();
        }
        assert_eq!(acknowledge_and_purge(&mut node, &id), 1);
        node.store.checkpoint().unwrap();
        node.reopen();
        assert_eq!(purge(&mut node, &id), 1);

        let end = Amendment {
            actor: if interrupts { Actor::Admin } else { by("alice") },
            conversation: conversation(&id),
            seq: 2,
            client_id: client_id("end"),
            attempt: Attempt(1),
            asked: None,
            body: Some("so far, so good".into()),
            data: None,
            interrupts,
        };
        node.run(Command::Retired(Retired::Amend(Box::new(end)))).unwrap();
        assert_eq!(purge(&mut node, &id), 1, "no device has the end yet");
        assert_eq!(node.queue("bob").last().unwrap(), &format!("6 {id}#2 edited: so far, so good"));
        assert_eq!(acknowledge_and_purge(&mut node, &id), 3);
        assert_integrity(&node);
    }
}

#[test]
fn a_streaming_message_does_not_outlast_the_retention() {
    let (mut node, id) = until_delivered();
    post(&mut node, &id, None, Extras { progress: Progress::Streaming, ..Extras::default() })
        .unwrap();
    let streaming = |node: &Node| node.store.view(|view| view.streaming(None, 9)).unwrap().len();
    assert_eq!(streaming(&node), 1);
    node.run_at(DAY + EXPIRED_KEPT_MS, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    assert_eq!((purge(&mut node, &id), streaming(&node)), (1, 0));
    assert_integrity(&node);
}

#[test]
fn a_thread_continues_after_its_first_message_was_delivered() {
    let (mut node, id) = until_delivered();
    post(&mut node, &id, None, Extras::default()).unwrap();
    reply(&mut node, &id, 1, None);
    assert_eq!(acknowledge_and_purge(&mut node, &id), 2);
    reply(&mut node, &id, 1, None);
    let conversation_id = conversation(&id);
    let page = node
        .store
        .view(|view| view.thread((&conversation_id, 1), None, HistoryRange::Newest, 9, 0));
    assert_eq!(page.unwrap().messages.iter().map(|it| it.seq).collect::<Vec<_>>(), [3]);
    assert_integrity(&node);
}

#[test]
fn pages_and_counts_pass_over_many_expired_replies_in_every_tier() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    post(&mut node, &id, None, Extras::default()).unwrap();
    for seq in 2..=400 {
        reply(&mut node, &id, 1, (seq % 150 != 2).then_some(1_000 + seq));
        if seq % 130 == 0 {
            node.store.checkpoint().unwrap();
        }
    }
    let conversation_id = conversation(&id);
    let read = |node: &Node| {
        let page = |range| {
            let page = node
                .store
                .view(|view| view.thread((&conversation_id, 1), None, range, 2, 2_000))
                .unwrap();
            (page.messages.iter().map(|it| it.seq).collect::<Vec<_>>(), page.more)
        };
        assert_eq!(page(HistoryRange::Newest), (vec![152, 302], true));
        assert_eq!(page(HistoryRange::Before(302)), (vec![2, 152], false));
        assert_eq!(page(HistoryRange::After(0)), (vec![2, 152], true));
        assert_eq!(page(HistoryRange::After(152)), (vec![302], false));
        let mut root = node
            .store
            .view(|view| view.message(&conversation_id, None, 1, 2_000))
            .unwrap()
            .unwrap();
        let stored = root.replies().count;
        node.store.view(|view| view.count_replies(&conversation_id, &mut root, 2_000)).unwrap();
        assert_eq!(root.replies(), Replies { count: 3, last: 400 });
        stored
    };
    assert_eq!(read(&node), 399);
    node.run_at(2_000 + EXPIRED_KEPT_MS, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    node.run(Command::Expire { conversation: conversation_id.clone(), first: 1, last: 400 })
        .unwrap();
    assert_eq!(read(&node), 3);
    node.store.checkpoint().unwrap();
    node.reopen();
    assert_eq!(read(&node), 3);
    assert_integrity(&node);
}

#[test]
fn reading_a_thread_costs_the_same_however_many_replies_have_expired() {
    let costs = [200, 2_000].map(|expired| {
        let mut node = node_at_version(NEWEST_VERSION);
        let id = node.group("alice", &["bob"]);
        post(&mut node, &id, None, Extras::default()).unwrap();
        (0..expired + 3).for_each(|n| reply(&mut node, &id, 1, (n >= 3).then_some(1_000)));
        let conversation_id = conversation(&id);
        let query = |node: &Node, now_ms| {
            let read = node.store.view(|view| {
                let mut root = view.message(&conversation_id, None, 1, now_ms)?.unwrap();
                view.count_replies(&conversation_id, &mut root, now_ms)?;
                let page =
                    view.thread((&conversation_id, 1), None, HistoryRange::Newest, 9, now_ms)?;
                Ok((root.replies().count, page.messages.len()))
            });
            read.unwrap()
        };
        assert_eq!(query(&node, 2_000), (3, 3));
        reply(&mut node, &id, 1, Some(3_000));
        node.run(recall("alice", &id, 2, "lasting")).unwrap();
        node.run(recall("alice", &id, 9, "fleeting")).unwrap();
        let before = node.store.records_read();
        assert_eq!([query(&node, 2_999), query(&node, 3_000)], [(3, 3), (2, 2)]);
        let cost = node.store.records_read() - before;
        assert_eq!(query(&node, 999), (expired + 2, 9), "for a reader whose time is behind");
        cost
    });
    assert_eq!(costs[0], costs[1]);
}

#[test]
fn a_delivered_message_is_reported_without_a_copy() {
    let (mut node, id) = until_delivered();
    for _ in 0..3 {
        post(&mut node, &id, None, Extras::default()).unwrap();
    }
    assert_eq!(acknowledge_and_purge(&mut node, &id), 3);
    for (seq, sender) in [(1, None), (2, Some("alice")), (3, Some("bob"))] {
        let mut report = MessageReport::new(user("bob"), conversation(&id), seq, "rude".into());
        report.sender = sender.map(user);
        node.run(Command::ReportMessage(Box::new(report))).unwrap();
    }
    let reports = node.store.view(|view| view.reports(0, 9)).unwrap();
    assert!(reports.iter().all(|it| it.message.as_ref().unwrap().1.is_recalled()));
    let users: Vec<_> = reports.into_iter().map(|it| it.user).collect();
    assert_eq!(users, [UserId::feed(), user("alice"), user("alice")]);
    assert_integrity(&node);
}
