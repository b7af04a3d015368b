//! Peers over TCP with mutual TLS.
//!
//! A node calls each peer over connections of its own, many calls at a time; long ones have a
//! connection to themselves, so that a large append holds up no heartbeat, and parts of files have a third.
//! Both sides prove by
//! certificate which node they are (`node-<id>.roost`), then say in a [`Hello`] which data folder they
//! run on: a folder that was wiped can't come back under its old number.
//!
//! A call honours its deadline. A connection over which nothing came back for a while is dropped,
//! so that a peer that was killed and restarted is found again at once.
//!
//! In reading order: `link` (what is needed of the network), `client` (calling peers over any
//! link), `greeting`, then TCP's: `tcp`, `frames`, `tls`.

mod link;
mod client;
mod greeting;
mod frames;
mod tcp;
mod tls;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use roost_raft::{MemberNode, NodeId, Timing};
use roost_storage::planted::{self, Bug};
use roost_storage::store::Thresholds;

pub(crate) use client::Transport;
pub(crate) use link::Answers;
pub use link::{Link, LinkConnection, PeerServer};
pub use tcp::PEER_FILES;
pub(crate) use tcp::TcpLink;
pub use tls::{PeerTls, TlsError};

use crate::runs::Runs;
use crate::wire::{Answer, Call, Hello};

/// The version of the peer protocol that this build speaks. It also speaks version 1, which has fewer calls.
pub(crate) const PEER_VERSION: u8 = 2;
/// In the place of a number: whichever node of the cluster answers at an address.
const ANY_NODE: NodeId = 0;

/// Who this node is, for its peers.
#[derive(Clone)]
pub(crate) struct Own {
    pub(crate) hello: Arc<dyn Fn() -> Hello + Send + Sync>,
    /// None for a node whose replica does not run.
    pub(crate) runs: Option<Arc<Runs>>,
    pub(crate) timing: Timing,
    pub(crate) thresholds: Thresholds,
}

/// Binds the peer port.
pub(crate) fn bind(listen: SocketAddr, tls: &PeerTls, timing: Timing) -> Result<TcpLink, TlsError> {
    let bound = TcpListener::bind(listen).and_then(|listener| {
        listener.set_nonblocking(true)?;
        Ok(listener)
    });
    let listener = bound.map_err(|error| TlsError::Bind(listen, error))?;
    Ok(TcpLink::new(Some(listener), tls.server_config()?, tls.client_config()?, timing))
}

/// For a node that calls peers, and does not answer any yet.
pub(crate) fn calling(tls: &PeerTls, timing: Timing) -> Result<TcpLink, TlsError> {
    Ok(TcpLink::new(None, tls.server_config()?, tls.client_config()?, timing))
}

/// Asks whichever node is at a peer address for the members that it knows.
pub(crate) async fn members_at(
    tls: &PeerTls,
    address: &str,
    timing: Timing,
) -> Result<BTreeMap<NodeId, MemberNode>, String> {
    let link = calling(tls, timing).map_err(|error| error.to_string())?;
    let connection = link.connect(ANY_NODE, address).await?;
    if connection.version() < PEER_VERSION {
        return Err(format!("{address} runs an older version"));
    }
    match greeting::ask(&*connection, &Call::Members).await? {
        Answer::Members(members) => Ok(members),
        _ => Err("unexpected response".to_owned()),
    }
}

/// Whether a data folder is the one that the membership names for this node.
///
/// A member without a known folder is accepted: it was just configured and is not formed yet.
pub(crate) fn check_store(member: Option<&MemberNode>, hello: &Hello) -> Result<(), String> {
    match member {
        Some(_) if planted::is(Bug::WipedTakenBack) => Ok(()),
        Some(member) if member.store_id != hello.store_id => Err(format!(
            "node {0} is not using the data directory it joined with. If its data was lost, start it \
             with --rejoin true; or remove node {0} from the cluster, and start it on an empty \
             directory with a node ID that has never been used",
            hello.node_id
        )),
        _ => Ok(()),
    }
}
