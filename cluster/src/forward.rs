//! Forwarding commands to the leader.
//!
//! One task per node collects commands, in submission order, into numbered batches, and keeps a [window](Batches) of
//! them in flight to the local or remote leader. The store applies a batch only after its predecessor, which preserves
//! each connection's order across elections and retries. After a failure, no new batch is sent until the failed ones
//! have been resent, oldest first.
//!
//! A batch with an unknown outcome is resent under the same number until its commands' deadlines. The log
//! [identifies](roost_storage::command::Forwarded) each batch, so the store applies it once and returns the original
//! replies for a duplicate. It does not keep rejection reasons, so a rejection after an unknown attempt is reported as
//! unknown.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use roost_raft::jobs::{self, Job};
use roost_raft::{NodeId, ProposeError, Timing};
use roost_storage::command::{Command, Outcome};
use roost_storage::planted::{self, Bug};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use crate::batch::{Batches, Size};
use crate::group::Group;
use crate::latency::Latencies;
use crate::lazy::Due;
use crate::outcome::{Committed, SubmitError};
use crate::propose::{BatchId, Proposer};
use crate::wire::{Answer, Call, LeaderError, Origin, Predecessor, millis};

/// Commands that may wait on this node.
pub(crate) const MAX_WAITING_COMMANDS: usize = 65_536;
/// Bytes of command content that may wait on this node.
pub(crate) const MAX_WAITING_BYTES: usize = 64 * 1024 * 1024;
/// Timeout of one attempt, after which the leader is resolved again.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Retry delay when there is no event to wait for.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// A command and its reply channel.
struct QueuedCommand {
    command: Command,
    due: Due,
    reply: oneshot::Sender<Result<Committed, SubmitError>>,
}

/// Handle for forwarding commands. Clones share the queue.
#[derive(Clone)]
pub(crate) struct Forwarder {
    queue: mpsc::Sender<QueuedCommand>,
    waiting_bytes: Arc<AtomicUsize>,
    hurried: Arc<Notify>,
    /// The log index of the newest batch whose outcomes were reported, rejections too.
    pub(crate) decided: Arc<AtomicU64>,
}

/// The route by which batches reach the leader.
struct Route {
    group: Group,
    proposer: Proposer,
    latencies: Arc<Latencies>,
    incarnation: u64,
    decided: Arc<AtomicU64>,
}

impl Forwarder {
    /// Starts the task.
    pub(crate) fn start(
        group: Group,
        proposer: Proposer,
        latencies: Arc<Latencies>,
        incarnation: u64,
    ) -> Self {
        let (queue, waiting) = mpsc::channel(MAX_WAITING_COMMANDS);
        let waiting_bytes = Arc::new(AtomicUsize::new(0));
        // It outlives the replica, to refuse commands with the right error.
        let jobs = group.jobs().new_group();
        let (decided, hurried) = (Arc::default(), Arc::default());
        let route =
            Route { group, proposer, latencies, incarnation, decided: Arc::clone(&decided) };
        let run = run(route, waiting, waiting_bytes.clone(), Arc::clone(&hurried));
        jobs.spawn_critical(Job::on_demand("forwarder"), run.boxed());
        Self { queue, waiting_bytes, hurried, decided }
    }

    /// Ends the wait of the lazy commands that are queued.
    pub(crate) fn hurry(&self) {
        self.hurried.notify_one();
    }

    /// Queues a command. Its order is fixed by this call.
    pub(crate) fn submit(
        &self,
        command: Command,
        due: Due,
    ) -> Result<oneshot::Receiver<Result<Committed, SubmitError>>, SubmitError> {
        let bytes = command.encoded_len();
        // Count before queueing, since the task may dequeue and subtract it at once.
        let before = self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        let (reply, outcome) = oneshot::channel();
        let waiting = QueuedCommand { command, due, reply };
        let queued = match before + bytes > MAX_WAITING_BYTES {
            true => Err(SubmitError::Overloaded),
            false => self.queue.try_send(waiting).map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => SubmitError::Overloaded,
                mpsc::error::TrySendError::Closed(_) => SubmitError::Stopped,
            }),
        };
        if queued.is_err() {
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
        queued.map(|()| outcome)
    }
}

async fn run(
    route: Route,
    queue: mpsc::Receiver<QueuedCommand>,
    waiting_bytes: Arc<AtomicUsize>,
    hurried: Arc<Notify>,
) {
    let mut batches = Batches::of(queue, route.group.timing());
    let mut window = Window::new(&route);
    let size_of = |waiting: &QueuedCommand| Size::of(&route.group.replica, &waiting.command);
    let lazy_until = |waiting: &QueuedCommand| waiting.due.lazy_until;
    loop {
        let is_open = batches.is_open() && window.is_open();
        let is_running = jobs::idle(async {
            tokio::select! {
                biased;
                Some(event) = window.events.next() => window.on_event(event),
                // One command that is not lazy takes the others along.
                () = hurried.notified() => if let Some(first) = batches.first_mut() {
                    first.due.lazy_until = None;
                },
                next = batches.next(size_of, lazy_until), if is_open => {
                    let Some((commands, size)) = next else { return false };
                    waiting_bytes.fetch_sub(size.bytes, Ordering::Relaxed);
                    window.add(commands, size.bytes);
                }
            }
            true
        });
        if !is_running.await {
            return;
        }
        while window.settle_oldest() {
            batches.done(route.latencies.depths().forwarding);
        }
        window.send_from_oldest();
    }
}

/// A batch that is not settled. A number always names the same commands.
struct Batch {
    origin: Origin,
    commands: Vec<QueuedCommand>,
    bytes: usize,
    /// The latest deadline of its commands.
    deadline: Instant,
    /// Whether an attempt may have taken effect.
    is_unknown: bool,
    state: State,
}

enum State {
    /// It waits for its first or next attempt.
    Unsent,
    InFlight,
    Ended(Result<(u64, Vec<Outcome>), SubmitError>),
}

enum Event {
    /// An attempt of the batch with this number has ended.
    AttemptResult(u64, Target, AttemptResult),
    PauseEnded,
}

/// The unsettled batches, whose numbers are consecutive.
struct Window<'a> {
    route: &'a Route,
    batches: VecDeque<Batch>,
    events: FuturesUnordered<BoxFuture<'a, Event>>,
    last_number: u64,
    /// Where the latest attempt went.
    target: Option<Target>,
    /// The leader that a refusal named.
    hint: Option<NodeId>,
    is_paused: bool,
}

/// One attempt's result.
enum AttemptResult {
    Done(u64, Vec<Outcome>),
    /// Nothing was done; this node may lead instead.
    Redirect(Option<NodeId>),
    Unknown,
    TooLarge,
    Stopped,
}

impl<'a> Window<'a> {
    fn new(route: &'a Route) -> Self {
        let (batches, events) = Default::default();
        Self { route, batches, events, last_number: 0, target: None, hint: None, is_paused: false }
    }

    fn is_open(&self) -> bool {
        self.batches.iter().all(|batch| !matches!(batch.state, State::Unsent))
    }

    /// Numbers a batch, and sends it behind those in flight if their leader still leads.
    fn add(&mut self, mut commands: Vec<QueuedCommand>, bytes: usize) {
        expire(&mut commands, false);
        self.last_number += 1;
        let origin =
            Origin { incarnation: self.route.incarnation, batch: self.last_number, attempt: 0 };
        let deadline = commands.iter().map(|it| it.due.deadline).max().unwrap_or_else(Instant::now);
        let index = self.batches.len();
        self.batches.push_back(Batch {
            origin,
            commands,
            bytes,
            deadline,
            is_unknown: false,
            state: State::Unsent,
        });
        if index > 0
            && let Some(target) = self.target
            && target.known_leader == self.route.group.replica.leader()
        {
            self.send_from(index, target);
        }
    }

    fn on_event(&mut self, event: Event) {
        let Event::AttemptResult(number, target, result) = event else {
            self.is_paused = false;
            return;
        };
        let Some(position) = self.batches.iter().position(|it| it.origin.batch == number) else {
            return;
        };
        let (batch, mut hint) = (&mut self.batches[position], None);
        batch.state = match result {
            AttemptResult::Done(index, outcomes) if outcomes.len() == batch.commands.len() => {
                State::Ended(Ok((index, outcomes)))
            }
            AttemptResult::Done(..) | AttemptResult::Unknown => {
                batch.is_unknown = true;
                State::Unsent
            }
            AttemptResult::Redirect(other) => {
                hint = other.filter(|other| *other != target.leader);
                State::Unsent
            }
            AttemptResult::TooLarge => State::Ended(Err(SubmitError::Overloaded)),
            // Only the local Raft instance stopped: the entry may already be in the log and replicated.
            AttemptResult::Stopped => State::Ended(Err(stopped_error(true))),
        };
        if position == 0 && matches!(batch.state, State::Unsent) {
            let until = batch.deadline.min(Instant::now() + RETRY_PAUSE);
            self.hint = hint;
            if hint.is_none() {
                self.pause(target.known_leader, until);
            }
        }
    }

    /// Pauses until the leader differs from `known_leader`, or until the deadline.
    fn pause(&mut self, known_leader: Option<NodeId>, until: Instant) {
        self.is_paused = true;
        let changed =
            self.route.group.replica.wait_leader(move |leader| Some(leader) != known_leader, until);
        self.events.push(changed.map(|_| Event::PauseEnded).boxed());
    }

    /// Answers the commands of the oldest batch, if it has ended or must be abandoned.
    fn settle_oldest(&mut self) -> bool {
        let (group, is_alone) = (&self.route.group, self.batches.len() == 1);
        let Some(batch) = self.batches.front_mut() else { return false };
        let (commands, unknown) = (&mut batch.commands, batch.is_unknown);
        match &mut batch.state {
            State::InFlight => return false,
            State::Ended(Ok((index, outcomes))) => {
                self.route.decided.fetch_max(*index, Ordering::AcqRel);
                reply_all(take(commands), *index, take(outcomes), unknown);
            }
            State::Ended(Err(error)) => fail_all(take(commands), error),
            State::Unsent if has_stopped(group) => {
                fail_all(take(commands), &stopped_error(unknown));
            }
            // Its successors depend on its number and its length.
            State::Unsent if !is_alone && batch.deadline > Instant::now() => return false,
            State::Unsent => {
                let len = commands.len();
                expire(commands, unknown);
                if !commands.is_empty() {
                    if commands.len() < len {
                        self.last_number += 1;
                        batch.origin.batch = self.last_number;
                    }
                    return false;
                }
            }
        }
        self.batches.pop_front();
        true
    }

    /// Sends the batches that wait, once none before them is in flight.
    fn send_from_oldest(&mut self) {
        let is_due = |batch: &&Batch| !self.is_paused && matches!(batch.state, State::Unsent);
        let Some(oldest) = self.batches.front().filter(is_due) else { return };
        let (deadline, known_leader) = (oldest.deadline, self.route.group.replica.leader());
        match self.hint.take().or(known_leader) {
            Some(leader) => self.send_from(0, Target { leader, known_leader }),
            None => self.pause(None, deadline.min(self.route.group.deadline(ATTEMPT_TIMEOUT))),
        }
    }

    fn send_from(&mut self, first: usize, target: Target) {
        self.target = Some(target);
        let (mut after, mut bytes) = (None, 0);
        for (index, batch) in self.batches.iter_mut().enumerate() {
            bytes += batch.bytes;
            if index >= first && matches!(batch.state, State::Unsent) {
                // It is abandoned once it is the oldest, and nothing can be applied behind it until then.
                if index > 0 && batch.deadline <= Instant::now() {
                    return;
                }
                // It crosses a link to the leader and one from there, behind the earlier ones.
                let timeout =
                    self.route.group.deadline(ATTEMPT_TIMEOUT) + 2 * Timing::transfer(bytes);
                let commands = batch.commands.iter().map(|it| it.command.clone()).collect();
                batch.origin.attempt += 1;
                batch.state = State::InFlight;
                let origin = batch.origin;
                let is_lazy = batch.commands.iter().all(|it| it.due.lazy_until.is_some());
                let due = Due::at_leader(batch.deadline.min(timeout), is_lazy);
                let result = attempt(self.route, target, origin, after, commands, due);
                self.events.push(
                    result.map(move |it| Event::AttemptResult(origin.batch, target, it)).boxed(),
                );
            }
            after = Some(Predecessor {
                settled: batch.origin.batch - index as u64 - 1,
                len: batch.commands.len() as u32,
                attempt: matches!(batch.state, State::InFlight).then_some(batch.origin.attempt),
            });
        }
    }
}

fn has_stopped(group: &Group) -> bool {
    group.transport.removal().stops()
        || (group.replica.leader().is_none()
            && group.replica.status().role == roost_raft::Role::Stopped)
}

/// The error for a command whose node stopped on a fault. A command that was already proposed may still commit.
fn stopped_error(unknown: bool) -> SubmitError {
    if unknown && !planted::is(Bug::UndoneWhenStopped) {
        SubmitError::DeadlineExceeded
    } else {
        SubmitError::Stopped
    }
}

/// Ends the commands whose deadline has come.
fn expire(batch: &mut Vec<QueuedCommand>, unknown: bool) {
    let now = Instant::now();
    // While an attempt may still be in the log, every command of the batch must stay in it, or a
    // later attempt would be another batch.
    if unknown && batch.iter().any(|waiting| waiting.due.deadline > now) {
        return;
    }
    let error = if unknown { SubmitError::DeadlineExceeded } else { SubmitError::NotAvailable };
    fail_all(batch.extract_if(.., |waiting| waiting.due.deadline <= now).collect(), &error);
}

fn fail_all(batch: Vec<QueuedCommand>, error: &SubmitError) {
    for waiting in batch {
        // Nobody waits any more if the session ended.
        let _ = waiting.reply.send(Err(error.clone()));
    }
}

fn reply_all(batch: Vec<QueuedCommand>, index: u64, outcomes: Vec<Outcome>, unknown: bool) {
    for (waiting, outcome) in batch.into_iter().zip(outcomes) {
        let result = match outcome {
            Ok(reply) => Ok(Committed { reply, index }),
            Err(_) if unknown => Err(SubmitError::DeadlineExceeded),
            Err(rejection) => Err(SubmitError::Rejected(rejection)),
        };
        let _ = waiting.reply.send(result);
    }
}

/// The destination of an attempt.
#[derive(Clone, Copy)]
struct Target {
    leader: NodeId,
    /// The leader that this node knew. A leader that is handing over names its successor before
    /// any other node knows it, and the transfer may fail.
    known_leader: Option<NodeId>,
}

async fn attempt(
    route: &Route,
    Target { leader, known_leader }: Target,
    origin: Origin,
    after: Option<Predecessor>,
    commands: Vec<Command>,
    due: Due,
) -> AttemptResult {
    if leader == route.group.node_id {
        return match route
            .proposer
            .propose(Some(BatchId::of(leader, origin, after)), commands, due)
            .await
        {
            Ok(proposed) => AttemptResult::Done(proposed.index, proposed.outcomes),
            Err(ProposeError::NotLeader(other)) => AttemptResult::Redirect(other),
            Err(ProposeError::Unknown) => AttemptResult::Unknown,
            Err(ProposeError::TooLarge) => AttemptResult::TooLarge,
            Err(ProposeError::Stopped) => AttemptResult::Stopped,
        };
    }
    let node = route.group.replica.members().get(&leader).cloned();
    let until = |time: Instant| millis(time.saturating_duration_since(Instant::now()));
    let (shard, deadline, ttl_ms) = (route.group.shard, due.deadline, until(due.deadline));
    let call = match (after, due.lazy_until.map(until)) {
        (_, Some(wait_ms)) => {
            Call::ForwardDeferred { shard, origin, after, ttl_ms, wait_ms, commands }
        }
        (Some(after), None) => Call::ForwardAfter { shard, origin, after, ttl_ms, commands },
        (None, None) => Call::Forward { shard, origin, ttl_ms, commands },
    };
    let is_new_leader = |newest| newest != leader && Some(newest) != known_leader;
    let answer = tokio::select! {
        answer = route.group.transport.call(leader, node.as_ref(), &call, deadline) => answer,
        // The leader has changed, so stop waiting for the old one.
        Some(_) = route.group.replica.wait_leader(is_new_leader, deadline) => return AttemptResult::Unknown,
    };
    match answer {
        Ok(Answer::Forward(Ok((index, outcomes)))) => AttemptResult::Done(index, outcomes),
        Ok(Answer::Forward(Err(LeaderError::NotLeader(other)))) => AttemptResult::Redirect(other),
        Ok(Answer::Forward(Err(LeaderError::TooLarge))) => AttemptResult::TooLarge,
        Ok(Answer::Forward(Err(LeaderError::Unknown | LeaderError::Stale))) => {
            AttemptResult::Unknown
        }
        Ok(Answer::Refused(_)) | Err(roost_raft::TransportError::Unreachable(_)) => {
            AttemptResult::Redirect(None)
        }
        Ok(_) | Err(_) => AttemptResult::Unknown,
    }
}
