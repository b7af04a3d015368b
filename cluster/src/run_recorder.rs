//! The task that persists this node's progress and announces it to peers, so that they can [detect](crate::runs) a
//! restart from a stale copy of its data directory.
//!
//! A *run* is one start of the node. Its *step* counter advances with the term and the log.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use tokio::time::{Instant, timeout};

use crate::group::Group;
use crate::runs::Runs;
use crate::wire::Call;

/// Poll interval for the term and the log.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum interval between steps caused by log growth. A new term causes a step at once.
const STEP_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for announcing a step to a peer.
const NOTIFY_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) fn job() -> Job {
    Job::every("run_record", POLL_INTERVAL)
}

/// Records this node's run and announces it to peers. Stops the node if it turns out to be outdated.
pub(crate) async fn run(group: &Group, runs: &Arc<Runs>) {
    let (mut stepped, mut stepped_at) = (None, Instant::now());
    loop {
        runs.attach(&group.replica);
        if let Some(reason) = runs.outdated() {
            tracing::error!("this node is stopping: {reason}");
            return group.replica.stop(reason).await;
        }
        let status = group.replica.status();
        runs.record_acknowledged(&status);
        let (term, last_log) = *stepped.get_or_insert((status.term, status.last_log));
        let has_grown = last_log != status.last_log && stepped_at.elapsed() >= STEP_INTERVAL;
        let takes_step = group.replica.has_peers() && (term != status.term || has_grown);
        if takes_step {
            (stepped, stepped_at) = (Some((status.term, status.last_log)), Instant::now());
        }
        if runs.tidy(&group.replica, takes_step) {
            let (before, saving) = (runs.durable_run(), runs.clone());
            let is_saved = host::run_blocking(move || saving.save()).await.unwrap_or(false);
            if is_saved && before != runs.durable_run() {
                host::spawn(announce(group.clone(), runs.clone()));
            }
        }
        // Poll after a notification or a timeout.
        let _ = jobs::idle(timeout(POLL_INTERVAL, runs.changed())).await;
    }
}

async fn announce(group: Group, runs: Arc<Runs>) {
    let call = Call::Greeting(runs.greeting(group.transport.own_hello()));
    let deadline = group.deadline(NOTIFY_TIMEOUT);
    let (transport, call) = (&group.transport, &call);
    // An unreachable peer gets it in the next handshake.
    let calls = group.peers().map(|(id, member)| async move {
        transport.call_if_supported(id, &member, call, deadline).await
    });
    join_all(calls).await;
}
