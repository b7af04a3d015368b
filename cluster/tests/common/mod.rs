//! Three nodes in one process, over loopback, on simulated disks.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use roost_cluster::{
    ClaimTime, Cluster, ClusterOptions, DiskUsage, Founding, Link, NodeId, Observer, OnlineUser,
    PeerTls, Timing,
};
pub(crate) use roost_launcher::nonblocking::eventually;
use roost_launcher::{DEADLINE, Load, free_address, peer_latency, peer_listen, take_turn};
use roost_storage::command::{Attempt, Command, Effect};
use roost_storage::engine::Engine as _;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::log::{Log, LogOptions};
use roost_storage::members::Members;
use roost_storage::messages::Target;
use roost_storage::model::{ClientId, ConversationId, DeviceId, ShardId, UserId};
use roost_storage::store::{Store, StoreOptions, Thresholds};
use tokio::time::Instant;

/// The size of a node's disk.
pub(crate) const DISK_BYTES: u64 = 1_000_000_000;

/// Records one node's observer callbacks.
#[derive(Default)]
pub(crate) struct RecordingObserver {
    pub(crate) effects: Mutex<Vec<Effect>>,
    pub(crate) claims: Mutex<Vec<(UserId, DeviceId)>>,
    pub(crate) stopped: Mutex<Option<String>>,
}

impl Observer for RecordingObserver {
    fn applied(&self, _index: u64, effects: &[Effect]) {
        self.effects.lock().extend_from_slice(effects);
    }
    fn state_replaced(&self) {}
    fn device_claimed(&self, user: &UserId, device: &DeviceId, _time: ClaimTime) {
        self.claims.lock().push((user.clone(), device.clone()));
    }
    fn asked_online(&self, _peer: NodeId, _users: &[UserId]) -> Vec<OnlineUser> {
        Vec::new()
    }
    fn peer_online(&self, _peer: NodeId, _users: Vec<OnlineUser>) {}
    fn typing(&self, _conversation: &ConversationId, _user: &UserId, _members: &Members) {}
    fn stopped(&self, reason: &str) {
        *self.stopped.lock() = Some(reason.to_owned());
    }
}

/// A node's storage, which survives restarts.
pub(crate) struct NodeStorage {
    pub(crate) disk: SimDisk,
    pub(crate) engine: Arc<MemoryEngine>,
    pub(crate) store_id: u64,
    pub(crate) thresholds: Thresholds,
    /// Simulated disk usage. The store counts with its engine's size, if that is larger.
    pub(crate) space: Arc<Mutex<DiskUsage>>,
}

impl NodeStorage {
    pub(crate) fn new(store_id: u64) -> Self {
        let (disk, engine) = (SimDisk::new(), Arc::new(MemoryEngine::new()));
        let space = DiskUsage { capacity: DISK_BYTES, limit: u64::MAX, ..DiskUsage::default() };
        Self {
            disk,
            engine,
            store_id,
            thresholds: Thresholds::SHIPPED,
            space: Arc::new(Mutex::new(space)),
        }
    }

    /// Whether the engine has a text anywhere.
    pub(crate) fn contains_text(&self, text: &str) -> bool {
        let pairs = self.engine.scan(&[0], &[0xff], usize::MAX).unwrap();
        let has = |value: &[u8]| value.windows(text.len()).any(|part| part == text.as_bytes());
        pairs.iter().any(|(_, value)| has(value))
    }

    /// Empty storage for three nodes.
    pub(crate) fn three() -> [Self; 3] {
        [1, 2, 3].map(Self::new)
    }
}

/// The cluster's certificate authority and addresses.
pub(crate) struct TestCluster {
    ca: rcgen::Certificate,
    issuer: Issuer<'static, KeyPair>,
    pub(crate) peers: BTreeMap<NodeId, String>,
    /// The node that is to lead; all others avoid leading.
    pub(crate) leader: Option<NodeId>,
}

impl TestCluster {
    pub(crate) fn new(nodes: u64) -> Self {
        take_turn(Load::Light);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::new(vec![]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = params.self_signed(&key).unwrap();
        let issuer = Issuer::new(params, key);
        let peers = (1..=nodes).map(|id| (id, free_address().to_string())).collect();
        Self { ca, issuer, peers, leader: None }
    }

    pub(crate) fn tls(&self, id: NodeId) -> PeerTls {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let params = CertificateParams::new(vec![format!("node-{id}.roost")]).unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let key = rustls::pki_types::PrivatePkcs8KeyDer::from(key.serialize_der()).into();
        PeerTls::new(std::slice::from_ref(self.ca.der()), vec![certificate.der().clone()], key)
            .unwrap()
    }

    pub(crate) async fn start(
        &self,
        id: NodeId,
        storage: &NodeStorage,
    ) -> (Cluster, Arc<RecordingObserver>) {
        self.start_on(id, storage, None).await
    }

    /// Starts a node on the given link, or on TCP if there is none.
    pub(crate) async fn start_on(
        &self,
        id: NodeId,
        storage: &NodeStorage,
        link: Option<Arc<dyn Link>>,
    ) -> (Cluster, Arc<RecordingObserver>) {
        let seen = Arc::new(RecordingObserver::default());
        let disk = Arc::new(storage.disk.clone());
        let log = Log::open(disk.clone(), Path::new("log"), LogOptions::default()).unwrap();
        let engine = storage.engine.clone();
        let options = StoreOptions { thresholds: storage.thresholds, ..StoreOptions::default() };
        let store = Store::open(disk.clone(), Path::new("state"), engine, options).unwrap();
        let options = ClusterOptions {
            node_id: id,
            shard: ShardId(0),
            peer_listen: self.listen_address(id),
            peer_addr: self.peers[&id].clone(),
            client_addr: format!("client-{id}"),
            peers: self.peers.clone(),
            founding: Founding::Allowed,
            store_id: storage.store_id,
            incarnation: rand_u64(),
            log_keep_entries: 1_000,
            expire_every: Duration::from_millis(100),
            authority: None,
            measure_disk: Some(Arc::new({
                let disk = storage.space.clone();
                move |store| {
                    let usage = *disk.lock();
                    DiskUsage { store: usage.store.max(store.tier_stats().cold_bytes), ..usage }
                }
            })),
            timing: Timing::new(peer_latency()).unwrap(),
            avoid_leading: self.leader.is_some_and(|leader| leader != id),
            tls: self.tls(id),
        };
        let (log, store) = (Arc::new(log), Arc::new(store));
        let cluster = match link {
            Some(link) => {
                Cluster::start_on(link, (&options).into(), log, store, disk, seen.clone())
            }
            None => Cluster::start(options, log, store, disk, seen.clone()),
        };
        (cluster.await.unwrap(), seen)
    }

    fn listen_address(&self, id: NodeId) -> SocketAddr {
        peer_listen(self.peers[&id].parse().unwrap())
    }

    /// Starts nodes 1, 2 and 3, and waits until each has the membership. Before that, none could replace the founder.
    pub(crate) async fn start_three(
        &self,
        storages: &[NodeStorage; 3],
    ) -> [(Cluster, Arc<RecordingObserver>); 3] {
        let nodes = [
            self.start(1, &storages[0]).await,
            self.start(2, &storages[1]).await,
            self.start(3, &storages[2]).await,
        ];
        eventually("every node has a log", async || {
            nodes.iter().all(|(node, _)| node.status().last_log.is_some())
        })
        .await;
        nodes
    }

    /// Waits until the port of a node that was shut down is free again: its tasks end on their own.
    pub(crate) async fn wait_for_free_port(&self, id: NodeId) {
        eventually("the port is free", async || TcpListener::bind(self.listen_address(id)).is_ok())
            .await;
    }
}

fn rand_u64() -> u64 {
    use std::hash::{BuildHasher, Hasher};
    std::collections::hash_map::RandomState::new().build_hasher().finish()
}

pub(crate) fn test_deadline() -> Instant {
    Instant::now() + DEADLINE
}

pub(crate) fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

pub(crate) fn send(from: &str, to: &str, client_id: &str) -> Command {
    Command::Send {
        sender: user(from),
        target: Target::User(user(to)),
        client_id: ClientId::new(client_id).unwrap(),
        attempt: Attempt(rand_u64()),
        body: bytes::Bytes::from(format!("{client_id} from {from}")),
        content_type: None,
        ttl_ms: None,
    }
}
