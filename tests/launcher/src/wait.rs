//! Waiting for a condition, with one deadline for all tests.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use anyhow::ensure;

/// How long a test waits for anything. A slow machine must pass.
pub const DEADLINE: Duration = Duration::from_secs(60);
/// The time between two checks of a condition.
pub const POLL: Duration = Duration::from_millis(20);

/// What a check returns. `true`, `Some` and `Ok` end the wait, and a timeout reports the last `Err`.
pub trait Outcome {
    type Value;

    fn into_result(self) -> Result<Self::Value, impl Debug>;
}

impl Outcome for bool {
    type Value = ();

    fn into_result(self) -> Result<(), impl Debug> {
        self.then_some(()).ok_or(false)
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;

    fn into_result(self) -> Result<T, impl Debug> {
        self.ok_or(None::<()>)
    }
}

impl<T, E: Debug> Outcome for Result<T, E> {
    type Value = T;

    fn into_result(self) -> Result<T, impl Debug> {
        self
    }
}

/// Repeats `check` until it succeeds, and panics after [`DEADLINE`].
#[track_caller]
pub fn eventually<O: Outcome>(what: &str, check: impl FnMut() -> O) -> O::Value {
    within(DEADLINE, what, check)
}

/// Repeats `check` until it succeeds, and panics after `limit`. For work that takes long by design.
#[track_caller]
pub fn within<O: Outcome>(limit: Duration, what: &str, mut check: impl FnMut() -> O) -> O::Value {
    let started = Instant::now();
    loop {
        match check().into_result() {
            Ok(value) => return value,
            Err(last) => assert!(started.elapsed() < limit, "timed out: {what}: {last:?}"),
        }
        std::thread::sleep(POLL);
    }
}

/// Waits for asynchronous tests.
pub mod nonblocking {
    use tokio::time::{Duration, Instant, sleep};

    use super::{DEADLINE, Outcome, POLL};

    /// Repeats `check` until it succeeds, and panics after [`DEADLINE`].
    pub async fn eventually<O: Outcome>(what: &str, check: impl AsyncFnMut() -> O) -> O::Value {
        within(DEADLINE, what, check).await
    }

    /// Repeats `check` until it succeeds, and panics after `limit`. For work that takes long by design.
    pub async fn within<O: Outcome>(
        limit: Duration,
        what: &str,
        mut check: impl AsyncFnMut() -> O,
    ) -> O::Value {
        let started = Instant::now();
        loop {
            match check().await.into_result() {
                Ok(value) => return value,
                Err(last) => assert!(started.elapsed() < limit, "timed out: {what}: {last:?}"),
            }
            sleep(POLL).await;
        }
    }
}

/// Repeats `check` until it returns a value or an error.
pub(crate) fn poll<T>(
    timeout: Duration,
    mut check: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let started = Instant::now();
    loop {
        if let Some(value) = check()? {
            return Ok(value);
        }
        ensure!(started.elapsed() < timeout, "timed out after {timeout:?}");
        std::thread::sleep(POLL);
    }
}
