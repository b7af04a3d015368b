//! Permissions, labels, a pair's many conversations and a reply's sources survive an export and an import.

use std::fs;

use serde_json::{Value, json};

use super::{ask, assert_contains, column, history, import, list, start};
use crate::node::{Node, http};

/// What a user's list shows of each conversation, with its messages' data.
fn shown(node: &Node, user: &str) -> Vec<String> {
    let describe = |it: &Value| {
        let fields =
            ["kind", "with", "role", "data", "terms", "label", "may"].map(|name| &it[name]);
        json!([fields, column(&history(node, user, it), "data")]).to_string()
    };
    let mut all: Vec<_> = list(node, user).as_array().unwrap().iter().map(describe).collect();
    all.sort();
    all
}

#[test]
fn governed_conversations_move_to_another_cluster() {
    let node = start(&[]);
    let token = node.lines(&["token", "--admin"]).remove(0);
    for key in ["bike", "lamp"] {
        let new = json!({
            "kind": "direct", "key": key, "members": ["ann", "bob"], "data": { "listing": key },
            "terms": { "recall": "backend" }, "label": "buying", "labels": { "bob": "selling" },
        });
        assert_contains(&http(&node, "POST /v1/conversations", &token, &new.to_string()), " 201 ");
    }
    let data = json!({ "roost.sources": "s".repeat(10_000) });
    ask(
        &node,
        "ann",
        &json!({ "send": { "to": "bob", "client_id": "1", "body": "", "data": data } }),
    );
    let id = node.lines(&["group", "create", "--as", "ann", "bob"]).remove(0);
    node.lines(&["group", "set", &id, "--managed", "add=backend", "--slow", "30s"]);
    node.lines(&["group", "set", &id, "--label", "club", "--member", "bob"]);
    let before = ["ann", "bob"].map(|user| shown(&node, user));
    for part in [r#""slow_ms":30000"#, r#""managed":true"#, "club", "selling", "lamp"] {
        assert_contains(&before[1].concat(), part);
    }

    node.lines(&["export", "--out", "all.jsonl"]);
    let export = fs::read(node.folder.path().join("all.jsonl")).unwrap();
    let other = start(&[]);
    for _ in 0..2 {
        import(&other, &export, &[]).unwrap();
        assert_eq!(["ann", "bob"].map(|user| shown(&other, user)), before);
    }
    assert_contains(&import(&other, &export, &["--verify"]).unwrap(), "0 differences");
}
