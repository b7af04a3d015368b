//! The edge: everything between clients and the replicated store.
//!
//! Clients come by QUIC or WebSocket, the application's back end by HTTP; all of them on one port number
//! ([`listeners`]). A connection is carried by a session ([`session`]), which is the same on both transports. The
//! edge holds no state of its own that matters: queues, cursors and conversations are the cluster's, and what is
//! pushed is read from there. So a client may go to any node at any time.
//!
//! | room | |
//! | --- | --- |
//! | [`listeners`] | takes connections: QUIC, WebSocket, the simulation's |
//! | [`session`] | what one connection asked, and what it is sent next |
//! | [`commands`] | from requests to the log, and back |
//! | [`back_end`] | the filter and the budget for commands that come over HTTP |
//! | [`reads`] | answers what needs no log: pages, fresh enough and cut to a frame |
//! | [`signals`] | who is connected, and waking them |
//! | [`bounds`] | how much clients may take of the node |
//! | [`http`] | the API for back ends and operators |
//! | [`events`] | what back ends hear: the feed, and webhooks |
//! | [`filter`] | what they say of a message before it is stored |
//! | [`policies`] | what the cluster leaves to its users |
//! | [`settings`] | what administrators set for all nodes at once |
//! | [`signers`] | whose tokens nodes accept of each other |
//! | [`authority`] | the cluster's certificate authority: sharing its key, and rotating it |
//! | [`providers`] | which keys identity providers sign tokens with |
//! | [`acme`] | obtains and renews the HTTPS certificate |
//! | [`warnings`] | what this node tells its operator |
//! | [`traces`] | where a request's time went, for OpenTelemetry |
//! | [`pages`] | what a browser sees: chat, console, the API's reference |

mod options;
mod errors;
mod convert;
mod commands;
mod back_end;
mod bounds;
mod signals;
mod reads;
mod session;
mod settings;
mod signers;
mod authority;
mod timed;
mod outbound;
mod providers;
mod acme;
mod backups;
mod listeners;
mod http;
mod pages;
mod events;
mod filter;
mod policies;
mod process;
mod metrics;
mod warnings;
mod traces;

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use roost_cluster::{Cluster, host};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::auth::Auth;
use crate::keys::NodeKeys;
use bounds::admission::Gate;
use bounds::budget::Budget;
use bounds::unsent::Unsent;
use events::webhooks::{self, Caller, Networks, Standings};
use filter::Filter;
use http::check::Check;
use listeners::{quic, tls};
use metrics::Metrics;
use pages::links::Links;
use reads::Reads;
use signals::presence;
use signals::typing::Typists;
use traces::Traces;

pub(crate) use authority::about as authority_setting;
pub use events::call::LocalReceiver;
pub use listeners::local::LocalEdge;
pub(crate) use listeners::tls::check as check_certificate;
pub use options::EdgeOptions;
pub use pages::dev::Supervisor;
pub(crate) use process::cpu_seconds;
pub(crate) use providers::accept_files as accept_key_files;
pub use signals::hub::Hub;
pub(crate) use signers::valid_in as valid_token_keys;
pub(crate) use warnings::{SET_ISSUERS, Warning};

/// What every connection of this node shares.
pub(crate) struct Context {
    cluster: Cluster,
    hub: Arc<Hub>,
    auth: Auth,
    providers: providers::Providers,
    /// Unset where there is no TLS listener, as in the simulation.
    certificates: OnceLock<Arc<tls::Certificates>>,
    options: EdgeOptions,
    reads: Reads,
    metrics: Metrics,
    traces: Option<Traces>,
    gate: Gate,
    budget: Arc<Budget>,
    unsent: Unsent,
    typists: Typists,
    links: Links,
    webhooks: Standings,
    filter: Filter,
    settings: settings::active::Cache,
    /// Held during a change of a setting.
    changing_settings: tokio::sync::Mutex<()>,
    /// Held while a backup is moved to its destination, so that a shutdown can wait for the abort.
    uploading: tokio::sync::Mutex<()>,
    paces: policies::Paces,
    check: Check,
    began: Instant,
    /// True once the node stops.
    shutdown: watch::Sender<bool>,
}

impl Context {
    /// What the connections of a node share; `hub` is the one that observes the cluster.
    fn new(
        cluster: Cluster,
        hub: Arc<Hub>,
        auth: Auth,
        options: EdgeOptions,
        traces: Option<Traces>,
    ) -> Arc<Self> {
        Arc::new(Self {
            reads: Reads::new(cluster.clone()),
            providers: providers::Providers::new(&options.token_jwks),
            certificates: OnceLock::new(),
            gate: Gate::new(&options),
            budget: Budget::new(&options),
            unsent: Unsent::within(options.max_unsent_bytes),
            typists: Typists::default(),
            links: Links::default(),
            webhooks: Standings::default(),
            filter: Filter::default(),
            settings: settings::active::Cache::default(),
            changing_settings: tokio::sync::Mutex::default(),
            uploading: tokio::sync::Mutex::default(),
            paces: policies::Paces::default(),
            check: Check::default(),
            began: Instant::now(),
            metrics: Metrics::new(options.data.clone()),
            cluster,
            hub,
            auth,
            options,
            traces,
            shutdown: watch::Sender::new(false),
        })
    }

    /// By when a request that begins now has its answer.
    fn deadline(&self) -> Instant {
        Instant::now() + self.options.request_timeout
    }

    /// Returns once the node stops.
    async fn stopping(&self) {
        // An error would say that the sender is gone, and it is ours.
        let _ = self.shutdown.subscribe().wait_for(|stopping| *stopping).await;
    }

    /// Takes no more clients, tells those that are there, and waits for them to be gone, at most
    /// `grace` long.
    async fn stop(&self, grace: Duration) {
        self.shutdown.send_replace(true);
        let gone = async {
            self.gate.all_gone().await;
            presence::tell_moved(self).await;
        };
        // Who does not leave in time is cut off.
        let _ = timeout(grace, gone).await;
    }
}

/// The certificate that clients see on QUIC, and in TLS on TCP unless there is another one.
#[derive(Debug)]
pub struct Certificate {
    /// The certificate, and those that lead to its authority.
    pub chain: Vec<CertificateDer<'static>>,
    /// Its key.
    pub key: PrivateKeyDer<'static>,
}

impl Certificate {
    fn copy(&self) -> Self {
        Self { chain: self.chain.clone(), key: self.key.clone_key() }
    }
}

impl From<&NodeKeys> for Certificate {
    fn from(keys: &NodeKeys) -> Self {
        Self { chain: keys.chain.clone(), key: keys.key.clone_key() }
    }
}

/// Why the edge could not start.
#[derive(Debug, thiserror::Error)]
pub enum EdgeError {
    /// The address could not be taken.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The certificate or its key can't be used.
    #[error("cannot load the certificate for client connections: {0}")]
    Certificate(String),
    /// What `webhook_authorities` names is no certificate.
    #[error("cannot load a CA certificate for webhooks: {0}")]
    Authority(String),
    /// Traces can't be sent as the `OTEL_` variables say.
    #[error("otlp-endpoint: {0}")]
    Traces(String),
}

/// The running edge.
pub struct Edge {
    context: Arc<Context>,
    address: SocketAddr,
    quic: quic::Endpoint,
}

impl Edge {
    /// Takes the addresses and begins to serve. `hub` is the one that observes `cluster`.
    ///
    /// # Errors
    /// [`EdgeError`] if an address is taken or the certificate can't be used.
    pub async fn start(
        cluster: Cluster,
        hub: Arc<Hub>,
        auth: Auth,
        certificate: Certificate,
        options: EdgeOptions,
    ) -> Result<Self, EdgeError> {
        let tls =
            Certificate { chain: certificate.chain.clone(), key: certificate.key.clone_key() };
        let tls = tls::acceptor(tls, options.tls.clone());
        let (tls, certificates) = tls.map_err(EdgeError::Certificate)?;
        let config = quic::server_config(certificate.copy(), &options)?;
        let (listener, quic) = listeners::bind(options.listen, &config).await?;
        let address = listener
            .local_addr()
            .map_err(|source| EdgeError::Listen { address: options.listen, source })?;
        let networks = Networks::new(&options.webhook_networks);
        let caller =
            Caller::new(networks, &options.webhook_authorities).map_err(EdgeError::Authority)?;
        let traces = options.otlp.as_ref().map(|otlp| Traces::start(otlp, &cluster));
        let traces = traces.transpose().map_err(EdgeError::Traces)?;
        let context = Context::new(cluster, hub, auth, options, traces);
        context.certificates.get_or_init(|| Arc::clone(&certificates));
        context.filter.call_with(caller.clone());
        // A key that was retired before this start counts for nobody. If this fails, each request tries again.
        let _ = settings::active::load(&context);
        let https = Arc::clone(&certificates);
        let in_use =
            authority::InUse { certificate, trusted: Vec::new(), https, quic: quic.clone() };
        host::spawn(authority::follow(Arc::clone(&context), in_use));
        host::spawn(settings::follow(Arc::clone(&context)));
        host::spawn(providers::follow(Arc::clone(&context)));
        host::spawn(acme::follow(Arc::clone(&context), certificates));
        host::spawn(backups::follow(Arc::clone(&context)));
        host::spawn(webhooks::run(Arc::clone(&context), caller));
        host::spawn(presence::run(Arc::clone(&context)));
        host::spawn(http::serve(Arc::clone(&context), listener, tls));
        host::spawn(quic::serve(Arc::clone(&context), quic.clone()));
        Ok(Self { context, address, quic })
    }

    /// Where clients connect, on TCP and on UDP.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Takes no more clients, tells those that are there, and waits for them to be gone, at most
    /// `grace` long.
    pub async fn shutdown(&self, grace: Duration) {
        self.context.stop(grace).await;
        self.quic.close(roost_protocol::CloseCode::ShuttingDown.number().into(), b"shutting_down");
        let aborted = self.context.uploading.lock();
        drop(tokio::time::timeout(crate::backups::ABORT_GRACE, aborted).await);
        if let Some(traces) = &self.context.traces {
            traces.stop().await;
        }
    }
}

#[cfg(test)]
mod reference;
