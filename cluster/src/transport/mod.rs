//! The peer transport: TCP with mutual TLS.
//!
//! A node opens its own connections to each peer, and multiplexes calls on them. Large calls use a second connection, so
//! that an append delays no heartbeat, and file parts use a third. Both sides authenticate by certificate
//! (`node-<id>.roost`), and then identify their data directory in a [`Hello`](crate::wire::Hello), so that a wiped node
//! cannot return under its old ID.
//!
//! Calls honour their deadlines. A connection that stays silent is dropped, so that a restarted peer is reached again at
//! once.
//!
//! In reading order: `link` (the network abstraction), `client` (calls over any link), `greeting`, `removal`, and then
//! for TCP: `tcp`, `frames`, `tls`.

mod link;
mod client;
mod greeting;
mod removal;
mod frames;
mod tcp;
mod tls;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};

use roost_raft::{MemberNode, NodeId, Timing};

use self::tls::ANY_NODE;
use crate::wire::{Answer, Call};

pub(crate) use client::Transport;
pub(crate) use greeting::{LocalIdentity, check_store};
pub(crate) use link::PeerHandler;
pub use link::{Link, LinkConnection, PeerServer};
pub(crate) use removal::removal_reason;
pub use tcp::PEER_FILES;
pub(crate) use tcp::TcpLink;
pub use tls::{PeerTls, TlsError, crypto_provider};

/// Binds the peer port.
pub(crate) fn bind(listen: SocketAddr, tls: &PeerTls, timing: Timing) -> Result<TcpLink, TlsError> {
    let bound = TcpListener::bind(listen).and_then(|listener| {
        listener.set_nonblocking(true)?;
        Ok(listener)
    });
    let listener = bound.map_err(|error| TlsError::Bind(listen, error))?;
    Ok(TcpLink::new(Some(listener), tls.server_config()?, tls.client_config()?, timing))
}

/// Creates a link that only makes outgoing calls.
pub(crate) fn client_only(tls: &PeerTls, timing: Timing) -> Result<TcpLink, TlsError> {
    Ok(TcpLink::new(None, tls.server_config()?, tls.client_config()?, timing))
}

/// Asks whichever node is at a peer address for the members that it knows.
pub(crate) async fn members_at(
    tls: &PeerTls,
    address: &str,
    timing: Timing,
) -> Result<BTreeMap<NodeId, MemberNode>, String> {
    let link = client_only(tls, timing).map_err(|error| error.to_string())?;
    let connection = link.connect(ANY_NODE, address).await?;
    match greeting::ask(&*connection, &Call::Members).await? {
        Answer::Members(members) => Ok(members),
        _ => Err("unexpected response".to_owned()),
    }
}
