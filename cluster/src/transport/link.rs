//! The network abstraction, implemented by TCP and by the simulation.
//!
//! A link connects to peers and passes their requests to a [`PeerServer`]. The link authenticates the peer, and the
//! handshake identifies its data directory.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use roost_raft::{NodeId, TransportError};
use roost_storage::codec;
use roost_storage::store::Thresholds;

use super::tls::{PeerTls, TlsError};
use crate::wire::{self, Answer, Call, Greeting, Hello};

/// A node's access to the peer network.
#[async_trait]
pub trait Link: Send + Sync + 'static {
    /// Connects to a peer and authenticates its node ID.
    ///
    /// # Errors
    /// A description of the failure.
    async fn connect(
        &self,
        target: NodeId,
        address: &str,
    ) -> Result<Arc<dyn LinkConnection>, String>;

    /// Accepts connections until the link is closed.
    async fn serve(&self, server: PeerServer);

    /// Closes all connections and stops accepting.
    async fn close(&self);

    /// Replaces the certificates, if the link uses any. With `reconnects`, closes existing connections.
    ///
    /// # Errors
    /// [`TlsError::Setup`].
    fn renew(&self, _tls: &PeerTls, _reconnects: bool) -> Result<(), TlsError> {
        Ok(())
    }
}

/// The client side of a peer connection.
#[async_trait]
pub trait LinkConnection: Send + Sync + 'static {
    /// Sends a request, given as a list of buffers, and returns its response. Requests on one connection may be
    /// reordered.
    async fn exchange(&self, request: Vec<Bytes>) -> Result<Bytes, TransportError>;

    /// Whether the connection is closed.
    fn is_closed(&self) -> bool;

    /// Closes the connection.
    fn close(&self);
}

/// The handler behind a [`PeerServer`].
#[async_trait]
pub(crate) trait PeerHandler: Send + Sync + 'static {
    /// The thresholds of this node's store.
    fn thresholds(&self) -> Thresholds;

    /// Accepts a peer's handshake, or returns the rejection to send.
    fn accept_hello(&self, hello: &Hello) -> Result<Hello, Answer>;

    /// Accepts or rejects a handshake that includes the peer's runs.
    fn accept_greeting(&self, greeting: &Greeting) -> Result<Greeting, Answer>;

    /// Handles a request from a peer that has completed the handshake.
    async fn call(&self, from: NodeId, call: Call) -> Answer;
}

/// Handles peer requests. Clones share the node.
#[derive(Clone)]
pub struct PeerServer(Arc<dyn PeerHandler>);

impl PeerServer {
    pub(crate) fn new(node: impl PeerHandler) -> Self {
        Self(Arc::new(node))
    }

    /// Handles the first request from the authenticated peer `from`. Returns the response, and whether the peer is
    /// accepted.
    ///
    /// # Errors
    /// The request is invalid, and gets no response.
    pub async fn greet(&self, from: NodeId, request: &Bytes) -> Result<(Vec<u8>, bool), String> {
        let (theirs, call) = match decode(request)? {
            Call::WithThresholds { thresholds, greeting } => (thresholds, decode(&greeting)?),
            call => (Thresholds::SHIPPED, call),
        };
        let answer = match call {
            Call::Hello(hello) | Call::Greeting(Greeting { hello, .. })
                if hello.node_id != from =>
            {
                return Err(format!("node {from} identified itself as node {}", hello.node_id));
            }
            Call::Hello(_) | Call::Greeting(_) if theirs != self.0.thresholds() => {
                let why =
                    "the stores have different thresholds, and would apply the log differently";
                Err(Answer::Refused(why.to_owned()))
            }
            Call::Hello(hello) => self.0.accept_hello(&hello).map(Answer::Hello),
            Call::Greeting(greeting) => self.0.accept_greeting(&greeting).map(Answer::Greeting),
            Call::Members => Err(self.0.call(from, Call::Members).await),
            _ => return Err("no handshake".to_owned()),
        };
        let welcome = answer.is_ok();
        Ok((codec::encode(&answer.unwrap_or_else(|last| last)), welcome))
    }

    /// Handles a request from a peer that has completed the handshake.
    ///
    /// # Errors
    /// What is wrong with the request; it gets no answer.
    pub async fn answer(&self, from: NodeId, request: &Bytes) -> Result<Vec<u8>, String> {
        let answer = self.0.call(from, decode(request)?).await;
        Ok(codec::encode(&answer))
    }
}

fn decode(request: &Bytes) -> Result<Call, String> {
    wire::decode_call(request).map_err(|error| error.to_string())
}
