//! Which certificate authorities an HTTP client trusts.

use reqwest::{Certificate, ClientBuilder};
use rustls::RootCertStore;

/// Begins an HTTP client that trusts only the authorities that are added to it.
#[expect(clippy::disallowed_methods, reason = "all clients begin here")]
pub fn builder() -> ClientBuilder {
    let mut provider = roost_cluster::crypto_provider();
    // A hardened service may accept no other.
    provider.kx_groups.push(rustls::crypto::ring::kx_group::SECP384R1);
    // reqwest has no provider of its own. This fails only if one is installed already.
    let _ = provider.install_default();
    ClientBuilder::new().tls_certs_only([])
}

/// The system's authorities, or the bundled ones if it has none, as in the container image.
pub fn public_roots() -> Vec<Certificate> {
    let system = rustls_native_certs::load_native_certs().certs;
    // One malformed certificate would make the whole client fail.
    let usable = system.iter().filter(|it| RootCertStore::empty().add((*it).clone()).is_ok());
    let roots: Vec<_> = usable.flat_map(|it| Certificate::from_der(it)).collect();
    if roots.is_empty() { bundled_roots().collect() } else { roots }
}

/// Mozilla's list of authorities, as it was when the program was built.
pub fn bundled_roots() -> impl Iterator<Item = Certificate> {
    webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().flat_map(|it| Certificate::from_der(it))
}
