//! An in-process transport for the simulation. A pair of channels replaces the socket, and feeds the same session code
//! as QUIC and WebSocket.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use roost_cluster::Cluster;
use roost_config::auth::Auth;
use roost_protocol::{CloseCode, Encoding, ErrorBody, Framing};
use roost_service::{Backend, LocalReceiver, Proof as _, Service};
use tokio::sync::mpsc;
use tokio::sync::mpsc::OwnedPermit;
use tokio::sync::mpsc::error::SendError;

use super::transport::{CloseReason, Inbound, Link, Outbox};
use crate::bounds::load::Load;
use crate::bounds::slot_pool::Origin;
use crate::session::driver;
use crate::{Context, EdgeOptions, Hub};

/// A node's sessions. Clones share them.
#[derive(Clone)]
pub struct LocalEdge {
    context: Arc<Context>,
}

impl LocalEdge {
    /// Sessions over a cluster; `hub` is the one that observes it.
    pub fn new(cluster: Cluster, hub: Arc<Hub>, auth: Auth, options: EdgeOptions) -> Self {
        let core = Service::run_local(cluster, hub, auth, options);
        // A low threshold, so that the simulation's few clients also exercise the busy path.
        Self { context: Context::new(&core, Load::busy_from(2), false) }
    }

    /// Authenticates a backend's token, and returns the service with the proof of rights that its methods require.
    ///
    /// # Errors
    /// The HTTP API's error for that token.
    pub async fn backend(&self, token: &str) -> Result<(&Arc<Service>, Backend), ErrorBody> {
        let caller = self.context.authenticate(token, Backend::RIGHTS).await?;
        Ok((&self.context, Backend::of(caller)?))
    }

    /// Calls webhooks while this node leads. All calls go to `receiver`, none to the network.
    pub fn call_webhooks(&self, receiver: LocalReceiver) {
        self.context.call_webhooks(receiver);
    }

    /// This node's part in its cluster's sites.
    pub fn sites(&self) -> &Arc<roost_sites::Sites> {
        &self.context.features.sites
    }

    /// Runs one session until it ends or the client's sender is dropped.
    pub async fn carry(
        &self,
        encoding: Encoding,
        from_client: mpsc::Receiver<Bytes>,
        to_client: mpsc::Sender<Bytes>,
    ) {
        let permit = self.context.gate.session(Origin::Exempt);
        let refused = permit.is_none().then_some(CloseCode::Overloaded);
        let context = Arc::clone(&self.context);
        let link = Local { from_client, to_client, reservation: None, probe: false };
        driver::serve(context, link, Framing::Bare(encoding), refused).await;
    }

    /// Notifies sessions of the shutdown, and waits up to `grace` for them to end.
    pub async fn shutdown(&self, grace: Duration) {
        self.context.stop(grace).await;
    }
}

/// A pending reservation in the client's channel.
type Reservation = Pin<Box<dyn Future<Output = Result<OwnedPermit<Bytes>, SendError<()>>> + Send>>;

struct Local {
    from_client: mpsc::Receiver<Bytes>,
    to_client: mpsc::Sender<Bytes>,
    reservation: Option<Reservation>,
    probe: bool,
}

impl Link for Local {
    const NEEDS_KEEP_ALIVE: bool = true;

    fn poll_next(&mut self, cx: &mut TaskContext<'_>) -> Poll<Inbound> {
        self.from_client.poll_recv(cx).map(|frame| match frame {
            Some(frame) if frame.is_empty() => Inbound::Alive,
            Some(frame) => Inbound::Frame(frame),
            None => Inbound::Ended,
        })
    }

    fn poll_write(
        &mut self,
        outbox: &mut Outbox,
        cx: &mut TaskContext<'_>,
    ) -> Poll<io::Result<()>> {
        while self.probe || !outbox.is_empty() {
            let sender = &self.to_client;
            let reservation =
                self.reservation.get_or_insert_with(|| Box::pin(sender.clone().reserve_owned()));
            let permit = ready!(reservation.as_mut().poll(cx));
            self.reservation = None;
            let permit = permit.map_err(io::Error::other)?;
            // An empty frame serves as both ping and pong.
            let mut frame = [Bytes::new()];
            if !std::mem::take(&mut self.probe) {
                outbox.shared(&mut frame);
                outbox.advance(frame[0].len());
            }
            let [frame] = frame;
            permit.send(frame);
        }
        Poll::Ready(Ok(()))
    }

    fn probe(&mut self) {
        self.probe = true;
    }

    async fn close(self, _close_reason: CloseReason, _linger: Duration) {}
}
