//! The slot and timeouts of one HTTP connection, or of one stream of [HTTP/2](super::http2).
//!
//! A connection starts in an arrival slot, and moves to an HTTP slot for its first costly request. So idle connections
//! cannot starve others, and health checks work even when all HTTP slots are taken. Once others wait, idle connections
//! are evicted, and so are those of strangers who are slow to send or to read.

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context as TaskContext, Poll};
use std::time::Duration;

use axum::BoxError;
use axum::extract::Request;
use axum::http::header::{ACCEPT, CONNECTION};
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use bytes::Bytes;
use futures_util::task::AtomicWaker;
use hyper::body::Body;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use roost_api::health::{LIVENESS_PATH, READINESS_PATH};
use roost_protocol::{ErrorBody, ErrorCode, WEBSOCKET_PATH};
use roost_service::Lease;
use roost_service::limits::TRANSFER_TIMEOUT;
use roost_service::memory::Evict;
use tokio::sync::futures::OwnedNotified;
use tokio::time::{Instant, Sleep, sleep_until};

use super::ApiError;
use super::client_address::ClientAddress;
use super::files::Transfer;
use super::guard::Leased;
use super::memory::Connection;
use super::phase::{Phase, PhaseTracker};
use crate::Context;
use crate::bounds::slot_pool::{Origin, Slot};
use crate::limits::{MAX_HEAD_BYTES, MAX_HEADERS, UNCLAIMED_BYTES};
use crate::listeners::origin::{FORWARDED_PROTO, requested_host};
use crate::listeners::wire::TlsFlag;

/// How long a request waits for a slot.
const SLOT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a client may hold an arrival slot while others wait.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a stranger may keep an HTTP slot waiting while others need one.
const STRANGER_TIMEOUT: Duration = Duration::from_millis(250);
/// How often a streamed response that does not advance checks its lease.
const LEASE_INTERVAL: Duration = Duration::from_secs(1);
/// The retry delay for a client that got no slot.
const RETRY_AFTER_MS: u64 = 1_000;
/// Paths served from an arrival slot: they are cheap, and a WebSocket takes its own slot.
const ARRIVAL_PATHS: [&str; 3] = [LIVENESS_PATH, READINESS_PATH, WEBSOCKET_PATH];

/// The router, as a hyper service.
pub(super) type Routes = TowerToHyperService<axum::Router>;

/// A client's origin and transport security.
#[derive(Clone)]
pub(super) struct ClientInfo {
    pub(super) address: IpAddr,
    pub(super) origin: Origin,
    pub(super) tls_flag: TlsFlag,
    /// Whether the client may use plain HTTP.
    pub(super) allows_plaintext: bool,
}

/// The state of a connection until it closes or is upgraded.
pub(super) struct HttpClient {
    context: Arc<Context>,
    routes: Routes,
    client_info: ClientInfo,
    tracker: PhaseTracker,
    held: Mutex<HeldSlot>,
    /// The lease of the streamed response in progress, whose body owns it.
    lease: Mutex<Weak<Lease>>,
    /// Whether its memory was given to another, and the task to wake then.
    is_evicted: AtomicBool,
    task: AtomicWaker,
}

impl Evict for HttpClient {
    fn evict(&self) {
        self.is_evicted.store(true, Ordering::Release);
        self.task.wake();
    }
}

/// The slot that a client holds.
struct HeldSlot {
    /// A stream has none until it gets an HTTP slot.
    slot: Option<Slot>,
    is_provisional: bool,
}

impl HttpClient {
    pub(super) fn new(
        context: Arc<Context>,
        routes: Routes,
        client_info: ClientInfo,
        slot: Option<Slot>,
    ) -> Arc<Self> {
        let held = Mutex::new(HeldSlot { slot, is_provisional: true });
        Arc::new(Self {
            context,
            routes,
            client_info,
            tracker: PhaseTracker::begin(),
            held,
            lease: Mutex::default(),
            is_evicted: false.into(),
            task: AtomicWaker::new(),
        })
    }

    /// The state for one of this connection's streams.
    pub(super) fn new_stream(&self) -> Arc<Self> {
        Self::new(Arc::clone(&self.context), self.routes.clone(), self.client_info.clone(), None)
    }

    pub(super) fn tracker(&self) -> &PhaseTracker {
        &self.tracker
    }

    /// Runs `work`, which changes the phase, unless a timeout, an eviction or a revocation ends it first.
    pub(super) async fn watch<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let timer = Box::pin(sleep_until(Instant::now()));
        let mut watcher = TimeoutWatcher { http_client: self, timer, requested: None };
        let mut work = pin!(work);
        poll_fn(|cx| match work.as_mut().poll(cx) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            Poll::Pending => watcher.poll_end(cx).map(|()| None),
        })
        .await
    }

    pub(super) fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// Answers a request.
    pub(super) async fn answer<B>(self: Arc<Self>, request: Request<B>) -> Result<Response, !>
    where
        B: Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
    {
        let (head_bytes, headers) = (head_bytes(&request), request.headers().len());
        let mut request = request.map(|body| self.tracker.handle(body));
        request.extensions_mut().insert(self.tracker.clone());
        request.extensions_mut().insert(Connection(Arc::<Self>::downgrade(&self)));
        request.extensions_mut().insert(self.client_info.origin);
        let client =
            ClientAddress::of(self.client_info.address, request.headers(), &self.context.options);
        request.extensions_mut().insert(client);
        if self.client_info.tls_flag.is_tls() {
            // Set the header as a reverse proxy would.
            let headers = request.headers_mut();
            headers.entry(FORWARDED_PROTO).or_insert(HeaderValue::from_static("https"));
        } else if !self.client_info.allows_plaintext {
            self.tracker.enter(Phase::Responding);
            return Ok(require_tls(&request));
        }
        if head_bytes > MAX_HEAD_BYTES || headers > MAX_HEADERS {
            self.tracker.enter(Phase::Responding);
            let message = format!(
                "the request line and headers exceed {MAX_HEAD_BYTES} bytes or {MAX_HEADERS} headers"
            );
            let refusal = ApiError::new(ErrorCode::TooLarge, message);
            return Ok(refusal
                .with_status(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE)
                .into_response());
        }
        let has_http_slot = self.try_acquire_slot();
        // WeChat does not repeat a callback that is turned away.
        let uses_arrival_slot = !has_http_slot
            && (ARRIVAL_PATHS.contains(&request.uri().path())
                || super::wechat::is_signed(&self.context, request.uri()));
        // An arrival slot pays for one long head, and not for one in each stream.
        let may_wait = head_bytes <= UNCLAIMED_BYTES || self.held.lock().slot.is_some();
        let has_http_slot =
            has_http_slot || !uses_arrival_slot && may_wait && self.acquire_slot().await;
        let mut response = if has_http_slot || uses_arrival_slot {
            self.routes.call(request).await?
        } else {
            self.context.metrics.refused.inc();
            overloaded("this node has too many connections").into_response()
        };
        if !has_http_slot && !response.status().is_informational() {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        if let Some(Leased(lease)) = response.extensions_mut().remove() {
            *self.lease.lock() = lease;
        }
        self.tracker.set_transfer(response.extensions().get::<Transfer>().is_some());
        self.tracker.enter(Phase::Responding);
        Ok(response)
    }

    /// Takes an HTTP slot if one is free. Returns whether the client has one.
    pub(super) fn try_acquire_slot(&self) -> bool {
        let is_provisional = self.held.lock().is_provisional;
        !is_provisional || self.hold(self.context.gate.http.try_take(self.client_info.origin))
    }

    /// Waits for an HTTP slot. Returns whether the client has got one.
    async fn acquire_slot(&self) -> bool {
        self.hold(self.context.gate.http.take(self.client_info.origin, SLOT_TIMEOUT).await)
    }

    fn hold(&self, slot: Option<Slot>) -> bool {
        let is_some = slot.is_some();
        if is_some {
            *self.held.lock() = HeldSlot { slot, is_provisional: false };
        }
        is_some
    }

    /// When the connection becomes evictable, and when it times out.
    fn limits(&self) -> (Option<Instant>, Option<Instant>) {
        let (options, state) = (&self.context.options, self.tracker.state());
        let ((phase, since), awaits_stranger) = (state.current, state.awaits_stranger());
        let max = match phase {
            Phase::Idle => options.http_idle_timeout,
            Phase::ReadingHead => options.connect_timeout,
            Phase::Handling => return (awaits_stranger.then(|| since + STRANGER_TIMEOUT), None),
            Phase::Responding if state.is_transfer => TRANSFER_TIMEOUT,
            Phase::Responding | Phase::Draining => options.write_timeout,
        };
        let evictable_at = match phase {
            _ if self.held.lock().is_provisional => Some(since + ARRIVAL_TIMEOUT),
            Phase::Idle => Some(since),
            _ if awaits_stranger => Some(since + STRANGER_TIMEOUT),
            Phase::Draining => Some(since + ARRIVAL_TIMEOUT),
            _ => None,
        };
        (evictable_at, Some(since + max))
    }
}

/// The length of a request's target and headers. hyper lets a head past its limit through if it arrives in few reads.
fn head_bytes<B>(request: &Request<B>) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let headers = request.headers().iter();
    target + headers.map(|(name, value)| name.as_str().len() + value.len()).sum::<usize>()
}

/// Redirects browsers to HTTPS, and tells other clients to use it.
fn require_tls<B>(request: &Request<B>) -> Response {
    let headers = request.headers();
    let wants_page = headers
        .get(ACCEPT)
        .is_some_and(|accept| accept.to_str().is_ok_and(|text| text.contains("text/html")));
    let slot = requested_host(headers).zip(request.uri().path_and_query());
    let response = match slot.filter(|_| wants_page && request.method() == Method::GET) {
        Some((host, path)) => Redirect::temporary(&format!("https://{host}{path}")).into_response(),
        None => {
            let message = "this node requires TLS for HTTP and WebSocket: use https:// and wss://";
            ApiError::new(ErrorCode::Forbidden, message).into_response()
        }
    };
    ([(CONNECTION, "close")], response).into_response()
}

/// An `overloaded` error with a retry delay.
pub(crate) fn overloaded(message: &str) -> ApiError {
    let body = ErrorBody::new(ErrorCode::Overloaded, message);
    ErrorBody { retry_after_ms: Some(RETRY_AFTER_MS), ..body }.into()
}

/// Enforces a connection's timeouts.
struct TimeoutWatcher<'a> {
    http_client: &'a HttpClient,
    timer: Pin<Box<Sleep>>,
    /// Ready when another client needs the slot. Set only while the connection is evictable.
    requested: Option<Pin<Box<OwnedNotified>>>,
}

impl TimeoutWatcher<'_> {
    /// Ready when the connection must close. Poll it after anything that may change the phase.
    fn poll_end(&mut self, cx: &mut TaskContext<'_>) -> Poll<()> {
        let HttpClient { task, is_evicted, tracker, context, .. } = self.http_client;
        task.register(cx.waker());
        if is_evicted.load(Ordering::Acquire)
            || tracker.phase() == Phase::Draining && context.is_stopping()
        {
            return Poll::Ready(());
        }
        loop {
            let (evictable_at, end) = self.http_client.limits();
            let now = Instant::now();
            if end.is_some_and(|end| end <= now) {
                if self.http_client.tracker.phase() == Phase::Responding {
                    self.http_client.context.metrics.slow_clients.inc();
                }
                return Poll::Ready(());
            }
            let lease = self.http_client.lease.lock().upgrade();
            if lease.as_ref().is_some_and(|it| it.why_ended(&self.http_client.context).is_some()) {
                return Poll::Ready(());
            }
            let pending =
                Some(self.timer.deadline()).filter(|at| now < *at && *at < now + LEASE_INTERVAL);
            let recheck_at = lease.map(|_| pending.unwrap_or(now + LEASE_INTERVAL));
            let is_evictable = evictable_at.is_some_and(|evictable_at| evictable_at <= now);
            if !is_evictable {
                self.requested = None;
            } else if self.poll_requested(cx).is_ready() {
                return Poll::Ready(());
            }
            let Some(next) = evictable_at
                .filter(|_| !is_evictable)
                .into_iter()
                .chain(end)
                .chain(recheck_at)
                .min()
            else {
                return Poll::Pending;
            };
            if self.timer.deadline() != next {
                self.timer.as_mut().reset(next);
            }
            if self.timer.as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }

    fn poll_requested(&mut self, cx: &mut TaskContext<'_>) -> Poll<()> {
        loop {
            let held = self.http_client.held.lock();
            let Some(slot) = &held.slot else { return Poll::Pending };
            let requested = self.requested.get_or_insert_with(|| Box::pin(slot.requested()));
            if requested.as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
            self.requested = None;
            if slot.is_exhausted() {
                return Poll::Ready(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header::{HOST, LOCATION};

    use super::*;

    #[test]
    fn without_tls_a_browser_is_sent_on_and_a_program_is_refused() {
        let ask = |accept: &str| {
            let request = Request::get("/?a=b").header(HOST, "chat.example:7070");
            require_tls(&request.header(ACCEPT, accept).body(()).unwrap())
        };
        let redirected = ask("text/html,*/*");
        assert!(redirected.status().is_redirection());
        assert_eq!(redirected.headers()[LOCATION], "https://chat.example:7070/?a=b");
        let refused = ask("*/*");
        assert_eq!(refused.status(), 403);
        assert_eq!(refused.headers()[CONNECTION], "close");
    }
}
