//! How a node is put together: folder, log, store, replica, edge.
//!
//! ```text
//! DATA/
//!   lock                 held while a node runs on the folder
//!   identity.toml        which node this folder is
//!   boot                 on sled, when the store was last counted anew
//!   lost.toml            after `roost recover`, where the nodes were that are lost
//!   neighbours.toml      where the other nodes are
//!   damaged              what is wrong with the store, until it was repaired
//!   outdated             why peers refuse it as an older copy, until it has a new number
//!   repairs.toml         recent self-repairs
//!   quarantine/          the corrupt files that they replaced
//!   successor.toml, .key its number and key since it lost a log
//!   keys/                the cluster's keys, unless they are elsewhere
//!   shards/0/log/        the Raft log
//!   shards/0/state/      checkpoint journal and snapshot files
//!   shards/0/engine/     the cold tier
//!   shards/0/search/     the search index
//! ```

mod addresses;
mod bootstrap;
mod leftovers;
mod options;
mod repair;
mod replacement;
mod quarantine;
mod rejoin;
mod repair_history;
mod restore_files;
mod restore;
mod slow_disk;
mod stopped;
mod successor;
mod released;

use std::fs::{File, TryLockError};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Error, bail};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use roost_backups::SHARD;
use roost_cluster::jobs::Job;
use roost_cluster::{Cluster, checkpoints};
use roost_config::auth::Auth;
use roost_config::keys::{ClusterKeys, NodeKeys, TokenKeys};
use roost_config::successor::Successor;
use roost_config::{ExtraSettings, LOCK_FILE, NodeConfig};
use roost_edge::{Certificate, Edge, EdgeOptions, Hub};
use roost_service::providers::accept_files as accept_key_files;
use roost_storage::Fault;
use roost_storage::engine::{self, EngineKind};
use roost_storage::fs::real::RealDisk;
use roost_storage::fs::{Disk, OpenMode};
use roost_storage::log::Log;
use roost_storage::store::{Store, StoreOptions};
use serde::{Deserialize, Serialize};

use self::options::{cluster_options, peer_tls};

pub use bootstrap::check as check_founding;
pub use leftovers::remove as remove_leftovers;
pub use quarantine::release as release_quarantine;
pub use released::is_mending_due;
pub use repair::{MetDamage, is_due as is_repair_due};
pub use restore::{
    Restored, Saved, SavedPart, begin_restored_history, check_empty, restore, restore_in_batches,
    restore_messages, restore_to_bucket, restore_with_files,
};
pub use restore_files::{PutObject, SavedParts, fetch_restored_files};
pub use stopped::StoppedNode;
pub use successor::Renumbered;

/// How long sessions may take to close, and leadership to move, at a shutdown.
pub const GRACE: Duration = Duration::from_secs(3);
/// How long a restart waits for the tasks of the stopped node to end.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(120);
/// The version of the folder's layout.
const LAYOUT_VERSION: u32 = 1;
/// Names the node that a data folder belongs to.
pub const IDENTITY_FILE: &str = "identity.toml";
/// The machine's run in which the store was last found whole, on an engine that may lose something.
const BOOT_FILE: &str = "boot";

/// A running node.
pub struct Node {
    cluster: Cluster,
    edge: Edge,
    hub: Arc<Hub>,
    data: PathBuf,
    disk: Arc<dyn Disk>,
    /// Notified when the store has to be replaced.
    restart: Arc<tokio::sync::Notify>,
    _lock: File,
}

/// Which node a data folder is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Identity {
    version: u32,
    node_id: u64,
    /// Random, in hexadecimal. The cluster's membership remembers it.
    store_id: String,
}

impl Identity {
    fn store_id(&self) -> anyhow::Result<u64> {
        u64::from_str_radix(&self.store_id, 16)
            .with_context(|| format!("{IDENTITY_FILE}: store_id"))
    }

    fn check(&self, node_id: u64) -> anyhow::Result<()> {
        if self.node_id != node_id {
            bail!(
                "the data directory belongs to node {}, not to node {node_id}; a node ID cannot be changed",
                self.node_id
            );
        }
        Ok(())
    }
}

impl Node {
    /// Starts a node on its data folder. It is up, but may not know a leader yet.
    ///
    /// # Errors
    /// What kept it from starting, in words for whoever runs it.
    pub async fn start(config: &NodeConfig, keys: NodeKeys) -> anyhow::Result<Self> {
        Self::start_with(config, keys, config.into()).await
    }

    /// The same, with an edge of other bounds and times than a node has by default.
    ///
    /// # Errors
    /// Those of [`Node::start`].
    pub fn start_with(
        config: &NodeConfig,
        keys: NodeKeys,
        edge: EdgeOptions,
    ) -> BoxFuture<'_, anyhow::Result<Self>> {
        Self::start_with_extra(config, keys, edge, ExtraSettings::default())
    }

    /// [`Node::start_with`], with further settings.
    pub fn start_with_extra(
        config: &NodeConfig,
        keys: NodeKeys,
        edge: EdgeOptions,
        extra: ExtraSettings,
    ) -> BoxFuture<'_, anyhow::Result<Self>> {
        // An `async fn` is compiled again in each module of another crate that awaits it, with all that it awaits.
        Box::pin(Self::assemble(config, keys, edge, extra))
    }

    async fn assemble(
        config: &NodeConfig,
        keys: NodeKeys,
        edge: EdgeOptions,
        extra: ExtraSettings,
    ) -> anyhow::Result<Self> {
        let data = config.data.as_path();
        let disk = open_disk(data)?;
        let lock = lock(data)?;
        leftovers::remove_backup_drafts(data);
        let successor = Successor::read(data)?;
        if let Some(successor) = &successor {
            successor::move_in(disk.as_ref(), data, successor)?;
        }
        let store_id = identity(disk.as_ref(), data, config.node_id)?;

        let mut auth = Auth::load(&keys.token, &config.token_public_keys, &config.token_secrets)?;
        auth.sign_with(&TokenKeys::of_node(data)?)?;
        accept_key_files(&auth.verifier, &config.token_jwks).map_err(Error::msg)?;
        auth.verifier.accept_audiences(&config.token_audiences);
        auth.verifier.limit_application(config.token_rights);
        auth.verifier.limit_providers(&config.token_issuers, config.token_provider_rights);
        let hub = Hub::new();
        hub.set_quarantine(data.join(quarantine::FOLDER));
        let options = cluster_options(config, &keys, store_id, Arc::clone(hub.search_index()))?;
        let lost = stopped::lost_nodes(data)?;
        let (log, store) = repair::open(config, &disk, &options).await?;
        if data.join(roost_search::FOLDER).exists() {
            let log_end = log.state().last.map_or(0, |last| last.index + 1);
            hub.search_index().record_replay(&store, log_end);
        }
        let started = Cluster::start(options, log, store.clone(), disk.clone(), hub.clone());
        let cluster = match started.await {
            Ok(cluster) => cluster,
            Err(why) => {
                return Err(repair::check_failed_start(config, store, disk, why.into()).await);
            }
        };
        cluster.keep_out(lost);
        let jobs = cluster.jobs();
        jobs.spawn(
            repair::peers_job(),
            (cluster.clone(), config.clone(), disk.clone()),
            |(it, config, disk)| repair::record_peers(it, config, disk).boxed(),
        );
        slow_disk::start(&cluster, data.join(LOCK_FILE));
        let restart = replacement::start(&cluster, config, &disk);
        if let Some(successor) = successor {
            let job = Job::on_demand("rejoin").limit_minutes(30);
            jobs.spawn(job, (cluster.clone(), successor.formerly), |(it, ids)| {
                it.succeed(ids.clone())
            });
        }
        let certificate = Certificate { chain: keys.chain, key: keys.key };
        match Edge::start_with(cluster.clone(), hub.clone(), auth, certificate, edge, &extra).await
        {
            Ok(edge) => {
                let folder = data.to_owned();
                edge.on_check_passed(move || repair_history::record_verified(&folder));
                Ok(Self { cluster, edge, hub, data: data.to_owned(), disk, restart, _lock: lock })
            }
            Err(error) => {
                // Its tasks would go on as a member, and keep the folder from the next start.
                cluster.shutdown(GRACE).await;
                Err(error.into())
            }
        }
    }

    /// Who is connected here.
    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    /// Where clients connect.
    pub fn client_addr(&self) -> SocketAddr {
        self.edge.local_addr()
    }

    /// This node's part of the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Waits until the node stops at a fault, and says which. One that was removed from its cluster stays up to say
    /// so: what starts again whatever ends would start it for ever.
    pub async fn failed(&self) -> String {
        let mut stopped = self.hub.stopped();
        // The hub outlives this call, so there is an answer if the wait ends.
        let reason = tokio::select! {
            reason = stopped.wait_for(Option::is_some) => reason.ok().and_then(|it| it.clone()),
            () = self.restart.notified() => return replacement::REASON.to_owned(),
        };
        if self.cluster.removed().is_some() {
            std::future::pending::<()>().await;
        }
        let reason = reason.unwrap_or_default();
        repair::check_stopped(&self.cluster, &self.data, &self.disk, &reason).await;
        reason
    }

    /// Stops: tells sessions to go elsewhere, hands over leadership, writes a last checkpoint.
    pub async fn shutdown(self) {
        self.edge.shutdown(GRACE).await;
        self.cluster.shutdown(GRACE).await;
        self.edge.close_search().await;
    }

    /// Stops, and closes the store, so that this process can open it again. A request that was in flight may still hold
    /// it, and with it the engine's lock, and closed QUIC connections hold the port while they drain. The wait is bounded.
    pub async fn shutdown_for_restart(self) {
        let (store, address) = (Arc::clone(self.cluster.store()), self.client_addr());
        self.shutdown().await;
        let until = tokio::time::Instant::now() + RELEASE_TIMEOUT;
        let is_held =
            || Arc::strong_count(&store) > 1 || std::net::UdpSocket::bind(address).is_err();
        while is_held() && tokio::time::Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        // The last holder closes the engine, which takes a while: this one waits for that.
        let _closed = roost_cluster::host::apart(move || drop(store)).await;
    }
}

/// What a node proves itself with; made at its first start.
pub fn keys(config: &NodeConfig) -> anyhow::Result<NodeKeys> {
    bootstrap::check(config)?;
    let keys = ClusterKeys::open_or_create(&config.keys_folder())?.for_start(&config.data)?;
    Ok(match Successor::read(&config.data)? {
        Some(own) if !keys.can_sign() => {
            keys.of_successor(&config.data, own.node_id, &own.certificate)?
        }
        _ => keys.issue_node(config.node_id, &config.hosts())?,
    })
}

/// The data folder as the store sees it; made if it is not there.
fn open_disk(data: &Path) -> anyhow::Result<Arc<dyn Disk>> {
    let disk = RealDisk::open(data.to_path_buf())
        .with_context(|| format!("cannot use the data directory {}", data.display()))?;
    Ok(Arc::new(disk))
}

/// Keeps a second node off the folder for as long as the file lives.
fn lock(data: &Path) -> anyhow::Result<File> {
    let path = data.join(LOCK_FILE);
    let file = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            bail!(
                "another node runs on {}; stop it first, or use a different --data",
                data.display()
            )
        }
        Err(TryLockError::Error(error)) => {
            Err(error).with_context(|| format!("{} can't be locked", path.display()))
        }
    }
}

/// The folder's random id, made at the first start.
fn identity(disk: &dyn Disk, data: &Path, node_id: u64) -> anyhow::Result<u64> {
    let path = data.join(IDENTITY_FILE);
    if !disk.exists(Path::new(IDENTITY_FILE))? {
        if disk.exists(&shard_folder().join("engine/ENGINE"))? {
            bail!(
                "{} is missing, but the directory has data: the copy is incomplete",
                path.display()
            );
        }
        return make_identity(disk, node_id)
            .with_context(|| format!("{} can't be written", path.display()));
    }
    let identity = read_identity(&path)?;
    identity.check(node_id)?;
    identity.store_id()
}

/// Checks that a data folder is this node's, if it is any node's yet.
pub fn check_identity(data: &Path, node_id: u64) -> anyhow::Result<()> {
    let path = data.join(IDENTITY_FILE);
    // Its next start gives the folder that number, if the last one was broken off.
    let succeeds = Successor::read(data)?.is_some_and(|successor| successor.node_id == node_id);
    if path.exists() && !succeeds { read_identity(&path)?.check(node_id) } else { Ok(()) }
}

fn read_identity(path: &Path) -> anyhow::Result<Identity> {
    let text = roost_config::read_text(path)
        .with_context(|| format!("{} can't be read", path.display()))?;
    let identity: Identity = roost_config::parse_toml(&text)
        .with_context(|| format!("cannot parse {}", path.display()))?;
    if identity.version != LAYOUT_VERSION {
        bail!(
            "the data directory has layout version {}, but this build reads version {LAYOUT_VERSION}",
            identity.version
        );
    }
    Ok(identity)
}

fn make_identity(disk: &dyn Disk, node_id: u64) -> anyhow::Result<u64> {
    let store_id = rand::random();
    write_identity(disk, node_id, store_id)?;
    Ok(store_id)
}

fn write_identity(disk: &dyn Disk, node_id: u64, store_id: u64) -> anyhow::Result<()> {
    let identity =
        Identity { version: LAYOUT_VERSION, node_id, store_id: format!("{store_id:016x}") };
    Ok(replace(disk, IDENTITY_FILE, &toml::to_string(&identity)?)?)
}

/// Makes or replaces a file of the data folder, as a whole and durably.
fn replace(disk: &dyn Disk, name: &str, text: &str) -> io::Result<()> {
    let draft = PathBuf::from(format!("{name}.tmp"));
    let file = disk.open(&draft, OpenMode::Truncate)?;
    file.write_at(0, text.as_bytes())?;
    file.sync()?;
    disk.rename(&draft, Path::new(name))?;
    disk.sync_dir(Path::new(""))
}

/// Which run of the machine this is, where the operating system says so.
fn boot_id() -> Option<String> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned())
}

/// Whether the machine is still in the run in which the store was last opened and found whole: what a
/// process wrote then cannot have been lost since.
fn is_same_boot(data: &Path) -> bool {
    let Some(current) = boot_id() else { return false };
    roost_config::read_start(&data.join(BOOT_FILE)).is_ok_and(|known| known.trim() == current)
}

/// Opens the store. On an engine that may lose what it reported durable, counts everything anew when the
/// machine was started since.
fn open_store(config: &NodeConfig, disk: &Arc<dyn Disk>, kind: EngineKind) -> Result<Store, Fault> {
    let shard = shard_folder();
    let engine = engine::open_with_cache(
        kind,
        &config.data.join(&shard).join("engine"),
        config.memory.engine_cache_bytes(),
    )?;
    let after_boot = kind.may_lose_flushed() && !is_same_boot(&config.data);
    let options = StoreOptions {
        shard: SHARD,
        dirty_bytes: config.dirty_bytes,
        segment_cache_bytes: config.memory.segment_cache_bytes(),
        seen_records: config.memory.seen_records(),
        checkpoint_early: checkpoints::early(config.node_id),
        verify: config.verify_store.unwrap_or(after_boot),
        ..StoreOptions::default()
    };
    let verified = options.verify;
    let store = Store::open(disk.clone(), &shard.join("state"), slow_disk::guard(engine), options)?;
    if after_boot
        && verified
        && let Some(boot) = boot_id()
    {
        replace(disk.as_ref(), BOOT_FILE, &boot)
            .map_err(|error| Fault::io(format!("write {BOOT_FILE}"), error))?;
    }
    Ok(store)
}

fn shard_folder() -> PathBuf {
    PathBuf::from(format!("shards/{}", SHARD.0))
}

/// Opens log, engine and store, replaying what a crash left. Off the async threads: it reads all
/// of the log.
async fn open_storage(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
) -> anyhow::Result<(Arc<Log>, Arc<Store>)> {
    let (config, disk) = (config.clone(), disk.clone());
    let opened = tokio::task::spawn_blocking(move || {
        let shard = shard_folder();
        let folder = config.data.join(&shard).join("engine");
        let kind = config.engine.map_or_else(|| engine::owner(&folder), |kind| Ok(Some(kind)))?;
        let store = open_store(&config, &disk, kind.unwrap_or_default())?;
        let log = Log::open(disk, &shard.join("log"), config.memory.log_options())?;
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
        // An engine that finds its files damaged may not say so in any better way.
        Err(broken_off) if broken_off.is_panic() => {
            Err(Fault::corrupt("opening the store ended in a panic").into())
        }
        opened => Ok(opened.context("opening the store was interrupted")??),
    }
}
