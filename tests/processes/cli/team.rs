//! An administrator's commands for a team: channels, guests, incoming webhooks, retention and legal holds.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use crate::node::{Node, http};

#[track_caller]
fn assert_says(node: &Node, arguments: &[&str], part: &str) {
    let output = node.lines(arguments).join("\n");
    assert!(output.contains(part), "{part:?} is not in:\n{output}");
}

#[test]
fn a_team_is_run_by_commands_and_its_export_keeps_all_but_secrets() {
    let node = Node::start();
    let id =
        node.lines(&["group", "create", "--as", "ann", "--name", "Lunch", "--listed"]).remove(0);
    node.lines(&["group", "set", &id, "--topic", "Where to eat", "mention_all=admins"]);
    assert_says(&node, &["group", "browse", "--as", "bob", "eat"], "Lunch");
    let typo = node.run(&["user", "suspend", "bob"]);
    assert!(
        String::from_utf8(typo.stderr).unwrap().contains("nobody known was suspended"),
        "browsing makes nobody known"
    );
    node.lines(&["user", "unsuspend", "bob"]);
    node.lines(&["group", "join", &id, "--as", "bob"]);
    node.lines(&["group", "role", &id, "bob", "admin"]);
    node.lines(&["user", "invite", "sam", "--name", "Sam", "--guest", &id, "--until", "30d"]);
    assert_says(&node, &["group", "members", &id], "Sam [guest]");
    assert_says(&node, &["history", "--as", "ann", &id], "system: [added sam]");

    let url = node.lines(&["webhook", "incoming", "create", &id, "--name", "CI"]).remove(0);
    let secret = url.rsplit('/').next().unwrap();
    assert!(
        http(&node, &format!("POST /v1/hooks/{secret}"), "", r#"{"text":"passed"}"#)
            .ends_with("ok")
    );
    assert_says(&node, &["webhook", "incoming", "list"], "Lunch");

    node.lines(&["hold", "place", "--user", "bob", "--note", "case 17"]);
    node.lines(&["send", "--as", "ann", "--to", "cat", "unrelated"]);
    let admin = node.lines(&["token", "--admin"]).remove(0);
    assert!(
        http(&node, &format!("DELETE /v1/conversations/{id}/messages/3"), &admin, "")
            .starts_with("HTTP/1.0 200")
    );
    assert_says(
        &node,
        &["erasure", "status"],
        "legal holds: 1. Deleted messages and earlier versions that they keep, with their files: 1.",
    );
    node.lines(&["group", "archive", &id]);
    assert!(
        node.failure(&["send", "--as", "ann", "--conversation", &id, "late"]).contains("archived")
    );
    let lines = node.lines(&["export", "--user", "bob", "--since", "1h"]);
    let kept = lines
        .iter()
        .find_map(|it| serde_json::from_str::<Value>(it).unwrap().get("preserved").cloned())
        .unwrap();
    assert_eq!([&kept["body"], &kept["loss"]], ["passed", "recalled"]);
    assert!(
        !lines.concat().contains("unrelated")
            && !lines.concat().contains(secret.split('.').next_back().unwrap())
    );
    assert!(
        !node
            .lines(&["export", "--user", "bob", "--until", "2020-01-01"])
            .concat()
            .contains("passed")
    );

    let (other, all) = (Node::start_in(TempDir::new().unwrap()), node.lines(&["export"]));
    fs::write(other.folder.path().join("all.jsonl"), all.join("\n")).unwrap();
    assert_says(&other, &["import", "all.jsonl"], "a legal hold preserved, left out: 1");
    assert_eq!(
        other.lines(&["export"]),
        Vec::from_iter(all.into_iter().filter(|it| !it.starts_with(r#"{"preserved""#)))
    );
    assert_says(&other, &["hold", "list"], "case 17");
    assert_says(&other, &["group", "browse", "--as", "dan", "--archived"], "archived");

    assert!(node.failure(&["hold", "lift", "--user", "bob"]).contains("--yes"));
    node.lines(&["hold", "lift", "--user", "bob", "--yes"]);
    let question = node.failure(&["retention", "set", "1ms"]);
    assert!(question.contains("would delete 5 messages now"), "{question}");
    assert_says(&node, &["retention", "show"], "none is set");
    assert_says(&node, &["retention", "set", "365d", "--yes"], "kept for 365d; members cannot");
}
