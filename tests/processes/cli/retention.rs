//! Retention commands: dry runs, duration parsing and client-side safeguards.

use crate::harness::eventually;
use crate::node::Node;

/// A group of alice and bob with three messages.
fn group(node: &Node) -> String {
    let id = node.lines(&["group", "create", "--as", "alice", "bob"]).remove(0);
    for text in ["one", "two", "three"] {
        node.lines(&["send", "--as", "alice", "--conversation", &id, text]);
    }
    eventually("the newest rules hold", || node.run(&["disk", "min-age=none"]).status.success());
    id
}

#[test]
fn a_dry_run_counts_and_changes_nothing() {
    let node = Node::start();
    let id = group(&node);
    let counted = |arguments: &[&str]| node.lines(&[arguments, &["--dry-run"]].concat()).join("\n");
    assert!(counted(&["group", "keep", &id, "1ms"]).contains("delete 3 messages"));
    assert!(counted(&["group", "keep", &id, "until-delivered"]).contains("delete 0 messages"));
    assert!(counted(&["queue", "items=1"]).contains("delete 6 items from 2 queues"));
    assert!(counted(&["queue", "--user", "bob", "items=3"]).contains("delete 1 items from 1"));
    assert!(counted(&["queue", "--user", "bob", "default"]).contains("delete 0 items"));
    assert!(counted(&["disk", "when-full=evict", "min-age=1h"]).contains("delete 0 messages"));
    assert!(node.failure(&["queue", "items=0", "--dry-run"]).contains("at least 1"));
    assert!(node.failure(&["group", "keep", "g-9-9", "1d", "--dry-run"]).contains("not found"));

    assert_eq!(node.lines(&["queue", "--user", "bob"]), ["items=none", "time=none"]);
    assert_eq!(node.lines(&["disk"]), ["when-full=refuse"]);
    assert_eq!(node.lines(&["history", "--as", "bob", &id]).len(), 3);
}

#[test]
fn disk_settings_are_independent_and_an_ambiguous_duration_is_rejected() {
    let node = Node::start();
    let id = group(&node);
    let both = ["when-full=let-go", "min-age=7d"];
    assert_eq!(node.lines(&["disk", "when-full=evict", "min-age=7d"]), both);
    assert_eq!(node.lines(&["disk", "when-full=refuse"]), ["when-full=refuse", "min-age=7d"]);
    assert_eq!(node.lines(&["disk", "min-age=none"]), ["when-full=refuse"]);
    assert!(node.failure(&["disk", "min-age=11years"]).contains("at most"));
    let ambiguous: [&[&str]; 10] = [
        &["queue", "time=1M"],
        &["group", "keep", &id, "1M"],
        &["disk", "min-age=1M"],
        &["backup", "schedule", "every=1M"],
        &["token", "alice", "--ttl", "1M"],
        &["node", "invite", "--lasts", "1M"],
        &["node", "replace", "1", "--lasts", "1M"],
        &["wait", "--timeout", "1M"],
        &["prove", "--time", "1M"],
        &["group", "create", "--as", "alice", "bob", "--ttl", "1M"],
    ];
    for arguments in ambiguous {
        let output = node.run(arguments);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && text.contains("1min") && text.contains("1month"),
            "{text}"
        );
    }
}

#[test]
fn commands_that_never_acknowledge_hold_no_message_back() {
    let node = Node::start();
    let id = group(&node);
    node.lines(&["group", "keep", &id, "until-delivered"]);
    for who in ["alice", "bob"] {
        node.lines(&["tail", "--as", who, "--once", "--last", "1"]);
        node.lines(&["tail", "--as", who, "--once", "--device", "phone"]);
    }
    eventually("they are released", || node.lines(&["history", "--as", "bob", &id]).is_empty());
}
