//! Tests of non-voting replicas, following `docs/operations/membership.md`.

use std::fs;
use std::path::Path;

use roost_client::protocol::{ErrorCode, Push, Request, SendMessage, Target, build};
use roost_client::{Connection, Requests as _};
use roost_launcher::command;
use serde_json::Value;

use crate::harness::{
    Cluster, Sender, body_of, connected, eventually, output_text, roost, within_deadline,
};

/// Runs a command that must succeed, and returns its output.
fn run(cluster: &Cluster, command: &str) -> String {
    let output = cluster.command(command).output().unwrap();
    assert!(output.status.success(), "{command}: {}", output_text(&output));
    output_text(&output)
}

/// Joins a new machine with the invitation that a command prints. Returns its index.
fn join(cluster: &mut Cluster, invite: &str, flags: &[&str]) -> usize {
    join_program(cluster, None, invite, flags)
}

/// Joins a node that runs another build.
pub(crate) fn join_program(
    cluster: &mut Cluster,
    program: Option<&Path>,
    invite: &str,
    flags: &[&str],
) -> usize {
    let printed = run(cluster, invite);
    let invitation = printed.split_whitespace().skip_while(|word| *word != "join").nth(1).unwrap();
    let node = cluster.add_stopped();
    let mut command = program.map_or_else(roost, command);
    command.args(["join", invitation, "--no-start", "--data"]).arg(cluster.data(node)).args(flags);
    command.arg(format!("--listen={}", cluster.address(node)));
    let output = command.arg(format!("--peer-listen={}", cluster.peer_address(node))).output();
    let output = output.unwrap();
    assert!(output.status.success(), "{}", output_text(&output));
    cluster.restart_program(node, program);
    cluster.await_ready(node);
    eventually("it has joined", || {
        let joined = fs::read_to_string(cluster.data(node).join("joined.toml")).unwrap();
        (!joined.contains("invitation")).then_some(())
    });
    node
}

/// Waits until a node knows exactly these voters and replicas.
pub(crate) fn await_roles(cluster: &Cluster, node: usize, voters: &[u64], replicas: &[u64]) {
    eventually(&format!("voters {voters:?} and replicas {replicas:?}"), || {
        let status = cluster.status(node)?;
        let nodes = status["nodes"].as_object()?;
        let with = |role: &str| -> Vec<u64> {
            let found = nodes.iter().filter(|(_, member)| member[role] == true);
            found.map(|(id, _)| id.parse().unwrap()).collect()
        };
        let is_all = nodes.len() == voters.len() + replicas.len();
        (is_all && with("voter") == voters && with("replica") == replicas).then_some(())
    });
}

fn message(id: &str) -> Request {
    Request::Send(build!(SendMessage {
        target: Target::User("bob".into()),
        client_id: id.into(),
        body: id.to_owned().into()
    }))
}

#[test]
fn replicas_serve_clients_and_stopping_both_causes_no_election_and_no_failed_send() {
    // With slack in the timers, a busy test machine causes no election either.
    let mut cluster = Cluster::start(3, &["--peer-latency", "200ms"]);
    let replicas = [(); 2].map(|()| join(&mut cluster, "node invite", &["--replica"]));
    await_roles(&cluster, replicas[1], &[1, 2, 3], &[4, 5]);
    assert_eq!(run(&cluster, "status").matches(" replica ").count(), 2);
    let [alice, bob] = [(replicas[0], "alice"), (replicas[1], "bob")]
        .map(|(node, user)| cluster.options(node, user, "phone"));
    cluster.run(async {
        let ((alice, _), (_bob, mut pushes)) = (connected(&alice).await, connected(&bob).await);
        alice.execute(message("between replicas")).await.unwrap();
        let push = within_deadline("an item", pushes.next()).await;
        let Some(Push::Items(items)) = push else { panic!("the pushes ended: {push:?}") };
        assert_eq!(items.items.iter().find_map(body_of).unwrap(), "between replicas");
    });

    let terms = |cluster: &Cluster| [0, 1, 2].map(|n| cluster.status(n).unwrap()["term"].clone());
    let before = terms(&cluster);
    let senders = [0, 1, 2].map(|n| cluster.options(n, &format!("sender-{n}"), "phone"));
    let senders = senders.map(|options| cluster.run(connected(&options)).0);
    cluster.stop(replicas[0]);
    cluster.kill(replicas[1]);
    let mut sent = 0;
    eventually("all voters have given up on both", || {
        sent += 1;
        for sender in &senders {
            cluster.run(sender.execute(message(&format!("m{sent}")))).expect("no send fails");
        }
        let is_lost = |(n, id)| cluster.status(n).unwrap()["peers"][id]["reached"] == false;
        [0, 1, 2].into_iter().flat_map(|n| [(n, "4"), (n, "5")]).all(is_lost).then_some(())
    });
    assert_eq!(terms(&cluster), before);
    assert!(run(&cluster, "upgrade check").contains("One node may be stopped"));
    replicas.into_iter().for_each(|node| cluster.restart(node));
    cluster.await_equal_states();
    await_roles(&cluster, replicas[0], &[1, 2, 3], &[4, 5]);
}

#[test]
fn a_role_outlasts_repair_and_replacement_and_changes_on_request() {
    let mut cluster = Cluster::start(1, &[]);
    let first = join(&mut cluster, "node invite", &["--replica"]);
    let refused = cluster.command("node demote 1").output().unwrap();
    assert!(!refused.status.success() && output_text(&refused).contains("only voting node"));

    let second = join(&mut cluster, "node replace 2", &[]);
    cluster.kill(first);
    await_roles(&cluster, second, &[1], &[3]);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "kept");

    cluster.stop(second);
    fs::remove_dir_all(cluster.data(second).join("shards/0/log")).unwrap();
    cluster.restart(second);
    await_roles(&cluster, second, &[1], &[4]);

    assert!(run(&cluster, "node promote 4").contains("node 4 is now a voter"));
    assert!(run(&cluster, "node demote 1").contains("node 1 is now a replica"));
    await_roles(&cluster, 0, &[4], &[1]);

    // The only voter is lost, and the replica goes on alone.
    cluster.kill(second);
    cluster.stop(0);
    let output = roost().args(["recover", "--yes", "--data"]).arg(cluster.data(0)).output();
    assert!(output.unwrap().status.success());
    cluster.restart(0);
    cluster.await_ready(0);
    await_roles(&cluster, 0, &[1], &[]);
    assert_eq!(cluster.status(0).unwrap()["counts"]["messages"], 1);
}

#[test]
fn a_replica_that_cannot_follow_turns_its_clients_away_and_delays_no_ca_rotation() {
    let mut cluster = Cluster::start(1, &[]);
    let replica = join(&mut cluster, "node invite", &["--replica"]);
    let options = cluster.options(replica, "bob", "phone");
    let (_bob, mut pushes) = cluster.run(connected(&options));
    cluster.kill(0);
    let push = cluster.run(within_deadline("its farewell", pushes.next()));
    assert!(matches!(&push, Some(Push::Closing(it)) if it.code == "shutting_down"));
    cluster.stop(replica);
    cluster.restart(0);

    fs::write(cluster.data(replica).join("roost.toml"), "min_free = \"1000000GiB\"\n").unwrap();
    cluster.restart(replica);
    eventually("it says why it is not ready", || {
        let (status, response) = cluster.ask(replica, "GET", "/readyz", &Value::Null)?;
        (status == 503 && response.to_string().contains("disk is full")).then_some(())
    });
    let refusal = cluster.run(Connection::open(&options)).err().unwrap();
    assert_eq!(refusal.code(), Some(ErrorCode::NotAvailable));
    assert_eq!(cluster.ask(replica, "GET", "/v1/users/bob/queue", &Value::Null).unwrap().0, 503);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "while a replica is full");
    assert_eq!(cluster.ask(0, "POST", "/v1/cluster/ca/rotation", &Value::Null).unwrap().0, 200);
    assert!(run(&cluster, "keys rotate-ca finish").contains("no rotation"));
}
