//! Which conversations show a member's presence, and which show a former member's name.

use roost_storage::command::Actor;
use roost_storage::version;

use crate::support::*;

fn node_at(version: u32) -> Node {
    let mut node = Node::new();
    node.run(activate_version(version)).unwrap();
    node
}

fn sees(node: &Node, watcher: &str, watched: &str) -> bool {
    node.store.view(|view| view.shares_by_consent(&user(watcher), &user(watched))).unwrap()
}

#[test]
fn a_conversation_counts_once_its_member_has_written_or_a_backend_has_added_it() {
    let mut node = node_at(version::SAFE_DEFAULTS);
    node.run(send_to("eve", "ann", "1", "hi")).unwrap();
    let group = node.group("eve", &["ann", "bob"]);
    node.run(add(by("eve"), &group, &["cat"])).unwrap();
    node.reopen();
    assert!(
        ["ann", "bob", "cat"].iter().all(|it| !sees(&node, "eve", it) && sees(&node, it, "eve"))
    );

    node.run(send_to("ann", "eve", "2", "who are you?")).unwrap();
    node.run(send("bob", &group, "3", "hello")).unwrap();
    node.run(add(Actor::Admin, &group, &["cat", "dan"])).unwrap();
    assert!(["ann", "bob", "cat", "dan"].iter().all(|it| sees(&node, "eve", it)));

    node.run(leave("bob", &group)).unwrap();
    node.run(add(by("eve"), &group, &["bob"])).unwrap();
    assert!(!sees(&node, "eve", "bob"), "adding somebody back is no consent");
    assert_integrity(&node);
}

#[test]
fn an_older_direct_conversation_counts_for_those_who_have_written() {
    let mut node = node_at(version::SAFE_DEFAULTS - 1);
    node.run(send_to("eve", "ann", "1", "hi")).unwrap();
    node.run(activate_version(version::SAFE_DEFAULTS)).unwrap();
    assert!(!sees(&node, "eve", "ann") && sees(&node, "ann", "eve"));

    // The sender was cached before the upgrade, and its message must be recorded all the same.
    node.run(send_to("eve", "ann", "2", "hi again")).unwrap();
    for n in 0..40 {
        node.run(send_to("ann", "eve", &n.to_string(), "later")).unwrap();
    }
    assert!(sees(&node, "eve", "ann") && sees(&node, "ann", "eve"));
    assert_integrity(&node);
}

#[test]
fn a_former_member_is_seen_only_where_it_may_have_written() {
    let mut node = node_at(version::SAFE_DEFAULTS);
    for other in ["a", "b", "c"] {
        node.run(group("ann", &[], other)).unwrap();
        let id = node.group(other, &["doc"]);
        node.run(send("doc", &id, other, "elsewhere")).unwrap();
        node.run(leave("doc", &id)).unwrap();
    }
    let id = node.group("ann", &["doc", "silent"]);
    node.run(send("doc", &id, "1", "one a day")).unwrap();
    node.run(remove(by("ann"), &id, &["doc", "silent"])).unwrap();
    for n in 0..40 {
        let seen = |reader, author| {
            node.store.view(|view| view.sees_former_member(&user(reader), &user(author))).unwrap()
        };
        assert!(seen("ann", "doc") && !seen("ann", "silent") && !seen("eve", "doc"), "{n}");
        node.run(send("ann", &id, &n.to_string(), "later")).unwrap();
    }
}
