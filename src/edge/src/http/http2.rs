//! HTTP/2. Each stream counts as a connection would: it has its own [slot and timeouts](HttpClient).
//!
//! This uses `h2` without hyper, which neither tells when a response is written nor can widen one client's window.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, UNIX_EPOCH};

use axum::body::Body;
use axum::http::header::{CONNECTION, CONTENT_LENGTH, DATE, HOST, UPGRADE};
use axum::http::{HeaderValue, Request, Response, Uri};
use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use h2::server::{Builder, Connection, SendResponse};
use h2::{Reason, RecvStream, SendStream};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use roost_config::Share;
use roost_service::limits::MIN_TRANSFER_BYTES;
use tokio::sync::oneshot;

use super::client_connection::HttpClient;
use super::memory::Window;
use super::phase::{Phase, PhaseTracker};
use crate::limits::{MAX_HEAD_BYTES, MAX_HTTP2_STREAMS};
use crate::listeners::wire::MaybeTlsStream;

/// The protocol's initial window of a connection, in bytes. All requests without a token share it.
const SHARED_WINDOW: u32 = 65_535;
/// A stream's window is this part of the memory for input.
const WINDOWS_PER_SHARE: usize = 64;

/// Serves a connection until it ends.
pub(super) async fn serve(client: Arc<HttpClient>, stream: MaybeTlsStream) {
    let window = (client.context().memory().budget.of(Share::Input) / WINDOWS_PER_SHARE) as u32;
    let handshake = Builder::new()
        .max_concurrent_streams(MAX_HTTP2_STREAMS)
        .max_header_list_size(MAX_HEAD_BYTES as u32)
        .initial_window_size(window)
        .handshake(stream);
    let opened = client.watch(async {
        tokio::select! {
            opened = handshake => opened.ok(),
            () = client.context().stopping() => None,
        }
    });
    let Some(mut connection) = opened.await.flatten() else { return };
    client.watch(run_streams(&client, &mut connection, window)).await;
    // This tells the client which of its requests it can safely repeat.
    connection.abrupt_shutdown(Reason::NO_ERROR);
    let _ = poll_fn(|cx| connection.poll_closed(cx)).now_or_never();
}

/// Runs all streams on this task, until the connection closes, or the node stops and the last has ended.
async fn run_streams(
    client: &HttpClient,
    connection: &mut Connection<MaybeTlsStream, Bytes>,
    window: u32,
) {
    let (mut running, mut streams) = (FuturesUnordered::new(), Vec::<Arc<HttpClient>>::new());
    let mut stopping = pin!(client.context().stopping());
    let (mut is_stopping, mut windows) = (false, 0);
    poll_fn(|cx| {
        if !is_stopping && stopping.as_mut().poll(cx).is_ready() {
            is_stopping = true;
            connection.graceful_shutdown();
        }
        loop {
            while let Poll::Ready(Some(ended)) = running.poll_next_unpin(cx) {
                streams.retain(|stream| !Arc::ptr_eq(stream, &ended));
            }
            // So a stranger's connection stays in its arrival slot.
            let is_entitled = streams.iter().any(|it| it.tracker().state().is_entitled())
                && client.try_acquire_slot();
            client.tracker().follow_streams(!streams.is_empty(), is_entitled);
            // Each has its own window, or an upload that waits for its turn would block those that it waits for.
            let sending =
                streams.iter().filter(|it| it.tracker().state().sends_with_token()).count() as u32;
            if std::mem::replace(&mut windows, sending) != sending {
                connection.set_target_window_size(SHARED_WINDOW + sending * window);
            }
            match connection.poll_accept(cx) {
                Poll::Ready(Some(Ok((mut request, respond)))) => {
                    request.extensions_mut().insert(Window(window as usize));
                    let stream = client.new_stream();
                    streams.push(Arc::clone(&stream));
                    running.push(async move {
                        stream.watch(exchange(&stream, request, respond)).await;
                        stream
                    });
                }
                Poll::Pending if !is_stopping || !streams.is_empty() => return Poll::Pending,
                _ => return Poll::Ready(()),
            }
        }
    })
    .await;
}

/// Answers one request. If this ends early, `h2` resets the stream.
async fn exchange(
    stream: &Arc<HttpClient>,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) -> Option<()> {
    let Ok(response) = tokio::select! {
        biased;
        // Otherwise a client could start any number of handlers.
        _ = poll_fn(|cx| respond.poll_reset(cx)) => return None,
        response = Arc::clone(stream).answer(as_http1(request)) => response,
    };
    let (mut head, body) = response.into_parts();
    // HTTP/2 forbids these.
    for name in [CONNECTION, UPGRADE] {
        head.headers.remove(name);
    }
    let now = UNIX_EPOCH + Duration::from_millis(stream.context().unix_ms());
    head.headers.insert(DATE, httpdate::fmt_http_date(now).parse().ok()?);
    let is_empty = body.is_end_stream();
    let output = respond.send_response(Response::from_parts(head, ()), is_empty).ok()?;
    if is_empty { Some(()) } else { send_body(stream.tracker(), body, output).await }
}

/// A request as the routes expect it: with the host in a header.
fn as_http1(request: Request<RecvStream>) -> Request<Input> {
    let (mut head, stream) = request.into_parts();
    let target = std::mem::take(&mut head.uri).into_parts();
    if let Some(Ok(host)) = target.authority.map(|it| HeaderValue::from_str(it.as_str())) {
        head.headers.insert(HOST, host);
    }
    head.uri = target.path_and_query.map(Uri::from).unwrap_or_default();
    // `h2` resets a stream whose body has another length.
    let declared = head.headers.get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
    let left = if stream.is_end_stream() { declared.or(Some(0)) } else { declared };
    Request::from_parts(head, Input { stream, left })
}

/// Sends one piece at a time, so that `h2` buffers nothing beyond the stream's slot and timeouts.
async fn send_body(
    tracker: &PhaseTracker,
    mut body: Body,
    mut output: SendStream<Bytes>,
) -> Option<()> {
    while !body.is_end_stream() {
        tracker.enter(Phase::Idle);
        let frame = tokio::select! {
            biased;
            _ = poll_fn(|cx| output.poll_reset(cx)) => return None,
            frame = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)) => frame,
        };
        let Some(frame) = frame else { break };
        let mut rest = frame.ok()?.into_data().unwrap_or_default();
        tracker.enter(Phase::Responding);
        while !rest.is_empty() {
            let bytes = rest.split_to(rest.len().min(MIN_TRANSFER_BYTES));
            let (len, is_last) = (bytes.len(), rest.is_empty() && body.is_end_stream());
            let (_unwritten, written) = oneshot::channel();
            output.send_data(Bytes::from_owner(Piece { bytes, _unwritten }), is_last).ok()?;
            let Err(_) = written.await;
            if is_last {
                return Some(());
            }
            tracker.advance(Phase::Responding, len);
        }
    }
    output.send_data(Bytes::new(), true).ok()
}

/// A part of a response, which `h2` drops once it is written or its stream is reset.
struct Piece {
    bytes: Bytes,
    _unwritten: oneshot::Sender<!>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A request's body.
struct Input {
    stream: RecvStream,
    /// The rest of its declared length.
    left: Option<u64>,
}

impl HttpBody for Input {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(data) = ready!(self.stream.poll_data(cx)?) else { return Poll::Ready(None) };
        self.left = self.left.map(|left| left.saturating_sub(data.len() as u64));
        let released = self.stream.flow_control().release_capacity(data.len());
        Poll::Ready(Some(released.map(|()| Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.stream.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.left.map_or_else(SizeHint::new, SizeHint::with_exact)
    }
}
