//! Connection limits.
//!
//! Every connection holds a slot for its lifetime, so the limits hold whatever clients do, and shutdown can wait for the
//! last one. A TCP client starts in an arrival slot (`accepted`), and needs an HTTP slot for a request or a WebSocket slot
//! for a session.

use std::net::IpAddr;

use super::slot_pool::{Origin, Slot, SlotPool};
use crate::EdgeOptions;

/// This node's slot pools.
#[derive(Debug)]
pub(crate) struct Gate {
    /// TCP connections that have no other slot yet.
    pub(crate) accepted: SlotPool,
    /// HTTP connections that are not sessions.
    pub(crate) http: SlotPool,
    websockets: SlotPool,
    quic: SlotPool,
    sessions: SlotPool,
    handshakes: SlotPool,
    options: EdgeOptions,
}

impl Gate {
    pub(crate) fn new(options: &EdgeOptions) -> Self {
        Self {
            accepted: SlotPool::new(options.max_arrivals),
            http: SlotPool::new(options.max_http_connections),
            websockets: SlotPool::new(options.max_websockets),
            quic: SlotPool::new(options.max_quic_sessions),
            sessions: SlotPool::new(options.max_sessions),
            handshakes: SlotPool::new(options.max_handshakes),
            options: options.clone(),
        }
    }

    /// The origin that a client's slots count towards.
    pub(crate) fn origin(&self, address: IpAddr) -> Origin {
        if self.options.is_proxy(address) {
            return Origin::Exempt;
        }
        Origin::of(address, self.options.spare_loopback)
    }

    /// Takes a session slot, if one is free.
    pub(crate) fn session(&self, origin: Origin) -> Option<Slot> {
        self.sessions.try_take(origin)
    }

    /// Takes the slots of a WebSocket session, if they are free.
    pub(crate) fn websocket(&self, origin: Origin) -> Option<(Slot, Slot)> {
        Some((self.websockets.try_take(origin)?, self.sessions.try_take(origin)?))
    }

    /// Takes the slots of a QUIC session, if they are free.
    pub(crate) fn quic(&self, origin: Origin) -> Option<(Slot, Slot)> {
        Some((self.quic.try_take(origin)?, self.sessions.try_take(origin)?))
    }

    /// Takes a QUIC handshake slot, if one is free.
    pub(crate) fn handshake(&self, origin: Origin) -> Option<Slot> {
        self.handshakes.try_take(origin)
    }

    /// Whether enough handshakes are in progress to require address validation.
    pub(crate) fn handshakes_congested(&self) -> bool {
        self.handshakes.is_over_half_full()
    }

    /// How many sessions are open.
    pub(crate) fn open_sessions(&self) -> usize {
        self.sessions.in_use()
    }

    /// Waits until all slots are released.
    pub(crate) async fn all_gone(&self) {
        let all = [&self.handshakes, &self.accepted, &self.http, &self.websockets, &self.sessions];
        for slots in all {
            slots.all_gone().await;
        }
    }
}
