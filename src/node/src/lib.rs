//! How a node is put together: folder, log, store, replica, edge.
//!
//! ```text
//! DATA/
//!   lock                 held while a node runs on the folder
//!   identity.toml        which node this folder is
//!   lost.toml            after `roost recover`, where the nodes were that are lost
//!   neighbours.toml      where the other nodes are
//!   damaged              what is wrong with the store, until it was repaired
//!   outdated             why peers refuse it as an older copy, until it has a new number
//!   recovering           while `roost recover` replaces the store with backups
//!   backups.json         where the cluster saves its backups
//!   verdict.json         why the node last stopped
//!   jwks-HASH.json       the last keys of an identity provider
//!   repairs.toml         recent self-repairs
//!   quarantine/          the corrupt files that they replaced
//!   successor.toml, .key its number and key since it lost a log
//!   keys/                the cluster's keys, unless they are elsewhere
//!   shards/0/log/        the Raft log
//!   shards/0/state/      checkpoint journal, snapshot files and sled's recovery copy
//!   shards/0/engine/     the cold tier
//!   shards/0/search/     the search index
//! ```

mod addresses;
mod bootstrap;
mod leftovers;
mod options;
mod phase;
mod repair;
mod replacement;
mod quarantine;
mod rejoin;
mod repair_history;
mod restore_files;
mod chain;
mod until;
mod later;
mod restore;
mod survivor;
mod slow_disk;
mod storage;
mod stopped;
mod successor;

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
use roost_cluster::Cluster;
use roost_cluster::jobs::Job;
use roost_config::auth::Auth;
use roost_config::keys::{ClusterKeys, NodeKeys, TokenKeys};
use roost_config::successor::Successor;
use roost_config::{LOCK_FILE, NodeConfig};
use roost_edge::{Certificate, Edge, EdgeOptions, Hub};
use roost_service::providers::accept_files as accept_key_files;
use roost_storage::fs::real::RealDisk;
use roost_storage::fs::{Disk, OpenMode};
use serde::{Deserialize, Serialize};

use self::options::{cluster_options, peer_tls};
use self::storage::open_storage;

pub use bootstrap::check as check_founding;
pub use later::{CarriedOver, Later};
pub use leftovers::remove as remove_leftovers;
pub use phase::{Phase, Stopped, record_exit};
pub use quarantine::release as release_quarantine;
pub use repair::{MetDamage, is_due as is_repair_due};
pub use restore::{
    Restored, Saved, begin_restored_history, check_empty, restore_for_check, restore_messages,
};
pub use restore_files::{PutObject, SavedParts, fetch_restored_files};
pub use stopped::StoppedNode;
pub use successor::Renumbered;
pub use survivor::{Survivor, is_recovery_unfinished};
pub use until::{Until, resolve_until};

/// How long sessions may take to close, and leadership to move, at a shutdown.
pub const GRACE: Duration = Duration::from_secs(3);
/// How long a restart waits for the tasks of the stopped node to end.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(120);
/// The version of the folder's layout.
const LAYOUT_VERSION: u32 = 1;
/// Names the node that a data folder belongs to.
pub const IDENTITY_FILE: &str = "identity.toml";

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
    pub fn start(
        config: &NodeConfig,
        keys: NodeKeys,
        edge: EdgeOptions,
    ) -> BoxFuture<'_, anyhow::Result<Self>> {
        // An `async fn` is compiled again in each module of another crate that awaits it, with all that it awaits.
        Box::pin(Self::assemble(config, keys, edge))
    }

    async fn assemble(
        config: &NodeConfig,
        keys: NodeKeys,
        edge: EdgeOptions,
    ) -> anyhow::Result<Self> {
        let data = config.data.as_path();
        config.check_encryption()?;
        let disk = open_disk(data)?;
        let lock = lock(data)?;
        survivor::refuse_unfinished(data)?;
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
        let hub = Hub::within(config.memory);
        hub.set_quarantine(data.join(quarantine::FOLDER));
        let options = cluster_options(config, &keys, store_id, Arc::clone(hub.search_index()))?;
        let lost = stopped::lost_nodes(data)?;
        phase::forget_exit(data);
        let start = async {
            let (log, store) = repair::open(config, &disk, &options).await?;
            if data.join(roost_search::FOLDER).exists() {
                let log_end = log.state().last.map_or(0, |last| last.index + 1);
                hub.search_index().record_replay(&store, log_end);
            }
            match Cluster::start(options, log.clone(), store.clone(), disk.clone(), hub.clone())
                .await
            {
                Ok(cluster) => Ok(cluster),
                Err(why) => {
                    Err(repair::check_failed_start(config, (&log, store), disk.clone(), why.into())
                        .await)
                }
            }
        };
        let cluster = tokio::select! {
            cluster = start => cluster?,
            never = Phase::Starting.answer(config, &keys) => match never {},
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
        match Edge::start(cluster.clone(), hub.clone(), auth, certificate, edge).await {
            Ok(edge) => {
                let folder = data.to_owned();
                if let Some(incident) = repair_history::Repairs::read(data).pending {
                    edge.report_corruption(incident.fault);
                }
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

    /// Whether sends work in the cluster, according to this node. It takes seconds if they do not.
    pub fn can_send(&self) -> BoxFuture<'_, bool> {
        self.edge.can_send()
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
        repair::check_stopped(&self.cluster, &self.data, &self.disk).await;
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
        let _closed = roost_cluster::host::run_blocking(move || drop(store)).await;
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

fn shard_folder() -> PathBuf {
    PathBuf::from(format!("shards/{}", SHARD.0))
}
