//! How many may come in.
//!
//! Every connection holds a place as long as it lives, so the bounds hold whatever clients do, and
//! the last one to leave is noticed. A client on TCP begins at the door, where it says what it wants;
//! for a request it needs a place among HTTP's, for a session one among the WebSockets'.

use std::net::IpAddr;

use super::places::{Origin, Place, Places};
use crate::EdgeOptions;

/// The places of this node.
#[derive(Debug)]
pub(crate) struct Gate {
    /// TCP connections that have no other place (yet).
    pub(crate) door: Places,
    /// Those that have, and are no session.
    pub(crate) http: Places,
    websockets: Places,
    quic: Places,
    sessions: Places,
    handshakes: Places,
    spare_loopback: bool,
}

impl Gate {
    /// All places free.
    pub(crate) fn new(options: &EdgeOptions) -> Self {
        Self {
            door: Places::new(options.max_arrivals),
            http: Places::new(options.max_http_connections),
            websockets: Places::new(options.max_websockets),
            quic: Places::new(options.max_quic_sessions),
            sessions: Places::new(options.max_sessions),
            handshakes: Places::new(options.max_handshakes),
            spare_loopback: options.spare_loopback,
        }
    }

    /// Whose share a client's places count to.
    pub(crate) fn origin(&self, address: IpAddr) -> Origin {
        Origin::of(address, self.spare_loopback)
    }

    /// A session's place; none if there are too many.
    pub(crate) fn session(&self, origin: Origin) -> Option<Place> {
        self.sessions.try_take(origin)
    }

    /// The places of a session on a WebSocket; none if there are too many.
    pub(crate) fn websocket(&self, origin: Origin) -> Option<(Place, Place)> {
        Some((self.websockets.try_take(origin)?, self.sessions.try_take(origin)?))
    }

    /// The places of a session over QUIC; none if there are too many.
    pub(crate) fn quic(&self, origin: Origin) -> Option<(Place, Place)> {
        Some((self.quic.try_take(origin)?, self.sessions.try_take(origin)?))
    }

    /// A QUIC handshake's place; none if there are too many.
    pub(crate) fn handshake(&self, origin: Origin) -> Option<Place> {
        self.handshakes.try_take(origin)
    }

    /// Whether so many handshakes are under way that clients must prove their address.
    pub(crate) fn handshakes_crowded(&self) -> bool {
        self.handshakes.crowded()
    }

    /// Waits until nobody has a place.
    pub(crate) async fn all_gone(&self) {
        let all = [&self.handshakes, &self.door, &self.http, &self.websockets, &self.sessions];
        for places in all {
            places.all_gone().await;
        }
    }
}
