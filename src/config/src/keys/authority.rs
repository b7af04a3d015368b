//! The certificate authorities in a key folder: trust, key lookup and rotation.
//!
//! `ca.crt` lists the trusted authorities, and the first one signs. Its key is `ca.key`; that of another one is
//! `ca-<fingerprint>.key`. A key is found by its public half and not by its file's name, so a crash between two writes
//! never pairs a certificate with the wrong key.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use rcgen::{BasicConstraints, IsCa, KeyPair, KeyUsagePurpose, PublicKeyData as _};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use zeroize::Zeroizing;

use super::{
    ClusterKeys, KeyError, certificate_params, lock, make_folder, malformed, read_secret,
    remove_if_there, replace,
};

/// A folder in the data directory that takes the writes to a read-only key folder.
const OVERLAY: &str = "authority";

/// The SHA-256 of a certificate, in hexadecimal.
pub fn fingerprint(certificate: &CertificateDer<'_>) -> String {
    HEXLOWER.encode(&Sha256::digest(certificate))
}

/// Certificates in PEM, one after the other.
pub fn to_pem(certificates: &[CertificateDer<'_>]) -> String {
    let mut pem = String::new();
    for certificate in certificates {
        pem += "-----BEGIN CERTIFICATE-----\n";
        for line in certificate.chunks(48) {
            STANDARD.encode_string(line, &mut pem);
            pem.push('\n');
        }
        pem += "-----END CERTIFICATE-----\n";
    }
    pem
}

/// The certificates in a PEM text; none if any of them is malformed.
pub fn from_pem(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().unwrap_or_default()
}

/// Whether a certificate names this authority as its issuer.
pub fn is_issued_by(certificate: &CertificateDer<'_>, ca: &CertificateDer<'_>) -> bool {
    let parsed = parse_x509_certificate(certificate).ok().zip(parse_x509_certificate(ca).ok());
    parsed.is_some_and(|((_, own), (_, ca))| own.issuer().as_raw() == ca.subject().as_raw())
}

/// The DNS names and IP addresses in a certificate.
pub fn hosts_of(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, parsed)) = parse_x509_certificate(certificate) else { return Vec::new() };
    let Ok(Some(names)) = parsed.subject_alternative_name() else { return Vec::new() };
    let hosts = names.value.general_names.iter().filter_map(|name| match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(std::net::IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(Into::into));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    });
    hosts.collect()
}

/// A new authority: its certificate, and its key in PEM.
pub(super) fn generate() -> Result<(CertificateDer<'static>, Zeroizing<String>), KeyError> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut params = certificate_params(&format!("Roost cluster {:08x}", rand::random::<u32>()));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok((params.self_signed(&key)?.der().clone(), Zeroizing::new(key.serialize_pem())))
}

fn is_key_of(key: &KeyPair, ca: &CertificateDer<'_>) -> bool {
    parse_x509_certificate(ca)
        .is_ok_and(|(_, ca)| *ca.public_key().subject_public_key.data == *key.der_bytes())
}

pub(super) fn read_key(path: &Path) -> Result<KeyPair, KeyError> {
    KeyPair::from_pem(&read_secret(path)?).map_err(|_| malformed(path, "a private key in PEM"))
}

impl ClusterKeys {
    /// The keys of the node on this data folder, including its overlay for a read-only key folder.
    ///
    /// # Errors
    /// As [`ClusterKeys::open`].
    pub fn of_node(self, data: &Path) -> Result<Self, KeyError> {
        let overlay = data.join(OVERLAY);
        if !overlay.is_dir() {
            return Ok(self);
        }
        let _lock = lock(&overlay)?;
        Self::read(&self.folder, &overlay)
    }

    /// [`ClusterKeys::of_node`] for a node that starts.
    pub fn for_start(self, data: &Path) -> Result<Self, KeyError> {
        if lock(&self.folder)?.is_none() {
            make_folder(&data.join(OVERLAY))?;
        }
        self.of_node(data)
    }

    /// Whether changes go to the data folder.
    pub fn is_read_only(&self) -> bool {
        self.writable != self.folder
    }

    /// The trusted authorities; two during a rotation. The first one signs.
    pub fn trusted(&self) -> &[CertificateDer<'static>] {
        &self.trusted
    }

    /// Whether the key of the signing authority is here.
    pub fn can_sign(&self) -> bool {
        self.has_key(self.ca())
    }

    /// Whether this folder has the private key of a certificate authority.
    pub fn has_key(&self, ca: &CertificateDer<'_>) -> bool {
        self.key_of(ca).is_ok_and(|key| key.is_some())
    }

    fn spare_key_path(&self, ca: &CertificateDer<'_>) -> PathBuf {
        self.writable.join(format!("ca-{}.key", &fingerprint(ca)[..16]))
    }

    pub(super) fn key_of(&self, ca: &CertificateDer<'_>) -> Result<Option<KeyPair>, KeyError> {
        let paths =
            [self.spare_key_path(ca), self.writable.join("ca.key"), self.folder.join("ca.key")];
        for path in paths.iter().filter(|path| path.exists()) {
            let key = read_key(path)?;
            if is_key_of(&key, ca) {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// Stores an authority's key that a peer gave.
    pub fn store_key(&self, ca: &CertificateDer<'_>, pem: &str) -> Result<(), KeyError> {
        let _lock = lock(&self.writable)?;
        let default_path = self.writable.join("ca.key");
        let path = if ca == self.ca() && !default_path.exists() {
            default_path
        } else {
            self.spare_key_path(ca)
        };
        if !KeyPair::from_pem(pem).is_ok_and(|key| is_key_of(&key, ca)) {
            return Err(KeyError::WrongKey);
        }
        replace(&path, pem.as_bytes())
    }

    /// Makes another authority and stores its key. It is not trusted yet.
    pub fn make_next(&self) -> Result<CertificateDer<'static>, KeyError> {
        let (ca, key) = generate()?;
        self.store_key(&ca, &key)?;
        Ok(ca)
    }

    /// Trusts these authorities and no others, and signs with the first. The keys of the others are deleted.
    pub fn trust(self, expected: &[CertificateDer<'static>]) -> Result<Self, KeyError> {
        let Some(signer) = expected.first().filter(|_| expected != self.trusted) else {
            return Ok(self);
        };
        let _lock = lock(&self.writable)?;
        if let Some(key) = self.key_of(signer)?.filter(|_| signer != self.ca()) {
            let default_path = self.writable.join("ca.key");
            // An unrelated key is not overwritten.
            if !default_path.exists() || is_key_of(&read_key(&default_path)?, self.ca()) {
                replace(&default_path, Zeroizing::new(key.serialize_pem()).as_bytes())?;
                remove_if_there(&self.spare_key_path(signer))?;
            }
        }
        replace(&self.writable.join("ca.crt"), to_pem(expected).as_bytes())?;
        for dropped in self.trusted.iter().filter(|ca| !expected.contains(ca)) {
            remove_if_there(&self.spare_key_path(dropped))?;
        }
        Self::read(&self.folder, &self.writable)
    }

    /// Creates a new CA if the restored keys could not otherwise start this node. Returns whether it did.
    pub fn complete_for(self, node_id: u64) -> Result<bool, KeyError> {
        if self.can_sign() || self.stored_pair(node_id).is_some() {
            return Ok(false);
        }
        let ca = self.make_next()?;
        self.trust(&[ca]).map(|_| true)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn rotate(keys: ClusterKeys) -> ClusterKeys {
        let (old, new) = (keys.ca().clone(), keys.make_next().unwrap());
        let first = keys.issue_node(1, &["10.0.0.1".to_owned()]).unwrap().chain.remove(0);
        let keys = keys.trust(&[old.clone(), new.clone()]).unwrap();
        assert_eq!(keys.issue_node(1, &[]).unwrap().chain[0], first);
        let keys = keys.trust(&[new.clone(), old]).unwrap();
        let second = keys.issue_node(1, &hosts_of(&first)).unwrap().chain.remove(0);
        assert!(is_issued_by(&second, &new) && !is_issued_by(&first, &new));
        assert_eq!(hosts_of(&second), hosts_of(&first));
        keys.trust(&[new]).unwrap()
    }

    #[test]
    fn a_rotation_leaves_only_the_new_authority() {
        let folder = tempfile::tempdir().unwrap();
        let keys = ClusterKeys::open_or_create(folder.path()).unwrap();
        let old = keys.ca().clone();
        let new = rotate(keys).ca().clone();
        let keys = ClusterKeys::open(folder.path()).unwrap();
        assert_eq!(keys.trusted(), std::slice::from_ref(&new));
        assert!(keys.can_sign() && !keys.has_key(&old) && !keys.spare_key_path(&new).exists());
        assert!(matches!(keys.store_key(&new, &generate().unwrap().1), Err(KeyError::WrongKey)));
    }

    #[test]
    fn a_read_only_folder_is_rotated_in_the_data_folder() {
        let [folder, data] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let before = ClusterKeys::open_or_create(folder.path()).unwrap().ca_pem().to_owned();
        let open = || ClusterKeys::open(folder.path()).unwrap();
        // As at a start that cannot write the key folder.
        fs::create_dir(data.path().join(OVERLAY)).unwrap();
        let new = rotate(open().of_node(data.path()).unwrap()).ca().clone();
        let keys = open().for_start(data.path()).unwrap();
        assert!(keys.can_sign() && *keys.ca() == new);
        assert!(open().can_sign() && open().ca_pem() == before);
        assert!(!folder.path().join("node-1.crt").exists());
    }

    #[test]
    fn restored_keys_that_cannot_start_the_node_get_a_new_authority() {
        let folder = tempfile::tempdir().unwrap();
        let keys = ClusterKeys::open_or_create(folder.path()).unwrap();
        keys.issue_node(2, &[]).unwrap();
        let open = || ClusterKeys::open(folder.path()).unwrap();
        assert!(!open().complete_for(1).unwrap());
        fs::remove_file(folder.path().join("ca.key")).unwrap();
        assert!(!open().complete_for(2).unwrap());
        assert!(open().complete_for(1).unwrap());
        assert_eq!(open().issue_node(1, &[]).unwrap().token.kid, keys.token().kid);
    }
}
