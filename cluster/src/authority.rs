//! The cluster's certificate authority among the nodes: members give each other its key, so that none of them is special,
//! and take up new certificates while they run.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use roost_raft::{NodeId, host};

use crate::forward::Route;
use crate::presence::others;
use crate::wire::{Answer, Call};
use crate::{Authority, Cluster, PeerTls, TlsError};

/// How long a peer may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers a peer that asks for a key. A certificate alone is not enough: it may be that of a node that never joined.
pub(crate) async fn give_key(
    route: &Route,
    authority: Option<Arc<dyn Authority>>,
    from: NodeId,
    fingerprint: String,
) -> Option<String> {
    let authority = authority.filter(|_| route.replica.is_member(from))?;
    host::apart(move || authority.key(&fingerprint)).await.ok()?
}

impl Cluster {
    /// Asks the other members for the private key of the authority with this fingerprint, in PEM.
    pub fn fetch_authority_key(&self, fingerprint: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            let (route, call) = (&self.inner.route, Call::AuthorityKey { fingerprint });
            let members: Vec<_> = others(route).collect();
            for (id, member) in members {
                let deadline = route.deadline(ANSWER_TIMEOUT);
                let answer = route.transport.call_new(id, &member, &call, deadline).await;
                if let Some(Answer::AuthorityKey(Some(key))) = answer {
                    return Some(key);
                }
            }
            None
        })
    }

    /// Uses other certificates with peers from now on. With `reconnects`, the present connections end, so that nobody
    /// stays connected by an authority that is no longer trusted.
    ///
    /// # Errors
    /// [`TlsError::Setup`]; nothing is changed then.
    pub fn renew_tls(&self, tls: &PeerTls, reconnects: bool) -> Result<(), TlsError> {
        self.inner.route.transport.link().renew(tls, reconnects)
    }
}
