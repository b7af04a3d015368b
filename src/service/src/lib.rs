//! The core of the service: it checks a request, turns it into a command or a query, and wakes the sessions that its result concerns.
//!
//! WebSocket, QUIC and HTTP (in `roost-edge`) and [`bots`] are adapters to [`Service`]. It holds no state that
//! matters: queues, cursors and conversations are the cluster's, so a client may go to any node at any time.
//! WeChat, push senders, scheduled backups, sign-in, ACME and sites are crates above it. They reach it through [`Core`], and it asks
//! them through [`Features`].
//!
//! This crate is internal to the server: its Rust interface changes between releases.
//!
//! | module | |
//! | --- | --- |
//! | [`requests`] | the one path of every request: its checks, its command and its response |
//! | [`proof`] | authenticates tokens, and proves rights to operations |
//! | [`lease`] | ends what a token has opened, once it expires or is revoked |
//! | [`revocations`] | revokes a leaked token with all that it has issued |
//! | [`memory`] | divides the memory that callers can take |
//! | [`reads`] | reads the store: fresh enough, and cut to a frame |
//! | [`hub`] | who is connected, and waking their sessions |
//! | [`messages`] to [`bots`] | one module for each feature, named as in the protocol and the store |
//! | [`sites`] | checks what a site relays to its hub |
//! | [`admin`] | the cluster and its nodes, for administrators |
//! | [`filter`], [`policies`] | what the application allows |
//! | [`settings`] | what administrators set for all nodes at once |
//! | [`signers`], [`providers`] | the keys that sign tokens |
//! | [`authority`], [`tls`] | the cluster's certificate authority, and the HTTPS certificate |
//! | [`jobs`] | starts the background jobs |
//! | [`metrics`], [`warnings`], [`verdict`], [`traces`] | what a node tells its operator |

mod options;
mod features;
pub mod errors;
pub mod limits;
pub mod memory;
pub mod convert;
mod proof;
mod lease;
mod revocations;
pub mod carry_over;
pub mod requests;
pub mod reads;
pub mod hub;
pub mod messages;
mod reactions;
mod receipts;
mod conversations;
mod members;
mod relations;
pub mod profiles;
pub mod devices;
pub mod queues;
mod streams;
pub mod notifications;
mod presence;
mod signals;
mod reports;
mod search;
pub mod files;
mod retention;
pub mod users;
pub mod directory;
mod names;
pub mod people;
mod imports;
pub mod webhooks;
mod bots;
pub mod sites;
pub mod admin;
mod filter;
pub mod policies;
pub mod settings;
pub mod signers;
mod signing;
pub mod providers;
pub mod authority;
pub mod tls;
pub mod clock;
mod timed;
mod jobs;
pub mod outbound;
pub mod access_token;
mod process;
pub mod metrics;
mod usage;
pub mod warnings;
pub mod verdict;
mod latency;
pub mod traces;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use opentelemetry::trace::SpanContext;
use roost_cluster::jobs::Jobs;
use roost_cluster::{Cluster, NodeId};
use roost_config::Share;
use roost_config::auth::Auth;
use roost_outbound::{Health, Network};
use roost_storage::command::Rejection;
use tokio::time::{Instant, timeout};

use self::authority::OnRenewal;
use self::filter::Filter;
use self::metrics::Metrics;
use self::presence::typing::TypingThrottle;
use self::reads::Reads;
use self::requests::budget::Budget;
use self::traces::Traces;
use self::webhooks::delivery::{self, CallStatuses};

pub use features::{Core, Features};
pub use hub::registry::Hub;
pub use lease::Lease;
pub use options::{EdgeOptions, Supervisor};
pub use policies::metering::BYTES_PER_REQUEST;
pub use proof::{Admin, Authenticated, Backend, Proof};
pub use requests::shares::Requester;
pub use tls::Certificate;
pub use webhooks::call::LocalReceiver;

/// The folder in the data directory where a scheduled backup is written first.
pub const BACKUP_DRAFTS: &str = "backup.tmp";

/// The operations of one node, and the state that they share.
pub struct Service {
    /// The replicated state. It is private, so that no adapter can bypass the checks.
    cluster: Cluster,
    /// This node's connected sessions.
    hub: Arc<Hub>,
    /// The keys for tokens.
    auth: Auth,
    providers: providers::Providers,
    /// Unset where there is no TLS listener, as in the simulation.
    certificates: OnceLock<Arc<tls::Certificates>>,
    /// The node's addresses, limits and timeouts.
    pub options: EdgeOptions,
    /// Queries of the local store.
    pub reads: Reads,
    /// The metrics served at `/metrics`.
    pub metrics: Metrics,
    /// Set if the node exports traces.
    pub traces: Option<Traces>,
    budget: Arc<Budget>,
    typing_throttle: TypingThrottle,
    searches: search::Searches,
    transfers: files::Slots,
    /// How outside services are reached, and how calls to them go.
    network: Network,
    health: Health,
    /// How the calls of each webhook went.
    webhooks: CallStatuses,
    /// The message filter's client.
    filter: Filter,
    /// This node's copy of the cluster's settings.
    settings: settings::active::Cache,
    /// Held during a change of a setting.
    changing_settings: tokio::sync::Mutex<()>,
    /// Held while this node publishes or replaces its token key, or retires it in order to leave.
    changing_signer: tokio::sync::Mutex<()>,
    /// The fault of a store that no peer could repair, until a check passes.
    pub corruption: Arc<parking_lot::Mutex<Option<String>>>,
    /// When the cluster's CA or this node's certificate ends, in milliseconds since the Unix epoch.
    certificates_end_ms: parking_lot::Mutex<Option<u64>>,
    rate_limiters: policies::rates::RateLimiters,
    unrecorded_bytes: policies::disk_shares::Unrecorded,
    check: admin::Check,
    /// Called, on a thread that may block, when the store has passed a full check.
    pub on_check_passed: OnceLock<Arc<dyn Fn() + Send + Sync>>,
    began: Instant,
    /// Set before any request arrives.
    features: OnceLock<std::sync::Weak<dyn Features>>,
    /// The background jobs that stop with the service.
    pub jobs: Jobs,
}

/// Why the service could not start.
#[derive(Debug)]
pub enum StartError {
    /// `webhook_authorities` names an invalid certificate.
    Authority(String),
    /// Traces can't be sent as the `OTEL_` variables say.
    Traces(String),
}

impl Service {
    /// Starts the service and its background tasks. `hub` is the one that observes `cluster`. HTTPS clients are shown
    /// `https`, and `on_renewal` is given the node's certificate whenever that replaces `certificate`.
    ///
    /// # Errors
    /// [`StartError`] if a setting cannot be used.
    pub fn run(
        (cluster, hub): (Cluster, Arc<Hub>),
        auth: Auth,
        options: EdgeOptions,
        certificate: Certificate,
        https: Arc<tls::Certificates>,
        on_renewal: OnRenewal,
    ) -> Result<Arc<Core>, StartError> {
        let network = Network::new(options.outbound_proxy.clone(), &options.webhook_authorities);
        let (network, health) = (network.map_err(StartError::Authority)?, Health::default());
        let client = delivery::Caller::new(&network, &options).map_err(StartError::Authority)?;
        roost_backups::reach_buckets(network.clone(), health.of(outbound::BUCKET, ""));
        cluster.use_object_store(Arc::new(roost_backups::S3Objects::new(
            health.of(outbound::FILE_BUCKET, ""),
        )));
        let traces =
            options.otlp.as_ref().map(|otlp| Traces::start(otlp, &cluster, &network, &health));
        let traces = traces.transpose().map_err(StartError::Traces)?;
        let service = Self::new(cluster, hub, auth, options, traces, (network, health));
        service.certificates.get_or_init(|| Arc::clone(&https));
        service.filter.set_caller(client.clone());
        // A key that was retired before this start counts for nobody. If this fails, each request tries again.
        let _ = settings::active::load(&service);
        let trusted = Vec::new();
        let in_use = authority::ActiveCertificates {
            certificate,
            trusted,
            https: Arc::clone(&https),
            on_renewal,
        };
        jobs::start_external(&service, in_use, https);
        delivery::start(&service, client);
        Ok(Core::of(service))
    }

    /// Starts a service that uses neither files nor the network, for the simulation.
    pub fn run_local(
        cluster: Cluster,
        hub: Arc<Hub>,
        auth: Auth,
        options: EdgeOptions,
    ) -> Arc<Core> {
        Core::of(Self::new(cluster, hub, auth, options, None, Default::default()))
    }

    /// Has a [local](Self::run_local) service call webhooks while this node leads. All calls go to `receiver`.
    pub fn call_webhooks(self: &Arc<Self>, receiver: LocalReceiver) {
        delivery::start(self, delivery::Caller::Local(receiver));
    }

    fn new(
        cluster: Cluster,
        hub: Arc<Hub>,
        auth: Auth,
        options: EdgeOptions,
        traces: Option<Traces>,
        (network, health): (Network, Health),
    ) -> Arc<Self> {
        let service = Arc::new(Self {
            reads: Reads::new(cluster.clone(), Arc::clone(&hub.usage)),
            providers: providers::Providers::new(&options.token_jwks),
            certificates: OnceLock::new(),
            budget: Budget::new(&options, cluster.timing()),
            typing_throttle: TypingThrottle::default(),
            searches: search::Searches::default(),
            transfers: files::Slots::within(hub.memory.budget.of(Share::Transfers)),
            webhooks: CallStatuses::default(),
            filter: Filter::new(health.of(outbound::FILTER, "")),
            settings: settings::active::Cache::default(),
            changing_settings: tokio::sync::Mutex::default(),
            changing_signer: tokio::sync::Mutex::default(),
            corruption: Arc::default(),
            certificates_end_ms: None.into(),
            rate_limiters: policies::rates::RateLimiters::within(
                hub.memory.budget.of(Share::Limiters),
            ),
            unrecorded_bytes: policies::disk_shares::Unrecorded::default(),
            check: admin::Check::default(),
            on_check_passed: OnceLock::new(),
            began: Instant::now(),
            features: OnceLock::new(),
            jobs: cluster.jobs().new_group(),
            metrics: Metrics::new(options.data.clone()),
            cluster,
            hub,
            auth,
            options,
            traces,
            network,
            health,
        });
        jobs::start_local(&service);
        service
    }

    /// The memory that callers can take.
    pub fn memory(&self) -> &memory::Memory {
        &self.hub.memory
    }

    /// The deadline of a request that starts now.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.options.request_timeout
    }

    /// Waits until this node has applied every write that was committed before the call.
    pub async fn read_barrier(&self) -> Result<(), roost_protocol::ErrorBody> {
        let barrier = self.cluster.read_barrier(self.deadline());
        barrier.await.map(drop).map_err(|why| errors::submit_error(&why))
    }

    /// Runs a read barrier, unless the caller accepts `local` state.
    pub async fn read_barrier_unless(&self, local: bool) -> Result<(), roost_protocol::ErrorBody> {
        if local { self.await_own_writes().await } else { self.read_barrier().await }
    }

    /// Waits until this node shows every write that it has acknowledged. It asks no peer.
    pub async fn await_own_writes(&self) -> Result<(), roost_protocol::ErrorBody> {
        let deadline = Instant::now() + self.options.barrier_timeout;
        self.reads.wait(self.cluster.acknowledged_index(), deadline).await
    }

    /// The active state machine version.
    pub(crate) fn version(&self) -> u32 {
        self.cluster.store().active_version()
    }

    /// Rejects a request until the cluster has activated `version`.
    pub fn require_version(&self, version: u32) -> Result<(), roost_protocol::ErrorBody> {
        match self.version() >= version {
            true => Ok(()),
            false => Err(errors::submit_error(&Rejection::NotYet(version).into())),
        }
    }

    /// Whether this node is the leader.
    pub fn leads(&self) -> bool {
        self.cluster.is_leader()
    }

    /// The time of tokens, in milliseconds since the Unix epoch: the cluster's, unless its log has reached a later one.
    pub fn unix_ms(&self) -> u64 {
        self.cluster.token_time_ms()
    }

    /// This node's ID.
    pub fn node_id(&self) -> NodeId {
        self.cluster.node_id()
    }

    /// Where clients reach each member of the cluster.
    pub fn client_addresses(&self) -> impl Iterator<Item = (NodeId, String)> {
        self.cluster.status().nodes.into_iter().map(|(id, node)| (id, node.client_addr))
    }

    /// Has all nodes add their work on a log entry to a request's span.
    pub fn trace_entry(&self, request: &SpanContext, index: u64) {
        traces::follow(&self.cluster, request, index);
    }

    /// Whether the node is shutting down.
    pub fn is_stopping(&self) -> bool {
        self.jobs.is_stopped()
    }

    /// Returns once the node stops.
    pub async fn stopping(&self) {
        self.jobs.stopped().await;
    }

    /// Signals shutdown, and waits up to `grace` for `clients_gone`.
    pub async fn stop(&self, clients_gone: impl Future<Output = ()>, grace: Duration) {
        self.jobs.stop();
        let gone = async {
            clients_gone.await;
            presence::send_changes(self).await;
        };
        // Remaining clients are disconnected.
        let _ = timeout(grace, gone).await;
    }

    /// After [`stop`](Self::stop): exports the last traces.
    pub async fn flush(&self) {
        if let Some(traces) = &self.traces {
            traces.stop().await;
        }
    }
}
