//! A release beside today's build: nodes are upgraded one after the other while people talk, and go back as long
//! as one of the others is old.

use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use roost_client::Calls as _;
use roost_storage::store::NEWEST_RULES;
use serde_json::Value;

use crate::harness::{Cluster, DEADLINE, Ends, Sender, body_of, connected, eventually, said};

/// How long `upgrade check` is asked again with one node upgraded.
const OPERATOR_TAKES: Duration = Duration::from_secs(7);

/// The program of the release.
fn released() -> PathBuf {
    let path = std::env::var_os("ROOST_RELEASED").expect("ROOST_RELEASED names a release");
    PathBuf::from(path)
}

fn check(cluster: &Cluster) -> Output {
    cluster.command("upgrade check").output().unwrap()
}

/// Waits until it is safe to stop another node.
fn await_next(cluster: &Cluster) -> String {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let output = check(cluster);
        if output.status.success() {
            return said(&output);
        }
        assert!(Instant::now() < deadline, "no other node may be stopped: {}", said(&output));
    }
}

/// Has a node run another build; `sent` counts acknowledged messages.
fn exchange(cluster: &mut Cluster, node: usize, program: Option<&Path>, sent: &AtomicUsize) {
    cluster.stop(node);
    let before = sent.load(Ordering::Relaxed);
    // The second of them began while the node was down.
    eventually("the others take sends", || {
        (sent.load(Ordering::Relaxed) > before + 1).then_some(())
    });
    cluster.restart_program(node, program);
    cluster.await_ready(node);
}

/// All that bob got, as one node has it.
async fn bobs_messages(options: &roost_client::ConnectOptions) -> Vec<String> {
    let (bob, _pushes) = connected(options).await;
    let (mut after, mut all) = (0, Vec::new());
    loop {
        let page = bob.pull(after, Some(500)).await.unwrap();
        all.extend(page.items.iter().filter_map(body_of));
        match page.items.last() {
            Some(last) if page.more => after = last.seq,
            _ => return all,
        }
    }
}

#[test]
#[ignore = "needs a release's program, which ROOST_RELEASED names"]
fn nodes_of_a_release_are_upgraded_while_people_talk() {
    let old = released();
    let mut cluster = Cluster::start_program(Some(&old), 3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    let (goes_on, sent) = (AtomicBool::new(true), AtomicUsize::new(0));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut times = Vec::new();
    std::thread::scope(|scope| {
        let talk = scope.spawn(|| {
            runtime.block_on(async {
                let mut times = Vec::new();
                while goes_on.load(Ordering::Relaxed) {
                    let began = Instant::now();
                    alice.send_now("bob", &times.len().to_string()).await;
                    times.push(began.elapsed());
                    sent.fetch_add(1, Ordering::Relaxed);
                }
                times
            })
        });
        let ends = Ends(&goes_on);
        let leader = cluster.leader();
        let followers: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        // There, back, and there again.
        for program in [None, Some(old.as_path()), None] {
            exchange(&mut cluster, followers[0], program, &sent);
            await_next(&cluster);
        }
        // An operator takes longer than a node needs to count a silent peer as lost.
        let since = Instant::now();
        while since.elapsed() < OPERATOR_TAKES {
            await_next(&cluster);
        }
        exchange(&mut cluster, followers[1], None, &sent);
        let advice = await_next(&cluster);
        assert!(advice.contains(&format!("Next is node {}", leader + 1)), "{advice}");
        exchange(&mut cluster, leader, None, &sent);
        eventually("newer rules are in force everywhere", || {
            let in_force =
                |node| cluster.status(node).is_some_and(|it| it["rules"] == NEWEST_RULES);
            (0..3).all(in_force).then_some(())
        });
        let advice = await_next(&cluster);
        assert!(advice.contains("can no longer join"), "{advice}");
        drop(ends);
        times = talk.join().unwrap();
    });
    let due: Vec<String> = (0..times.len()).map(|n| n.to_string()).collect();
    cluster.await_equal_states();
    for node in 0..3 {
        let options = cluster.options(node, "bob", "reader");
        assert!(cluster.run(bobs_messages(&options)) == due, "node {node} has other messages");
    }
    times.sort();
    let at = |share: usize| times[(times.len() - 1) * share / 1_000];
    println!(
        "{} messages; acknowledged after {:?} (median), {:?} (99 %), {:?} (at most)",
        times.len(),
        at(500),
        at(990),
        at(1_000)
    );

    // It says why, and harms nothing.
    cluster.stop(0);
    cluster.restart_program(0, Some(&old));
    let refused = cluster.await_end(0);
    assert!(refused.contains("version"), "{refused}");
    cluster.restart_program(0, None);
    cluster.await_ready(0);
    assert_eq!(cluster.status(0).unwrap()["alarm"], Value::Null);
}
