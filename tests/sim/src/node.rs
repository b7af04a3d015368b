//! A simulated node, with its own runtime, a persistent disk and a skewed clock.
//!
//! The runtime has virtual time and runs in turns. A paused node gets no turns. Killing a node drops its runtime with
//! all tasks.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use roost_cluster::{Cluster, Founding, NodeChange, NodeOptions, ReplicaOptions, host};
use roost_config::auth::Auth;
use roost_config::keys::TokenKeys;
use roost_edge::{EdgeOptions, Hub, LocalEdge};
use roost_node::GRACE;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::Disk;
use roost_storage::fs::sim::{CrashPolicy, SimDisk, Trouble};
use roost_storage::log::{Log, LogOptions};
use roost_storage::model::ShardId;
use roost_storage::store::{INCOMING_PREFIX, Store, StoreOptions};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::time::{Instant, advance, sleep};

use crate::bucket::SimBucket;
use crate::feed;
use crate::link::SimLink;
use crate::log_writer::sync_log;
use crate::net::{Host, Net};
use crate::plan::{Plan, Since};
use crate::random::Random;
use crate::roster::{DiskCopy, Outcome};
use crate::sessions;
use crate::sites::LinkEnd;
use crate::space::Disks;
use crate::webhooks::Receiver;

/// The wall clock time at the start of a run.
pub(crate) const EPOCH_MS: u64 = 1_760_000_000_000;
/// The log's folder on a node's disk.
pub(crate) const LOG_FOLDER: &str = "log";
/// The cold tier's folder.
pub(crate) const STATE_FOLDER: &str = "state";

/// The expiry scan interval, shortened because runs last less than ten minutes.
const EXPIRE_INTERVAL: Duration = Duration::from_secs(3);

/// The environment shared by all nodes.
pub(crate) struct Environment {
    /// The key that tokens are signed with.
    pub(crate) keys: TokenKeys,
    /// The webhook receiver.
    pub(crate) receiver: Receiver,
    /// How full their disks are.
    pub(crate) disks: Disks,
    pub(crate) bucket: SimBucket,
    /// The cluster's ends of its links, in a run with [sites](crate::sites).
    pub(crate) links: Vec<LinkEnd>,
}

/// A running node.
pub(crate) struct Running {
    pub(crate) runtime: Runtime,
    /// Its cluster handle.
    pub(crate) cluster: Cluster,
    /// Its store.
    pub(crate) store: Arc<Store>,
    /// Its log.
    pub(crate) log: Arc<Log>,
    /// Its sessions and its service.
    pub(crate) edge: LocalEdge,
    stopping: Option<Stopping>,
}

/// A graceful shutdown in progress.
struct Stopping {
    /// Whether the shutdown has finished.
    done: Arc<AtomicBool>,
    /// The time spent shutting down, excluding pauses, in milliseconds.
    took_ms: u64,
    /// Whether it was the leader when the shutdown began.
    was_leader: bool,
}

/// How long a node may take to stop: once for its sessions and once for its leadership, in
/// milliseconds.
const STOP_MS: u64 = 2 * GRACE.as_millis() as u64 + 500;

/// A node's clock error.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    /// The offset, in milliseconds.
    pub(crate) offset_ms: i64,
    /// The drift since the start of the run, in parts per million.
    pub(crate) ppm: i64,
}

impl Clock {
    /// The clock's reading.
    pub(crate) fn unix_ms(self, now_ms: u64) -> u64 {
        let drift = i64::try_from(now_ms).expect("a short run") * self.ppm / 1_000_000;
        (EPOCH_MS + now_ms).saturating_add_signed(self.offset_ms + drift)
    }
}

/// A node's membership state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MembershipState {
    /// It has not been started yet.
    NotStarted,
    /// It is running and joining.
    Joining,
    /// It belongs to the cluster.
    Member,
    /// It is being removed.
    Leaving,
    /// It was removed.
    Left,
}

/// A node, whether it runs or not.
pub(crate) struct Node {
    /// Its number.
    pub(crate) id: Host,
    /// Its membership state.
    pub(crate) membership: MembershipState,
    /// While it runs.
    pub(crate) running: Option<Running>,
    /// Its disk.
    pub(crate) disk: SimDisk,
    pub(crate) engine: Arc<MemoryEngine>,
    /// An earlier copy of its disk.
    pub(crate) copy: Option<DiskCopy>,
    /// Whether it runs on such a copy.
    pub(crate) is_rewound: bool,
    /// The earlier run that its next start continues, as after a snapshot of its machine.
    pub(crate) resumes: Option<u64>,
    /// Its clock.
    pub(crate) clock: Clock,
    /// When its pause ends.
    pub(crate) paused_until: Option<u64>,
    /// Turns that it missed, in milliseconds.
    pub(crate) missed_ms: u64,
    /// When it is started again.
    pub(crate) start_at: Option<u64>,
    /// Whether its disk was corrupted, so that startup may fail.
    pub(crate) damaged: bool,
    /// Whether an injected fault justifies the node stopping.
    pub(crate) excused: bool,
    /// Whether it stays down, having found the damage.
    pub(crate) lost: bool,
    /// When it was seen to have failed.
    pub(crate) failed_ms: Option<u64>,
    /// Counts its starts.
    pub(crate) incarnation: u64,
    /// The id of its data folder.
    pub(crate) store_id: u64,
    sync_ms: Arc<AtomicU64>,
    random: Random,
}

impl Node {
    /// A node on an empty disk.
    pub(crate) fn new(id: Host, plan: &Plan, random: &Random) -> Self {
        let is_initial_member = id <= plan.nodes;
        Self {
            id,
            membership: if is_initial_member {
                MembershipState::Member
            } else {
                MembershipState::NotStarted
            },
            running: None,
            disk: SimDisk::new(),
            engine: engine(plan),
            copy: None,
            is_rewound: false,
            resumes: None,
            clock: Clock::default(),
            paused_until: None,
            missed_ms: 0,
            start_at: is_initial_member.then_some(0),
            damaged: false,
            excused: false,
            lost: false,
            failed_ms: None,
            incarnation: 0,
            store_id: 1_000 + id,
            sync_ms: Arc::new(AtomicU64::new(plan.sync_ms)),
            random: random.fork(&format!("node {id}")),
        }
    }

    /// Whether it is a member with an intact disk.
    pub(crate) fn is_intact_member(&self) -> bool {
        !self.lost && self.membership == MembershipState::Member
    }

    /// Whether an operator keeps it running.
    pub(crate) fn should_run(&self) -> bool {
        !self.lost && self.membership != MembershipState::NotStarted
    }

    /// Whether it received a removal notice that is, or will become, true.
    pub(crate) fn is_removed(&self) -> bool {
        let reported = self.running.as_ref().is_some_and(|it| it.cluster.removed().is_some());
        reported && matches!(self.membership, MembershipState::Leaving | MembershipState::Left)
    }

    /// Sets the maximum sync latency.
    pub(crate) fn set_sync_ms(&self, sync_ms: u64) {
        self.sync_ms.store(sync_ms, Ordering::Relaxed);
    }

    fn is_hung(&self) -> bool {
        self.sync_ms.load(Ordering::Relaxed) == crate::plan::HUNG
    }

    /// Whether it starts now. A start may sync, and takes one turn, so it waits for a hung disk.
    pub(crate) fn is_due(&self, now_ms: u64) -> bool {
        self.running.is_none() && self.start_at.is_some_and(|at| at <= now_ms) && !self.is_hung()
    }

    /// Starts the node.
    ///
    /// # Errors
    /// The startup error that an operator would see.
    pub(crate) fn start(
        &mut self,
        plan: &Plan,
        net: &Net,
        environment: &Environment,
        now_ms: u64,
    ) -> Result<(), String> {
        self.start_at = None;
        self.incarnation += 1;
        host::simulate(self.clock.unix_ms(now_ms));
        host::simulate_install_time(Duration::from_millis(plan.install_ms));
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .map_err(|error| error.to_string())?;
        let (cluster, store, log, edge) =
            runtime.block_on(self.bring_up(plan, net, environment))?;
        self.running = Some(Running { runtime, cluster, store, log, edge, stopping: None });
        self.resumes = None;
        Ok(())
    }

    /// Opens the store on its disk.
    pub(crate) fn open_store(&self, plan: &Plan) -> Result<Store, roost_storage::Fault> {
        let options = StoreOptions {
            dirty_bytes: plan.dirty_bytes,
            inline_checkpoints: true,
            thresholds: plan.thresholds,
            ..StoreOptions::default()
        };
        let disk = Arc::new(self.disk.clone());
        Store::open(disk, Path::new(STATE_FOLDER), self.engine.clone(), options)
    }

    async fn bring_up(
        &mut self,
        plan: &Plan,
        net: &Net,
        environment: &Environment,
    ) -> Result<(Cluster, Arc<Store>, Arc<Log>, LocalEdge), String> {
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let fault = |fault: roost_storage::Fault| fault.to_string();
        let store = self.open_store(plan).map_err(fault)?;
        let wake = Arc::new(Notify::new());
        let woken = wake.clone();
        let options = LogOptions {
            segment_bytes: plan.segment_bytes,
            cache_bytes: 16 * 1024,
            zeros_ahead: false,
            recycled_segments: 2,
        };
        let (log, driver) =
            Log::open_driven(disk.clone(), Path::new(LOG_FOLDER), options, move || {
                wake.notify_one();
            })
            .map_err(fault)?;
        let (store, log) = (Arc::new(store), Arc::new(log));
        tokio::spawn(sync_log(
            driver,
            woken,
            (plan.slowness.sync_ms, self.sync_ms.clone()),
            self.random.fork(&format!("sync {}", self.incarnation)),
        ));
        let hub = Hub::new();
        let link = SimLink::new(net.clone(), self.id, net.listen(self.id));
        let cluster = Cluster::start_on(
            Arc::new(link),
            self.options(plan, &environment.disks),
            log.clone(),
            store.clone(),
            disk,
            hub.clone(),
        )
        .await
        .map_err(|error| error.to_string())?;
        cluster.use_object_store(Arc::new(environment.bucket.clone()));
        if plan.has_feed {
            tokio::spawn(feed::enable(cluster.clone(), store.clone()));
        }
        let auth = Auth::load(&environment.keys, &[] as &[&Path], &[] as &[&Path])
            .map_err(|error| error.to_string())?;
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        let options = EdgeOptions {
            request_timeout: Duration::from_secs(4),
            write_timeout: Duration::from_millis(plan.write_timeout_ms),
            max_commands: plan.max_commands,
            raises_default_limits: true,
            ..EdgeOptions::on(listen)
        };
        let edge = LocalEdge::new(cluster.clone(), hub, auth, options);
        edge.call_webhooks(environment.receiver.endpoint());
        environment.links.iter().for_each(|end| end.attach(self.id, edge.sites(), &store));
        tokio::spawn(sessions::listen(net.clone(), self.id, edge.clone()));
        Ok((cluster, store, log, edge))
    }

    fn options(&self, plan: &Plan, disks: &Disks) -> NodeOptions {
        let others = (1..=plan.nodes).filter(|id| *id != self.id);
        let peers: BTreeMap<u64, String> =
            others.chain([self.id]).map(|id| (id, format!("node-{id}"))).collect();
        NodeOptions {
            node_id: self.id,
            shard: ShardId(0),
            peer_addr: format!("node-{}", self.id),
            client_addr: format!("node-{}", self.id),
            peers,
            founding: Founding::Allowed,
            store_id: self.store_id,
            incarnation: self.resumes.unwrap_or(self.incarnation),
            replica: ReplicaOptions {
                log_keep_entries: plan.log_keep_entries,
                checkpoint_entries: plan.checkpoint_entries,
                timing: plan.slowness.timing,
                avoid_leading: plan.slowness.avoids_leading == Some(self.id),
                ..ReplicaOptions::new(self.id)
            },
            expire_every: EXPIRE_INTERVAL,
            authority: None,
            measure_disk: Some(disks.measure(self.id, self.disk.clone())),
        }
    }

    /// Runs the node for one tick.
    pub(crate) fn turn(&mut self, now_ms: u64, tick_ms: u64) {
        let is_hung = self.is_hung();
        let Some(running) = &mut self.running else { return };
        if self.paused_until.is_some_and(|until| now_ms < until) {
            self.missed_ms += tick_ms;
            return;
        }
        self.paused_until = None;
        host::simulate(self.clock.unix_ms(now_ms));
        // A clean stop waits for its pending syncs.
        if let Some(stopping) = running.stopping.as_mut().filter(|_| !is_hung) {
            stopping.took_ms += tick_ms;
        }
        let missed = Duration::from_millis(std::mem::take(&mut self.missed_ms));
        running.runtime.block_on(async {
            if !missed.is_zero() {
                advance(missed).await;
            }
            sleep(Duration::from_millis(tick_ms)).await;
        });
    }

    /// Requests a membership change through this node, if it is running.
    pub(crate) fn change_nodes(&self, request: NodeChange, timeout_ms: u64) -> Option<Outcome> {
        let running = self.running.as_ref()?;
        let (cluster, outcome) = (running.cluster.clone(), Outcome::default());
        let reported = outcome.clone();
        running.runtime.spawn(async move {
            let deadline = Instant::now() + Duration::from_millis(timeout_ms);
            let changed = cluster.change_nodes(request, deadline).await;
            *reported.lock() = Some(changed);
        });
        Some(outcome)
    }

    /// Replaces its disk with an empty one.
    pub(crate) fn wipe(&mut self, plan: &Plan, net: &Net) {
        self.kill(net, true);
        (self.disk, self.engine) = (SimDisk::new(), engine(plan));
        self.store_id += 1_000;
    }

    /// Requests a graceful shutdown.
    pub(crate) fn request_stop(&mut self) {
        let Some(running) = self.running.as_mut().filter(|running| running.stopping.is_none())
        else {
            return;
        };
        let done = Arc::new(AtomicBool::new(false));
        let (edge, cluster, stopped) =
            (running.edge.clone(), running.cluster.clone(), done.clone());
        running.runtime.spawn(async move {
            edge.shutdown(GRACE).await;
            cluster.shutdown(GRACE).await;
            stopped.store(true, Ordering::Relaxed);
        });
        let was_leader = running.cluster.status().role == "leader";
        running.stopping = Some(Stopping { done, took_ms: 0, was_leader });
    }

    /// Whether it was told to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.stopping.is_some())
    }

    /// Whether its shutdown has exceeded the deadline.
    pub(crate) fn is_slow_to_stop(&self, plan: &Plan) -> bool {
        let stopping = self.running.as_ref().and_then(|running| running.stopping.as_ref());
        stopping.is_some_and(|stopping| stopping.took_ms > plan.slowness.scale(STOP_MS))
    }

    /// The outcome of a completed graceful shutdown.
    pub(crate) fn has_stopped(&self) -> Option<&'static str> {
        let running = self.running.as_ref()?;
        let stopping = running.stopping.as_ref().filter(|it| it.done.load(Ordering::Relaxed))?;
        let leader = running.cluster.status().leader;
        Some(match (stopping.was_leader, leader.is_some_and(|leader| leader != self.id)) {
            (true, true) => "handed over and stopped",
            (true, false) => "stopped, with nobody to hand over to",
            (false, _) => "stopped",
        })
    }

    /// Whether its disk has lost power while it runs.
    pub(crate) fn is_dead(&self) -> bool {
        self.running.is_some() && self.disk.has_stopped()
    }

    /// Injects a disk fault after `after` more operations, counted from now or from a snapshot's arrival.
    pub(crate) fn inject_disk_fault(&mut self, fault: Trouble, since: Since, after: u64) {
        self.excused = true;
        match since {
            Since::Start => self.disk.trouble_at(self.disk.operations() + after, fault),
            Since::Snapshot => self.disk.trouble_with(INCOMING_PREFIX, after, fault),
        }
    }

    /// Makes its engine fail after `after` more operations.
    pub(crate) fn inject_engine_fault(&mut self, after: u64) {
        self.excused = true;
        self.engine.fail_after(after);
    }

    /// Clears injected disk faults, including a full disk.
    pub(crate) fn clear_disk_faults(&mut self) {
        self.disk.mend();
        self.engine.mend();
    }

    /// For how long it has run on a disk or an engine that failed, in milliseconds.
    pub(crate) fn failed_for_ms(&mut self, now_ms: u64) -> u64 {
        // A failed write of an uploaded file's part is not fatal.
        let is_upload_failure =
            self.running.as_ref().is_some_and(|it| it.cluster.file_status().failed > 0);
        // Raft stops only after its pending sync.
        let failed = self.running.is_some()
            && !self.is_hung()
            && self.paused_until.is_none()
            && (self.engine.has_failed() || self.disk.has_failed() && !is_upload_failure);
        if !failed {
            self.failed_ms = None;
            return 0;
        }
        now_ms - *self.failed_ms.get_or_insert(now_ms)
    }

    /// Kills it; `loses_power` decides whether its disk loses what was not synced.
    pub(crate) fn kill(&mut self, net: &Net, loses_power: bool) {
        self.missed_ms = 0;
        self.paused_until = None;
        self.failed_ms = None;
        net.forget(self.id);
        if let Some(Running { runtime, cluster, store, log, edge, .. }) = self.running.take() {
            drop((cluster, store, log, edge));
            runtime.shutdown_background();
        }
        let seed = self.random.next();
        let policy = match (loses_power, seed % 3) {
            (false, _) => CrashPolicy::KeepAll,
            (true, 0) => CrashPolicy::LoseUnsynced,
            (true, _) => CrashPolicy::Torn { seed },
        };
        self.disk = self.disk.crash(policy);
        self.engine = Arc::new(self.engine.crash(seed));
    }
}

fn engine(plan: &Plan) -> Arc<MemoryEngine> {
    Arc::new(if plan.whole_checkpoints { MemoryEngine::whole() } else { MemoryEngine::with_copy() })
}
