//! A TCP stream that detects TLS from its first byte.

use std::future::{Future as _, poll_fn};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use roost_service::tls::HTTP_2;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

/// The TLS handshake record type. No HTTP method starts with this byte.
const HANDSHAKE: u8 = 22;

/// Whether a connection turned out to be in TLS. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct TlsFlag(Arc<AtomicBool>);

impl TlsFlag {
    /// Whether TLS was detected. Final after the first read.
    pub(crate) fn is_tls(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

pub(crate) struct MaybeTlsStream {
    state: State,
    tls_flag: TlsFlag,
}

enum State {
    /// No bytes have arrived yet.
    New(TcpStream, TlsAcceptor),
    Plain(TcpStream),
    Handshaking(Box<Accept<TcpStream>>),
    Tls(Box<TlsStream<TcpStream>>),
    /// The handshake failed.
    Failed,
}

impl MaybeTlsStream {
    /// A connection that was just accepted.
    pub(crate) fn new(stream: TcpStream, acceptor: TlsAcceptor, tls_flag: TlsFlag) -> Self {
        Self { state: State::New(stream, acceptor), tls_flag }
    }

    /// A connection known not to use TLS.
    #[cfg(test)]
    pub(crate) fn plain(stream: TcpStream) -> Self {
        Self { state: State::Plain(stream), tls_flag: TlsFlag::default() }
    }

    /// Limits what TLS and the system buffer before they send it. Bytes in flight do not count, so throughput stays.
    pub(crate) fn limit_unsent(&mut self, bytes: usize) {
        match &mut self.state {
            State::Plain(stream) => limit_socket(stream, bytes),
            State::Tls(stream) => {
                let (stream, tls) = stream.get_mut();
                tls.set_buffer_limit(Some(bytes));
                limit_socket(stream, bytes);
            }
            State::New(..) | State::Handshaking(_) | State::Failed => {}
        }
    }

    /// Waits for the first byte and any TLS handshake. Returns whether that has chosen HTTP/2.
    pub(crate) async fn negotiate(&mut self) -> io::Result<bool> {
        poll_fn(|cx| self.poll_detect(cx)).await?;
        Ok(matches!(&self.state, State::Tls(it) if it.get_ref().1.alpn_protocol() == Some(HTTP_2)))
    }

    /// Detects the protocol.
    fn poll_detect(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let State::New(stream, _) = &self.state {
            let mut first = [0];
            let peeked = ready!(stream.poll_peek(cx, &mut ReadBuf::new(&mut first)))?;
            let previous = std::mem::replace(&mut self.state, State::Failed);
            if let State::New(stream, acceptor) = previous {
                self.state = if peeked > 0 && first == [HANDSHAKE] {
                    State::Handshaking(Box::new(acceptor.accept(stream)))
                } else {
                    State::Plain(stream)
                };
            }
        }
        if let State::Handshaking(tls_handshake) = &mut self.state {
            let handshake_result = ready!(Pin::new(tls_handshake.as_mut()).poll(cx));
            self.state = State::Failed;
            self.state = State::Tls(Box::new(handshake_result?));
            self.tls_flag.0.store(true, Ordering::Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(target_os = "linux")]
fn limit_socket(stream: &TcpStream, bytes: usize) {
    // If this fails, responses only wait longer behind a backlog.
    let _ =
        socket2::SockRef::from(stream).set_tcp_notsent_lowat(bytes.try_into().unwrap_or(u32::MAX));
}

/// `socket2` offers the option only on Linux.
#[cfg(not(target_os = "linux"))]
fn limit_socket(_: &TcpStream, _: usize) {}

/// Delegates to the inner stream, or evaluates `$else` if there is none.
macro_rules! delegate {
    ($self:ident, $else:expr, $stream:ident => $call:expr) => {
        match &mut $self.get_mut().state {
            State::New($stream, _) | State::Plain($stream) => $call,
            State::Tls($stream) => $call,
            State::Handshaking(_) | State::Failed => $else,
        }
    };
}

impl AsyncRead for MaybeTlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_detect(cx))?;
        delegate!(self, Poll::Ready(Ok(())), stream => Pin::new(stream).poll_read(cx, buffer))
    }
}

fn not_connected_error<T>() -> Poll<io::Result<T>> {
    Poll::Ready(Err(io::ErrorKind::NotConnected.into()))
}

impl AsyncWrite for MaybeTlsStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        delegate!(self, not_connected_error(), stream => Pin::new(stream).poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        delegate!(self, not_connected_error(), stream => Pin::new(stream).poll_write_vectored(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, Poll::Ready(Ok(())), stream => Pin::new(stream).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        delegate!(self, Poll::Ready(Ok(())), stream => Pin::new(stream).poll_shutdown(cx))
    }
}
