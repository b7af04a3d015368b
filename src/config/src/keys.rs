//! Keys and certificates: the folder that makes nodes one cluster.
//!
//! A key folder holds the cluster's own certificate authority (`ca.crt`, `ca.key`), the Ed25519 pair
//! that signs tokens (`token.key`, `token.pub`), and for each node a certificate issued by that
//! authority (`node-1.crt`, `node-1.key`). It is made at the first start; nothing in it has a default.
//! Nodes that share the folder, or were given copies of it, trust each other and each other's tokens.
//!
//! What it promises:
//! - Nodes that start at the same time over one folder agree: it is made and read under a file lock.
//! - A cluster key that exists is replaced only by a [rotation](authority). A folder that a crash left half-made is made
//!   anew, since no node has read it yet; one that lost a file since then is an error.
//! - The folder has mode 0700, its files 0600, and secrets are wiped from memory when dropped.
//! - A folder that cannot be written serves as long as it is whole: a node then keeps its changes in its
//!   data folder.
//!
//! What tokens say is `auth`'s; who may connect with which certificate is the listeners'.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rcgen::{
    CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose,
    PublicKeyData, SanType,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::extensions::GeneralName;
use zeroize::Zeroizing;

use crate as config;

mod authority;
mod error;
mod invitations;
mod newcomer;
mod successor;
mod tokens;

pub use authority::{fingerprint, from_pem, hosts_of, is_issued_by, to_pem};
pub use error::KeyError;
pub use invitations::FILE as INVITATIONS_FILE;
pub use invitations::{Admission, Claimed, InvitationError};
pub use newcomer::Newcomer;
pub use successor::{KeyFolder, successor_public_pem};
pub use tokens::{TokenKeys, is_retired, key_id, note_retired};

/// The DNS name in every node's certificate: a client of the cluster that trusts its authority
/// checks for this one, whichever node it reaches.
pub const CLUSTER_NAME: &str = "roost";

/// The files of a whole folder. `ca.key` may be kept elsewhere once the nodes have certificates.
const CLUSTER_FILES: [&str; 4] = ["ca.crt", "ca.key", "token.key", "token.pub"];
/// There while the cluster's files are being made: nobody has used them yet.
const MAKING: &str = ".making";
/// Locked while the folder is looked at or changed.
const LOCK: &str = ".lock";
/// Certificates are valid from long ago, for machines whose clock has not been set,
const VALID_FROM_YEAR: i32 = 1970;
/// until the last year that every X.509 implementation encodes alike,
const VALID_UNTIL_YEAR: i32 = 2049;
/// or for this many years if that is longer, so that a rotation always renews them.
const MIN_VALID_YEARS: u64 = 20;

/// What one node needs to prove who it is, and to check others.
#[derive(Debug)]
pub struct NodeKeys {
    /// The node that the certificate names.
    pub node_id: u64,
    /// The authority that signs.
    pub ca: CertificateDer<'static>,
    /// Those that peers' certificates may come from: that one, and another during a rotation.
    pub trusted: Vec<CertificateDer<'static>>,
    /// The node's certificate, for clients and peers. The authority's own is not in it: whoever
    /// checks has it already.
    pub chain: Vec<CertificateDer<'static>>,
    /// The certificate's private key.
    pub key: PrivateKeyDer<'static>,
    /// The cluster's token keys.
    pub token: TokenKeys,
}

impl Clone for NodeKeys {
    fn clone(&self) -> Self {
        Self {
            node_id: self.node_id,
            ca: self.ca.clone(),
            trusted: self.trusted.clone(),
            chain: self.chain.clone(),
            key: self.key.clone_key(),
            token: self.token.clone(),
        }
    }
}

/// The DNS name that only this node's certificate has.
pub fn node_name(node_id: u64) -> String {
    format!("node-{node_id}.{CLUSTER_NAME}")
}

/// A cluster's keys, read from their folder.
#[derive(Debug)]
pub struct ClusterKeys {
    folder: PathBuf,
    /// Where changes go, and is read first: the key folder, unless that is read-only.
    writable: PathBuf,
    ca_pem: String,
    /// At least one.
    trusted: Vec<CertificateDer<'static>>,
    token: TokenKeys,
}

impl ClusterKeys {
    /// Reads the folder, after making it if it is not there or empty.
    ///
    /// # Errors
    /// [`KeyError`]: the folder is incomplete, malformed, or cannot be read or made.
    pub fn open_or_create(folder: &Path) -> Result<Self, KeyError> {
        make_folder(folder)?;
        let Some(_lock) = lock(folder)? else { return Self::read(folder, folder) };
        // No node reads the folder while this mark is in it, so nothing that is lost here was used.
        let abandoned = folder.join(MAKING).exists();
        let empty = CLUSTER_FILES.iter().all(|name| !folder.join(name).exists());
        if abandoned || empty {
            make_cluster_files(folder)?;
        }
        Self::read(folder, folder)
    }

    /// Reads a folder that must be there, and whole: one that a crash left half-made holds no keys yet.
    ///
    /// # Errors
    /// As [`ClusterKeys::open_or_create`], and [`KeyError::Missing`].
    pub fn open(folder: &Path) -> Result<Self, KeyError> {
        let missing = || KeyError::Missing { folder: folder.to_owned() };
        if !folder.join("token.key").try_exists().map_err(io_error("read", folder))? {
            return Err(missing());
        }
        let _lock = lock(folder)?;
        if folder.join(MAKING).exists() {
            return Err(missing());
        }
        Self::read(folder, folder)
    }

    /// The trusted authorities' certificates in PEM, for clients that check whom they talk to.
    pub fn ca_pem(&self) -> &str {
        &self.ca_pem
    }

    /// The certificate of the authority that signs.
    pub fn ca(&self) -> &CertificateDer<'static> {
        &self.trusted[0]
    }

    /// The pair that signs tokens.
    pub fn token(&self) -> &TokenKeys {
        &self.token
    }

    /// A node's keys: those in the folder if their certificate names all `hosts` (IP addresses or
    /// DNS names) and comes from the signing authority, else newly issued ones, stored in the folder.
    ///
    /// # Errors
    /// [`KeyError`], above all if a certificate must be issued and `ca.key` is not there.
    pub fn issue_node(&self, node_id: u64, hosts: &[String]) -> Result<NodeKeys, KeyError> {
        let lock = lock(&self.writable)?;
        let names = node_host_names(node_id, hosts)?;
        if let Some((certificate_path, key_path)) = self.stored_pair(node_id) {
            let keys = self.node_keys(
                node_id,
                (&certificate_path, read_text(&certificate_path)?.as_bytes()),
                (&key_path, read_secret(&key_path)?.as_bytes()),
            )?;
            let names_all = covers(&keys.chain, &names);
            if names_all && is_issued_by(&keys.chain[0], self.ca()) {
                return Ok(keys);
            }
            if !self.can_sign() {
                // The others know a node by its number. Only a client that checks for a host is concerned.
                if !names_all {
                    tracing::warn!(
                        "the certificate of node {node_id} does not cover all of {hosts:?}, and there is no \
                         ca.key to issue a new one"
                    );
                }
                return Ok(keys);
            }
        }
        let (certificate_path, key_path) = pair_in(&self.writable, node_id);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate_pem = self.certify(node_id, names, &key)?;
        let key_pem = Zeroizing::new(key.serialize_pem());
        if lock.is_some() {
            // The key first: a crash in between leaves a pair that does not match only if there was
            // an older certificate, so that one goes before.
            remove_if_there(&certificate_path)?;
            replace(&key_path, key_pem.as_bytes())?;
            replace(&certificate_path, certificate_pem.as_bytes())?;
        }
        self.node_keys(
            node_id,
            (&certificate_path, certificate_pem.as_bytes()),
            (&key_path, key_pem.as_bytes()),
        )
    }

    /// The files of a node's certificate and key, if there are both.
    fn stored_pair(&self, node_id: u64) -> Option<(PathBuf, PathBuf)> {
        let pairs = [&self.writable, &self.folder].map(|folder| pair_in(folder, node_id));
        pairs.into_iter().find(|(certificate, key)| certificate.exists() && key.exists())
    }

    fn node_keys(
        &self,
        node_id: u64,
        (certificate_path, certificate_pem): (&Path, &[u8]),
        (key_path, key_pem): (&Path, &[u8]),
    ) -> Result<NodeKeys, KeyError> {
        Ok(NodeKeys {
            node_id,
            ca: self.ca().clone(),
            trusted: self.trusted.clone(),
            chain: vec![parse_certificate(certificate_path, certificate_pem)?],
            key: PrivateKeyDer::from_pem_slice(key_pem)
                .map_err(|_| malformed(key_path, "a private key in PEM"))?,
            token: self.token.clone(),
        })
    }

    /// Makes the certificate of a node's key, in PEM.
    fn certify(
        &self,
        node_id: u64,
        names: Vec<SanType>,
        key: &impl PublicKeyData,
    ) -> Result<String, KeyError> {
        let Some(ca_key) = self.key_of(self.ca())? else {
            return Err(KeyError::NoAuthority { folder: self.folder.clone(), node_id });
        };
        let issuer = Issuer::from_ca_cert_der(self.ca(), ca_key)?;
        let mut params = certificate_params(&node_name(node_id));
        params.subject_alt_names = names;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(key, &issuer)?.pem())
    }

    /// Reads the cluster's files, which must all be there but `ca.key`.
    fn read(folder: &Path, writable: &Path) -> Result<Self, KeyError> {
        for name in CLUSTER_FILES.iter().filter(|name| **name != "ca.key") {
            let path = folder.join(name);
            if !path.try_exists().map_err(io_error("read", &path))? {
                return Err(KeyError::Incomplete {
                    folder: folder.to_owned(),
                    missing: (*name).to_owned(),
                });
            }
        }
        let ca_path =
            if writable.join("ca.crt").exists() { writable } else { folder }.join("ca.crt");
        let ca_pem = read_text(&ca_path)?;
        let trusted = from_pem(&ca_pem);
        if trusted.is_empty() {
            return Err(malformed(&ca_path, "a certificate in PEM"));
        }
        let token = tokens::read(folder)?;
        Ok(Self {
            folder: folder.to_owned(),
            writable: writable.to_owned(),
            ca_pem,
            trusted,
            token,
        })
    }
}

fn pair_in(folder: &Path, node_id: u64) -> (PathBuf, PathBuf) {
    (folder.join(format!("node-{node_id}.crt")), folder.join(format!("node-{node_id}.key")))
}

/// Makes all cluster files. The caller holds the lock.
fn make_cluster_files(folder: &Path) -> Result<(), KeyError> {
    replace(&folder.join(MAKING), b"")?;
    let (ca, key) = authority::generate()?;
    replace(&folder.join("ca.key"), key.as_bytes())?;
    replace(&folder.join("ca.crt"), to_pem(&[ca]).as_bytes())?;
    tokens::make(folder)?;
    remove_if_there(&folder.join(MAKING))?;
    sync_folder(folder)
}

fn certificate_params(common_name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = rcgen::date_time_ymd(VALID_FROM_YEAR, 1, 1);
    let years = roost_cluster::host::unix_ms() / 31_557_600_000 + MIN_VALID_YEARS;
    let until = (1970 + years.min(8_000) as i32).max(VALID_UNTIL_YEAR);
    params.not_after = rcgen::date_time_ymd(until, 12, 31);
    params
}

/// The names in a node's certificate: the cluster's, the node's, this machine's, and `hosts`.
/// Addresses that stand for "any" name nobody and are left out.
fn node_host_names(node_id: u64, hosts: &[String]) -> Result<Vec<SanType>, KeyError> {
    let own = [
        CLUSTER_NAME.to_owned(),
        "localhost".into(),
        node_name(node_id),
        "127.0.0.1".into(),
        "::1".into(),
    ];
    let mut names = Vec::new();
    for host in own.iter().chain(hosts) {
        let name = match host.parse::<IpAddr>() {
            Ok(address) if address.is_unspecified() => continue,
            Ok(address) => SanType::IpAddress(address),
            Err(_) => SanType::DnsName(dns_name(host)?),
        };
        if !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

fn dns_name(host: &str) -> Result<rcgen::string::Ia5String, KeyError> {
    let plausible = !host.is_empty()
        && host.len() <= 253
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if !plausible {
        return Err(KeyError::Host(host.to_owned()));
    }
    rcgen::string::Ia5String::try_from(host).map_err(|_| KeyError::Host(host.to_owned()))
}

/// Whether a certificate has all these names.
fn covers(chain: &[CertificateDer<'static>], names: &[SanType]) -> bool {
    let Some(certificate) = chain.first() else { return false };
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return false };
    let Ok(Some(extension)) = parsed.subject_alternative_name() else { return false };
    let present = &extension.value.general_names;
    names.iter().all(|name| match name {
        SanType::DnsName(wanted) => present
            .iter()
            .any(|name| matches!(name, GeneralName::DNSName(text) if *text == wanted.as_str())),
        SanType::IpAddress(IpAddr::V4(wanted)) => present
            .iter()
            .any(|name| matches!(name, GeneralName::IPAddress(bytes) if *bytes == wanted.octets())),
        SanType::IpAddress(IpAddr::V6(wanted)) => present
            .iter()
            .any(|name| matches!(name, GeneralName::IPAddress(bytes) if *bytes == wanted.octets())),
        _ => false,
    })
}

fn parse_certificate(path: &Path, pem: &[u8]) -> Result<CertificateDer<'static>, KeyError> {
    CertificateDer::from_pem_slice(pem).map_err(|_| malformed(path, "a certificate in PEM"))
}

fn malformed(path: &Path, expected: &'static str) -> KeyError {
    KeyError::Malformed { path: path.to_owned(), expected }
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> KeyError {
    let path = path.to_owned();
    move |source| KeyError::Io { action, path, source }
}

fn make_folder(folder: &Path) -> Result<(), KeyError> {
    if folder.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(io_error("make", folder))
}

/// Takes the folder's lock; `None` if the folder cannot be written, where nothing can change either.
fn lock(folder: &Path) -> Result<Option<File>, KeyError> {
    let path = folder.join(LOCK);
    let file =
        match OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(&path) {
            Ok(file) => file,
            Err(error) if is_read_only(&error) => return Ok(None),
            Err(error) => return Err(io_error("open", &path)(error)),
        };
    file.lock().map_err(io_error("lock", &path))?;
    let mode = fs::metadata(folder).map_err(io_error("read", folder))?.permissions().mode();
    if mode & 0o077 != 0 {
        // A mounted volume comes with its own mode.
        fs::set_permissions(folder, Permissions::from_mode(0o700))
            .map_err(io_error("protect", folder))?;
    }
    Ok(Some(file))
}

fn is_read_only(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem)
}

fn read_text(path: &Path) -> Result<String, KeyError> {
    read_secret(path).map(|text| text.as_str().to_owned())
}

fn read_secret(path: &Path) -> Result<Zeroizing<String>, KeyError> {
    config::read_text(path).map_err(io_error("read", path))
}

/// Writes a file durably: whoever opens it sees all of it or none.
pub fn replace(path: &Path, content: &[u8]) -> Result<(), KeyError> {
    let draft = staged(path);
    remove_if_there(&draft)?;
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&draft)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&draft, path)
    };
    write().map_err(io_error("write", path))?;
    path.parent().map_or(Ok(()), sync_folder)
}

/// Where a file's next content stands until it is whole.
fn staged(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".new");
    name.into()
}

fn remove_if_there(path: &Path) -> Result<(), KeyError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(io_error("remove", path)(error))
        }
        _ => Ok(()),
    }
}

fn sync_folder(folder: &Path) -> Result<(), KeyError> {
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(io_error("write", folder))
}

#[cfg(test)]
mod tests;
