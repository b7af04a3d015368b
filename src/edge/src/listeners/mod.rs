//! Listeners, which accept connections and hand them to sessions or to HTTP.
//!
//! A session sees only a [`transport::Link`], so the same code serves QUIC, WebSocket and the simulation's channels
//! ([`local`]).

pub(crate) mod transport;

pub(crate) mod origin;

pub(crate) mod wire;

pub(crate) mod ws;

mod deflate;

pub(crate) mod quic;

pub(crate) mod local;

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::net::{TcpListener, TcpSocket};
use tracing::Span;

use super::{EdgeError, EdgeOptions};

/// Attempts to find an ephemeral port that is free on both TCP and UDP.
const PORT_ATTEMPTS: usize = 20;

/// TCP connections that the operating system holds for this node until they are accepted.
const BACKLOG: u32 = 4_096;

/// Listens on TCP, with a large backlog.
pub(crate) fn listen_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }?;
    // A restart must not wait for connections in `TIME_WAIT`.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The logging span of one client.
pub(crate) fn client_span() -> Span {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    tracing::info_span!("client", connection = NEXT.fetch_add(1, Ordering::Relaxed))
}

/// Binds TCP and UDP on the same port number.
pub(crate) async fn bind(
    options: &EdgeOptions,
    config: &quic::ServerConfig,
) -> Result<(TcpListener, quic::Endpoint), EdgeError> {
    let listen = options.listen;
    let failed = |source| EdgeError::Listen { address: listen, source };
    let mut attempts = if listen.port() == 0 { PORT_ATTEMPTS } else { 1 };
    loop {
        let listener = listen_tcp(listen).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        attempts -= 1;
        match quic::endpoint(address, config.clone(), options) {
            Ok(endpoint) => return Ok((listener, endpoint)),
            Err(source) if attempts == 0 => return Err(failed(source)),
            Err(_) => {}
        }
    }
}
