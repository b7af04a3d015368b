//! Tests of `roost webhook`.

use roost_launcher::{eventually, free_address};

use crate::node::Node;

#[test]
fn a_webhook_is_created_shown_and_removed() {
    let node = Node::start();
    let url = format!("http://shop:hunter2@{}/hook", free_address());
    let secret = node.lines(&["webhook", "set", "shop", &url]);
    assert!(secret[0].starts_with("whsec_"), "{secret:?}");
    assert!(node.lines(&["webhook", "set", "shop", &url, "--max-bot-chain", "7"]).is_empty());
    assert!(
        node.lines(&["webhook", "status", "--json"]).concat().contains(r#""max_bot_chain": 7"#)
    );
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    eventually("the webhook fails", || {
        let status = node.lines(&["webhook", "status"]).remove(0);
        assert!(status.contains("//shop:***@") && !status.contains("hunter2"), "{status}");
        (status.contains("failing: ") && status.contains("next try in")).then_some(()).ok_or(status)
    });
    assert!(node.failure(&["webhook", "set", "x", "ftp://a/b"]).contains("http://"));
    node.lines(&["webhook", "remove", "shop"]);
    assert!(node.lines(&["webhook", "status"]).is_empty());
}
