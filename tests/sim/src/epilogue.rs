//! An extra phase for some seeds, on the cluster that the faults have left: a [lasting fault](crate::lasting), a
//! [restore] or an [interrupted write](interrupted). These are scripts whose steps advance the simulation until they finish.

use std::sync::Arc;

use anyhow::{Context as _, anyhow, ensure};
use parking_lot::Mutex;
use roost_storage::command::{Attempt, Command, Reply};
use roost_storage::messages::Target;
use roost_storage::model::{ClientId, UserId};
use roost_storage::store::MetadataKey;

use crate::net::Host;
use crate::plan::Step;
use crate::random::Random;
use crate::world::World;
use crate::{finale, interrupted, lasting, restore};

/// How long a step may take on a cluster without faults, in milliseconds.
pub(crate) const STEP_MS: u64 = 60_000;

/// The last phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Epilogue {
    /// A fault that does not end.
    Lasting(lasting::Kind),
    /// A restore from a backup.
    Restore { from_replica: bool },
    /// The leader's disk fails while a write awaits its commit.
    InterruptedWrite,
}

impl Epilogue {
    /// Draws a seed's epilogue; half have none.
    pub(crate) fn draw(seed: u64) -> Option<Self> {
        let mut random = Random::new(seed).fork("epilogue");
        match random.within(0, 99) {
            0..25 => Some(Self::Lasting(*random.pick(&lasting::Kind::ALL))),
            25..40 => Some(Self::Restore { from_replica: random.percent(50) }),
            40..50 => Some(Self::InterruptedWrite),
            _ => None,
        }
    }

    /// Runs the epilogue. Violations are recorded in the trace.
    pub(crate) fn run(self, world: &mut World) {
        world.trace.line(&format!("epilogue: {self:?}"));
        finale::remove_lost_nodes(world);
        // From here on, nothing excuses a missing message.
        let prepared =
            world.commit(Command::SetMetadata { about: MetadataKey::Queues, value: None });
        let (rule, result) = match self {
            Self::Lasting(kind) => {
                ("lasting fault", prepared.and_then(|_| lasting::run(world, kind)))
            }
            Self::Restore { from_replica } => {
                ("restore", prepared.and_then(|_| restore::run(world, from_replica)))
            }
            Self::InterruptedWrite => {
                ("interrupted write", prepared.and_then(|_| interrupted::run(world)).map(drop))
            }
        };
        if let Err(what) = result {
            world.trace.violate(rule, format!("{what:#}"));
        }
    }
}

/// The user of this name.
pub(crate) fn user(name: &str) -> UserId {
    UserId::new(name).expect("a short name")
}

/// A send whose body is also its client ID.
pub(crate) fn send(sender: &str, target: Target, body: &str) -> Command {
    Command::Send {
        sender: user(sender),
        target,
        client_id: ClientId::new(body).expect("a short body"),
        attempt: Attempt(0),
        body: body.to_owned().into(),
        content_type: None,
        ttl_ms: None,
    }
}

impl World {
    /// Advances the simulation until a condition holds. Fails with `what` after `local_ms`, scaled to the run's latency.
    pub(crate) fn until(
        &mut self,
        local_ms: u64,
        what: &str,
        mut condition: impl FnMut(&Self) -> bool,
    ) -> anyhow::Result<()> {
        let limit_ms = self.plan.slowness.scale(local_ms);
        let end_ms = self.now_ms + limit_ms;
        while !condition(self) {
            ensure!(self.trace.violation().is_none(), "a rule is broken");
            ensure!(self.now_ms < end_ms, "{what} within {limit_ms} ms: {}", self.describe_nodes());
            self.turn();
        }
        Ok(())
    }

    /// Runs a task to its end: at a node, or among the clients.
    pub(crate) fn complete<T: Send + 'static>(
        &mut self,
        node: Option<Host>,
        task: impl Future<Output = T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let runtime = match node {
            Some(id) => &self.running(id).context("the node is down")?.runtime,
            None => &self.client_runtime,
        };
        let result = Arc::new(Mutex::new(None));
        let slot = result.clone();
        let task = runtime.spawn(async move {
            let value = task.await;
            *slot.lock() = Some(value);
        });
        self.until(STEP_MS, "a request did not end", |_| task.is_finished())?;
        result.lock().take().context("the node stopped")
    }

    /// Commits a command through the backend. It must be accepted.
    pub(crate) fn commit(&mut self, command: Command) -> anyhow::Result<Reply> {
        let (backend, description) = (self.backend.clone(), format!("{command:?}"));
        let outcome =
            self.complete(None, async move { backend.retry_until_known(command).await })?;
        outcome.map(|done| done.reply).map_err(|why| anyhow!("{description} was rejected: {why}"))
    }

    /// Executes one operator step.
    pub(crate) fn take_step(&mut self, step: Step) -> anyhow::Result<()> {
        self.roster.plan(&[step]);
        self.until(STEP_MS, "a membership change did not end", |world| world.roster.is_done())
    }

    /// The members that vote, in random order.
    pub(crate) fn voters(&mut self) -> Vec<Host> {
        let mut voters = self.intact_nodes();
        voters.retain(|id| !self.roster.replicas.contains(id));
        self.random.shuffle(&mut voters);
        voters
    }

    /// A replica. If there is none, a voter is demoted.
    pub(crate) fn replica(&mut self) -> anyhow::Result<Host> {
        if let Some(id) =
            self.intact_nodes().into_iter().find(|id| self.roster.replicas.contains(id))
        {
            return Ok(id);
        }
        let node = self.voters()[0];
        self.take_step(Step::Demote { node })?;
        Ok(node)
    }

    /// The leader, if all members serve and follow it.
    pub(crate) fn common_leader(&self) -> Option<Host> {
        let mut reported_leaders = self
            .intact_nodes()
            .into_iter()
            .map(|id| self.running(id).filter(|it| it.cluster.is_ready())?.cluster.status().leader);
        let first = reported_leaders.next()??;
        reported_leaders.all(|other| other == Some(first)).then_some(first)
    }
}
