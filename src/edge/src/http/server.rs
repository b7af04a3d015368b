//! The TCP listener: HTTP/1.1, with connection limits and a timeout for each phase.

use std::future::{Future as _, poll_fn};
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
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

use super::client_connection::{ClientInfo, HttpClient, TimeoutWatcher};
use super::phase::{PhaseTracker, TrackedStream};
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
                let tracker = PhaseTracker::begin();
                let tls_flag = TlsFlag::default();
                let allows_plaintext = context.options.plain_http == PlainHttp::Anywhere
                    || is_local_client(&stream, address.ip());
                let wire = MaybeTlsStream::new(with_nodelay(stream), tls.clone(), tls_flag.clone());
                let stream = TrackedStream::new(wire, tracker.clone());
                let context = Arc::clone(&context);
                let client_info = ClientInfo {
                    address: address.ip().to_canonical(),
                    origin,
                    tls_flag,
                    allows_plaintext,
                };
                let client = HttpClient::new(context, routes.clone(), client_info, slot, tracker);
                tokio::spawn(connection(Arc::new(client), stream).instrument(client_span()));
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

async fn connection(client: Arc<HttpClient>, stream: TrackedStream) {
    let mut watch = TimeoutWatcher::for_client(Arc::clone(&client));
    let context = Arc::clone(client.context());
    let service = service_fn(move |request| Arc::clone(&client).answer(request));
    let serving = http1::Builder::new()
        // `TimeoutWatcher` enforces this, separately from the idle timeout.
        .header_read_timeout(None)
        .max_buf_size(MAX_HEAD_BYTES)
        .max_headers(MAX_HEADERS)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let (mut serving, mut stopping) = (pin!(serving), pin!(context.stopping()));
    let mut stopped = false;
    poll_fn(|cx| {
        if !stopped && stopping.as_mut().poll(cx).is_ready() {
            stopped = true;
            serving.as_mut().graceful_shutdown();
        }
        // Connection errors are the client's concern.
        if serving.as_mut().poll(cx).is_ready() { Poll::Ready(()) } else { watch.poll_end(cx) }
    })
    .await;
}
