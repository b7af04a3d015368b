//! Distinguishes a slow link from a silent node by tracking bytes rather than whole frames.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::AsyncRead;
use tokio::time::{Instant, timeout_at};
use tokio_util::io::InspectReader;

/// Inbound traffic timing of one connection, or of a client's successive connections. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Traffic(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    received_at: Instant,
    /// Whether bytes have arrived since the end of the last frame.
    is_in_frame: bool,
    /// Whether `connect` was answered. Handshake round trips do not count as transfer time.
    is_connected: bool,
    /// The gap before the latest bytes; zero if they began a frame.
    last_gap: Duration,
    /// The total time that frames took to arrive.
    receive_time: Duration,
}

impl Traffic {
    pub(crate) fn new() -> Self {
        let (received_at, last_gap, receive_time) =
            (Instant::now(), Duration::ZERO, Duration::ZERO);
        let state =
            State { received_at, is_in_frame: false, is_connected: false, last_gap, receive_time };
        Self(Arc::new(Mutex::new(state)))
    }

    /// An attempt to connect begins, or has succeeded.
    pub(crate) fn set_connected(&self, is_connected: bool) {
        self.0.lock().is_connected = is_connected;
    }

    /// Records that bytes arrived.
    pub(crate) fn record_received(&self) {
        let (state, now) = (&mut *self.0.lock(), Instant::now());
        let gap = if state.is_connected { now - state.received_at } else { Duration::ZERO };
        // The wait for a frame's first bytes counts as transfer time only up to the previous gap.
        state.receive_time += if state.is_in_frame { gap } else { gap.min(state.last_gap) };
        state.last_gap = if state.is_in_frame { gap } else { Duration::ZERO };
        (state.received_at, state.is_in_frame) = (now, true);
    }

    /// Wraps a stream, so that each read of some bytes is recorded.
    pub(crate) fn meter<S: AsyncRead>(&self, stream: S) -> Metered<S> {
        let traffic = self.clone();
        let record = move |bytes: &[u8]| {
            if !bytes.is_empty() {
                traffic.record_received();
            }
        };
        InspectReader::new(stream, Box::new(record))
    }

    /// Records the end of a frame.
    pub(crate) fn end_frame(&self) {
        self.0.lock().is_in_frame = false;
    }

    pub(crate) fn last_received(&self) -> Instant {
        self.0.lock().received_at
    }

    /// The result of `work`; `None` once nothing has arrived for `timeout`.
    pub(crate) async fn with_idle_timeout<T>(
        &self,
        timeout: Duration,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let (mut work, mut remaining) = (pin!(work), timeout);
        loop {
            if let Ok(result) = tokio::time::timeout(remaining, &mut work).await {
                return Some(result);
            }
            remaining = timeout.saturating_sub(self.last_received().elapsed());
            if remaining.is_zero() {
                return None;
            }
        }
    }

    /// Starts the timeout of a call.
    pub(crate) fn deadline(&self, timeout: Duration) -> Deadline {
        let extension = Some((self.clone(), self.0.lock().receive_time));
        Deadline { at: Instant::now() + timeout, extension }
    }
}

/// When a call times out. Unless it is fixed, the time that frames take to arrive does not count.
#[derive(Debug)]
pub(crate) struct Deadline {
    at: Instant,
    /// The traffic, and its time spent receiving when the call began.
    extension: Option<(Traffic, Duration)>,
}

impl Deadline {
    pub(crate) fn fixed(at: Instant) -> Self {
        Self { at, extension: None }
    }

    /// The result of `work`; `None` after the deadline.
    pub(crate) async fn limit<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let (mut work, mut at) = (pin!(work), self.at);
        loop {
            if let Ok(result) = timeout_at(at, &mut work).await {
                return Some(result);
            }
            let (traffic, before) = self.extension.as_ref()?;
            at = self.at + traffic.0.lock().receive_time.saturating_sub(*before);
            if at <= Instant::now() {
                return None;
            }
        }
    }
}

/// A stream whose reads count as traffic.
pub(crate) type Metered<S> = InspectReader<S, Box<dyn FnMut(&[u8]) + Send + Sync>>;
