//! The session driver's timer handling.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use roost_protocol::CloseCode;
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::{Driver, TOO_SLOW};
use crate::Context;
use crate::listeners::transport::{CloseReason, Link};
use crate::session::event::Event;
use crate::session::machine::Held;

/// Caps the token expiry timer, which is rearmed when it fires.
const MAX_TIMER: Duration = Duration::from_secs(24 * 60 * 60);
/// The longest that a push waits for the next command of a client that has just sent a message.
const ECHO_HOLD: Duration = Duration::from_millis(10);
/// With more sessions than this, ticks are closer together, so that the work of one does not delay messages.
const SESSIONS_PER_TICK_RATE: usize = 1_000;

/// When a session's periodic work is due: at a tick that it shares with others, and at most `interval` from now.
pub(super) fn next_tick(context: &Context, now: Instant, interval: Duration) -> Instant {
    let rate = (1 + context.gate.open_sessions() / SESSIONS_PER_TICK_RATE).next_power_of_two();
    let spacing = (interval / 8).min(Duration::from_secs(1) / rate as u32);
    context.jobs.tick_before(now + interval, spacing)
}

impl<L: Link> Driver<L> {
    /// Handles expired deadlines. Returns whether there were any.
    pub(super) fn poll_deadlines(&mut self) -> ControlFlow<CloseReason, bool> {
        self.schedule_release();
        let Poll::Ready(now) = self.timer.poll(self.deadlines.first()) else {
            return ControlFlow::Continue(false);
        };
        self.now = now;
        self.handle_expired()?;
        ControlFlow::Continue(true)
    }

    /// Sets the deadline for flushing the session's delayed output.
    fn schedule_release(&mut self) {
        let held = self.session.held();
        // The client's next command has arrived, so the push now waits for its reply.
        if std::mem::replace(&mut self.held, held) == Some(Held::Echo) && held == Some(Held::Push) {
            self.deadlines.release = None;
        }
        self.deadlines.release = held.map(|held| {
            let latest = match held {
                Held::Echo => self.now + ECHO_HOLD,
                Held::Push => self.context.load.hold_until(self.now),
            };
            self.deadlines.release.map_or(latest, |earlier| earlier.min(latest))
        });
    }

    fn handle_expired(&mut self) -> ControlFlow<CloseReason> {
        let now = self.now;
        let context = Arc::clone(&self.context);
        if self.deadlines.write.is_some_and(|at| at <= now) {
            context.metrics.slow_clients.inc();
            return ControlFlow::Break(Some(TOO_SLOW));
        }
        if self.deadlines.release.take_if(|at| *at <= now).is_some() {
            self.step(Event::Release)?;
        }
        if self.deadlines.alarm <= now {
            let event = self.alarm();
            self.step(event)?;
        }
        if self.deadlines.idle.is_some_and(|at| at <= now) {
            // The idle timeout does not apply while reading is paused.
            if self.session.wants_input() {
                self.step(Event::End(CloseCode::Idle))?;
            }
            self.deadlines.idle = Some(now + context.options.idle_timeout);
        }
        if self.deadlines.probe <= now {
            self.deadlines.probe = next_tick(&context, now, context.options.keep_alive);
            // The link notices a stalled frame only when it is polled.
            self.input.reset();
            if L::NEEDS_KEEP_ALIVE {
                self.link.probe();
            }
        }
        if self.deadlines.queue_poll <= now {
            self.deadlines.queue_poll = next_tick(&context, now, context.options.poll_interval);
            self.input.reset();
            let event = self.poll_queue();
            self.step(if planted::is(Bug::HintLost) { Event::Nothing } else { event })?;
        }
        ControlFlow::Continue(())
    }

    /// Polls the queue. After a snapshot or a key's withdrawal, first checks that the device is still valid.
    pub(super) fn poll_queue(&mut self) -> Event {
        if self.must_recheck_device
            && let Some(device_session) = &self.device_session
            // If the store is unavailable, the next poll retries.
            && let Ok(ended) = device_session.why_ended(&self.context)
        {
            self.must_recheck_device = false;
            if let Some(code) = ended {
                return Event::End(code);
            }
        }
        Event::PollQueue
    }

    fn alarm(&mut self) -> Event {
        if self.stopping {
            return Event::End(CloseCode::ShuttingDown);
        }
        if !self.session.is_open() {
            // This deadline matters again only if admission is in progress.
            self.deadlines.alarm = self.now + self.context.options.connect_timeout;
            return Event::ConnectTimeout;
        }
        if self.expires_at_ms <= self.context.unix_ms() {
            return Event::End(CloseCode::Unauthorized);
        }
        self.set_token_alarm();
        Event::Nothing
    }

    pub(super) fn set_token_alarm(&mut self) {
        let left = Duration::from_millis(self.expires_at_ms.saturating_sub(self.context.unix_ms()));
        self.deadlines.alarm = self.now + left.min(MAX_TIMER);
    }
}

impl crate::session::machine::Times for Context {
    fn unix_ms(&self) -> u64 {
        self.service.unix_ms()
    }

    fn site(&self) -> Option<Box<roost_protocol::SiteProgress>> {
        self.site_progress()
    }
}
