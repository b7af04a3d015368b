//! What a connection's client and this node are doing, and since when.
//!
//! hyper limits the time for a request's head alone. So the stream below it notes when bytes come, and
//! when an answer was taken over whole; the service above it notes the rest. All of them run on the
//! connection's one task.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use roost_service::limits::MIN_TRANSFER_BYTES;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use crate::listeners::wire::Wire;

/// A long answer, such as a backup on a narrow link, gets its time anew for each part of this size.
const PART_BYTES: usize = 1024 * 1024;

/// What is going on between the two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Nothing: the client may ask again.
    Idle,
    /// The client says what it wants.
    Asking,
    /// The node works on it. That has a time limit of its own, which covers the request's body.
    Working,
    /// The client takes the answer over.
    Answering,
}

/// The phase, and since when it lasts. Clones share it.
#[derive(Debug, Clone)]
pub(super) struct Pace(Arc<Mutex<(Phase, Instant)>>, Arc<AtomicBool>);

impl Pace {
    /// A new connection's. Proxies and browsers connect ahead of what they will ask.
    pub(super) fn begin() -> Self {
        Self(Arc::new(Mutex::new((Phase::Idle, Instant::now()))), Arc::default())
    }

    /// The phase, and since when it lasts.
    pub(super) fn now(&self) -> (Phase, Instant) {
        *self.0.lock()
    }

    /// Another phase begins.
    pub(super) fn enter(&self, phase: Phase) {
        *self.0.lock() = (phase, Instant::now());
    }

    /// Says whether the next answer is a file, for which slower progress is enough.
    pub(super) fn set_transfer(&self, is_transfer: bool) {
        self.1.store(is_transfer, Ordering::Relaxed);
    }

    pub(super) fn is_transfer(&self) -> bool {
        self.1.load(Ordering::Relaxed)
    }

    fn step(&self, from: Phase, to: Phase) {
        let mut now = self.0.lock();
        if now.0 == from {
            *now = (to, Instant::now());
        }
    }
}

/// A client's stream, which keeps the pace.
pub(crate) struct Paced {
    stream: Wire,
    pace: Pace,
    /// Bytes written since the time for an answer was last renewed.
    written: usize,
}

impl Paced {
    pub(super) fn new(stream: Wire, pace: Pace) -> Self {
        Self { stream, pace, written: 0 }
    }

    fn wrote(&mut self, bytes: usize) -> usize {
        self.written += bytes;
        if self.written >= if self.pace.is_transfer() { MIN_TRANSFER_BYTES } else { PART_BYTES } {
            self.written = 0;
            self.pace.step(Phase::Answering, Phase::Answering);
        }
        bytes
    }

    /// The stream, when HTTP is done with it.
    pub(crate) fn into_inner(self) -> Wire {
        self.stream
    }
}

impl AsyncRead for Paced {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        room: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_read(cx, room))?;
        self.pace.step(Phase::Idle, Phase::Asking);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Paced {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // The rest of an answer whose beginning was taken over before there was more.
        self.pace.step(Phase::Idle, Phase::Answering);
        Pin::new(&mut self.stream).poll_write(cx, bytes).map_ok(|bytes| self.wrote(bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.pace.step(Phase::Idle, Phase::Answering);
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices).map_ok(|bytes| self.wrote(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// hyper comes here once it has nothing left to write.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.pace.step(Phase::Answering, Phase::Idle);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
