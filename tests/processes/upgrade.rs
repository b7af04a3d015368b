//! Rolling upgrade from a release under traffic, and rollback while any node is still old.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use roost_storage::store::NEWEST_VERSION;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::files::content;
use crate::harness::{
    Cluster, DEADLINE, Sender, StopGuard, bobs_messages, eventually, output_text,
};
use crate::programs::run_ok;
use crate::released_data::messages;
use crate::replicas::{await_roles, join_program};

/// How long `upgrade check` is repeated with one node upgraded.
const OPERATOR_DELAY: Duration = Duration::from_secs(7);

/// The program of the release.
fn released() -> PathBuf {
    let path = std::env::var_os("ROOST_RELEASED").expect("ROOST_RELEASED names a release");
    PathBuf::from(path)
}

/// Waits until it is safe to stop another node.
fn await_next(cluster: &Cluster) -> String {
    eventually("another node may be stopped", || {
        let output = cluster.command("upgrade check").output().unwrap();
        let text = output_text(&output);
        if output.status.success() { Ok(text) } else { Err(text) }
    })
}

/// Restarts a node with another build. `sent` counts acknowledged messages.
fn restart_with(cluster: &mut Cluster, node: usize, program: Option<&Path>, sent: &AtomicUsize) {
    cluster.stop(node);
    let before = sent.load(Ordering::Relaxed);
    // The second of them began while the node was down.
    eventually("the others take sends", || {
        (sent.load(Ordering::Relaxed) > before + 1).then_some(())
    });
    cluster.restart_program(node, program);
    cluster.await_ready(node);
}

fn await_newest_version(cluster: &Cluster) {
    eventually("the newest state machine version is active everywhere", || {
        let is_active = |node| cluster.status(node).is_some_and(|it| it["rules"] == NEWEST_VERSION);
        (0..cluster.len()).all(is_active).then_some(())
    });
}

#[test]
#[ignore = "needs a release's program, which ROOST_RELEASED names"]
fn nodes_of_a_release_are_upgraded_while_people_talk() {
    let old = released();
    let mut cluster = Cluster::stopped(3, &[]).with_default_timeouts().launch(Some(&old));
    let is_same_version = cluster.status(0).unwrap()["knows_rules"] == NEWEST_VERSION;
    let mut alice = Sender::new(&cluster, "alice");
    let (keep_running, sent) = (AtomicBool::new(true), AtomicUsize::new(0));
    let runtime = Runtime::new().unwrap();
    let mut times = Vec::new();
    std::thread::scope(|scope| {
        let talk = scope.spawn(|| {
            runtime.block_on(async {
                let mut times = Vec::new();
                while keep_running.load(Ordering::Relaxed) {
                    let started = Instant::now();
                    alice.send_async("bob", &times.len().to_string()).await;
                    times.push(started.elapsed());
                    sent.fetch_add(1, Ordering::Relaxed);
                }
                times
            })
        });
        let ends = StopGuard(&keep_running);
        let leader = cluster.leader();
        let followers: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
        // Upgrade, roll back, and upgrade again.
        for program in [None, Some(old.as_path()), None] {
            restart_with(&mut cluster, followers[0], program, &sent);
            await_next(&cluster);
        }
        // An operator takes longer than a node needs to count a silent peer as lost.
        let since = Instant::now();
        while since.elapsed() < OPERATOR_DELAY {
            await_next(&cluster);
        }
        restart_with(&mut cluster, followers[1], None, &sent);
        let advice = await_next(&cluster);
        assert!(advice.contains(&format!("Next is node {}", leader + 1)), "{advice}");
        restart_with(&mut cluster, leader, None, &sent);
        await_newest_version(&cluster);
        let advice = await_next(&cluster);
        assert!(advice.contains("can no longer join"), "{advice}");
        drop(ends);
        times = talk.join().unwrap();
    });
    let expected: Vec<String> = (0..times.len()).map(|n| n.to_string()).collect();
    cluster.await_equal_states();
    for node in 0..3 {
        assert!(bobs_messages(&cluster, node) == expected, "node {node} has other messages");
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

    cluster.stop(0);
    cluster.restart_program(0, Some(&old));
    if is_same_version {
        // Nothing newer was activated, so a rollback stays possible.
        cluster.await_ready(0);
        assert!(bobs_messages(&cluster, 0) == expected, "the release has other messages");
        cluster.stop(0);
    } else {
        // It reports the reason, and leaves the data intact.
        let refused = cluster.await_exit(0);
        assert!(refused.contains("version"), "{refused}");
    }
    cluster.restart_program(0, None);
    cluster.await_ready(0);
    assert_eq!(cluster.status(0).unwrap()["alarm"], Value::Null);
}

/// A backend that uses all nodes in turn, and retries at the next one.
struct Backend {
    nodes: Vec<SocketAddr>,
    token: String,
    http: reqwest::Client,
    runtime: Runtime,
}

impl Backend {
    fn new(cluster: &Cluster) -> Self {
        Self {
            nodes: (0..cluster.len()).map(|node| cluster.address(node)).collect(),
            token: cluster.token(&["shop", "--backend"]),
            http: roost_outbound::builder().timeout(DEADLINE / 3).build().unwrap(),
            runtime: Runtime::new().unwrap(),
        }
    }

    fn post(&mut self, path: &str, body: &[u8]) -> Value {
        eventually(path, || {
            self.nodes.rotate_left(1);
            let request = self.http.post(format!("http://{}{path}", self.nodes[0]));
            let request =
                request.bearer_auth(&self.token).header("content-type", "application/json");
            let response = async { request.body(body.to_vec()).send().await?.json().await };
            let response: Value = self.runtime.block_on(response).ok()?;
            assert_ne!(response["error"]["retry"], false, "{path}: {response}");
            response["error"].is_null().then_some(response)
        })
    }

    fn download(&self, node: SocketAddr, id: &str) -> Vec<u8> {
        let request =
            self.http.get(format!("http://{node}/v1/files/{id}")).bearer_auth(&self.token);
        let bytes = async { request.send().await?.error_for_status()?.bytes().await };
        self.runtime.block_on(bytes).unwrap().into()
    }

    fn act(&mut self, user: &str, request: &Value) -> Value {
        self.post(&format!("/v1/users/{user}/requests"), request.to_string().as_bytes())
    }

    /// Uploads a file, and sends it in the thread of a group's first message.
    fn send_file(&mut self, group: &Value, number: usize) {
        let id = number.to_string();
        let uploaded = self.post(&format!("/v1/files?user=alice&client_id={id}"), &file(number));
        let files = [&uploaded["file"]["id"]];
        let send = json!({ "conversation": group, "client_id": id, "thread": 1, "files": files });
        self.act("alice", &json!({ "send": send }));
        // The next upload goes to another node, also with an even number of nodes.
        self.nodes.rotate_right(1);
    }
}

/// Every fifth file has two parts.
fn file(number: usize) -> Vec<u8> {
    content(number + if number.is_multiple_of(5) { (1 << 20) + 1 } else { 1_000 })
}

#[test]
#[ignore = "needs the program of the latest release, which ROOST_RELEASED names"]
fn voters_and_a_replica_are_upgraded_under_uploads() {
    let old = released();
    let mut cluster = Cluster::stopped(3, &[]).with_default_timeouts().launch(Some(&old));
    let mut backend = Backend::new(&cluster);
    // The builds would store this group differently if either had the simulation's small thresholds.
    let create =
        json!({ "kind": "group", "client_id": "g", "members": ["bob", "cat", "dan", "eve"] });
    let group =
        backend.act("alice", &json!({ "create_conversation": create }))["conversation"].take();
    let first = json!({ "conversation": group, "client_id": "first", "body": "files" });
    backend.act("alice", &json!({ "send": first }));
    // Retried until the release has activated its own version, which replicas need too.
    backend.act("bob", &json!({ "report": { "user": "eve", "reason": "spam" } }));
    let replica = join_program(&mut cluster, Some(&old), "node invite", &["--replica"]);
    backend.nodes.push(cluster.address(replica));

    let (keep_running, sent) = (AtomicBool::new(true), AtomicUsize::new(0));
    let mut under_uploads = |steps: &mut dyn FnMut()| {
        keep_running.store(true, Ordering::Relaxed);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while keep_running.load(Ordering::Relaxed) {
                    backend.send_file(&group, sent.load(Ordering::Relaxed));
                    sent.fetch_add(1, Ordering::Relaxed);
                }
            });
            let _ends = StopGuard(&keep_running);
            steps();
        });
    };
    let leader = cluster.leader();
    let [one, other] = [1, 2].map(|step| (leader + step) % 3);
    let back = Some(old.as_path());
    let steps = [(replica, None), (one, None), (replica, back), (replica, None), (other, None)];
    under_uploads(&mut || {
        for (node, program) in steps {
            restart_with(&mut cluster, node, program, &sent);
            await_next(&cluster);
        }
    });
    cluster.await_equal_states();
    under_uploads(&mut || {
        restart_with(&mut cluster, leader, None, &sent);
        await_newest_version(&cluster);
    });

    cluster.await_equal_states();
    await_roles(&cluster, replica, &[1, 2, 3], &[4]);
    let sent = sent.into_inner();
    for node in 0..cluster.len() {
        let messages = messages(&cluster, node, "bob");
        assert_eq!(messages.len(), 1 + sent);
        assert_eq!(messages[0]["reply_count"], sent);
        for (number, message) in messages[1..].iter().enumerate() {
            let found = backend
                .download(cluster.address(node), message["files"][0]["id"].as_str().unwrap());
            assert!(found == file(number), "file {number} at node {}", node + 1);
        }
        let (_, open) = cluster.ask(node, "GET", "/v1/reports", &Value::Null).unwrap();
        assert_eq!(open["reports"][0]["reason"], "spam");
    }
    run_ok(&mut cluster.command("check"));
    println!("{sent} files");
}
