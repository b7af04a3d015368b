//! Rate limits: how many writes a minute a user and a connection may make.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::Policies;
use crate::errors::error;

/// The burst size is the rate per minute divided by this.
const BURST_DIVISOR: u32 = 6;

/// Minimum burst size.
const MIN_BURST: u32 = 5;

/// Read marks have an allowance of their own, this many times the rate.
const READ_RATE_FACTOR: u32 = 10;

/// And at least this many a minute: marking a long list of conversations as read is one tap.
const MIN_READ_RATE: u32 = 1_800;

/// Number of tracked users above which idle ones are evicted.
const EVICT_ABOVE_USERS: usize = 1_024;

/// The `budget` column of the table of operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowance {
    Changes,
    ReadMarks,
}

/// The rate limits of these policies.
pub(crate) fn of(policies: &Policies) -> Rates {
    Rates { user: policies.user_rate, connection: policies.connection_rate }
}

/// How many changes a minute a user and a connection may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rates {
    user: Option<u32>,
    connection: Option<u32>,
}

/// The rate limiters of this node's users.
#[derive(Debug, Default)]
pub(crate) struct RateLimiters {
    users: Mutex<HashMap<UserId, Allowances>>,
}

impl RateLimiters {
    /// Counts a write against its user's and its connection's limits.
    ///
    /// # Errors
    /// `rate_limited`, with a retry delay.
    pub(crate) fn take(
        &self,
        rates: Rates,
        user: &UserId,
        connection: &Mutex<Allowances>,
        allowance: Allowance,
        now: Instant,
    ) -> Result<(), ErrorBody> {
        let is_read = allowance == Allowance::ReadMarks;
        let wait = |left: Duration| {
            let message = "per-user rate limit exceeded";
            error(ErrorCode::RateLimited, message).after_ms(left.as_millis() as u64 + 1)
        };
        if let Some(rate) = rates.connection {
            connection.lock().take(is_read, rate, now).map_err(wait)?;
        }
        let Some(rate) = rates.user else { return Ok(()) };
        let mut users = self.users.lock();
        if users.len() >= EVICT_ABOVE_USERS && users.len() == users.capacity() {
            users.retain(|_, limiter| !limiter.is_idle(now));
        }
        users.entry(user.clone()).or_default().take(is_read, rate, now).map_err(wait)
    }
}

/// A user's or connection's rate limiters: read marks never use up the allowance for other writes.
#[derive(Debug, Default)]
pub(crate) struct Allowances {
    changes: RateLimiter,
    reads: RateLimiter,
}

impl Allowances {
    fn take(&mut self, is_read: bool, rate: u32, now: Instant) -> Result<(), Duration> {
        match is_read {
            true => self.reads.take(rate.saturating_mul(READ_RATE_FACTOR).max(MIN_READ_RATE), now),
            false => self.changes.take(rate, now),
        }
    }

    fn is_idle(&self, now: Instant) -> bool {
        self.changes.is_idle(now) && self.reads.is_idle(now)
    }
}

/// A rate limiter's state, and the rate that it was computed for.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RateLimiter(Option<(Instant, u32)>);

impl RateLimiter {
    /// Admits one request, or returns the retry delay. A changed rate resets the limiter.
    pub(crate) fn take(&mut self, rate: u32, now: Instant) -> Result<(), Duration> {
        let interval = Duration::from_secs(60) / rate;
        let latest = now + interval * (rate / BURST_DIVISOR).max(MIN_BURST);
        let counted = self.0.filter(|(_, counted_at)| *counted_at == rate);
        let next = counted.map_or(now, |(next, _)| next.max(now)) + interval;
        if next > latest {
            return Err(next - latest);
        }
        self.0 = Some((next, rate));
        Ok(())
    }

    /// Whether the full allowance is available.
    pub(crate) fn is_idle(&self, now: Instant) -> bool {
        self.0.is_none_or(|(next, _)| next <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_passes_then_so_many_in_a_minute() {
        let (mut limiter, started) = (RateLimiter::default(), Instant::now());
        let admitted = |limiter: &mut RateLimiter, now| {
            (0..1_000).filter(|_| limiter.take(60, now).is_ok()).count()
        };
        assert_eq!(admitted(&mut limiter, started), 10);
        let left = limiter.take(60, started).unwrap_err();
        assert_eq!(left, Duration::from_secs(1));
        assert_eq!(admitted(&mut limiter, started + left), 1, "who waits as told is let in");
        assert_eq!(admitted(&mut limiter, started + Duration::from_secs(600)), 10);
    }

    #[test]
    fn a_higher_rate_holds_at_once() {
        let (mut limiter, now) = (RateLimiter::default(), Instant::now());
        while limiter.take(1, now).is_ok() {}
        assert_eq!(limiter.take(600, now), Ok(()));
    }

    #[test]
    fn read_marks_have_a_larger_allowance_of_their_own() {
        let (mut allowances, now) = (Allowances::default(), Instant::now());
        let mut admitted =
            |is_read| (0..1_000).filter(|_| allowances.take(is_read, 12, now).is_ok()).count();
        assert_eq!((admitted(true), admitted(false)), (300, 5));
    }

    #[test]
    fn slow_senders_are_forgotten() {
        let (limiters, rates) =
            (RateLimiters::default(), Rates { user: Some(60), connection: None });
        let mut now = Instant::now();
        for n in 0..100_000 {
            now += Duration::from_millis(10);
            let user = UserId::new(format!("u{n}")).unwrap();

            limiters.take(rates, &user, &Mutex::default(), Allowance::ReadMarks, now).unwrap();
        }
        assert!(limiters.users.lock().len() <= 4 * EVICT_ABOVE_USERS);
    }
}
