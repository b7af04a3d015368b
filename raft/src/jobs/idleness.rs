//! Whether a node is idle, so that the jobs that only react to its work can sleep.
//!
//! Every change of the replicated state begins with a write to the log, and a lost leader or peer shows in a failed call
//! or an election. Each of these wakes the node.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::{Jobs, idle, tick_after, until};

/// A node is idle after one whole period of this length without work.
const PERIOD: Duration = Duration::from_secs(4);

#[derive(Debug, Default)]
pub(super) struct Idleness {
    /// Whether the node was woken in this period.
    has_work: AtomicBool,
    pub(super) is_idle: watch::Sender<bool>,
}

impl Jobs {
    /// Keeps the node from being idle for the next four seconds.
    pub fn wake(&self) {
        let Idleness { has_work, is_idle } = &self.shared.idleness;
        if !has_work.load(Ordering::SeqCst) && !has_work.swap(true, Ordering::SeqCst) {
            is_idle.send_if_modified(std::mem::take);
        }
    }

    /// Whether the node has had no work for some seconds.
    pub fn is_idle(&self) -> bool {
        *self.shared.idleness.is_idle.borrow()
    }

    /// Waits until the node is not idle.
    pub async fn awake(&self) {
        until(&self.shared.idleness.is_idle, false).await;
    }

    /// Sleeps for `interval`. On an idle node, it first waits for work, and returns if `idle_interval` passes without any.
    pub async fn sleep(&self, interval: Duration, idle_interval: Duration) {
        if self.finds_work(interval, idle_interval).await {
            sleep(interval).await;
        }
    }

    /// The first part of [`Self::sleep`]. Returns whether the second follows.
    pub(super) async fn finds_work(&self, interval: Duration, idle_interval: Duration) -> bool {
        let is_asleep = idle_interval > interval && self.is_idle();
        !is_asleep || timeout(idle_interval, self.awake()).await.is_ok()
    }

    /// Declares the node idle whenever it has had no work, and `is_settled`.
    pub(crate) async fn follow_idleness(&self, is_settled: impl Fn() -> bool) {
        let Idleness { has_work, is_idle } = &self.shared.idleness;
        while tick_after(PERIOD).await {
            if !has_work.swap(false, Ordering::SeqCst) && is_settled() {
                // Read under the channel's lock, so that no wake-up is missed.
                is_idle.send_modify(|is_idle| *is_idle = !has_work.load(Ordering::SeqCst));
                idle(self.awake()).await;
            }
        }
    }
}
