//! Tests metadata records (`Command::SetMetadata`), and retries of requests that the message filter rewrote.

use bytes::Bytes;
use roost_storage::command::{Attempt, Command, Effect, Rejection, Reply};
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::messages::{Extras, HistoryRange, PostRequest};
use roost_storage::settings::MAX_SETTINGS;
use roost_storage::store::MetadataKey;
use roost_storage::version;

use crate::support::*;

fn setting(name: &str) -> MetadataKey {
    MetadataKey::Setting(name.parse().unwrap())
}

fn set_metadata(key: &MetadataKey, value: &str) -> Command {
    let value = (!value.is_empty()).then(|| Bytes::copy_from_slice(value.as_bytes()));
    Command::SetMetadata { about: key.clone(), value }
}

fn read(node: &Node, key: &MetadataKey) -> Option<Bytes> {
    node.store.view(|view| view.metadata(key)).unwrap()
}

#[test]
fn a_metadata_record_is_deleted_with_its_subject() {
    let mut node = Node::new();
    assert!(
        node.run(set_metadata(&setting("filter"), "on")).is_err(),
        "the rules don't know any yet"
    );
    node.run(activate_version(version::METADATA)).unwrap();
    node.run(register("bob", "phone")).unwrap();
    let phone = MetadataKey::Device(user("bob"), device("phone"));
    for key in [&setting("filter"), &phone] {
        assert_eq!(node.run(set_metadata(key, "on")), Ok(Reply::Done));
    }
    let effects = node.apply_at(0, vec![set_metadata(&setting("filter"), "off")]).effects;
    assert_eq!(effects, [Effect::Noted { about: setting("filter") }]);
    node.reopen();
    assert_eq!(read(&node, &setting("filter")).unwrap(), "off");
    assert_eq!(read(&node, &phone).unwrap(), "on");

    assert!(node.run(set_metadata(&MetadataKey::Device(user("bob"), device("tv")), "on")).is_err());
    node.run(Command::RemoveDevice { user: user("bob"), device: device("phone") }).unwrap();
    assert_eq!(read(&node, &phone), None);
    node.run(set_metadata(&setting("filter"), "")).unwrap();
    node.reopen();
    assert_eq!(read(&node, &setting("filter")), None);
    assert_integrity(&node);
}

#[test]
fn notes_are_bounded() {
    let mut node = Node::new();
    node.run(activate_version(version::METADATA)).unwrap();
    let long = "x".repeat(MAX_METADATA_BYTES + 1);
    assert!(matches!(node.run(set_metadata(&setting("a"), &long)), Err(Rejection::TooLarge(_))));
    for n in 0..MAX_SETTINGS {
        node.run(set_metadata(&setting(&format!("s{n}")), "on")).unwrap();
    }
    assert!(matches!(node.run(set_metadata(&setting("a"), "on")), Err(Rejection::TooLarge(_))));
    node.run(set_metadata(&setting("s0"), "off")).unwrap();
    assert_integrity(&node);
}

#[test]
fn a_retry_is_recognized_across_the_change_of_fingerprints() {
    let mut node = Node::new();
    node.run(activate_version(version::BLAKE3_FINGERPRINTS - 1)).unwrap();
    let before = node.run(send_to("alice", "bob", "1", "hi")).unwrap();
    node.run(activate_version(version::BLAKE3_FINGERPRINTS)).unwrap();
    let after = node.run(send_to("alice", "bob", "2", "hi")).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    for (client_id, first) in [("1", before), ("2", after)] {
        assert_eq!(node.run(send_to("alice", "bob", client_id, "hi")), Ok(first));
        assert_eq!(
            node.run(send_to("alice", "bob", client_id, "ho")),
            Err(Rejection::ClientIdReused)
        );
    }
    assert_integrity(&node);
}

#[test]
fn what_was_changed_on_its_way_is_repeated_by_what_was_asked_for() {
    for version in [version::METADATA, version::NEWEST] {
        retry_a_rewritten_send(version);
    }
}

fn retry_a_rewritten_send(version: u32) {
    let mut node = Node::new();
    node.run(activate_version(version)).unwrap();
    let asked = send_to("alice", "bob", "1", "damn");
    let amended = |attempt: u64, body: &'static str| {
        let Command::Send { sender, target, client_id, .. } = asked.clone() else { panic!() };
        Command::Post {
            user: sender,
            client_id,
            attempt: Attempt(attempt),
            asked: asked.fingerprint(),
            payload: PostRequest::Message {
                target,
                body: Bytes::from_static(body.as_bytes()),
                content_type: None,
                ttl_ms: None,
                extras: Extras::default(),
            },
        }
    };
    let Ok(Reply::Sent { seq: 1, duplicate: false, conversation, .. }) =
        node.run(amended(1, "****"))
    else {
        panic!("it is sent")
    };
    // A retry is recognized with or without a rewrite.
    for again in [amended(2, "d***"), send_as("alice", asked_target(&asked), "1", 3, "damn")] {
        let found = node.run(again);
        assert!(matches!(found, Ok(Reply::Sent { seq: 1, duplicate: true, .. })), "{found:?}");
    }
    assert_eq!(node.run(send_to("alice", "bob", "1", "****")), Err(Rejection::ClientIdReused));
    let history = node.store.history(&conversation, HistoryRange::Newest, 9, node.store.now_ms());
    assert_eq!(history.unwrap().messages[0].body, "****");

    let edit = edit("alice", conversation.as_str(), 1, "e", "damn");
    let changed = Command::Post {
        user: user("alice"),
        client_id: client_id("e"),
        attempt: Attempt(1),
        asked: edit.fingerprint(),
        payload: PostRequest::Edit { conversation, seq: 1, body: Bytes::from_static(b"....") },
    };
    let done = node.run(changed).unwrap();
    assert_eq!(node.run(edit).unwrap(), done);
    assert_integrity(&node);
}

fn asked_target(asked: &Command) -> roost_storage::messages::Target {
    let Command::Send { target, .. } = asked else { panic!("a send") };
    target.clone()
}
