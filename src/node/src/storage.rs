//! Opens a node's log, engine and store. A sled database that cannot be trusted is rebuilt from its recovery copy.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use anyhow::Context as _;
use roost_backups::SHARD;
use roost_cluster::checkpoints;
use roost_config::{NodeConfig, Share};
use roost_storage::Fault;
use roost_storage::engine::{self, EngineKind};
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::store::{SledStore, Store, StoreOptions};

use super::{shard_folder, slow_disk};

fn open_engine_and_store(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
    kind: EngineKind,
) -> Result<Store, Fault> {
    let shard = shard_folder();
    let options = StoreOptions {
        shard: SHARD,
        dirty_bytes: config.dirty_bytes,
        segment_cache_bytes: config.memory.of(Share::MessageCache),
        seen_records: config.memory.seen_records(),
        checkpoint_early: checkpoints::early(config.node_id),
        // sled drops what it cannot read, without an error.
        verify: config.verify_store.unwrap_or(kind.may_lose_flushed()),
        ..StoreOptions::default()
    };
    let open = || {
        let folder = config.data.join(&shard).join("engine");
        let engine = engine::open_with_cache(kind, &folder, config.memory.of(Share::EngineCache))?;
        Store::open(disk.clone(), &shard.join("state"), slow_disk::guard(engine), options)
    };
    // An engine that finds its files damaged may not say so in any better way.
    catch_unwind(AssertUnwindSafe(open))
        .unwrap_or_else(|_| Err(Fault::corrupt("opening the store ended in a panic")))
}

/// Opens the store. sled's files are only discarded if `log` continues the recovery copy, so that nothing is lost.
pub(crate) fn open_store(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
    kind: EngineKind,
    log: Option<&Log>,
) -> Result<Store, Fault> {
    let open = || open_engine_and_store(config, disk, kind);
    let Some(log) = log.filter(|_| kind == EngineKind::Sled) else { return open() };
    let store = SledStore {
        disk: &**disk,
        dir: &shard_folder().join("state"),
        shard: SHARD,
        files: &config.data.join(shard_folder()).join("engine").join(kind.as_str()),
        purged: log.state().purged.map(|position| position.index),
    };
    store.open(open)
}

/// Opens log, engine and store, replaying what a crash left. Off the async threads: it reads all of the log.
pub(crate) async fn open_storage(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
) -> anyhow::Result<(Arc<Log>, Arc<Store>)> {
    let (config, disk) = (config.clone(), disk.clone());
    let opened = tokio::task::spawn_blocking(move || {
        let shard = shard_folder();
        let folder = config.data.join(&shard).join("engine");
        let kind = config.engine.map_or_else(|| engine::owner(&folder), |kind| Ok(Some(kind)))?;
        let kind = kind.unwrap_or_default();
        tracing::info!(engine = kind.as_str(), "opening the store");
        let open_log = || Log::open(disk.clone(), &shard.join("log"), config.memory.log_options());
        // fjall may have to remove files before the log finds space.
        let early = (kind == EngineKind::Sled).then(open_log);
        let store =
            open_store(&config, &disk, kind, early.as_ref().and_then(|it| it.as_ref().ok()))?;
        let log = early.unwrap_or_else(open_log)?;
        let applied = store.applied_state().applied.map(|position| position.index);
        match log.state().purged.map(|position| position.index) {
            Some(purged) if applied < Some(purged) => Err(Fault::corrupt(format!(
                "the log begins after entry {purged}, where the store does not reach: files are missing, or come \
                 from a backup"
            ))),
            _ => Ok((Arc::new(log), Arc::new(store))),
        }
    });
    match opened.await {
        Err(broken_off) if broken_off.is_panic() => {
            Err(Fault::corrupt("opening the log ended in a panic").into())
        }
        opened => Ok(opened.context("opening the store was interrupted")??),
    }
}
