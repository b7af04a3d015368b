//! Checkpoint scheduling and the log purge that follows.
//!
//! A checkpoint is due when dirty memory exceeds half its limit, or by the store's [`Schedule`]. openraft receives it as
//! its latest snapshot, and the log before it is [purged](crate::purge). A node that is [quiet](Quiet) after a burst writes one too,
//! and frees its caches.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::Raft;
use openraft::async_runtime::WatchReceiver as _;
use roost_storage::log::Log;
use roost_storage::store::{AppliedState, Chore, LogTail, Quiet, Schedule, Store};
use tokio::time::Instant;

use crate::host;
use crate::jobs::{self, Job, Jobs};
use crate::pressure::Pressure;
use crate::purge::{LogStart, Purge};
use crate::state_machine::StateMachine;
use crate::types::{NodeId, TypeConfig};

/// Maximum entries between checkpoints, which bounds replay after a restart. A much lower value would raise the
/// checkpoint cost per message.
const DUE_ENTRIES: u64 = 100_000;
/// Interval between removals of the store's obsolete files.
const TIDY_INTERVAL: Duration = Duration::from_secs(10);
/// Checkpoint poll interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How early a node checkpoints, in eighths of the threshold, for
/// [`StoreOptions::checkpoint_early`](roost_storage::store::StoreOptions::checkpoint_early). All replicas apply the same
/// entries, so without staggering they would checkpoint together, and all be slow to acknowledge.
pub fn early(node_id: NodeId) -> u8 {
    // Spreads both three and five consecutive IDs over the whole range.
    [0, 3, 6, 1, 4][usize::try_from(node_id % 5).unwrap_or_default()]
}

/// A node's [`DUE_ENTRIES`], staggered a quarter as much as the size threshold, since entry counts never settle into a
/// fixed phase.
pub(crate) fn due_entries(node_id: NodeId) -> u64 {
    DUE_ENTRIES / 32 * (32 - u64::from(early(node_id)))
}

pub(crate) fn job() -> Job {
    Job::every("checkpoints", POLL_INTERVAL).limit_minutes(30).when_idle(10 * POLL_INTERVAL)
}

/// Runs until the store stops, or openraft does.
pub(crate) async fn run(
    jobs: Jobs,
    (store, log): (Arc<Store>, Arc<Log>),
    raft: Raft<TypeConfig, StateMachine>,
    mut schedule: Schedule,
    mut purge: Purge,
    log_start: LogStart,
) {
    let mut pressure = Pressure::watch(store.clone());
    let (started, mut tidied) = (Instant::now(), Instant::now());
    // The log's tail at the last checkpoint that openraft was given. Others, such as a backup's, purge nothing.
    let mut covered = LogTail { entries: entries(&store.checkpoint_state()), bytes: 0 };
    let (mut reclaiming, mut quiet) = (host::spawn(async {}), Quiet::default());
    loop {
        let has_memory_pressure = tokio::select! {
            biased;
            signal = pressure.next() => match signal {
                Some(()) => true,
                None => return,
            },
            _ = jobs::tick() => false,
        };
        let old = purge.upto(&raft.metrics().borrow_watched());
        if let Some(upto) = old {
            if raft.trigger().purge_log(upto).await.is_err() {
                return;
            }
            log_start.purge(upto);
        }
        let is_scarce = purge.is_low_on_space.load(Ordering::Relaxed);
        if tidied.elapsed() >= TIDY_INTERVAL {
            tidied = Instant::now();
            let (store, log) = (store.clone(), log.clone());
            drop(host::run_blocking(move || tidy(&store, &log, is_scarce)).await);
        }
        let now = started.elapsed();
        if !reclaiming.is_finished() {
            schedule.reclaiming(now);
        }
        let end =
            LogTail { entries: entries(&store.applied_state()), bytes: log.stats().written_bytes };
        let tail = LogTail {
            entries: end.entries.saturating_sub(covered.entries),
            bytes: end.bytes - covered.bytes,
        };
        let chore = schedule.next(&store, now, tail, is_scarce);
        let is_quiet = quiet.follows_burst(&store, now);
        if chore.is_none() && !has_memory_pressure && !is_quiet {
            continue;
        }
        // Bypass openraft, which may be blocked on an apply that is waiting for memory.
        let working = store.clone();
        let checkpoint = move || {
            working.checkpoint()?;
            if is_quiet { working.release_memory() } else { Ok(()) }
        };
        if is_quiet {
            log.release_cache();
        }
        if jobs::report(host::background(checkpoint).await).is_none() {
            continue;
        }
        schedule.checkpointed(started.elapsed());
        covered = end;
        if matches!(chore, Some(Chore::Reclaim(_))) && store.needs_rebuilds() {
            store.request_rebuild();
        } else if let Some(Chore::Reclaim(goal)) = chore {
            let store = store.clone();
            let reclaim = move || store.reclaim_for(goal);
            // A failure has stopped the store, which reports it.
            let work = async move {
                drop(if is_scarce {
                    host::blocking(reclaim).await
                } else {
                    host::background(reclaim).await
                });
            };
            // One step compacts the whole store.
            let job = Job::on_demand("reclaim").limit_minutes(24 * 60);
            reclaiming = jobs.spawn_critical(job, work.boxed());
        }
        if raft.trigger().snapshot().await.is_err() {
            return;
        }
    }
}

fn entries(state: &AppliedState) -> u64 {
    state.applied.map_or(0, |position| position.index + 1)
}

/// Removes replaced tables and, on a nearly full disk, the log files that are kept for reuse.
fn tidy(store: &Store, log: &Log, is_scarce: bool) {
    // A failure has stopped the store, which reports it.
    drop(store.tidy());
    if is_scarce
        && log.stats().recycled_bytes > log.segment_bytes()
        && let Err(fault) = log.remove_recycled()
    {
        store.fail(&fault);
    }
}
