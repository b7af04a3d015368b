//! The TCP listener: HTTP/1.1, and [HTTP/2](http2) in TLS, with connection limits and a timeout for each phase.

use std::future::{Future as _, poll_fn};
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use roost_cluster::jobs::{self};
use roost_config::PlainHttp;
use roost_service::tls::TlsAcceptor;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tracing::Instrument as _;

use super::client_connection::{ClientInfo, HttpClient};
use super::http2;
use super::phase::TrackedStream;
use crate::Context;
use crate::limits::{MAX_HEAD_BYTES, MAX_HEADERS};
use crate::listeners::client_span;
use crate::listeners::wire::{MaybeTlsStream, TlsFlag};

/// How long to wait when the operating system has no more file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Takes connections until the node stops.
pub(crate) async fn serve(
    context: Arc<Context>,
    listener: TcpListener,
    tls: TlsAcceptor,
    router: Router,
) {
    let routes = TowerToHyperService::new(router);
    let mut refused = false;
    loop {
        let arriving = async {
            // Reserve a slot before accepting, so that excess clients wait in the listen backlog.
            let slot = context.gate.accepted.free_slot().await;
            (slot, listener.accept().await)
        };
        let (slot, accepted) = jobs::idle(arriving).await;
        match accepted {
            Ok((stream, address)) => {
                refused = false;
                let origin = context.gate.origin(address.ip());
                let Some(slot) = context.gate.accepted.assign(slot, origin) else {
                    context.metrics.refused.inc();
                    continue;
                };
                let tls_flag = TlsFlag::default();
                let allows_plaintext = context.options.plain_http == PlainHttp::Anywhere
                    || is_local_client(&stream, address.ip());
                let wire = MaybeTlsStream::new(with_nodelay(stream), tls.clone(), tls_flag.clone());
                let context = Arc::clone(&context);
                let client_info = ClientInfo {
                    address: address.ip().to_canonical(),
                    origin,
                    tls_flag,
                    allows_plaintext,
                };
                let client = HttpClient::new(context, routes.clone(), client_info, Some(slot));
                tokio::spawn(connection(client, wire).instrument(client_span()));
            }
            Err(why) => {
                // Log only the first of consecutive failures.
                if !std::mem::replace(&mut refused, true) {
                    tracing::warn!(%why, "cannot accept connections");
                }
                sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

/// Whether a client is on this machine, whichever of its addresses it uses.
pub(super) fn is_local_client(stream: &TcpStream, client: IpAddr) -> bool {
    let client = client.to_canonical();
    client.is_loopback() || stream.local_addr().is_ok_and(|own| own.ip().to_canonical() == client)
}

fn with_nodelay(stream: TcpStream) -> TcpStream {
    // Disable Nagle's algorithm, which would delay small frames.
    let _ = stream.set_nodelay(true);
    stream
}

async fn connection(client: Arc<HttpClient>, mut stream: MaybeTlsStream) {
    let negotiated = client.watch(async {
        tokio::select! {
            biased;
            is_http2 = stream.negotiate() => is_http2.ok(),
            () = client.context().stopping() => None,
        }
    });
    match negotiated.await.flatten() {
        Some(true) => Box::pin(http2::serve(client, stream)).await,
        Some(false) => serve_http1(client, stream).await,
        None => {}
    }
}

async fn serve_http1(client: Arc<HttpClient>, stream: MaybeTlsStream) {
    let stream = TrackedStream::new(stream, client.tracker().clone());
    let answering = Arc::clone(&client);
    let service = service_fn(move |request| Arc::clone(&answering).answer(request));
    let serving = http1::Builder::new()
        // `HttpClient::watch` enforces this, separately from the idle timeout.
        .header_read_timeout(None)
        .max_buf_size(MAX_HEAD_BYTES)
        .max_headers(MAX_HEADERS)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let (mut serving, mut stopping) = (pin!(serving), pin!(client.context().stopping()));
    let mut stopped = false;
    let served = poll_fn(|cx| {
        if !stopped && stopping.as_mut().poll(cx).is_ready() {
            stopped = true;
            serving.as_mut().graceful_shutdown();
        }
        serving.as_mut().poll(cx)
    });
    // Connection errors are the client's concern.
    let _ = client.watch(served).await;
}
