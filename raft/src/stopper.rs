//! Stops the replica on faults that openraft does not see.
//!
//! openraft stops when its own storage calls fail. But the store can also fail during client reads and snapshot
//! transfers, and the log during background work such as removing purged files. An idle leader would keep leading on
//! such a disk, so a job polls for faults.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::Raft;
use roost_storage::Fault;
use roost_storage::log::Log;
use roost_storage::store::Store;

use crate::jobs::{self, Job, Jobs};
use crate::state_machine::StateMachine;
use crate::types::TypeConfig;

/// Fault poll interval.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Stops one replica. Clones share the reason.
#[derive(Clone)]
pub(crate) struct Stopper {
    raft: Raft<TypeConfig, StateMachine>,
    store: Arc<Store>,
    log: Arc<Log>,
    reason: Arc<OnceLock<String>>,
}

impl Stopper {
    pub(crate) fn new(
        raft: Raft<TypeConfig, StateMachine>,
        store: Arc<Store>,
        log: Arc<Log>,
    ) -> Self {
        Self { raft, store, log, reason: Arc::default() }
    }

    /// The fault that stopped the replica.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason.get().cloned()
    }

    /// Stops store and replica.
    pub(crate) async fn stop(&self, fault: &Fault) {
        // The caller may be a job, which does not outlive the replica.
        let _ = self.reason.set(fault.to_string());
        self.store.fail(fault);
        self.shut_down().await;
    }

    /// Stops the replica alone, for this reason.
    pub(crate) async fn stop_raft(&self, reason: &str) {
        // Set once; a second fault would be a consequence of the first.
        let _ = self.reason.set(reason.to_owned());
        self.shut_down().await;
    }

    pub(crate) async fn shut_down(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "the replica did not stop cleanly");
        }
    }

    /// Starts the job that stops the replica at a fault, or after a critical job has panicked.
    pub(crate) fn start(&self, jobs: &Jobs) {
        let job = Job::every("watchdog", POLL_INTERVAL).when_idle(8 * POLL_INTERVAL);
        jobs.spawn(job, (self.clone(), jobs.clone()), |(it, jobs)| it.watch(jobs).boxed());
    }

    async fn watch(&self, jobs: &Jobs) {
        while jobs::tick().await {
            let fault = self.store.fault().map(str::to_owned).or_else(|| self.log.fault());
            if let Some(reason) = fault.or_else(|| jobs.review()) {
                return self.stop_raft(&reason).await;
            }
        }
    }
}
