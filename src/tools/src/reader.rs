//! Tracks which lines of stdout were consumed.
//!
//! Data in a pipe may never be read, as with `roost tail | head -1`. So the next line is written to a pipe only once it
//! is empty. For files and terminals, written counts as read.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::host;
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;
use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// Busy-poll duration: a reader usually consumes a line within it.
const SPIN_TIME: Duration = Duration::from_micros(200);
/// Poll interval for a slower reader.
const PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(32);

/// Whoever reads stdout.
pub(crate) struct Reader {
    /// Tells when the other end is closed; writes nothing. Files have no such end.
    watched: Option<Sender>,
    is_pipe: bool,
    /// The last item that was written; locked while one is.
    written: Arc<Mutex<Option<u64>>>,
}

impl Reader {
    /// Detects the kind of stdout. Requires the async runtime.
    pub(crate) fn new() -> Self {
        let kind = fstat(io::stdout()).map(|stat| FileType::from_raw_mode(stat.st_mode));
        let watched = io::stdout().as_fd().try_clone_to_owned().map(File::from);
        Self {
            watched: watched.and_then(Sender::from_file_unchecked).ok(),
            is_pipe: kind == Ok(FileType::Fifo),
            written: Arc::default(),
        }
    }

    /// Waits until nobody reads any more.
    pub(crate) async fn gone(&self) {
        match &self.watched {
            Some(watched) if watched.ready(Interest::ERROR).await.is_ok() => {}
            _ => std::future::pending().await,
        }
    }

    /// Writes the line of an item; whether there is still somebody to read it.
    ///
    /// # Errors
    /// It can't be written.
    pub(crate) async fn give(&self, item: u64, line: String) -> io::Result<bool> {
        let mut written = self.written.clone().lock_owned().await;
        let writing = host::apart(move || {
            let mut stdout = io::stdout().lock();
            writeln!(stdout, "{line}").and_then(|()| stdout.flush())?;
            *written = Some(item);
            Ok(())
        });
        match writing.await? {
            Err(error) if io::Error::kind(&error) == io::ErrorKind::BrokenPipe => Ok(false),
            written => written.map(|()| true),
        }
    }

    /// The last item that was written, if all of them are read. It waits for one that is being written:
    /// its reader may have left with it already.
    pub(crate) async fn last_read(&self) -> Option<u64> {
        let written = self.written.lock().await;
        written.filter(|_| self.has_all())
    }

    /// Waits until all that was written is read; whether it was.
    pub(crate) async fn taken(&self) -> bool {
        tokio::select! {
            () = self.emptied() => true,
            () = self.gone() => self.has_all(),
        }
    }

    /// Whether all that was written is read.
    fn has_all(&self) -> bool {
        // A system that can't tell counts what was written as read.
        !(self.is_pipe && ioctl_fionread(io::stdout()).is_ok_and(|unread| unread > 0))
    }

    async fn emptied(&self) {
        let started = Instant::now();
        let mut pause = PAUSE;
        while !self.has_all() {
            if started.elapsed() < SPIN_TIME {
                tokio::task::yield_now().await;
            } else {
                sleep(pause).await;
                pause = (pause * 2).min(LONGEST_PAUSE);
            }
        }
    }
}
