//! The WebSocket transport: `GET /v1/ws` on the client port.
//!
//! The upgrade is refused for foreign origins, and if no offered subprotocol is supported.
//! A message's length is checked before allocation.

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{
    CONNECTION, ORIGIN, SEC_WEBSOCKET_EXTENSIONS, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION,
    UPGRADE,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use bytes::{Bytes, BytesMut};
use hyper::upgrade::{OnUpgrade, Parts};
use hyper_util::rt::TokioIo;
use roost_protocol::websocket::{self, Incoming, Opcode, WebSocketDecoder, WebSocketError};
use roost_protocol::{
    CloseCode, Encoding, ErrorCode, Framing, SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK, WEBSOCKET_PATH,
};
use roost_service::Authenticated;
use tokio::io::{AsyncRead as _, AsyncReadExt as _, AsyncWrite as _, AsyncWriteExt as _, ReadBuf};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;

use super::transport::{BURST_BYTES, CloseReason, Inbound, Link, Outbox, PartialFrame};
use super::wire::MaybeTlsStream;
use super::{deflate, origin};
use crate::Context;
use crate::bounds::slot_pool::{Origin, Slot};
use crate::http::route::{Route, get, group};
use crate::http::{ApiError, TrackedStream, overloaded};
use crate::session::driver;

/// Bytes that are read at a time.
const READ_BYTES: usize = 16 * 1024;
/// Frames that are written at a time.
const WRITE_SLICES: usize = 32;

thread_local! {
    /// The thread's shared read buffer.
    static READ_BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub(crate) fn routes() -> Vec<Route> {
    let route = get(WEBSOCKET_PATH, "websocket", upgrade).immediate()
        .summary("Open a WebSocket for the client protocol")
        .details("The schemas `UserRequest`, `ConnectionRequest` and `Push` describe what is sent on it.")
        .with(|shape| {
            shape.header(
                "Sec-WebSocket-Protocol",
                "`roost.v1.json` (text frames, the default) or `roost.v1.msgpack` (binary frames). Only others: 400.",
            );
            shape.header("Origin", "A browser's origin must be this node's own or an allowed one; otherwise 403.");
        })
        .ok(101, "The connection is a WebSocket now. The first request on it is `connect`, with a user's token.")
        .errors(&[400, 403, 426]);
    group("clients", vec![route])
}

async fn upgrade(State(context): State<Arc<Context>>, request: Request) -> crate::http::Public {
    crate::http::Public::whole(begin_session(context, request)).await
}

fn begin_session(context: Arc<Context>, mut request: Request) -> Response {
    if !origin::is_origin_allowed(request.headers(), &context) {
        let page = request.headers().get(ORIGIN);
        tracing::warn!(
            ?page,
            "rejected a web page's origin: add it to allowed_origins, or have the proxy forward the Host header"
        );
        let message = "this origin may not connect: it does not match the Host header and is not an allowed origin";
        return ApiError::new(ErrorCode::Forbidden, message).into_response();
    }
    let Some((encoding, subprotocol)) = choose_subprotocol(request.headers()) else {
        let message = "none of the offered subprotocols is supported";
        return ApiError::new(ErrorCode::BadRequest, message).into_response();
    };
    let (mut response, slots) = match accept_handshake(&context, &request) {
        Ok(begun) => begun,
        Err(refusal) => return refusal,
    };
    if let Some(name) = subprotocol {
        let name = HeaderValue::from_static(name);
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, name);
    }
    let extension = deflate::negotiate(request.headers());
    let format = Format { encoding, is_compressing: extension.is_some() };
    response.headers_mut().extend(extension.map(|it| (SEC_WEBSOCKET_EXTENSIONS, it)));
    tokio::spawn(connection(context, on_upgrade(&mut request), format, slots));
    response
}

#[expect(
    clippy::disallowed_methods,
    reason = "a session has its own lease, and all else uses `upgrade_leased`"
)]
fn on_upgrade(request: &mut Request) -> OnUpgrade {
    hyper::upgrade::on(request)
}

/// Serves an upgraded connection, and drops it soon after the caller's lease ends, even if the peer does not read.
pub(crate) fn upgrade_leased<F: Future<Output = ()> + Send>(
    context: Arc<Context>,
    by: Authenticated,
    mut request: Request,
    slots: (Slot, Slot),
    serve: impl FnOnce(Arc<Context>, MaybeTlsStream, Bytes) -> F + Send + 'static,
) {
    /// Time for `serve` to tell the peer why.
    const GRACE: Duration = Duration::from_secs(2);
    let upgraded = on_upgrade(&mut request);
    roost_cluster::host::spawn(async move {
        let Some((stream, read)) = into_stream(&context, upgraded).await else { return };
        let ended = async {
            by.ended(&context).await;
            tokio::time::sleep(GRACE).await;
        };
        tokio::select! {
            () = serve(Arc::clone(&context), stream, read) => {}
            () = ended => {}
        }
        drop(slots);
    });
}

/// Validates a handshake; returns its response and the connection's slots.
pub(crate) fn accept_handshake(
    context: &Context,
    request: &Request,
) -> Result<(Response, (Slot, Slot)), Response> {
    let response = create_response_with_body(request, Body::empty).map_err(|_| no_handshake())?;
    let origin = request.extensions().get().copied().unwrap_or(Origin::Exempt);
    // Reject before the upgrade, so that the connection ends with the response.
    let slots = context.gate.websocket(origin).ok_or_else(|| {
        context.metrics.refused.inc();
        overloaded("this node has too many clients").into_response()
    })?;
    Ok((response, slots))
}

/// The upgraded stream without its HTTP state, and any bytes already read.
async fn into_stream(context: &Context, upgraded: OnUpgrade) -> Option<(MaybeTlsStream, Bytes)> {
    let upgraded = timeout(context.options.connect_timeout, upgraded).await.ok()?.ok()?;
    let Parts { io, read_buf, .. } = upgraded.downcast::<TokioIo<TrackedStream>>().ok()?;
    Some((io.into_inner().into_inner(), read_buf))
}

/// The response to a missing or unsupported handshake, naming the supported one.
fn no_handshake() -> Response {
    let refusal = ApiError::new(ErrorCode::BadRequest, "not a WebSocket handshake")
        .with_status(StatusCode::UPGRADE_REQUIRED);
    let expected = [(CONNECTION, "upgrade"), (UPGRADE, "websocket"), (SEC_WEBSOCKET_VERSION, "13")];
    (expected, refusal).into_response()
}

async fn connection(
    context: Arc<Context>,
    upgraded: OnUpgrade,
    format: Format,
    slots: (Slot, Slot),
) {
    let Some((mut stream, read)) = into_stream(&context, upgraded).await else { return };
    stream.limit_unsent(BURST_BYTES);
    let link = WebSocket::new(stream, format, &read, context.options.idle_timeout);
    drop(read);
    let _open = context.metrics.connection("websocket");
    driver::serve(context, link, Framing::WebSocket(format.encoding), None).await;
    drop(slots);
}

/// The encoding and subprotocol: the client's first supported one, or JSON if it offers none. `None` if it offers only
/// unsupported ones.
fn choose_subprotocol(headers: &HeaderMap) -> Option<(Encoding, Option<&'static str>)> {
    let mut offered = headers
        .get_all(SEC_WEBSOCKET_PROTOCOL)
        .iter()
        .flat_map(|value| value.to_str().unwrap_or_default().split(','))
        .map(str::trim)
        .peekable();
    if offered.peek().is_none() {
        return Some((Encoding::Json, None));
    }
    offered.find_map(|name| match name {
        SUBPROTOCOL_JSON => Some((Encoding::Json, Some(SUBPROTOCOL_JSON))),
        SUBPROTOCOL_MSGPACK => Some((Encoding::MessagePack, Some(SUBPROTOCOL_MSGPACK))),
        _ => None,
    })
}

/// What a handshake has agreed on.
#[derive(Clone, Copy)]
struct Format {
    encoding: Encoding,
    is_compressing: bool,
}

/// One connection after its handshake.
pub(crate) struct WebSocket {
    stream: MaybeTlsStream,
    format: Format,
    decoder: WebSocketDecoder,
    /// An incomplete frame.
    buffer: BytesMut,
    /// The pending pong for the newest ping.
    pong: Option<Bytes>,
    /// Whether a ping is due.
    ping: bool,
    /// The reply to the client's close frame.
    close_frame: Vec<u8>,
    partial_frame: PartialFrame,
    /// Time for each part of a frame.
    read_timeout: Duration,
}

impl WebSocket {
    fn new(stream: MaybeTlsStream, format: Format, read: &[u8], read_timeout: Duration) -> Self {
        let (decoder, buffer) = (WebSocketDecoder::default(), BytesMut::from(read));
        let partial_frame = PartialFrame::default();
        let (pong, ping, close_frame) = Default::default();
        Self {
            stream,
            format,
            decoder,
            buffer,
            pong,
            ping,
            close_frame,
            partial_frame,
            read_timeout,
        }
    }

    /// Reads through the thread's shared buffer unless a frame is incomplete, so that idle connections hold no buffer.
    fn poll_read(&mut self, cx: &mut TaskContext<'_>) -> Poll<io::Result<usize>> {
        if !self.buffer.is_empty() {
            if self.buffer.len() == self.buffer.capacity() {
                self.buffer.reserve(READ_BYTES);
            }
            // This future is cancel-safe.
            return pin!(self.stream.read_buf(&mut self.buffer)).poll(cx);
        }
        READ_BUFFER.with_borrow_mut(|buffer| {
            buffer.resize(READ_BYTES, 0);
            let mut buffer = ReadBuf::new(buffer);
            ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer))?;
            self.buffer = BytesMut::from(buffer.filled());
            Poll::Ready(Ok(buffer.filled().len()))
        })
    }

    fn inbound(&mut self, incoming: Incoming) -> Inbound {
        if matches!(incoming, Incoming::Text(_) | Incoming::Binary(_) | Incoming::Compressed { .. })
        {
            self.partial_frame.done();
        }
        match (incoming, self.format.encoding) {
            // The JSON decoder validates UTF-8.
            (Incoming::Text(bytes), Encoding::Json)
            | (Incoming::Binary(bytes), Encoding::MessagePack) => Inbound::Frame(bytes),
            (Incoming::Compressed { is_text, blocks }, encoding)
                if self.format.is_compressing && is_text == (encoding == Encoding::Json) =>
            {
                deflate::inflate(&blocks).map_or_else(Inbound::Unreadable, Inbound::Frame)
            }
            (Incoming::Text(_) | Incoming::Binary(_) | Incoming::Compressed { .. }, _) => {
                Inbound::Unreadable(CloseCode::BadFrame)
            }
            (Incoming::Ping(bytes), _) => {
                self.pong = Some(bytes);
                Inbound::Alive
            }
            (Incoming::Pong, _) => Inbound::Pong,
            (Incoming::Close(bytes), _) => {
                self.close_frame = websocket::close_answer(&bytes);
                Inbound::Ended
            }
        }
    }
}

impl Link for WebSocket {
    const NEEDS_KEEP_ALIVE: bool = true;

    fn poll_next(&mut self, cx: &mut TaskContext<'_>) -> Poll<Inbound> {
        loop {
            match self.decoder.next(&mut self.buffer) {
                Ok(Some(incoming)) => return Poll::Ready(self.inbound(incoming)),
                Ok(None) => {}
                Err(WebSocketError::TooLarge) => {
                    return Poll::Ready(Inbound::Unreadable(CloseCode::FrameTooLarge));
                }
                Err(WebSocketError::Violation(_)) => {
                    return Poll::Ready(Inbound::Unreadable(CloseCode::BadFrame));
                }
            }
            let begun = !self.buffer.is_empty() || self.decoder.within_message();
            if self.partial_frame.has_timed_out(begun, self.read_timeout) {
                return Poll::Ready(Inbound::Unreadable(CloseCode::TooSlow));
            }
            if self.buffer.is_empty() {
                self.buffer = BytesMut::new();
            }
            match ready!(self.poll_read(cx)) {
                Ok(0) | Err(_) => return Poll::Ready(Inbound::Ended),
                Ok(bytes) if self.partial_frame.advance(bytes) => {
                    return Poll::Ready(Inbound::Alive);
                }
                Ok(_) => {}
            }
        }
    }

    fn poll_write(
        &mut self,
        outbox: &mut Outbox,
        cx: &mut TaskContext<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            // One at a time: a peer that pings without reading gets only the latest pong.
            if !outbox.has_control() {
                if let Some(bytes) = self.pong.take() {
                    outbox.push_control(websocket::frame(Opcode::Pong, &bytes));
                } else if std::mem::take(&mut self.ping) {
                    outbox.push_control(websocket::frame(Opcode::Ping, b""));
                }
            }
            if outbox.is_empty() {
                // TLS may still have buffered data.
                return Pin::new(&mut self.stream).poll_flush(cx);
            }
            let mut slices = [IoSlice::new(b""); WRITE_SLICES];
            let count = outbox.slices(&mut slices);
            let stream = Pin::new(&mut self.stream);
            match ready!(stream.poll_write_vectored(cx, &slices[..count]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => outbox.advance(written),
            }
        }
    }

    fn buffered_bytes(&self) -> usize {
        self.buffer.capacity() + self.decoder.buffered_bytes()
    }

    fn compress(&self, frame: &[u8]) -> Option<Bytes> {
        self.format.is_compressing.then(|| deflate::compress(frame))?
    }

    fn probe(&mut self) {
        self.ping = true;
    }

    async fn close(mut self, close_reason: CloseReason, linger: Duration) {
        (self.buffer, self.decoder) = Default::default();
        let payload = match close_reason {
            Some((code, reason)) => [&code.number().to_be_bytes(), reason.as_bytes()].concat(),
            // The peer closes: its close frame is answered.
            None => std::mem::take(&mut self.close_frame),
        };
        let graceful_close = async {
            self.stream.write_all(&websocket::frame(Opcode::Close, &payload)).await?;
            drain(&mut self.stream).await
        };
        let _ = timeout(linger, graceful_close).await;
    }
}

/// Shuts down the write half and discards further input. Unread data would cause a TCP reset, and the peer might lose
/// the closing frame.
async fn drain(stream: &mut MaybeTlsStream) -> io::Result<()> {
    stream.shutdown().await?;
    let mut scratch = [0; 1024];
    while stream.read(&mut scratch).await? > 0 {}
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::net::{TcpListener, TcpStream};
    use tokio::task::unconstrained;

    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(*name, value.parse().unwrap());
        }
        headers
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_has_one_pending_answer_at_a_time() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _peer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let mut socket = WebSocket::new(
            MaybeTlsStream::plain(stream),
            Format { encoding: Encoding::Json, is_compressing: false },
            b"",
            Duration::from_secs(1),
        );
        let mut outbox = Outbox::default();
        let mut write = |n: u8| {
            socket.pong = Some(Bytes::copy_from_slice(&[n; 125]));
            socket.probe();
            socket.poll_write(&mut outbox, &mut TaskContext::from_waker(Waker::noop())).is_pending()
        };
        // Fill the kernel's send buffer, and then queue more.
        unconstrained(async {
            while !write(0) {}
            (0..100).for_each(|n| assert!(write(n)));
        })
        .await;
        assert_eq!(outbox.shared(&mut vec![Bytes::new(); 200]), 1);
    }

    #[test]
    fn the_clients_first_known_subprotocol_is_chosen() {
        let chosen = |pairs: &[(&'static str, &str)]| choose_subprotocol(&headers(pairs));
        let name = "sec-websocket-protocol";
        assert_eq!(chosen(&[]), Some((Encoding::Json, None)));
        assert_eq!(
            chosen(&[(name, "x, roost.v1.msgpack, roost.v1.json")]),
            Some((Encoding::MessagePack, Some(SUBPROTOCOL_MSGPACK)))
        );
        assert_eq!(
            chosen(&[(name, "x"), (name, "roost.v1.json")]),
            Some((Encoding::Json, Some(SUBPROTOCOL_JSON)))
        );
        assert_eq!(chosen(&[(name, "x, roost.v2.json")]), None);
    }
}
