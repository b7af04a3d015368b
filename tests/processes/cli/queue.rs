//! Queue limits on the command line.

use crate::node::Node;

#[test]
fn queue_limits_are_shown_and_changed() {
    let node = Node::start();
    assert_eq!(node.lines(&["queue"]), ["items=none", "time=none"]);
    assert_eq!(node.lines(&["queue", "items=100,000", "time=90d"]), ["items=100000", "time=90d"]);
    assert_eq!(
        node.lines(&["queue", "--user", "shop", "time=none"]),
        ["items=100000", "time=none"]
    );
    assert_eq!(node.lines(&["queue", "items=none"])[0], "items=none");
    assert_eq!(node.lines(&["queue", "--user", "shop"])[0], "items=100000");
    assert_eq!(node.lines(&["queue", "--user", "shop", "default"])[0], "items=none");
    assert!(node.failure(&["queue", "item=3"]).contains("items=NUMBER"));
    assert!(node.failure(&["queue", "items=0"]).contains("at least 1"));
}
