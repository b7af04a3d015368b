//! Tests importing a Slack export with threads and direct messages, built from Slack's
//! documentation.

use std::fs::File;

use serde_json::{Value, json};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::{assert_contains, column, history, list, start};
use crate::node::Node;

fn export() -> Value {
    let (root, created) = ("1600000000.000100", 1_599_000_000);
    let output =
        |user: &str, ts: &str| json!([{ "type": "message", "user": user, "ts": ts, "text": "hi" }]);
    let broadcast = json!({ "subtype": "thread_broadcast", "user": "U2", "ts": "1600000000.000200", "thread_ts": root, "text": "yes" });
    json!({
        "users.json": [{ "id": "U1", "name": "ann" }, { "id": "U2", "name": "bob", "profile": { "display_name": "Bob" } }],
        "channels.json": [{ "id": "C1", "name": "午饭", "created": created, "creator": "U1", "members": ["U1", "U2"] },
            { "id": "C2", "name": "old", "creator": "U4", "is_archived": true, "members": [] }],
        "groups.json": [{ "id": "G1", "name": "secr\u{e8}te", "created": created, "members": ["U1"] }],
        "mpims.json": [{ "id": "G2", "name": "mpdm-ann--bob--cy-1", "created": created, "members": ["U1", "U2", "U3"] }],
        "dms.json": [{ "id": "D1", "created": created, "members": ["U1", "U2"] }],
        "integration_logs.json": [{ "change_type": "added" }],
        "午饭/2020-09-13.json": [
            broadcast,
            { "user": "U1", "ts": root, "thread_ts": root, "text": "<@U2> fish &amp; chips?",
              "edited": { "user": "U1", "ts": "1600000005.000000" }, "reactions": [{ "name": "+1", "users": ["U2"], "count": 1 }] },
            { "subtype": "message_deleted", "ts": "1600000001.000000", "text": "oops" },
        ],
        "午饭/2020-09-14.json": [
            broadcast,
            { "user": "U1", "ts": "1600090000.000000", "thread_ts": root, "text": "",
              "files": [{ "name": "menu.pdf", "url_private": "https://files.example/menu.pdf?t=xoxe-1" }] },
            { "subtype": "bot_message", "bot_id": "B1", "username": "CI", "ts": "1600090001.000000", "attachments": [{ "fallback": "passed" }] },
            { "subtype": "channel_leave", "user": "U3", "ts": "1600090002.000000", "text": "<@U3> has left" },
        ],
        // As macOS zips it.
        "secre\u{300}te/2020-09-13.json": output("U1", "1600000001.000000"),
        "__MACOSX/secre\u{300}te/._2020-09-13.json": "attributes",
        "mpdm-ann--bob--cy-1/2020-09-13.json": output("U3", "1600000002.000000"),
        "old/2020-09-13.json": output("U2", "1600000000.1"),
        "D1/2020-09-13.json": output("U2", "1600000003.000000"),
    })
}

/// Writes an export's files to `slack.zip`.
pub(super) fn save(node: &Node, files: &Value) {
    let mut zip = ZipWriter::new(File::create(node.folder.path().join("slack.zip")).unwrap());
    for (name, content) in files.as_object().unwrap() {
        zip.start_file(format!("Team export/{name}"), SimpleFileOptions::default()).unwrap();
        serde_json::to_writer(&mut zip, content).unwrap();
    }
    zip.finish().unwrap();
}

#[test]
fn every_entry_is_imported_or_accounted_for() {
    let node = start(&[]);
    save(&node, &export());
    assert_contains(&node.failure(&["import", "slack.zip"]), "roost import slack");
    assert_contains(&node.failure(&["import", "slack", "a"]), "is a directory");
    let output = node.lines(&["import", "slack", "slack.zip"]).join("\n");
    for part in
        ["entries: 11", "are messages: 8", "system messages: 1", "deletion: 1", "repetitions: 1"]
    {
        assert_contains(&output, part);
    }
    let printed = node.lines(&["import", "slack", "slack.zip", "--print"]).join("\n");
    super::import(&node, printed, &["--verify"]).unwrap();

    let listed = list(&node, "U1");
    assert_eq!(column(&listed, "name"), json!(["午饭", null, null, "secr\u{e8}te"]));
    assert_eq!(column(&listed, "with"), json!([null, "U2", null, null]));
    assert_eq!(column(&listed, "unread"), json!([0, 0, 0, 0]));
    let messages = history(&node, "U2", &listed[0]);
    let bodies = [
        "@Bob fish & chips?",
        "yes",
        "menu.pdf (https://files.example/menu.pdf)",
        "passed",
        "@U3 has left",
    ];
    assert_eq!(column(&messages, "body"), json!(bodies));
    assert_eq!(column(&messages, "thread"), json!([null, 1, 1, null, null]));
    assert_eq!(messages[0]["edited_at_ms"], 1_600_000_005_000_u64);
    assert_contains(&messages[0]["reactions"].to_string(), "👍");

    // An archived channel lists no members, and its creator reads it.
    let archived = list(&node, "U4");
    assert_eq!(column(&archived, "name"), json!(["old"]));
    assert_eq!(column(&history(&node, "U4", &archived[0]), "body"), json!(["hi"]));
}
