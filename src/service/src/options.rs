//! Options of the listeners and the service.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use roost_cluster::NodeId;
use roost_config::limits::{DEFAULT_FILE_BYTES, DEFAULT_FILE_QUOTA_BYTES};
use roost_config::{MemoryBudget, NodeConfig, Otlp, PlainHttp, Share, TlsFiles, open_files};
use roost_protocol::limits::{CONNECT_TIMEOUT_MS, IDLE_TIMEOUT_MS, KEEP_ALIVE_MS};
use tokio::sync::mpsc;
use url::Url;

/// Minimum connections of each kind, however low the open file limit is.
const MIN_CONNECTIONS: usize = 8;
/// A QUIC session's window without a memory budget.
const QUIC_WINDOW_BYTES: usize = 512 * 1024;
/// Scaled for slow links, this gives a request the time for several elections. Clients wait for it, so it grows late.
const BASE_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the process that runs the nodes to kill one.
pub type Supervisor = mpsc::UnboundedSender<NodeId>;

/// Addresses, limits and timeouts.
#[derive(Debug, Clone)]
pub struct EdgeOptions {
    /// Where clients connect: HTTP and WebSocket on TCP, QUIC on UDP, the same port.
    pub listen: SocketAddr,
    /// Where metrics are served without a token.
    pub metrics_listen: Option<SocketAddr>,
    /// The data folder.
    pub data: Option<PathBuf>,
    /// The HTTPS certificate, served in addition to the node's own.
    pub tls: Option<TlsFiles>,
    /// Domains for which the cluster obtains a certificate by ACME.
    pub acme_domains: Vec<String>,
    /// The ACME directory URL.
    pub acme_directory: String,
    /// From where HTTP and WebSocket may come without TLS.
    pub plain_http: PlainHttp,
    /// Files and URLs of the JWK sets whose tokens are accepted.
    pub token_jwks: Vec<String>,
    /// The HTTP proxy for requests to outside services.
    pub outbound_proxy: Option<Url>,
    /// The key folder, which may have the cluster's authority.
    pub keys: Option<PathBuf>,
    /// Origins that a browser may connect from, besides the node's own; `*` for any.
    pub allowed_origins: Vec<String>,
    /// The reverse proxies whose `X-Forwarded-For` is believed.
    pub trusted_proxies: Vec<IpNet>,
    /// Networks that webhooks may be called in; empty for all.
    pub webhook_networks: Vec<IpNet>,
    /// PEM files with authorities for the certificates of webhooks' receivers, besides the system's.
    pub webhook_authorities: Vec<PathBuf>,
    /// The trace collector.
    pub otlp: Option<Otlp>,
    /// Under `roost dev`, the channel through which the chat page kills nodes.
    pub supervisor: Option<Supervisor>,
    /// Maximum concurrent sessions. Further clients get `overloaded`.
    pub max_sessions: usize,
    /// Maximum WebSocket sessions: each needs a file descriptor.
    pub max_websockets: usize,
    /// Maximum QUIC sessions: each takes eight times the memory of a WebSocket.
    pub max_quic_sessions: usize,
    /// Bytes that one QUIC session may have on their way to this node. Twice as many may be on their way to it.
    pub quic_window_bytes: u32,
    /// Whether the kernel may join QUIC datagrams (GRO). That saves system calls, but an unread part keeps a whole buffer, and
    /// their many sizes fragment the heap.
    pub coalesces_datagrams: bool,
    /// Maximum commands in flight; further ones get `overloaded`.
    pub max_commands: usize,
    /// Maximum bytes of commands in flight.
    pub max_command_bytes: usize,
    /// The store's bound on state that is not checkpointed, for the metrics.
    pub dirty_bytes: usize,
    /// Maximum TCP connections that have sent nothing yet, or wait for a slot. Above it, one that is a second old is
    /// evicted.
    pub max_arrivals: usize,
    /// Maximum other TCP connections that are not sessions; idle ones are evicted. A further client waits a second, then
    /// gets `overloaded`.
    pub max_http_connections: usize,
    /// Maximum concurrent QUIC handshakes. Above half of it, clients must validate their address first.
    pub max_handshakes: usize,
    /// Whether local clients are exempt from the per-address limit, since a local proxy carries everyone's connections.
    pub spare_loopback: bool,
    /// Time for a handshake, for the first request after it, and for the head of any HTTP request.
    pub connect_timeout: Duration,
    /// The request timeout. HTTP requests get 50 % more, for their bodies.
    pub request_timeout: Duration,
    /// Timeout of the read barrier in `connect`.
    pub barrier_timeout: Duration,
    /// Longest uploaded file, in bytes; 0 if there are no uploads.
    pub max_file_bytes: u64,
    /// Bytes that one user's files may take.
    pub file_quota_bytes: u64,
    /// For the nodes of tests and fault runs: users' limits that have their default are so high that nothing reaches them.
    pub raises_default_limits: bool,
    /// Time between probes of a silent connection.
    pub keep_alive: Duration,
    /// Silence after which a connection is closed.
    pub idle_timeout: Duration,
    /// Silence between HTTP requests after which a connection is closed.
    pub http_idle_timeout: Duration,
    /// Time for a client to take any of the bytes that wait for it, or a whole HTTP response.
    pub write_timeout: Duration,
    /// Queue poll interval in the absence of wake-ups.
    pub poll_interval: Duration,
    /// Time for a closing frame to arrive.
    pub linger: Duration,
    /// How the search index is maintained.
    pub search: roost_search::Options,
}

impl EdgeOptions {
    /// Whether an address is that of a trusted proxy.
    pub fn is_proxy(&self, address: std::net::IpAddr) -> bool {
        self.trusted_proxies.iter().any(|network| network.contains(&address.to_canonical()))
    }

    /// The defaults, on an address.
    pub fn on(listen: SocketAddr) -> Self {
        Self {
            listen,
            metrics_listen: None,
            data: None,
            tls: None,
            acme_domains: Vec::new(),
            acme_directory: String::new(),
            plain_http: PlainHttp::Anywhere,
            token_jwks: Vec::new(),
            outbound_proxy: None,
            keys: None,
            allowed_origins: Vec::new(),
            trusted_proxies: Vec::new(),
            webhook_networks: Vec::new(),
            webhook_authorities: Vec::new(),
            otlp: None,
            supervisor: None,
            max_sessions: 50_000,
            max_websockets: 50_000,
            max_quic_sessions: 50_000,
            quic_window_bytes: QUIC_WINDOW_BYTES as u32,
            coalesces_datagrams: true,
            max_commands: 16_384,
            max_command_bytes: MemoryBudget::default().of(Share::Commands),
            dirty_bytes: MemoryBudget::default().of(Share::Dirty),
            max_arrivals: 512,
            max_http_connections: 1_024,
            max_handshakes: 512,
            spare_loopback: true,
            max_file_bytes: DEFAULT_FILE_BYTES,
            file_quota_bytes: DEFAULT_FILE_QUOTA_BYTES,
            raises_default_limits: false,
            connect_timeout: Duration::from_millis(CONNECT_TIMEOUT_MS),
            request_timeout: Duration::from_secs(10),
            barrier_timeout: Duration::from_secs(2),
            keep_alive: Duration::from_millis(KEEP_ALIVE_MS),
            idle_timeout: Duration::from_millis(IDLE_TIMEOUT_MS),
            // Longer than proxies keep theirs, so that it is never the node that closes one in use.
            http_idle_timeout: Duration::from_secs(120),
            write_timeout: Duration::from_secs(20),
            poll_interval: Duration::from_secs(15),
            linger: Duration::from_secs(2),
            search: roost_search::Options::default(),
        }
    }
}

impl From<&NodeConfig> for EdgeOptions {
    fn from(config: &NodeConfig) -> Self {
        let defaults = Self::on(config.listen);
        let memory = config.memory;
        // Every TCP connection uses a file descriptor, and is of one of these three kinds.
        let files = open_files::for_clients();
        let arrivals = (files / 8).clamp(MIN_CONNECTIONS, memory.handshakes(defaults.max_arrivals));
        let http = (files / 4)
            .clamp(MIN_CONNECTIONS, memory.http_connections(defaults.max_http_connections));
        let websockets = files.saturating_sub(arrivals + http).max(MIN_CONNECTIONS);
        let sessions = config.max_connections.unwrap_or(defaults.max_sessions);
        let for_search = |default: u64| memory.scale(Share::Search, default as usize) as u64;
        Self {
            metrics_listen: config.metrics_listen,
            raises_default_limits: config.raises_default_limits,
            data: Some(config.data.clone()),
            tls: config.tls(),
            acme_domains: config.acme_domains.clone(),
            acme_directory: config.acme_directory.clone(),
            plain_http: config.plain_http,
            token_jwks: config.token_jwks.clone(),
            outbound_proxy: config.outbound_proxy.clone(),
            keys: Some(config.keys_folder()),
            allowed_origins: config.allowed_origins.clone(),
            trusted_proxies: config.trusted_proxies.clone(),
            webhook_networks: config.webhook_networks.clone(),
            webhook_authorities: config.webhook_authorities.clone(),
            otlp: config.otlp.clone(),
            max_file_bytes: config.max_file_size,
            file_quota_bytes: config.file_quota,
            max_arrivals: arrivals,
            max_http_connections: http,
            max_sessions: sessions,
            max_websockets: websockets
                .min(config.max_connections.unwrap_or(memory.websockets(sessions))),
            max_quic_sessions: memory.quic_sessions(sessions),
            max_handshakes: memory.handshakes(defaults.max_handshakes),
            max_command_bytes: memory.of(Share::Commands),
            dirty_bytes: config.dirty_bytes,
            quic_window_bytes: memory.scale(Share::Input, QUIC_WINDOW_BYTES) as u32,
            coalesces_datagrams: !memory.is_tight(),
            search: roost_search::Options {
                batch_messages: for_search(defaults.search.batch_messages),
                segment_documents: for_search(defaults.search.segment_documents),
                ..defaults.search
            },
            barrier_timeout: config.peer_latency.scale(defaults.barrier_timeout),
            request_timeout: defaults
                .request_timeout
                .max(config.peer_latency.scale(BASE_REQUEST_TIMEOUT)),
            ..defaults
        }
    }
}

#[cfg(test)]
mod tests {
    use roost_config::{ByteSize, Settings};

    use super::*;

    #[test]
    fn the_memory_budget_sizes_buffers_and_connections() {
        let settings = Settings { memory: Some(ByteSize(256 << 20)), ..Settings::default() };
        let edge = EdgeOptions::from(&settings.resolve().unwrap());
        assert_eq!((edge.max_command_bytes, edge.quic_window_bytes), (8 << 20, 64 << 10));
        assert!(!edge.coalesces_datagrams);
        assert!(edge.max_http_connections <= 256 && edge.max_arrivals <= 128);
        assert_eq!(edge.max_quic_sessions, 512);
        assert!(edge.max_websockets <= 4_096);
    }

    #[test]
    fn the_connection_limit_is_a_setting_that_the_open_file_limit_caps() {
        let files = open_files::raise_limit();
        let with = |count| {
            let settings = Settings { max_connections: Some(count), ..Settings::default() };
            EdgeOptions::from(&settings.resolve().unwrap())
        };
        let edge = with(200_000);
        assert_eq!((edge.max_sessions, edge.max_quic_sessions), (200_000, 200_000));
        let promised = files.saturating_sub(open_files::MAX_RESERVED).min(200_000);
        assert!((promised..files).contains(&edge.max_websockets));
        assert_eq!(with(5).max_websockets, 5);
    }
}
