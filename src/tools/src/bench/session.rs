//! User connections, spread over the nodes, with automatic reconnects.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use roost_client::protocol::{CompactString, Request, Response};
use roost_client::{
    ClientError, ConnectOptions, Connection, Endpoint, PendingReply, Pushes, QuicSocket, Transport,
    Trust,
};
use roost_storage::model::UserId;
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::back_end::Backend;
use super::workload::user_name;
use crate::target::Minter;

pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Reconnect delay.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The nodes to which sessions connect.
pub(crate) struct Nodes {
    /// Where clients connect.
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) trust: Trust,
    pub(crate) transport: Transport,
    pub(crate) minter: Minter,
    /// The socket shared by all QUIC connections.
    pub(crate) socket: Option<QuicSocket>,
    /// If set, handles sends and pulls instead of the users' connections.
    pub(crate) backend: Option<Backend>,
}

/// A session's user, device, node and options.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SessionSpec {
    /// The user's number.
    pub(crate) user: usize,
    /// The device ID. Each phase uses a different device.
    pub(crate) device: &'static str,
    /// The node's index, modulo the number of nodes.
    pub(crate) node: usize,
    /// The push window: the maximum number of unacknowledged items.
    pub(crate) window: u32,
}

/// One user's connection.
pub(crate) struct Session {
    nodes: Arc<Nodes>,
    user: CompactString,
    options: ConnectOptions,
    connection: RwLock<Connection>,
    /// The current endpoint's index. Locked while reconnecting.
    node: Mutex<usize>,
}

impl Nodes {
    /// Resolves a cluster; the socket is opened once for all connections.
    ///
    /// # Errors
    /// The socket cannot be opened, or the authority's certificate cannot be used.
    pub(crate) async fn new(
        endpoints: Vec<Endpoint>,
        trust: Trust,
        transport: Transport,
        minter: Minter,
        backend: Option<Backend>,
    ) -> anyhow::Result<Self> {
        let mut nodes = Self { endpoints, trust, transport, minter, socket: None, backend };
        if transport == Transport::Quic {
            let first = SessionSpec { user: 0, device: "bench", node: 0, window: 0 };
            nodes.socket = Some(QuicSocket::open(&nodes.options(first)?).await?);
        }
        Ok(nodes)
    }

    /// The connection options for a session.
    ///
    /// # Errors
    /// The token cannot be minted.
    pub(crate) fn options(&self, spec: SessionSpec) -> anyhow::Result<ConnectOptions> {
        let token = self.minter.token(UserId::new(user_name(spec.user))?)?;
        let endpoint = self.endpoints[spec.node % self.endpoints.len()].clone();
        let mut options = ConnectOptions::new(endpoint, self.trust.clone(), token, spec.device);
        options.transport = self.transport;
        options.window = Some(spec.window);
        options.call_timeout = CALL_TIMEOUT;
        options.socket = self.socket.clone();
        Ok(options)
    }
}

/// Opens a connection as [`Nodes::options`] describe it.
pub(super) async fn open_connection(
    options: &ConnectOptions,
) -> Result<(Connection, Pushes), ClientError> {
    match crate::connect::wss(options.transport, &options.trust) {
        Some(wss) => Connection::open_with(options, &wss).await,
        None => Connection::open(options).await,
    }
}

impl Session {
    /// Connects.
    ///
    /// # Errors
    /// The node refuses, or does not answer.
    pub(crate) async fn open(
        nodes: &Arc<Nodes>,
        spec: SessionSpec,
    ) -> anyhow::Result<(Self, Pushes)> {
        let options = nodes.options(spec)?;
        let (connection, pushes) = open_connection(&options).await?;
        let session = Self {
            nodes: nodes.clone(),
            user: user_name(spec.user),
            options,
            connection: RwLock::new(connection),
            node: Mutex::new(spec.node),
        };
        Ok((session, pushes))
    }

    /// The current connection.
    pub(crate) fn connection(&self) -> Connection {
        self.connection.read().clone()
    }

    /// Sends one request, over the connection or as the user's backend.
    ///
    /// # Errors
    /// The connection's error.
    pub(crate) async fn ask(&self, operation: &Request) -> Result<Response, ClientError> {
        if let Some(backend) = &self.nodes.backend
            && let Some(answer) = backend.ask(&self.options.endpoint, &self.user, operation).await
        {
            return answer;
        }
        self.connection().submit(operation).await?.wait().await
    }

    /// Submits a request without waiting; `None` if the caller must use [`Self::ask`] instead.
    ///
    /// # Errors
    /// The connection's error.
    pub(crate) fn try_submit(
        &self,
        operation: &Request,
    ) -> Result<Option<PendingReply>, ClientError> {
        match self.nodes.backend {
            Some(_) => Ok(None),
            None => self.connection().try_submit(operation),
        }
    }

    /// Retries an idempotent request until it succeeds or times out.
    ///
    /// # Errors
    /// A permanent error, or the last one before the timeout.
    pub(crate) async fn retry(
        &self,
        operation: &Request,
        max_wait: Duration,
    ) -> Result<Response, ClientError> {
        let deadline = tokio::time::Instant::now() + max_wait;
        loop {
            match self.ask(operation).await {
                Err(error) if error.retry() && tokio::time::Instant::now() < deadline => {
                    self.recover(&error).await;
                }
                answer => return answer,
            }
        }
    }

    /// Backs off after a failure. If the connection has closed, reconnects to the next node.
    pub(crate) async fn recover(&self, error: &ClientError) {
        sleep(error.retry_after().unwrap_or(Duration::from_millis(5)).min(RETRY_DELAY)).await;
        if self.connection().close_reason().is_none() {
            return;
        }
        let mut node = self.node.lock().await;
        // Another task may have reconnected meanwhile.
        if self.connection().close_reason().is_none() {
            return;
        }
        *node += 1;
        let mut options = self.options.clone();
        options.endpoint = self.nodes.endpoints[*node % self.nodes.endpoints.len()].clone();
        match open_connection(&options).await {
            Ok((connection, _pushes)) => *self.connection.write() = connection,
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}
