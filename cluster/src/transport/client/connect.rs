//! Opens connections to peers, and verifies their identity in the handshake.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::{MemberNode, NodeId, host};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::{Lane, OpenConnection, Transport};
use crate::transport::greeting::{check_runs, check_store, greet};
use crate::wire::{Answer, Hello};

/// How long a connection attempt may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

impl Transport {
    /// Connects to a node that may be no member yet, and learns who it is.
    pub(crate) async fn identify(
        &self,
        target: NodeId,
        address: &str,
        deadline: Instant,
    ) -> Result<Hello, String> {
        let peer = self.peer(target);
        let _connect_guard = peer.short.connecting.lock().await;
        let deadline = deadline.min(Instant::now() + self.scale(CONNECT_TIMEOUT));
        let live = timeout_at(deadline, self.connect(target, None, address, false))
            .await
            .map_err(|_| "it does not respond".to_owned())??;
        *peer.short.live.lock() = Some(live.clone());
        Ok(live.hello.clone())
    }

    /// The connection for a call. With `node`, verifies the peer's data directory, since an existing connection may have
    /// been opened without that check.
    pub(super) async fn connection(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        lane: Lane,
    ) -> Result<Arc<OpenConnection>, String> {
        let live = self.any_connection(target, node, lane).await?;
        check_store(node, &live.hello).inspect_err(|reason| self.log_refusal(target, reason))?;
        Ok(live)
    }

    async fn any_connection(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        lane: Lane,
    ) -> Result<Arc<OpenConnection>, String> {
        let peer = self.peer(target);
        let slot = peer.slot(lane);
        if let Some(live) = slot.live() {
            return Ok(live);
        }
        let connect_guard = slot.connecting.clone().lock_owned().await;
        if let Some(live) = slot.live() {
            return Ok(live);
        }
        // Connecting takes three round trips and a heartbeat waits for one, so the attempt outlasts its caller.
        let (transport, node) = (self.clone(), node.cloned());
        let (done, created) = oneshot::channel();
        host::spawn(async move {
            let created = transport.open_connection(target, node.as_ref(), lane).await;
            drop(connect_guard);
            let _ = done.send(created);
        });
        created.await.unwrap_or_else(|_| Err("this node is shutting down".to_owned()))
    }

    /// Makes one of a peer's connections.
    async fn open_connection(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        lane: Lane,
    ) -> Result<Arc<OpenConnection>, String> {
        let peer = self.peer(target);
        let slot = peer.slot(lane);
        let attempt = peer.failed_connects.load(Ordering::Relaxed);
        let address = self.address(target, node).ok_or("its address is not known")?;
        let connecting = self.connect(target, node, &address, true);
        let live = timeout_at(Instant::now() + self.scale(CONNECT_TIMEOUT), connecting)
            .await
            .unwrap_or_else(|_| Err(format!("{address} does not respond")))
            .inspect_err(|_| {
                // Advance once for all of the peer's connections: advancing twice may rotate back to the same address.
                let relaxed = Ordering::Relaxed;
                let _ =
                    peer.failed_connects.compare_exchange(attempt, attempt + 1, relaxed, relaxed);
            })?;
        *slot.live.lock() = Some(live.clone());
        Ok(live)
    }

    /// Only a peer that `is_known` to be of this cluster is believed if it says that this node has left.
    pub(super) async fn connect(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        address: &str,
        is_known: bool,
    ) -> Result<Arc<OpenConnection>, String> {
        let connection = self.inner.link.connect(target, address).await?;
        let expected = self.inner.own.runs.as_ref().map(|runs| runs.expected_of(target));
        let check_folder = |hello: &_| {
            check_store(node, hello).inspect_err(|reason| self.log_refusal(target, reason))
        };
        let handshake = match greet(&*connection, &self.inner.own).await {
            Ok(Answer::Hello(hello)) => check_folder(&hello).map(|()| hello),
            Ok(Answer::Greeting(greeting)) => {
                // First: if another folder's run were recorded, the node's earlier commits would count as that run's.
                check_folder(&greeting.hello).inspect_err(|_| connection.close())?;
                check_runs(&*connection, &self.inner.own, (target, &greeting), expected.as_ref())
                    .await
                    .map(|()| greeting.hello)
            }
            Ok(Answer::Outdated(reason)) => {
                self.on_outdated_notice(target, &reason);
                Err(reason)
            }
            Ok(Answer::Removed(_)) if !is_known => {
                Err("it already belongs to a cluster of which this node is not a member".to_owned())
            }
            Ok(Answer::Removed(reason)) => {
                self.inner.removal.on_notice(target, &reason);
                Err(reason)
            }
            Ok(Answer::Refused(reason)) => {
                self.log_refusal(target, &format!("node {target} refuses this node: {reason}"));
                Err(reason)
            }
            Err(reason) => Err(reason),
            Ok(_) => Err("unexpected response to the handshake".to_owned()),
        };
        let hello = handshake.inspect_err(|_| connection.close())?;
        *self.peer(target).refusal.lock() = None;
        let (address, last_answer) = (address.to_owned(), Mutex::new(Instant::now()));
        Ok(Arc::new(OpenConnection { connection, address, hello, last_answer }))
    }
}
