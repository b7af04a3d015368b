//! Tracks which lines of stdout were consumed.
//!
//! Data in a pipe may never be read, as with `roost tail | head -1`. So the next line is written to a pipe only once it
//! is empty. For files and terminals, written counts as read.

use std::fs::File;
use std::io::{self, IsTerminal as _, Write as _};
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
const MAX_PAUSE: Duration = Duration::from_millis(32);
/// What the smallest pipe takes without waiting, if it is empty.
const PIPE_BYTES: usize = 4096;

/// The consumer of stdout.
pub(crate) struct Reader {
    /// Used only to detect that a pipe's reader has closed. `None` for files.
    pipe: Option<Sender>,
    is_pipe: bool,
    /// Whether it is a file or a device such as `/dev/null`, which never waits for a reader.
    is_sink: bool,
    /// The last item written. Locked during a write.
    written: Arc<Mutex<Option<u64>>>,
}

impl Reader {
    /// Detects the kind of stdout. Requires the async runtime.
    pub(crate) fn new() -> Self {
        let kind = fstat(io::stdout()).map(|stat| FileType::from_raw_mode(stat.st_mode));
        let pipe = io::stdout().as_fd().try_clone_to_owned().map(File::from);
        Self {
            pipe: pipe.and_then(Sender::from_file_unchecked).ok(),
            is_pipe: kind == Ok(FileType::Fifo),
            is_sink: matches!(kind, Ok(FileType::RegularFile | FileType::CharacterDevice))
                && !io::stdout().is_terminal(),
            written: Arc::default(),
        }
    }

    /// Waits until the reader closes the pipe.
    pub(crate) async fn closed(&self) {
        match &self.pipe {
            Some(pipe) if pipe.ready(Interest::ERROR).await.is_ok() => {}
            _ => std::future::pending().await,
        }
    }

    /// Writes an item's line. Returns `false` if the reader has closed the pipe.
    ///
    /// # Errors
    /// Any other write error.
    pub(crate) async fn write_item(&self, item: u64, line: String) -> io::Result<bool> {
        let mut written = self.written.clone().lock_owned().await;
        let line = line + "\n";
        let fits = self.is_sink || (self.is_pipe && line.len() <= PIPE_BYTES && self.is_drained());
        let mut write = move || {
            let mut stdout = io::stdout().lock();
            stdout.write_all(line.as_bytes()).and_then(|()| stdout.flush())?;
            *written = Some(item);
            Ok(())
        };
        // A thread costs more than the write, so only a write that may wait gets one.
        match if fits { write() } else { host::run_blocking(write).await? } {
            Err(error) if io::Error::kind(&error) == io::ErrorKind::BrokenPipe => Ok(false),
            written => written.map(|()| true),
        }
    }

    /// The last written item, if all output was consumed. Waits for a write in progress, since the reader may already
    /// have exited with it.
    pub(crate) async fn last_read(&self) -> Option<u64> {
        let written = self.written.lock().await;
        written.filter(|_| self.is_drained())
    }

    /// Waits for the reader to consume all output. Returns whether it did.
    pub(crate) async fn wait_consumed(&self) -> bool {
        tokio::select! {
            () = self.drained() => true,
            () = self.closed() => self.is_drained(),
        }
    }

    /// Whether all output has been consumed.
    fn is_drained(&self) -> bool {
        // If the OS cannot report unread bytes, written output counts as read.
        !(self.is_pipe && ioctl_fionread(io::stdout()).is_ok_and(|unread| unread > 0))
    }

    async fn drained(&self) {
        let started = Instant::now();
        let mut pause = PAUSE;
        while !self.is_drained() {
            if started.elapsed() < SPIN_TIME {
                tokio::task::yield_now().await;
            } else {
                sleep(pause).await;
                pause = (pause * 2).min(MAX_PAUSE);
            }
        }
    }
}
