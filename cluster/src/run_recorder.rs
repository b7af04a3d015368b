//! The task that persists this node's progress and announces it to peers, so that they can [detect](crate::runs) a
//! restart from a stale copy of its data directory.
//!
//! A *run* is one start of the node. Its *step* counter advances with the term and the commit index.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use tokio::time::Instant;

use crate::group::Group;
use crate::runs::Runs;
use crate::wire::Call;

/// Poll interval for the term and the log.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum interval between steps caused by commits. A new term causes a step at once.
const STEP_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for announcing a step to a peer.
const NOTIFY_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) fn job() -> Job {
    Job::every("run_record", POLL_INTERVAL).sleeps_when_idle()
}

/// Records this node's run and announces it to peers. Stops the node if it turns out to be outdated.
pub(crate) async fn run(group: &Group, runs: &Arc<Runs>) {
    let (mut stepped, mut stepped_at) = (None, Instant::now());
    let mut previous = group.replica.status();
    loop {
        runs.attach(&group.replica);
        if let Some(reason) = runs.outdated() {
            tracing::error!("this node is stopping: {reason}");
            return group.replica.stop(reason).await;
        }
        let status = group.replica.status();
        runs.record_acknowledged(&status);
        runs.record_followed(&std::mem::replace(&mut previous, status.clone()), &status);
        // A node that is alone can lengthen its log, but commits nothing. So a resumed one cannot catch up on its steps.
        let (term, committed) = *stepped.get_or_insert((status.term, status.committed));
        let has_grown = committed != status.committed && stepped_at.elapsed() >= STEP_INTERVAL;
        let takes_step = group.replica.has_peers() && (term != status.term || has_grown);
        if takes_step {
            (stepped, stepped_at) = (Some((status.term, status.committed)), Instant::now());
        }
        if runs.tidy(&group.replica, takes_step) {
            let (before, saving) = (runs.durable_run(), runs.clone());
            let is_saved = host::run_blocking(move || saving.save()).await.unwrap_or(false);
            if is_saved && before != runs.durable_run() {
                host::spawn(announce(group.clone(), runs.clone()));
            }
        }
        let is_step_pending = stepped.is_some_and(|(_, committed)| committed != status.committed);
        let is_due = is_step_pending && group.replica.has_peers();
        tokio::select! {
            biased;
            _ = if is_due { jobs::tick_after(POLL_INTERVAL) } else { jobs::tick() } => {}
            () = runs.changed() => {}
        }
    }
}

async fn announce(group: Group, runs: Arc<Runs>) {
    let call = Call::Greeting(runs.greeting(group.transport.own_hello()));
    let deadline = group.deadline(NOTIFY_TIMEOUT);
    let (transport, call) = (&group.transport, &call);
    // An unreachable peer gets it in the next handshake.
    let calls = group.peers().map(|(id, member)| async move {
        transport.call(id, Some(&member), call, deadline).await.ok()
    });
    join_all(calls).await;
}
