//! Replaces the store with a peer's state while Raft is stopped: for a repair, or because the disk cannot hold both the
//! store and an incoming snapshot.
//!
//! The log and the vote are always kept. The old store is kept until the new state is verified, unless its space is
//! needed and the leader confirms that a majority has the state without this node. The download resumes after a restart.

use std::collections::BTreeMap;
use std::fs::DirEntry;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_cluster::snapshot::Offer;
use roost_cluster::{
    Cluster, ClusterOptions, Consumer, host, leaders_offer, recovery, spool_state,
};
use roost_config::NodeConfig;
use roost_config::disk::{DiskLimits, allocated_bytes, remove_folder};
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::store::{INCOMING_PREFIX, Spool};
use roost_storage::{background, engine, parts};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::repair_history::Incident;
use super::{SHARD, quarantine, replace, shard_folder};

/// A marker file that makes the next start replace the store. Once the old store is discarded, it contains [`ABANDONED`]
/// and the engine's name.
pub(crate) const MARKER: &str = "replacing";
const ABANDONED: &str = "without a store: ";
/// The download folder ("spool"), which becomes the store's directory.
pub(crate) const FOLDER: &str = "shards/0/transfer";
pub(crate) const REASON: &str = "the leader's snapshot does not fit beside this node's store";
/// How long to retry peers while the node still has a store to fall back on.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// With less free space, the disk counts as full.
const MIN_FREE: u64 = 2 * 1024 * 1024;

fn folder(config: &NodeConfig, name: &str) -> PathBuf {
    config.data.join(shard_folder()).join(name)
}

/// Whether the offered state fits on the disk only if the store is deleted first. Part of it may be downloaded already.
fn needs_space(config: &NodeConfig, offer: Offer, files_bytes: u64) -> bool {
    let [engine, state, spool] =
        ["engine", "state", "transfer"].map(|name| allocated_bytes(&folder(config, name)));
    let entries = std::fs::read_dir(folder(config, "state")).into_iter().flatten().flatten();
    let is_incoming =
        |entry: &DirEntry| entry.file_name().to_string_lossy().starts_with(INCOMING_PREFIX);
    let incoming: u64 =
        entries.filter(is_incoming).flat_map(|it| it.metadata()).map(|it| it.len()).sum();
    let store = (engine + state).saturating_sub(incoming);
    let space = DiskLimits::from(config).measure().with_parts(files_bytes).space();
    let with_both = space.with_less(incoming + spool).with_more(offer.store_bytes);
    with_both.available(Consumer::Transfer) == 0
        && store > offer.store_bytes / 16
        && !with_both.with_less(store).is_full()
}

/// Asks for a restart when a snapshot begins to arrive that needs the store's space.
pub(crate) fn start(cluster: &Cluster, config: &NodeConfig, disk: &Arc<dyn Disk>) -> Arc<Notify> {
    let restart = Arc::new(Notify::new());
    let job =
        Job::every("snapshot_space", POLL_INTERVAL).and_on(cluster.incoming().1).sleeps_when_idle();
    let context = (cluster.clone(), Arc::new(config.clone()), disk.clone(), restart.clone());
    cluster.jobs().spawn(job, context, |(cluster, config, disk, restart)| {
        async {
            while jobs::tick().await {
                let Some(offer) = cluster.incoming().0.filter(|it| it.is_dispensable) else {
                    continue;
                };
                let (cluster, config, disk) = (cluster.clone(), config.clone(), disk.clone());
                let write_marker = move || {
                    // If the installation has begun meanwhile, the measurement may have counted the new store.
                    let is_needed = needs_space(&config, offer, cluster.file_status().bytes)
                        && cluster.incoming().0 == Some(offer);
                    is_needed.then(|| replace(&*disk, MARKER, "")).transpose()
                };
                if jobs::report(host::blocking(write_marker).await).flatten().is_some() {
                    tracing::warn!("{REASON}: restarting to replace it");
                    return restart.notify_one();
                }
            }
        }
        .boxed()
    });
    restart
}

/// The context of one store replacement.
pub(crate) struct Replacement<'a> {
    pub(crate) config: &'a NodeConfig,
    pub(crate) disk: &'a Arc<dyn Disk>,
    pub(crate) options: &'a ClusterOptions,
    pub(crate) peers: &'a BTreeMap<u64, String>,
    /// The old store's corruption, if it is to be quarantined.
    pub(crate) incident: Option<&'a Incident>,
}

/// The engine of the discarded store, if a replacement has discarded it.
pub(crate) fn abandoned_engine(data: &Path) -> Option<engine::EngineKind> {
    roost_config::read_start(&data.join(MARKER)).ok()?.strip_prefix(ABANDONED)?.trim().parse().ok()
}

impl Replacement<'_> {
    /// Downloads a peer's state, which the store installs when it is next opened.
    pub(crate) async fn run(&self, log: Arc<Log>) -> anyhow::Result<()> {
        let (config, disk) = (self.config, self.disk.clone());
        self.discard_spool_if_full()?;
        quarantine::release(&config.into(), allocated_bytes(&folder(config, "engine")));
        if abandoned_engine(&config.data).is_some() {
            self.abandon_store()?;
        }
        let (mut until, mut last_logged, mut required_bytes) = (None, String::new(), 0);
        let spool = loop {
            let (began, min) =
                (Instant::now(), log.state().purged.map_or(0, |purged| purged.index));
            let why = match self.download(min, &mut required_bytes).await {
                Ok(elected) => match self.verify(&log, elected).await? {
                    Ok(spool) => break spool,
                    Err(why) => why,
                },
                Err(why) => why,
            };
            let timed_out = began > *until.get_or_insert_with(|| Instant::now() + RETRY_TIMEOUT);
            if timed_out && abandoned_engine(&config.data).is_none() {
                return Err(why);
            }
            if std::mem::replace(&mut last_logged, format!("{why:#}")) != last_logged {
                tracing::info!("no neighbour helps yet: {last_logged}");
            }
            sleep(POLL_INTERVAL).await;
        };
        self.abandon_store()?;
        spool.commit(SHARD)?;
        std::fs::rename(config.data.join(FOLDER), folder(config, "state"))?;
        Ok(disk.sync_dir(&shard_folder())?)
    }

    fn open_spool(&self) -> anyhow::Result<Spool> {
        self.disk.create_dir_all(FOLDER.as_ref())?;
        Ok(Spool::open(self.disk.clone(), FOLDER.as_ref())?)
    }

    /// After a download that filled the disk, the next one waits until `required_bytes` are free.
    async fn download(
        &self,
        min: u64,
        required_bytes: &mut u64,
    ) -> anyhow::Result<Option<(u64, u64)>> {
        if abandoned_engine(&self.config.data).is_none() {
            // Measured first, so that the leader's confirmation immediately precedes the deletion.
            let files = allocated_bytes(&self.config.data.join(parts::FOLDER));
            self.make_space(files).await?;
        }
        if self.free_bytes() >= *required_bytes {
            let spooled = spool_state(self.options, self.peers, min, self.open_spool()?).await;
            if !self.discard_spool_if_full()? {
                *required_bytes = 0;
                return spooled.map_err(|why| anyhow!(why));
            }
            *required_bytes = self.free_bytes() + MIN_FREE;
        }
        Err(anyhow!("not enough disk space for a peer's state"))
    }

    fn free_bytes(&self) -> u64 {
        DiskLimits::from(self.config).free_bytes()
    }

    /// Even discarding the store needs some free space.
    fn discard_spool_if_full(&self) -> anyhow::Result<bool> {
        let is_full = self.free_bytes() < MIN_FREE;
        if is_full {
            remove_folder(&self.config.data.join(FOLDER))?;
        }
        Ok(is_full)
    }

    /// Discards the store if that is necessary and safe. Returns whether it did.
    pub(crate) async fn make_space(&self, files_bytes: u64) -> anyhow::Result<bool> {
        let offer = leaders_offer(self.options, self.peers).await.map(|(_, offer)| offer);
        if !offer.is_some_and(|it| it.is_dispensable && needs_space(self.config, it, files_bytes)) {
            return Ok(false);
        }
        tracing::warn!(
            "deleting this node's store to make space for a peer's: a majority has the state without it"
        );
        self.abandon_store()?;
        quarantine::release(&self.config.into(), u64::MAX);
        Ok(true)
    }

    /// The outer error is final: the peer has another history, or the log cannot be written.
    async fn verify(
        &self,
        log: &Arc<Log>,
        elected: Option<(u64, u64)>,
    ) -> anyhow::Result<anyhow::Result<Spool>> {
        let (mut spool, log, id) = (self.open_spool()?, log.clone(), self.config.node_id);
        host::run_blocking(move || match background::run(|| spool.verify(SHARD))? {
            Ok(state) => {
                recovery::take_over(
                    id,
                    &log,
                    state.applied.context("the peer has no state yet")?,
                    elected,
                )?;
                Ok(Ok(spool))
            }
            Err(why) => Ok(spool.discard().map(|()| Err(why.into()))?),
        })
        .await?
    }

    /// Replaces the store with an empty engine of the same kind. Idempotent.
    fn abandon_store(&self) -> anyhow::Result<()> {
        let (data, engine) = (&self.config.data, folder(self.config, "engine"));
        let abandoned_kind = abandoned_engine(data);
        let kind = self
            .config
            .engine
            .or(abandoned_kind)
            .or_else(|| engine::whose_files(&engine))
            .unwrap_or_default();
        replace(&**self.disk, MARKER, &format!("{ABANDONED}{kind}"))?;
        if let Some(incident) = self.incident.filter(|_| abandoned_kind.is_none()) {
            quarantine::move_to_quarantine(data, &["engine", "state"], incident)?;
        }
        remove_folder(&engine).and_then(|()| remove_folder(&folder(self.config, "state")))?;
        roost_search::remove(&data.join(roost_search::FOLDER))?;
        engine::open(kind, &engine)?.flush()?;
        Ok(self.disk.sync_dir(&shard_folder())?)
    }
}
