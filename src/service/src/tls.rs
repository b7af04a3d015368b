//! TLS and certificate selection for the HTTP and WebSocket port.
//!
//! The cluster's internal names get the certificate that its CA signed, as on QUIC. Other names get the configured
//! certificate, or else the one from ACME. Files are polled, so a renewal needs no restart. A working certificate is
//! replaced only by one that works too ([`Validity`]).

pub mod validity;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::RwLock;
use roost_cluster::crypto_provider;
use roost_cluster::host;
use roost_cluster::jobs::{self, Job, Jobs};
use roost_config::keys::CLUSTER_NAME;
use roost_config::keys::NodeKeys;
use roost_config::{TlsFiles, read_text};
use roost_storage::Gather as _;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
pub use tokio_rustls::TlsAcceptor;

use crate::tls::validity::Validity;

/// Poll interval of the certificate files.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The ALPN ID of HTTP/2.
pub const HTTP_2: &[u8] = b"h2";
/// The ALPN ID of HTTP/1.1.
const HTTP_1: &[u8] = b"http/1.1";
/// The ALPN ID of ACME validation (RFC 8737), which is only a handshake.
const ACME: &[u8] = b"acme-tls/1";

/// The certificate that clients see on QUIC, and in TLS on TCP unless there is another one.
#[derive(Debug)]
pub struct Certificate {
    /// The certificate, and those that lead to its authority.
    pub chain: Vec<CertificateDer<'static>>,
    /// Its key.
    pub key: PrivateKeyDer<'static>,
}

impl Certificate {
    /// Clones the chain and the key.
    pub fn copy(&self) -> Self {
        Self { chain: self.chain.clone(), key: self.key.clone_key() }
    }
}

impl From<&NodeKeys> for Certificate {
    fn from(keys: &NodeKeys) -> Self {
        Self { chain: keys.chain.clone(), key: keys.key.clone_key() }
    }
}

/// A certificate with its key, from the settings' files.
#[derive(Debug)]
struct ConfiguredCertificate {
    key: Arc<CertifiedKey>,
    validity: Validity,
}

impl ConfiguredCertificate {
    fn new(
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, String> {
        let validity = Validity::of(&chain)?;
        let key = CertifiedKey::from_der(chain, key, &crypto_provider());
        Ok(Self { key: Arc::new(key.map_err(|why| why.to_string())?), validity })
    }
}

/// The certificates being served.
#[derive(Debug)]
pub struct Certificates {
    internal: RwLock<Arc<CertifiedKey>>,
    configured: RwLock<Option<ConfiguredCertificate>>,
    /// Why the HTTPS certificate could not be obtained or renewed.
    problem: RwLock<Option<String>>,
    /// ACME challenge certificates, by domain.
    challenges: RwLock<BTreeMap<String, Arc<CertifiedKey>>>,
}

impl Certificates {
    /// Serves this certificate for `names` from now on.
    ///
    /// # Errors
    /// Why it is unusable, or worse than the one in use, which then stays.
    pub fn show(
        &self,
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
        names: &[String],
    ) -> Result<(), String> {
        self.replace(ConfiguredCertificate::new(chain, key)?, names).map(drop)
    }

    /// Returns whether the certificate changed.
    fn replace(&self, new: ConfiguredCertificate, names: &[String]) -> Result<bool, String> {
        let mut configured = self.configured.write();
        if let Some(old) = &*configured {
            if old.key.cert == new.key.cert {
                return Ok(false);
            }
            new.validity.may_replace(&old.validity, names, host::unix_ms())?;
        }
        *configured = Some(new);
        Ok(true)
    }

    /// The dates and names of the certificate from the files or from ACME, if one is in use.
    pub(crate) fn validity(&self) -> Option<Validity> {
        self.configured.read().as_ref().map(|configured| configured.validity.clone())
    }

    /// Why the last attempt to obtain or renew the certificate failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.read().clone()
    }

    /// Records the outcome of such an attempt. Returns whether it differs from the last one.
    pub fn set_problem(&self, problem: Option<&str>) -> bool {
        let before = std::mem::replace(&mut *self.problem.write(), problem.map(str::to_owned));
        before.as_deref() != problem
    }

    /// Replaces the certificate that the cluster's authority signed.
    pub(crate) fn set_node_certificate(
        &self,
        Certificate { chain, key }: Certificate,
    ) -> Result<(), String> {
        let key = CertifiedKey::from_der(chain, key, &crypto_provider());
        *self.internal.write() = Arc::new(key.map_err(|why| why.to_string())?);
        Ok(())
    }

    /// Replaces the ACME challenge certificates.
    pub fn answer(
        &self,
        challenges: impl Iterator<Item = (String, CertificateDer<'static>, PrivateKeyDer<'static>)>,
    ) {
        let provider = crypto_provider();
        let certified = challenges.filter_map(|(name, certificate, key)| {
            // It has a critical extension that a check of certificates does not know.
            let key = provider.key_provider.load_private_key(key).ok()?;
            Some((name, Arc::new(CertifiedKey::new(vec![certificate], key))))
        });
        *self.challenges.write() = certified.gather();
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if hello.alpn().is_some_and(|mut spoken| spoken.any(|protocol| protocol == ACME)) {
            return self.challenges.read().get(hello.server_name()?).cloned();
        }
        let configured = self.configured.read();
        let configured = configured.as_ref().filter(|configured| match hello.server_name() {
            Some(name) => !is_internal_name(name),
            None => configured.validity.names_addresses,
        });
        Some(configured.map_or_else(
            || Arc::clone(&self.internal.read()),
            |configured| Arc::clone(&configured.key),
        ))
    }
}

/// Whether a name is one of those that the cluster's authority gives to nodes.
fn is_internal_name(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or(name);
    last.eq_ignore_ascii_case(CLUSTER_NAME) || name.eq_ignore_ascii_case("localhost")
}

/// Builds the TLS acceptor and its certificate resolver.
///
/// # Errors
/// What is wrong with the node's certificate or with the files.
pub fn acceptor(
    certificate: Certificate,
    files: Option<TlsFiles>,
) -> Result<(TlsAcceptor, Arc<Certificates>), String> {
    let provider = crypto_provider();
    let internal = CertifiedKey::from_der(certificate.chain, certificate.key, &provider)
        .map_err(|why| why.to_string())?;
    let configured = files.map(|files| read(&files)).transpose()?;
    if let Some(Err(why)) =
        configured.as_ref().map(|configured| configured.validity.check(host::unix_ms()))
    {
        tracing::error!("tls_certificate: clients will reject it: {why}");
    }
    let (internal, configured) = (RwLock::new(Arc::new(internal)), RwLock::new(configured));
    let certificates = Arc::new(Certificates {
        internal,
        configured,
        problem: RwLock::default(),
        challenges: RwLock::default(),
    });
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .map_err(|why| why.to_string())?
        .with_no_client_auth()
        .with_cert_resolver(certificates.clone());
    // Tickets need no state here, so any number of clients can resume. Their key is rotated, and never leaves the process.
    config.ticketer = ring::Ticketer::new().map_err(|why| why.to_string())?;
    config.alpn_protocols = vec![HTTP_2.to_vec(), HTTP_1.to_vec(), ACME.to_vec()];
    Ok((TlsAcceptor::from(Arc::new(config)), certificates))
}

pub(crate) fn start(jobs: &Jobs, shown: Arc<Certificates>, files: TlsFiles) {
    let job = Job::every("tls_certificate", POLL_INTERVAL);
    jobs.spawn(job, (shown, files), |(shown, files)| follow(shown, files).boxed());
}

/// Reloads the certificate when its files change.
async fn follow(certificates: &Certificates, files: &TlsFiles) {
    while jobs::tick().await {
        let paths = files.clone();
        let Ok(found) = host::run_blocking(move || read(&paths)).await else { return };
        let file = files.certificate.display();
        let replaced = found.and_then(|found| {
            certificates.replace(found, &[]).map_err(|why| format!("{file} is not used: {why}"))
        });
        let is_new_problem = certificates.set_problem(replaced.as_ref().err().map(String::as_str));
        match replaced {
            Ok(true) => tracing::info!(%file, "a new certificate is in use"),
            // A renewal writes two files, which briefly mismatch. Each cause is logged once.
            Err(why) if is_new_problem => tracing::warn!("keeping the current certificate: {why}"),
            _ => {}
        }
    }
}

/// Whether the files can be used, and if so, why clients would reject the certificate now.
///
/// # Errors
/// A description of the problem.
pub fn check(files: &TlsFiles) -> Result<Option<String>, String> {
    Ok(read(files)?.validity.check(host::unix_ms()).err())
}

fn read(TlsFiles { certificate, key }: &TlsFiles) -> Result<ConfiguredCertificate, String> {
    let text = |path: &PathBuf| {
        read_text(path).map_err(|why| format!("{} can't be read: {why}", path.display()))
    };
    let (chain_text, key_text) = (text(certificate)?, text(key)?);
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain_text.as_bytes()).collect();
    let chain = chain.ok().filter(|chain| !chain.is_empty());
    let chain =
        chain.ok_or_else(|| format!("{} holds no certificate in PEM", certificate.display()))?;
    let parsed = PrivateKeyDer::from_pem_slice(key_text.as_bytes()).map_err(|_| {
        let cause = if key_text.contains("ENCRYPTED") {
            "has a password-protected key: remove the password (openssl pkey)"
        } else {
            "holds no private key in PEM"
        };
        format!("{} {cause}", key.display())
    })?;
    ConfiguredCertificate::new(chain, parsed)
        .map_err(|why| format!("{} does not match {}: {why}", key.display(), certificate.display()))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn the_clusters_names_are_its_own() {
        for name in ["roost", "node-3.roost", "localhost", "Roost"] {
            assert!(is_internal_name(name), "{name}");
        }
        for name in ["chat.example.org", "roost.example.org", "myroost"] {
            assert!(!is_internal_name(name), "{name}");
        }
    }

    /// A client that trusts only this certificate.
    fn connector(certificate: &CertificateDer<'static>) -> tokio_rustls::TlsConnector {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let config = rustls::ClientConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        Arc::new(config).into()
    }

    /// Whether a handshake succeeds for such a client.
    async fn handshake_succeeds(
        acceptor: &TlsAcceptor,
        certificate: &CertificateDer<'static>,
    ) -> bool {
        let connector = connector(certificate);
        let (ours, theirs) = tokio::io::duplex(64 * 1024);
        let name = "a.org".try_into().unwrap();
        tokio::join!(acceptor.accept(ours), connector.connect(name, theirs)).1.is_ok()
    }

    #[tokio::test]
    async fn clients_resume_their_sessions_however_many_others_have_connected() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

        let own = rcgen::generate_simple_self_signed(["a.org".into()]).unwrap();
        let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
        let (acceptor, _) =
            acceptor(Certificate { chain: vec![own.cert.der().clone()], key }, None).unwrap();
        let visit = async |connector: &tokio_rustls::TlsConnector| {
            let (ours, theirs) = tokio::io::duplex(64 * 1024);
            let (server, client) = tokio::join!(
                acceptor.accept(ours),
                connector.connect("a.org".try_into().unwrap(), theirs)
            );
            let (mut server, mut client) = (server.unwrap(), client.unwrap());
            // The tickets precede this byte.
            server.write_u8(1).await.unwrap();
            client.read_u8().await.unwrap();
            client.get_ref().1.handshake_kind()
        };
        let first = connector(own.cert.der());
        visit(&first).await;
        for _ in 0..300 {
            visit(&connector(own.cert.der())).await;
        }
        assert_eq!(visit(&first).await, Some(rustls::HandshakeKind::Resumed));
    }

    #[tokio::test(start_paused = true)]
    async fn a_renewed_certificate_is_taken_up_once_its_key_is_there() {
        let folder = tempfile::tempdir().unwrap();
        let [internal, old, new] =
            [(); 3].map(|()| rcgen::generate_simple_self_signed(["a.org".into()]).unwrap());
        let files = TlsFiles { certificate: folder.path().join("c"), key: folder.path().join("k") };
        std::fs::write(&files.certificate, old.cert.pem()).unwrap();
        std::fs::write(&files.key, old.signing_key.serialize_pem()).unwrap();
        let key = PrivateKeyDer::try_from(internal.signing_key.serialize_der()).unwrap();
        let nodes = Certificate { chain: vec![internal.cert.der().clone()], key };
        let (acceptor, shown) = acceptor(nodes, Some(files.clone())).unwrap();
        start(&Jobs::default(), shown, files.clone());
        assert!(handshake_succeeds(&acceptor, old.cert.der()).await);
        assert!(!handshake_succeeds(&acceptor, internal.cert.der()).await);

        std::fs::write(&files.certificate, new.cert.pem()).unwrap();
        sleep(POLL_INTERVAL * 3).await;
        assert!(
            handshake_succeeds(&acceptor, old.cert.der()).await,
            "half of a renewal changes nothing"
        );
        std::fs::write(&files.key, new.signing_key.serialize_pem()).unwrap();
        sleep(POLL_INTERVAL * 3).await;
        assert!(handshake_succeeds(&acceptor, new.cert.der()).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_certificate_that_would_not_work_does_not_replace_one_that_does() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("both.pem");
        let write = |name: &str, from: i32, until: i32| {
            let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
            let mut params = rcgen::CertificateParams::new([name.to_owned()]).unwrap();
            params.not_before = rcgen::date_time_ymd(from, 1, 1);
            params.not_after = rcgen::date_time_ymd(until, 1, 1);
            let certificate = params.self_signed(&key).unwrap();
            std::fs::write(&file, certificate.pem() + &key.serialize_pem()).unwrap();
            (certificate.der().clone(), PrivateKeyDer::try_from(key.serialize_der()).unwrap())
        };
        let (node, key) = write("roost", 2000, 3000);
        write("b.org", 2000, 2001);
        let files = TlsFiles { certificate: file.clone(), key: file.clone() };
        assert!(check(&files).unwrap().unwrap().contains("expired on 2001"));
        let (acceptor, shown) =
            acceptor(Certificate { chain: vec![node], key }, Some(files.clone())).unwrap();
        start(&Jobs::default(), shown.clone(), files);

        let (good, _) = write("a.org", 2000, 3000);
        sleep(POLL_INTERVAL * 3).await;
        assert!(
            handshake_succeeds(&acceptor, &good).await,
            "an expired one makes way for any name"
        );
        for (name, from, until, cause) in [
            ("a.org", 2000, 2001, "expired on 2001"),
            ("a.org", 2999, 3000, "not valid before 2999"),
            ("b.org", 2000, 3000, "is for b.org"),
        ] {
            write(name, from, until);
            sleep(POLL_INTERVAL * 3).await;
            assert!(handshake_succeeds(&acceptor, &good).await, "{cause}");
            assert!(shown.problem().unwrap().contains(cause), "{:?}", shown.problem());
        }
        let (renewed, _) = write("a.org", 2001, 3001);
        sleep(POLL_INTERVAL * 3).await;
        assert!(handshake_succeeds(&acceptor, &renewed).await);
        assert_eq!(shown.problem(), None);
    }

    #[test]
    fn files_that_can_not_be_used_name_the_cause() {
        let folder = tempfile::tempdir().unwrap();
        let [one, other] =
            [1, 2].map(|_| rcgen::generate_simple_self_signed(["a.org".into()]).unwrap());
        let path = |name: &str| folder.path().join(name);
        let write = |name: &str, text: &str| std::fs::write(path(name), text).unwrap();
        write("good.crt", &format!("\u{feff}{}", one.cert.pem().replace('\n', "\r\n")));
        write("good.key", &one.signing_key.serialize_pem());
        write("other.key", &other.signing_key.serialize_pem());
        write(
            "locked.key",
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMA==\n-----END ENCRYPTED PRIVATE KEY-----\n",
        );
        let tried = |certificate: &str, key: &str| {
            check(&TlsFiles { certificate: path(certificate), key: path(key) })
        };
        assert_eq!(tried("good.crt", "good.key"), Ok(None));
        for (certificate, key, cause) in [
            ("none.crt", "good.key", "none.crt can't be read"),
            ("good.key", "good.key", "good.key holds no certificate"),
            ("good.crt", "good.crt", "good.crt holds no private key"),
            ("good.crt", "locked.key", "password-protected"),
            ("good.crt", "other.key", "does not match"),
        ] {
            let why = tried(certificate, key).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
    }
}
