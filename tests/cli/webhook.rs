//! Webhooks by hand.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use crate::node::Node;

#[test]
fn a_webhook_is_made_looked_at_and_removed() {
    let node = Node::start();
    // Nobody listens there any more.
    let nobody = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let url = format!("http://{nobody}/hook");
    let secret = node.lines(&["webhook", "set", "shop", &url]);
    assert!(secret[0].starts_with("whsec_"), "{secret:?}");
    assert!(node.lines(&["webhook", "set", "shop", &url, "--max-bot-chain", "7"]).is_empty());
    assert!(
        node.lines(&["webhook", "status", "--json"]).concat().contains(r#""max_bot_chain": 7"#)
    );
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let status = node.lines(&["webhook", "status"]);
        if status[0].contains("failing: ") && status[0].contains("next try in") {
            break;
        }
        assert!(Instant::now() < deadline, "{status:?}");
        std::thread::sleep(Duration::from_millis(100));
    }
    assert!(node.failure(&["webhook", "set", "x", "ftp://a/b"]).contains("http://"));
    node.lines(&["webhook", "remove", "shop"]);
    assert!(node.lines(&["webhook", "status"]).is_empty());
}
