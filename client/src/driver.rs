//! The background task of a [`Client`](crate::Client): connects, serves calls and fails over.
//!
//! A silent node is probed before it is abandoned, because QUIC does not report a dead process, and a response may take
//! as long as a leader election.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use roost_protocol::{
    Ack, CloseCode, CompactString, ErrorCode, ItemsPush, Push, Request, Response, Token, build,
    limits,
};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::calls::Calls as _;
use crate::client::{ClientOptions, Command, Link, TokenSource};
use crate::connection::{Connection, Pushes};
use crate::error::{ClientError, CloseReason};
use crate::items::{Feed, OfferResult};
use crate::notices::{Notice, Presence, PresenceTracker};
use crate::pending::{AttemptOutcome, PendingCalls};
use crate::probe::{ProbeTimeout, probe};
use crate::traffic::Traffic;
use crate::transport::connect_error;

/// Consecutive retryable errors before switching to another node.
const MAX_RETRYABLE_ERRORS: u32 = 4;
/// Connect timeout while untried nodes remain: QUIC does not report a dead node, and the next may be up.
const FIRST_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Consecutive token rejections before the client gives up. The second attempt uses a fresh token.
const UNAUTHORIZED_LIMIT: u32 = 2;
/// Delay before retrying a failed presence request.
const PRESENCE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Timeout of the final acknowledgement on close.
const FINAL_ACK_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of a client.
pub(crate) struct Driver {
    options: ClientOptions,
    wss: Option<crate::Wss>,
    commands: mpsc::Receiver<Command>,
    link: watch::Sender<Link>,
    feed: Feed,
    watched: PresenceTracker,
    pub(crate) traffic: Traffic,
    probe_timeout: ProbeTimeout,
    calls: PendingCalls,
    /// The newest applied index that any node showed.
    applied: u64,
    /// The resume token of the newest items, with which nodes detect a restore.
    mark: Option<CompactString>,
    /// Which endpoint is next.
    next_endpoint: usize,
    /// Connection attempts since the last connection that did useful work.
    failures: u32,
    unauthorized: u32,
    ack: AckState,
}

/// Automatic acknowledgement.
#[derive(Default)]
struct AckState {
    /// The newest sequence known to be acknowledged. Never past this consumer's position.
    acknowledged: u64,
    /// The deadline for acknowledging consumed items.
    deadline: Option<Instant>,
    /// The sequence of the acknowledgement in flight.
    pending_seq: u64,
    /// The acknowledgement in flight.
    pending: Option<BoxFuture<'static, Result<Response, ClientError>>>,
}

/// Why a connection is no longer served.
enum SessionEnd {
    /// Reconnect to any node.
    Reconnect(CloseReason),
    /// End the client.
    Stop(ClientError),
}

/// One connection being served.
struct Session {
    connection: Connection,
    pushes: Pushes,
    probe: Option<BoxFuture<'static, Option<Duration>>>,
    /// The pending request for the watched users' presence.
    online: Option<BoxFuture<'static, Presence>>,
    retryable_errors: u32,
}

impl Driver {
    pub(crate) fn new(
        (options, wss): (ClientOptions, Option<crate::Wss>),
        commands: mpsc::Receiver<Command>,
        link: watch::Sender<Link>,
        feed: Feed,
        watched: PresenceTracker,
    ) -> Self {
        Self {
            mark: options.mark.clone(),
            traffic: Traffic::new(),
            probe_timeout: ProbeTimeout::new(options.probe_timeout),
            options,
            wss,
            commands,
            link,
            feed,
            watched,
            calls: PendingCalls::default(),
            applied: 0,
            next_endpoint: 0,
            failures: 0,
            unauthorized: 0,
            ack: AckState::default(),
        }
    }

    pub(crate) async fn run(mut self) {
        let error = loop {
            let (connection, pushes) = match self.connect().await {
                Ok(opened) => opened,
                Err(error) => break error,
            };
            let end = self.serve(connection, pushes).await;
            match end {
                SessionEnd::Reconnect(reason) => {
                    tracing::debug!(%reason, "connection ended");
                    self.calls.disconnected();
                    self.link.send_replace(Link::Connecting(Some(ClientError::Closed(reason))));
                }
                SessionEnd::Stop(error) => break error,
            }
        };
        let reason = match &error {
            ClientError::Closed(reason) | ClientError::Lost(reason) => reason.clone(),
            other => CloseReason { reconnect: false, ..CloseReason::lost(other.to_string()) },
        };
        self.calls.fail_all(&error, &reason);
        // Publish the error before the command queue is dropped, so that callers see the reason.
        self.link.send_replace(Link::Down(error));
    }

    /// Tries one node after the other; fails when no attempt can succeed.
    async fn connect(&mut self) -> Result<(Connection, Pushes), ClientError> {
        loop {
            let error = match Box::pin(self.attempt()).await {
                Ok(opened) => return Ok(opened),
                Err(error) => error,
            };
            tracing::debug!(%error, "cannot connect");
            self.check_retryable(&error)?;
            let wait = self.retry_delay(&error);
            self.link.send_replace(Link::Connecting(Some(error)));
            self.pause(wait).await?;
        }
    }

    async fn attempt(&mut self) -> Result<(Connection, Pushes), ClientError> {
        let index = self.next_endpoint % self.options.endpoints.len();
        self.next_endpoint = index + 1;
        let token = token(self.options.tokens.clone()).await?;
        let mut options = self.options.connection(self.options.endpoints[index].clone(), token);
        let resume_after = self.feed.resume_after().or(self.options.after);
        options.after = resume_after;
        options.applied = (self.applied > 0).then_some(self.applied);
        options.mark.clone_from(&self.mark);
        if self.failures.saturating_add(1) < self.nodes() {
            options.connect_timeout = options.connect_timeout.min(FIRST_CONNECT_TIMEOUT);
        }
        let opening = Connection::open_untimed(&options, self.wss.as_ref(), self.traffic.clone());
        let opened =
            self.probe_timeout.connect(&self.traffic, options.connect_timeout, opening).await;
        let (connection, pushes) =
            opened.ok_or_else(|| connect_error(&options, &"timed out"))??;
        let connected = connection.connected();
        if connected.restored {
            self.applied = 0;
            self.calls.forget_sequences();
        }
        self.applied = self.applied.max(connected.applied);
        self.mark.clone_from(&connected.mark);
        self.unauthorized = 0;
        if self.options.window != Some(0) {
            self.feed.connected(resume_after, connected);
        }
        // A consumer that starts below the cursor is also limited by the window, so it acknowledges again.
        let start_seq = self.feed.resume_after().unwrap_or(connected.cursor);
        self.ack.acknowledged = connected.cursor.min(start_seq);
        self.link.send_replace(Link::Up(Arc::new(connected.clone())));
        Ok((connection, pushes))
    }

    /// Fails if a connect error or close is permanent.
    fn check_retryable(&mut self, error: &ClientError) -> Result<(), ClientError> {
        let unauthorized = error.code() == Some(ErrorCode::Unauthorized)
            || matches!(error, ClientError::Closed(reason) if reason.code == Some(CloseCode::Unauthorized));
        let can_retry = if unauthorized {
            self.unauthorized += 1;
            matches!(self.options.tokens, TokenSource::Fetch(_))
                && self.unauthorized < UNAUTHORIZED_LIMIT
        } else {
            error.retry()
        };
        if can_retry { Ok(()) } else { Err(error.clone()) }
    }

    fn nodes(&self) -> u32 {
        u32::try_from(self.options.endpoints.len()).unwrap_or(u32::MAX)
    }

    /// The delay before the next attempt, which is short while untried nodes remain.
    fn retry_delay(&mut self, error: &ClientError) -> Duration {
        let nodes = self.nodes();
        let wait = self.options.backoff().delay(self.failures / nodes);
        self.failures = self.failures.saturating_add(1);
        match error.retry_after() {
            Some(delay) if nodes == 1 || self.failures.is_multiple_of(nodes) => wait.max(delay),
            _ => wait,
        }
    }

    /// Sleeps, unless the client is closed or dropped.
    async fn pause(&mut self, wait: Duration) -> Result<(), ClientError> {
        let until = Instant::now() + wait;
        loop {
            let has_capacity = self.calls.len() < limits::MAX_IN_FLIGHT;
            tokio::select! {
                () = tokio::time::sleep_until(until) => return Ok(()),
                command = self.commands.recv(), if has_capacity => self.take(command)?,
                () = self.feed.deliver(), if self.feed.has_backlog() => {}
            }
        }
    }

    /// Accepts a command; fails if the client must stop.
    fn take(&mut self, command: Option<Command>) -> Result<(), ClientError> {
        match command {
            Some(Command::Call { operation, reply, rejection }) => {
                self.calls.add(*operation, reply, rejection);
                Ok(())
            }
            Some(Command::Close) | None => Err(ClientError::Closed(CloseReason::local())),
        }
    }

    /// Serves the calls over one connection until its end.
    async fn serve(&mut self, connection: Connection, pushes: Pushes) -> SessionEnd {
        let users = self.watched.requests();
        let online =
            (!users.is_empty()).then(|| resubscribe_presence(connection.clone(), users).boxed());
        let mut session = Session { connection, pushes, probe: None, online, retryable_errors: 0 };
        // Any acknowledgement in flight was lost.
        self.ack.pending = None;
        self.consumed();
        let end = loop {
            if session.probe.is_none() && !self.calls.any_sent() {
                self.probe_timeout.relax(self.traffic.last_received());
            }
            self.calls.send_due(&session.connection);
            self.start_ack(&session.connection);
            if let Some(end) = self.step(&mut session).await {
                break end;
            }
        };
        match end {
            SessionEnd::Stop(_) => session.connection.close_and_wait().await,
            SessionEnd::Reconnect(_) => session.connection.close(),
        }
        end
    }

    /// Waits for the next event and deals with it.
    async fn step(&mut self, session: &mut Session) -> Option<SessionEnd> {
        let has_capacity = self.calls.len() < limits::MAX_IN_FLIGHT;
        let wake = self.next_wake(session);
        let progress = self.feed.progress().clone();
        let auto_ack = self.options.auto_ack.is_some();
        tokio::select! {
            push = session.pushes.next() => match push {
                Some(push) => self.pushed(push),
                None => Some(self.on_closed(session.connection.closed().await)),
            },
            attempt = self.calls.next_completed() => {
                if let Some(online) = attempt.online() {
                    self.watched.answered(&online); } let settled = self.calls.settle(attempt, self.options.backoff());
                self.settled(session, settled)
            }
            command = self.commands.recv(), if has_capacity => {
                let stop = self.take(command).err()?;
                self.send_final_ack(&session.connection).await;
                Some(SessionEnd::Stop(stop))
            }
            () = self.feed.deliver(), if self.feed.has_backlog() => None,
            () = progress.moved(), if auto_ack => {
                self.consumed();
                None
            }
            result = optional(&mut self.ack.pending) => {
                self.ack.pending = None;
                self.acknowledged(result);
                None
            }
            online = optional(&mut session.online) => {
                session.online = None;
                self.watched.on_resubscribed(online);
                None
            }
            took = optional(&mut session.probe) => {
                session.probe = None;
                self.probe_timeout.probed(took);
                let silent = || SessionEnd::Reconnect(CloseReason::lost("the node stopped responding"));
                took.is_none().then(silent)
            }
            () = tokio::time::sleep_until(wake) => {
                self.start_probe(session);
                None
            }
        }
    }

    /// The next timer deadline.
    fn next_wake(&self, session: &Session) -> Instant {
        let probe_delay = self.probe_after().saturating_sub(session.connection.silent_for());
        // While a probe is under way, its own time-out counts.
        let probe_delay =
            if session.probe.is_some() { self.options.probe_timeout } else { probe_delay };
        let mut wake = Instant::now() + probe_delay;
        if self.ack.pending.is_none() {
            wake = self.ack.deadline.map_or(wake, |due| wake.min(due));
        }
        self.calls.next_due().map_or(wake, |due| wake.min(due))
    }

    fn probe_after(&self) -> Duration {
        if self.calls.any_sent() { self.options.probe_after } else { self.options.idle_probe_after }
    }

    fn start_probe(&self, session: &mut Session) {
        if session.probe.is_none() && session.connection.silent_for() >= self.probe_after() {
            session.probe =
                Some(probe(session.connection.clone(), self.probe_timeout.get()).boxed());
        }
    }

    fn pushed(&mut self, push: Push) -> Option<SessionEnd> {
        match push {
            Push::Items(push) => return self.items_pushed(push),
            Push::Presence(push) => self.watched.changed(push, self.calls.has_presence_request()),
            Push::Typing(push) => self.watched.pushed(Notice::Typing(push)),
            Push::Signal(push) => self.watched.pushed(Notice::Signal(push)),
            Push::Piece(push) => self.watched.pushed(Notice::Piece(push)),
            Push::Profile(push) => self.watched.pushed(Notice::Profile(push)),
            _ => {}
        }
        None
    }

    fn items_pushed(&mut self, push: ItemsPush) -> Option<SessionEnd> {
        for item in push.items {
            if self.feed.offer(item, push.mark.as_ref()) == OfferResult::Gap {
                return Some(SessionEnd::Reconnect(CloseReason::lost("the node skipped an item")));
            }
        }
        self.mark = push.mark;
        self.applied = self.applied.max(push.applied);
        self.failures = 0;
        None
    }

    fn settled(&mut self, session: &mut Session, settled: AttemptOutcome) -> Option<SessionEnd> {
        match settled {
            AttemptOutcome::Answered(applied) => {
                self.applied = self.applied.max(applied);
                self.failures = 0;
                session.retryable_errors = 0;
                None
            }
            AttemptOutcome::Deferred => {
                session.retryable_errors += 1;
                let should_fail_over = session.retryable_errors >= MAX_RETRYABLE_ERRORS
                    && self.options.endpoints.len() > 1;
                let reason = || CloseReason::lost("the node is not available");
                (should_fail_over && session.connection.close_reason().is_none())
                    .then(|| SessionEnd::Reconnect(reason()))
            }
        }
    }

    /// Handles a close by the node or the network.
    fn on_closed(&mut self, reason: CloseReason) -> SessionEnd {
        let error = ClientError::Closed(reason.clone());
        match self.check_retryable(&error) {
            Ok(()) => SessionEnd::Reconnect(reason),
            Err(error) => SessionEnd::Stop(error),
        }
    }

    /// Schedules an acknowledgement after the consumer has advanced.
    fn consumed(&mut self) {
        let Some(auto_ack) = self.options.auto_ack else { return };
        let half_window = u64::from(limits::window_size(self.options.window) / 2).max(1);
        let unacknowledged = self.feed.consumed().saturating_sub(self.ack.acknowledged);
        let now = Instant::now();
        if unacknowledged >= auto_ack.items.min(half_window) {
            self.ack.deadline = Some(now);
        } else if unacknowledged > 0 {
            self.ack.deadline.get_or_insert(now + auto_ack.delay);
        }
    }

    /// Sends the acknowledgement that is due, one at a time.
    fn start_ack(&mut self, connection: &Connection) {
        if self.ack.pending.is_some() || self.ack.deadline.is_none_or(|due| due > Instant::now()) {
            return;
        }
        let seq = self.feed.consumed();
        if seq <= self.ack.acknowledged {
            self.ack.deadline = None;
            return;
        }
        if let Ok(Some(ack)) = connection.try_submit(&Request::Ack(build!(Ack { seq }))) {
            self.ack.deadline = None;
            self.ack.pending_seq = seq;
            self.ack.pending = Some(ack.wait().boxed());
        } else {
            self.defer_ack();
        }
    }

    fn acknowledged(&mut self, result: Result<Response, ClientError>) {
        match result {
            Ok(Response::Acked(acked)) => {
                self.applied = self.applied.max(acked.applied);
                self.ack.acknowledged = self.ack.acknowledged.max(self.ack.pending_seq);
                self.failures = 0;
                self.consumed();
            }
            _ => self.defer_ack(),
        }
    }

    fn defer_ack(&mut self) {
        let delay = self.options.auto_ack.unwrap_or_default().delay;
        self.ack.deadline = Some(Instant::now() + delay.max(self.options.min_backoff));
    }

    /// Acknowledges what was consumed before the client ends.
    async fn send_final_ack(&mut self, connection: &Connection) {
        if self.options.auto_ack.is_none() {
            return;
        }
        let seq = self.feed.consumed();
        if seq > self.ack.acknowledged
            && let Ok(pending) = connection.submit(&Request::Ack(build!(Ack { seq }))).await
        {
            // If it fails, the device sees these items again: no harm.
            let _ = tokio::time::timeout(FINAL_ACK_TIMEOUT, pending.wait()).await;
        }
    }
}

/// Resubscribes to presence on a new connection, retrying until the node responds.
async fn resubscribe_presence(
    connection: Connection,
    requests: Vec<Vec<CompactString>>,
) -> Presence {
    let mut online = Presence::new();
    for users in requests {
        while connection.close_reason().is_none() {
            match connection.presence(users.clone()).await {
                Ok(answer) => {
                    online.extend(answer);
                    break;
                }
                Err(error) if error.retry() => tokio::time::sleep(PRESENCE_RETRY_DELAY).await,
                Err(_) => break,
            }
        }
    }
    online
}

async fn token(tokens: TokenSource) -> Result<Token, ClientError> {
    match tokens {
        TokenSource::Fixed(token) => Ok(token),
        TokenSource::Fetch(fetch) => fetch()
            .await
            .map_err(|reason| ClientError::Connect { endpoint: "the token source".into(), reason }),
    }
}

/// Awaits an optional future; stays pending if it is `None`.
async fn optional<T>(future: &mut Option<BoxFuture<'static, T>>) -> T {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}
