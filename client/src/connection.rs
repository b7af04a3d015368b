//! One connection to one node: pipelined requests, responses matched by ID, and ordered pushes.
//!
//! One task reads and writes; handles share a table of pending requests. The node's `max_in_flight` bounds the requests,
//! and the window bounds unacknowledged items. There are no retries at this level: when the transport closes, every
//! pending call fails as lost, and the handle stays closed.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roost_protocol::{
    CloseCode, Connect, Connected, Encoding, ErrorBody, ErrorCode, Frame, Push, Request,
    RequestKind, Response, build, limits,
};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use crate::error::{ClientError, CloseReason};
use crate::options::{ConnectOptions, Transport};
use crate::requests::{Requests, wrong_response};
use crate::traffic::{Deadline, Traffic};
use crate::transport::{self, Sink, Source};
use crate::wss::Wss;

/// Maximum requests per write.
const WRITE_BATCH: usize = 64;
/// Buffer capacity for pushes other than items. Beyond it, typing notices are dropped.
const EXTRA_PUSH_CAPACITY: usize = 64;
/// Timeout for receiving the node's close reason after a failed write, and for a graceful close.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// A connection to one node; cheap to clone. It closes when all clones are gone.
#[derive(Clone, Debug)]
pub struct Connection {
    shared: Arc<Shared>,
    requests: mpsc::Sender<Bytes>,
    connected: Arc<Connected>,
}

#[derive(Debug)]
struct Shared {
    transport: Transport,
    call_timeout: Duration,
    permits: Arc<Semaphore>,
    next_id: AtomicU64,
    table: Mutex<PendingRequests>,
    closed: watch::Sender<Option<CloseReason>>,
    close: Notify,
    /// Signalled once the transport is closed.
    transport_closed: Notify,
    traffic: Traffic,
}

/// Pending requests.
#[derive(Debug)]
struct PendingRequests {
    waiting: HashMap<u64, Waiter>,
    /// The close reason that the node announced.
    closing: Option<CloseReason>,
}

#[derive(Debug)]
struct Waiter {
    kind: RequestKind,
    bytes: usize,
    reply: oneshot::Sender<Result<Response, ErrorBody>>,
    _permit: OwnedSemaphorePermit,
}

/// A submitted request, whose order on the connection is fixed.
#[derive(Debug)]
pub struct PendingReply {
    id: u64,
    reply: oneshot::Receiver<Result<Response, ErrorBody>>,
    deadline: Deadline,
    shared: Arc<Shared>,
}

/// One connection's pushes, in order. Callers that watch presence must read them: a backlog of presence pushes blocks
/// all reads from the connection.
#[derive(Debug)]
pub struct Pushes(mpsc::Receiver<Push>);

impl Pushes {
    /// The next push; `None` when the connection has ended.
    pub async fn next(&mut self) -> Option<Push> {
        self.0.recv().await
    }
}

impl Connection {
    /// Connects to a node and authenticates.
    ///
    /// # Errors
    /// [`ClientError::Refused`] by the node, otherwise [`ClientError::Connect`] or [`ClientError::Invalid`].
    pub async fn open(options: &ConnectOptions) -> Result<(Self, Pushes), ClientError> {
        Self::open_timed(options, None).await
    }

    /// Connects over `wss`, or over QUIC with `wss` as the fallback.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub async fn open_with(
        options: &ConnectOptions,
        wss: &Wss,
    ) -> Result<(Self, Pushes), ClientError> {
        Self::open_timed(options, Some(wss)).await
    }

    async fn open_timed(
        options: &ConnectOptions,
        wss: Option<&Wss>,
    ) -> Result<(Self, Pushes), ClientError> {
        let opening = Self::open_untimed(options, wss, Traffic::new());
        let opened = tokio::time::timeout(options.connect_timeout, opening).await;
        opened.map_err(|_| transport::connect_error(options, &"timed out"))?
    }

    /// Connects without a timeout, for a reconnecting client.
    pub(crate) fn open_untimed<'a>(
        options: &'a ConnectOptions,
        wss: Option<&'a Wss>,
        traffic: Traffic,
    ) -> BoxFuture<'a, Result<(Self, Pushes), ClientError>> {
        Box::pin(async move {
            traffic.set_connected(false);
            let (transport, sink, source) = transport::open(options, &traffic, wss).await?;
            let shared = Arc::new(Shared::new(options, transport, traffic));
            let (requests, queue) = mpsc::channel(limits::MAX_IN_FLIGHT);
            let window = limits::window_size(options.window) as usize;
            let (pushes, pushed) = mpsc::channel(window + EXTRA_PUSH_CAPACITY);
            let driver = Driver {
                shared: shared.clone(),
                encoding: transport.encoding(),
                keep_alive: options.keep_alive,
                idle_timeout: options.idle_timeout,
            };
            tokio::spawn(driver.run(sink, source, queue, pushes));

            let connect = build!(Connect {
                token: options.token.clone(),
                device: options.device.clone(),
                after: options.after,
                window: options.window,
                applied: options.applied,
                mark: options.mark.clone()
            });
            let reply = shared.submit(&requests, &Request::Connect(connect)).await?.wait().await;
            let Response::Connected(connected) =
                reply.map_err(|error| connect_failed(options, error))?
            else {
                return Err(wrong_response());
            };
            shared.traffic.set_connected(true);
            let in_flight = usize::try_from(connected.limits.max_in_flight).unwrap_or(usize::MAX);
            shared.permits.forget_permits(limits::MAX_IN_FLIGHT.saturating_sub(in_flight.max(1)));
            Ok((Self { shared, requests, connected: Arc::new(*connected) }, Pushes(pushed)))
        })
    }

    /// The transport in use, which after a fallback is not the one that was asked for.
    pub fn transport(&self) -> Transport {
        self.shared.transport
    }

    /// The node's answer to `connect`.
    pub fn connected(&self) -> &Connected {
        &self.connected
    }

    /// Sends a request, after those sent before; waits while too many are in flight.
    ///
    /// # Errors
    /// [`ClientError::Closed`]: the request has no effect.
    pub async fn submit(&self, operation: &Request) -> Result<PendingReply, ClientError> {
        self.shared.submit(&self.requests, operation).await
    }

    /// Sends a request without waiting; `None` if too many are in flight.
    ///
    /// # Errors
    /// [`ClientError::Closed`]: the request has no effect.
    pub fn try_submit(&self, operation: &Request) -> Result<Option<PendingReply>, ClientError> {
        let Ok(slot) = self.requests.try_reserve() else {
            self.shared.check_open()?;
            return Ok(None);
        };
        let Ok(permit) = self.shared.permits.clone().try_acquire_owned() else {
            return Ok(None);
        };
        let deadline = self.shared.traffic.deadline(self.shared.call_timeout);
        let (pending, bytes) = self.shared.register(operation, permit, deadline)?;
        slot.send(bytes);
        Ok(Some(pending))
    }

    /// How long the node has been silent.
    pub fn silent_for(&self) -> Duration {
        self.shared.traffic.last_received().elapsed()
    }

    /// The size of the longest request without a response, in bytes.
    pub(crate) fn longest_request(&self) -> usize {
        self.shared.table.lock().waiting.values().map(|waiter| waiter.bytes).max().unwrap_or(0)
    }

    /// Why the connection ended; `None` while it is open.
    pub fn close_reason(&self) -> Option<CloseReason> {
        self.shared.closed.borrow().clone()
    }

    /// Waits for the end of the connection.
    pub async fn closed(&self) -> CloseReason {
        self.shared.ended().await
    }

    /// Closes the connection; calls that wait fail as lost.
    pub fn close(&self) {
        self.shared.close.notify_one();
    }

    /// Closes the connection, and waits briefly until the node knows. Otherwise a process that exits would stay online.
    pub(crate) async fn close_and_wait(&self) {
        self.close();
        self.shared.transport_closed.notified().await;
    }
}

impl Requests for Connection {
    async fn execute(&self, operation: Request) -> Result<Response, ClientError> {
        self.shared.submit(&self.requests, &operation).await?.wait().await
    }
}

/// Treats a close during `connect` as a failure to connect.
fn connect_failed(options: &ConnectOptions, error: ClientError) -> ClientError {
    match error {
        ClientError::Lost(reason) | ClientError::Closed(reason) if reason.code.is_none() => {
            ClientError::Connect {
                endpoint: options.endpoint.to_string(),
                reason: reason.to_string(),
            }
        }
        ClientError::Lost(reason) | ClientError::Closed(reason)
            if reason.code == Some(CloseCode::Unauthorized) =>
        {
            ClientError::Refused(ErrorBody::new(ErrorCode::Unauthorized, reason.message))
        }
        ClientError::Lost(reason) => ClientError::Closed(reason),
        other => other,
    }
}

impl Shared {
    fn new(options: &ConnectOptions, transport: Transport, traffic: Traffic) -> Self {
        Self {
            transport,
            call_timeout: options.call_timeout,
            permits: Arc::new(Semaphore::new(limits::MAX_IN_FLIGHT)),
            next_id: AtomicU64::new(1),
            table: Mutex::new(PendingRequests { waiting: HashMap::new(), closing: None }),
            closed: watch::Sender::new(None),
            close: Notify::new(),
            transport_closed: Notify::new(),
            traffic,
        }
    }

    fn check_open(&self) -> Result<(), ClientError> {
        match &*self.closed.borrow() {
            Some(reason) => Err(ClientError::Closed(reason.clone())),
            None => Ok(()),
        }
    }

    async fn submit(
        self: &Arc<Self>,
        requests: &mpsc::Sender<Bytes>,
        operation: &Request,
    ) -> Result<PendingReply, ClientError> {
        let deadline = self.traffic.deadline(self.call_timeout);
        let permit = tokio::select! {
            permit = self.permits.clone().acquire_owned() => {
                permit.expect("the semaphore is never closed")
            }
            reason = self.ended() => return Err(ClientError::Closed(reason)),
        };
        let (pending, bytes) = self.register(operation, permit, deadline)?;
        match requests.send(bytes).await {
            Ok(()) => Ok(pending),
            Err(_) => Err(ClientError::Closed(self.close_reason())),
        }
    }

    async fn ended(&self) -> CloseReason {
        let mut closed = self.closed.subscribe();
        // The sender lives as long as `self`: this cannot fail.
        let reason = closed.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_else(CloseReason::local)
    }

    /// Why the connection has ended.
    fn close_reason(&self) -> CloseReason {
        let reason = self.closed.borrow().clone();
        reason.unwrap_or_else(|| CloseReason::lost("the connection ended"))
    }

    /// Assigns the request an ID and adds it to the table.
    fn register(
        self: &Arc<Self>,
        operation: &Request,
        permit: OwnedSemaphorePermit,
        deadline: Deadline,
    ) -> Result<(PendingReply, Bytes), ClientError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let bytes = transport::encode(self.transport, id, operation);
        let (sender, reply) = oneshot::channel();
        let mut table = self.table.lock();
        // Checked under the table's lock, as in `finish`, so that no waiter is added after the close.
        self.check_open()?;
        if bytes.len() > limits::MAX_FRAME_BYTES {
            return Err(ClientError::Invalid("the request exceeds the frame size limit".into()));
        }
        let kind = operation.kind();
        table
            .waiting
            .insert(id, Waiter { kind, bytes: bytes.len(), reply: sender, _permit: permit });
        Ok((PendingReply { id, reply, deadline, shared: self.clone() }, bytes))
    }

    fn answer(&self, id: u64, answer: Result<Response, ErrorBody>) {
        let waiter = self.table.lock().waiting.remove(&id);
        if let Some(waiter) = waiter {
            // The caller may have dropped the receiver.
            let _ = waiter.reply.send(answer);
        }
    }

    fn finish(&self, transport: CloseReason) {
        let mut table = self.table.lock();
        let reason = table.closing.take().unwrap_or(transport);
        self.closed.send_replace(Some(reason));
        table.waiting.clear();
    }
}

impl PendingReply {
    /// The answer, by the connection's `call_timeout`.
    ///
    /// # Errors
    /// [`ClientError::Refused`], [`ClientError::Lost`] or [`ClientError::DeadlineExceeded`].
    pub async fn wait(mut self) -> Result<Response, ClientError> {
        match self.deadline.limit(&mut self.reply).await {
            Some(Ok(answer)) => answer.map_err(ClientError::Refused),
            Some(Err(_)) => Err(ClientError::Lost(self.shared.close_reason())),
            None => Err(ClientError::DeadlineExceeded),
        }
    }
}

impl Drop for PendingReply {
    fn drop(&mut self) {
        self.shared.table.lock().waiting.remove(&self.id);
    }
}

/// The task of one connection.
struct Driver {
    shared: Arc<Shared>,
    encoding: Encoding,
    keep_alive: Duration,
    idle_timeout: Duration,
}

impl Driver {
    async fn run(
        self,
        mut sink: Sink,
        mut source: Source,
        mut queue: mpsc::Receiver<Bytes>,
        pushes: mpsc::Sender<Push>,
    ) {
        let reason = {
            let mut read = std::pin::pin!(self.read(&mut source, &pushes));
            tokio::select! {
                reason = &mut read => reason,
                written = self.write(&mut sink, &mut queue) => match written {
                    Ok(()) => CloseReason::local(),
                    // Prefer the node's close reason, if one arrives.
                    Err(failed) => {
                        tokio::time::timeout(CLOSE_TIMEOUT, read).await.unwrap_or(failed)
                    }
                },
                () = self.shared.close.notified() => CloseReason::local(),
            }
        };
        self.shared.finish(reason);
        // The pushes end after the reason is known.
        drop(pushes);
        drop(queue);
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, sink.close()).await;
        self.shared.transport_closed.notify_one();
    }

    async fn read(&self, source: &mut Source, pushes: &mpsc::Sender<Push>) -> CloseReason {
        loop {
            let traffic = &self.shared.traffic;
            let bytes = match traffic.with_idle_timeout(self.idle_timeout, source.next()).await {
                Some(Ok(bytes)) => bytes,
                Some(Err(reason)) => return reason,
                None => return CloseReason::lost("the node stopped responding"),
            };
            traffic.end_frame();
            if bytes.is_empty() {
                continue;
            }
            let request_kind = |id| Some(self.shared.table.lock().waiting.get(&id)?.kind);
            match self.encoding.read_frame(&bytes, &request_kind) {
                Ok(Some(Frame::Outcome(id, outcome))) => self.shared.answer(id, outcome),
                Ok(Some(Frame::Push(push))) => self.push(push, pushes).await,
                Ok(_) => {}
                Err(error) => return CloseReason::lost(error.to_string()),
            }
        }
    }

    /// Passes a push to the consumer. Items and presence apply backpressure; the rest is dropped if the consumer lags.
    async fn push(&self, push: Push, pushes: &mpsc::Sender<Push>) {
        if let Push::Closing(closing) = &push {
            self.shared.table.lock().closing = Some(CloseReason::from(closing));
        }
        match push {
            // The consumer may have dropped the receiver.
            Push::Items(_) | Push::Presence(_) => drop(pushes.send(push).await),
            _ => drop(pushes.try_send(push)),
        }
    }

    async fn write(
        &self,
        sink: &mut Sink,
        queue: &mut mpsc::Receiver<Bytes>,
    ) -> Result<(), CloseReason> {
        let mut batch = Vec::with_capacity(WRITE_BATCH);
        loop {
            match tokio::time::timeout(self.keep_alive, queue.recv_many(&mut batch, WRITE_BATCH))
                .await
            {
                Ok(0) => return Ok(()),
                Ok(_) => sink.write(&mut batch).await?,
                Err(_) => sink.probe().await?,
            }
        }
    }
}
