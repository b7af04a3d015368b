//! `roost import` and `roost export`. What needs Python or other databases is in `tests/importing`.

mod failover;
mod governance;
mod input;
mod slack;
mod slack_team;
mod webhooks;

use std::fs;
use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::node::{Node, http};

const HISTORY: &str = include_str!("history.jsonl");

/// Starts a node, and creates the attachment that `HISTORY` references.
fn start(settings: &[&str]) -> Node {
    let node = Node::start_with(TempDir::new().unwrap(), settings);
    fs::create_dir(node.folder.path().join("a")).unwrap();
    fs::write(node.folder.path().join("a/cat.png"), "meow").unwrap();
    node
}

/// Runs `roost import`. Returns its output, as `Err` if it failed.
fn import(node: &Node, input: impl AsRef<[u8]>, flags: &[&str]) -> Result<String, String> {
    fs::write(node.folder.path().join("in.jsonl"), input).unwrap();
    let output = node.run(&[&["import", "in.jsonl"], flags].concat());
    let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    if output.status.success() { Ok(text) } else { Err(text) }
}

#[track_caller]
fn assert_contains(output: &str, part: &str) {
    assert!(output.contains(part), "{part:?} is not in:\n{output}");
}

/// Sends a request on behalf of `user`.
fn ask(node: &Node, user: &str, request: &Value) -> Value {
    let token = node.lines(&["token", "--admin"]).remove(0);
    let route = format!("POST /v1/users/{user}/requests");
    let response = http(node, &route, &token, &request.to_string());
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn list(node: &Node, user: &str) -> Value {
    ask(node, user, &json!({ "conversations": { "order": "activity" } }))["conversations"].take()
}

fn history(node: &Node, user: &str, conversation: &Value) -> Value {
    ask(node, user, &json!({ "history": { "conversation": conversation["id"] } }))["messages"]
        .take()
}

fn column(rows: &Value, field: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[field].clone()).collect()
}

#[test]
fn history_keeps_its_times_and_positions_and_a_repeat_changes_nothing() {
    let node = start(&[]);
    assert_contains(
        &import(&node, HISTORY, &["--check"]).unwrap(),
        "to import: 5 messages in 2 conversations",
    );
    assert_eq!(node.lines(&["user", "list", "--json"]), [""; 0]);
    import(&node, HISTORY, &["--map", "map"]).unwrap();
    assert_contains(&fs::read_to_string(node.folder.path().join("map")).unwrap(), r#""seq":4"#);
    let node = Node::start_in(node.stop());
    assert_contains(&import(&node, HISTORY, &["--verify"]).unwrap(), "0 differences");

    let listed = list(&node, "bob");
    assert_eq!(
        [column(&listed, "kind"), column(&listed, "unread")],
        [json!(["group", "direct"]), json!([1, 1])]
    );
    assert_eq!(
        [&listed[0]["mentions"], &listed[0]["role"], &listed[0]["pins"]],
        [&json!(1), &json!("owner"), &json!([1])]
    );
    let messages = history(&node, "bob", &listed[0]);
    assert_eq!(column(&messages, "client_id"), json!(["9", "10", "11", "12"]));
    assert_eq!(messages[0]["at_ms"], 1_500_000_060_000_u64);
    assert_eq!(
        [
            &messages[0]["reply_count"],
            &messages[0]["reactions"][0]["count"],
            &messages[2]["reply_to"]
        ],
        [1, 2, 2]
    );
    assert_eq!(column(&history(&node, "ann", &listed[0]), "seq"), json!([2, 3, 4]));
    assert_eq!(column(&history(&node, "cy", &listed[0]), "seq"), json!([4]));

    ask(&node, "ann", &json!({ "set_relation": { "user": "eve", "blocked": false } }));
    ask(&node, "ann", &json!({ "set_profile": {} }));
    ask(&node, "cy", &json!({ "leave": { "conversation": listed[0]["id"] } }));
    ask(
        &node,
        "bob",
        &json!({ "recall": { "conversation": listed[0]["id"], "seq": 2, "client_id": "r" } }),
    );
    let before = node.lines(&["export"]);
    assert_contains(&import(&node, HISTORY, &[]).unwrap(), "2 conversations were there already");
    assert_eq!(node.lines(&["export"]), before);
    fs::write(node.folder.path().join("a/cat.png"), "woof").unwrap();
    let output = import(&node, HISTORY.replace("noodles", "rice"), &["--verify"]).unwrap_err();
    for part in [
        "1: `name`",
        "2: `blocked`",
        "6: `body`",
        "7: this message is",
        "8: `files`",
        "12: this member is",
    ] {
        assert_contains(&output, part);
    }
}

#[test]
fn a_held_import_is_invisible_and_is_continued_reloaded_or_cancelled() {
    let node = start(&[]);
    let earlier: String =
        HISTORY.split_inclusive('\n').filter(|line| !line.contains("cy joined")).collect();
    import(&node, &earlier, &["--hold"]).unwrap();
    import(&node, &earlier, &["--hold", "--verify"]).unwrap();
    assert_eq!((list(&node, "bob"), node.lines(&["export"])), (json!([]), vec![]));
    assert_contains(&node.failure(&["send", "--as", "ann", "--to", "bob", "hi"]), "being imported");
    assert_contains(
        &node.failure(&["group", "create", "--as", "ann", "--key", "7"]),
        "being imported",
    );
    assert_contains(&import(&node, HISTORY, &["--hold"]).unwrap(), "held 1 messages");
    node.lines(&["import", "cancel", "7"]);
    assert_eq!(node.lines(&["import", "status", "--json"]).len(), 1);

    let edited = HISTORY.replace("x/y", "x/z");
    assert_contains(&import(&node, &edited, &[]).unwrap_err(), "use --reload");
    assert_eq!(list(&node, "bob"), json!([]));
    import(&node, &edited, &["--reload"]).unwrap();
    import(&node, &edited, &["--verify"]).unwrap();
    assert_eq!(column(&list(&node, "bob"), "unread"), json!([1, 1]));
    node.lines(&["send", "--as", "ann", "--to", "bob", "hi"]);
    assert_contains(&node.failure(&["import", "cancel", "8"]), "no import holds");
    assert_contains(&import(&node, HISTORY, &["--reload"]).unwrap_err(), "is in use");
}

#[test]
fn a_user_who_is_deleted_during_the_hold_does_not_come_back() {
    let node = start(&[]);
    import(&node, HISTORY, &["--hold"]).unwrap();
    node.lines(&["user", "delete", "gone", "--messages", "remove"]);
    assert_contains(
        &import(&node, HISTORY, &[]).unwrap_err(),
        "line 7: `sender` names the deleted user gone",
    );
    import(&node, HISTORY, &["--skip-invalid", "--reload"]).unwrap();
    let mut lines = node.lines(&["export"]);
    let is_deletion = |line: &mut String| line.contains("deleted_at_ms") && line.contains("gone");
    assert_eq!(lines.extract_if(.., is_deletion).count(), 1);
    let exported = lines.concat();
    assert!(exported.contains("noodles") && !exported.contains("gone"), "{exported}");
}

#[test]
fn an_export_is_the_same_after_an_import_and_merges_with_another_cluster() {
    let (first, second) = (start(&[]), start(&[]));
    import(&first, HISTORY, &[]).unwrap();
    let id = first.lines(&["group", "create", "--as", "ann", "bob"]).remove(0);
    for user in ["ann", "bob"] {
        ask(
            &first,
            user,
            &json!({ "send": { "conversation": id, "client_id": "same", "body": user } }),
        );
    }
    first.lines(&["send", "--as", "gone", "--to", "bob", "bye"]);
    first.lines(&["user", "delete", "gone", "--messages", "remove"]);
    let path = second.folder.path().join("all.jsonl.gz");
    first.lines(&["export", "--out", path.to_str().unwrap()]);
    second.lines(&["import", "all.jsonl.gz"]);
    second.lines(&["import", "all.jsonl.gz", "--verify"]);
    assert_eq!(second.lines(&["export"]), first.lines(&["export"]));

    let chosen = first.lines(&["export", &id, "7"]).join("\n");
    assert_contains(&import(&first, &chosen, &[]).unwrap_err(), "exists already");
    assert_contains(&import(&first, &chosen, &["--prefix", "b-"]).unwrap(), "in 2 conversations");
}

#[test]
fn an_imported_conversation_is_listed_between_live_ones() {
    let node = start(&[]);
    let send = |to: &str| {
        ask(&node, "ann", &json!({ "send": { "to": to, "client_id": to, "body": "hi" } }))["at_ms"]
            .take()
    };
    let at_ms = ["a", "b", "c"].map(send)[1].as_u64().unwrap() + 1;
    let line = json!({ "conversation": { "id": 1, "kind": "direct", "users": ["ann", "old"], "created_at_ms": at_ms } });
    import(&node, line.to_string(), &[]).unwrap();
    assert_eq!(column(&list(&node, "ann"), "with"), json!(["c", "old", "b", "a"]));
}

#[test]
fn a_channel_with_a_stream_gets_its_members_in_steps() {
    let node = start(&[]);
    let mut lines = vec![json!({ "conversation": { "id": 1, "kind": "channel" } })];
    lines.extend((0..5_100).map(|n| json!({ "member": { "conversation": 1, "user": n, "role": (n == 999).then_some("owner") } })));
    import(&node, String::from_iter(lines.iter().map(|line| format!("{line}\n"))), &[]).unwrap();
    node.lines(&[
        "send",
        "--as",
        "999",
        "--conversation",
        list(&node, "0")[0]["id"].as_str().unwrap(),
        "hi",
    ]);
    for user in ["0", "998"] {
        assert_eq!(list(&node, user)[0]["last"]["body"], "hi");
    }
    assert_eq!(node.lines(&["export", "1"]).len(), 5_102);
}

#[test]
fn quotas_disk_space_and_retention_are_checked_beforehand() {
    let node = start(&["--file-quota", "1MiB", "--max-file-size", "1GiB", "--max-disk", "1GiB"]);
    let cat = fs::File::create(node.folder.path().join("a/cat.png")).unwrap();
    cat.set_len(1 << 29).unwrap();
    let output = import(&node, HISTORY, &["--skip-invalid"]).unwrap_err();
    assert_contains(&output, "raise the setting file_quota");
    crate::harness::eventually("the node has measured its disk", || {
        import(&node, HISTORY, &["--check"]).unwrap_err().contains("lacks the disk space")
    });
    cat.set_len(0).unwrap();
    let now_ms = (UNIX_EPOCH.elapsed().unwrap().as_millis() - 60_000).to_string();
    let brief = HISTORY
        .replace(r#""name":"Lunch""#, r#""retention":{"ttl_ms":3600000}"#)
        .replace("1500000090000", &now_ms);
    assert_contains(
        &import(&node, &brief, &["--skip-invalid"]).unwrap_err(),
        "would delete 3 messages",
    );
    import(&node, &brief, &["--allow-expired"]).unwrap();
    import(&node, &brief, &["--verify"]).unwrap();
    assert_eq!(column(&history(&node, "bob", &list(&node, "bob")[0]), "seq"), json!([4]));
}

#[test]
fn users_whom_no_url_can_name_are_verified_and_exported() {
    let node = start(&[]);
    let others = (0..500).map(|n| n.to_string()).chain(["..".to_owned()]);
    let lines = others.map(|other| {
        json!({ "relation": { "user": ".", "other": other, "contact": true } }).to_string()
    });
    let input = Vec::from_iter(lines).join("\n");
    import(&node, &input, &[]).unwrap();
    import(&node, &input, &["--verify"]).unwrap();
    assert_eq!(node.lines(&["export"]).len(), 2 * 501);
}

#[test]
fn a_partial_dump_does_not_replace_what_is_held() {
    let node = start(&[]);
    import(&node, HISTORY, &["--hold"]).unwrap();
    let first = |lines| String::from_iter(HISTORY.split_inclusive('\n').take(lines));
    assert_contains(&import(&node, first(6), &["--reload"]).unwrap_err(), "--allow-loss");
    import(&node, HISTORY, &["--hold", "--verify"]).unwrap();
    let output = import(&node, first(7), &["--reload"]).unwrap_err();
    assert_contains(&output, "to reload: 7, with 2 messages in place of 4");
    assert_contains(&output, "still unfinished");
}
