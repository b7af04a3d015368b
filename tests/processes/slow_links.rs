//! Nodes at several sites, with all peer traffic crossing one [`Relay`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rand::SeedableRng as _;
use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::StdRng;
use roost_launcher::Relay;
use serde_json::Value;

use crate::harness::{Cluster, Sender, StopGuard, eventually, output_text, roost};

const BODY_BYTES: usize = 60 * 1024;
/// How long a transfer may take.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(600);

/// Three nodes that do not run yet.
fn sites(link: &Relay, settings: &[&str]) -> Cluster {
    let mut cluster = Cluster::stopped(3, settings).with_default_timeouts();
    (0..3).for_each(|node| put_behind(&mut cluster, node, link));
    cluster
}

fn put_behind(cluster: &mut Cluster, node: usize, link: &Relay) {
    let relay = link.to(cluster.peer_address(node));
    cluster.route_through(node, relay);
}

/// Runs a command that must succeed, and returns its output.
fn run(command: &mut std::process::Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", output_text(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// Waits for the end of a transfer, and checks that messages were stored meanwhile.
fn transfer(cluster: &Cluster, what: &str, mut is_done: impl FnMut() -> bool) {
    let messages = || cluster.status(0).unwrap()["counts"]["messages"].as_u64().unwrap();
    let (before, began) = (messages(), Instant::now());
    while !is_done() {
        assert!(began.elapsed() < TRANSFER_TIMEOUT, "{what} does not complete");
        thread::sleep(Duration::from_millis(100));
    }
    let stored = messages() - before;
    eprintln!("{what}: {:.1?}, with {stored} messages meanwhile", began.elapsed());
    assert!(stored >= 3, "only {stored} messages during {what}");
}

/// Runs with a store of at least `mebibytes` MiB.
fn catch_up_join_and_back_up(mebibytes: usize) {
    let link = Relay::default();
    let settings = ["--peer-latency=100ms", "--log-keep-entries=5", "--dirty-bytes=16MiB"];
    let mut rng = StdRng::seed_from_u64(1);
    let mut cluster = sites(&link, &settings).launch(None);
    let leader = cluster.leader();
    let lagging = if leader == 2 { 1 } else { 2 };
    let of = |cluster: &Cluster, node, name: &str| cluster.status(node)?[name].as_u64();
    let last_index = of(&cluster, lagging, "last_log");
    cluster.kill(lagging);
    let (mut alice, mut bytes) = (Sender::new(&cluster, "alice"), 0);
    while bytes < mebibytes << 20 || of(&cluster, leader, "purged") <= last_index {
        alice.send(&cluster, "bob", &Alphanumeric.sample_string(&mut rng, BODY_BYTES));
        bytes += BODY_BYTES;
    }
    eprintln!("{} MiB of messages", bytes >> 20);
    let (term, stored) = (of(&cluster, leader, "term"), of(&cluster, leader, "applied"));
    let narrow = |link: &Relay| link.set(Duration::from_millis(100), 20);
    narrow(&link);

    let (keep_running, runtime) = (AtomicBool::new(true), tokio::runtime::Runtime::new().unwrap());
    let mut carol = Sender::new(&cluster, "carol");
    thread::scope(|scope| {
        scope.spawn(|| {
            while keep_running.load(Ordering::Relaxed) {
                runtime.block_on(carol.send_async("bob", "meanwhile"));
            }
        });
        let _ends = StopGuard(&keep_running);
        cluster.restart(lagging);
        transfer(&cluster, "the snapshot", || of(&cluster, lagging, "applied") >= stored);

        // Commands come from a site of their own.
        let inviter = Relay::default();
        narrow(&inviter);
        let remote = inviter.to(cluster.address(leader)).to_string();
        let new = join(&mut cluster, &link, leader, &remote);
        transfer(&cluster, "the join", || {
            cluster.status(new).is_some_and(|status| status["nodes"]["4"]["voter"] == true)
        });

        let folder = cluster.folder().join("backups");
        let mut backup = roost();
        backup.arg("backup").arg(&folder).args(["--addr", &remote, "--keys"]).arg(cluster.keys());
        let backup = scope.spawn(move || run(&mut backup));
        transfer(&cluster, "the backup", || backup.is_finished());
        backup.join().unwrap();
        assert!(run(cluster.command("backup verify").arg(&folder)).contains("is intact"));
    });
    assert_eq!(cluster.await_equal_states()["term"].as_u64(), term, "there was an election");
}

/// Starts a fourth node behind the link, which joins through the leader at `remote`.
fn join(cluster: &mut Cluster, link: &Relay, leader: usize, remote: &str) -> usize {
    let printed = run(roost()
        .args(["node", "invite", "--data"])
        .arg(cluster.data(leader))
        .arg("--keys")
        .arg(cluster.keys()));
    let (_, secrets) = printed.trim().split_once('/').unwrap();
    let new = cluster.add_stopped();
    put_behind(cluster, new, link);
    let invitation = format!("{remote}/{secrets}");
    run(roost().args(["join", &invitation, "--no-start", "--data"]).arg(cluster.data(new)));
    cluster.restart(new);
    new
}

#[test]
fn a_snapshot_a_join_and_a_backup_cross_a_slow_link_while_messages_flow() {
    catch_up_join_and_back_up(4);
}

#[test]
#[ignore = "takes minutes: each transfer outlasts every timeout"]
fn long_transfers_cross_a_narrow_link() {
    catch_up_join_and_back_up(100);
}

#[test]
fn a_cluster_that_cannot_elect_a_leader_names_the_latency_with_which_it_can() {
    let link = Relay::default();
    link.set(Duration::from_millis(400), 20);
    let mut cluster = sites(&link, &[]);
    (0..3).for_each(|node| cluster.restart(node));
    let named = |text: &str| -> Option<u64> {
        text.split_once("with --peer-latency ")?.1.split_once("ms")?.0.parse().ok()
    };
    for node in 0..3 {
        assert!(eventually("a warning in the log", || named(&cluster.log_output(node))) > 400);
    }
    let status = output_text(&cluster.command("status").output().unwrap());
    assert!(status.contains("sends do not work") && status.contains("round trip to"), "{status}");
    let value = named(&status).unwrap_or_else(|| panic!("{status}"));

    (0..3).for_each(|node| cluster.kill(node));
    cluster.set(&format!("--peer-latency={value}ms"));
    let cluster = cluster.launch(None);
    let latency = eventually("a measured round trip", || {
        Some(cluster.status(0)?["latency"].clone()).filter(|it| it["measured_ms"].is_number())
    });
    assert!(latency["peers"]["2"]["round_trip_ms"].as_f64() >= Some(400.0), "{latency}");
    assert!(latency["sync_ms"].is_number(), "{latency}");
    assert_eq!(
        (&latency["expected_ms"], &latency["recommended_ms"]),
        (&value.into(), &Value::Null)
    );
}

#[test]
fn mismatched_settings_are_reported_and_a_first_node_that_avoids_leading_hands_over() {
    let mut cluster = Cluster::stopped(3, &[]).with_default_timeouts();
    (1..3).for_each(|node| cluster.restart(node));
    cluster.set("--peer-latency=300ms");
    cluster.set("--avoid-leading=true");
    cluster.restart(0);
    let status = eventually("a warning from each node, and another leader", || {
        let output = cluster.command("status --json").output().unwrap();
        let nodes: Vec<Value> = serde_json::from_slice(&output.stdout).ok()?;
        let is_reported = |node: &Value| node["latency"]["recommended_ms"] == 300;
        let is_led = |node: &Value| node["leader"].as_u64() > Some(1);
        nodes.iter().all(|node| is_reported(node) && is_led(node)).then(|| output_text(&output))
    });
    // Node 1's warning. On a busy machine, the others warn about the measured latency instead.
    let warning = "nodes disagree on the expected latency (300ms here, 70ms on node";
    assert!(status.contains(warning), "{status}");
    let url = format!("http://{}/metrics", cluster.address(1));
    let metrics = cluster
        .run(async {
            roost_outbound::builder().build().unwrap().get(url).send().await?.text().await
        })
        .unwrap();
    for sample in [
        "roost_peer_round_trip_seconds{peer=\"1\"} 0.",
        "roost_sync_time_seconds 0.",
        "roost_peer_latency_expected_seconds 0.07",
        "roost_peer_latency_recommended_seconds 0.3",
    ] {
        assert!(metrics.contains(sample), "{sample} is not in {metrics}");
    }
}
