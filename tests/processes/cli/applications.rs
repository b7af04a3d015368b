//! Command-line tests of conversation keys, listings, threads, streamed text and abuse reports.

use std::io::Write as _;
use std::process::Stdio;

use roost_launcher::Process;
use serde_json::{Value, json};

use crate::harness::eventually;
use crate::node::Node;
use crate::programs::roost_in;

fn fields(lines: &[String], field: &str) -> Value {
    lines.iter().map(|line| serde_json::from_str::<Value>(line).unwrap()[field].take()).collect()
}

#[test]
fn an_order_has_one_open_chat_with_system_messages_and_threads_across_a_restart() {
    let node = Node::start();
    let create =
        ["group", "create", "--as", "shop", "--key", "order-17", "--name", "Lamp", "--open"];
    let id = node.lines(&create).remove(0);
    node.lines(&["group", "join", "--as", "ann", &id]);
    node.lines(&["send", "--as", "desk", "--system", "--conversation", &id, "shipped"]);
    node.lines(&["send", "--as", "ann", "--thread", "1", "--conversation", &id, "when?"]);

    let node = Node::start_in(node.stop());
    assert_eq!(node.lines(&create), [id.as_str()]);
    for filter in [["--key", "order-"], ["--name", "la"]] {
        let found = node.lines(&[&["group", "find", "--json"], &filter[..]].concat());
        assert_eq!(fields(&found, "id"), json!([id]));
    }
    let thread = node.lines(&["history", "--as", "shop", "--thread", "1", "--json", &id]);
    assert_eq!(fields(&thread, "body"), json!(["when?"]));
    assert_eq!(
        fields(&node.lines(&["user", "list", "--prefix", "an", "--json"]), "id"),
        json!(["ann"])
    );
    assert_eq!(
        fields(&node.lines(&["user", "presence", "nobody", "--json"]), "online"),
        json!([false])
    );
    assert_eq!(node.lines(&["report", "list", "--json"]), [""; 0]);
    assert!(node.failure(&["report", "close", "1"]).contains("not found"));
}

#[test]
fn stdin_is_streamed_as_one_message_even_if_a_character_is_split() {
    let node = Node::start();
    let id = node.lines(&["group", "create", "--as", "bot", "ann"]).remove(0);
    let mut send = roost_in(node.folder.path());
    send.args(["send", "--as", "bot", "--conversation", &id, "--stream"]).stdin(Stdio::piped());
    let mut send = Process::start(send.stdout(Stdio::null())).unwrap();
    let (mut stdin, text) = (send.stdin.take().unwrap(), "so far 好".as_bytes());
    let shown = |field| fields(&node.lines(&["history", "--as", "ann", "--json", &id]), field);

    stdin.write_all(&text[..8]).unwrap();
    eventually("the message is streaming", || shown("streaming") == json!([true]));
    stdin.write_all(&text[8..]).unwrap();
    drop(stdin);
    assert!(send.await_exit().success());
    assert_eq!([shown("body"), shown("streaming")], [json!(["so far 好"]), json!([null])]);
}
