//! An index of release 40f098e answers searches while it is rebuilt.

use std::fs;
use std::process::Command;

use roost_search::{Space, State};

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
fn no_hit_is_lost_during_the_rebuild_or_by_a_restart_in_it() {
    for end in [None, Some(StopMode::Kill), Some(StopMode::Shutdown)] {
        let mut node = stopped();
        fs::remove_dir_all(node.folder()).unwrap();
        let mut tar = Command::new("tar");
        tar.args(["-xzf", ARCHIVE]).current_dir(node.folder().parent().unwrap());
        assert!(tar.status().unwrap().success());
        node.start();
        node.index.set_space(Space::NearlyFull);
        node.settle();
        assert_eq!((node.index.status().state, node.bodies("帮助").len()), (State::Paused, 0));
        node.index.set_space(Space::Ample);

        let mut steps = 0;
        while !node.is_complete() {
            for query in ["幫助", "\"リンゴ\"", "أح*", "c#", "ord20240117", LONG_WORD] {
                assert_eq!(node.bodies(query).len(), MESSAGES, "{query} after {steps} steps");
            }
            node.indexer().step().unwrap();
            steps += 1;
            if let (4, Some(end)) = (steps, end) {
                assert!((1..MESSAGES).contains(&node.bodies("帮助").len()));
                node.restart(end);
            }
        }
        assert_eq!(node.bodies("帮助 りんご احمد c# 0117").len(), MESSAGES);
        let status = node.index.status();
        assert_eq!((steps > 4, status.messages, status.repairs), (true, MESSAGES as u64, 0));
        node.restart(StopMode::Shutdown);
        node.settle();
        assert!(!node.stored_terms().contains("幫助"));
    }
}
