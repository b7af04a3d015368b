//! Tracks an HTTP connection's phase, for timeouts.
//!
//! hyper times only the request head. So the stream below it records when bytes arrive and when a response is fully
//! written, and the service above it records the rest. All run on the connection's task.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use roost_service::limits::MIN_TRANSFER_BYTES;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use crate::listeners::wire::MaybeTlsStream;

/// Each part of this size restarts the write timeout of a long response, such as a backup on a slow link.
const PART_BYTES: usize = 1024 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Between requests.
    Idle,
    /// Reading the request head.
    ReadingHead,
    /// Running the handler, whose own timeout covers the request body.
    Handling,
    /// Writing the response.
    Responding,
    /// Discarding the rest of a refused request's body. Closing with unread data resets the connection, and a client that is
    /// still sending would never see the response.
    Draining,
}

/// Clones share its state.
#[derive(Debug, Clone)]
pub(super) struct PhaseTracker(Arc<Mutex<State>>);

/// What a [`PhaseTracker`] knows.
#[derive(Debug, Clone, Copy)]
pub(super) struct State {
    /// The phase and its start time.
    pub(super) current: (Phase, Instant),
    has_body: bool,
    /// Whether the handler waits for more of the body.
    awaits_body: bool,
    is_authenticated: bool,
    /// Whether the response is a file, which may progress more slowly.
    pub(super) is_transfer: bool,
    /// Bytes written or discarded since the timeout was last restarted.
    moved: usize,
}

impl State {
    /// Whether the client has shown a right to this request.
    pub(super) fn is_entitled(self) -> bool {
        self.is_authenticated || self.is_transfer
    }

    /// Whether an authenticated request with a body is being handled.
    pub(super) fn sends_with_token(self) -> bool {
        self.is_authenticated && self.has_body && self.current.0 == Phase::Handling
    }

    /// Whether the connection waits for a client that is not entitled.
    pub(super) fn awaits_stranger(self) -> bool {
        match self.current.0 {
            Phase::Idle => false,
            Phase::ReadingHead => true,
            Phase::Handling => self.awaits_body && !self.is_entitled(),
            Phase::Responding | Phase::Draining => !self.is_entitled(),
        }
    }
}

impl PhaseTracker {
    /// The initial state. Proxies and browsers connect before they have a request.
    pub(super) fn begin() -> Self {
        let current = (Phase::Idle, Instant::now());
        let (has_body, awaits_body, is_authenticated, is_transfer, moved) = Default::default();
        let state = State { current, has_body, awaits_body, is_authenticated, is_transfer, moved };
        Self(Arc::new(Mutex::new(state)))
    }

    pub(super) fn state(&self) -> State {
        *self.0.lock()
    }

    pub(super) fn phase(&self) -> Phase {
        self.state().current.0
    }

    pub(super) fn enter(&self, phase: Phase) {
        self.0.lock().current = (phase, Instant::now());
    }

    /// Begins to handle a request, whose body may be left unread.
    pub(super) fn handle<B: Body>(&self, body: B) -> TrackedBody<B> {
        let mut state = self.0.lock();
        state.current = (Phase::Handling, Instant::now());
        state.has_body = !body.is_end_stream();
        (state.awaits_body, state.is_authenticated, state.is_transfer) = (false, false, false);
        TrackedBody { body, tracker: self.clone() }
    }

    /// Records that the newest request has a valid token.
    pub(super) fn authenticate(&self) {
        self.0.lock().is_authenticated = true;
    }

    pub(super) fn set_transfer(&self, is_transfer: bool) {
        self.0.lock().is_transfer = is_transfer;
    }

    /// Sets the phase of an HTTP/2 connection from its streams. Unless one is entitled, it counts as awaiting a stranger.
    pub(super) fn follow_streams(&self, has_any: bool, is_any_entitled: bool) {
        match has_any {
            true => self.transition(Phase::Idle, Phase::Handling),
            false => self.transition(Phase::Handling, Phase::Idle),
        }
        let mut state = self.0.lock();
        (state.awaits_body, state.is_authenticated) = (has_any, is_any_entitled);
    }

    /// Counts the progress of a phase, which restarts its timeout.
    pub(super) fn advance(&self, phase: Phase, bytes: usize) -> usize {
        let mut state = self.0.lock();
        state.moved += bytes;
        if state.moved >= if state.is_transfer { MIN_TRANSFER_BYTES } else { PART_BYTES } {
            state.moved = 0;
            drop(state);
            self.transition(phase, phase);
        }
        bytes
    }

    fn transition(&self, from: Phase, to: Phase) {
        let mut state = self.0.lock();
        if state.current.0 == from {
            state.current = (to, Instant::now());
        }
    }
}

/// A request body that tells its connection's [`PhaseTracker`] when it is waited for.
pub(super) struct TrackedBody<B> {
    body: B,
    tracker: PhaseTracker,
}

impl<B: Body<Data = Bytes> + Unpin> Body for TrackedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        self.tracker.0.lock().awaits_body = frame.is_pending();
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A stream that updates its connection's [`PhaseTracker`].
pub(crate) struct TrackedStream {
    stream: MaybeTlsStream,
    tracker: PhaseTracker,
}

impl TrackedStream {
    pub(super) fn new(stream: MaybeTlsStream, tracker: PhaseTracker) -> Self {
        Self { stream, tracker }
    }

    /// The stream, when HTTP is done with it.
    pub(crate) fn into_inner(self) -> MaybeTlsStream {
        self.stream
    }
}

impl AsyncRead for TrackedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        self.tracker.transition(Phase::Idle, Phase::ReadingHead);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for TrackedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        // A streamed response continues after a flush.
        self.tracker.transition(Phase::Idle, Phase::Responding);
        Pin::new(&mut self.stream)
            .poll_write(cx, bytes)
            .map_ok(|bytes| self.tracker.advance(Phase::Responding, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.tracker.transition(Phase::Idle, Phase::Responding);
        Pin::new(&mut self.stream)
            .poll_write_vectored(cx, slices)
            .map_ok(|bytes| self.tracker.advance(Phase::Responding, bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// hyper flushes once it has nothing left to write.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.tracker.transition(Phase::Responding, Phase::Idle);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.tracker.phase() != Phase::Draining {
            ready!(Pin::new(&mut self.stream).poll_shutdown(cx))?;
            if !self.tracker.0.lock().has_body {
                return Poll::Ready(Ok(()));
            }
            self.tracker.enter(Phase::Draining);
        }
        let mut scratch = [0; 16 * 1024];
        loop {
            let mut discarded = ReadBuf::new(&mut scratch);
            ready!(Pin::new(&mut self.stream).poll_read(cx, &mut discarded))?;
            if self.tracker.advance(Phase::Draining, discarded.filled().len()) == 0 {
                return Poll::Ready(Ok(()));
            }
        }
    }
}
