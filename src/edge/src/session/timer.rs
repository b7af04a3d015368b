//! One timer for all of a session's deadlines.
//!
//! Most deadlines are postponed before they expire, so the timer is reset only for an earlier one. If it fires early, it
//! is rearmed for the next.

use std::future::Future as _;
use std::pin::Pin;
use std::task::{Poll, Waker};

use tokio::time::{Instant, Sleep, sleep_until};

use super::sources::Source;

/// A session's deadlines.
#[derive(Debug)]
pub(super) struct Deadlines {
    /// The deadline for `connect`, token expiry or shutdown.
    pub(super) alarm: Instant,
    /// The next queue poll.
    pub(super) queue_poll: Instant,
    /// The next liveness probe.
    pub(super) probe: Instant,
    /// The idle timeout.
    pub(super) idle: Option<Instant>,
    /// The write timeout.
    pub(super) write: Option<Instant>,
    /// The deadline for delayed output.
    pub(super) release: Option<Instant>,
}

impl Deadlines {
    /// The earliest deadline.
    pub(super) fn first(&self) -> Instant {
        let fixed = self.alarm.min(self.queue_poll).min(self.probe);
        self.idle.into_iter().chain(self.write).chain(self.release).fold(fixed, Instant::min)
    }
}

/// The timer of one session.
#[derive(Debug)]
pub(super) struct Timer {
    sleep: Pin<Box<Sleep>>,
    armed: Instant,
    source: Source,
}

impl Timer {
    pub(super) fn at(armed: Instant, task: &Waker) -> Self {
        Self { sleep: Box::pin(sleep_until(armed)), armed, source: Source::new(task) }
    }

    /// Ready with the current time once the deadline has passed.
    pub(super) fn poll(&mut self, expires_at: Instant) -> Poll<Instant> {
        if expires_at < self.armed {
            self.set(expires_at);
        }
        while self.source.poll(|cx| self.sleep.as_mut().poll(cx)).is_ready() {
            let now = Instant::now();
            if expires_at <= now {
                return Poll::Ready(now);
            }
            self.set(expires_at);
        }
        Poll::Pending
    }

    fn set(&mut self, at: Instant) {
        self.armed = at;
        self.sleep.as_mut().reset(at);
        self.source.reset();
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn it_fires_when_something_is_due_sooner_or_later_than_it_was_set_for() {
        let start = Instant::now();
        let mut timer =
            poll_fn(|cx| Poll::Ready(Timer::at(start + Duration::from_secs(600), cx.waker())))
                .await;
        for ms in [3, 12, 12, 20] {
            let expires_at = start + Duration::from_millis(ms);
            assert!(poll_fn(|_| timer.poll(expires_at)).await >= expires_at);
        }
        assert!(start.elapsed() < Duration::from_secs(600));
    }
}
