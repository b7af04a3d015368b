//! The simulated network, between nodes and to clients.
//!
//! Peer messages may be delayed, lost, duplicated and reordered. A client connection is an ordered stream that either
//! works or is closed. A cut direction drops messages, or holds some until it heals, like a sender's retransmissions.

mod bottleneck;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use roost_protocol::Encoding;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use self::bottleneck::Bottleneck;
use crate::late::PendingResponseFault;
use crate::plan::NetworkConditions;
use crate::random::Random;
use crate::trace::Trace;

/// A node's number; 0 stands for all clients.
pub(crate) type Host = u64;
/// Silence after which a peer connection is given up, in milliseconds (the transport's `IDLE_TIMEOUT`).
const IDLE_MS: u64 = 5_000;
/// Poll interval while a client's socket is full.
const FULL_SOCKET_POLL: Duration = Duration::from_millis(50);
/// The clients' address.
pub(crate) const CLIENTS: Host = 0;

/// A network message's payload.
#[derive(Debug, Clone)]
pub(crate) enum Payload {
    /// A node wants a connection to a peer.
    Connect { call: u64, conn: u64 },
    /// A request on a peer connection.
    Request { call: u64, conn: u64, bytes: Bytes },
    /// An answer; `None` resets the connection.
    Reply { call: u64, bytes: Option<Bytes> },
    /// A peer connection ends.
    Close { conn: u64 },
    /// A client connects.
    Open { conn: u64, encoding: Encoding },
    /// A client's frame.
    FromClient { conn: u64, bytes: Bytes },
    /// A client disconnects.
    Gone { conn: u64 },
    /// A node's frame for a client; `None` at the end.
    ToClient { conn: u64, bytes: Option<Bytes> },
}

impl Payload {
    /// The client connection that it belongs to, and whether it goes to the node.
    fn stream(&self) -> Option<(u64, bool)> {
        match self {
            Self::Open { conn, .. } | Self::FromClient { conn, .. } | Self::Gone { conn } => {
                Some((*conn, true))
            }
            Self::ToClient { conn, .. } => Some((*conn, false)),
            _ => None,
        }
    }
}

/// An addressed network message.
#[derive(Debug, Clone)]
pub(crate) struct Envelope {
    /// The sender.
    pub(crate) from: Host,
    /// The recipient.
    pub(crate) to: Host,
    /// The payload.
    pub(crate) payload: Payload,
}

struct Call {
    caller: Host,
    target: Host,
    conn: u64,
    reply: oneshot::Sender<Option<Bytes>>,
}

struct State {
    now_ms: u64,
    next: u64,
    random: Random,
    conditions: NetworkConditions,
    is_fault_free: bool,
    /// Added to every round trip between nodes, in milliseconds.
    round_trip_ms: u64,
    bottleneck: Option<Bottleneck>,
    in_flight: BTreeMap<(u64, u64), Envelope>,
    held: Vec<Envelope>,
    cut: BTreeSet<(Host, Host)>,
    /// Directions in which no peer's call arrives, as behind a firewall. Responses do.
    blocked: BTreeSet<(Host, Host)>,
    inboxes: BTreeMap<Host, mpsc::UnboundedSender<Envelope>>,
    calls: BTreeMap<u64, Call>,
    peer_connections: BTreeMap<u64, (Host, Arc<AtomicBool>)>,
    clients: BTreeMap<u64, mpsc::UnboundedSender<Option<Bytes>>>,
    /// When a client connection's newest frame arrives, by direction.
    fifo: BTreeMap<(u64, bool), u64>,
    /// Client connections whose frames vanish.
    mute: BTreeSet<u64>,
    /// Client stream directions that lost a frame. Nothing is delivered after the gap.
    torn: BTreeSet<(u64, bool)>,
    /// Client connections that nobody reads from.
    slow: BTreeSet<u64>,
    listeners: BTreeMap<Host, mpsc::UnboundedSender<Envelope>>,
    delivered: u64,
}

/// The network. Clones share it.
#[derive(Clone)]
pub(crate) struct Net {
    state: Arc<Mutex<State>>,
    trace: Trace,
    /// The response that a workload has chosen to be late.
    pub(crate) late: PendingResponseFault,
}

impl Net {
    /// Creates a network with the given conditions.
    pub(crate) fn new(random: Random, conditions: NetworkConditions, trace: Trace) -> Self {
        let state = State {
            now_ms: 0,
            next: 1,
            random,
            conditions,
            is_fault_free: true,
            round_trip_ms: 0,
            bottleneck: None,
            in_flight: BTreeMap::new(),
            held: Vec::new(),
            cut: BTreeSet::new(),
            blocked: BTreeSet::new(),
            inboxes: BTreeMap::new(),
            calls: BTreeMap::new(),
            peer_connections: BTreeMap::new(),
            clients: BTreeMap::new(),
            fifo: BTreeMap::new(),
            mute: BTreeSet::new(),
            torn: BTreeSet::new(),
            slow: BTreeSet::new(),
            listeners: BTreeMap::new(),
            delivered: 0,
        };
        Self { state: Arc::new(Mutex::new(state)), trace, late: PendingResponseFault::default() }
    }

    /// Disables or enables random network faults.
    pub(crate) fn set_fault_free(&self, is_fault_free: bool) {
        self.state.lock().is_fault_free = is_fault_free;
    }

    /// Adds `round_trip_ms` to every round trip between nodes.
    pub(crate) fn set_round_trip(&self, round_trip_ms: u64) {
        self.state.lock().round_trip_ms = round_trip_ms;
    }

    /// Whether messages may be lost or far later than usual just now.
    pub(crate) fn is_unreliable(&self) -> bool {
        let state = self.state.lock();
        let has_random_faults = state.conditions.late_permille + state.conditions.lost_permille > 0;
        !state.cut.is_empty() || !state.is_fault_free && has_random_faults || self.late.is_set()
    }

    /// Messages delivered so far.
    pub(crate) fn delivered(&self) -> u64 {
        self.state.lock().delivered
    }

    /// A unique ID.
    pub(crate) fn number(&self) -> u64 {
        let mut state = self.state.lock();
        state.next += 1;
        state.next
    }

    /// Cuts these directions and heals all others.
    pub(crate) fn cut(&self, directions: BTreeSet<(Host, Host)>) {
        let mut state = self.state.lock();
        state.cut = directions;
        for envelope in std::mem::take(&mut state.held) {
            if state.cut.contains(&(envelope.from, envelope.to)) {
                state.held.push(envelope);
            } else {
                state.send(envelope);
            }
        }
    }

    /// Blocks calls in these directions, and in no others.
    pub(crate) fn block_calls(&self, directions: BTreeSet<(Host, Host)>) {
        self.state.lock().blocked = directions;
    }

    /// Replaces a node's inbox.
    pub(crate) fn listen(&self, host: Host) -> mpsc::UnboundedReceiver<Envelope> {
        let (inbox, messages) = mpsc::unbounded_channel();
        self.state.lock().inboxes.insert(host, inbox);
        messages
    }

    /// A node's inbox for client messages.
    pub(crate) fn listen_clients(&self, host: Host) -> mpsc::UnboundedReceiver<Envelope> {
        let (inbox, messages) = mpsc::unbounded_channel();
        self.state.lock().listeners.insert(host, inbox);
        messages
    }

    /// Pauses or resumes a client's reading.
    pub(crate) fn set_slow(&self, conn: u64, slow: bool) {
        let mut state = self.state.lock();
        if slow {
            state.slow.insert(conn);
        } else {
            state.slow.remove(&conn);
        }
    }

    /// Waits until the client at the other end reads again.
    pub(crate) async fn wait_for_reader(&self, conn: u64) {
        loop {
            let slow = self.state.lock().slow.contains(&conn);
            if !slow {
                return;
            }
            sleep(FULL_SOCKET_POLL).await;
        }
    }

    /// Removes a crashed node and its pending calls. Its callers find out by timeout.
    pub(crate) fn forget(&self, host: Host) {
        let mut state = self.state.lock();
        for (call, caller) in state.calls_to(host) {
            let timeout_at_ms = state.now_ms + IDLE_MS + state.random.within(0, 500);
            let payload = Payload::Reply { call, bytes: None };
            state.schedule(timeout_at_ms, Envelope { from: caller, to: caller, payload });
        }
        state.inboxes.remove(&host);
        state.listeners.remove(&host);
        state.calls.retain(|_, call| call.caller != host);
        state.peer_connections.retain(|_, (caller, _)| *caller != host);
    }

    /// Closes a node's peer connections, which fails the pending calls to it.
    pub(crate) fn leave(&self, host: Host) {
        let mut state = self.state.lock();
        state.inboxes.remove(&host);
        for (call, caller) in state.calls_to(host) {
            let payload = Payload::Reply { call, bytes: None };
            state.send(Envelope { from: host, to: caller, payload });
        }
    }

    /// Sends a one-way message.
    pub(crate) fn send(&self, from: Host, to: Host, payload: Payload) {
        self.state.lock().send(Envelope { from, to, payload });
    }

    /// Sends a request that expects a response.
    pub(crate) fn call(
        &self,
        from: Host,
        to: Host,
        conn: u64,
        payload: impl FnOnce(u64) -> Payload,
    ) -> oneshot::Receiver<Option<Bytes>> {
        let (reply, answer) = oneshot::channel();
        let mut state = self.state.lock();
        state.next += 1;
        let call = state.next;
        state.calls.insert(call, Call { caller: from, target: to, conn, reply });
        state.send(Envelope { from, to, payload: payload(call) });
        answer
    }

    /// Registers a peer connection, so that the other side can close it.
    pub(crate) fn watch(&self, conn: u64, caller: Host, closed: Arc<AtomicBool>) {
        self.state.lock().peer_connections.insert(conn, (caller, closed));
    }

    /// Resets a peer connection. Its pending calls get no response.
    pub(crate) fn reset(&self, conn: u64) {
        let mut state = self.state.lock();
        let waiting = state.calls.iter().filter(|(_, call)| call.conn == conn);
        let waiting: Vec<u64> = waiting.map(|(number, _)| *number).collect();
        for number in waiting {
            if let Some(call) = state.calls.remove(&number) {
                let _ = call.reply.send(None);
            }
        }
    }

    /// Opens a client connection. Its receiver yields `None` on close.
    pub(crate) fn open(
        &self,
        node: Host,
        encoding: Encoding,
    ) -> (u64, mpsc::UnboundedReceiver<Option<Bytes>>) {
        let conn = self.number();
        let (to_client, frames) = mpsc::unbounded_channel();
        self.state.lock().clients.insert(conn, to_client);
        self.send(CLIENTS, node, Payload::Open { conn, encoding });
        (conn, frames)
    }

    /// Silently drops all further traffic on a client connection.
    pub(crate) fn mute(&self, conn: u64) {
        self.state.lock().mute.insert(conn);
    }

    /// Delivers the messages that are due.
    pub(crate) fn deliver(&self, now_ms: u64) {
        let mut state = self.state.lock();
        state.now_ms = now_ms;
        while let Some(entry) = state.in_flight.first_entry() {
            if entry.key().0 > now_ms {
                break;
            }
            let envelope = entry.remove();
            let direction = (envelope.from, envelope.to);
            let is_call =
                matches!(envelope.payload, Payload::Connect { .. } | Payload::Request { .. });
            if state.cut.contains(&direction) || is_call && state.blocked.contains(&direction) {
                state.lose(&envelope);
                continue;
            }
            if state.is_torn(&envelope) {
                continue;
            }
            self.trace_delivery(&envelope);
            state.delivered += 1;
            state.dispatch(envelope);
        }
    }

    fn trace_delivery(&self, envelope: &Envelope) {
        let (kind, number, bytes): (u8, u64, &[u8]) = match &envelope.payload {
            Payload::Connect { conn, .. } => (1, *conn, &[]),
            Payload::Request { call, bytes, .. } => (2, *call, bytes),
            Payload::Reply { call, bytes } => (3, *call, bytes.as_deref().unwrap_or_default()),
            Payload::Close { conn } => (4, *conn, &[]),
            Payload::Open { conn, .. } => (5, *conn, &[]),
            Payload::FromClient { conn, bytes } => (6, *conn, bytes),
            Payload::Gone { conn } => (7, *conn, &[]),
            Payload::ToClient { conn, bytes } => (8, *conn, bytes.as_deref().unwrap_or_default()),
        };
        self.trace.mix(&[kind, envelope.from as u8, envelope.to as u8]);
        self.trace.mix(&number.to_be_bytes());
        self.trace.mix(bytes);
    }
}

impl State {
    /// A node's unanswered calls, with their callers.
    fn calls_to(&self, host: Host) -> Vec<(u64, Host)> {
        let calls = self.calls.iter().filter(|(_, call)| call.target == host);
        calls.map(|(number, call)| (*number, call.caller)).collect()
    }

    /// Whether it follows a gap in its stream. The synthetic close that ends a client's wait always arrives.
    fn is_torn(&self, envelope: &Envelope) -> bool {
        let torn = envelope.payload.stream().is_some_and(|stream| self.torn.contains(&stream));
        torn && envelope.from != envelope.to
    }

    fn send(&mut self, envelope: Envelope) {
        let stream = envelope.payload.stream();
        let mut at = self.now_ms + self.delay();
        match stream {
            Some((conn, _)) if self.mute.contains(&conn) => return,
            Some(stream) => {
                let newest = self.fifo.entry(stream).or_default();
                at = at.max(*newest);
                *newest = at;
            }
            None if !self.is_fault_free
                && self.random.next() % 1_000 < self.conditions.lost_permille =>
            {
                return self.lose(&envelope);
            }
            None => at += self.round_trip_ms / 2,
        }
        if let (Some(link), Payload::Request { bytes, .. }) =
            (&mut self.bottleneck, &envelope.payload)
        {
            at += link.enqueue(self.now_ms, bytes.len());
        }
        let is_duplicated = matches!(envelope.payload, Payload::Request { .. })
            && !self.is_fault_free
            && self.random.next() % 1_000 < self.conditions.duplicated_permille;
        if is_duplicated {
            let late = self.now_ms + self.delay() + self.random.within(0, 400);
            self.schedule(late, envelope.clone());
        }
        self.schedule(at, envelope);
    }

    /// Drops a message, or sometimes delivers it much later. Callers detect a loss by timeout. A client connection is
    /// closed entirely.
    fn lose(&mut self, envelope: &Envelope) {
        let timeout_at_ms = self.now_ms + IDLE_MS + self.random.within(0, 500);
        let stream = envelope.payload.stream();
        // It may be held for ever, so its caller must not wait for it either.
        if stream.is_none() && self.random.percent(30) {
            self.held.push(envelope.clone());
        }
        match envelope.payload {
            Payload::Open { conn, .. }
            | Payload::FromClient { conn, .. }
            | Payload::Gone { conn }
            | Payload::ToClient { conn, .. } => {
                self.torn.extend(stream);
                if self.mute.insert(conn) && self.random.percent(50) {
                    let payload = Payload::ToClient { conn, bytes: None };
                    self.schedule(timeout_at_ms, Envelope { from: CLIENTS, to: CLIENTS, payload });
                }
            }
            Payload::Request { call, .. } => {
                let payload = Payload::Reply { call, bytes: None };
                self.schedule(
                    timeout_at_ms,
                    Envelope { from: envelope.from, to: envelope.from, payload },
                );
            }
            Payload::Reply { call, .. } => {
                let payload = Payload::Reply { call, bytes: None };
                self.schedule(
                    timeout_at_ms,
                    Envelope { from: envelope.to, to: envelope.to, payload },
                );
            }
            Payload::Connect { .. } | Payload::Close { .. } => {}
        }
    }

    fn schedule(&mut self, at: u64, envelope: Envelope) {
        self.next += 1;
        let key = (at, self.next);
        self.in_flight.insert(key, envelope);
    }

    fn delay(&mut self) -> u64 {
        let (low, high) = self.conditions.delay_ms;
        if self.is_fault_free {
            return low.min(1);
        }
        let late = self.random.next() % 1_000 < self.conditions.late_permille;
        self.random.within(low, high) + if late { self.random.within(20, 900) } else { 0 }
    }

    fn dispatch(&mut self, envelope: Envelope) {
        match envelope.payload {
            Payload::Reply { call, bytes } => {
                if let Some(call) =
                    self.calls.remove(&call).filter(|call| call.caller == envelope.to)
                {
                    let _ = call.reply.send(bytes);
                }
            }
            Payload::Close { conn } => {
                if let Some((_, closed)) = self.peer_connections.remove(&conn) {
                    closed.store(true, Ordering::Relaxed);
                }
                self.deliver_to_node(envelope);
            }
            Payload::ToClient { conn, bytes } => {
                let ended = bytes.is_none();
                let is_received =
                    self.clients.get(&conn).is_some_and(|client| client.send(bytes).is_ok());
                if ended || !is_received {
                    self.clients.remove(&conn);
                }
            }
            Payload::Open { .. } | Payload::FromClient { .. } | Payload::Gone { .. } => {
                if let Some(listener) = self.listeners.get(&envelope.to) {
                    let _ = listener.send(envelope);
                }
            }
            _ => self.deliver_to_node(envelope),
        }
    }

    fn deliver_to_node(&mut self, envelope: Envelope) {
        // A node that is down receives nothing.
        match self.inboxes.get(&envelope.to) {
            Some(inbox) => {
                let _ = inbox.send(envelope);
            }
            None => self.lose(&envelope),
        }
    }
}
