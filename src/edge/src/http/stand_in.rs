//! Answers on the client port while Raft does not run, so that an operator can tell a busy node from a lost one.
//!
//! It cannot check tokens, so its verdict is public: it names the phase, and paths only to this machine.

use std::time::Duration;

use axum::Json;
use axum::http::HeaderValue;
use axum::http::header::{ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN};
use axum::response::IntoResponse as _;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use roost_api::verdict::{VERDICT_PATH, Verdict};
use roost_protocol::ErrorCode;
use roost_service::tls::{self, TlsAcceptor};
use roost_service::{Certificate, EdgeOptions};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::ApiError;
use super::server::is_local_client;
use crate::limits::MAX_HEAD_BYTES;
use crate::listeners::listen_tcp;
use crate::listeners::wire::{MaybeTlsStream, TlsFlag};

/// An ordinary start is over before this, and clients that are refused move on sooner.
const DELAY: Duration = Duration::from_secs(1);
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONNECTIONS: usize = 64;

/// Gives the verdict. Its argument is whether the client is on this machine.
pub type Judge<'a> = &'a (dyn Fn(bool) -> BoxFuture<'a, Verdict> + Sync);

/// Answers until it is dropped, which also frees the port.
pub async fn stand_in(options: &EdgeOptions, certificate: Certificate, judge: Judge<'_>) -> ! {
    sleep(DELAY).await;
    // The real listener reports what is wrong with the certificate or the address.
    let tls = tls::acceptor(certificate, options.tls.clone()).ok();
    let listener = (options.listen.port() > 0).then(|| listen_tcp(options.listen).ok()).flatten();
    let Some(((tls, _), listener)) = tls.zip(listener) else { std::future::pending().await };
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(_) = connections.next() => {}
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, from)) => {
                    let is_local = is_local_client(&stream, from.ip());
                    connections.push(timeout(CONNECTION_TIMEOUT, answer(stream, tls.clone(), is_local, judge)));
                }
                Err(_) => sleep(DELAY).await,
            },
        }
    }
}

async fn answer(stream: TcpStream, tls: TlsAcceptor, is_local: bool, judge: Judge<'_>) {
    let service = service_fn(|request: hyper::Request<_>| {
        let is_verdict = request.uri().path() == VERDICT_PATH;
        async move {
            let mut response = match is_verdict {
                true => Json(judge(is_local).await).into_response(),
                false => ApiError::new(ErrorCode::NotAvailable, "this node is not serving yet")
                    .into_response(),
            };
            let headers = response.headers_mut();
            headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
            headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static("authorization"));
            Ok::<_, !>(response)
        }
    });
    let stream = TokioIo::new(MaybeTlsStream::new(stream, tls, TlsFlag::default()));
    let mut builder = http1::Builder::new();
    builder.keep_alive(false).header_read_timeout(None).max_buf_size(MAX_HEAD_BYTES);
    // Connection errors are the client's concern.
    let _ = builder.serve_connection(stream, service).await;
}
