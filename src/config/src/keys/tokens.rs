//! Token signing key pairs: a shared one in the key folder, and one in each node's data folder.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rcgen::{KeyPair, PKCS_ED25519, PublicKeyData as _, SubjectPublicKeyInfo};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{KeyError, malformed, read_secret, read_text, replace};

const PRIVATE: &str = "token.key";
const PUBLIC: &str = "token.pub";
/// Names the key folder's key once that is retired.
const RETIRED: &str = "token.retired";

/// The pair that signs the cluster's own tokens.
#[derive(Clone)]
pub struct TokenKeys {
    /// Names the key: its RFC 7638 thumbprint.
    pub kid: String,
    /// The Ed25519 private key, PKCS#8 in PEM.
    pub private_pem: Zeroizing<String>,
    /// The Ed25519 public key, SubjectPublicKeyInfo in PEM.
    pub public_pem: String,
}

impl std::fmt::Debug for TokenKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TokenKeys").field("kid", &self.kid).finish_non_exhaustive()
    }
}

/// The RFC 7638 thumbprint of an Ed25519 public key in PEM, which tokens name as `kid`.
///
/// # Errors
/// [`rcgen::Error`] for anything but an Ed25519 SubjectPublicKeyInfo.
pub fn key_id(public_pem: &str) -> Result<String, rcgen::Error> {
    let public = SubjectPublicKeyInfo::from_pem(public_pem)?;
    if public.algorithm() != &PKCS_ED25519 {
        return Err(rcgen::Error::UnsupportedSignatureAlgorithm);
    }
    let x = URL_SAFE_NO_PAD.encode(public.der_bytes());
    let canonical = format!(r#"{{"crv":"Ed25519","kty":"OKP","x":"{x}"}}"#);
    Ok(URL_SAFE_NO_PAD.encode(Sha256::digest(canonical)))
}

impl TokenKeys {
    /// A node's own pair, which is in its data folder; made at its first start.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn of_node(data: &Path) -> Result<Self, KeyError> {
        if !data.join(PRIVATE).exists() {
            make(data)?;
        }
        read(data)
    }

    /// Replaces a node's own pair, if that is still the retired one.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn renew(data: &Path, retired_kid: &str) -> Result<Self, KeyError> {
        if Self::of_node(data)?.kid == retired_kid {
            let path = data.join(PRIVATE);
            // Durably, so that a crash cannot leave it beside the new public key.
            let removed =
                std::fs::remove_file(&path).and_then(|()| std::fs::File::open(data)?.sync_all());
            removed.map_err(super::io_error("remove", &path))?;
        }
        Self::of_node(data)
    }
}

/// Records in a data directory that this key is retired, so that local signers use the node's own.
///
/// # Errors
/// [`KeyError`].
pub fn note_retired(data: &Path, kid: &str) -> Result<(), KeyError> {
    replace(&data.join(RETIRED), kid.as_bytes())
}

/// Whether the key is recorded as retired.
pub fn is_retired(data: &Path, kid: &str) -> bool {
    crate::read_start(&data.join(RETIRED)).is_ok_and(|retired| retired == kid)
}

/// Makes a new pair that signs tokens.
pub(super) fn make(folder: &Path) -> Result<(), KeyError> {
    let pair = KeyPair::generate_for(&PKCS_ED25519)?;
    // Write the public key first: if the private key is missing, both are regenerated.
    replace(&folder.join(PUBLIC), pair.public_key_pem().as_bytes())?;
    replace(&folder.join(PRIVATE), ed25519_pem(&pair).as_bytes())
}

/// Reads a folder's pair.
pub(super) fn read(folder: &Path) -> Result<TokenKeys, KeyError> {
    let public_path = folder.join(PUBLIC);
    let public_pem = read_text(&public_path)?;
    let kid =
        key_id(&public_pem).map_err(|_| malformed(&public_path, "an Ed25519 public key in PEM"))?;
    let private_path = folder.join(PRIVATE);
    let private_pem = read_secret(&private_path)?;
    let pair = KeyPair::from_pem(&private_pem)
        .map_err(|_| malformed(&private_path, "an Ed25519 private key in PEM"))?;
    if key_id(&pair.public_key_pem()).ok().as_ref() != Some(&kid) {
        return Err(malformed(&private_path, "the private key of token.pub"));
    }
    Ok(TokenKeys { kid, private_pem, public_pem })
}

/// An Ed25519 private key in the form of RFC 8410, section 7, that every library reads. `rcgen` adds the public key,
/// which OpenSSL 3.0 and what is built on it refuse.
fn ed25519_pem(pair: &KeyPair) -> Zeroizing<String> {
    /// The DER prefix before the 32 bytes of the key, with the length and the version of what `rcgen` writes.
    const HEAD: [u8; 16] = *b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
    let longer = Zeroizing::new(pair.serialize_der());
    let key = Zeroizing::new([&HEAD, &longer[HEAD.len()..HEAD.len() + 32]].concat());
    let text = Zeroizing::new(STANDARD.encode(&*key));
    Zeroizing::new(format!("-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n", *text))
}
