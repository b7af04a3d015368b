//! Guarantee 22: while a fault lasts and a majority is connected, clients receive their messages in time.
//!
//! The listeners are the Rust client with its default timers and every node's address, and one starts at each node. They
//! make no requests, whose failure would move them to another node.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roost_client::protocol::{ItemContent, Target};
use roost_client::{Client, ClientOptions, Delivery, Items, Link};
use tokio::time::{Instant, sleep, timeout_at};

use super::session::{SendOutcome, Session};
use super::{Shared, User, any_transport};

/// The listeners' user.
const LISTENER: &str = "idle";
/// The sender, in the history.
const PROCESS: u64 = 60_000;
/// How long a listener may take to connect to its own node before the fault.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The listeners during one fault, and who writes to them.
pub(crate) struct Idle {
    sender: Session,
    user: User,
    listeners: Vec<Listener>,
}

struct Listener {
    first_node: u64,
    client: Client,
    items: Items,
}

impl Idle {
    /// Connects a listener to each node.
    pub(crate) async fn connect(shared: &Arc<Shared>, rng: &mut StdRng) -> anyhow::Result<Self> {
        let (from, rng) = (shared.users[0].clone(), StdRng::from_rng(rng));
        let sender = Session::new(shared.clone(), from, PROCESS, "announcer", rng);
        let user = shared.extra_user(LISTENER).await?;
        let mut idle = Self { sender, user, listeners: Vec::new() };
        for node in shared.cluster.numbers() {
            let connected = timeout_at(Instant::now() + CONNECT_TIMEOUT, idle.connect_to(node));
            connected.await.with_context(|| format!("node {node} accepts no client"))??;
        }
        Ok(idle)
    }

    /// A client skips a node that responds slowly, so this may take several attempts.
    async fn connect_to(&mut self, node: u64) -> anyhow::Result<()> {
        loop {
            let listener = self.start(node)?;
            listener.client.link().wait_for(|link| !matches!(link, Link::Connecting(_))).await?;
            let status = self.sender.shared.cluster.status(node).await;
            if status.zip(listener.node_id()).is_some_and(|(status, id)| status["node"] == id) {
                self.listeners.push(listener);
                return Ok(());
            }
            drop(listener);
            sleep(RETRY_PAUSE).await;
        }
    }

    fn start(&mut self, first_node: u64) -> anyhow::Result<Listener> {
        let (cluster, token) = (&self.sender.shared.cluster, &self.user.token);
        let transport = any_transport(&mut self.sender.rng);
        let device = format!("listener{}", self.listeners.len());
        let first = cluster.options(first_node, transport, token, &device)?;
        let mut options =
            ClientOptions::new(vec![first.endpoint], first.trust, token.clone(), &device);
        for node in cluster.numbers().into_iter().filter(|node| *node != first_node) {
            options.endpoints.push(cluster.options(node, transport, token, &device)?.endpoint);
        }
        options.transport = transport;
        let (client, items) = Client::start(options)?;
        Ok(Listener { first_node, client, items })
    }

    /// Has every listener receive a message while the fault `id` lasts, and then another one, together with a new listener
    /// that starts at the faulty node. Returns the longest delay.
    pub(crate) async fn receive(
        mut self,
        id: u64,
        faulty: u64,
        bound: Duration,
    ) -> anyhow::Result<Duration> {
        let first = self.deliver(&format!("fault{id}-1"), faulty, bound).await?;
        let late = self.start(faulty)?;
        self.listeners.push(late);
        Ok(first.max(self.deliver(&format!("fault{id}-2"), faulty, bound).await?))
    }

    /// Sends a message; returns the time from its acknowledgement until the last listener has it.
    async fn deliver(
        &mut self,
        client_id: &str,
        faulty: u64,
        bound: Duration,
    ) -> anyhow::Result<Duration> {
        let sent = timeout_at(Instant::now() + bound, self.send(client_id, faulty)).await;
        sent.ok().with_context(|| format!("the majority accepts no message within {bound:?}"))?;
        let acknowledged = Instant::now();
        for listener in &mut self.listeners {
            if timeout_at(acknowledged + bound, listener.receive(client_id)).await != Ok(true) {
                let state = match listener.node_id() {
                    Some(id) => format!("connected to node {id}"),
                    None => format!("{:?}", *listener.client.link().borrow()),
                };
                let node = listener.first_node;
                bail!(
                    "a client that started at node {node} got no message within {bound:?}; it is {state}"
                );
            }
        }
        Ok(acknowledged.elapsed())
    }

    async fn send(&mut self, client_id: &str, faulty: u64) {
        let sender = &mut self.sender;
        let mut majority = sender.shared.cluster.numbers();
        majority.retain(|node| *node != faulty);
        loop {
            if sender.connection.is_none()
                && let Some(&node) = majority.choose(&mut sender.rng)
            {
                sender.connect(node, None, None, 0).await;
            }
            match sender.send(Target::User(LISTENER.into()), client_id, client_id).await {
                SendOutcome::Stored => return,
                SendOutcome::Failed | SendOutcome::Unknown => sleep(RETRY_PAUSE).await,
            }
        }
    }
}

impl Listener {
    /// The ID of the node that it is connected to.
    fn node_id(&self) -> Option<u64> {
        match &*self.client.link().borrow() {
            Link::Up(connected) => Some(connected.node),
            Link::Connecting(_) | Link::Down(_) => None,
        }
    }

    /// Waits for a message; false if the client gives up first.
    async fn receive(&mut self, client_id: &str) -> bool {
        while let Some(delivery) = self.items.next().await {
            if let Delivery::Item(item) = delivery
                && let ItemContent::Message { message, .. } = item.content
                && message.client_id == client_id
            {
                return true;
            }
        }
        false
    }
}
