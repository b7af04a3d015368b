//! A simulated backend that submits commands to any node, as the HTTP API does.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use roost_checker::history::{Answer, Op};
use roost_cluster::{Cluster, Committed, SubmitError};
use roost_storage::command::{Command, Rejection};
use roost_storage::store::{NEWEST_VERSION, Store};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use crate::record::{Caller, Record};
use crate::world::World;

/// How long a node works on a command.
const DEADLINE: Duration = Duration::from_secs(4);
/// The backend's timeout: its node may be paused.
const TIMEOUT: Duration = Duration::from_secs(6);
/// Retry delay.
const RETRY: Duration = Duration::from_millis(200);

/// The backend's identity in the history.
pub(crate) const CALLER: Caller = Caller { process: 800, node: 0 };

/// A command's outcome.
pub(crate) type Submitted = Result<Committed, SubmitError>;

/// A queued command, and the channel for its outcome.
type Request = (Command, oneshot::Sender<Submitted>);
/// Other work for a node.
type Task = Box<dyn FnOnce(Cluster) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// The backend. Clones share it.
#[derive(Clone)]
pub(crate) struct Backend {
    outbox: Arc<Mutex<Vec<Request>>>,
    tasks: Arc<Mutex<Vec<Task>>>,
    /// The [reference store](crate::reference), which has all that is committed.
    pub(crate) store: Arc<Store>,
    stop: Arc<AtomicBool>,
    history: Record,
}

impl Backend {
    /// Creates a backend whose tasks end once `stop` is set.
    pub(crate) fn new(store: Arc<Store>, stop: Arc<AtomicBool>, history: Record) -> Self {
        Self { outbox: Arc::default(), tasks: Arc::default(), store, stop, history }
    }

    /// Whether the faults have ended.
    pub(crate) fn stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Waits until the cluster has formed and activated the newest version.
    pub(crate) async fn ready(&self) {
        while self.store.active_version() < NEWEST_VERSION && !self.stopping() {
            sleep(RETRY).await;
        }
    }

    /// The time of the run, in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        self.history.now_ms()
    }

    /// Waits until this time of the run, or until the faults end.
    pub(crate) async fn sleep_until(&self, at_ms: u64) {
        while self.now_ms() < at_ms && !self.stopping() {
            sleep(RETRY).await;
        }
    }

    /// Retries a valid command until it is accepted, and records it for the checker. If any attempt has an unknown
    /// outcome, so has the call: that attempt may still take effect.
    pub(crate) async fn record(&self, op: Op, command: Command) {
        let call = self.history.begin(CALLER, op);
        match self.submit(command.clone()).await {
            Ok(done) => self.history.ok(CALLER, call, Answer::Done { applied: done.index }),
            Err(why) => {
                self.history.unknown(CALLER, call, &why.to_string());
                self.retry_until_known(command).await.expect("the command is valid");
            }
        }
    }

    /// Pipelines commands to one node. Returns their outcomes in order.
    pub(crate) async fn submit_all(&self, commands: Vec<Command>) -> Vec<Submitted> {
        let mut waiting = Vec::new();
        for command in commands {
            let (sender, receiver) = oneshot::channel();
            self.outbox.lock().push((command, sender));
            waiting.push(receiver);
        }
        let until = Instant::now() + TIMEOUT;
        let mut outcomes = Vec::new();
        for receiver in waiting {
            let outcome = timeout(until.saturating_duration_since(Instant::now()), receiver).await;
            let outcome = outcome.ok().and_then(Result::ok);
            outcomes.push(outcome.unwrap_or(Err(SubmitError::DeadlineExceeded)));
        }
        outcomes
    }

    /// Submits one command, once.
    pub(crate) async fn submit(&self, command: Command) -> Submitted {
        self.submit_all(vec![command]).await.pop().expect("one command, one outcome")
    }

    /// Runs a task on any node; `None` on timeout.
    pub(crate) async fn run_on_any_node<T: Send + 'static, F: Future<Output = T> + Send>(
        &self,
        work: impl FnOnce(Cluster) -> F + Send + 'static,
    ) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        self.tasks
            .lock()
            .push(Box::new(|cluster| Box::pin(async { drop(sender.send(work(cluster).await)) })));
        timeout(TIMEOUT, receiver).await.ok()?.ok()
    }

    /// Repeats a command until the store has accepted or rejected it.
    pub(crate) async fn retry_until_known(&self, command: Command) -> Result<Committed, Rejection> {
        loop {
            match self.submit(command.clone()).await {
                Ok(committed) => return Ok(committed),
                Err(SubmitError::Rejected(Rejection::NotYet(_))) => {}
                Err(SubmitError::Rejected(rejection)) => return Err(rejection),
                Err(_) => {}
            }
            sleep(RETRY).await;
        }
    }
}

impl World {
    /// Passes this turn's backend commands to a running member.
    pub(crate) fn deliver_commands(&mut self) {
        let requests = std::mem::take(&mut *self.backend.outbox.lock());
        let tasks = std::mem::take(&mut *self.backend.tasks.lock());
        if requests.is_empty() && tasks.is_empty() {
            return;
        }
        let mut members = self.members();
        members.retain(|id| self.running(*id).is_some());
        if members.is_empty() {
            return;
        }
        let id = *self.random.pick(&members);
        self.trace.line(&format!("the back end submits {} commands to node {id}", requests.len()));
        for (command, _) in &requests {
            self.reference.causes.record_request(command);
        }
        let Some(running) = self.running(id) else { return };
        for task in tasks {
            running.runtime.spawn(task(running.cluster.clone()));
        }
        for (command, sender) in requests {
            let cluster = running.cluster.clone();
            running.runtime.spawn(async move {
                // The backend may have given up.
                let _ = sender.send(cluster.submit(command, Instant::now() + DEADLINE).await);
            });
        }
    }
}
