//! A Slack import brings people with their rights, channels with their settings, and files.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::mpsc;

use serde_json::{Value, json};

use super::slack::save;
use super::{ask, assert_contains, column, history, list, start};
use crate::node::Node;

fn export() -> Value {
    let person = |id: &str, name: &str, email: &str| json!({ "id": id, "name": name, "real_name": name.to_uppercase(), "profile": { "email": email } });
    let mut users = [
        person("U1", "ann", "Ann@example.org"),
        person("U2", "bob", "ann@example.org"),
        person("U3", "cy", "cy@example.org"),
        person("U4", "di", "di@example.org"),
    ];
    (users[2]["deleted"], users[3]["is_restricted"]) = (true.into(), true.into());
    let file = |id: &str, name: &str| json!({ "id": id, "name": name, "mimetype": "text/plain", "url_private": format!("https://files.slack.com/{name}?t=xoxe-1") });
    let mut elsewhere = file("F3", "c.txt");
    elsewhere["url_private"] = "https://files.example/c.txt".into();
    json!({
        "users.json": users,
        "channels.json": [{ "id": "C1", "name": "general", "topic": { "value": "" }, "purpose": { "value": "All of us" }, "creator": "U1", "members": ["U1", "U3", "U4"] }, { "id": "C2", "name": "old", "is_archived": true }],
        "groups.json": [{ "id": "G1", "name": "board", "creator": "U1", "members": ["U1"] }],
        "general/2020-09-13.json": [
            { "user": "U3", "ts": "1600000000.1", "text": "*bye* <@U1> <!channel>" },
            { "user": "U1", "ts": "1600000001.1", "text": "notes", "files": [file("F1", "a.txt"), file("F2", "b.txt"), elsewhere] },
        ],
        "old/2020-09-13.json": [{ "user": "U1", "ts": "1600000000.1", "text": "once" }],
    })
}

/// Stands in for Slack's file server, and reports each request. It cuts `a.txt` short, and has `b.txt` only for a token.
fn serve_files() -> (String, mpsc::Receiver<String>) {
    let (listener, (report, requests)) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|it| !it.is_empty())).join("\n");
            let (status, headers, body) = match head.contains("/a.txt") {
                true if head.contains("bytes=3-") => {
                    (206, "content-range: bytes 3-5/6\r\ncontent-length: 3", "def")
                }
                true => (200, "content-length: 6", "abc"),
                false if head.contains("Bearer xoxp-2") => (200, "content-length: 2", "hi"),
                false => (200, "content-type: text/html\r\ncontent-length: 7", "Sign in"),
            };
            report.send(head).ok();
            write!(stream, "HTTP/1.1 {status} -\r\nconnection: close\r\n{headers}\r\n\r\n{body}")
                .ok();
        }
    });
    (url, requests)
}

/// All that a failing command prints.
fn refused(node: &Node, arguments: &[&str]) -> String {
    let output = node.run(arguments);
    assert!(!output.status.success());
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn people_channels_and_files_arrive_without_wider_access() {
    let (node, (server, requests)) = (start(&[]), serve_files());
    save(&node, &export());
    let folder = node.folder.path();
    let by_email = ["import", "slack", "slack.zip", "--ids", "email", "--skip-invalid"];
    assert_contains(
        &refused(&node, &by_email),
        "ANN (U1), BOB (U2) would all have the ID ann@example.org",
    );
    assert_contains(
        &node.lines(&[&by_email[..], &["--id", "U2=bob", "--print"]].concat()).concat(),
        r#""sender":"ann@example.org""#,
    );

    let import = [
        "import",
        "slack",
        "slack.zip",
        "--ids",
        "handle",
        "--people",
        "people.csv",
        "--fetch-files",
        "fetched",
        "--fetch-from",
        &server,
    ];
    let refusal = refused(&node, &import);
    assert!(
        refusal.contains("b.txt (F2): Slack wants a sign-in") && !refusal.contains("xoxe"),
        "{refusal}"
    );
    assert_eq!(
        (fs::read(folder.join("fetched/F1")).unwrap(), requests.try_iter().count()),
        (b"abcdef".to_vec(), 3)
    );
    assert_eq!(list(&node, "ann"), json!([]));
    fs::write(folder.join("token"), "\u{feff}xoxp-2\r\n").unwrap();
    let summary = node.lines(&[&import[..], &["--slack-token-file", "token"]].concat()).join("\n");
    for part in ["suspended here: 1", "guests here: 1", "files fetched: 1", "does not have them: 1"]
    {
        assert_contains(&summary, part);
    }
    node.lines(&[&import[..], &["--verify"]].concat());
    assert_eq!(requests.try_iter().count(), 1, "what is there is not fetched again");

    let browse = |user: &str| {
        ask(&node, user, &json!({ "browse": { "archived": true } }))["conversations"].take()
    };
    let open = browse("bob");
    assert_eq!([column(&open, "name"), browse("di")], [json!(["general", "old"]), json!([])]);
    assert_eq!(open[1]["terms"]["archived"], true);
    assert_eq!([&open[0]["terms"]["change"], &open[0]["data"]["topic"]], ["admins", "All of us"]);
    assert_eq!(column(&history(&node, "bob", &open[1]), "body"), json!(["once"]));
    let messages = history(&node, "bob", &open[0]);
    assert_eq!(
        column(&messages, "body"),
        json!(["**bye** @ANN @channel", "notes\nc.txt (https://files.example/c.txt)"])
    );
    assert_eq!(
        (&messages[0]["mentions"], &messages[0]["mention_all"]),
        (&json!(["ann"]), &json!(true))
    );
    assert_eq!(column(&messages[1]["files"], "size"), json!([6, 2]));
    let states = node
        .lines(&["user", "list"])
        .iter()
        .filter_map(|it| Some(it.split_whitespace().nth(1)?.to_owned()))
        .collect::<Vec<_>>();
    assert!(
        states.ends_with(&["active", "active", "suspended", "guest"].map(String::from)),
        "{states:?}"
    );
    assert_eq!(
        node.lines(&["user", "invite", "--csv", "people.csv"]).len(),
        4,
        "a heading, and all but the former colleague"
    );
}
