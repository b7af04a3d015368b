//! The periodic health check, and what the leader does with its results.
//!
//! Every few seconds, each node asks its peers for their clock, their newest supported state machine version, and their
//! state digests ([`Health`]). It then acts on the verdicts of [`agreement`]:
//!
//! - A node whose state diverges from the majority's stops, to repair itself from a peer. Without a majority, all raise
//!   an alarm and keep serving.
//! - A node whose clock disagrees with the majority's steps down and does not campaign. Without a majority on the time,
//!   a node still leads.
//! - The loss of a peer or of the quorum is [logged](crate::health::reachability).
//! - While a disk is full, commands that grow the store are rejected ([`disk`](crate::disk)).
//! - The leader [activates](crate::activation) a newer version. It also proposes its clock status, which permanent
//!   deletions wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::jobs::{self, Job};
use roost_raft::{NodeId, ReplicaStatus, TransportError, host};
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::store::Times;
use roost_storage::{Gather as _, version};
use tokio::time::{Instant, timeout};

use crate::activation;
use crate::clock::{ClusterClock, Reading};
use crate::disk::Disks;
use crate::disk::policy::Consumer;
use crate::disk::space::DiskSpace;
use crate::group::Group;
use crate::health::agreement::{self, ClockComparison, ClockTrust};
use crate::health::clock_check::ClockCheck;
use crate::health::digests::Digests;
use crate::health::reachability::Reachability;
use crate::membership::address;
use crate::membership::change::Membership;
use crate::membership::handover::Handover;
use crate::wire::{Answer, Call, Health, millis};

/// Health poll interval.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The poll interval while action is pending: initially, and while this node must not lead.
const FAST_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest poll interval, while a burst could fill a disk.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The interval and number of the first polls after startup, while a newer version awaits activation.
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(100);
const STARTUP_POLLS: usize = 20;
/// Peer response timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Polls the peers, and passes their reports to the components that evaluate them.
pub(crate) struct Monitor {
    pub(crate) group: Group,
    pub(crate) clock: Arc<ClusterClock>,
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) digests: Arc<Digests>,
    pub(crate) disks: Arc<Disks>,
    pub(crate) reachability: Arc<Reachability>,
    pub(crate) handover: Handover,
    pub(crate) membership: Arc<Membership>,
    /// The epoch ID that this process logs when it leads.
    pub(crate) epoch: u64,
}

pub(crate) fn job() -> Job {
    Job::every("peer_health", POLL_INTERVAL)
}

pub(crate) async fn run(monitor: &Monitor) {
    let (mut pause, mut startup_polls) = (STARTUP_POLL_INTERVAL, STARTUP_POLLS);
    loop {
        let reason_to_poll = async {
            if !jobs::tick_after(pause.min(FAST_POLL_INTERVAL)).await {
                return;
            }
            let rest = pause.saturating_sub(FAST_POLL_INTERVAL);
            let _ = jobs::idle(timeout(rest, monitor.await_failure_or_growth())).await;
        };
        tokio::select! {
            biased;
            () = reason_to_poll => {}
            () = monitor.await_burst() => {}
        }
        if !jobs::is_wanted() {
            return;
        }
        pause = monitor.poll().await;
        if startup_polls > 0 && monitor.group.store().active_version() < version::NEWEST {
            (pause, startup_polls) = (STARTUP_POLL_INTERVAL, startup_polls - 1);
        }
        // No client is served until the leader has polled.
        if monitor.group.store().is_below_floor() {
            let has_leader = monitor.group.replica.leader().is_some();
            pause = pause.min(if has_leader { STARTUP_POLL_INTERVAL } else { FAST_POLL_INTERVAL });
        }
    }
}

impl Monitor {
    /// Waits until a call has failed, which may be the first sign of a lost peer, or the disks must be measured early.
    async fn await_failure_or_growth(&self) {
        let growth = async {
            while !self.disks.is_significant(self.disks.admission.unmeasured(self.group.store())) {
                self.group.jobs().sleep(FAST_POLL_INTERVAL, POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            _ = self.group.transport.wait_for_failure() => {}
            () = growth => {}
        }
    }

    /// Waits until the disks must be measured at once.
    async fn await_burst(&self) {
        let earliest = Instant::now() + MIN_POLL_INTERVAL;
        self.disks.admission.until_due().await;
        tokio::time::sleep_until(earliest).await;
    }

    /// Polls all nodes. Returns the delay until the next poll.
    async fn poll(&self) -> Duration {
        let status = self.group.replica.status();
        let voters: BTreeSet<NodeId> = status.voters.iter().copied().gather();
        self.group.transport.record_members(&status.members);
        // Before the first answer: the clock may jump while a later one is waited for.
        let began = (Instant::now(), host::unix_ms());
        let (answers, ahead_ms, readings) = fetch_health(&self.group).await;
        let clocks = agreement::clocks(self.group.node_id, &voters, &ahead_ms);
        self.clock.compared(clocks.clone(), readings);
        self.clock.follow(self.group.node_id, self.group.replica.leader());
        // Peers no longer answer a removed node, and its removal is already logged.
        if self.group.transport.removal().stops() {
            return POLL_INTERVAL;
        }
        let received = answers
            .iter()
            .map(|(id, answer)| (*id, answer.as_ref().map(drop).map_err(String::clone)));
        let in_doubt = self.reachability.update(&self.group, &voters, &received.gather(), ahead_ms);
        let reports: BTreeMap<NodeId, Health> =
            answers.into_iter().filter_map(|(id, answer)| Some((id, answer.ok()?))).gather();
        address::announce(&self.membership, &reports.keys().copied().gather()).await;
        let scarce = self.check_disks(&reports).await;
        if in_doubt || scarce {
            self.group.jobs().wake();
        }
        let pause = self.act_on_reports(&status, &voters, &reports, (clocks, began)).await;
        if in_doubt || scarce { pause.min(FAST_POLL_INTERVAL) } else { pause }
    }

    /// Records this node's disk usage and the peers' reports. Returns whether any disk is nearly full.
    async fn check_disks(&self, reports: &BTreeMap<NodeId, Health>) -> bool {
        let peer_disks = reports.iter().filter_map(|(id, health)| Some((*id, health.space?)));
        let mut disks: BTreeMap<NodeId, DiskSpace> = peer_disks.gather();
        let demand = self.disks.admission.demand(self.group.store());
        let own = self.disks.measure(self.group.store()).await;
        disks.extend(own.map(|gauge| (self.group.node_id, gauge.usage.space())));
        // The next checkpoint must still fit beside the log.
        let unwritten = self.group.store().tier_stats().dirty_bytes as u64;
        let is_scarce =
            own.is_some_and(|gauge| gauge.with_more_stored(unwritten).usage.space().is_scarce());
        self.group.replica.note_scarce_disk(is_scarce);
        let (replicas, disks) =
            disks.into_iter().partition(|(id, _)| self.group.replica.is_replica(*id));
        self.disks.record_replicas(replicas);
        let is_any_scarce = self.disks.record_space(disks) || is_scarce;
        self.disks.admission.measured(demand, self.disks.tightest(), reports.len() + 1);
        self.disks.admission.check(self.group.store());
        if let Some(gauge) = own {
            let space = gauge.usage.space().with_more(unwritten);
            let [spare, max] = [Consumer::SpareLog, Consumer::Transfer]
                .map(|consumer| space.with_less(gauge.usage.log).available(consumer));
            self.group.replica.note_log_space(spare, max);
            let [spare, max] =
                [Consumer::Optional, Consumer::Transfer].map(|it| space.available(it));
            self.group.store().note_copy_space(spare, max);
            let voters = reports.keys().copied().filter(|id| self.group.replica.has_vote(*id));
            self.disks.compare(gauge.usage, voters);
        }
        is_any_scarce
    }

    /// Acts on the peers' reports. Returns the delay until the next poll.
    async fn act_on_reports(
        &self,
        status: &ReplicaStatus,
        voters: &BTreeSet<NodeId>,
        reports: &BTreeMap<NodeId, Health>,
        (clocks, began): (ClockComparison, (Instant, u64)),
    ) -> Duration {
        self.digests.compare(&self.group.replica, voters, reports);

        self.clock_check.compared(clocks.clone(), began);
        let contradicted = clocks.trust == ClockTrust::Contradicted;
        self.group.replica.stand_aside(contradicted);
        if !self.group.is_leader() {
            self.clock_check.record_following();
            return if contradicted { FAST_POLL_INTERVAL } else { POLL_INTERVAL };
        }
        if contradicted && self.clock_check.may_hand_over(status.term) {
            if let Some(successor) = self.handover.successor(status, clocks.majority) {
                tracing::warn!(successor, "this node's clock is wrong: transferring leadership");
                self.group.replica.transfer_leader(successor).await;
            }
            return FAST_POLL_INTERVAL;
        }
        self.clock_check.record_leading();
        if self.group.store().active_version() < version::NEWEST {
            activation::advance(&self.group, reports, self.epoch).await;
            return FAST_POLL_INTERVAL;
        }
        let Times { now_ms, settled_ms } = self.group.store().times();
        if now_ms.abs_diff(settled_ms) > CLOCK_SKEW_MS {
            self.clock_check.propose(&self.group).await;
        }
        POLL_INTERVAL
    }
}

/// Each peer's health report or error.
type Answers = BTreeMap<NodeId, Result<Health, String>>;

/// Fetches each peer's health report and clock offset.
async fn fetch_health(
    group: &Group,
) -> (Answers, BTreeMap<NodeId, i64>, BTreeMap<NodeId, Reading>) {
    let requests = group.peers().map(|(id, member)| async move {
        let call = Call::Health { shard: group.shard };
        let deadline = group.deadline(RESPONSE_TIMEOUT);
        let ask = || group.transport.call(id, Some(&member), &call, deadline);
        let (mut began, mut answer) = (Instant::now(), ask().await);
        // Raft calls that wait for the peer's disk time out, and close the connection that this call shares.
        if matches!(answer, Err(TransportError::Lost(_))) {
            (began, answer) = (Instant::now(), ask().await);
        }
        let health = match answer {
            Ok(Answer::Health(health)) => health,
            Ok(_) => return (id, Err("it does not respond".to_owned()), None),
            Err(why) => return (id, Err(why.to_string()), None),
        };
        // Assume that the peer read its clock halfway through the round trip.
        let then_ms = host::unix_ms().saturating_sub(millis(began.elapsed() / 2));
        let ahead_ms = i64::try_from(i128::from(health.unix_ms) - i128::from(then_ms));
        let reading = Reading::of(health.unix_ms, began.elapsed());
        (id, Ok(health), Some((ahead_ms.unwrap_or(i64::MAX), reading)))
    });
    let answers = join_all(requests).await;
    let clocks = || answers.iter().filter_map(|(id, _, clock)| Some((*id, (*clock)?)));
    let ahead_ms = clocks().map(|(id, (ahead_ms, _))| (id, ahead_ms)).gather();
    let readings = clocks().map(|(id, (_, reading))| (id, reading)).gather();
    (answers.into_iter().map(|(id, health, _)| (id, health)).gather(), ahead_ms, readings)
}
