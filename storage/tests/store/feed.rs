//! The event feed: creation, trimming and webhook cursors.

use bytes::Bytes;
use roost_storage::bots::{Answer, MAX_ANSWERS};
use roost_storage::command::{Command, Outcome, Rejection, Reply, Retired};
use roost_storage::engine::Engine;
use roost_storage::messages::Target;
use roost_storage::model::{ClientId, UserId, WebhookId};
use roost_storage::queues::{ItemContent, QueueBounds};
use roost_storage::retention::TRIM_STEP;
use roost_storage::store::{NEWEST_VERSION, StoreOptions};
use roost_storage::version;
use roost_storage::webhooks::{FeedLimits, WebhookSettings};
use std::sync::Arc;

use crate::support::*;

const HOUR: u64 = 60 * 60 * 1_000;

fn upgrade(node: &mut Node) {
    node.run(activate_version(NEWEST_VERSION)).unwrap();
}

fn enable_feed(ms: u64, events: u64) -> Command {
    Command::Feed { retention_limits: Some(FeedLimits { ms, events }) }
}

fn bounds(node: &Node) -> QueueBounds {
    node.store.queue_bounds(&UserId::feed()).unwrap()
}

#[test]
fn the_feed_records_nothing_until_enabled() {
    let mut node = Node::new();
    assert!(
        matches!(node.run(enable_feed(HOUR, 10)), Err(Rejection::NotYet(version::WEBHOOKS))),
        "an older version"
    );
    upgrade(&mut node);
    node.run(group("alice", &["bob"], "g")).unwrap();
    assert_eq!(bounds(&node).tail, 0);
    node.run(enable_feed(HOUR, 1_000)).unwrap();
    node.run(send("alice", "g-0-1", "1", "hi")).unwrap();
    assert_eq!(bounds(&node), QueueBounds { head: 1, tail: 1 });
    let item = &node.store.queue_page(&UserId::feed(), 0, 10, 0).unwrap().items[0];
    assert!(matches!(&item.content, ItemContent::Message { message, .. } if message.seq == 1));
    assert_eq!(node.store.counts().users, 2, "the feed's owner is no user");
    assert_integrity(&node);
}

/// Fills the feed far past its bound, with checkpoints, restarts and a snapshot in between.
fn check_feed_trimming(engine: &mut dyn FnMut() -> Arc<dyn Engine>) {
    const KEPT: u64 = 3_000;
    let mut node = Node::with(engine(), StoreOptions { dirty_bytes: 100_000, ..options() });
    upgrade(&mut node);
    node.run(group("alice", &["bob"], "g")).unwrap();
    node.run(enable_feed(1_000 * HOUR, KEPT)).unwrap();
    for n in 0..60_u32 {
        let sends = (0..400).map(|m| send("alice", "g-0-1", &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(u64::from(n), sends);
        if n % 7 == 0 {
            node.store.checkpoint().unwrap();
        }
        let QueueBounds { head, tail } = bounds(&node);
        assert_eq!(tail, u64::from(n + 1) * 400);
        assert!(tail - head + 1 >= KEPT.min(tail), "{head} to {tail}: too little is kept");
        assert!(tail - head < KEPT + TRIM_STEP + 400, "{head} to {tail}: too much is kept");
        let page = node.store.queue_page(&UserId::feed(), 0, 5, 0).unwrap();
        assert_eq!(page.items[0].seq, head);
    }
    assert_integrity(&node);
    node.reopen();
    assert_integrity(&node);
    assert_integrity(&node.clone_by_snapshot(engine()));
}

#[test]
fn the_feed_is_trimmed_to_its_event_limit() {
    on_each_engine(check_feed_trimming);
}

#[test]
fn the_feed_is_trimmed_by_age_and_emptied_when_disabled() {
    let mut node = Node::new();
    upgrade(&mut node);
    node.run(group("alice", &["bob"], "g")).unwrap();
    node.run(enable_feed(HOUR, u64::MAX)).unwrap();
    let mut now_ms = node.store.now_ms();
    let mut advance = |node: &mut Node, ms: u64| {
        now_ms += ms;
        let clock_report = Command::Clock { shared: true, ran_ms: ms };
        let sends = (0..500).map(|n| send("alice", "g-0-1", &format!("{now_ms}-{n}"), "hi"));
        node.apply_at(now_ms, std::iter::once(clock_report).chain(sends).collect());
    };
    for _ in 0..30 {
        advance(&mut node, HOUR / 60);
    }
    assert_eq!(bounds(&node), QueueBounds { head: 1, tail: 15_000 });
    for _ in 0..90 {
        advance(&mut node, HOUR / 60);
    }
    let QueueBounds { head, tail } = bounds(&node);
    assert!(head > 20_000 && tail - head > 29_000, "{head} to {tail}");
    assert_integrity(&node);

    node.run(Command::Feed { retention_limits: None }).unwrap();
    for _ in 0..20 {
        advance(&mut node, 1);
    }
    assert_eq!(bounds(&node), QueueBounds { head: tail + 1, tail }, "it ended");
    assert_integrity(&node);
    node.run(enable_feed(HOUR, 10)).unwrap();
    node.run(send("alice", "g-0-1", "again", "hi")).unwrap();
    assert_eq!(bounds(&node).tail, tail + 1, "sequence numbers continue");
    node.reopen();
    assert_integrity(&node);
}

#[test]
fn a_feed_that_ended_is_emptied_and_counts_as_no_user() {
    let mut node = Node::new();
    upgrade(&mut node);
    let ends = Command::Feed { retention_limits: None };
    node.apply_at(1, vec![enable_feed(HOUR, 10), group("alice", &["bob"], "g"), ends]);
    node.apply_at(2, Vec::new());
    let QueueBounds { head, tail } = bounds(&node);
    assert!(tail > 0 && head > tail, "{head} to {tail}");
    assert_eq!(node.store.counts().users, 2);
    assert_eq!(node.store.recount().unwrap().2, node.store.counts());
}

fn webhook_settings(url: &str) -> WebhookSettings {
    WebhookSettings {
        user: None,
        url: url.to_owned(),
        secrets: Vec::new(),
        kinds: Vec::new(),
        paused: None,
    }
}

fn set_webhook(name: &str, after: Option<u64>) -> Command {
    Command::SetWebhook { id: id(name), settings: webhook_settings("http://a"), after }
}

fn id(name: &str) -> WebhookId {
    name.parse().unwrap()
}

fn deliver(name: &str, taken: u64, next: u64, answers: &[&str]) -> Command {
    let answers = answers.iter().map(|to| Answer {
        target: Target::User(user(to)),
        client_id: ClientId::new(format!("{name}/{taken}/{to}")).unwrap(),
        body: Bytes::from_static(b"ho"),
        content_type: None,
        ttl_ms: None,
    });
    Command::Retired(Retired::Deliver { id: id(name), taken, next, answers: answers.collect() })
}

#[test]
fn a_webhook_resumes_at_its_cursor_under_any_leader() {
    let mut node = Node::new();
    upgrade(&mut node);
    node.run(group("alice", &["bob"], "g")).unwrap();
    node.run(set_webhook("shop", None)).unwrap();
    for n in 0..9 {
        node.run(send("alice", "g-0-1", &format!("{n}"), "hi")).unwrap();
    }
    let deliver = |taken, next| deliver("shop", taken, next, &[]);
    let mut run = |command| -> Outcome { node.run(command) };
    assert_eq!(run(deliver(0, 4)), Ok(Reply::Done));
    assert_eq!(run(deliver(0, 4)), Ok(Reply::Done), "a repetition");
    assert!(run(deliver(0, 5)).is_err(), "a call that is under way keeps its end");
    assert!(run(deliver(3, 5)).is_err(), "a call cannot be partly acknowledged");
    assert_eq!(run(deliver(4, 9)), Ok(Reply::Done));
    assert!(run(deliver(9, 10)).is_err(), "there is no such event yet");
    assert_eq!(run(deliver(9, 9)), Ok(Reply::Done));
    assert_eq!(run(set_webhook("shop", None)), Ok(Reply::Done));
    let webhooks = node.store.feed().webhooks;
    assert_eq!(
        (webhooks[0].1.taken, webhooks[0].1.next),
        (9, 9),
        "updating the settings keeps the cursor"
    );
    node.run(set_webhook("shop", Some(2))).unwrap();
    assert_eq!(node.store.feed().webhooks[0].1.taken, 2);
    assert!(node.run(set_webhook("shop", Some(99))).is_err());
    assert!(node.run(Command::Feed { retention_limits: None }).is_err(), "webhooks need the feed");
    node.reopen();
    assert_eq!(node.store.feed().webhooks.len(), 1);
    assert_eq!(node.run(Command::RemoveWebhook { id: id("shop") }), Ok(Reply::Deleted));
    assert!(node.run(Command::RemoveWebhook { id: id("shop") }).is_err());
    assert_integrity(&node);
}

#[test]
fn a_bots_reply_is_sent_once_despite_retries() {
    let mut node = Node::new();
    upgrade(&mut node);
    node.run(Command::BeginEpoch { id: 7 }).unwrap();
    node.run(group("alice", &["bot"], "g")).unwrap();
    let settings = WebhookSettings { user: Some(user("bot")), ..webhook_settings("http://a") };
    node.run(Command::SetWebhook { id: id("bot"), settings, after: None }).unwrap();
    assert_eq!(node.store.feed().retention_limits, None, "a bot needs no feed");
    let start = node.store.queue_bounds(&user("bot")).unwrap().tail;
    node.run(send("alice", "g-0-1", "1", "hi")).unwrap();
    node.run(send("alice", "g-0-1", "2", "hi")).unwrap();
    node.run(deliver("bot", start, start + 1, &[])).unwrap();
    assert_eq!(node.store.feed().webhooks[0].1.epoch, 7, "the call records its epoch");
    let messages = |node: &Node| node.store.counts().messages;
    assert_eq!(messages(&node), 2);

    let answered = deliver("bot", start + 1, start + 2, &["alice", "carol"]);
    assert_eq!(node.run(answered.clone()), Ok(Reply::Done));
    assert_eq!(node.run(answered), Ok(Reply::Done), "a repetition");
    assert_eq!(messages(&node), 4);
    // The previous caller reports late, with a different reply.
    assert!(node.run(deliver("bot", start + 1, start + 3, &["dave"])).is_err());
    assert_eq!(node.run(deliver("bot", start + 2, start + 2, &["dave"])), Ok(Reply::Done));
    assert_eq!(node.run(deliver("bot", start + 2, start + 3, &["erin"])), Ok(Reply::Done));
    assert_eq!(messages(&node), 5, "replies to an acknowledged call are dropped");

    let mut one_is_wrong = deliver("bot", start + 3, start + 3, &["bot", "alice"]);
    if let Command::Retired(Retired::Deliver { answers, .. }) = &mut one_is_wrong {
        answers[0].target = Target::Conversation(conversation("g-0-9"));
    }
    assert_eq!(
        node.run(one_is_wrong),
        Ok(Reply::Refused(vec![Rejection::NotFound("conversation".to_owned())]))
    );
    assert_eq!(messages(&node), 6, "the valid replies are sent");
    let many = ["alice"; MAX_ANSWERS + 1];
    assert!(matches!(
        node.run(deliver("bot", start + 3, start + 4, &many)),
        Err(Rejection::TooLarge(_))
    ));
    assert_integrity(&node);
    node.reopen();
    assert_integrity(&node);
}
