//! A node's part in [eviction](roost_storage::eviction): it returns space to its disk, and begins a round if that is
//! not enough.
//!
//! Before each round, and so also after each restart, the node reclaims what was already deleted and measures again.
//! Only the log says whether a round runs and whose space is awaited. The leader does the deleting
//! ([`letting_go`](crate::letting_go)).

use std::io;
use std::sync::Weak;
use std::time::Duration;

use roost_raft::host;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::eviction::{EvictStep, Eviction};
use roost_storage::store::{EvictionPlan, EvictionSurvey};
use tokio::time::{Instant, sleep};

use crate::forward::Route;
use crate::shortage::{EvictionBlocked, Gauge, Need};
use crate::{Cluster, Inner};

/// The rules of the log that know eviction rounds.
const RULES: u32 = 6;
/// Between two looks at the newest measurement.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long a node that could not evict waits before it tries again, at least.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// It also waits this many times as long as the attempt took.
const REST: u32 = 9;
/// How long a step may take to be committed.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What a node remembers between two looks. Losing it costs one more compaction, and no message.
#[derive(Default)]
struct Evictor {
    /// The number of rounds whose space this process has reclaimed, or that were over before it started.
    reclaimed_rounds: Option<u64>,
    /// Whether this process has had the engine reclaim space. An earlier one may have left some.
    has_reclaimed: bool,
    /// The last attempt that was blocked: on which version of the state, why, and when it is repeated.
    blocked: Option<(u64, EvictionBlocked, Instant)>,
    /// The round that ran at the last look, and the bytes that this node got back while it did.
    running: Option<(u64, u64)>,
    /// When space is reclaimed for a full replica again, at the earliest.
    relieves_at: Option<Instant>,
}

/// Looks again and again, until the node is gone or has stopped.
pub(crate) async fn run(node: Weak<Inner>) {
    let mut evictor = Evictor::default();
    loop {
        sleep(LOOK_EVERY).await;
        let Some(inner) = node.upgrade() else { return };
        let cluster = Cluster { inner };
        // A fault has stopped the store, which says so itself.
        let Ok(blocked) = evictor.look(&cluster).await else { return };
        cluster.inner.route.upkeep.rooms.note_blocked(cluster.node_id(), blocked);
    }
}

impl Evictor {
    /// Does what is due; returns what keeps this node from evicting although it is short of space.
    async fn look(&mut self, cluster: &Cluster) -> io::Result<Option<EvictionBlocked>> {
        let route = &cluster.inner.route;
        let Some(gauge) = route.upkeep.rooms.gauge() else { return Ok(None) };
        let store = cluster.store().clone();
        let read = move || store.view(|view| Ok((view.oldest()?.goes, view.eviction()?)));
        let (enabled, eviction) = host::blocking(read).await?;
        let enabled = enabled && may_begin(route);
        let is_awaited = eviction.waiting.is_some_and(|it| it.node == route.node_id);
        let unfinished = u64::from(eviction.is_running() || is_awaited);
        let reclaimed = *self.reclaimed_rounds.get_or_insert(eviction.rounds - unfinished);
        if eviction.is_running() {
            let early = self.returned_during(eviction);
            // Only space that came from elsewhere ends a round early.
            if is_awaited && gauge.with_more_stored(early.unwrap_or(0)).is_relieved() {
                submit(cluster, eviction, EvictStep::Recovered).await;
            } else if let Some(early) = early
                && gauge.usage.room().is_scarce()
                && gauge.is_progress(cluster.store().letting_go_bytes())
            {
                // The round lasts, perhaps for many queues. The space of what it has deleted does not wait for them.
                let peak = self.reclaim(route, gauge, true).await?;
                let left =
                    route.upkeep.measure(cluster.store()).await.map_or(peak, |it| it.usage.store);
                self.running = Some((eviction.rounds, early + peak.saturating_sub(left)));
            } else {
                self.running = Some((eviction.rounds, early.unwrap_or(0)));
            }
            return Ok(None);
        }
        self.relieve_replicas(route, gauge).await?;
        let is_owed = reclaimed != eviction.rounds;
        let need = if enabled { gauge.need() } else { Need::Nothing };
        if !is_owed && !is_awaited {
            let blocked = match need {
                Need::Nothing => Some(None),
                Need::OtherFiles => Some(Some(EvictionBlocked::OtherFiles)),
                Need::Evict { .. } if cluster.store().rules() < RULES => {
                    Some(Some(EvictionBlocked::Upgrading))
                }
                Need::Evict { .. } => None,
            };
            if let Some(blocked) = blocked {
                self.blocked = None;
                return Ok(blocked);
            }
        }
        if let Some((version, why, until)) = self.blocked
            && version == eviction.version
            && gauge.is_short()
            && Instant::now() < until
        {
            return Ok(Some(why).filter(|_| enabled));
        }
        let began = Instant::now();
        let peak = self.reclaim(route, gauge, is_owed || is_awaited && gauge.is_short()).await?;
        self.reclaimed_rounds = Some(eviction.rounds);
        let peak = peak + self.returned_during(eviction).unwrap_or(0);
        let blocked = decide(cluster, eviction, enabled, peak).await?;
        let until = Instant::now() + RETRY_AFTER.max(REST * began.elapsed());
        self.blocked = blocked.map(|why| (eviction.version, why, until));
        Ok(blocked.filter(|_| enabled))
    }

    /// The bytes that this node got back while the newest round ran; `None` if no look has met it running.
    fn returned_during(&self, eviction: Eviction) -> Option<u64> {
        self.running.filter(|(round, _)| *round == eviction.rounds).map(|(_, bytes)| bytes)
    }

    /// Returns the space of what was deleted, if the rest would fit on a full replica. A replica waits for the voters to take
    /// less, and then gets a small snapshot instead of the log that filled it. On the replica itself, this ends the shortage.
    async fn relieve_replicas(&mut self, route: &Route, gauge: Gauge) -> io::Result<()> {
        let (store, began) = (route.replica.store(), Instant::now());
        let Some(replica) = route.upkeep.rooms.largest_full_replica() else { return Ok(()) };
        let live = gauge.usage.store.saturating_sub(store.letting_go_bytes());
        let helps = replica.holds(live) && !replica.holds(gauge.usage.own());
        if helps && self.relieves_at.is_none_or(|at| at <= began) {
            self.reclaim(route, gauge, live < gauge.usage.store).await?;
            route.replica.shorten_log().await;
            self.relieves_at = Some(Instant::now() + RETRY_AFTER.max(REST * began.elapsed()));
        }
        Ok(())
    }

    /// Returns to the disk whatever needs no deletion; tells the most that the store took on the way.
    async fn reclaim(&mut self, route: &Route, gauge: Gauge, is_owed: bool) -> io::Result<u64> {
        let store = route.replica.store();
        let stored = async || route.upkeep.measure(store).await.map_or(0, |it| it.usage.store);
        let before = stored().await;
        let working = store.clone();
        host::blocking(move || working.checkpoint()).await?;
        let peak = before.max(stored().await);
        if is_owed || !self.has_reclaimed || gauge.is_progress(store.letting_go_bytes()) {
            let working = store.clone();
            host::blocking(move || working.reclaim()).await?;
        }
        self.has_reclaimed = true;
        if gauge.is_short() && gauge.spare_log() > 0 {
            route.replica.shorten_log().await;
        }
        Ok(peak)
    }
}

/// Whether this node's disk is a reason to delete on all nodes. A replica's is not, and a node that has not yet read its own
/// membership may be one.
fn may_begin(route: &Route) -> bool {
    route.replica.is_member(route.node_id) && !route.replica.is_replica(route.node_id)
}

/// Measures again after space was reclaimed, and takes the next step. `eviction` was read before that, so the step is
/// refused if anything was evicted in between.
async fn decide(
    cluster: &Cluster,
    eviction: Eviction,
    enabled: bool,
    peak: u64,
) -> io::Result<Option<EvictionBlocked>> {
    let route = &cluster.inner.route;
    let Some(gauge) = route.upkeep.measure(route.replica.store()).await else { return Ok(None) };
    let gauge = gauge.with_held_log();
    let held = gauge.usage.own();
    if let Some(awaited) = eviction.waiting.filter(|awaited| awaited.node == route.node_id) {
        let returned =
            peak.saturating_sub(gauge.usage.store).max(awaited.held.saturating_sub(held));
        if gauge.is_short() && !gauge.is_progress(returned) {
            return Ok(Some(EvictionBlocked::SpaceNotBack));
        }
        submit(cluster, eviction, EvictStep::Recovered).await;
        return Ok(None);
    }
    if !enabled {
        return Ok(None);
    }
    // A node that does not answer is not waited for: this one has reclaimed its own share of that round.
    let awaited = eviction.waiting.and_then(|awaited| route.upkeep.rooms.of(awaited.node));
    if awaited.is_some() && gauge.is_short() {
        return Ok(Some(EvictionBlocked::SpaceNotBack));
    }
    match plan(route, gauge, eviction).await? {
        Ok(Some(EvictionPlan { before_ms, messages, bytes })) => {
            let begin = EvictStep::Begin { before_ms, node: route.node_id, held };
            if submit(cluster, eviction, begin).await {
                tracing::warn!(
                    messages,
                    bytes,
                    before_ms,
                    "this node's disk is nearly full: evicting the oldest messages on all nodes"
                );
            }
            Ok(None)
        }
        Ok(None) => Ok(None),
        Err(blocked) => Ok(Some(blocked)),
    }
}

/// The round that a node needs, if it needs one, or why there can be none.
pub type Forecast = Result<Option<EvictionPlan>, EvictionBlocked>;

async fn plan(route: &Route, gauge: Gauge, eviction: Eviction) -> io::Result<Forecast> {
    let (wanted, least) = match gauge.need() {
        Need::Nothing => return Ok(Ok(None)),
        Need::OtherFiles => return Ok(Err(EvictionBlocked::OtherFiles)),
        Need::Evict { wanted, least } => {
            (gauge.usage.without_search(wanted), gauge.usage.without_search(least))
        }
    };
    let store = route.replica.store().clone();
    let Some(newest_ms) = eviction.old_enough_ms(route.upkeep.settles_at_ms(&store)) else {
        return Ok(Err(EvictionBlocked::TooFewMessages));
    };
    let survey = move || {
        let mut survey = EvictionSurvey::new(wanted, newest_ms.min(store.now_ms()));
        while !survey.has_ended() {
            store.view(|view| view.survey(&mut survey))?;
        }
        Ok::<_, Fault>(survey.plan(wanted).or_else(|| survey.plan(least)))
    };
    Ok(host::blocking(survey).await?.map(Some).ok_or(EvictionBlocked::TooFewMessages))
}

/// Whether the step was taken. If not, the next look decides again.
async fn submit(cluster: &Cluster, eviction: Eviction, step: EvictStep) -> bool {
    let command = Command::Evict { version: eviction.version, step };
    cluster.submit(command, cluster.inner.route.deadline(TIMEOUT)).await.is_ok()
}

impl Cluster {
    /// What this node would have evicted now if eviction were enabled with this minimum age, in milliseconds. Writes a
    /// checkpoint if the disk is nearly full, and changes nothing else.
    ///
    /// # Errors
    /// A fault of the store.
    pub async fn would_evict(&self, min_age_ms: u64) -> io::Result<Forecast> {
        let (route, store) = (&self.inner.route, self.store().clone());
        if !may_begin(route) {
            return Ok(Ok(None));
        }
        if route.upkeep.measure(&store).await.is_some_and(|it| it.usage.room().is_scarce()) {
            host::blocking(move || store.checkpoint()).await?;
        }
        let Some(mut gauge) = route.upkeep.measure(self.store()).await else { return Ok(Ok(None)) };
        // A real round would reclaim these first.
        gauge.usage.log -= gauge.spare_log();
        gauge.usage.store = gauge.usage.store.saturating_sub(self.store().letting_go_bytes());
        plan(route, gauge, Eviction { min_age_ms, ..Eviction::default() }).await
    }
}
