//! A cluster client with automatic reconnection and failover.
//!
//! The [`Client`] is a handle to a task (`driver`) that owns the current connection. A call is retried on the next
//! connection until its deadline, if that is safe. A send is safe to retry because it keeps its `client_id`. Queue items
//! arrive through [`Items`].

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use roost_protocol::{
    CompactString, Connected, Device, DeviceKind, Request, Response, Token, build, limits,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::backoff::Backoff;
use crate::driver::Driver;
use crate::error::{ClientError, CloseReason};
use crate::items::{Feed, Items};
use crate::notices::{Notices, PresenceTracker, Source};
use crate::options::{ConnectOptions, Endpoint, Transport, Trust};
use crate::pending::LastRejection;
use crate::requests::Requests;
use crate::traffic::{Deadline, Traffic};
use crate::wss::Wss;

/// A pending token fetch.
pub type FetchedToken = Pin<Box<dyn Future<Output = Result<Token, String>> + Send>>;

/// The source of a client's token.
#[derive(Clone)]
pub enum TokenSource {
    /// A fixed token.
    Fixed(Token),
    /// Called for each connection, so that expired tokens are replaced.
    Fetch(Arc<dyn Fn() -> FetchedToken + Send + Sync>),
}

impl<T: Into<Token>> From<T> for TokenSource {
    fn from(token: T) -> Self {
        Self::Fixed(token.into())
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fixed(_) => "Fixed",
            Self::Fetch(_) => "Fetch",
        })
    }
}

/// Thresholds for automatically acknowledging consumed items.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AutoAck {
    /// After this many; at most half the window is used.
    pub items: u64,
    /// Or after this time.
    pub delay: Duration,
}

impl Default for AutoAck {
    fn default() -> Self {
        Self { items: 64, delay: Duration::from_millis(200) }
    }
}

/// The configuration of a [`Client`].
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// The cluster's nodes; the first is tried first.
    pub endpoints: Vec<Endpoint>,
    /// The source of the user's tokens.
    pub tokens: TokenSource,
    /// The device to connect as.
    pub device: Device,
    /// How to reach the nodes.
    pub transport: Transport,
    /// The certificates to trust.
    pub trust: Trust,
    /// The name that a node's certificate must carry.
    pub server_name: String,
    /// The first connection's items start after this sequence; the device's cursor by default.
    pub after: Option<u64>,
    /// The resume token saved with `after`, from [`Items::mark`].
    pub mark: Option<CompactString>,
    /// Maximum unacknowledged items; 0 disables item delivery.
    pub window: Option<u32>,
    /// Whether consumed items are acknowledged; otherwise the application calls
    /// [`crate::Calls::ack`].
    pub auto_ack: Option<AutoAck>,
    /// Inactivity timeout of a connection attempt; at most a second while untried nodes remain.
    pub connect_timeout: Duration,
    /// Timeout of a call including retries, excluding the time spent receiving long frames.
    pub call_timeout: Duration,
    /// How long a node may be silent before it is probed, while calls are pending.
    pub probe_after: Duration,
    /// How long a node may be silent before it is probed, while no call is pending.
    pub idle_probe_after: Duration,
    /// Probe timeout, after which the next node is tried. It grows on a slow link, and with the size of a pending
    /// request.
    pub probe_timeout: Duration,
    /// The first wait between attempts.
    pub min_backoff: Duration,
    /// The longest wait between attempts.
    pub max_backoff: Duration,
}

impl ClientOptions {
    /// QUIC to any of `endpoints`, as an app with the device id `device`, acknowledging what was
    /// consumed.
    pub fn new(
        endpoints: Vec<Endpoint>,
        trust: Trust,
        tokens: impl Into<TokenSource>,
        device: &str,
    ) -> Self {
        Self {
            endpoints,
            tokens: tokens.into(),
            device: build!(Device { id: device.into(), kind: DeviceKind::App }),
            transport: Transport::Quic,
            trust,
            server_name: "roost".to_owned(),
            after: None,
            mark: None,
            window: None,
            auto_ack: Some(AutoAck::default()),
            connect_timeout: Duration::from_secs(3),
            call_timeout: Duration::from_secs(30),
            probe_after: Duration::from_secs(2),
            idle_probe_after: Duration::from_secs(10),
            probe_timeout: Duration::from_secs(2),
            min_backoff: Duration::from_millis(20),
            max_backoff: Duration::from_secs(3),
        }
    }

    pub(crate) fn backoff(&self) -> Backoff {
        Backoff { min: self.min_backoff, max: self.max_backoff }
    }

    /// The options of one connection.
    pub(crate) fn connection(&self, endpoint: Endpoint, token: Token) -> ConnectOptions {
        let mut options = ConnectOptions::new(endpoint, self.trust.clone(), token, "");
        options.device = self.device.clone();
        options.transport = self.transport;
        options.server_name.clone_from(&self.server_name);
        options.window = self.window;
        options.connect_timeout = self.connect_timeout;
        options.call_timeout = self.call_timeout;
        options
    }
}

/// A client's connection state.
#[derive(Debug, Clone)]
pub enum Link {
    /// Connecting, with the last failure, if any.
    Connecting(Option<ClientError>),
    /// Connected, with the node's `connect` response.
    Up(Arc<Connected>),
    /// The client has stopped, and will not reconnect.
    Down(ClientError),
}

/// A command from a handle to the client's task.
#[derive(Debug)]
pub(crate) enum Command {
    /// Carry out an operation.
    Call {
        operation: Box<Request>,
        reply: oneshot::Sender<Result<Response, ClientError>>,
        rejection: LastRejection,
    },
    /// Acknowledge what was consumed, then end.
    Close,
}

/// A reconnecting client; cheap to clone. It stops when all clones and its [`Items`] are dropped.
#[derive(Debug, Clone)]
pub struct Client {
    commands: mpsc::Sender<Command>,
    link: watch::Receiver<Link>,
    notices: Source,
    traffic: Traffic,
    call_timeout: Duration,
}

impl Client {
    /// Connects to the first node that answers.
    ///
    /// # Errors
    /// Why the last attempt failed, if none succeeds within `call_timeout`, or at once if no
    /// attempt can succeed.
    pub async fn connect(options: ClientOptions) -> Result<(Self, Items), ClientError> {
        Self::await_connected(Self::start(options)?).await
    }

    /// Connects over `wss`, or over QUIC with `wss` as the fallback.
    ///
    /// # Errors
    /// As [`connect`](Self::connect).
    pub async fn connect_with(
        options: ClientOptions,
        wss: Wss,
    ) -> Result<(Self, Items), ClientError> {
        Self::await_connected(Self::start_with(options, wss)?).await
    }

    async fn await_connected((client, items): (Self, Items)) -> Result<(Self, Items), ClientError> {
        let mut link = client.link.clone();
        let up = link.wait_for(|link| !matches!(link, Link::Connecting(_)));
        let settled = tokio::time::timeout(client.call_timeout, up).await;
        match settled {
            Ok(Ok(link)) => match &*link {
                Link::Down(error) => return Err(error.clone()),
                Link::Up(_) | Link::Connecting(_) => {}
            },
            Ok(Err(_)) => return Err(ClientError::Closed(CloseReason::local())),
            Err(_) => {
                return Err(match &*client.link.borrow() {
                    Link::Connecting(Some(error)) => error.clone(),
                    _ => ClientError::DeadlineExceeded,
                });
            }
        }
        Ok((client, items))
    }

    /// Starts a client that connects in the background; calls wait for it.
    ///
    /// # Errors
    /// [`ClientError::Invalid`] without endpoints.
    pub fn start(options: ClientOptions) -> Result<(Self, Items), ClientError> {
        Self::spawn(options, None)
    }

    /// Starts a client that uses `wss`, or QUIC with `wss` as the fallback.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub fn start_with(options: ClientOptions, wss: Wss) -> Result<(Self, Items), ClientError> {
        Self::spawn(options, Some(wss))
    }

    fn spawn(options: ClientOptions, wss: Option<Wss>) -> Result<(Self, Items), ClientError> {
        if options.endpoints.is_empty() {
            return Err(ClientError::Invalid("no endpoint to connect to".into()));
        }
        let (commands, queue) = mpsc::channel(limits::MAX_IN_FLIGHT);
        let (link, link_receiver) = watch::channel(Link::Connecting(None));
        let window = limits::window_size(options.window) as usize;
        let (feed, items) = Feed::new(window, commands.clone());
        let call_timeout = options.call_timeout;
        let (presence, notices) = PresenceTracker::new();
        let driver = Driver::new((options, wss), queue, link, feed, presence);
        let traffic = driver.traffic.clone();
        tokio::spawn(driver.run());
        Ok((Self { commands, link: link_receiver, notices, traffic, call_timeout }, items))
    }

    /// Watches the connection state.
    pub fn link(&self) -> watch::Receiver<Link> {
        self.link.clone()
    }

    /// Subscribes to notices from now on, across reconnections. The users passed to [`crate::Calls::presence`] stay watched.
    /// A watch of profiles ends with its connection, so ask again whenever the [link](Self::link) is up.
    pub fn notices(&self) -> Notices {
        self.notices.notices()
    }

    /// Executes an operation by `deadline`, retrying where that is safe. Calls are sent in the order they were made,
    /// even on a new connection. A call that fails temporarily may be overtaken by others in flight: where order matters
    /// more than speed, await each call before the next.
    ///
    /// # Errors
    /// Any [`ClientError`]. After the deadline: the node's last rejection if the call had no effect, otherwise
    /// [`ClientError::DeadlineExceeded`].
    pub async fn call_by(
        &self,
        operation: Request,
        deadline: Instant,
    ) -> Result<Response, ClientError> {
        self.execute_by(operation, Deadline::fixed(deadline)).await
    }

    async fn execute_by(
        &self,
        operation: Request,
        deadline: Deadline,
    ) -> Result<Response, ClientError> {
        if matches!(operation, Request::Connect(_)) {
            return Err(ClientError::Invalid("the client sends `connect` automatically".into()));
        }
        let rejection = LastRejection::default();
        let called = async {
            let (reply, answer) = oneshot::channel();
            let call = Command::Call {
                operation: Box::new(operation),
                reply,
                rejection: rejection.clone(),
            };
            self.commands.send(call).await.map_err(|_| self.stopped_error())?;
            answer.await.unwrap_or_else(|_| Err(self.no_response_error()))
        };
        deadline.limit(called).await.unwrap_or_else(|| {
            Err(rejection.lock().take().unwrap_or(ClientError::DeadlineExceeded))
        })
    }

    /// Acknowledges what was consumed, if that is automatic, and ends the client; waits for both.
    pub async fn close(&self) {
        // If the task has ended already, there is nothing to close.
        if self.commands.send(Command::Close).await.is_ok() {
            let mut link = self.link.clone();
            let _ = link.wait_for(|link| matches!(link, Link::Down(_))).await;
        }
    }

    /// The error for a submitted call that got no result. On a clean shutdown, the client completes every accepted call.
    fn no_response_error(&self) -> ClientError {
        match &*self.link.borrow() {
            Link::Down(error) => error.clone(),
            _ => ClientError::Lost(CloseReason::local()),
        }
    }

    fn stopped_error(&self) -> ClientError {
        match &*self.link.borrow() {
            Link::Down(error) => error.clone(),
            _ => ClientError::Closed(CloseReason::local()),
        }
    }
}

impl Requests for Client {
    async fn execute(&self, operation: Request) -> Result<Response, ClientError> {
        self.execute_by(operation, self.traffic.deadline(self.call_timeout)).await
    }
}
