//! Host services: the wall clock and blocking threads.
//!
//! The simulation runs all nodes on one thread, in a seeded order. It sets the clock for the current node, and runs
//! blocking work inline.

use std::any::Any;
use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roost_storage::background;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::jobs;

thread_local! {
    static SIMULATED_MS: Cell<Option<u64>> = const { Cell::new(None) };
    static INSTALL_TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Marks this thread as simulated and sets its clock, in milliseconds since the Unix epoch.
pub fn simulate(unix_ms: u64) {
    SIMULATED_MS.set(Some(unix_ms));
}

/// Sets how long a simulated snapshot installation takes on this thread.
pub fn simulate_install_time(time: Duration) {
    INSTALL_TIME.set(time);
}

/// Sleeps for the simulated snapshot installation time.
pub(crate) async fn install_time() {
    let time = INSTALL_TIME.get();
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
}

/// Whether this thread is simulated.
pub fn is_simulated() -> bool {
    SIMULATED_MS.get().is_some()
}

/// The wall clock, in milliseconds since the Unix epoch; 0 before it.
pub fn unix_ms() -> u64 {
    SIMULATED_MS.get().unwrap_or_else(|| {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    })
}

/// Runs `work` on a blocking thread.
///
/// # Errors
/// The work failed, or the runtime shut down.
pub async fn blocking<T, E>(work: impl FnOnce() -> Result<T, E> + Send + 'static) -> io::Result<T>
where
    T: Send + 'static,
    E: Send + 'static,
    io::Error: From<E>,
{
    Ok(run_blocking(work).await??)
}

/// Like [`blocking`], for work with any return type.
///
/// # Errors
/// The runtime shut down.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let done = on_thread(Box::new(move || Box::new(work()))).await?;
    Ok(*done.downcast().expect("it is what the work gave"))
}

/// Runs work that may block on this thread. A runtime's worker first hands its other tasks to another one.
pub fn in_place<T>(work: impl FnOnce() -> T) -> T {
    // The main thread is no worker, and may run a `LocalSet`, which forbids a handover.
    if Handle::try_current().is_ok_and(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread)
        && std::thread::current().name() != Some("main")
    {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

type AnyResult = Box<dyn Any + Send>;

/// Not generic, so that the task machinery is compiled only once.
async fn on_thread(work: Box<dyn FnOnce() -> AnyResult + Send>) -> io::Result<AnyResult> {
    if is_simulated() {
        jobs::record_progress();
        return Ok(work());
    }
    let is_job = background::is_job();
    let work = move || if is_job { background::as_job(work) } else { work() };
    let done = tokio::task::spawn_blocking(work).await;
    let is_supervised = jobs::record_progress();
    match done {
        Err(why) if is_supervised && why.is_panic() => resume_unwind(why.into_panic()),
        done => done.map_err(io::Error::other),
    }
}

/// Runs non-urgent blocking work at a lower priority than client requests.
///
/// # Errors
/// The work failed, the runtime shut down, or no thread could be spawned.
pub async fn background<T, E>(work: impl FnOnce() -> Result<T, E> + Send + 'static) -> io::Result<T>
where
    T: Send + 'static,
    E: Send + 'static,
    io::Error: From<E>,
{
    if is_simulated() {
        return Ok(work()?);
    }
    blocking::<T, io::Error>(move || Ok(background::run(work)??)).await
}

type Task = Box<dyn FnOnce() + Send>;

/// One low-priority thread for the short steps of frequent jobs. [`background`] would start two threads for each step.
///
/// It starts with the first step. Dropping it waits for those that are queued.
#[derive(Debug, Default)]
pub struct StepThread(Mutex<Option<(mpsc::Sender<Task>, background::Worker)>>);

impl StepThread {
    /// Runs a step after the earlier ones. A panic continues in the caller.
    ///
    /// # Errors
    /// The thread could not be spawned.
    pub async fn run<T: Send + 'static>(
        &self,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        if is_simulated() {
            return Ok(step());
        }
        let (sender, result) = oneshot::channel();
        self.enqueue(Box::new(move || drop(sender.send(catch_unwind(AssertUnwindSafe(step))))))?;
        let result = result.await.map_err(io::Error::other)?;
        jobs::record_progress();
        result.map_or_else(|panic| resume_unwind(panic), Ok)
    }

    fn enqueue(&self, task: Task) -> io::Result<()> {
        let mut started = self.0.lock();
        let (queue, _) = match &mut *started {
            Some(thread) => thread,
            none => {
                let (queue, tasks) = mpsc::channel::<Task>();
                let run_all = move || tasks.into_iter().for_each(|task| task());
                none.insert((queue, background::Worker::start("roost-steps", run_all)?))
            }
        };
        queue.send(task).map_err(|_| io::Error::other("the thread for steps has ended"))
    }
}

/// Starts a short-lived task; permanent ones are supervised jobs. Boxed, all of them are one kind of task, which is compiled once.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_boxed(Box::pin(task))
}

/// Marks a task that runs by the clock as a [background job](background::is_job), with the work that it runs [`run_blocking`].
pub fn job<T>(task: impl Future<Output = T>) -> impl Future<Output = T> {
    let mut task = Box::pin(task);
    std::future::poll_fn(move |cx| background::as_job(|| task.as_mut().poll(cx)))
}

fn spawn_boxed(task: BoxFuture<'static, ()>) -> JoinHandle<()> {
    tokio::spawn(task)
}

#[cfg(test)]
mod tests {
    use std::thread;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn steps_share_one_background_thread_which_outlasts_a_panic() {
        let steps = StepThread::default();
        let identify = || (thread::current().id(), background::is_job());
        let first = steps.run(identify).await.unwrap();
        assert!(first.0 != thread::current().id() && first.1);
        let failing = AssertUnwindSafe(steps.run(|| panic!("a step fails")));
        assert!(failing.catch_unwind().await.is_err());
        assert_eq!(steps.run(identify).await.unwrap(), first);
    }
}
