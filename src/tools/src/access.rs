//! The credentials that commands present, and the HTTPS certificates that they trust.

use std::sync::{Arc, OnceLock};

use roost_cluster::crypto_provider;
use roost_config::keys::CLUSTER_NAME;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};

/// A token, and its cluster's certificate authority, if known.
#[derive(Clone, Default)]
pub struct Access {
    /// Empty for unauthenticated requests.
    pub token: Arc<str>,
    /// The cluster's CA certificates: two during a rotation.
    pub authorities: Vec<CertificateDer<'static>>,
}

impl Access {
    /// A TLS configuration that trusts the cluster's nodes at any address, and the system's CAs.
    pub(crate) fn tls(&self) -> anyhow::Result<ClientConfig> {
        let provider = Arc::new(crypto_provider());
        let mut roots = RootCertStore::empty();
        for authority in &self.authorities {
            roots.add(authority.clone())?;
        }
        let cluster = (!roots.is_empty()).then(|| verifier(roots, &provider)).transpose()?;
        let server_verifier = ClusterOrSystemVerifier {
            cluster,
            public: OnceLock::new(),
            provider: Arc::clone(&provider),
        };
        Ok(ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(server_verifier))
            .with_no_client_auth())
    }
}

fn verifier(
    roots: RootCertStore,
    provider: &Arc<CryptoProvider>,
) -> anyhow::Result<Arc<WebPkiServerVerifier>> {
    let builder =
        WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider));
    Ok(builder.build()?)
}

#[derive(Debug)]
struct ClusterOrSystemVerifier {
    cluster: Option<Arc<WebPkiServerVerifier>>,
    /// Verifies against the system's CAs. Loaded lazily, since it is rarely needed.
    public: OnceLock<Option<Arc<WebPkiServerVerifier>>>,
    provider: Arc<CryptoProvider>,
}

impl ClusterOrSystemVerifier {
    fn public(&self) -> Option<&Arc<WebPkiServerVerifier>> {
        let read = || {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            verifier(roots, &self.provider).ok()
        };
        self.public.get_or_init(read).as_ref()
    }
}

impl ServerCertVerifier for ClusterOrSystemVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(cluster) = &self.cluster {
            // Every node's certificate includes this name, regardless of its address.
            let any_node = ServerName::try_from(CLUSTER_NAME).expect("it is a name");
            // A machine without a clock battery starts in 1970, and certificates of earlier releases begin in 2000.
            let earliest = UnixTime::since_unix_epoch(std::time::Duration::from_secs(946_684_800));
            let verified =
                cluster.verify_server_cert(certificate, chain, &any_node, ocsp, now.max(earliest));
            if verified.is_ok() {
                return verified;
            }
        }
        match self.public() {
            Some(public) => public.verify_server_cert(certificate, chain, name, ocsp, now),
            None => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
