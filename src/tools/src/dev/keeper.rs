//! Supervises one node of `roost dev`: forwards its output, and restarts it when it exits.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use roost_config::LOCK_FILE;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::dev::{KILL, READY};
use crate::output::note;

/// Graceful shutdown timeout.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(15);
/// Poll interval for a node's directory lock.
const LOCK_INTERVAL: Duration = Duration::from_millis(50);
/// The restart delay starts here, and doubles up to the maximum.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(16);

/// An event from a node's keeper task.
pub(super) enum Event {
    /// The node is ready.
    Ready(u64),
    /// The chat page requested that this node be killed.
    Kill(u64),
    /// The node exited before it was ever ready, with the reason.
    Failed(u64, String),
    /// The node has exited and will not be restarted.
    Ended,
}

/// Control signals for a node's supervisor.
#[derive(Clone)]
pub(super) struct Controls {
    /// True once all nodes are to stop.
    pub(super) stop: watch::Receiver<bool>,
    /// Kills the node once.
    pub(super) kill: Arc<Notify>,
}

/// Waits for a node orphaned by a killed supervisor to exit. On timeout, the new node reports the conflict.
pub(super) async fn await_predecessor(folder: &Path) {
    let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
    while Instant::now() < deadline {
        match File::open(folder.join(LOCK_FILE)).map(|file| file.try_lock()) {
            Ok(Err(TryLockError::WouldBlock)) => sleep(LOCK_INTERVAL).await,
            _ => return,
        }
    }
}

/// The outcome of one run of a node's process.
struct RunOutcome {
    /// Whether it was ready.
    ready: bool,
    /// Whether it ended by its own decision, rather than by a signal.
    exited_itself: bool,
    /// A description of the exit.
    end: String,
}

/// Restarts one node until a stop is requested. A node that exits before it was ever ready (port in use, unusable
/// folder) is not restarted.
pub(super) async fn supervise(
    id: u64,
    mut command: Command,
    mut controls: Controls,
    events: mpsc::Sender<Event>,
) {
    let mut pause = INITIAL_BACKOFF;
    let mut was_ever_ready = false;
    while !*controls.stop.borrow() {
        let outcome = match command.spawn() {
            Ok(child) => run_once(id, child, &mut controls, &events).await,
            Err(error) => RunOutcome {
                ready: false,
                exited_itself: true,
                end: format!("cannot run: {error}"),
            },
        };
        was_ever_ready |= outcome.ready;
        if *controls.stop.borrow() {
            break;
        }
        if outcome.exited_itself && !was_ever_ready {
            let _ = events.send(Event::Failed(id, outcome.end)).await;
            break;
        }
        pause = if outcome.ready { INITIAL_BACKOFF } else { pause };
        note!("node-{id} | {}; starting it again in {} s", outcome.end, pause.as_secs());
        tokio::select! {
            () = sleep(pause) => {}
            _ = controls.stop.wait_for(|stop| *stop) => {}
        }
        pause = (pause * 2).min(MAX_BACKOFF);
    }
    // The supervisor keeps receiving until every node's task has ended.
    let _ = events.send(Event::Ended).await;
}

/// Runs a node's process once: forwards its output, and stops it on request.
async fn run_once(
    id: u64,
    mut child: Child,
    Controls { stop, kill }: &mut Controls,
    events: &mpsc::Sender<Event>,
) -> RunOutcome {
    let mut stdin = child.stdin.take();
    let stdout =
        child.stdout.take().map(|pipe| tokio::spawn(report_ready(id, pipe, events.clone())));
    let stderr = child.stderr.take().map(|pipe| tokio::spawn(forward_output(id, pipe)));
    let ended = tokio::select! {
        ended = child.wait() => Some(ended),
        () = kill.notified() => child.start_kill().err().map(Err),
        _ = stop.wait_for(|stop| *stop) => {
            drop(stdin.take());
            None
        }
    };
    let ended = match ended {
        Some(ended) => ended,
        None => await_exit(id, &mut child).await,
    };
    let ready = match stdout {
        Some(task) => task.await.unwrap_or(false),
        None => false,
    };
    if let Some(task) = stderr {
        let _ = task.await;
    }
    let (exited_itself, end) = match ended {
        Ok(status) => (status.code().is_some(), format!("exited unexpectedly ({status})")),
        Err(error) => (false, format!("cannot be waited for: {error}")),
    };
    RunOutcome { ready, exited_itself, end }
}

/// Waits for a graceful shutdown, and kills the node on timeout.
async fn await_exit(id: u64, child: &mut Child) -> std::io::Result<ExitStatus> {
    if let Ok(ended) = timeout(SHUTDOWN_TIMEOUT, child.wait()).await {
        return ended;
    }
    note!("node-{id} | did not stop in {} s; killing it", SHUTDOWN_TIMEOUT.as_secs());
    child.start_kill()?;
    child.wait().await
}

/// Reads a node's stdout to its end, and reports readiness. Returns whether it was ever ready.
async fn report_ready(id: u64, pipe: impl AsyncRead + Unpin, events: mpsc::Sender<Event>) -> bool {
    let mut lines = BufReader::new(pipe).lines();
    let mut ready = false;
    while let Ok(Some(line)) = lines.next_line().await {
        if line == READY {
            ready = true;
            let _ = events.send(Event::Ready(id)).await;
        } else if let Some(node) = line.strip_prefix(KILL).and_then(|node| node.parse().ok()) {
            let _ = events.send(Event::Kill(node)).await;
        } else {
            note!("node-{id} | {line}");
        }
    }
    ready
}

/// Forwards a node's output, prefixing each line with its name.
async fn forward_output(id: u64, pipe: impl AsyncRead + Unpin) {
    let mut lines = BufReader::new(pipe).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        note!("node-{id} | {line}");
    }
}
