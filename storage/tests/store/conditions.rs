//! Conditional commands: compare-and-set on metadata, webhooks, the feed and the settings version.

use bytes::Bytes;
use roost_storage::codec::{decode, encode};
use roost_storage::command::{Command, Condition, Rejection, Reply};
use roost_storage::limits::MAX_ENTRY_BYTES;
use roost_storage::store::MetadataKey;
use roost_storage::version;
use roost_storage::webhooks::{FeedLimits, WebhookSettings};

use crate::support::*;

fn node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(version::CONDITIONS)).unwrap();
    node
}

fn keys() -> MetadataKey {
    MetadataKey::Setting("keys".parse().unwrap())
}

fn set(about: MetadataKey, value: Option<&'static str>) -> Command {
    Command::SetMetadata { about, value: value.map(Bytes::from) }
}

fn swap(from: Option<&'static str>, to: Option<&'static str>) -> Command {
    set(keys(), to).only_if(Condition::Metadata { about: keys(), value: from.map(Bytes::from) })
}

#[test]
fn of_two_changes_from_the_same_value_only_the_first_is_applied() {
    let mut node = node();
    let both = vec![swap(None, Some("a")), swap(None, Some("b"))];
    assert_eq!(node.apply_at(0, both).outcomes, [Ok(Reply::Done), Err(Rejection::Changed)]);
    node.reopen();
    assert_eq!(node.store.view(|view| view.metadata(&keys())).unwrap().unwrap(), "a");
    assert_eq!(node.run(swap(Some("b"), None)), Err(Rejection::Changed));
    assert_eq!(node.run(swap(Some("a"), None)), Ok(Reply::Done));
    assert_eq!(node.run(swap(Some(""), Some("c"))), Err(Rejection::Changed));
    assert_integrity(&node);
}

#[test]
fn a_command_checked_against_older_settings_leaves_no_trace() {
    let mut node = node();
    let send = |version| send_to("alice", "bob", "1", "hi").only_if(Condition::Settings(version));
    node.run(set(keys(), Some("a"))).unwrap();
    // Neither the same value again nor another kind of metadata is a change of the settings.
    node.run(set(keys(), Some("a"))).unwrap();
    node.run(set(MetadataKey::User(user("carol")), Some("a"))).unwrap();
    assert_eq!(node.store.settings_version(), Some(1));
    // A setting that returns to an earlier value has a new version all the same.
    node.run(set(keys(), None)).unwrap();
    node.reopen();
    assert_eq!(node.store.settings_version(), Some(2));
    for stale in [0, 1] {
        assert_eq!(node.run(send(stale)), Err(Rejection::Changed));
    }
    assert!(matches!(node.run(send(2)), Ok(Reply::Sent { seq: 1, duplicate: false, .. })));
    assert_integrity(&node);
}

#[test]
fn a_webhook_and_the_feed_change_only_from_what_was_read() {
    let mut node = node();
    let settings = |url: &str| WebhookSettings {
        user: None,
        url: url.to_owned(),
        secrets: Vec::new(),
        kinds: Vec::new(),
        paused: None,
    };
    let id = || "shop".parse().unwrap();
    let swap = |from: Option<&str>, to| {
        let condition = Condition::Webhook { id: id(), settings: from.map(settings).map(Box::new) };
        Command::SetWebhook { id: id(), settings: settings(to), after: None }.only_if(condition)
    };
    let retention_limits = Some(FeedLimits { ms: 60_000, events: 7 });
    let begin = Command::Feed { retention_limits }.only_if(Condition::Feed(None));
    assert_eq!(node.run(begin.clone()), Ok(Reply::Done));
    assert_eq!(node.run(begin), Err(Rejection::Changed));
    assert_eq!(node.run(swap(None, "a")), Ok(Reply::Done));
    assert_eq!(node.run(swap(None, "b")), Err(Rejection::Changed));
    assert_eq!(node.run(swap(Some("a"), "b")), Ok(Reply::Done));
    node.run(Command::RemoveWebhook { id: id() }).unwrap();
    assert_eq!(node.run(swap(Some("b"), "c")), Err(Rejection::Changed));
    assert_eq!(node.store.feed().webhooks, []);
}

#[test]
fn older_versions_have_neither_conditions_nor_a_settings_version() {
    let mut node = Node::new();
    node.run(activate_version(version::RETENTION)).unwrap();
    node.run(set(keys(), Some("a"))).unwrap();
    assert_eq!(node.store.settings_version(), None);
    assert_eq!(node.run(swap(Some("a"), None)), Err(Rejection::NotYet(version::CONDITIONS)));
    node.run(activate_version(version::CONDITIONS)).unwrap();
    assert_eq!(node.store.settings_version(), Some(0));
}

#[test]
fn a_command_has_at_most_two_conditions() {
    let plain = set(keys(), None);
    let once = plain.clone().only_if(Condition::Settings(2));
    assert_eq!(plain.clone().only_if(Condition::Settings(1)).only_if(Condition::Settings(2)), once);
    let (once_bytes, plain_bytes) = (encode(&once), encode(&plain));
    let head = &once_bytes[1..=once_bytes.len() - plain_bytes.len()];
    let nested = |depth| [&plain_bytes[..1], &head.repeat(depth), &plain_bytes[1..]].concat();
    for depth in [3, 100_000] {
        assert!(decode::<Command>("a command", &nested(depth), MAX_ENTRY_BYTES).is_err());
    }
    assert_eq!(decode::<Command>("a command", &nested(1), MAX_ENTRY_BYTES).unwrap(), once);
    let twice = once.only_if_both(Condition::Settings(2), Condition::Settings(2));
    assert_eq!(decode::<Command>("a command", &nested(2), MAX_ENTRY_BYTES).unwrap(), twice);
}
