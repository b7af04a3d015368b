//! Self-repair: a node whose store is corrupt, or does not open, fetches a peer's state.
//!
//! Before Raft starts, it [replaces](super::replacement) its store, whose files go into [quarantine](super::quarantine).
//! It keeps its log and vote, and so its promises. A marker file is written at the first sign of corruption, so a repair
//! restarts after any crash.
//!
//! Without an intact log, or on an older copy of its directory, the node [takes a new ID](super::successor). Neither is
//! tried again once [earlier repairs](super::repair_history) have not helped.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use futures_util::future::BoxFuture;
use roost_cluster::jobs::{self, Job};
use roost_cluster::{Cluster, ClusterOptions, host};
use roost_config::NodeConfig;
use roost_config::disk::{DiskFull, allocated_bytes};
use roost_storage::Fault;
use roost_storage::Gather as _;
use roost_storage::engine::{self, EngineKind};
use roost_storage::fs::Disk;
use roost_storage::log::{Log, LogOptions};
use roost_storage::store::Store;
use tokio::time::{Instant, sleep};

use super::phase::Stopped;
use super::repair_history::{Incident, Repairs};
use super::replacement::{self, Replacement};
use super::{addresses, bootstrap, open_storage, replace, shard_folder, successor};

/// Marks the store as corrupt, with the fault.
const DAMAGE_MARKER: &str = "damaged";
/// Says why peers refuse the folder as an older copy.
const OUTDATED_FILE: &str = "outdated";
/// Peer addresses, for when the store does not open. Written only once the log has a vote.
const PEERS_FILE: &str = "neighbours.toml";
/// Where an earlier release downloaded a peer's state.
const STATE_FILE: &str = "shards/0/neighbour.snap";
/// The fault of a log without files.
const LOG_MISSING: &str = "the files of the log are gone";
/// Poll interval for membership changes.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long to retry peers, which may be starting too.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// Retry interval for querying peers.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Startup found corruption while replaying the log. The next start repairs it.
#[derive(Debug, thiserror::Error)]
#[error("this node found corruption while replaying its log")]
pub struct MetDamage;

/// Writes a marker if the node stopped because it is outdated, or because its store is corrupt and it has peers.
pub(crate) async fn check_stopped(cluster: &Cluster, data: &Path, disk: &Arc<dyn Disk>) {
    if let Some(why) = cluster.outdated() {
        if let Err(error) = replace(disk.as_ref(), OUTDATED_FILE, why) {
            tracing::error!(%error, "cannot write {OUTDATED_FILE}");
        }
    } else if !cluster.peers().is_empty() && !cluster.ran_out_of_space() {
        mark_if_corrupt(cluster.store().clone(), data.to_owned(), disk.clone()).await;
    }
}

/// Checks for corruption after Raft failed to start; if found, the failure becomes [`MetDamage`].
pub(crate) async fn check_failed_start(
    config: &NodeConfig,
    (log, store): (&Log, Arc<Store>),
    disk: Arc<dyn Disk>,
    failure: anyhow::Error,
) -> anyhow::Error {
    if log.ran_out_of_space() || store.ran_out_of_space() {
        return DiskFull(format!("{failure:#}")).into();
    }
    let is_corrupt = log.met_corruption() || store.met_corruption();
    let may_repair = !repair_sources(config, known_peers(&config.data)).is_empty();
    if may_repair && mark_if_corrupt(store, config.data.clone(), disk).await {
        failure.context(MetDamage)
    } else if is_corrupt {
        Stopped::by_corruption(&failure).into()
    } else {
        failure
    }
}

/// Writes the marker if the store stopped on corruption; returns whether it did.
async fn mark_if_corrupt(store: Arc<Store>, data: PathBuf, disk: Arc<dyn Disk>) -> bool {
    let result = host::run_blocking(move || {
        let diverged = store.divergence().is_some();
        let incident = Incident { diverged, ..Incident::now(&store.damage()?) };
        Some(write_marker(&data, disk.as_ref(), &incident))
    });
    let Ok(Some(marker)) = result.await else { return false };
    marker.inspect_err(|why| tracing::error!("{why:#}")).is_ok()
}

/// Marks the store as corrupt.
fn write_marker(data: &Path, disk: &dyn Disk, incident: &Incident) -> anyhow::Result<()> {
    let mut repairs = Repairs::read(data);
    repairs.pending = Some(incident.clone());
    repairs.write(disk)?;
    replace(disk, DAMAGE_MARKER, &incident.fault)
        .with_context(|| format!("{DAMAGE_MARKER} can't be written"))
}

/// Whether a repair is pending.
pub fn is_due(data: &Path) -> bool {
    [DAMAGE_MARKER, OUTDATED_FILE, replacement::MARKER].iter().any(|name| data.join(name).exists())
}

/// Removes the repair markers and any downloaded state.
pub(crate) fn clear_markers(disk: &dyn Disk) -> anyhow::Result<()> {
    remove(disk, STATE_FILE)?;
    for name in disk.list(replacement::FOLDER.as_ref()).unwrap_or_default() {
        disk.remove(&Path::new(replacement::FOLDER).join(name))?;
    }
    remove(disk, replacement::MARKER)?;
    remove(disk, OUTDATED_FILE)?;
    remove(disk, DAMAGE_MARKER)
}

/// Forgets that the folder ever had a log.
pub(crate) fn clear_log_markers(disk: &dyn Disk) -> anyhow::Result<()> {
    clear_markers(disk)?;
    remove(disk, PEERS_FILE)
}

fn remove(disk: &dyn Disk, name: &str) -> anyhow::Result<()> {
    if disk.exists(Path::new(name))? {
        disk.remove(Path::new(name))?;
        disk.sync_dir(Path::new(""))?;
    }
    Ok(())
}

/// The peers' last known addresses. An unreadable file is ignored, and rewritten later.
pub(crate) fn known_peers(data: &Path) -> BTreeMap<u64, String> {
    addresses::read(data, PEERS_FILE).unwrap_or_else(|why| {
        tracing::warn!("{why:#}");
        BTreeMap::new()
    })
}

/// The peers that a stopped node can ask: `peers` and the configured ones.
pub(crate) fn repair_sources(
    config: &NodeConfig,
    peers: BTreeMap<u64, String>,
) -> BTreeMap<u64, String> {
    let mut repair_sources = config.peers.clone();
    repair_sources.extend(peers);
    repair_sources.remove(&config.node_id);
    repair_sources
}

pub(crate) fn peers_job() -> Job {
    Job::every("peer_addresses", POLL_INTERVAL).sleeps_when_idle()
}

/// Saves the peer addresses whenever they change.
pub(crate) async fn record_peers(cluster: &Cluster, config: &NodeConfig, disk: &Arc<dyn Disk>) {
    let (mut known, mut recorded) = (known_peers(&config.data), BTreeMap::new());
    loop {
        let nodes = cluster.status().nodes.into_iter().filter(|(id, _)| *id != cluster.node_id());
        let now: BTreeMap<_, _> = nodes.map(|(id, node)| (id, node.peer_addr)).gather();
        if recorded != now && !now.is_empty() {
            let (folder, id, peers) = (config.keys_folder(), config.node_id, now.clone());
            drop(host::run_blocking(move || bootstrap::record(&folder, id, peers)).await);
            recorded.clone_from(&now);
        }
        if known != now && cluster.applied() > 0 {
            let disk = disk.clone();
            let write = move || addresses::write(disk.as_ref(), PEERS_FILE, &now).map(|()| now);
            known = host::run_blocking(write).await.ok().and_then(jobs::report).unwrap_or(known);
        }
        jobs::tick().await;
    }
}

/// Opens the log and the store, replacing a corrupt store with a peer's state.
pub(crate) async fn open(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
    options: &ClusterOptions,
) -> anyhow::Result<(Arc<Log>, Arc<Store>)> {
    let known = known_peers(&config.data);
    let had_log = !known.is_empty();
    let peers = repair_sources(config, known);
    if let Ok(why) = roost_config::read_start(&config.data.join(OUTDATED_FILE)) {
        return Err(abandon_copy(config, disk.as_ref(), options, peers, &why).await?.into());
    }
    let marker = roost_config::read_start(&config.data.join(DAMAGE_MARKER))
        .ok()
        .filter(|_| !peers.is_empty());
    let mut repairs = Repairs::read(&config.data);
    let pending = repairs.pending.clone().filter(|it| marker.as_ref() == Some(&it.fault));
    let replacement = Replacement { config, disk, options, peers: &peers, incident: None };
    if replacement::abandoned_engine(&config.data).is_some() && is_intact(config, disk).await {
        // An earlier release ignores the marker, and may have filled the store again. So may an installation that a crash
        // interrupted at its very end.
        tracing::info!("the store was marked as discarded, but passed verification");
        remove(disk.as_ref(), replacement::MARKER)?;
    }
    if pending.is_none() && config.data.join(replacement::MARKER).exists() {
        let files = allocated_bytes(&config.data.join(roost_storage::parts::FOLDER));
        if replacement::abandoned_engine(&config.data).is_none()
            && !replacement.make_space(files).await?
        {
            remove(disk.as_ref(), replacement::MARKER)?;
        } else if let Ok(log) = open_log(disk).await {
            replacement.run(log).await?;
            clear_markers(disk.as_ref())?;
            return open_storage(config, disk).await;
        }
    }
    let incident = match pending {
        Some(incident) => incident,
        None if replacement::abandoned_engine(&config.data).is_some() => Incident::now(LOG_MISSING),
        None => {
            // Another build's corruption marker is only a suspicion. If that build misjudged the store, it did so on
            // every node, and they would all wait for each other's state.
            let verify_store = marker.as_ref().map(|_| true).or(config.verify_store);
            match open_storage(&NodeConfig { verify_store, ..config.clone() }, disk).await {
                Err(failure) if is_damage(&failure) && !peers.is_empty() => {
                    Incident::now(&format!("{failure:#}"))
                }
                Ok((log, _)) if had_log && log.state().vote.is_none() => Incident::now(LOG_MISSING),
                opened => {
                    if let (Ok(_), Some(fault)) = (&opened, marker) {
                        clear_markers(disk.as_ref())?;
                        tracing::info!(
                            "the store was marked as corrupt, but passed verification: {fault}"
                        );
                    }
                    return opened;
                }
            }
        }
    };
    let log = match open_log(disk).await {
        Err(failure) if is_damage(&failure) => {
            let incident = Incident::now(&format!("{failure:#}"));
            repairs.admit(&incident, &config.data).map_err(|why| Stopped::by_corruption(&why))?;
            tracing::error!("this node's log is corrupt; requesting a new node ID: {failure:#}");
            let renumbered = successor::renumber(config, options, peers).await?;
            repairs.finish(incident);
            repairs.write(disk.as_ref())?;
            return Err(renumbered.into());
        }
        opened => opened?,
    };
    write_marker(&config.data, disk.as_ref(), &incident)?;
    if engine::whose_files(&config.data.join(shard_folder()).join("engine"))
        == Some(EngineKind::Sled)
    {
        repairs.set_verified_apart();
    }
    repairs.admit(&incident, &config.data)?;
    tracing::error!("this node's store is corrupt; repairing it from a peer: {}", incident.fault);
    let why = match (Replacement { incident: Some(&incident), ..replacement }).run(log).await {
        Ok(()) => {
            repairs.finish(incident);
            repairs.write(disk.as_ref())?;
            clear_markers(disk.as_ref())?;
            let opened = open_storage(config, disk).await?;
            tracing::info!("this node's store has been repaired");
            return Ok(opened);
        }
        Err(why) if replacement::abandoned_engine(&config.data).is_some() => return Err(why),
        Err(why) => why,
    };
    if incident.diverged {
        let advice = "If it was restored from a different backup than its peers, replace this node";
        return Err(why
            .context(format!("{}, and fetching a peer's state failed. {advice}", incident.fault)));
    }
    // The corruption may be in rarely read data.
    let opened = open_storage(config, disk).await;
    let opened = opened.with_context(|| format!("no peer has an intact state: {why:#}"))?;
    clear_markers(disk.as_ref())?;
    tracing::warn!(
        "this node continues with its corrupt store, because no peer has an intact one: {why:#}"
    );
    Ok(opened)
}

/// Whether the store has a state that passes verification, and that the log continues.
async fn is_intact(config: &NodeConfig, disk: &Arc<dyn Disk>) -> bool {
    let has_store = config.data.join(shard_folder()).join("state").exists();
    let config = NodeConfig { verify_store: Some(true), ..config.clone() };
    has_store
        && open_storage(&config, disk).await.is_ok_and(|it| it.1.applied_state().applied.is_some())
}

/// Gets a new ID for a node on an older copy of its directory: as with a lost log, it has forgotten its promises.
async fn abandon_copy(
    config: &NodeConfig,
    disk: &dyn Disk,
    options: &ClusterOptions,
    mut peers: BTreeMap<u64, String>,
    why: &str,
) -> anyhow::Result<successor::Renumbered> {
    // The copy may predate the other members.
    peers.extend(bootstrap::recorded(config));
    peers.remove(&config.node_id);
    let advice = "Put its newest data directory back, or replace it (roost node replace); if the other nodes are \
        permanently lost, run roost recover";
    ensure!(!peers.is_empty(), "{why}. {advice}");
    tracing::error!("{why}. Requesting a new node ID");
    let renumbered = successor::renumber(config, options, peers).await;
    let renumbered = renumbered.with_context(|| format!("{why}. {advice}"))?;
    let mut repairs = Repairs::read(&config.data);
    repairs.finish(Incident::now(why));
    repairs.write(disk)?;
    Ok(renumbered)
}

pub(crate) fn is_damage(failure: &anyhow::Error) -> bool {
    failure.downcast_ref::<Fault>().is_some_and(Fault::is_damage)
}

/// Opens only the log, which must exist.
async fn open_log(disk: &Arc<dyn Disk>) -> anyhow::Result<Arc<Log>> {
    let (disk, folder) = (disk.clone(), shard_folder().join("log"));
    let opening = host::run_blocking(move || Log::open(disk, &folder, LogOptions::default()));
    let log = opening.await??;
    if log.state().vote.is_none() {
        return Err(Fault::corrupt(LOG_MISSING).into());
    }
    Ok(Arc::new(log))
}

/// Retries a request to the peers until it succeeds or [`RETRY_TIMEOUT`] expires.
pub(crate) async fn with_retries<'a, T>(
    ask: impl Fn() -> BoxFuture<'a, Result<T, String>>,
) -> anyhow::Result<T> {
    let (until, mut reported) = (Instant::now() + RETRY_TIMEOUT, None);
    loop {
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(why) if Instant::now() > until => return Err(anyhow!(why)),
            Err(why) if reported.as_ref() == Some(&why) => {}
            Err(why) => {
                tracing::info!("no neighbour helps yet: {why}");
                reported = Some(why);
            }
        }
        sleep(RETRY_INTERVAL).await;
    }
}
