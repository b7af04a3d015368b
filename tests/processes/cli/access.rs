//! The audit log and the metrics port of a real node.

use std::fs::{self, File};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::node::{Node, http};
use crate::programs::roost_in;

#[test]
fn changes_and_bulk_reads_are_audited_without_content_and_ordinary_traffic_is_not() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("log");
    let mut command = roost_in(folder.path());
    command.stderr(File::create(&path).unwrap());
    let node =
        Node::start_logging(command, folder, "warn,roost::audit=info", &["--log-format=json"]);
    let group = node.lines(&["group", "create", "--as", "ann", "bob"]).remove(0);
    let [admin, backend, user] = [&["ops", "--admin"][..], &["shop", "--backend"], &["ann"]]
        .map(|arguments| node.lines(&[&["token"], arguments].concat()).remove(0));
    let call = |request: &str, token: &str, body: Value| {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        http(&node, &request.replace("GROUP", &format!("conversations/{group}")), token, &body)
    };
    for id in ["a", "b", "c"] {
        let send = json!({ "to": "bob", "client_id": id, "body": "private" });
        call("POST /v1/users/ann/requests", &backend, json!({ "send": send }));
        call(
            "POST /v1/GROUP/messages",
            &backend,
            json!({ "sender": "bob", "client_id": id, "body": "private" }),
        );
        call("POST /v1/tokens", &backend, json!({ "user": id }));
        call("GET /v1/files?user=ann&after=private", &backend, Value::Null);
        call("GET /v1/users?prefix=private", &backend, Value::Null);
        call("GET /v1/files", &user, Value::Null);
        call("GET /v1/cluster", &admin, Value::Null);
    }
    let add = json!({ "add_members": { "conversation": group, "members": ["dan"] } });
    call("POST /v1/users/ann/requests", &backend, add);
    call("POST /v1/users/ann/requests", &backend, json!({ "set_profile": { "name": "private" } }));
    call("POST /v1/GROUP/removals", &backend, json!({ "members": ["dan", "bob"] }));
    for (request, token) in [
        ("GET /v1/backup", &admin),
        ("GET /v1/backup", &backend),
        ("GET /v1/users/ann/export", &backend),
        ("GET /v1/users/ann/export", &backend),
        ("PUT /v1/GROUP/members/eve", &backend),
        ("DELETE /v1/conversations/g-0-99", &backend),
    ] {
        call(request, token, Value::Null);
    }
    let _folder = node.stop();

    let log = fs::read_to_string(path).unwrap();
    assert!(!log.contains("private"), "{log}");
    let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let audited: Value = lines
        .filter(|line| line["target"] == "roost::audit" && line["by"] != "roost-cli")
        .inspect(|line| assert_eq!(line["address"], "127.0.0.1"))
        .map(|line| json!([line["by"], line["operation"], line["status"], line["subject"]]))
        .collect();
    let expected = json!([
        ["shop", "createToken", 201, null],
        ["shop", "listFiles", 400, "user=ann"],
        ["shop", "findUsers", 200, null],
        ["shop", "requestAsUser", 200, format!("add_members {group} [dan]")],
        ["shop", "requestAsUser", 200, "set_profile"],
        ["shop", "removeMembers", 200, "count=2 user=dan,bob"],
        ["ops", "backup", 200, null],
        [null, "backup", 403, null],
        ["shop", "exportUser", 200, null],
        ["shop", "exportUser", 200, null],
        ["shop", "addMember", 200, null],
        ["shop", "deleteConversation", 404, null],
    ]);
    assert_eq!(audited, expected);
}

#[test]
fn with_their_own_port_metrics_need_an_administrator_on_the_client_port() {
    let address = roost_launcher::free_address();
    let folder = TempDir::new().unwrap();
    fs::write(folder.path().join("roost.toml"), format!("metrics_listen = '{address}'")).unwrap();
    let node = Node::start_in(folder);
    assert!(roost_launcher::get(address, "/metrics").unwrap().contains("roost_build_info"));
    assert!(!roost_launcher::get(address, "/openapi.json").is_ok_and(|it| it.contains("paths")));
    for (arguments, status) in
        [(&["token", "--admin"], " 200 "), (&["token", "--backend"], " 403 ")]
    {
        let response = http(&node, "GET /metrics", &node.lines(arguments)[0], "");
        assert!(response.lines().next().unwrap().contains(status), "{response}");
    }
    let taken = node.failure(&["serve", "--check", "--listen", &address.to_string()]);
    assert!(taken.contains("metrics-listen"), "{taken}");
    assert!(http(&node, "GET /metrics", "", "").contains("unauthorized"));
}
