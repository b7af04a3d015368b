//! The pipelined write path: its latency in virtual time, and its order on a bad network.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use roost_storage::command::{Attempt, Reply};
use roost_storage::messages::Target;
use roost_storage::planted::{self, Bug};
use tokio::task::JoinHandle;

use super::*;

const PLANTED: &str = "ROOST_TEST_PLANTED";

/// Submits a message to a node's own conversation. The task gives its sequence, and the time that it took.
fn send(world: &World, node: Host, number: u64) -> JoinHandle<(u64, Duration)> {
    send_text(world, node, number, "hi".to_owned())
}

pub(super) fn send_text(
    world: &World,
    node: Host,
    number: u64,
    text: String,
) -> JoinHandle<(u64, Duration)> {
    let command = Command::Send {
        sender: format!("sender{node}").parse().unwrap(),
        target: Target::User("reader".parse().unwrap()),
        client_id: number.to_string().parse().unwrap(),
        attempt: Attempt(number),
        body: text.into(),
        content_type: None,
        ttl_ms: None,
    };
    let _runtime = world.running(node).unwrap().runtime.enter();
    let started = Instant::now();
    let pending = cluster(world, node).submit(command, started + Duration::from_secs(120));
    tokio::spawn(async move {
        let Reply::Sent { seq, .. } = pending.await.unwrap().reply else { panic!("not sent") };
        (seq, started.elapsed())
    })
}

pub(super) fn results<T>(world: &mut World, tasks: Vec<JoinHandle<T>>) -> Vec<T> {
    while !tasks.iter().all(JoinHandle::is_finished) {
        world.turn();
    }
    let result =
        |task: JoinHandle<T>| match pin!(task).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result.unwrap(),
            Poll::Pending => unreachable!("it has finished"),
        };
    tasks.into_iter().map(result).collect()
}

#[test]
fn a_send_concurrent_with_others_takes_about_as_long_as_a_lone_one() {
    let mut world = world(Slowness::matched(200, 20), 0);
    for node in [1, 2] {
        let lone = send(&world, node, 0);
        let (_, alone) = results(&mut world, vec![lone])[0];
        let sends = (1..=200)
            .map(|number| {
                world.advance(15);
                send(&world, node, number)
            })
            .collect();
        let slowest = results(&mut world, sends).into_iter().map(|(_, took)| took).max().unwrap();
        assert!(slowest < alone.mul_f64(1.3), "node {node}: {slowest:?}, alone {alone:?}");
    }
    assert_passed(&world);
}

#[test]
fn batches_keep_their_order_when_they_are_lost_repeated_and_reordered_across_elections() {
    if std::env::var_os(PLANTED).is_some() {
        planted::choose(Bug::BatchOvertakes);
    }
    let conditions = NetworkConditions {
        delay_ms: (1, 30),
        late_permille: 10,
        lost_permille: 10,
        duplicated_permille: 100,
    };
    let mut world = start(Plan { conditions, ..plan(Slowness::matched(100, 5), 0) });
    world.net.set_fault_free(false);
    let mut sends = Vec::new();
    for number in 1..=1_500 {
        sends.extend((1..=3).map(|node| send(&world, node, number)));
        world.advance(20);
        if number % 200 == 0 {
            let (node, at) = (1 + number / 200 % 3, cluster(&world, 1).clone());
            let lead = async move {
                at.change_nodes(NodeChange::Lead { node }, Instant::now() + Duration::from_secs(5))
                    .await
            };
            world.running(1).unwrap().runtime.spawn(lead);
        }
    }
    let sequences: Vec<_> = results(&mut world, sends).into_iter().map(|(seq, _)| seq).collect();
    assert!(
        sequences.iter().zip(&sequences[3..]).all(|(seq, next)| seq + 1 == *next),
        "out of order"
    );
    assert!(cluster(&world, 1).status().term > 3);
}

#[test]
fn a_planted_bug_in_the_order_of_batches_is_found() {
    // A process has one planted bug.
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output =
        child.args(["batches_keep_their_order", "--nocapture"]).env(PLANTED, "1").output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && text.contains("out of order"), "{text}");
}
