//! A dedicated thread for entries that are not applied inline.
//!
//! What `apply` allocates is freed by checkpoints, and the allocator reuses it only for the thread that allocated it. In
//! a pool, each thread would keep the memory of a generation.

use std::io;
use std::sync::mpsc::{self, Sender};
use std::thread::Builder;

use roost_storage::Fault;
use tokio::runtime::Handle;

use crate::host;

type Job = Box<dyn FnOnce() + Send>;

/// The thread starts with the first job, and ends when all clones are dropped.
#[derive(Clone, Default)]
pub(crate) struct Applier(Option<Sender<Job>>);

impl Applier {
    /// Runs work that may block, and waits for it.
    pub(crate) async fn run<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> Result<T, Fault> + Send + 'static,
    ) -> io::Result<T> {
        if host::is_simulated() {
            return Ok(work()?);
        }
        let ((done, outcome), runtime) = (mpsc::channel(), Handle::current());
        let job = move || {
            let _runtime = runtime.enter();
            // The receiver is gone if the runtime has shut down.
            let _ = done.send(work());
        };
        let ended = || io::Error::other("the thread that applies entries has ended");
        self.jobs()?.send(Box::new(job)).map_err(|_| ended())?;
        // In the runtime's pool, so that a runtime that shuts down waits for the work.
        Ok(host::run_blocking(move || outcome.recv()).await?.map_err(|_| ended())??)
    }

    fn jobs(&mut self) -> io::Result<&Sender<Job>> {
        let jobs = if let Some(jobs) = self.0.take() {
            jobs
        } else {
            let (jobs, queue) = mpsc::channel::<Job>();
            let work = move || queue.into_iter().for_each(|job| job());
            Builder::new().name("roost-apply".to_owned()).spawn(work)?;
            jobs
        };
        Ok(self.0.insert(jobs))
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[tokio::test]
    async fn all_work_runs_on_one_thread_and_its_faults_come_back() {
        let (mut applier, (reported, threads)) = (Applier::default(), mpsc::channel());
        for _ in 0..3 {
            let reported = reported.clone();
            let work = move || {
                reported
                    .send((thread::current().id(), thread::current().name().map(str::to_owned)))
                    .unwrap();
                Ok(())
            };
            applier.run(work).await.unwrap();
        }
        let first = threads.recv().unwrap();
        assert_eq!(first.1.as_deref(), Some("roost-apply"));
        assert_eq!(threads.try_iter().collect::<Vec<_>>(), [first.clone(), first]);
        let why = applier.run::<()>(|| Err(Fault::corrupt("a bad entry"))).await.unwrap_err();
        assert!(why.to_string().contains("a bad entry"), "{why}");
    }
}
