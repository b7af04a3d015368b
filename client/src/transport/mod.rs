//! Sends and receives envelopes over a transport. `connection` interprets them.

mod quic;
mod websocket;

use std::net::SocketAddr;
use std::pin::pin;

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use roost_protocol::Request;
use tokio::time::{sleep, timeout};

pub use quic::QuicSocket;

use crate::error::{ClientError, CloseReason};
use crate::options::{ConnectOptions, Transport};
use crate::traffic::Traffic;
use crate::wss::{TlsParameters, Wss};

/// The writing half.
pub(crate) enum Sink {
    Quic(quic::QuicSink),
    WebSocket(websocket::WebSocketSink),
}

/// The reading half.
pub(crate) enum Source {
    Quic(quic::QuicSource),
    WebSocket(websocket::WebSocketSource),
}

/// The transport that was connected, and its halves.
type Opened = (Transport, Sink, Source);

/// Opens the transport without sending a request. The caller applies the timeout.
pub(crate) async fn open(
    options: &ConnectOptions,
    traffic: &Traffic,
    wss: Option<&Wss>,
) -> Result<Opened, ClientError> {
    let is_public = options.trust.is_public();
    let implied = is_public.then(Wss::default);
    match (options.transport, wss.or(implied.as_ref())) {
        (Transport::Quic, None) => open_quic(options, traffic).await,
        (Transport::Quic, Some(wss)) if !is_public => {
            open_with_fallback(options, traffic, wss).await
        }
        (_, Some(wss)) => open_wss(options, traffic, wss).await,
        (_, None) => open_websocket(options, traffic, None).await,
    }
}

async fn open_quic(options: &ConnectOptions, traffic: &Traffic) -> Result<Opened, ClientError> {
    let (sink, source) = quic::open(options, traffic).await?;
    Ok((Transport::Quic, Sink::Quic(sink), Source::Quic(source)))
}

async fn open_websocket(
    options: &ConnectOptions,
    traffic: &Traffic,
    tls: Option<TlsParameters>,
) -> Result<Opened, ClientError> {
    let (sink, source) = websocket::open(options, traffic, tls).await?;
    Ok((options.transport, Sink::WebSocket(sink), Source::WebSocket(source)))
}

async fn open_wss(
    options: &ConnectOptions,
    traffic: &Traffic,
    wss: &Wss,
) -> Result<Opened, ClientError> {
    let mut options = options.clone();
    options.endpoint.port = wss.port.unwrap_or(options.endpoint.port);
    if options.transport == Transport::Quic {
        options.transport = Transport::WebSocketMessagePack;
    }
    open_websocket(&options, traffic, Some(wss.tls_parameters(&options)?)).await
}

/// Tries QUIC, and races `wss` against it if it fails or is slow. The first completed handshake wins.
async fn open_with_fallback(
    options: &ConnectOptions,
    traffic: &Traffic,
    wss: &Wss,
) -> Result<Opened, ClientError> {
    let mut quic = pin!(open_quic(options, traffic).fuse());
    let mut quic_error = None;
    match timeout(wss.fallback_after.min(options.connect_timeout / 2), &mut quic).await {
        Ok(Err(error @ ClientError::Connect { .. })) => quic_error = Some(error),
        Ok(result) => return result,
        Err(_) => {}
    }
    let mut fallback = pin!(open_wss(options, traffic, wss).fuse());
    let (mut wss_error, mut has_waited) = (None, false);
    // A blocked UDP port never fails. The caller's timeout would hide why `wss` did.
    let mut time_limit =
        pin!(sleep(options.connect_timeout.saturating_sub(wss.fallback_after) * 9 / 10));
    while wss_error.is_none() || quic_error.is_none() && !has_waited {
        tokio::select! {
            opened = &mut quic => match opened {
                Ok(opened) => return Ok(opened),
                Err(error) => quic_error = Some(error),
            },
            opened = &mut fallback => match opened {
                Err(error @ ClientError::Connect { .. }) => wss_error = Some(error),
                opened => return opened,
            },
            () = &mut time_limit, if !has_waited => has_waited = true,
        }
    }
    let [quic, wss] = [quic_error, wss_error].map(|error| match error {
        Some(ClientError::Connect { reason, .. }) => reason,
        _ => "timed out".to_owned(),
    });
    Err(connect_error(options, &format!("QUIC: {quic}; wss: {wss}")))
}

/// A request as the transport carries it.
pub(crate) fn encode(transport: Transport, id: u64, request: &Request) -> Bytes {
    let mut out = BytesMut::new();
    transport.encoding().write_request(id, request, transport == Transport::Quic, &mut out);
    out.freeze()
}

impl Sink {
    /// Writes encoded requests, in order, and empties `frames`.
    pub(crate) async fn write(&mut self, frames: &mut Vec<Bytes>) -> Result<(), CloseReason> {
        match self {
            Self::Quic(sink) => sink.write(frames).await,
            Self::WebSocket(sink) => sink.write(frames).await,
        }
    }

    /// Sends a keep-alive, unless the transport has its own.
    pub(crate) async fn probe(&mut self) -> Result<(), CloseReason> {
        match self {
            Self::Quic(_) => Ok(()),
            Self::WebSocket(sink) => sink.ping().await,
        }
    }

    /// Closes the transport gracefully.
    pub(crate) async fn close(&mut self) {
        match self {
            Self::Quic(sink) => sink.close().await,
            Self::WebSocket(sink) => sink.close().await,
        }
    }
}

impl Source {
    /// The next envelope.
    pub(crate) async fn next(&mut self) -> Result<Bytes, CloseReason> {
        match self {
            Self::Quic(source) => source.next().await,
            Self::WebSocket(source) => source.next().await,
        }
    }
}

/// The node's addresses, IPv4 first: a name such as `localhost` often has both, and nodes listen on
/// IPv4 unless they are told otherwise.
async fn resolve(options: &ConnectOptions) -> Result<Vec<SocketAddr>, ClientError> {
    let endpoint = &options.endpoint;
    let found = tokio::net::lookup_host((endpoint.host.as_str(), endpoint.port))
        .await
        .map_err(|error| connect_error(options, &error))?;
    let mut addresses: Vec<SocketAddr> = found.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    Ok(addresses)
}

pub(crate) fn connect_error(
    options: &ConnectOptions,
    reason: &dyn std::fmt::Display,
) -> ClientError {
    ClientError::Connect { endpoint: options.endpoint.to_string(), reason: reason.to_string() }
}
