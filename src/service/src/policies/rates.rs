//! Every per-user rate: those that the policies set, and the fixed ones for signals, searches, sign-ins, incoming webhooks and the filter.
//!
//! Each node counts by itself, in memory. So a user who uses all nodes gets each allowance once at each.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use roost_api::usage::UserLimits;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use tokio::time::Instant;

use crate::errors::{error, limit_reached};
use crate::limits::{
    DEVICE_LINKS_PER_MINUTE, FILTERED_PIECES_PER_SECOND, HOOK_BYTES_PER_DAY, HOOK_POSTS_PER_MINUTE,
    SEARCHES_PER_MINUTE, SIGN_INS_PER_MINUTE, SIGNALS_PER_MINUTE,
};

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The burst size is the rate per minute divided by this.
const BURST_DIVISOR: u64 = 6;
/// Minimum burst size.
const MIN_BURST: u64 = 5;
/// Read marks have an allowance of their own, this many times the rate.
const READ_RATE_FACTOR: u64 = 10;
/// And at least this many a minute: marking a long list of conversations as read is one tap.
const MIN_READ_RATE: u64 = 1_800;
/// Number of tracked users above which idle ones are evicted.
const EVICT_ABOVE_USERS: usize = 1_024;
/// Memory for one user's limiters.
const USER_BYTES: usize = 256;
/// The size of a table that has no share of its own, since its limiters are idle again within seconds.
const SMALL_TABLE_BYTES: usize = 1024 * 1024;

/// What a rate counts. The first two are the `budget` column of the table of operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allowance {
    Changes,
    ReadMarks,
    ConnectionChanges,
    ConnectionReadMarks,
    Requests,
    Uploads,
    Signals,
    Searches,
    SignIns,
    DeviceLinks,
    FilteredPieces,
    HookPosts,
    HookBytes,
    Bytes,
    FileBytes,
    Conversations,
    Recipients,
    ContactRequests,
    Devices,
}

impl Allowance {
    /// Its name in errors, and its rate; `None` if there is no limit.
    fn rate(self, limits: &UserLimits) -> Option<(&'static str, Rate)> {
        let marks =
            |rate: u64| Rate::per_minute(rate.saturating_mul(READ_RATE_FACTOR).max(MIN_READ_RATE));
        macro_rules! policy {
            ($name:ident, $rate:expr) => {
                (stringify!($name), $rate(limits.$name?))
            };
        }
        Some(match self {
            Self::Changes => policy!(user_rate, Rate::per_minute),
            Self::ReadMarks => policy!(user_rate, marks),
            Self::ConnectionChanges => policy!(connection_rate, Rate::per_minute),
            Self::ConnectionReadMarks => policy!(connection_rate, marks),
            Self::Requests => policy!(user_request_rate, Rate::per_minute),
            Self::Uploads => policy!(user_upload_rate, Rate::per_minute),
            Self::Signals => ("signals", Rate::per_minute(SIGNALS_PER_MINUTE.into())),
            // A whole minute's searches may come at once, as typing and paging make them.
            Self::Searches => ("searches", Rate::at_once(SEARCHES_PER_MINUTE.into(), MINUTE)),
            Self::SignIns => ("sign-ins", Rate::per_minute(SIGN_INS_PER_MINUTE.into())),
            Self::DeviceLinks => ("links", Rate::at_once(DEVICE_LINKS_PER_MINUTE.into(), MINUTE)),
            Self::FilteredPieces => {
                ("pieces", Rate::at_once(FILTERED_PIECES_PER_SECOND.into(), Duration::from_secs(1)))
            }
            Self::HookPosts => ("posts", Rate::at_once(HOOK_POSTS_PER_MINUTE.into(), MINUTE)),
            Self::HookBytes => ("posted bytes", Rate::per_day(HOOK_BYTES_PER_DAY)),
            Self::Bytes => policy!(user_bytes_per_day, Rate::per_day),
            Self::FileBytes => policy!(user_file_bytes_per_day, Rate::per_day),
            Self::Conversations => policy!(user_conversations_per_day, Rate::per_day),
            Self::Recipients => policy!(user_recipients_per_day, Rate::per_day),
            Self::ContactRequests => policy!(user_contact_requests_per_day, Rate::per_day),
            Self::Devices => policy!(user_devices_per_day, Rate::per_day),
        })
    }

    /// The same kind of write, counted for one connection.
    pub(crate) fn of_connection(self) -> Self {
        if self == Self::ReadMarks { Self::ConnectionReadMarks } else { Self::ConnectionChanges }
    }

    fn is_of_connection(self) -> bool {
        matches!(self, Self::ConnectionChanges | Self::ConnectionReadMarks)
    }
}

/// What one request takes from an allowance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Demand {
    pub(crate) allowance: Allowance,
    pub(crate) amount: u64,
    /// Whether it may use as much again as the allowance.
    pub(crate) may_overdraw: bool,
    /// What the [disk](super::disk_shares) leaves of a daily limit.
    pub(crate) max_per_day: u64,
}

impl Demand {
    fn rate(&self, limits: &UserLimits) -> Option<(&'static str, Rate)> {
        let (name, mut rate) = self.allowance.rate(limits)?;
        rate.amount = rate.amount.min(self.max_per_day);
        rate.burst = rate.burst.min(self.max_per_day);
        Some((name, rate))
    }
}

impl Allowance {
    pub(crate) fn times(self, amount: u64) -> Demand {
        Demand { allowance: self, amount, may_overdraw: false, max_per_day: u64::MAX }
    }
}

/// So much in each period, of which `burst` may be taken at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rate {
    amount: u64,
    /// The limit that was set. A disk may lower `amount` below it, which must not reset a limiter.
    limit: u64,
    period: Duration,
    burst: u64,
}

impl Rate {
    pub(crate) fn per_minute(amount: u64) -> Self {
        Self {
            amount,
            limit: amount,
            period: MINUTE,
            burst: (amount / BURST_DIVISOR).max(MIN_BURST),
        }
    }

    fn per_day(amount: u64) -> Self {
        Self::at_once(amount, DAY)
    }

    fn at_once(amount: u64, period: Duration) -> Self {
        Self { amount, limit: amount, period, burst: amount }
    }

    /// The time in which this amount is regained, up to a year.
    fn time_for(self, amount: u64) -> Duration {
        let nanos = self.period.as_nanos() * u128::from(amount) / u128::from(self.amount.max(1));
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)).min(365 * DAY)
    }
}

/// A token bucket, as the time at which it is full again. A changed rate resets it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RateLimiter(Option<(Instant, u64)>);

impl RateLimiter {
    /// Admits one request, or returns the retry delay.
    pub(crate) fn take(&mut self, rate: Rate, now: Instant) -> Result<(), Duration> {
        self.wait(rate, 1, rate.burst, now).map_or(Ok(()), Err)?;
        self.add(rate, 1, now);
        Ok(())
    }

    fn full_at(&self, rate: Rate, now: Instant) -> Instant {
        self.0.filter(|(_, limit)| *limit == rate.limit).map_or(now, |(at, _)| at.max(now))
    }

    /// How long it takes until this amount fits into `capacity`, unless it does now.
    fn wait(&self, rate: Rate, amount: u64, capacity: u64, now: Instant) -> Option<Duration> {
        let excess = self.full_at(rate, now) + rate.time_for(amount) - now;
        excess.checked_sub(rate.time_for(capacity)).filter(|wait| !wait.is_zero())
    }

    fn add(&mut self, rate: Rate, amount: u64, now: Instant) {
        self.0 = Some((self.full_at(rate, now) + rate.time_for(amount), rate.limit));
    }
}

/// A user's or a connection's rate limiters.
#[derive(Debug, Default)]
pub(crate) struct Allowances(Vec<(Allowance, RateLimiter)>);

impl Allowances {
    /// When all are full again.
    fn idle_at(&self) -> Option<Instant> {
        self.0.iter().filter_map(|(_, limiter)| Some(limiter.0?.0)).max()
    }

    fn of(&mut self, allowance: Allowance) -> &mut RateLimiter {
        let index = self.0.iter().position(|(it, _)| *it == allowance).unwrap_or_else(|| {
            self.0.push((allowance, RateLimiter::default()));
            self.0.len() - 1
        });
        &mut self.0[index].1
    }
}

/// The rate limiters of this node's users.
///
/// A full table forgets the users who are closest to their whole allowances, so that the heaviest stay limited.
#[derive(Debug)]
pub struct RateLimiters {
    users: Mutex<HashMap<UserId, Allowances>>,
    max_users: usize,
}

impl Default for RateLimiters {
    fn default() -> Self {
        Self::within(SMALL_TABLE_BYTES)
    }
}

impl RateLimiters {
    pub(crate) fn within(bytes: usize) -> Self {
        Self { users: Mutex::default(), max_users: bytes / USER_BYTES }
    }

    /// An estimate of its memory.
    pub(crate) fn bytes(&self) -> usize {
        self.users.lock().len() * USER_BYTES
    }

    /// Takes all of these demands, or none.
    ///
    /// # Errors
    /// `rate_limited`, with the limit that lasts longest and a retry delay; `too_large` for what no wait would admit.
    pub(crate) fn take(
        &self,
        (user, connection): (&UserId, &mut Allowances),
        limits: &UserLimits,
        demands: &[Demand],
        now: Instant,
    ) -> Result<(), ErrorBody> {
        let limited =
            demands.iter().filter(|it| it.amount > 0).filter_map(|it| Some((it, it.rate(limits)?)));
        self.with(user, now, |user| {
            let mut longest = None;
            for (demand, (name, rate)) in limited.clone() {
                let capacity = rate.burst.saturating_mul(1 + u64::from(demand.may_overdraw));
                if demand.amount > capacity {
                    let message = format!(
                        "{name}: this request needs {}, and the limit is {}",
                        demand.amount, rate.amount
                    );
                    return Err(error(ErrorCode::TooLarge, message));
                }
                let owner =
                    if demand.allowance.is_of_connection() { &mut *connection } else { &mut *user };
                let wait = owner.of(demand.allowance).wait(rate, demand.amount, capacity, now);
                if wait > longest.map(|(wait, _, _)| wait) {
                    longest = wait.map(|wait| (wait, name, rate));
                }
            }
            if let Some((wait, name, rate)) = longest {
                return Err(exceeded(name, rate, wait));
            }
            for (demand, (_, rate)) in limited {
                let owner =
                    if demand.allowance.is_of_connection() { &mut *connection } else { &mut *user };
                owner.of(demand.allowance).add(rate, demand.amount, now);
            }
            Ok(())
        })
    }

    /// Takes one of an allowance that no policy changes.
    pub fn take_fixed(&self, user: &UserId, allowance: Allowance) -> Result<(), ErrorBody> {
        let owners = (user, &mut Allowances::default());
        self.take(owners, &UserLimits::default(), &[allowance.times(1)], Instant::now())
    }

    /// Takes a demand that no policy changes, and returns when the user is within its allowance again.
    pub(crate) fn reserve(
        &self,
        user: &UserId,
        demand: Demand,
        now: Instant,
    ) -> Result<Instant, ErrorBody> {
        let limits = UserLimits::default();
        self.take((user, &mut Allowances::default()), &limits, &[demand], now)?;
        Ok(now + self.count(user, &limits, demand.allowance.times(0), now).unwrap_or_default())
    }

    /// Counts what has happened already. Returns how long the user is over the limit.
    pub(crate) fn count(
        &self,
        user: &UserId,
        limits: &UserLimits,
        Demand { allowance, amount, .. }: Demand,
        now: Instant,
    ) -> Option<Duration> {
        let (_, rate) = allowance.rate(limits)?;
        self.with(user, now, |user| {
            let limiter = user.of(allowance);
            limiter.add(rate, amount, now);
            limiter.wait(rate, 0, rate.burst, now)
        })
    }

    /// Returns the daily amounts of a request that has stored nothing.
    pub(crate) fn refund(&self, user: &UserId, limits: &UserLimits, demands: &[Demand]) {
        let mut users = self.users.lock();
        let Some(user) = users.get_mut(user) else { return };
        for demand in demands {
            if let Some((_, rate)) =
                demand.rate(limits).filter(|(_, it)| it.period == DAY && demand.amount > 0)
                && let RateLimiter(Some((full_at, limit))) = user.of(demand.allowance)
                && *limit == rate.limit
            {
                *full_at = full_at.checked_sub(rate.time_for(demand.amount)).unwrap_or(*full_at);
            }
        }
    }

    fn with<T>(&self, user: &UserId, now: Instant, change: impl FnOnce(&mut Allowances) -> T) -> T {
        let mut users = self.users.lock();
        if users.len() >= self.max_users {
            let mut times: Vec<_> = users.values().map(Allowances::idle_at).collect();
            let median = *times.select_nth_unstable(users.len() / 2).1;
            users.retain(|_, all| all.idle_at() > median);
        } else if users.len() >= EVICT_ABOVE_USERS && users.len() == users.capacity() {
            users.retain(|_, all| all.idle_at() > Some(now));
            // Otherwise a table that stays nearly full would be scanned for each new user.
            let kept = users.len();
            users.reserve(kept);
        }
        change(users.entry(user.clone()).or_default())
    }
}

fn exceeded(name: &str, rate: Rate, wait: Duration) -> ErrorBody {
    let wait_ms = wait.as_millis() as u64 + 1;
    let message = format!(
        "per-user rate limit exceeded ({} a {}{}); try again in {}",
        rate.amount,
        if rate.period == DAY { "day" } else { "minute" },
        if rate.amount < rate.limit { ", by this user's share of the disk" } else { "" },
        humantime::format_duration(Duration::from_secs(wait_ms.div_ceil(1_000)))
    );
    limit_reached(name, &message).after_ms(wait_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(json: &str) -> UserLimits {
        serde_json::from_str(json).unwrap()
    }

    fn take(
        all: &RateLimiters,
        limits: &UserLimits,
        demands: &[Demand],
        now: Instant,
    ) -> Result<(), ErrorBody> {
        all.take((&"eve".parse().unwrap(), &mut Allowances::default()), limits, demands, now)
    }

    #[test]
    fn a_burst_passes_then_so_many_in_a_minute() {
        let (mut limiter, started) = (RateLimiter::default(), Instant::now());
        let rate = Rate::per_minute(60);
        let admitted = |limiter: &mut RateLimiter, now| {
            (0..1_000).filter(|_| limiter.take(rate, now).is_ok()).count()
        };
        assert_eq!(admitted(&mut limiter, started), 10);
        let left = limiter.take(rate, started).unwrap_err();
        assert_eq!(left, Duration::from_secs(1));
        assert_eq!(admitted(&mut limiter, started + left), 1, "who waits as told is let in");
        assert_eq!(admitted(&mut limiter, started + Duration::from_secs(600)), 10);
    }

    #[test]
    fn a_higher_rate_holds_at_once() {
        let (mut limiter, now) = (RateLimiter::default(), Instant::now());
        while limiter.take(Rate::per_minute(1), now).is_ok() {}
        assert_eq!(limiter.take(Rate::per_minute(600), now), Ok(()));
    }

    #[test]
    fn read_marks_have_a_larger_allowance_of_their_own() {
        let (all, limits) = (RateLimiters::default(), limits(r#"{"user_rate": 12}"#));
        let now = Instant::now();
        let admitted = |it: Allowance| {
            (0..1_000).filter(|_| take(&all, &limits, &[it.times(1)], now).is_ok()).count()
        };
        assert_eq!((admitted(Allowance::ReadMarks), admitted(Allowance::Changes)), (300, 5));
    }

    #[test]
    fn a_refusal_takes_nothing_and_names_the_limit_that_lasts_longest() {
        let (all, now) = (RateLimiters::default(), Instant::now());
        let limits = limits(r#"{"user_bytes_per_day": 240, "user_recipients_per_day": 24}"#);
        let both =
            |bytes, users| [Allowance::Bytes.times(bytes), Allowance::Recipients.times(users)];
        take(&all, &limits, &both(200, 24), now).unwrap();
        let why = take(&all, &limits, &both(50, 2), now).unwrap_err();
        assert!(why.message.starts_with("user_recipients_per_day: "), "{}", why.message);
        assert_eq!((why.code, why.retry_after_ms), (ErrorCode::RateLimited, Some(7_200_001)));
        assert_eq!(take(&all, &limits, &both(1, 25), now).unwrap_err().code, ErrorCode::TooLarge);
        take(&all, &limits, &both(40, 0), now).unwrap();

        let overdraft = |amount| [Demand { may_overdraw: true, ..Allowance::Bytes.times(amount) }];
        take(&all, &limits, &overdraft(240), now).unwrap();
        assert!(take(&all, &limits, &overdraft(1), now).is_err());
        all.refund(&"eve".parse().unwrap(), &limits, &both(250, 1));
        take(&all, &limits, &both(10, 1), now).unwrap();
        assert!(take(&all, &limits, &both(1, 0), now).is_err());
    }

    #[test]
    fn a_disk_that_changes_its_size_does_not_refill_an_allowance() {
        let (all, now) = (RateLimiters::default(), Instant::now());
        let limits = limits(r#"{"user_bytes_per_day": 1000}"#);
        let bytes =
            |amount, max_per_day| [Demand { max_per_day, ..Allowance::Bytes.times(amount) }];
        take(&all, &limits, &bytes(100, 100), now).unwrap();
        let why = take(&all, &limits, &bytes(1, 101), now).unwrap_err();
        assert!(why.message.contains("101 a day, by this user's share"), "{}", why.message);
    }

    #[test]
    fn the_largest_limits_do_not_overflow() {
        let max = u64::MAX;
        let limits = limits(&format!(r#"{{"user_rate": {max}, "user_bytes_per_day": {max}}}"#));
        let demands = [Allowance::ReadMarks.times(1), Allowance::Bytes.times(max)];
        take(&RateLimiters::default(), &limits, &demands, Instant::now()).unwrap();
    }

    #[test]
    fn slow_senders_are_forgotten() {
        let (all, limits) = (RateLimiters::default(), limits(r#"{"user_rate": 60}"#));
        let mut now = Instant::now();
        for n in 0..100_000 {
            now += Duration::from_millis(10);
            let user = UserId::new(format!("u{n}")).unwrap();
            assert_eq!(all.count(&user, &limits, Allowance::ReadMarks.times(1), now), None);
        }
        assert!(all.users.lock().len() <= 4 * EVICT_ABOVE_USERS);
    }

    #[test]
    fn a_full_table_forgets_light_users_and_keeps_limiting_a_heavy_one() {
        let (all, eve) = (RateLimiters::within(100 * USER_BYTES), "eve".parse().unwrap());
        while all.take_fixed(&eve, Allowance::DeviceLinks).is_ok() {}
        for n in 0..1_000 {
            all.take_fixed(&format!("u{n}").parse().unwrap(), Allowance::DeviceLinks).unwrap();
            assert!(all.bytes() <= 100 * USER_BYTES);
        }
        assert!(all.take_fixed(&eve, Allowance::DeviceLinks).is_err());
    }
}
