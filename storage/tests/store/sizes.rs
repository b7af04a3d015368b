//! Maximum-size values survive checkpoints, reopening and snapshots.

use std::collections::BTreeMap;
use std::sync::Arc;

use compact_str::{CompactString, format_compact};
use roost_storage::codec;
use roost_storage::command::{Attempt, Command};
use roost_storage::engine::Engine;
use roost_storage::limits::{MAX_ID_BYTES, MESSAGE_SEGMENT_MESSAGES};
use roost_storage::messages::{
    Extras, HistoryRange, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_MENTIONS,
    Message, PostRequest, Target,
};
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use roost_storage::store::NEWEST_VERSION;
use roost_storage::webhooks::{
    MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS, WebhookSettings,
};

use crate::support::*;

/// The largest message segment that the release ffa86b3 reads: it may get a snapshot during an upgrade.
const RELEASED_SEGMENT_BYTES: usize = 108_914;

fn new_node(engine: Arc<dyn Engine>) -> Node {
    let mut node = Node::with(engine, options());
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    node
}

/// All the `data` that a message may have, in one text.
fn long_data() -> BTreeMap<CompactString, CompactString> {
    [("k".into(), "x".repeat(MAX_DATA_BYTES - 1).into())].into()
}

/// Data spread over many keys, which is longer when encoded.
fn many_data_keys() -> BTreeMap<CompactString, CompactString> {
    let name = |n: usize| [n / 64, n % 64].map(|digit| char::from(b'0' + digit as u8));
    (0..MAX_DATA_BYTES / 2).map(|n| (name(n).into_iter().collect(), "".into())).collect()
}

fn post(to: &str, n: usize, body: usize, data: BTreeMap<CompactString, CompactString>) -> Command {
    let mentions = (0..MAX_MENTIONS).map(|n| user(&format!("{n:MAX_ID_BYTES$}"))).collect();
    Command::Post {
        user: user("alice"),
        client_id: client_id(&format!("{n:MAX_ID_BYTES$}")),
        attempt: Attempt(1),
        asked: None,
        payload: PostRequest::Message {
            target: Target::Conversation(conversation(to)),
            body: vec![b'x'; body].into(),
            content_type: Some("t".repeat(MAX_CONTENT_TYPE_BYTES).into()),
            ttl_ms: None,
            extras: Extras { mentions, data, ..Extras::default() },
        },
    }
}

fn react_fully(node: &mut Node, id: &str, seq: u64) {
    // One member may introduce only half of them.
    let react = |n: usize| Command::React {
        user: user(["alice", "bob"][n % 2]),
        conversation: conversation(id),
        seq,
        reaction: format_compact!("{n:MAX_REACTION_BYTES$}"),
        on: true,
    };
    let applied = node.apply_at(0, (0..MAX_REACTIONS).map(react).collect());
    assert!(applied.outcomes.iter().all(Result::is_ok));
}

fn history(node: &Node, id: &str) -> Vec<Message> {
    let mut all: Vec<Message> = Vec::new();
    loop {
        let range = HistoryRange::After(all.last().map_or(0, |last| last.seq));
        let page = node.store.history(&conversation(id), range, 500, 0).unwrap();
        all.extend(page.messages);
        if !page.more {
            return all;
        }
    }
}

/// The stored segments of messages, with their keys.
fn segments(node: &Node) -> Vec<(Vec<u8>, Vec<u8>)> {
    node.engine.scan(&[0, 0, 1], &[0, 0, 2], usize::MAX).unwrap()
}

fn decode_segment(segment: &[u8]) -> Vec<Message> {
    codec::decode("a segment", segment, usize::MAX).unwrap()
}

#[test]
fn messages_at_their_limits_are_read_back_from_every_tier() {
    on_each_engine(|engine| {
        let mut node = new_node(engine());
        let id = node.group("alice", &["bob"]);
        for n in 1..=600 {
            let body = if n % 97 == 0 { MAX_BODY_BYTES } else { 1 };
            let data = if n % 97 < 7 { many_data_keys() } else { long_data() };
            node.run(post(&id, n, body, data)).unwrap();
            if n % 97 < 7 {
                react_fully(&mut node, &id, n as u64);
            }
        }
        let written = history(&node, &id);
        assert_eq!(written.len(), 600);
        node.store.checkpoint().unwrap();
        node.reopen();
        assert!(history(&node, &id) == written);
        assert!(segments(&node).iter().all(|(_, bytes)| bytes.len() <= RELEASED_SEGMENT_BYTES));

        react_fully(&mut node, &id, 50);
        node.store.checkpoint().unwrap();
        let other = node.clone_by_snapshot(engine());
        assert!(history(&other, &id) == history(&node, &id));
        assert_integrity(&other);
    });
}

#[test]
fn a_segment_has_no_more_messages_than_one_command_expires() {
    let mut node = Node::new();
    let id = node.group("a", &[]);
    for part in 0..5 {
        let sends = (0..1_000).map(|n| send("a", &id, &format!("{part}{n}"), ""));
        node.apply_at(0, sends.collect());
    }
    node.store.checkpoint().unwrap();
    let longest = segments(&node).iter().map(|(_, bytes)| decode_segment(bytes).len()).max();
    assert_eq!(longest, Some(MESSAGE_SEGMENT_MESSAGES));
}

#[test]
fn a_segment_as_long_as_the_last_release_wrote_them_is_read_and_changed() {
    use roost_storage::engine::ChangeRef;

    on_each_engine(|engine| {
        let mut node = new_node(engine());
        let id = node.group("alice", &["bob"]);
        for n in 1..=185 {
            node.run(post(&id, n, 1, long_data())).unwrap();
        }
        node.store.checkpoint().unwrap();
        let written = history(&node, &id);
        let (stored, joined) = (segments(&node), codec::encode(&written));
        assert!((1_000_000..=1024 * 1024).contains(&joined.len()), "{}", joined.len());
        node.engine
            .write_sorted(&mut |sink| {
                sink(ChangeRef::Put(&stored[0].0, &joined))?;
                stored[1..].iter().try_for_each(|(key, _)| sink(ChangeRef::Delete(key)))
            })
            .unwrap();
        node.engine.flush().unwrap();
        node.reopen();
        assert!(history(&node, &id) == written);

        react_fully(&mut node, &id, 1);
        node.run(recall("alice", &id, 2, "r")).unwrap();
        node.run(post(&id, 186, 1, long_data())).unwrap();
        node.store.checkpoint().unwrap();
        let other = node.clone_by_snapshot(engine());
        assert_eq!(history(&other, &id).len(), 185);
        assert_integrity(&other);
    });
}

#[test]
fn a_state_with_all_its_lists_full_is_read_back() {
    let mut node = Node::new();
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    let text = || "x".repeat(256);
    let settings = WebhookSettings {
        user: None,
        url: "x".repeat(MAX_URL_BYTES),
        secrets: vec![text(); MAX_WEBHOOK_SECRETS],
        kinds: vec![text(); MAX_WEBHOOK_KINDS],
        paused: Some(text()),
    };
    for n in 0..MAX_WEBHOOKS {
        let id = format!("{n:MAX_ID_BYTES$}").parse().unwrap();
        node.run(Command::SetWebhook { id, settings: settings.clone(), after: None }).unwrap();
    }
    for part in 0..4 {
        let nodes = (0..1_024).map(|n| Command::RetireNode { node: u64::MAX - part * 1_024 - n });
        node.apply_at(0, nodes.collect());
    }
    node.store.checkpoint().unwrap();
    let digest = node.store.digest();
    node.reopen();
    assert_eq!(node.store.digest(), digest);
}

#[test]
fn data_counts_as_dirty_memory() {
    let mut node = new_node(Node::new().engine);
    let id = node.group("alice", &["bob"]);
    for n in 0..100 {
        node.run(post(&id, n, 1, many_data_keys())).unwrap();
    }
    let min_bytes = 100 * many_data_keys().len() * 2 * size_of::<CompactString>();
    assert!(node.store.tier_stats().dirty_bytes >= min_bytes);
}

#[test]
fn a_command_reports_its_encoded_length() {
    let command = post("g-0-1", 1, MAX_BODY_BYTES, many_data_keys());
    assert_eq!(1 + command.encoded_len(), codec::encode(&command).len());
}
