//! One node of `roost dev`: runs it, passes its lines on, and starts it again when it ends by itself.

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

/// How long a node may take to stop by itself.
const GRACE: Duration = Duration::from_secs(15);
/// Poll interval for a node's directory lock.
const LOCK_INTERVAL: Duration = Duration::from_millis(50);
/// The first pause before a node is started again; it doubles up to the longest.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(16);

/// What the supervisor learns from a node's keeper.
pub(super) enum Event {
    /// The node is ready.
    Ready(u64),
    /// Somebody on the node's chat page wants this node killed.
    Kill(u64),
    /// The node gave up before it was ever ready, and why.
    Failed(u64, String),
    /// The node has ended for good.
    Ended,
}

/// How a keeper is told what to do with its node.
#[derive(Clone)]
pub(super) struct Orders {
    /// True once all nodes are to stop.
    pub(super) stop: watch::Receiver<bool>,
    /// Kills the node once.
    pub(super) kill: Arc<Notify>,
}

/// Waits while a node of an earlier supervisor, which was killed, is still about to end. One that
/// does not end in time is left to the new node, which says so.
pub(super) async fn predecessor_ends(folder: &Path) {
    let deadline = Instant::now() + GRACE;
    while Instant::now() < deadline {
        match File::open(folder.join(LOCK_FILE)).map(|file| file.try_lock()) {
            Ok(Err(TryLockError::WouldBlock)) => sleep(LOCK_INTERVAL).await,
            _ => return,
        }
    }
}

/// The outcome of one run of a node's process.
struct Life {
    /// Whether it was ready.
    ready: bool,
    /// Whether it ended by its own decision, rather than by a signal.
    gave_up: bool,
    /// How it ended, in words.
    end: String,
}

/// Keeps one node running until it is told to stop. A node that gives up before it was ever ready
/// (its port is taken, its folder unusable) is not tried again: somebody must look at it.
pub(super) async fn keep(
    id: u64,
    mut command: Command,
    mut orders: Orders,
    events: mpsc::Sender<Event>,
) {
    let mut pause = FIRST_PAUSE;
    let mut proven = false;
    while !*orders.stop.borrow() {
        let life = match command.spawn() {
            Ok(child) => live(id, child, &mut orders, &events).await,
            Err(error) => Life { ready: false, gave_up: true, end: format!("cannot run: {error}") },
        };
        proven |= life.ready;
        if *orders.stop.borrow() {
            break;
        }
        if life.gave_up && !proven {
            let _ = events.send(Event::Failed(id, life.end)).await;
            break;
        }
        pause = if life.ready { FIRST_PAUSE } else { pause };
        note!("node-{id} | {}; starting it again in {} s", life.end, pause.as_secs());
        tokio::select! {
            () = sleep(pause) => {}
            _ = orders.stop.wait_for(|stop| *stop) => {}
        }
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
    // The supervisor ends only after every keeper: it listens until then.
    let _ = events.send(Event::Ended).await;
}

/// Runs a node's process once: forwards its output, and stops it on request.
async fn live(
    id: u64,
    mut child: Child,
    Orders { stop, kill }: &mut Orders,
    events: &mpsc::Sender<Event>,
) -> Life {
    let mut stdin = child.stdin.take();
    let stdout =
        child.stdout.take().map(|pipe| tokio::spawn(report_ready(id, pipe, events.clone())));
    let stderr = child.stderr.take().map(|pipe| tokio::spawn(pass_on(id, pipe)));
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
        None => end_in_grace(id, &mut child).await,
    };
    let ready = match stdout {
        Some(task) => task.await.unwrap_or(false),
        None => false,
    };
    if let Some(task) = stderr {
        let _ = task.await;
    }
    let (gave_up, end) = match ended {
        Ok(status) => (status.code().is_some(), format!("exited unexpectedly ({status})")),
        Err(error) => (false, format!("cannot be waited for: {error}")),
    };
    Life { ready, gave_up, end }
}

/// Waits for a node that was told to stop; kills it if it takes too long.
async fn end_in_grace(id: u64, child: &mut Child) -> std::io::Result<ExitStatus> {
    if let Ok(ended) = timeout(GRACE, child.wait()).await {
        return ended;
    }
    note!("node-{id} | did not stop in {} s; killing it", GRACE.as_secs());
    child.start_kill()?;
    child.wait().await
}

/// Reads a node's stdout to its end, and tells what it says there; returns whether it was ever ready.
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

/// Passes a node's lines on with its name before them.
async fn pass_on(id: u64, pipe: impl AsyncRead + Unpin) {
    let mut lines = BufReader::new(pipe).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        note!("node-{id} | {line}");
    }
}
