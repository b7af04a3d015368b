//! The transport interface of a session, and its write queue.
//!
//! One task per connection polls both directions, so a slow reader delays neither its own requests nor other clients.
//! The session limits the queue's size, and the driver its waiting time.

use std::collections::VecDeque;
use std::future::Future;
use std::io::{self, IoSlice};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use roost_protocol::CloseCode;
use roost_protocol::limits::MAX_FRAME_BYTES;
use tokio::time::Instant;

/// Capacity that an empty outbox retains.
const RETAINED_CAPACITY: usize = 16;

/// The limit of unsent bytes in each buffer towards a client. They delay a response by about four seconds at 30 kbit/s.
pub(crate) const BURST_BYTES: usize = 16 * 1024;

/// Each part of this size of an incoming frame restarts the frame's timeout.
const PART_BYTES: usize = 16 * 1024;

/// Input read from a connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Inbound {
    Frame(Bytes),
    /// Traffic other than a frame, which shows that the peer is alive.
    Alive,
    /// A pong, which shows that the client has read everything before the ping.
    Pong,
    /// An invalid or oversized frame.
    Unreadable(CloseCode),
    /// The connection has closed.
    Ended,
}

/// The progress of the frame that is coming in.
#[derive(Debug, Default)]
pub(crate) struct PartialFrame {
    /// When its current part began.
    since: Option<Instant>,
    bytes: usize,
}

impl PartialFrame {
    /// Resets the tracker after a complete frame.
    pub(crate) fn done(&mut self) {
        *self = Self::default();
    }

    /// Counts bytes that were read; returns whether they complete a part.
    pub(crate) fn advance(&mut self, bytes: usize) -> bool {
        let parts = self.bytes / PART_BYTES;
        // Capped, since control frames between a message's fragments count too.
        self.bytes = (self.bytes + bytes).min(MAX_FRAME_BYTES);
        let is_complete = self.bytes / PART_BYTES > parts;
        if is_complete {
            self.since = None;
        }
        is_complete
    }

    /// Records whether a frame is incomplete, and returns whether its current part has timed out. Call it on every poll
    /// of the link, which happens every few seconds.
    pub(crate) fn has_timed_out(&mut self, has_started: bool, max_wait: Duration) -> bool {
        if !has_started {
            self.done();
            return false;
        }
        self.since.get_or_insert_with(Instant::now).elapsed() > max_wait
    }
}

/// The close code and reason; `None` if the peer is gone.
pub(crate) type CloseReason = Option<(CloseCode, &'static str)>;

/// A session's transport. It holds no buffers while idle.
pub(crate) trait Link: Send + 'static {
    /// Whether the session must send pings and enforce the idle timeout, because the transport does not.
    const NEEDS_KEEP_ALIVE: bool;

    /// Polls for the next input.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Inbound>;

    /// Writes queued data; ready once the outbox is empty.
    fn poll_write(&mut self, outbox: &mut Outbox, cx: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// The memory of the input that is not a whole frame yet.
    fn buffered_bytes(&self) -> usize {
        0
    }

    /// A frame in compressed form, if the client has asked for that and it is shorter.
    fn compress(&self, _frame: &[u8]) -> Option<Bytes> {
        None
    }

    /// Called once the client has authenticated.
    fn admitted(&mut self) {}

    /// Sends a liveness probe with the next write.
    fn probe(&mut self);

    /// Ends the connection with a code, after all that was sent, so that the peer can still read
    /// it. Waits for the peer at most `linger`.
    fn close(self, close_reason: CloseReason, linger: Duration) -> impl Future<Output = ()> + Send;
}

/// One queued write.
#[derive(Debug)]
struct Chunk {
    rest: Bytes,
    /// The whole length, if it is a frame of the session.
    frame: Option<usize>,
}

/// The ordered queue of outgoing frames.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    chunks: VecDeque<Chunk>,
    /// Whether the first chunk is partly written.
    has_started: bool,
    /// The number of transport control chunks.
    control_chunks: usize,
    /// The session's frames, and their bytes, that were written and not reported yet.
    written: (usize, usize),
    /// Whether any bytes were written and not reported yet.
    has_advanced: bool,
}

impl Outbox {
    /// Adds a frame of the session, which counts `len` bytes for it: its length before any compression.
    pub(crate) fn push(&mut self, frame: Bytes, len: usize) {
        self.chunks.push_back(Chunk { rest: frame, frame: Some(len) });
    }

    /// Queues a control frame ahead of all frames that have not started.
    pub(crate) fn push_control(&mut self, bytes: Bytes) {
        self.chunks.insert(usize::from(self.has_started), Chunk { rest: bytes, frame: None });
        self.control_chunks += 1;
    }

    /// Whether a control frame is queued.
    pub(crate) fn has_control(&self) -> bool {
        self.control_chunks > 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Fills the slice with the first chunks, and returns their count.
    pub(crate) fn slices<'a>(&'a self, buffer: &mut [IoSlice<'a>]) -> usize {
        let chunks = self.chunks.iter().zip(buffer);
        chunks.map(|(chunk, slot)| *slot = IoSlice::new(&chunk.rest)).count()
    }

    /// Like [`Self::slices`], with reference-counted chunks.
    pub(crate) fn shared(&self, buffer: &mut [Bytes]) -> usize {
        let chunks = self.chunks.iter().zip(buffer);
        chunks.map(|(chunk, slot)| *slot = chunk.rest.clone()).count()
    }

    /// Consumes written bytes from the front.
    pub(crate) fn advance(&mut self, mut bytes: usize) {
        self.has_advanced |= bytes > 0;
        while let Some(first) = self.chunks.front_mut() {
            if bytes < first.rest.len() {
                first.rest.advance(bytes);
                self.has_started |= bytes > 0;
                return;
            }
            bytes -= first.rest.len();
            match first.frame {
                Some(len) => {
                    self.written.0 += 1;
                    self.written.1 += len;
                }
                None => self.control_chunks -= 1,
            }
            self.has_started = false;
            self.chunks.pop_front();
        }
        if self.chunks.capacity() > RETAINED_CAPACITY {
            self.chunks = VecDeque::new();
        }
    }

    /// Whether any bytes were written since this was last asked.
    pub(crate) fn take_advanced(&mut self) -> bool {
        std::mem::take(&mut self.has_advanced)
    }

    /// The session's frames that were written since this was last asked, and their bytes.
    pub(crate) fn take_written(&mut self) -> (usize, usize) {
        std::mem::take(&mut self.written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outbox(frames: &[&'static str]) -> Outbox {
        let mut outbox = Outbox::default();
        for frame in frames {
            outbox.push(Bytes::from_static(frame.as_bytes()), frame.len());
        }
        outbox
    }

    fn waiting(outbox: &Outbox) -> Vec<String> {
        let mut buffer = vec![Bytes::new(); 8];
        let count = outbox.shared(&mut buffer);
        buffer[..count].iter().map(|one| String::from_utf8(one.to_vec()).unwrap()).collect()
    }

    #[test]
    fn whole_frames_are_reported_once() {
        let mut outbox = outbox(&["abc", "de", "f"]);
        outbox.advance(4);
        assert_eq!(outbox.take_written(), (1, 3));
        assert_eq!(waiting(&outbox), ["e", "f"]);
        outbox.advance(2);
        assert_eq!(outbox.take_written(), (2, 3));
        assert!(outbox.is_empty());
        assert_eq!(outbox.take_written(), (0, 0));
    }

    #[test]
    fn what_is_urgent_cuts_no_frame_and_counts_as_none() {
        let mut outbox = outbox(&["abc", "de"]);
        outbox.push_control(Bytes::from_static(b"1"));
        assert_eq!(waiting(&outbox), ["1", "abc", "de"]);
        assert!(outbox.has_control());
        outbox.advance(2);
        assert!(!outbox.has_control());
        outbox.push_control(Bytes::from_static(b"2"));
        assert_eq!(waiting(&outbox), ["bc", "2", "de"]);
        outbox.advance(5);
        assert_eq!(outbox.take_written(), (2, 5));
    }

    #[test]
    fn a_write_takes_what_there_is_space_for() {
        let outbox = outbox(&["a", "b", "c"]);
        let mut buffer = [IoSlice::new(b""); 2];
        assert_eq!(outbox.slices(&mut buffer), 2);
        assert_eq!((&*buffer[0], &*buffer[1]), (&b"a"[..], &b"b"[..]));
    }
}
