//! A node catches up after the entries that it needs were purged.

use roost_client::Calls as _;

use crate::harness::{Cluster, Sender, body_of, connected, eventually};

/// Entries kept behind a checkpoint: few, so that the log is purged soon.
const KEEP_ENTRIES: &str = "50";
/// The minimum dirty-memory limit, so that checkpoints come soon.
const DIRTY_BYTES: &str = "16MiB";
const BODY_BYTES: usize = 60 * 1024;

#[test]
fn a_follower_behind_the_purged_log_catches_up_by_snapshot() {
    let mut cluster =
        Cluster::start(3, &["--log-keep-entries", KEEP_ENTRIES, "--dirty-bytes", DIRTY_BYTES]);
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "before");
    let leader = cluster.leader();
    let lagging = (leader + 1) % 3;
    let last_index =
        cluster.status(lagging).expect("the follower runs")["last_log"].as_u64().unwrap_or(0);
    cluster.kill(lagging);

    let body = "x".repeat(BODY_BYTES);
    let mut sent = 1;
    eventually("the log is purged past what the follower holds", || {
        for _ in 0..20 {
            alice.send(&cluster, "bob", &body);
            sent += 1;
        }
        let purged = cluster.status(leader)?["purged"].as_u64()?;
        (purged > last_index + 1).then_some(())
    });
    cluster.restart(lagging);
    cluster.await_ready(lagging);
    alice.send(&cluster, "bob", "after");
    sent += 1;

    cluster.await_equal_states();
    // Read from the node that was behind, without consulting the others.
    let mut options = cluster.options(lagging, "bob", "reader");
    options.window = Some(0);
    let bodies = cluster.run(async {
        let (bob, _pushes) = connected(&options).await;
        let (mut bodies, mut after) = (Vec::new(), 0);
        loop {
            let page = bob.pull(after, Some(100)).await.unwrap();
            after += page.items.len() as u64;
            bodies.extend(page.items.iter().filter_map(body_of));
            if !page.more {
                return bodies;
            }
        }
    });
    assert_eq!(bodies.len(), sent);
    assert_eq!((bodies[0].as_str(), bodies[sent - 1].as_str()), ("before", "after"));
    assert!(bodies[1..sent - 1].iter().all(|text| *text == body));
}
