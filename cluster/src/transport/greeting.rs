//! The connection handshake: identifies this node, and accepts or rejects the peer.
//!
//! A handshake may list a node's *runs* (its past starts), which reveal a stale copy of a data directory.

use std::sync::Arc;

use roost_raft::{MemberNode, NodeId, Timing};
use roost_storage::codec;
use roost_storage::planted::{self, Bug};
use roost_storage::store::Thresholds;

use super::link::LinkConnection;
use crate::runs::{Expected, Refusal, Runs};
use crate::wire::{self, Answer, Call, Greeting, Hello};

/// This node's identity.
#[derive(Clone)]
pub(crate) struct LocalIdentity {
    pub(crate) hello: Arc<dyn Fn() -> Hello + Send + Sync>,
    /// None for a node whose replica does not run.
    pub(crate) runs: Option<Arc<Runs>>,
    pub(crate) timing: Timing,
    pub(crate) thresholds: Thresholds,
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

/// One call over a connection that is not in use yet.
pub(super) async fn ask(connection: &dyn LinkConnection, call: &Call) -> Result<Answer, String> {
    let answer = connection.exchange(vec![codec::encode(call).into()]).await;
    wire::decode("peer response", &answer.map_err(|error| error.to_string())?)
        .map_err(|error| error.to_string())
}

/// Sends this node's handshake.
pub(super) async fn greet(
    connection: &dyn LinkConnection,
    own: &LocalIdentity,
) -> Result<Answer, String> {
    let hello = (own.hello)();
    let call = match &own.runs {
        Some(runs) => Call::Greeting(runs.greeting(hello)),
        None => Call::Hello(hello),
    };
    let call = match own.thresholds {
        Thresholds::SHIPPED => call,
        thresholds => Call::WithThresholds { thresholds, greeting: codec::encode(&call).into() },
    };
    ask(connection, &call).await
}

/// Checks the runs in a peer's response. An outdated peer is notified, since it may never call this node.
pub(super) async fn check_runs(
    connection: &dyn LinkConnection,
    own: &LocalIdentity,
    (target, greeting): (NodeId, &Greeting),
    expected: Option<&Expected>,
) -> Result<(), String> {
    let Some(Err(refusal)) = own.runs.as_ref().map(|runs| runs.check_runs(greeting, expected))
    else {
        return Ok(());
    };
    let reason = refusal.reason(target);
    if refusal == Refusal::Outdated {
        // A lost notice is repeated on the next attempt.
        let _ = ask(connection, &Call::Outdated { reason: reason.clone() }).await;
    }
    Err(reason)
}
