//! The final checks of a run. After all faults end, every node must serve requests, converge, and have all data.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_checker::history::{Answer, Op};
use roost_cluster::ErasureWait;
use roost_protocol::limits::STREAMING_SILENCE_MS;
use roost_storage::retention::erasure::Obstacle;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::bounded;
use crate::client::{Client, any_is_streaming, find_corrupt_stream};
use crate::feed;
use crate::generated::erasure_request;
use crate::links::{self, Cut};
use crate::net::Host;
use crate::plan::Step;
use crate::random::Random;
use crate::readback;
use crate::record::Caller;
use crate::webhooks::Receiver;
use crate::world::World;

/// Deadline after the last fault for every node to complete a write, in milliseconds.
pub(crate) const SERVE_MS: u64 = 12_000;
/// Deadline for all planned membership changes, in milliseconds.
const MEMBERSHIP_MS: u64 = 60_000;
/// Deadline for nodes to learn of their removal, in milliseconds.
const LEAVE_MS: u64 = 12_000;
/// Deadline for queues to be trimmed to their limits, in milliseconds.
const TRIM_MS: u64 = 40_000;
/// Extra time per oversized queue: the leader proposes one trim at a time, and pauses after each.
const TRIM_EACH_MS: u64 = 1_000;
/// Deadline for webhooks to catch up, in milliseconds. They back off while the receiver is down.
const WEBHOOK_MS: u64 = 120_000;
/// Deadline for all nodes to hold exactly the file parts that the state lists, in milliseconds.
const FILES_MS: u64 = 60_000;
/// How long the requested erasure passes may take.
const ERASURE_MS: u64 = 90_000;
/// Deadline for the leader to interrupt abandoned streaming messages, in milliseconds.
const INTERRUPT_MS: u64 = 3 * STREAMING_SILENCE_MS;
/// Deadline for all nodes to converge, in milliseconds.
const CONVERGE_MS: u64 = 20_000;
/// Deadline for a sent message to be pushed.
const PUSH_TIMEOUT: Duration = Duration::from_secs(7);
/// Deadline for clients to stop and a user's deletion to finish, in milliseconds.
const STOP_MS: u64 = 120_000;
/// Processes that probe and read at the end are numbered from here.
const PROBE_PROCESSES: u64 = 1_000;
const PARTITION_PROBE_PROCESSES: u64 = 1_100;
const READER_PROCESSES: u64 = 2_000;

/// Ends all faults and checks the final invariants. Violations are recorded in the trace.
pub(crate) fn finish(world: &mut World, seed: u64) {
    world.heal();
    world.hold_leader();
    world.stop_clients();
    let random = Random::new(seed).fork("finale");
    wait(world, MEMBERSHIP_MS, "nodes did not join or leave", |world| world.roster.is_done());
    wait(world, LEAVE_MS, "a node that was removed serves on", World::removed_nodes_know);
    if world.trace.violation().is_none() {
        check_all_nodes_write(world, &random);
    }
    if world.trace.violation().is_none() {
        wait(world, STOP_MS, "clients did not stop", World::clients_stopped);
    }
    world.hold_leader();
    if world.trace.violation().is_none() {
        check_partial_partition(world, &random);
    }
    if world.trace.violation().is_none() {
        settle_streaming(world);
    }
    if world.trace.violation().is_none() {
        let due = std::cell::Cell::new(0);
        world.all_stores(|store| {
            due.set(due.get().max(bounded::trims_due(store)));
            true
        });
        let within_ms = TRIM_MS + due.get() * TRIM_EACH_MS;
        wait(world, within_ms, "queues hold more than is kept of them", |world| {
            world.all_stores(bounded::are_trimmed)
        });
    }
    if world.trace.violation().is_none() {
        catch_up_webhooks(world);
    }
    if world.trace.violation().is_none() && world.plan.work.has_files {
        settle_files(world);
        world.end_backups();
        wait(world, FILES_MS, "deleted files stay without a backup that needs them", |world| {
            world.clients_stopped()
                && world
                    .reference
                    .store
                    .view(|view| view.kept_files(None, 1))
                    .is_ok_and(|kept| kept.is_empty())
        });
        settle_files(world);
    }
    if world.trace.violation().is_none()
        && let Err(why) = finish_erasure(world)
    {
        world.trace.violate("liveness", why.to_string());
    }
    if world.trace.violation().is_none() {
        wait(world, CONVERGE_MS, "nodes did not agree", World::nodes_agree);
    }
    if world.trace.violation().is_none() {
        world.check_roles();
        if let Err(what) = readback::check(world) {
            return world.trace.violate("read back", what);
        }
        read_everything(world, &random);
    }
    world.record_clocks();
}

/// Every erasure pass must end. Only a requested pass must do so soon: the others take turns, and keep the log for a lost member.
fn finish_erasure(world: &mut World) -> anyhow::Result<()> {
    let has_ended = |world: &World, may_keep_log: bool| {
        let intact = world.intact_nodes();
        intact.iter().filter_map(|id| world.running(*id)).all(|node| {
            let status = node.cluster.erasure();
            match status.wait {
                // Expiry takes a minute, and up to a day while no majority confirms the leader's clock.
                Some(ErasureWait::For(Obstacle::Deletions)) => true,
                Some(ErasureWait::Turn) => may_keep_log,
                Some(ErasureWait::For(Obstacle::Log) | ErasureWait::Peer) => {
                    may_keep_log && node.cluster.status().nodes.len() > intact.len()
                }
                _ => !status.is_running,
            }
        })
    };
    world.until(ERASURE_MS, "an erasure did not finish", |world| has_ended(world, true))?;
    if !has_ended(world, false) {
        // A request must differ from the previous one, even if the store's time has not advanced.
        world.commit(erasure_request(world.reference.store.now_ms() + 1))?;
    }
    world.until(ERASURE_MS, "a requested erasure did not finish", |world| has_ended(world, false))
}

/// No message may stream for ever, and each must end with its sender's text, or the start of it.
fn settle_streaming(world: &mut World) {
    const NO_FAULT: &str = "the reference store meets no fault";
    wait(world, INTERRUPT_MS, "a streaming message was not interrupted", |world| {
        !world.reference.store.view(any_is_streaming).expect(NO_FAULT)
    });
    if world.trace.violation().is_none()
        && let Some(what) = world.reference.store.view(find_corrupt_stream).expect(NO_FAULT)
    {
        world.trace.violate("streamed messages", what);
    }
}

/// Webhooks must receive all events, and each bot reply must have been sent once.
fn catch_up_webhooks(world: &mut World) {
    wait(world, WEBHOOK_MS, "webhooks did not catch up", |world| {
        Receiver::has_caught_up(&world.reference.store)
    });
    if let Err(what) = world.environment.receiver.check_replies(&world.reference.store) {
        world.trace.violate("webhooks", what);
    }
}

/// Nodes must fetch the parts that they lack or find corrupt, and remove those that nothing needs.
fn settle_files(world: &mut World) {
    const POLL_INTERVAL_MS: u64 = 1_000;
    let until = world.now_ms + world.plan.slowness.scale(FILES_MS);
    while let Err(what) = world.check_files()
        && world.trace.violation().is_none()
    {
        if world.now_ms >= until {
            return world.trace.violate("files", what.to_string());
        }
        world.scrub_parts();
        let next = world.now_ms + POLL_INTERVAL_MS;
        wait(world, 2 * POLL_INTERVAL_MS, "time stood still", |world| world.now_ms >= next);
    }
}

/// Advances the simulation until `done` holds. A timeout is a violation.
fn wait(world: &mut World, limit_ms: u64, what: &str, done: impl FnMut(&World) -> bool) {
    if let Err(why) = world.until(limit_ms, what, done) {
        world.trace.violate("liveness", why.to_string());
    }
}

/// Has the operator remove the members that stay down because their disks are damaged.
pub(crate) fn remove_lost_nodes(world: &mut World) {
    for node in world.members() {
        if world.node(node).lost {
            world.roster.plan(&[Step::Leave { node, dead: true }]);
        }
    }
    wait(world, MEMBERSHIP_MS, "lost nodes were not removed", |world| world.roster.is_done());
}

/// Every intact node must complete a write in time.
fn check_all_nodes_write(world: &mut World, random: &Random) {
    let served = begin_probes(world, PROBE_PROCESSES, &world.intact_nodes(), random);
    wait(world, SERVE_MS, "not every node carried out a write", |world| {
        // A node may find only now that its disk is damaged.
        let served = served.lock();
        world.intact_nodes().iter().all(|node| served.contains(node))
    });
}

/// A connected majority must complete a write in time. Once the partition heals, each of its nodes must.
fn check_partial_partition(world: &mut World, random: &Random) {
    let random = random.fork("links");
    let Some(Cut { majority, directions }) = links::draw(world, &mut random.clone()) else {
        return;
    };
    world.trace.line(&format!("{majority:?} still hear each other: {directions:?} are cut"));
    world.net.cut(directions);
    let served = begin_probes(world, PARTITION_PROBE_PROCESSES, &majority, &random);
    wait(world, SERVE_MS, "a connected majority carried out no write", |_| {
        !served.lock().is_empty()
    });
    world.net.cut(BTreeSet::new());
    wait(world, SERVE_MS, "not every node carried out a write once links were back", |_| {
        served.lock().len() == majority.len()
    });
}

/// Starts a client that retries a write on each of these nodes; returns the set of nodes that have succeeded.
fn begin_probes(
    world: &World,
    first_process: u64,
    nodes: &[Host],
    random: &Random,
) -> Arc<Mutex<BTreeSet<Host>>> {
    let served: Arc<Mutex<BTreeSet<Host>>> = Arc::default();
    for &node in nodes {
        let caller = Caller { process: first_process + node, node };
        let client = world.probe_client(caller.process, 0, random);
        world.client_runtime.spawn(probe(client, caller, served.clone()));
    }
    served
}

async fn probe(mut client: Client, caller: Caller, served: Arc<Mutex<BTreeSet<Host>>>) {
    let node = caller.node;
    client.only_new = true;
    loop {
        // To learn where the queue ends.
        if let Some(connection) = client.connect(node).await {
            connection.leave(false);
        }
        if let Some(mut connection) = client.connect(node).await {
            let sent = client.send(&mut connection, caller).await;
            // The message is also in the sender's queue, and must be pushed after a hint or a poll.
            let until = Instant::now() + PUSH_TIMEOUT;
            let pushed = sent && client.has_acked_send() && connection.pushed(until).await;
            connection.leave(false);
            if pushed {
                break;
            }
        }
        sleep(Duration::from_millis(100)).await;
    }
    served.lock().insert(node);
}

/// Reads every queue on every node, and counts every store.
fn read_everything(world: &mut World, random: &Random) {
    let nodes = world.intact_nodes();
    let mut readers: Vec<JoinHandle<()>> = Vec::new();
    for &node in &nodes {
        for user in 0..world.clients.users.len() {
            let process = READER_PROCESSES + node * 100 + user as u64;
            let client = world.probe_client(process, user, random);
            readers.push(world.client_runtime.spawn(read_queue(client, node, process)));
        }
    }
    wait(world, STOP_MS, "not every queue could be read", |_| {
        readers.iter().all(JoinHandle::is_finished)
    });
    for node in nodes {
        status(world, node);
    }
}

async fn read_queue(mut client: Client, node: Host, process: u64) {
    let caller = Caller { process, node };
    'again: loop {
        let Some(mut connection) = client.connect(node).await else {
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        let mut after = 0;
        loop {
            match client.page(&mut connection, caller, after, Some(200), true, true).await {
                Some((newest, true)) if newest > after => after = newest,
                Some((_, false)) => break 'again connection.leave(false),
                _ => {
                    connection.leave(false);
                    continue 'again;
                }
            }
        }
    }
}

/// Records a node's counters, and recounts its store.
pub(crate) fn status(world: &World, id: Host) {
    let Some(running) = world.running(id) else { return };
    let (store, counts) = (&running.store, running.store.counts());
    let (position, digest) = store.digest();
    let answer = Answer::Status {
        applied: position.map_or(0, |position| position.index),
        digest: digest.to_string(),
        users: counts.users,
        conversations: counts.conversations,
        messages: counts.messages,
        // Clients read users' queues, and not the feed.
        references: counts.references - feed::len(store),
    };
    world.record.record_event(
        Caller { process: READER_PROCESSES, node: id },
        Op::Status {},
        answer,
    );
    if let Err(what) = feed::check(store) {
        world.trace.violate("feed", format!("node {id}: {what}"));
    }
    match store.recount() {
        Ok(counted) if counted == (position, digest, counts) => {}
        Ok((_, found, recounted)) => {
            let what =
                format!("node {id} holds {recounted:?} {found} and counts {counts:?} {digest}");
            world.trace.violate("counts", what);
        }
        Err(fault) => world.trace.violate("counts", format!("node {id}: {fault}")),
    }
}
