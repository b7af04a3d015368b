//! Implements the cluster's peer transport (`Link`) on the simulated network.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_cluster::{Link, LinkConnection, NodeId, PeerServer, TransportError};
use roost_storage::codec;
use tokio::sync::mpsc;

use crate::net::{Envelope, Net, Payload};
use crate::random::Random;

/// One node's network endpoint.
pub(crate) struct SimLink {
    net: Net,
    node_id: NodeId,
    /// Inbound peer messages, taken by the serving task.
    inbox: Mutex<Option<mpsc::UnboundedReceiver<Envelope>>>,
}

impl SimLink {
    /// Creates an endpoint that receives peer messages from `inbox`.
    pub(crate) fn new(net: Net, node_id: NodeId, inbox: mpsc::UnboundedReceiver<Envelope>) -> Self {
        Self { net, node_id, inbox: Mutex::new(Some(inbox)) }
    }
}

struct SimConnection {
    net: Net,
    node_id: NodeId,
    target: NodeId,
    conn: u64,
    closed: Arc<AtomicBool>,
}

#[async_trait]
impl Link for SimLink {
    async fn connect(
        &self,
        target: NodeId,
        _address: &str,
    ) -> Result<Arc<dyn LinkConnection>, String> {
        let (net, node_id, conn) = (self.net.clone(), self.node_id, self.net.number());
        let answer = net.call(node_id, target, conn, |call| Payload::Connect { call, conn });
        match answer.await {
            Ok(Some(_)) => {}
            _ => return Err("refused".to_owned()),
        }
        let closed = Arc::new(AtomicBool::new(false));
        net.watch(conn, node_id, closed.clone());
        Ok(Arc::new(SimConnection { net, node_id, target, conn, closed }))
    }

    async fn serve(&self, server: PeerServer) {
        let inbox = self.inbox.lock().take();
        let Some(mut inbox) = inbox else { return };
        // Connections, and whether each has completed its handshake.
        let connections: Arc<Mutex<BTreeMap<u64, bool>>> = Arc::default();
        while let Some(Envelope { from, payload, .. }) = inbox.recv().await {
            match payload {
                Payload::Connect { call, conn } => {
                    connections.lock().insert(conn, false);
                    let bytes = Some(Bytes::new());
                    self.net.send(self.node_id, from, Payload::Reply { call, bytes });
                }
                Payload::Close { conn } => {
                    connections.lock().remove(&conn);
                }
                Payload::Request { call, conn, bytes } => {
                    let (net, node_id, server) = (self.net.clone(), self.node_id, server.clone());
                    let connections = connections.clone();
                    tokio::spawn(async move {
                        let late = net.late.take(from, &bytes);
                        let mut answer = answer(&server, &connections, from, conn, &bytes).await;
                        // Break the connection after a quarter of snapshot chunk and install requests.
                        if is_snapshot_call(&bytes)
                            && net.is_unreliable()
                            && Random::new(call).percent(25)
                        {
                            answer = None;
                        }
                        if let Some(late) = late {
                            tokio::time::sleep(late.delay).await;
                            answer = answer.filter(|_| !late.is_lost);
                        }
                        net.send(node_id, from, Payload::Reply { call, bytes: answer });
                    });
                }
                _ => {}
            }
        }
    }

    async fn close(&self) {
        self.net.leave(self.node_id);
    }
}

async fn answer(
    server: &PeerServer,
    connections: &Mutex<BTreeMap<u64, bool>>,
    from: NodeId,
    conn: u64,
    request: &Bytes,
) -> Option<Bytes> {
    let has_handshake = *connections.lock().get(&conn)?;
    if has_handshake {
        return server.answer(from, request).await.ok().map(Bytes::from);
    }
    let (answer, is_accepted) = server.greet(from, request).await.ok()?;
    match is_accepted {
        true => connections.lock().insert(conn, true),
        false => connections.lock().remove(&conn),
    };
    Some(answer.into())
}

fn is_snapshot_call(call: &Bytes) -> bool {
    const RAFT: u32 = 1;
    let Ok((RAFT, _shard, message)) = codec::decode::<(u32, u16, Bytes)>("a call", call, 1 << 24)
    else {
        return false;
    };
    // After the version, the variants for a part and for an installation.
    matches!(message[..], [_, 4 | 5, ..])
}

#[async_trait]
impl LinkConnection for SimConnection {
    async fn exchange(&self, request: Vec<Bytes>) -> Result<Bytes, TransportError> {
        let lost = || TransportError::Lost("connection lost".to_owned());
        if self.is_closed() {
            return Err(lost());
        }
        let (conn, bytes) = (self.conn, Bytes::from(request.concat()));
        let answer = self.net.call(self.node_id, self.target, conn, |call| Payload::Request {
            call,
            conn,
            bytes,
        });
        match answer.await {
            Ok(Some(bytes)) => Ok(bytes),
            _ => {
                self.closed.store(true, Ordering::Relaxed);
                Err(lost())
            }
        }
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    fn close(&self) {
        if !self.closed.swap(true, Ordering::Relaxed) {
            self.net.reset(self.conn);
            self.net.send(self.node_id, self.target, Payload::Close { conn: self.conn });
        }
    }
}
