//! Stops the leader on a disk error after it has replicated a write, but before the commit. The next leader may commit
//! the write, so the answer must not say that it had no effect. Random faults rarely hit this moment.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use roost_cluster::SubmitError;
use roost_storage::command::Reply;
use roost_storage::fs::sim::Trouble;
use roost_storage::messages::Target;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::backend::Submitted;
use crate::epilogue::{STEP_MS, send, user};
use crate::plan::{HUNG, Since};
use crate::world::World;

/// Time for an entry to reach the followers, in milliseconds. It is shorter than an election timeout.
const REPLICATE_MS: u64 = 100;
/// Time for the leader to meet the disk error and stop, in milliseconds.
const FAIL_MS: u64 = 500;

/// What became of the write.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// `None` if the node exited without answering.
    pub(crate) answer: Option<Submitted>,
    pub(crate) is_stored: bool,
}

/// Interrupts a write, and checks its answer against what the cluster has stored.
pub(crate) fn run(world: &mut World) -> anyhow::Result<Outcome> {
    world.until(STEP_MS, "not all nodes served", |world| world.common_leader().is_some())?;
    let leader = world.common_leader().context("there is no leader")?;
    let message = |to, body| send("announcer", Target::User(user(to)), body);
    let submit = |world: &World, command| {
        let node = world.running(leader).context("the leader is down")?;
        let cluster = node.cluster.clone();
        let (sender, answer) = oneshot::channel();
        node.runtime.spawn(async move {
            let deadline = Instant::now() + Duration::from_millis(STEP_MS);
            drop(sender.send(cluster.submit(command, deadline).await));
        });
        anyhow::Ok(answer)
    };
    // A leader's first write waits for the commit of its epoch.
    world.commit(message("listener", "first"))?;

    // The followers receive the entry, but cannot acknowledge it.
    world.elections.has_lasting_fault = true;
    world.nodes.iter().filter(|node| node.id != leader).for_each(|node| node.set_sync_ms(HUNG));
    let answer = submit(world, message("listener", "interrupted"))?;
    world.advance(world.plan.slowness.scale(REPLICATE_MS));
    world.node(leader).inject_disk_fault(Trouble::Eio, Since::Start, 1);
    let _pending = submit(world, message("other", "meets the error"))?;
    world.advance(world.plan.slowness.scale(FAIL_MS));
    world.heal();

    let answer = world.complete(None, answer)?.ok();
    world.until(STEP_MS, "not all nodes served again", |world| world.common_leader().is_some())?;
    let last = world.commit(message("listener", "last"))?;
    let outcome = Outcome { answer, is_stored: matches!(last, Reply::Sent { seq: 3, .. }) };
    world.trace.line(&format!("the interrupted write: {outcome:?}"));
    let is_truthful = match &outcome.answer {
        None | Some(Err(SubmitError::DeadlineExceeded)) => true,
        Some(answer) => answer.is_ok() == outcome.is_stored,
    };
    ensure!(is_truthful, "node {leader} gave a wrong answer: {outcome:?}");
    Ok(outcome)
}
