//! How `roost recover` gets the data directory from a running node: it locks a file there.
//!
//! A node that cannot send stops until that lock is released, also by a crash. Any other node refuses, by deleting the file.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use roost_config::LOCK_FILE;
use roost_node::IDENTITY_FILE;
use tokio::time::{Instant, sleep};

const FILE: &str = "recover.lock";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often a node looks for a request.
const NODE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Keeps the directory's node stopped while it lives.
pub(super) struct Request {
    held: Option<(PathBuf, File)>,
    /// Whether a node was running, and waits now.
    pub(super) has_paused_node: bool,
}

fn is_locked(path: &Path) -> bool {
    File::open(path)
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

impl Request {
    /// Asks a running node to stop, and waits for its answer.
    pub(super) async fn make(data: &Path) -> anyhow::Result<Self> {
        let (path, node_lock) = (data.join(FILE), data.join(LOCK_FILE));
        if !data.join(IDENTITY_FILE).exists() {
            return Ok(Self { held: None, has_paused_node: false });
        }
        let file =
            File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        // A node's look at the file takes the lock for a moment.
        if file.try_lock().is_err() {
            sleep(POLL_INTERVAL).await;
            if file.try_lock().is_err() {
                bail!("another `roost recover` runs on {}", data.display());
            }
        }
        let (has_paused_node, until) = (is_locked(&node_lock), Instant::now() + STOP_TIMEOUT);
        while is_locked(&node_lock) && path.exists() && Instant::now() < until {
            sleep(POLL_INTERVAL).await;
        }
        if !path.exists() {
            bail!(
                "nothing was changed: another node runs on {}, and it is starting or can send. `roost status` says what to do",
                data.display()
            );
        }
        Ok(Self { held: Some((path, file)), has_paused_node })
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if let Some((path, _)) = &self.held {
            // Without its lock, the file means nothing.
            let _ = fs::remove_file(path);
        }
    }
}

/// Whether `roost recover` wants the directory, or works on it.
pub(in crate::cli) fn is_made(data: &Path) -> bool {
    is_locked(&data.join(FILE))
}

/// Whether a node runs on the directory, or a command works on its store.
pub(in crate::cli) fn is_in_use(data: &Path) -> bool {
    is_locked(&data.join(LOCK_FILE))
}

/// Resolves once there is a request, and the node cannot send.
pub(in crate::cli) async fn granted(data: &Path, can_send: impl AsyncFn() -> bool) {
    loop {
        sleep(NODE_POLL_INTERVAL).await;
        if is_made(data) {
            if !can_send().await {
                return;
            }
            let _ = fs::remove_file(data.join(FILE));
        }
    }
}

/// Waits until `roost recover` has ended.
pub(in crate::cli) async fn ended(data: &Path) {
    while is_made(data) {
        sleep(POLL_INTERVAL).await;
    }
}
