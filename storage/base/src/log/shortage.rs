//! Waiting for disk space or file descriptors.
//!
//! An operation that could not start has promised nothing, and succeeds once resources are freed. So the log waits,
//! which callers see as a slow disk. A failed write or sync that anything may depend on is never retried: it stops the
//! log.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use crate::fs::real::is_file_shortage;

/// Retry interval.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Whether the log waits out resource shortages. Clones share it.
///
/// It does only while it is open and has its own thread. Waiting would not help during startup or shutdown.
#[derive(Debug, Clone, Default)]
pub(super) struct RetryPolicy(Arc<AtomicBool>);

impl RetryPolicy {
    /// Enables or disables waiting.
    pub(super) fn set(&self, waits: bool) {
        self.0.store(waits, Ordering::Relaxed);
    }

    /// Retries an operation while its error matches `short`. Such a failed attempt must leave nothing behind.
    pub(super) fn retry_while<T>(
        &self,
        short: fn(&io::Error) -> bool,
        mut attempt: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut waiting = false;
        loop {
            match attempt() {
                Err(error) if short(&error) && self.0.load(Ordering::Relaxed) => {
                    if !std::mem::replace(&mut waiting, true) {
                        tracing::warn!(%error, "cannot create a log file; waiting and retrying");
                    }
                    sleep(RETRY_INTERVAL);
                }
                done => {
                    if waiting && done.is_ok() {
                        tracing::warn!("log writes have resumed");
                    }
                    return done;
                }
            }
        }
    }
}

/// Whether the error is a lack of disk space or file descriptors.
pub(super) fn is_shortage(error: &io::Error) -> bool {
    is_file_shortage(error) || crate::fs::is_out_of_space(error)
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};

    use parking_lot::Mutex;
    use rustix::io::Errno;

    use super::*;
    use crate::Fault;
    use crate::fs::sim::SimDisk;
    use crate::fs::{Disk, DiskFile, OpenMode};
    use crate::log::{Log, LogEntry, LogOptions};
    use crate::model::LogPosition;

    /// A disk whose `open` fails while an error is injected.
    #[derive(Debug, Clone, Default)]
    struct ExhaustedDisk {
        disk: SimDisk,
        short: Arc<Mutex<Option<Errno>>>,
    }

    impl ExhaustedDisk {
        fn check(&self) -> io::Result<()> {
            self.short.lock().map_or(Ok(()), |errno| Err(errno.into()))
        }
    }

    impl Disk for ExhaustedDisk {
        fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
            self.check()?;
            self.disk.open(path, mode)
        }
        fn exists(&self, path: &Path) -> io::Result<bool> {
            self.disk.exists(path)
        }
        fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
            self.disk.list(dir)
        }
        fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
            self.disk.create_dir_all(dir)
        }
        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            self.disk.rename(from, to)
        }
        fn remove(&self, path: &Path) -> io::Result<()> {
            self.disk.remove(path)
        }
        fn sync_dir(&self, dir: &Path) -> io::Result<()> {
            self.check()?;
            self.disk.sync_dir(dir)
        }
    }

    fn open(disk: &ExhaustedDisk) -> Log {
        let options =
            LogOptions { segment_bytes: 16 * 1024, zeros_ahead: false, ..LogOptions::default() };
        Log::open(Arc::new(disk.clone()), Path::new("log"), options).unwrap()
    }

    /// Appends an entry too large to share a segment. Returns its outcome.
    fn append(log: &Log, index: u64) -> Receiver<Result<(), Fault>> {
        let (done, outcome) = channel();
        let position = LogPosition { term: 1, index };
        let entry = LogEntry { position, kind: 1, payload: vec![7; 8 * 1024].into() };
        let done = Box::new(move |result| done.send(result).unwrap_or_default());
        log.append(vec![entry], done).unwrap();
        outcome
    }

    #[test]
    fn a_log_without_a_file_for_its_next_segment_waits_for_one() {
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOSPC] {
            let disk = ExhaustedDisk::default();
            let log = open(&disk);
            append(&log, 1).recv().unwrap().unwrap();
            *disk.short.lock() = Some(errno);
            let waiting = append(&log, 2);
            let early = waiting.recv_timeout(Duration::from_millis(250));
            assert!(matches!(early, Err(RecvTimeoutError::Timeout)), "{errno}: {early:?}");
            assert_eq!(log.fault(), None);
            *disk.short.lock() = None;
            waiting.recv().unwrap().unwrap();
            drop(log);
            assert_eq!(open(&disk).read(1, 9, usize::MAX).unwrap().len(), 2);
        }
    }

    #[test]
    fn room_that_ends_within_a_file_leaves_nothing_of_it_behind() {
        let disk = ExhaustedDisk::default();
        let log = open(&disk);
        append(&log, 1).recv().unwrap().unwrap();
        // Creating the file succeeds, but allocating it fails.
        disk.disk.fill_at(disk.disk.operations() + 2);
        let waiting = append(&log, 2);
        assert!(waiting.recv_timeout(Duration::from_millis(250)).is_err());
        assert_eq!(disk.list(Path::new("log")).unwrap(), ["0000000001.log", "0000000001.newest"]);
        disk.disk.make_room();
        waiting.recv().unwrap().unwrap();
    }

    #[test]
    fn a_log_that_ends_waits_no_longer() {
        let disk = ExhaustedDisk::default();
        let log = open(&disk);
        append(&log, 1).recv().unwrap().unwrap();
        *disk.short.lock() = Some(Errno::MFILE);
        let waiting = append(&log, 2);
        drop(log);
        assert!(waiting.recv().unwrap().is_err());
    }
}
