//! The first exchange on a connection, as its calling side has it.

use roost_raft::NodeId;
use roost_storage::codec;
use roost_storage::store::Thresholds;

use super::link::LinkConnection;
use super::{Own, PEER_VERSION};
use crate::runs::{Greeting, Refusal};
use crate::wire::{self, Answer, Call};

/// One call over a connection that is not in use yet.
pub(super) async fn ask(connection: &dyn LinkConnection, call: &Call) -> Result<Answer, String> {
    let answer = connection.exchange(vec![codec::encode(call).into()]).await;
    wire::decode("peer response", &answer.map_err(|error| error.to_string())?)
        .map_err(|error| error.to_string())
}

/// Says who this node is; with its runs, if the peer understands them.
pub(super) async fn greet(connection: &dyn LinkConnection, own: &Own) -> Result<Answer, String> {
    let hello = (own.hello)();
    let call = match own.runs.as_ref().filter(|_| connection.version() >= PEER_VERSION) {
        Some(runs) => Call::Greeting(runs.greeting(hello)),
        None => Call::Hello(hello),
    };
    let call = match own.thresholds {
        Thresholds::SHIPPED => call,
        thresholds => Call::WithThresholds { thresholds, greeting: codec::encode(&call).into() },
    };
    ask(connection, &call).await
}

/// Judges the runs that a peer answered with. An outdated one is told: it may never call this node itself.
pub(super) async fn judge(
    connection: &dyn LinkConnection,
    own: &Own,
    (target, greeting): (NodeId, &Greeting),
) -> Result<(), String> {
    let Some(Err(refusal)) = own.runs.as_ref().map(|runs| runs.judge(greeting)) else {
        return Ok(());
    };
    let reason = refusal.reason(target);
    if refusal == Refusal::Outdated {
        // If it did not hear, it is told again with the next attempt.
        let _ = ask(connection, &Call::Outdated { reason: reason.clone() }).await;
    }
    Err(reason)
}
