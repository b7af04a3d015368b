//! The QUIC listener: TLS 1.3, ALPN `roost/1`, one bidirectional stream per connection.
//!
//! Handshakes are limited in number, duration and buffered bytes; under load, clients must validate their address first.
//! 0-RTT is off, since a replayed request would execute twice.

use std::future::Future as _;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{Connection, EndpointConfig, Incoming, RecvStream, SendStream, VarInt};
pub(crate) use quinn::{Endpoint, ServerConfig};
use roost_cluster::jobs::{self};
use roost_protocol::frame::{FrameDecoder, FrameTooLarge, split_frame};
use roost_protocol::{ALPN, CloseCode, Framing};
use socket2::SockRef;
use tokio::time::timeout;

use super::transport::{BURST_BYTES, CloseReason, Inbound, Link, Outbox, PartialFrame};
use crate::bounds::slot_pool::{Origin, Slot};
use crate::limits::MAX_CONNECT_BYTES;
use crate::session::driver;
use crate::{Certificate, Context, EdgeError, EdgeOptions};

/// Bytes of one connection that may wait to be acknowledged by the client, at first.
const MIN_SEND_WINDOW: u64 = 2 * BURST_BYTES as u64;
/// Maximum incoming connections that wait to be accepted.
const MAX_INCOMING: usize = 1_024;
/// Buffer limits for connections not yet accepted: per connection, and in total.
const INCOMING_BYTES: u64 = 64 * 1024;
const INCOMING_BYTES_TOTAL: u64 = 4 * 1024 * 1024;
/// Bytes that are taken from a stream at a time.
const READ_CHUNK_BYTES: usize = 64 * 1024;
/// The requested size of the UDP receive and send buffers, which all clients share.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;
/// How long closed connections may keep the port after a shutdown.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// Frames that are handed to the transport at a time.
const WRITE_CHUNKS: usize = 16;

/// TLS and transport of the listener.
pub(crate) fn server_config(
    certificate: Certificate,
    options: &EdgeOptions,
) -> Result<ServerConfig, EdgeError> {
    let refused = |why: &dyn std::fmt::Display| EdgeError::Certificate(why.to_string());
    let provider = Arc::new(roost_cluster::crypto_provider());
    let mut tls = rustls::ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|why| refused(&why))?
        .with_no_client_auth()
        .with_single_cert(certificate.chain, certificate.key)
        .map_err(|why| refused(&why))?;
    tls.alpn_protocols = vec![ALPN.to_vec()];
    tls.ticketer = rustls::crypto::ring::Ticketer::new().map_err(|why| refused(&why))?;
    tls.max_early_data_size = 0;
    let tls = QuicServerConfig::try_from(tls).map_err(|why| refused(&why))?;
    let mut config = ServerConfig::with_crypto(Arc::new(tls));
    config
        .transport_config(Arc::new(transport(options)))
        .max_incoming(MAX_INCOMING)
        .incoming_buffer_size(INCOMING_BYTES)
        .incoming_buffer_size_total(INCOMING_BYTES_TOTAL);
    Ok(config)
}

fn transport(options: &EdgeOptions) -> quinn::TransportConfig {
    let idle = u32::try_from(options.idle_timeout.as_millis()).unwrap_or(u32::MAX);
    let mut transport = quinn::TransportConfig::default();
    transport
        // The one stream of the protocol: a second can't be opened.
        .max_concurrent_bidi_streams(VarInt::from_u32(1))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .stream_receive_window(VarInt::from_u32(options.quic_window_bytes))
        // Until the client has authenticated.
        .receive_window(VarInt::from_u32(MAX_CONNECT_BYTES as u32))
        .send_window(MIN_SEND_WINDOW)
        .datagram_receive_buffer_size(None)
        .keep_alive_interval(Some(options.keep_alive))
        .max_idle_timeout(Some(VarInt::from_u32(idle).into()));
    transport
}

/// Binds the listener.
pub(crate) fn endpoint(
    address: SocketAddr,
    config: ServerConfig,
    options: &EdgeOptions,
) -> io::Result<Endpoint> {
    let socket = std::net::UdpSocket::bind(address)?;
    // Linux clamps the size. If another system rejects it, its default suffices.
    let _ = SockRef::from(&socket).set_recv_buffer_size(SOCKET_BUFFER_BYTES);
    let _ = SockRef::from(&socket).set_send_buffer_size(SOCKET_BUFFER_BYTES);
    let runtime = Arc::new(quinn::TokioRuntime);
    let endpoint =
        Endpoint::new(EndpointConfig::default(), Some(config), socket.try_clone()?, runtime)?;
    if !options.coalesces_datagrams {
        // quinn has just turned it on, if the kernel has it.
        #[cfg(target_os = "linux")]
        let _ =
            nix::sys::socket::setsockopt(&socket, nix::sys::socket::sockopt::UdpGroSegment, &false);
    }
    Ok(endpoint)
}

/// Closes all connections, and releases the port within [`DRAIN_TIMEOUT`], so that the node can restart on it.
///
/// quinn holds the socket until its last connection has drained. If a connection's first packet already closed it, that
/// takes the whole idle timeout. Such connections are moved to an ephemeral port.
pub(crate) fn close(endpoint: &Endpoint) {
    let code = CloseCode::ShuttingDown;
    endpoint.close(close_code(code), code.as_str().as_bytes());
    let endpoint = endpoint.clone();
    tokio::spawn(async move {
        let rebind =
            || endpoint.rebind(std::net::UdpSocket::bind((endpoint.local_addr()?.ip(), 0))?);
        // Twice, because quinn also keeps the previous socket.
        if timeout(DRAIN_TIMEOUT, endpoint.wait_idle()).await.is_err()
            && let Err(error) = rebind().and_then(|()| rebind())
        {
            tracing::warn!(%error, "cannot release the QUIC port until its connections have drained");
        }
    });
}

/// Accepts connections until the node stops.
pub(crate) async fn serve(context: Arc<Context>, endpoint: Endpoint) {
    while let Some(incoming) = jobs::idle(endpoint.accept()).await {
        if context.gate.handshakes_congested() && incoming.may_retry() {
            // A stateless retry is all that a spoofed address costs.
            let _ = incoming.retry();
            continue;
        }
        let origin = context.gate.origin(incoming.remote_address().ip());
        match context.gate.handshake(origin) {
            Some(slot) => {
                let client = connection(Arc::clone(&context), incoming, origin, slot);
                tokio::spawn(client);
            }
            None => {
                context.metrics.refused.inc();
                incoming.refuse();
            }
        }
    }
}

/// Serves one connection, including its handshake.
async fn connection(context: Arc<Context>, incoming: Incoming, origin: Origin, handshake: Slot) {
    let time_limit = context.options.connect_timeout;
    let Ok(connecting) = incoming.accept() else { return };
    let Ok(Ok(connection)) = timeout(time_limit, connecting).await else { return };
    let permit = context.gate.quic(origin);
    // A client without a session slot keeps its handshake slot until the rejection is sent.
    let (refused, _slot) = if permit.is_some() {
        drop(handshake);
        (None, None)
    } else {
        (Some(CloseCode::Overloaded), Some(handshake))
    };
    if refused.is_some() {
        context.metrics.refused.inc();
    }
    // QUIC reveals the stream only with the client's first frame.
    let Ok(Ok((send, recv))) = timeout(time_limit, connection.accept_bi()).await else {
        connection.close(close_code(CloseCode::Idle), CloseCode::Idle.as_str().as_bytes());
        return;
    };
    let _open = context.metrics.connection("quic");
    let link = Quic::new(connection, send, recv, &context.options);
    driver::serve(context, link, Framing::Quic, refused).await;
    drop(permit);
}

fn close_code(code: CloseCode) -> VarInt {
    VarInt::from(code.number())
}

/// One connection's stream.
pub(crate) struct Quic {
    connection: Connection,
    send: SendStream,
    recv: RecvStream,
    /// The unparsed rest of the last chunk.
    chunk: Bytes,
    /// An incomplete frame.
    buffer: BytesMut,
    partial_frame: PartialFrame,
    /// Time for each part of a frame.
    read_timeout: Duration,
    /// See [`EdgeOptions::quic_window_bytes`].
    window_bytes: u32,
    /// The count of received datagrams at the last liveness probe.
    datagrams_at_probe: Option<u64>,
}

impl Quic {
    fn new(
        connection: Connection,
        send: SendStream,
        recv: RecvStream,
        options: &EdgeOptions,
    ) -> Self {
        let (chunk, buffer, partial_frame) = Default::default();
        Self {
            connection,
            send,
            recv,
            chunk,
            buffer,
            partial_frame,
            read_timeout: options.idle_timeout,
            window_bytes: options.quic_window_bytes,
            datagrams_at_probe: None,
        }
    }

    /// Datagrams that came from the client so far.
    fn datagrams_received(&self) -> u64 {
        self.connection.stats().udp_rx.datagrams
    }

    /// Lets the transport buffer little more than the path carries, since a response waits behind all of it.
    fn fit_send_window(&self) {
        let target = self.connection.stats().path.cwnd.saturating_mul(2);
        let max = 2 * u64::from(self.window_bytes);
        self.connection.set_send_window(target.min(max).max(MIN_SEND_WINDOW));
    }

    /// The next complete buffered frame.
    fn frame(&mut self) -> Result<Option<Bytes>, FrameTooLarge> {
        if self.buffer.is_empty() {
            self.buffer = BytesMut::new();
            if let Some(frame) = split_frame(&mut self.chunk)? {
                return Ok(Some(frame));
            }
        }
        loop {
            let frame = FrameDecoder.next(&mut self.buffer)?;
            if frame.is_some() || self.chunk.is_empty() {
                return Ok(frame);
            }
            // The decoder reserves one frame. The start of the next would double a buffer that the request then keeps.
            let space = (self.buffer.capacity() - self.buffer.len()).clamp(1, self.chunk.len());
            self.buffer.extend_from_slice(&self.chunk.split_to(space));
        }
    }
}

impl Link for Quic {
    // QUIC has its own keep-alive and idle timeout.
    const NEEDS_KEEP_ALIVE: bool = false;

    fn poll_next(&mut self, cx: &mut TaskContext<'_>) -> Poll<Inbound> {
        if self
            .datagrams_at_probe
            .is_some_and(|datagrams_at_probe| self.datagrams_received() > datagrams_at_probe)
        {
            self.datagrams_at_probe = None;
            return Poll::Ready(Inbound::Alive);
        }
        loop {
            match self.frame() {
                Ok(Some(frame)) => {
                    self.partial_frame.done();
                    return Poll::Ready(Inbound::Frame(frame));
                }
                Ok(None) => {}
                Err(_) => return Poll::Ready(Inbound::Unreadable(CloseCode::FrameTooLarge)),
            }
            if self.partial_frame.has_timed_out(!self.buffer.is_empty(), self.read_timeout) {
                return Poll::Ready(Inbound::Unreadable(CloseCode::TooSlow));
            }
            // This future is cancel-safe.
            match ready!(pin!(self.recv.read_chunk(READ_CHUNK_BYTES, true)).poll(cx)) {
                Ok(Some(chunk)) => {
                    self.partial_frame.advance(chunk.bytes.len());
                    self.chunk = chunk.bytes;
                }
                Ok(None) if self.buffer.is_empty() => return Poll::Ready(Inbound::Ended),
                // The stream ends inside a frame.
                Ok(None) => return Poll::Ready(Inbound::Unreadable(CloseCode::BadFrame)),
                Err(_) => return Poll::Ready(Inbound::Ended),
            }
        }
    }

    fn poll_write(
        &mut self,
        outbox: &mut Outbox,
        cx: &mut TaskContext<'_>,
    ) -> Poll<io::Result<()>> {
        while !outbox.is_empty() {
            let mut chunks: [Bytes; WRITE_CHUNKS] = std::array::from_fn(|_| Bytes::new());
            let count = outbox.shared(&mut chunks);
            // Cancel-safe, like the read.
            let written = pin!(self.send.write_chunks(&mut chunks[..count])).poll(cx);
            let Poll::Ready(written) = written else {
                self.fit_send_window();
                return Poll::Pending;
            };
            outbox.advance(written.map_err(io::Error::other)?.bytes);
        }
        Poll::Ready(Ok(()))
    }

    fn buffered_bytes(&self) -> usize {
        self.buffer.capacity()
    }

    fn admitted(&mut self) {
        self.connection.set_receive_window(VarInt::from_u32(self.window_bytes));
    }

    fn probe(&mut self) {
        // QUIC sends its own keep-alives; only the reply has to be noticed.
        self.datagrams_at_probe =
            self.datagrams_at_probe.or_else(|| Some(self.datagrams_received()));
    }

    async fn close(mut self, close_reason: CloseReason, linger: Duration) {
        let Some((code, message)) = close_reason else { return };
        self.buffer = BytesMut::new();
        if self.send.finish().is_ok() {
            // Let the closing frame arrive before the connection closes.
            let _ = timeout(linger, self.send.stopped()).await;
        }
        // A closed connection keeps its unread bytes for several round trips, and no limit counts it.
        let _ = self.recv.stop(close_code(code));
        self.connection.close(close_code(code), message.as_bytes());
    }
}
