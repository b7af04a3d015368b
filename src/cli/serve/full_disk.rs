//! Decides when to restart a node that a full disk stopped.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;
use std::{env, io};

use roost_config::disk::DiskLimits;
use tokio::time::{Instant, sleep};

/// Poll interval for free space, and the minimum restart delay.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum restart delay. A node that runs for longer resets the backoff.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// Passes the restart delay, in seconds, to the next program in this process.
const DELAY_VARIABLE: &str = "_ROOST_RESTART_DELAY";
/// With less free space, any failure is taken for a full disk's: a library may have passed on only the error's text.
const EXHAUSTED_BYTES: u64 = 64 * 1024;

pub(super) fn is_exhausted(limits: &DiskLimits) -> bool {
    limits.free_bytes() < EXHAUSTED_BYTES
}

/// How much disk space is free, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FreeSpace {
    Exhausted,
    /// Usage is above the limit, but the node should start: only a running node can delete data.
    EnoughToStart,
    WithinLimit,
}

impl FreeSpace {
    pub(super) fn measure(limits: &DiskLimits, parts_bytes: u64) -> Self {
        if !limits.measure().with_parts(parts_bytes).space().is_full() {
            Self::WithinLimit
        } else if limits.can_start() {
            Self::EnoughToStart
        } else {
            Self::Exhausted
        }
    }
}

/// Doubles the restart delay after each quick failure, since the failed write may need more space than is free.
#[derive(Default)]
pub(super) struct Backoff(Duration);

impl Backoff {
    /// Continues after [`Self::execute_again`].
    pub(super) fn inherited() -> Self {
        let seconds = env::var(DELAY_VARIABLE).ok().and_then(|text| text.parse().ok());
        Self(Duration::from_secs(seconds.unwrap_or(0)).min(MAX_DELAY))
    }

    /// Runs this program again in the same process, which closes all its files. Returns only an error.
    pub(super) fn execute_again(&self) -> io::Error {
        // An upgrade may have replaced the file.
        let program = env::current_exe().ok().filter(|path| path.exists());
        let mut arguments = env::args_os();
        Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()))
            .arg0(arguments.next().unwrap_or_default())
            .args(arguments)
            .env(DELAY_VARIABLE, self.0.as_secs().to_string())
            .exec()
    }

    /// Records a failure, and returns the time of the next attempt.
    pub(super) fn after_failure(&mut self, uptime: Duration) -> Instant {
        let previous = if uptime > MAX_DELAY { Duration::ZERO } else { self.0 };
        self.0 = (2 * previous).clamp(POLL_INTERVAL, MAX_DELAY);
        Instant::now() + self.0
    }
}

/// Waits until space is freed, or until `retry_at` has passed and there is enough to start.
pub(super) async fn wait(retry_at: Instant, measure: impl Fn() -> FreeSpace) {
    let mut least = FreeSpace::WithinLimit;
    loop {
        let free = measure();
        if free > least || free > FreeSpace::Exhausted && Instant::now() >= retry_at {
            return;
        }
        least = free;
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::FreeSpace::{EnoughToStart, Exhausted, WithinLimit};
    use super::*;

    /// The seconds until the restart, given the free space at each second.
    async fn restart_after(retry_at: Instant, free: impl Fn(u64) -> FreeSpace) -> u64 {
        let start = Instant::now();
        wait(retry_at, || free(start.elapsed().as_secs())).await;
        start.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn quick_failures_back_off_while_no_space_is_freed() {
        for free in [EnoughToStart, WithinLimit] {
            let mut backoff = Backoff::default();
            for delay in [1, 2, 4, 8, 16, 32, 60, 60] {
                assert_eq!(
                    restart_after(backoff.after_failure(Duration::ZERO), |_| free).await,
                    delay
                );
            }
            assert_eq!(restart_after(backoff.after_failure(2 * MAX_DELAY), |_| free).await, 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn freeing_space_ends_the_backoff() {
        for (before, after) in
            [(Exhausted, EnoughToStart), (Exhausted, WithinLimit), (EnoughToStart, WithinLimit)]
        {
            let free = |second| if second < 3 { before } else { after };
            assert_eq!(restart_after(Instant::now() + MAX_DELAY, free).await, 3);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_never_restarts_without_space() {
        let free = |second| if second < 601 { Exhausted } else { EnoughToStart };
        assert_eq!(restart_after(Instant::now(), free).await, 601);
    }
}
