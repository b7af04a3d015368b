//! A sequential client that fails over between nodes, and records every call in the history.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use roost_checker::{Answer, Op};
use roost_client::protocol::{
    Ack, History, Item, Pull, Request, RequestKind, Response, SendMessage, Target, build,
};
use roost_client::{ClientError, Connection, Pushes, Requests as _, Transport};
use tokio::time::{Instant, sleep};

use super::{Shared, User, any_transport};
use crate::tried;

/// Maximum items per page.
const PAGE: u32 = 100;
/// How long a request is retried, and the pause between two attempts.
const RETRY_FOR: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A client's state.
pub(crate) struct Session {
    pub(crate) shared: Arc<Shared>,
    pub(crate) user: User,
    pub(crate) process: u64,
    pub(crate) rng: StdRng,
    /// The newest applied index that it has seen, which it passes to the next node.
    pub(crate) applied: u64,
    pub(crate) connection: Option<Connection>,
    pub(crate) node: u64,
    device: String,
}

/// How a send ended.
pub(crate) enum SendOutcome {
    /// It is stored.
    Stored,
    /// The send definitely failed.
    Failed,
    /// The outcome is unknown.
    Unknown,
}

impl Session {
    pub(crate) fn new(
        shared: Arc<Shared>,
        user: User,
        process: u64,
        device: &str,
        rng: StdRng,
    ) -> Self {
        let device = device.to_owned();
        Self { shared, user, process, rng, applied: 0, connection: None, node: 0, device }
    }

    fn observe_applied(&mut self, applied: u64) {
        self.applied = self.applied.max(applied);
    }

    /// Connects to a node. Returns the connection's call ID, the cursor and the push stream.
    pub(crate) async fn connect(
        &mut self,
        node: u64,
        transport: Option<Transport>,
        after: Option<u64>,
        window: u32,
    ) -> Option<(u64, u64, Pushes)> {
        let transport = transport.unwrap_or_else(|| any_transport(&mut self.rng));
        let cluster = &self.shared.cluster;
        let mut options = cluster.options(node, transport, &self.user.token, &self.device).ok()?;
        options.window = Some(window);
        options.after = after;
        options.applied = Some(self.applied);
        let op = Op::Connect {
            user: self.user.name.clone(),
            device: self.device.clone(),
            after,
            window: Some(window),
        };
        let ticket = self.shared.recorder.invoke(self.process, node, op);
        self.node = node;
        match Connection::open(&options).await {
            Ok((connection, pushes)) => {
                let connected = connection.connected().clone();
                let answer = Answer::of(&Response::Connected(Box::new(connected.clone())));
                self.shared.recorder.ok(ticket, answer);
                self.shared.tried.record_outcome(RequestKind::Connect.as_str(), true);
                self.observe_applied(connected.applied);
                self.connection = Some(connection);
                Some((ticket.call, connected.cursor, pushes))
            }
            Err(error) => {
                self.shared.recorder.error(ticket, &error);
                None
            }
        }
    }

    /// Connects to any node without pushes, if necessary. Returns whether the session is connected.
    pub(crate) async fn connect_anywhere(&mut self) -> bool {
        if self.connection.is_some() {
            return true;
        }
        let node = self.shared.cluster.any_node(&mut self.rng);
        self.connect(node, None, None, 0).await.is_some()
    }

    /// Makes a call on the current connection and records it.
    pub(crate) async fn call(&mut self, request: Request) -> Result<Response, ClientError> {
        let Some(connection) = self.connection.clone() else {
            return Err(ClientError::Invalid("no connection".into()));
        };
        let user = self.user.name.clone();
        let op = match &request {
            Request::Join(join) => {
                let (conversation, members) = (join.conversation.to_string(), vec![user.clone()]);
                Op::AddMembers { user, conversation, members }
            }
            other => Op::of(&user, &self.device, other),
        };
        let names = tried::names(&request);
        let ticket = self.shared.recorder.invoke(self.process, self.node, op);
        let result = Box::pin(connection.execute(request)).await;
        // These two errors mean that the request was never sent.
        if !matches!(result, Err(ClientError::Closed(_) | ClientError::Invalid(_))) {
            for name in names {
                self.shared.tried.record_outcome(name, result.is_ok());
            }
        }
        match &result {
            Ok(ok) => {
                let answer = Answer::of(ok);
                if let Answer::Hits { hits, .. } = &answer {
                    self.shared.tried.record_outcome(tried::FIND, !hits.is_empty());
                }
                self.shared.recorder.ok(ticket, answer);
                self.observe_applied(ok.applied());
            }
            Err(error) => {
                self.shared.recorder.error(ticket, error);
                let refused = matches!(error, ClientError::Refused(body) if !body.retry);
                // Another node may do better, and one that is merely slow should not be waited for.
                if !refused {
                    self.connection = None;
                }
            }
        }
        result
    }

    /// Retries a request at any node until it succeeds or is refused, even after the workload stops.
    pub(crate) async fn call_with_retries(&mut self, request: Request) -> Option<Response> {
        let deadline = Instant::now() + RETRY_FOR;
        while Instant::now() < deadline {
            if self.connect_anywhere().await {
                match self.call(request.clone()).await {
                    Err(_) if self.connection.is_none() => {}
                    result => return result.ok(),
                }
            }
            sleep(RETRY_PAUSE).await;
        }
        None
    }

    /// Sends a message.
    pub(crate) async fn send(
        &mut self,
        target: Target,
        client_id: &str,
        body: &str,
    ) -> SendOutcome {
        let request =
            build!(SendMessage { target, client_id: client_id.into(), body: body.into() });
        match self.call(Request::Send(request)).await {
            Ok(_) => SendOutcome::Stored,
            Err(error) if error.outcome_unknown() => SendOutcome::Unknown,
            Err(_) => SendOutcome::Failed,
        }
    }

    /// Reads a page of the queue.
    pub(crate) async fn pull(&mut self, after: u64, linearizable: bool) -> Option<Vec<Item>> {
        let applied = (!linearizable && self.rng.random_bool(0.8)).then_some(self.applied);
        let request = build!(Pull { after, limit: Some(PAGE), linearizable, applied });
        match self.call(Request::Pull(request)).await {
            Ok(Response::QueuePage(page)) => Some(page.items),
            _ => None,
        }
    }

    /// Reads a conversation.
    pub(crate) async fn history(&mut self, conversation: &str, after: u64) {
        let request = build!(History {
            conversation: conversation.into(),
            after: Some(after),
            limit: Some(PAGE),
            applied: Some(self.applied)
        });
        // The result is recorded in the history.
        let _ = self.call(Request::History(request)).await;
    }

    /// Acknowledges the queue.
    pub(crate) async fn ack(&mut self, seq: u64) {
        // The result is recorded in the history.
        let _ = self.call(Request::Ack(build!(Ack { seq }))).await;
    }
}
