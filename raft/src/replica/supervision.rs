//! The replica's background jobs, and its behaviour while its disk hangs.

use futures_util::FutureExt as _;
use roost_storage::activity::Activity;

use super::Replica;
use crate::jobs::{self, Job, Jobs};
use crate::types::NodeId;

#[derive(Clone, Copy, Default)]
pub(super) struct DiskState {
    is_hung: bool,
    /// Whether the disk is hung and another voter could lead.
    resigns: bool,
}

const FLOOR_POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(20);

impl Replica {
    /// The node's supervisor. The jobs of this group stop with the replica.
    pub fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    /// The writes that wait for the disk.
    pub fn disk_writes(&self) -> &Activity {
        &self.writes
    }

    /// While the disk hangs, this replica refuses its peers' requests and does not claim to lead.
    pub fn set_disk_hung(&self, is_hung: bool) {
        let resigns = is_hung && self.status().voters.len() > 1;
        self.disk.send_replace(DiskState { is_hung, resigns });
    }

    /// See [`Self::set_disk_hung`].
    pub fn is_disk_hung(&self) -> bool {
        self.disk.borrow().is_hung
    }

    /// openraft reports a lost leadership only once the new term is on the disk.
    pub(super) fn has_resigned(&self, leader: NodeId) -> bool {
        leader == self.node_id() && self.disk.borrow().resigns
    }

    pub(super) fn supervise(&self, applying: Activity) {
        self.stopper.start(&self.jobs);
        self.jobs
            .spawn(Job::on_demand("leadership"), self.clone(), |it| it.follow_leadership().boxed());
        self.jobs.spawn(Job::on_demand("idleness"), self.clone(), |it| {
            it.jobs.follow_idleness(|| it.is_settled()).boxed()
        });
        // Applying may wait for a checkpoint, and that for a compaction.
        for (name, minutes, activity) in [
            ("log_writer", 2, self.writes.clone()),
            ("log_preallocation", 10, self.log.preallocation()),
            ("apply", 10, applying),
            ("compaction", 60, self.store.compaction()),
        ] {
            self.jobs
                .watch_thread(Job::on_demand(name).critical().limit_minutes(minutes), activity);
        }
    }

    /// Waits until the [floor](roost_storage::version::FLOOR) is active here.
    pub async fn reach_floor(&self) {
        while self.store().is_below_floor() {
            tokio::time::sleep(FLOOR_POLL_INTERVAL).await;
        }
    }

    /// Whether it has a leader, and has applied its whole log.
    fn is_settled(&self) -> bool {
        let status = self.status();
        status.leader.is_some() && status.applied >= status.last_log && self.incoming().is_none()
    }

    /// Tells the supervisor whether this node leads, and when the replica has stopped. Below the
    /// [floor](roost_storage::version::FLOOR), the leader's jobs do not start.
    async fn follow_leadership(&self) {
        let (mut leadership, mut disk) = (self.leadership.clone(), self.disk.subscribe());
        loop {
            let leads = self.leader() == Some(self.node_id());
            let awaits_floor = leads && self.store().is_below_floor();
            self.jobs.set_leading(leads && !awaits_floor);
            self.jobs.wake();
            let is_running = jobs::idle(async {
                tokio::select! {
                    biased;
                    changed = leadership.changed() => changed.is_ok(),
                    _ = disk.changed() => true,
                    () = self.reach_floor(), if awaits_floor => true,
                }
            });
            if !is_running.await {
                self.jobs.set_leading(false);
                return self.jobs.stop();
            }
        }
    }
}
