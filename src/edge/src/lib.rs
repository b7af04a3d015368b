//! The edge: the adapters between clients and the [`Service`].
//!
//! Clients come by QUIC or WebSocket, the application's backend by HTTP, all on one port number. The edge decodes requests,
//! calls the service and encodes its responses; it decides nothing about an operation.
//!
//! | module | |
//! | --- | --- |
//! | [`listeners`] | accepts connections: QUIC, WebSocket, the simulation's |
//! | [`session`] | one connection's requests and pushes, the same on both transports |
//! | [`bounds`] | limits connections |
//! | [`limits`] | limits the size of requests |
//! | [`http`] | the API for backends and operators |
//! | [`pages`] | what a browser sees: chat, console, the API's reference |

mod features;
mod listeners;
mod session;
mod bounds;
pub mod limits;
mod http;
mod pages;

use std::io;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{OptionFuture, join};
use roost_cluster::Cluster;
use roost_cluster::jobs::Job;
use roost_config::auth::Auth;
use roost_service::{Service, StartError, tls};
use tokio::net::TcpListener;

use bounds::admission::Gate;
use bounds::load::{BUSY_SESSIONS, Load};
use listeners::quic;

pub use http::stand_in::{Judge, stand_in};
pub use http::status as http_status;
pub use listeners::local::LocalEdge;
pub use roost_service::{Certificate, EdgeOptions, Hub, LocalReceiver, Supervisor};

/// What every connection of this node shares. It dereferences to the service.
pub(crate) struct Context {
    service: Arc<Service>,
    features: Arc<features::Features>,
    gate: Gate,
    load: Load,
    /// Whether metrics have their own port, so that the client port protects them.
    has_metrics_port: bool,
}

impl Context {
    fn new(core: &Arc<roost_service::Core>, load: Load, has_metrics_port: bool) -> Arc<Self> {
        let service = Arc::<Service>::clone(core);
        Arc::new(Self {
            gate: Gate::new(&service.options),
            load,
            has_metrics_port,
            features: features::Features::new(core),
            service,
        })
    }

    /// Takes no more clients, tells those that are there, and waits for them to be gone, at most
    /// `grace` long.
    async fn stop(&self, grace: Duration) {
        self.service.stop(self.gate.all_gone(), grace).await;
    }
}

impl Deref for Context {
    type Target = Arc<Service>;

    fn deref(&self) -> &Arc<Service> {
        &self.service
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
        let metrics = options.metrics_listen.map(|address| {
            listeners::listen_tcp(address).map_err(|source| EdgeError::Listen { address, source })
        });
        let metrics = metrics.transpose()?;
        let tls = tls::acceptor(certificate.copy(), options.tls.clone());
        let (tls, https) = tls.map_err(EdgeError::Certificate)?;
        let config = quic::server_config(certificate.copy(), &options)?;
        let (listener, quic) = listeners::bind(&options, &config).await?;
        let address = listener
            .local_addr()
            .map_err(|source| EdgeError::Listen { address: options.listen, source })?;
        let (endpoint, limits) = (quic.clone(), options.clone());
        let on_renewal = Box::new(move |certificate| {
            endpoint.set_server_config(Some(quic::server_config(certificate, &limits)?));
            Ok(())
        });
        let core = Service::run(
            (cluster, hub),
            auth,
            options,
            certificate,
            Arc::clone(&https),
            on_renewal,
        );
        let core = core.map_err(|why| match why {
            StartError::Authority(why) => EdgeError::Authority(why),
            StartError::Traces(why) => EdgeError::Traces(why),
        })?;
        let context = Context::new(&core, Load::busy_from(BUSY_SESSIONS), metrics.is_some());
        roost_acme::start(&core, &https);
        context.features.start();
        let edge = Self { context, address, quic };
        edge.spawn_listeners(listener, metrics, &tls);
        Ok(edge)
    }

    /// Not part of `start`: the crate that awaits an `async fn` would compile all request handlers again.
    fn spawn_listeners(
        &self,
        listener: TcpListener,
        metrics: Option<TcpListener>,
        tls: &tls::TlsAcceptor,
    ) {
        let context = &self.context;
        let serve =
            |listener, router| http::serve(Arc::clone(context), listener, tls.clone(), router);
        let metrics = metrics.map(|listener| serve(listener, http::metrics_router(context)));
        let http =
            join(serve(listener, http::router(context)), OptionFuture::from(metrics)).map(drop);
        context.jobs.spawn_critical(Job::on_demand("http_listener"), http.boxed());
        let accept = quic::serve(Arc::clone(context), self.quic.clone());
        context.jobs.spawn_critical(Job::on_demand("quic_listener"), accept.boxed());
    }

    /// Where clients connect, on TCP and on UDP.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Whether sends work in the cluster, according to this node.
    pub fn can_send(&self) -> futures_util::future::BoxFuture<'_, bool> {
        Box::pin(async { self.context.judge().await.is_ok_and(|verdict| verdict.sends) })
    }

    /// Reports that the store is corrupt, until it passes a check.
    pub fn report_corruption(&self, fault: String) {
        *self.context.corruption.lock() = Some(fault);
    }

    /// Has `call` called, on a thread that may block, whenever the store has passed a full check.
    pub fn on_check_passed(&self, call: impl Fn() + Send + Sync + 'static) {
        self.context.on_check_passed.get_or_init(|| Arc::new(call));
    }

    /// Takes no more clients, tells those that are there, and waits for them to be gone, at most
    /// `grace` long.
    pub async fn shutdown(&self, grace: Duration) {
        self.context.stop(grace).await;
        quic::close(&self.quic);
        self.context.features.backups.await_abort().await;
        self.context.flush().await;
    }

    /// Saves the search index and stops maintaining it. Call this last, once the cluster has shut down.
    pub async fn close_search(&self) {
        Arc::clone(&self.context.service).close_search().await;
    }
}
