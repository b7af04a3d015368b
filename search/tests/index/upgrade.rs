//! An index of release 40f098e is rebuilt.

use std::fs;
use std::process::Command;

use crate::node::{Node, StopMode};

/// The folder `search` that the release saved for [`stopped`].
const ARCHIVE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/index/40f098e.tar.gz");
const LONG_WORD: &str = "Donaudampfschifffahrtsgesellschaftskapitän";
const MESSAGES: usize = 20;

fn stopped() -> Node {
    let mut node = Node::new(|options| options.batch_messages = 20);
    for n in 0..MESSAGES {
        node.send(
            "ann",
            &format!("u{n}"),
            [format!("幫助 リンゴ أحمد C# ORD20240117 {LONG_WORD}")],
        );
    }
    node.settle();
    node.stop(StopMode::Shutdown);
    node
}

#[test]
fn an_index_of_an_older_format_is_replaced() {
    let mut node = stopped();
    fs::remove_dir_all(node.folder()).unwrap();
    let mut tar = Command::new("tar");
    tar.args(["-xzf", ARCHIVE]).current_dir(node.folder().parent().unwrap());
    assert!(tar.status().unwrap().success());
    node.start();
    node.settle();
    assert!(node.is_complete());
    for query in ["幫助", "帮助 りんご احمد c# 0117", LONG_WORD] {
        assert_eq!(node.bodies(query).len(), MESSAGES, "{query}");
    }
    assert!(!node.stored_terms().contains("幫助"));
}
