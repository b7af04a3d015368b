//! Retry delays for failed requests.

use std::time::{Duration, UNIX_EPOCH};

use reqwest::StatusCode;
use roost_cluster::host;

/// Maximum attempts of a request that fails with an unrecognized error.
pub const MAX_ATTEMPTS: u32 = 6;
/// The longest pause that a service can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60 * 60);

/// Exponential backoff with jitter.
#[derive(Debug, Clone, Copy)]
pub struct Backoff(Duration, Duration);

impl Backoff {
    /// Pauses that double from `first` to `longest`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self(first, longest)
    }

    /// The delay after a failure, given the count of earlier ones. `min` is the service's requested delay.
    pub fn pause(self, failures: u32, min: Duration) -> Duration {
        // Simulations must be deterministic.
        let jitter = if host::is_simulated() { 1.0 } else { rand::random_range(1.0..1.25) };
        let base = self.0.saturating_mul(1 << failures.min(24)).min(self.1.div_f64(1.25));
        base.max(min.min(MAX_RETRY_AFTER)) + base.mul_f64(jitter - 1.0)
    }
}

/// Whether the same request may succeed later.
pub fn is_temporary(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 500..)
}

/// The pause that a `Retry-After` header asks for, in seconds or as a date.
pub(crate) fn retry_after(header: &str, now_ms: u64) -> Option<Duration> {
    let header = header.trim();
    Some(if !header.is_empty() && header.bytes().all(|byte| byte.is_ascii_digit()) {
        Duration::from_secs(header.parse().unwrap_or(u64::MAX))
    } else {
        let date = httpdate::parse_http_date(header).ok()?.duration_since(UNIX_EPOCH).ok()?;
        date.saturating_sub(Duration::from_millis(now_ms))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |header| retry_after(header, 784_111_770_000).map(|pause| pause.as_secs());
        assert_eq!(seconds(" 120 "), Some(120));
        assert_eq!(seconds("Sun, 06 Nov 1994 08:49:37 GMT"), Some(7));
        assert_eq!(seconds("Sat, 05 Nov 1994 08:49:37 GMT"), Some(0));
        assert_eq!(seconds("99999999999999999999999"), Some(u64::MAX));
        assert_eq!([seconds(""), seconds("-1"), seconds("soon")], [None; 3]);
    }

    #[test]
    fn pauses_double_vary_and_follow_the_service_within_a_cap() {
        let backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
        let pause = |failures, min| backoff.pause(failures, Duration::from_secs(min));
        assert_eq!([0, 1, 2].map(|failures| pause(failures, 0).as_secs()), [1, 2, 4]);
        assert!((48..=60).contains(&pause(u32::MAX, 0).as_secs()));
        assert_eq!([90, u64::MAX].map(|min| pause(0, min).as_secs()), [90, 3_600]);
        assert!((0..9).any(|_| pause(20, 0) != pause(20, 0)));
    }
}
