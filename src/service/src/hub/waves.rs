//! Batched wake-ups ("waves") for messages with many online recipients, run outside the apply path.
//!
//! A wave wakes sessions in slices and yields between them, so commits continue. A session whose queue grows again
//! before its turn is woken once, and pushes one frame. If queues grew again during their wave, or twice before it, the
//! next wave is delayed while more messages arrive. Otherwise there is no delay.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::notifier::Notifier;

/// Fewer sessions than this are woken at once, without a wave.
pub(crate) const MIN_WAVE: usize = 64;
/// [`MIN_WAVE`] for the simulation, which has few clients.
pub(crate) const MIN_SIMULATED_WAVE: usize = 3;
/// Sessions that are woken before other tasks get their turn.
const WAKE_BATCH: usize = 32;
/// The ratio of a pause to its wave's duration, if all of the wave's queues grew again.
const PAUSE_PER_WAVE: u32 = 2;
/// The minimum assumed cost per session: with several workers, waking is faster than the pushes that it causes.
const SESSION_COST: Duration = Duration::from_micros(10);
/// The timer cannot wait for less.
const MIN_PAUSE: Duration = Duration::from_millis(1);
/// A pause ends when no message has come for so long: the senders may be waiting for these pushes.
const IDLE_GAP: Duration = Duration::from_millis(4);
/// The longest that a push waits for later messages.
const MAX_PAUSE: Duration = Duration::from_millis(50);

/// The sessions that wait for their wake-up.
#[derive(Debug, Default)]
pub(crate) struct Waves {
    state: Mutex<State>,
    has_work: Notify,
}

#[derive(Debug, Default)]
struct State {
    next: Vec<Arc<Notifier>>,
    /// The number of the wave in progress, if there is one.
    current: Option<u16>,
    /// How often a queue grew again, since the last wave ended.
    repeats: usize,
}

impl Waves {
    /// Wakes these sessions with the next wave.
    pub(crate) fn add(&self, notifiers: &[&Arc<Notifier>]) {
        let mut state = self.state.lock();
        for notifier in notifiers {
            let joins = notifier.join_wave();
            if joins {
                state.next.push(Arc::clone(notifier));
            }
            if !joins || state.current == Some(notifier.last_wave()) {
                state.repeats += 1;
            }
        }
        drop(state);
        self.has_work.notify_one();
    }

    /// Runs waves as sessions are added. Never returns.
    pub(crate) async fn run(&self) {
        // Wave number 0 is reserved for "none".
        for number in (1..=u16::MAX).cycle() {
            jobs::idle(self.has_work.notified()).await;
            let pause = self.wave(number).await;
            if pause >= MIN_PAUSE {
                self.coalesce(Instant::now() + pause).await;
            }
        }
    }

    async fn coalesce(&self, end: Instant) {
        while Instant::now() < end
            && timeout_at(end.min(Instant::now() + IDLE_GAP), self.has_work.notified())
                .await
                .is_ok()
        {}
        if !self.state.lock().next.is_empty() {
            self.has_work.notify_one();
        }
    }

    /// Wakes the waiting sessions. Returns the pause before the next wave.
    async fn wave(&self, number: u16) -> Duration {
        let started = Instant::now();
        let wave = {
            let mut state = self.state.lock();
            state.current = Some(number);
            std::mem::take(&mut state.next)
        };
        for (index, slice) in wave.chunks(WAKE_BATCH).enumerate() {
            if index > 0 {
                yield_now().await;
            }
            for notifier in slice {
                notifier.leave_wave(number);
            }
        }
        let mut state = self.state.lock();
        state.current = None;
        let repeats = std::mem::take(&mut state.repeats).min(wave.len());
        let took = started.elapsed().max(SESSION_COST.mul_f64(wave.len() as f64));
        (took * PAUSE_PER_WAVE).mul_f64(repeats as f64 / wave.len().max(1) as f64).min(MAX_PAUSE)
    }
}
