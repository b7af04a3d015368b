//! Upload pacing: parts are stored a few at a time, in arrival order, and throttled while messages are being sent.

use std::sync::Arc;

use std::time::Duration;

use parking_lot::Mutex;
use roost_storage::command::Effect;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until};

/// Parts that all uploads at a node store at a time.
const CONCURRENT_PARTS: usize = 8;
/// The upload rate limit while messages are being sent, in bytes per second.
const BYTES_PER_SECOND: u32 = 32 * 1024 * 1024;
/// The leader's rate limit for bucket copies during that time.
const MOVED_PER_SECOND: u32 = 8 * 1024 * 1024;
/// How long throttling lasts after a message.
const THROTTLE_PERIOD: Duration = Duration::from_millis(250);

/// The minimum size charged for a part that is copied to the bucket.
const MIN_MOVED_BYTES: u64 = 64 * 1024;

pub(crate) struct Throttle {
    permits: Arc<Semaphore>,
    last_message: Mutex<Option<Instant>>,
    /// When the next part may begin.
    next: Mutex<Option<Instant>>,
    next_move: Mutex<Option<Instant>>,
}

impl Default for Throttle {
    fn default() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(CONCURRENT_PARTS)),
            last_message: None.into(),
            next: None.into(),
            next_move: None.into(),
        }
    }
}

impl Throttle {
    /// Records an applied entry. Called on the apply path.
    pub(crate) fn applied(&self, effects: &[Effect]) {
        if effects
            .iter()
            .any(|it| matches!(it, Effect::QueueGrew { .. } | Effect::StreamGrew { .. }))
        {
            *self.last_message.lock() = Some(Instant::now());
        }
    }

    pub(super) fn has_messages(&self) -> bool {
        self.last_message.lock().is_some_and(|at| at.elapsed() < THROTTLE_PERIOD)
    }

    /// Waits for a permit to store a part of this length.
    pub(super) async fn acquire(&self, len: u32) -> Option<OwnedSemaphorePermit> {
        let permit = self.permits.clone().acquire_owned().await.ok();
        self.await_slot(&self.next, Duration::from_secs(len.into()) / BYTES_PER_SECOND).await;
        permit
    }

    /// Waits until a part of this length may be copied to the bucket.
    pub(super) async fn throttle_move(&self, len: u32) {
        let len = u64::from(len).max(MIN_MOVED_BYTES);
        self.await_slot(&self.next_move, Duration::from_secs(len) / MOVED_PER_SECOND).await;
    }

    async fn await_slot(&self, next: &Mutex<Option<Instant>>, takes: Duration) {
        let now = Instant::now();
        let begins = {
            let mut next = next.lock();
            let begins = next.filter(|_| self.has_messages()).map_or(now, |next| next.max(now));
            *next = Some(begins + takes);
            begins
        };
        if begins > now {
            sleep_until(begins).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn parts_are_spaced_only_while_messages_are_sent() {
        let message = [Effect::QueueGrew { user: "ann".parse().unwrap(), seq: 1 }];
        for (effects, seconds) in [(&message[..0], 0), (&message[..], 2)] {
            let (pace, began) = (Throttle::default(), Instant::now());
            for _ in 0..=64 {
                pace.applied(effects);
                drop(pace.acquire(BYTES_PER_SECOND / 32).await);
            }
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }
}
