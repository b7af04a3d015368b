//! Sharing the cluster CA. Members give each other its key, so that no node is special, and load new certificates at
//! runtime.

use std::sync::Arc;
use std::time::Duration;

use roost_raft::{NodeId, host};

use crate::group::Group;
use crate::wire::{Answer, Call, CertificateRequest};

/// Peer response timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's access to the cluster CA. All calls may block on disk I/O.
pub trait Authority: Send + Sync + 'static {
    /// Whether the CA's private key is on this machine.
    fn is_here(&self) -> bool;

    /// The private key of the authority with this fingerprint in PEM, if it is on this machine.
    fn key(&self, fingerprint: &str) -> Option<String>;

    /// Issues a certificate for `node`, in PEM.
    ///
    /// # Errors
    /// A description of the failure.
    fn certify(&self, node: NodeId, request: &CertificateRequest) -> Result<String, String>;
}

/// Answers a peer that asks for a key. A certificate alone is not enough: it may be that of a node that never joined.
pub(crate) async fn serve_key(
    group: &Group,
    authority: Option<Arc<dyn Authority>>,
    from: NodeId,
    fingerprint: String,
) -> Option<String> {
    let authority = authority.filter(|_| group.replica.is_member(from))?;
    host::run_blocking(move || authority.key(&fingerprint)).await.ok()?
}

/// Asks the other members for the private key of the authority with this fingerprint, in PEM.
pub(crate) async fn fetch_key(group: &Group, fingerprint: String) -> Option<String> {
    let call = Call::AuthorityKey { fingerprint };
    let members: Vec<_> = group.peers().collect();
    for (id, member) in members {
        let deadline = group.deadline(RESPONSE_TIMEOUT);
        let answer = group.transport.call(id, Some(&member), &call, deadline).await.ok();
        if let Some(Answer::AuthorityKey(Some(key))) = answer {
            return Some(key);
        }
    }
    None
}
