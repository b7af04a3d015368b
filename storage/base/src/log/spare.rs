//! Zero-filled files for upcoming segments.
//!
//! The first write to a new or merely reserved block changes metadata, so its sync also goes through the file system's
//! shared journal. Pre-filled files avoid that. A low-priority thread fills them over half the time that the last
//! segment lasted, because other syncs queue behind each step, and all replicas begin at the same moment. If it is late
//! or fails, the writer creates the segment itself.

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use super::segment::{Blank, Segments};
use crate::activity::Activity;
use crate::background::{Laps, Worker};

/// Maximum time over which filling is spread.
const MAX_FILL_TIME: Duration = Duration::from_secs(8);

/// The thread, and the one file that it has ready.
pub(super) struct Spares {
    /// Each message requests one file, with the time available to prepare it.
    requests: SyncSender<Duration>,
    /// The result; `None` if the disk failed.
    ready: Receiver<Option<Blank>>,
    /// Whether a spare file was requested and not yet taken. A second request would use the same path.
    is_requested: bool,
    /// Measures the time between segments.
    laps: Laps,
    /// Exits when the request channel closes.
    _worker: Worker,
}

impl Spares {
    /// Starts the thread; `None` if it cannot be spawned.
    pub(super) fn start(segments: Segments, activity: Activity) -> Option<Self> {
        let (request_sender, requests) = sync_channel(1);
        let (ready_sender, ready) = sync_channel(1);
        let work = move || {
            while let Ok(time) = requests.recv() {
                let _step = activity.begin();
                let spare = prepare(&segments, time, &requests).inspect_err(|error| {
                    tracing::debug!(%error, "cannot prepare a spare log segment");
                    // A partial file would only waste space.
                    drop(segments.remove_spare());
                });
                if ready_sender.send(spare.ok()).is_err() {
                    break;
                }
            }
            if let Err(error) = segments.remove_spare() {
                tracing::debug!(%error, "cannot remove a spare log segment");
            }
        };
        let worker = Worker::start("roost-log-ahead", work)
            .inspect_err(|error| tracing::warn!(%error, "the log continues without spare segments"))
            .ok()?;
        Some(Self {
            requests: request_sender,
            ready,
            is_requested: false,
            laps: Laps::begin(),
            _worker: worker,
        })
    }

    /// Takes the spare file, if ready. The next one is prepared on request.
    pub(super) fn take(&mut self) -> Option<Blank> {
        let blank = self.ready.try_recv().ok()?;
        self.is_requested = false;
        blank
    }

    /// Records the start of a segment, and requests the next spare file if `is_needed`. A spare that was taken must
    /// already be renamed.
    pub(super) fn next_segment(&mut self, is_needed: bool) {
        let time = self.laps.next() / 2;
        if is_needed {
            self.request(time);
        }
    }

    /// Requests a spare file, unless one is pending.
    pub(super) fn request(&mut self, time: Duration) {
        if !self.is_requested {
            // The send fails if the thread has exited.
            self.is_requested = self.requests.try_send(time.min(MAX_FILL_TIME)).is_ok();
        }
    }
}

/// Fills a file over about `time`, or until the request channel closes.
fn prepare(
    segments: &Segments,
    time: Duration,
    requests: &Receiver<Duration>,
) -> io::Result<Blank> {
    let pause = time / segments.spare_parts();
    segments.prepare_spare(|| match requests.recv_timeout(pause) {
        Err(RecvTimeoutError::Disconnected) => Err(io::Error::other("the log was closed")),
        Ok(_) | Err(RecvTimeoutError::Timeout) => Ok(()),
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::time::Instant;

    use super::*;
    use crate::fs::sim::SimDisk;
    use crate::log::LogOptions;

    fn segments() -> Segments {
        segments_on(SimDisk::new())
    }

    /// The smallest segments that are filled in several parts.
    fn segments_on(disk: SimDisk) -> Segments {
        let options = LogOptions { segment_bytes: 1024 * 1024, ..LogOptions::default() };
        let segments = Segments::new(Arc::new(disk), Path::new("log"), options);
        assert!(segments.list().unwrap().is_empty());
        segments
    }

    #[test]
    fn filling_is_spread_over_the_given_time() {
        let (_sender, requests) = sync_channel(1);
        let time = Duration::from_millis(20);
        let started = Instant::now();
        let segments = segments();
        let blank = prepare(&segments, time, &requests).unwrap();
        assert!(started.elapsed() >= time);
        assert_eq!(blank.len().unwrap(), segments.usual_bytes());
    }

    /// Waits for the next file's result.
    fn await_spare(spares: &mut Spares) -> Option<Blank> {
        spares.request(Duration::ZERO);
        while spares.is_requested {
            if let Some(blank) = spares.take() {
                return Some(blank);
            }
            std::thread::yield_now();
        }
        None
    }

    #[test]
    fn preparation_recovers_after_a_full_disk() {
        let disk = SimDisk::new();
        let mut spares = Spares::start(segments_on(disk.clone()), Activity::default()).unwrap();
        disk.fill_at(disk.operations() + 10);
        assert!(await_spare(&mut spares).is_none());
        disk.make_room();
        assert!(await_spare(&mut spares).is_some());
    }

    #[test]
    fn closing_the_log_aborts_filling() {
        let (sender, requests) = sync_channel(1);
        drop(sender);
        let error = prepare(&segments(), Duration::from_secs(3_600), &requests).unwrap_err();
        assert!(error.to_string().contains("closed"), "{error}");
    }
}
