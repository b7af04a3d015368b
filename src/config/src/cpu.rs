//! The processor time that this process has used.

use rustix::time::{ClockId, clock_gettime};

/// The processor time of all threads so far, in seconds.
pub fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
