//! A device that behaves like an idle SDK: it only pings, and moves when its node closes the connection, refuses it or
//! stops responding. It keeps its position and its messages from one connection to the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_protocol::{
    CompactString, Connect, Device, DeviceKind, Encoding, ItemContent, Ping, Request, Response,
    build,
};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::Clients;
use crate::connection::{CallError, Connection};
use crate::net::Host;
use crate::record::Caller;
use crate::tokens::tokens;
use crate::world::World;

/// The ping interval, as in the Rust client.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// How long it waits for a response, on a local network.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The reconnect delay, and the poll interval for pushes.
const PAUSE: Duration = Duration::from_millis(50);

/// Bodies by conversation and sequence number.
pub(crate) type Messages = BTreeMap<(String, u64), String>;

/// A device's persistent state.
#[derive(Debug, Default)]
pub(crate) struct DeviceState {
    /// The messages that it shows.
    pub(crate) messages: Messages,
    /// The nodes that admitted it, in order.
    pub(crate) nodes: Vec<Host>,
    /// Whether it was told of a restore.
    pub(crate) was_reset: bool,
    after: u64,
    applied: u64,
    mark: Option<CompactString>,
}

/// A device. Clones share its memory.
#[derive(Clone)]
pub(crate) struct IdleDevice {
    user: String,
    token: String,
    /// Its ID.
    pub(crate) name: String,
    /// Whether it passes its resume token, as the SDKs do.
    pub(crate) sends_resume_token: bool,
    pub(crate) memory: Arc<Mutex<DeviceState>>,
}

impl IdleDevice {
    /// A device that has never connected.
    pub(crate) fn new(world: &World, user: &str, name: String) -> anyhow::Result<Self> {
        let (user, token) = tokens(&world.environment.keys, [user.to_owned()])?.remove(0);
        Ok(Self { user, token, name, sends_resume_token: true, memory: Arc::default() })
    }

    /// Keeps it online until the task is aborted. It tries these nodes in turn.
    pub(crate) fn go_online(&self, world: &World, nodes: Vec<Host>) -> JoinHandle<()> {
        let timeout = world.plan.slowness.timing.scale(TIMEOUT);
        world.client_runtime.spawn(self.clone().run(world.clients.clone(), nodes, timeout))
    }

    async fn run(self, all: Clients, nodes: Vec<Host>, timeout: Duration) {
        for node in nodes.into_iter().cycle() {
            let (net, record, caller) =
                (all.net.clone(), all.record.clone(), Caller { process: 0, node });
            let mut connection =
                Connection::open(net, record, caller, self.user.clone(), Encoding::Json);
            (connection.is_recorded, connection.timeout) = (false, timeout);
            if let Err(what) = self.session(&mut connection).await {
                return all
                    .record
                    .violate("idle devices", format!("{} at node {node}: {what}", self.name));
            }
            connection.leave(false);
            sleep(PAUSE).await;
        }
    }

    async fn session(&self, connection: &mut Connection) -> Result<(), String> {
        match connection.call(self.connect()).await {
            Ok(Response::Connected(connected)) => {
                let mut memory = self.memory.lock();
                if connected.restored {
                    memory.messages.clear();
                    (memory.after, memory.was_reset) = (connected.head - 1, true);
                }
                (memory.applied, memory.mark) = (connected.applied, connected.mark.clone());
                memory.nodes.push(connected.node);
            }
            Err(CallError::Answered(error)) if !error.retry => return Err(format!("{error:?}")),
            _ => return Ok(()),
        }
        let mut pinged = Instant::now();
        while !connection.has_ended() {
            if pinged.elapsed() >= PING_INTERVAL {
                if connection.call(Request::Ping(Ping::default())).await.is_err() {
                    break;
                }
                pinged = Instant::now();
            }
            connection.listen(Instant::now() + PAUSE).await;
            self.store_pushes(connection)?;
        }
        Ok(())
    }

    fn connect(&self) -> Request {
        let memory = self.memory.lock();
        Request::Connect(build!(Connect {
            token: self.token.clone().into(),
            device: build!(Device { id: CompactString::new(&self.name), kind: DeviceKind::App }),
            after: Some(memory.after),
            applied: Some(memory.applied),
            mark: memory.mark.clone().filter(|_| self.sends_resume_token)
        }))
    }

    fn store_pushes(&self, connection: &mut Connection) -> Result<(), String> {
        let mut memory = self.memory.lock();
        for push in connection.pushes.drain(..) {
            (memory.applied, memory.mark) = (push.applied, push.mark);
            for item in push.items {
                if item.seq != memory.after + 1 {
                    return Err(format!("item {} follows {}", item.seq, memory.after));
                }
                memory.after = item.seq;
                if let ItemContent::Message { conversation, message } = item.content {
                    let body = message.body.text().unwrap_or_default().to_owned();
                    if let Some(old) =
                        memory.messages.insert((conversation.into(), message.seq), body)
                    {
                        return Err(format!(
                            "item {} has the sequence number of {old:?}",
                            item.seq
                        ));
                    }
                }
            }
        }
        Ok(())
    }
}
