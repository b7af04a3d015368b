//! Mutual TLS 1.3 between peers; the certificate names the node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use roost_raft::NodeId;
use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::time_provider::TimeProvider;

/// A wildcard ID that accepts any node of the cluster.
pub(super) const ANY_NODE: NodeId = 0;

/// The peer protocol and its version.
const ALPN: &[u8] = b"roost-peer/2";

/// The cryptography of all TLS that a node or a tool speaks.
///
/// It lacks the key exchange P-384. A rustls server prefers that to the one that browsers begin with, which costs each of
/// their handshakes a round trip.
#[expect(deprecated, reason = "no post-quantum key exchange: see docs/dependencies.md")]
pub fn crypto_provider() -> CryptoProvider {
    use rustls::crypto::ring::{default_provider, kx_group};
    CryptoProvider { kx_groups: vec![kx_group::X25519, kx_group::SECP256R1], ..default_provider() }
}

/// Why the peer transport could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The key, certificate and CA do not match.
    #[error("TLS setup: {0}")]
    Setup(String),
    /// The peer port can't be bound.
    #[error("cannot bind the peer address {0}: {1}")]
    Bind(SocketAddr, std::io::Error),
}

/// A node's TLS credentials.
#[derive(Debug)]
pub struct PeerTls {
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    time: Arc<NotBefore>,
}

/// The machine's clock, but no earlier than this node's own certificates begin: without a battery, it starts in 1970.
#[derive(Debug)]
struct NotBefore(UnixTime);

impl NotBefore {
    fn of<'a>(certificates: impl Iterator<Item = &'a CertificateDer<'static>>) -> Self {
        let parsed = certificates.filter_map(|it| x509_parser::parse_x509_certificate(it).ok());
        let starts = parsed.map(|(_, it)| it.validity().not_before.timestamp());
        let latest = u64::try_from(starts.max().unwrap_or(0)).unwrap_or(0);
        // Peers may have certificates of an earlier release, which begin on 1 January 2000.
        Self(UnixTime::since_unix_epoch(Duration::from_secs(latest.max(946_684_800))))
    }
}

impl TimeProvider for NotBefore {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::now().max(self.0))
    }
}

impl PeerTls {
    /// The authorities that peers' certificates may come from, this node's certificate chain and its key.
    ///
    /// # Errors
    /// [`TlsError::Setup`] if an authority's certificate does not read.
    pub fn new(
        authorities: &[CertificateDer<'static>],
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, TlsError> {
        let mut roots = RootCertStore::empty();
        for authority in authorities {
            roots.add(authority.clone()).map_err(setup)?;
        }
        let time = Arc::new(NotBefore::of(authorities.iter().chain(&chain)));
        Ok(Self { roots: Arc::new(roots), chain, key, time })
    }

    pub(crate) fn server_config(&self) -> Result<rustls::ServerConfig, TlsError> {
        let provider = Arc::new(crypto_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(self.roots.clone(), provider.clone())
                .build()
                .map_err(setup)?;
        let mut config = rustls::ServerConfig::builder_with_details(provider, self.time.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(setup)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(self.chain.clone(), self.key.clone_key())
            .map_err(setup)?;
        config.alpn_protocols = vec![ALPN.to_vec()];
        // No session resumption: connections are long-lived, and each authenticates afresh.
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    pub(crate) fn client_config(&self) -> Result<rustls::ClientConfig, TlsError> {
        let provider = Arc::new(crypto_provider());
        let mut config = rustls::ClientConfig::builder_with_details(provider, self.time.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(setup)?
            .with_root_certificates(self.roots.clone())
            .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
            .map_err(setup)?;
        config.alpn_protocols = vec![ALPN.to_vec()];
        config.resumption = rustls::client::Resumption::disabled();
        Ok(config)
    }
}

fn setup(error: impl std::fmt::Display) -> TlsError {
    TlsError::Setup(error.to_string())
}

/// The name that a node's certificate carries.
pub(crate) fn node_name(id: NodeId) -> String {
    if id == ANY_NODE { "roost".to_owned() } else { format!("node-{id}.roost") }
}

/// Which node a verified certificate chain names.
pub(crate) fn peer_of(chain: Option<&[CertificateDer<'static>]>) -> Option<NodeId> {
    let (_, certificate) = x509_parser::parse_x509_certificate(chain?.first()?).ok()?;
    let names = certificate.subject_alternative_name().ok()??;
    names.value.general_names.iter().find_map(|name| match name {
        x509_parser::extensions::GeneralName::DNSName(name) => {
            name.strip_prefix("node-")?.strip_suffix(".roost")?.parse().ok()
        }
        _ => None,
    })
}
