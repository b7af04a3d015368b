//! Import input: variant formats are accepted, and errors name the line and field.

use std::fs::File;

use serde_json::json;

use super::{HISTORY, assert_contains, import, list, start};
use crate::programs::roost_in;

#[test]
fn other_spellings_and_orders_read_like_the_clean_form() {
    let node = start(&[]);
    import(&node, HISTORY, &[]).unwrap();
    let mut text =
        HISTORY.lines().rev().fold("\u{feff}".to_owned(), |text, line| text + line + " \r\n\r\n");
    for (clean, other) in [
        (r#""7""#, "7"),
        (r#""9""#, "9"),
        ("true", "1"),
        ("a/cat", r"a\\cat"),
        ("1500000060000", r#""2017-07-14T10:41:00+08:00""#),
        (r#""sender""#, r#""silent":0,"expires_at_ms":null,"sender""#),
        (r#"["bob"]"#, r#""[\"bob\"]""#),
        (r#""users":["bob","gone"]"#, r#""user":"gone"},{"reaction":"👍","user":"bob""#),
        ("1500000080000", r#""2017-07-14 02:41:20 UTC""#),
        (
            r#""system":1"#,
            r#""system":"base64:type16:AQ==","data":[],"files":[{"path":null,"name":null}]"#,
        ),
    ] {
        assert_contains(&text, clean);
        text = text.replace(clean, other);
    }
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
    for bytes in [text.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
        assert_contains(&import(&node, bytes, &["--verify"]).unwrap(), "5 members, 5 messages");
    }
    let piped = File::open(node.folder.path().join("in.jsonl")).unwrap();
    let output = roost_in(node.folder.path()).arg("import").stdin(piped).output().unwrap();
    assert_contains(&String::from_utf8_lossy(&output.stdout), "2 conversations were there already");
}

#[test]
fn every_problem_is_reported_and_nothing_is_imported() {
    let (node, outside) = (start(&[]), tempfile::NamedTempFile::new().unwrap());
    std::os::unix::fs::symlink(outside.path(), node.folder.path().join("link")).unwrap();
    let id = std::cell::Cell::new(99);
    let message = |field: &str, value| {
        let mut it = json!({ "conversation": 7, "id": id.replace(id.get() + 1), "sender": "cy", "at_ms": 1_500_000_099_000_u64, "body": "" });
        it[field] = value;
        json!({ "message": it }).to_string()
    };
    let file = |path: &str| message("files", json!([{ "path": path }]));
    let cases = [
        (message("at_ms", json!(1_500_000_099)), "`at_ms` looks like seconds"),
        (message("at_ms", json!("2017-07-14 02:40:00")), "`at_ms` has no time zone"),
        (message("at_ms", json!("2999-01-01T00:00:00Z")), "`at_ms` is in the future"),
        (message("text", json!("hi")), "`text` is an unknown field"),
        (message("sender", json!(null)), "`sender` is missing"),
        (message("silent", json!(2)), "`silent` is not true"),
        (message("body", json!("x".repeat(65_537))), "`body` has 65537 bytes"),
        (message("id", json!(9)), "`id` is a duplicate of line 6"),
        (message("conversation", json!(8)), "`conversation` 8 has no valid line"),
        (message("conversation", json!("dm")), "`sender` is not one of"),
        (file("../cat.png"), "`path` leads outside"),
        (file("link"), "`path` leads outside"),
        (file(&format!("http://{}/cat.png", node.address())), "`path` is a URL"),
        (r#"{"user":{"id":1,"id":2}}"#.into(), "`id` is given twice"),
        (
            r#"{"member":{"conversation":7,"user":"x","read":"y"}}"#.into(),
            "`read` names no message",
        ),
        (r#"{"member":{"conversation":7,"user":"y","role":"owner"}}"#.into(), "second owner"),
        (
            r#"{"conversation":{"id":2,"kind":"direct","users":["ann","bob"]}}"#.into(),
            "`users` is a duplicate of line 13",
        ),
        (
            r#"{"conversation":{"id":3,"kind":"group","retention":"until_delivered"}}"#.into(),
            "`retention` cannot",
        ),
        ("```json".into(), "code fence"),
        ("// users".into(), "no comments"),
        ("{'user': {'id': 1}}".into(), "double quotes"),
        (r#"{"user":{"id":"好","name":NaN}}"#.into(), "no NaN"),
        (r#"{"user":{"id":-Infinity}}"#.into(), "or Infinity"),
        (r#"{"user":{"id":1, }}"#.into(), "trailing comma"),
        (r#"{"user":{"id":1}},"#.into(), "trailing comma"),
        (r#"{"message":{"conv"#.into(), "invalid JSON"),
    ];
    let input = cases.iter().fold(HISTORY.to_owned(), |text, (line, _)| text + line + "\n");
    let output = import(&node, &input, &[]).unwrap_err();
    for (number, (_, cause)) in (HISTORY.lines().count() + 1..).zip(&cases) {
        assert_contains(
            output
                .lines()
                .find(|line| line.starts_with(&format!("line {number}: ")))
                .unwrap_or_default(),
            cause,
        );
    }
    assert_contains(&output, &format!("found {} problems", cases.len()));
    assert_contains(&import(&node, "[\n{}\n]", &[]).unwrap_err(), "line 1: this is a JSON array");
    assert_contains(
        &import(&node, HISTORY.replace("cy joined", "base64:type252:aGk="), &["--check"]).unwrap(),
        "BLOB",
    );
    assert_eq!(list(&node, "bob"), json!([]));
    assert_contains(&import(&node, &input, &["--skip-invalid"]).unwrap(), "messages left out: 8");
    import(&node, &input, &["--skip-invalid", "--verify"]).unwrap();
}

#[test]
fn the_documented_lines_pass_a_check_without_a_cluster() {
    let lines = include_str!("../../../docs/import-format.md").split_inclusive('\n');
    let folder = tempfile::TempDir::new().unwrap();
    std::fs::write(
        folder.path().join("in"),
        String::from_iter(lines.filter(|line| line.starts_with('{'))),
    )
    .unwrap();
    assert_contains(
        &crate::programs::stdout(folder.path(), &["import", "in", "--check"]),
        "2 conversations",
    );
}

#[test]
fn a_member_who_has_read_up_to_a_skipped_message_still_joins() {
    let node = start(&[]);
    let input = r#"{"conversation":{"id":"g","kind":"group"}}
{"member":{"conversation":"g","user":"bob","read":"b"}}
{"message":{"conversation":"g","id":"a","sender":"ann","at_ms":1500000000000,"body":"hi"}}
{"message":{"conversation":"g","id":"b","sender":"ann","at_ms":1500000001000}}"#;
    assert_contains(&import(&node, input, &[]).unwrap_err(), "line 2: `read` names no message");
    assert_contains(&import(&node, input, &["--skip-invalid"]).unwrap(), "1 members, 1 messages");
    assert_eq!(list(&node, "bob")[0]["unread"], 0);
}

#[test]
fn a_request_to_somebody_who_blocks_the_user_passes_verification() {
    let node = start(&[]);
    let asked = r#"{"relation":{"user":"ann","other":"bob","asked":true}}"#;
    let blocked = r#"{"relation":{"user":"bob","other":"ann","blocked":true}}"#;
    assert_contains(&import(&node, asked, &["--verify"]).unwrap_err(), "`asked` differs");
    let both = format!("{asked}\n{blocked}");
    import(&node, &both, &[]).unwrap();
    assert_contains(&import(&node, &both, &["--verify"]).unwrap(), "0 differences");
}
