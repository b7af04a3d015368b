//! The users' tokens, signed with a key that the seed decides.

use roost_cluster::host;
use roost_config::auth::{Auth, Grant, Rights};
use roost_config::keys::{TokenKeys, key_id};
use roost_storage::model::UserId;

use crate::node::EPOCH_MS;
use crate::random::Random;

/// Tokens' lifetime in seconds, and how long before the beginning they were made, in milliseconds.
const TOKEN_S: u64 = 10 * 365 * 24 * 3_600;
/// The PKCS#8 prefix of a 32-byte Ed25519 key (RFC 8410).
const PKCS8_ED25519: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const TOKEN_AGE_MS: u64 = 100 * 24 * 3_600_000;

/// Derived from the seed, because rcgen gets its randomness directly from the kernel.
pub(crate) fn token_keys(mut random: Random) -> anyhow::Result<TokenKeys> {
    let mut der = PKCS8_ED25519.to_vec();
    (0..4).for_each(|_| der.extend(random.next().to_be_bytes()));
    let der = rustls::pki_types::PrivatePkcs8KeyDer::from(der);
    let pair = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&der, &rcgen::PKCS_ED25519)?;
    let public_pem = pair.public_key_pem();
    Ok(TokenKeys {
        kid: key_id(&public_pem)?,
        private_pem: pair.serialize_pem().into(),
        public_pem,
    })
}

/// Each of these users' name and token.
pub(crate) fn tokens(
    keys: &TokenKeys,
    users: impl IntoIterator<Item = String>,
) -> anyhow::Result<Vec<(String, String)>> {
    let mint = |user: String| Ok((user.clone(), token_at(keys, &user, EPOCH_MS - TOKEN_AGE_MS)?));
    users.into_iter().map(mint).collect()
}

/// A user's token, issued at this time.
pub(crate) fn token_at(keys: &TokenKeys, user: &str, unix_ms: u64) -> anyhow::Result<String> {
    mint(keys, user, Rights::User, unix_ms)
}

/// A backend's token.
pub(crate) fn backend_token(keys: &TokenKeys) -> anyhow::Result<String> {
    mint(keys, "backend", Rights::Backend, EPOCH_MS - TOKEN_AGE_MS)
}

fn mint(keys: &TokenKeys, user: &str, rights: Rights, unix_ms: u64) -> anyhow::Result<String> {
    host::simulate(unix_ms);
    let auth = Auth::load(keys, &[] as &[&std::path::Path], &[] as &[&std::path::Path])?;
    let grant = Grant { user: UserId::new(user)?, device: None, rights, ttl_s: TOKEN_S };
    Ok(auth.signer().mint(&grant)?)
}
