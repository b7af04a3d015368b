//! Background work, at a lower thread priority and with pauses.
//!
//! Checkpoints and compactions use the CPU in bursts, and on a machine with few cores they compete with client requests.
//! A lower priority is not enough, since it still delays threads that wake meanwhile. Hence [`Pace`].

use std::cell::Cell;
use std::io;
use std::panic::resume_unwind;
use std::thread::{self, Builder};
use std::time::{Duration, Instant};

#[cfg(target_os = "linux")]
use rustix::{process::setpriority_process, thread::gettid};

/// The `nice` value of background threads: about a tenth of a normal thread's share of a contended core, and all of an
/// idle one.
const NICE: i32 = 10;

/// Run time of throttled work between pauses.
const WORK_SLICE: Duration = Duration::from_micros(500);
/// Length of each pause, which gives a 25% duty cycle.
const PAUSE: Duration = Duration::from_micros(1_500);
/// Work items between clock reads. Each takes a few microseconds.
const ITEMS_PER_CLOCK_READ: u32 = 16;

thread_local! {
    static IN_BACKGROUND: Cell<bool> = const { Cell::new(false) };
    static IN_JOB: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread is running a background job rather than a request.
pub fn is_job() -> bool {
    IN_BACKGROUND.get() || IN_JOB.get()
}

/// Runs a step of a background job on this thread, at its usual priority.
pub fn as_job<T>(step: impl FnOnce() -> T) -> T {
    /// Restores the flag, even after a panic.
    struct Restore(bool);

    impl Drop for Restore {
        fn drop(&mut self) {
            IN_JOB.set(self.0);
        }
    }

    let _restore = Restore(IN_JOB.replace(true));
    step()
}

/// Runs work on a low-priority thread and waits for it. Threads that it spawns inherit the priority.
///
/// # Errors
/// The thread could not be spawned.
pub fn run<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    let mut result = None;
    run_boxed(Box::new(|| result = Some(work())))?;
    result.ok_or_else(|| io::Error::other("the work gave no result"))
}

/// Not generic, so that the spawning code is compiled only once.
fn run_boxed(work: Box<dyn FnOnce() + Send + '_>) -> io::Result<()> {
    thread::scope(|scope| {
        let lowered = move || {
            lower_priority();
            work();
        };
        let thread = Builder::new().name("roost-low".into()).spawn_scoped(scope, lowered)?;
        thread.join().map_or_else(|panic| resume_unwind(panic), Ok)
    })
}

/// A low-priority thread that runs until told to stop. Dropping this joins the thread, so whatever signals it must be
/// dropped first: declare that field before this one.
#[derive(Debug)]
pub struct Worker {
    thread: Option<thread::JoinHandle<()>>,
}

impl Worker {
    /// Spawns the thread.
    ///
    /// # Errors
    /// The thread could not be spawned.
    pub fn start(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let thread = Builder::new().name(name.to_owned()).spawn(|| {
            lower_priority();
            work();
        })?;
        Ok(Self { thread: Some(thread) })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let Some(thread) = self.thread.take() else { return };
        let name = thread.thread().name().unwrap_or_default().to_owned();
        if thread.join().is_err() {
            tracing::error!(thread = name, "a background thread panicked");
        }
    }
}

/// Throttles background work unless it is urgent.
#[derive(Debug)]
pub struct Pace {
    pauses: bool,
    items: u32,
    resumed: Instant,
}

impl Pace {
    /// Throttles only on this module's background threads, since callers wait for the others.
    pub fn here() -> Self {
        Self { pauses: IN_BACKGROUND.get(), ..Self::anywhere() }
    }

    /// Throttles on any thread.
    pub fn anywhere() -> Self {
        Self { pauses: true, items: 0, resumed: Instant::now() }
    }

    /// Call between small work items. Pauses occasionally, unless `is_urgent`.
    pub fn step(&mut self, is_urgent: impl FnOnce() -> bool) {
        self.items = (self.items + 1) % ITEMS_PER_CLOCK_READ;
        if self.items > 0 || self.resumed.elapsed() < WORK_SLICE {
            return;
        }
        if self.pauses && !is_urgent() {
            thread::sleep(PAUSE);
        }
        self.resumed = Instant::now();
    }
}

/// A lap timer, so that background work can be spread over a similar duration.
#[derive(Debug)]
pub struct Laps(Cell<Instant>);

impl Laps {
    /// The first lap begins.
    pub fn begin() -> Self {
        Self(Cell::new(Instant::now()))
    }

    /// How long this lap was; the next one begins.
    pub fn next(&self) -> Duration {
        let now = Instant::now();
        now - self.0.replace(now)
    }
}

/// Only Linux has per-thread priorities. Elsewhere this does nothing.
fn lower_priority() {
    IN_BACKGROUND.set(true);
    #[cfg(target_os = "linux")]
    if let Err(error) = setpriority_process(Some(gettid()), NICE) {
        tracing::debug!(%error, "cannot lower the priority of background work");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses taken during a fixed number of work slices.
    fn pauses(is_urgent: bool) -> usize {
        let mut pace = Pace::here();
        let mut asked = 0;
        for _ in 0..4 {
            thread::sleep(WORK_SLICE);
            let started = Instant::now();
            for _ in 0..ITEMS_PER_CLOCK_READ {
                pace.step(|| is_urgent);
            }
            asked += usize::from(started.elapsed() >= PAUSE);
        }
        asked
    }

    #[test]
    fn only_work_in_the_background_that_has_time_pauses() {
        let in_background = |is_urgent| run(move || pauses(is_urgent)).expect("there are threads");
        assert_eq!(in_background(false), 4);
        let max = [in_background(true), pauses(false)].into_iter().max();
        assert!(max < Some(4), "a busy machine may seem to pause, but not each time");
    }
}

#[cfg(all(test, target_os = "linux"))]
mod priority_tests {
    use super::*;

    fn nice() -> i32 {
        rustix::process::getpriority_process(Some(gettid())).expect("a thread has a priority")
    }

    #[test]
    fn the_work_and_its_threads_have_a_lower_priority_and_the_caller_keeps_its_own() {
        let before = nice();
        let both = || (nice(), thread::spawn(nice).join().expect("it does not panic"));
        let (own, childs) = run(both).expect("there are threads");
        assert_eq!((own, childs), (NICE.max(before), NICE.max(before)));
        assert_eq!(nice(), before);
    }

    #[test]
    fn a_worker_has_a_lower_priority_and_has_ended_when_it_is_dropped() {
        let before = nice();
        let (sender, receiver) = std::sync::mpsc::channel();
        let worker = Worker::start("test", move || sender.send(nice()).expect("somebody listens"));
        drop(worker.expect("there are threads"));
        assert_eq!(receiver.try_recv(), Ok(NICE.max(before)));
    }
}
