//! Client and server of the TCP link with TLS.
//!
//! Callers write their own frames, and one task per connection reads. That task ends when either side closes the
//! connection, the peer times out, or the link is closed. Pending calls then fail as lost.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_raft::{NodeId, Timing, TransportError};
use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{BufReader, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::task::AbortHandle;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::frames::{self, read_body, read_header};
use super::link::{Link, LinkConnection, PeerServer};
use super::tls::{PeerTls, TlsError, node_name, peer_of};
use crate::wire::{MAX_FRAME_BYTES, MAX_NODES};

/// Silence after which the OS drops a connection, even one with data in flight.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// TCP keepalive interval.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// Timeout from a peer's first packet to its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum connections awaiting a handshake. Beyond it the oldest is evicted, since a real peer handshakes at once.
const MAX_PENDING_HANDSHAKES: usize = 64;
/// Maximum peer connections: three per peer, plus broken ones not yet detected.
const MAX_GREETED: usize = 4 * MAX_NODES;
/// File descriptors for peers: both limits above, plus outgoing connections.
pub const PEER_FILES: usize = MAX_PENDING_HANDSHAKES + MAX_GREETED + 3 * MAX_NODES;
/// Maximum request bytes processed concurrently per connection.
const MAX_BYTES_IN_FLIGHT: usize = 32 * 1024 * 1024;
/// The minimum weight of a call, which caps concurrent calls at 512.
const MIN_CALL_BYTES: u32 = 64 * 1024;
/// Bytes that are read from the system at a time: TLS by itself asks for 4 KiB.
const READ_BYTES: usize = 64 * 1024;
/// Pause after `accept` fails, for example with too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

const _: () = assert!(MAX_FRAME_BYTES <= MAX_BYTES_IN_FLIGHT);

type Stream = TlsStream<BufReader<TcpStream>>;

/// A bound peer port and this node's TLS configuration.
pub(crate) struct TcpLink {
    /// Taken when serving starts; `None` for a client-only link.
    listener: Mutex<Option<TcpListener>>,
    acceptor: Mutex<TlsAcceptor>,
    connector: Mutex<TlsConnector>,
    /// Any send, even of the same value, closes existing connections.
    closed: watch::Sender<bool>,
    timing: Timing,
}

impl TcpLink {
    pub(crate) fn new(
        listener: Option<TcpListener>,
        server: rustls::ServerConfig,
        client: rustls::ClientConfig,
        timing: Timing,
    ) -> Self {
        Self {
            listener: Mutex::new(listener),
            acceptor: Mutex::new(Arc::new(server).into()),
            connector: Mutex::new(Arc::new(client).into()),
            closed: watch::Sender::new(false),
            timing,
        }
    }

    /// Runs a connection's task until it ends by itself, or the link is closed.
    fn spawn(&self, connection: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        let mut closed = self.closed.subscribe();
        let task = tokio::spawn(async move {
            if *closed.borrow() {
                return;
            }
            tokio::select! {
                () = connection => {}
                _ = closed.changed() => {}
            }
        });
        task.abort_handle()
    }
}

#[async_trait]
impl Link for TcpLink {
    async fn connect(
        &self,
        target: NodeId,
        address: &str,
    ) -> Result<Arc<dyn LinkConnection>, String> {
        let connecting = async {
            let stream = configure_socket(TcpStream::connect(address).await?, self.timing)?;
            let name = ServerName::try_from(node_name(target)).map_err(io::Error::other)?;
            let connector = self.connector.lock().clone();
            connector.connect(name, stream).await
        };
        let stream = connecting.await.map_err(|error| format!("{address}: {error}"))?;
        let (read, write) = tokio::io::split(stream.into());
        let shared = Arc::new(Shared { calls: Calls::default(), writer: FrameWriter::new(write) });
        let task = self.spawn(ResponseReader(shared.clone()).read_responses(read));
        Ok(Arc::new(TcpConnection { shared, task }))
    }

    async fn serve(&self, server: PeerServer) {
        let Some(listener) = self.listener.lock().take() else { return };
        let mut closed = self.closed.subscribe();
        tokio::select! {
            () = self.accept(listener, server) => {}
            _ = closed.wait_for(|closed| *closed) => {}
        }
    }

    async fn close(&self) {
        self.closed.send_replace(true);
    }

    fn renew(&self, tls: &PeerTls, reconnects: bool) -> Result<(), TlsError> {
        let (server, client) = (tls.server_config()?, tls.client_config()?);
        *self.acceptor.lock() = Arc::new(server).into();
        *self.connector.lock() = Arc::new(client).into();
        self.closed.send_if_modified(|_| reconnects);
        Ok(())
    }
}

impl TcpLink {
    async fn accept(&self, listener: TcpListener, server: PeerServer) {
        let listener = match tokio::net::TcpListener::from_std(listener) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(%error, "cannot accept peer connections"),
        };
        let permits = Arc::new(Semaphore::new(MAX_GREETED));
        let mut arrivals = PendingHandshakes::default();
        let mut refused = false;
        loop {
            let stream = match listener.accept().await {
                Ok((stream, _)) => stream,
                Err(error) => {
                    // Once, not ten times a second.
                    if !std::mem::replace(&mut refused, true) {
                        tracing::warn!(%error, "temporarily cannot accept peer connections");
                    }
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            refused = false;
            let (acceptor, server, permits) =
                (self.acceptor.lock().clone(), server.clone(), permits.clone());
            let (displaced, timing) = (arrivals.add(), self.timing);
            self.spawn(async move {
                let greeting = async {
                    tokio::select! {
                        greeted = greeted(stream, acceptor, &server, timing) => greeted,
                        Ok(()) = displaced => Err("too many pending handshakes".to_owned()),
                    }
                };
                let greeted = tokio::time::timeout(timing.scale(HANDSHAKE_TIMEOUT), greeting).await;
                let ended = async {
                    let (from, stream) =
                        greeted.unwrap_or_else(|_| Err("the handshake timed out".to_owned()))?;
                    let _slot = permits.try_acquire().map_err(|_| {
                        tracing::warn!(
                            "refused node {from}: {MAX_GREETED} peer connections are open"
                        );
                        "too many peers".to_owned()
                    })?;
                    serve_requests(from, stream, server).await.map_err(|error| error.to_string())
                };
                if let Err::<(), String>(reason) = ended.await {
                    tracing::debug!("peer connection: {reason}");
                }
            });
        }
    }
}

/// Connections awaiting a handshake, oldest first. Each can be evicted.
#[derive(Default)]
struct PendingHandshakes(VecDeque<oneshot::Sender<()>>);

impl PendingHandshakes {
    /// Adds a connection. The returned receiver fires when it is evicted.
    fn add(&mut self) -> oneshot::Receiver<()> {
        self.0.retain(|arrival| !arrival.is_closed());
        if self.0.len() >= MAX_PENDING_HANDSHAKES
            && let Some(oldest) = self.0.pop_front()
        {
            // It may have greeted just now.
            let _ = oldest.send(());
        }
        let (displace, displaced) = oneshot::channel();
        self.0.push_back(displace);
        displaced
    }
}

/// Enables `TCP_NODELAY` and dead-peer detection on a new connection.
fn configure_socket(stream: TcpStream, timing: Timing) -> io::Result<BufReader<TcpStream>> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(&stream);
    let every = timing.scale(KEEP_ALIVE);
    let keep_alive = TcpKeepalive::new().with_time(every).with_interval(every);
    socket.set_tcp_keepalive(&keep_alive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(timing.scale(IDLE_TIMEOUT)))?;
    Ok(BufReader::with_capacity(READ_BYTES, stream))
}

/// A connection's writing half, for one frame at a time.
///
/// It is gone once a frame was given up half-way, or the connection has ended.
struct FrameWriter(tokio::sync::Mutex<Option<WriteHalf<Stream>>>);

impl FrameWriter {
    fn new(half: WriteHalf<Stream>) -> Self {
        Self(tokio::sync::Mutex::new(Some(half)))
    }

    async fn write(&self, call: u64, body: &[Bytes]) -> io::Result<()> {
        let mut guard = self.0.lock().await;
        let mut half = guard.take().ok_or(io::ErrorKind::NotConnected)?;
        frames::write(&mut half, call, body).await?;
        *guard = Some(half);
        Ok(())
    }

    /// Whoever is writing just now drops it with the connection.
    fn close(&self) {
        if let Ok(mut guard) = self.0.try_lock() {
            *guard = None;
        }
    }
}

/// The calls that wait for their answers; none once the connection has ended.
struct Calls(Mutex<Option<Waiting>>);

#[derive(Default)]
struct Waiting {
    last: u64,
    callers: HashMap<u64, oneshot::Sender<Bytes>>,
}

impl Default for Calls {
    fn default() -> Self {
        Self(Mutex::new(Some(Waiting::default())))
    }
}

impl Calls {
    fn begin(&self, caller: oneshot::Sender<Bytes>) -> Option<u64> {
        let mut calls = self.0.lock();
        let waiting = calls.as_mut()?;
        waiting.last += 1;
        waiting.callers.insert(waiting.last, caller);
        Some(waiting.last)
    }

    /// `None` if the call was cancelled.
    fn take(&self, call: u64) -> Option<oneshot::Sender<Bytes>> {
        self.0.lock().as_mut()?.callers.remove(&call)
    }
}

/// What a connection's callers and its task have in common.
struct Shared {
    calls: Calls,
    writer: FrameWriter,
}

/// Routes responses to their callers. Dropping it ends the connection.
struct ResponseReader(Arc<Shared>);

impl ResponseReader {
    async fn read_responses(self, mut from: ReadHalf<Stream>) {
        let ended: io::Result<()> = async {
            loop {
                let head = read_header(&mut from).await?;
                let answer = read_body(&mut from, head).await?;
                if let Some(caller) = self.0.calls.take(head.call) {
                    // The caller may have given up.
                    let _ = caller.send(answer);
                }
            }
        }
        .await;
        if let Err(error) = ended {
            tracing::debug!(%error, "a connection to a peer ended");
        }
    }
}

impl Drop for ResponseReader {
    fn drop(&mut self) {
        *self.0.calls.0.lock() = None;
        self.0.writer.close();
    }
}

/// Unregisters a pending call on drop.
struct Pending<'a>(&'a Calls, u64);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.take(self.1);
    }
}

/// A connection's calling side.
struct TcpConnection {
    shared: Arc<Shared>,
    task: AbortHandle,
}

#[async_trait]
impl LinkConnection for TcpConnection {
    async fn exchange(&self, request: Vec<Bytes>) -> Result<Bytes, TransportError> {
        let lost = |reason: &dyn std::fmt::Display| TransportError::Lost(reason.to_string());
        let ended = || lost(&"the connection ended");
        let (caller, answer) = oneshot::channel();
        let call = self.shared.calls.begin(caller).ok_or_else(ended)?;
        let _pending = Pending(&self.shared.calls, call);
        self.shared.writer.write(call, &request).await.map_err(|error| lost(&error))?;
        answer.await.map_err(|_| ended())
    }

    fn is_closed(&self) -> bool {
        self.shared.calls.0.lock().is_none()
    }

    fn close(&self) {
        self.task.abort();
    }
}

impl Drop for TcpConnection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Accepts a peer once it has identified itself and its data directory.
async fn greeted(
    stream: TcpStream,
    acceptor: TlsAcceptor,
    server: &PeerServer,
    timing: Timing,
) -> Result<(NodeId, Stream), String> {
    let text = |error: io::Error| error.to_string();
    let mut stream =
        acceptor.accept(configure_socket(stream, timing).map_err(text)?).await.map_err(text)?;
    let from =
        peer_of(stream.get_ref().1.peer_certificates()).ok_or("the certificate has no node ID")?;
    let head = read_header(&mut stream).await.map_err(text)?;
    let greeting = read_body(&mut stream, head).await.map_err(text)?;
    let (answer, welcome) = server.greet(from, &greeting).await?;
    frames::write(&mut stream, head.call, &[answer.into()]).await.map_err(text)?;
    if welcome { Ok((from, stream.into())) } else { Err(format!("node {from} was refused")) }
}

/// Answers a peer's calls until the connection ends; says why it did.
async fn serve_requests(from: NodeId, stream: Stream, server: PeerServer) -> io::Result<()> {
    let (mut read, write) = tokio::io::split(stream);
    let writer = Arc::new(FrameWriter::new(write));
    let permits = Arc::new(Semaphore::new(MAX_BYTES_IN_FLIGHT));
    loop {
        let head = read_header(&mut read).await?;
        let permit = permits.clone().acquire_many_owned(head.len.max(MIN_CALL_BYTES)).await;
        let request = read_body(&mut read, head).await?;
        let (server, writer) = (server.clone(), writer.clone());
        tokio::spawn(async move {
            match server.answer(from, &request).await {
                // If the connection has closed, the response is not needed.
                Ok(answer) => drop(writer.write(head.call, &[answer.into()]).await),
                Err(reason) => tracing::debug!(peer = from, "peer call: {reason}"),
            }
            // Backpressure for a peer that does not read its responses.
            drop(permit);
        });
    }
}
