//! A verified token's identity, with its limits and the keys and issuers that it depends on.

use std::ops::Deref;
use std::sync::atomic::Ordering;

use jsonwebtoken::{DecodingKey, DecodingKeyKind};
use roost_cluster::host::unix_ms;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Identity, Provenance, Rights, Scopes, SignInMethod, Verifier, VerifyingKey};

/// Who holds a key's private half. The values are part of a [`KeyHash`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    Cluster = 0,
    Application = 1,
    Provider = 2,
}

/// Identifies a key by its content, since a `kid` can be missing or reused. Tokens contain it, so it must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyHash(u64);

impl KeyHash {
    pub(super) fn of(key: &DecodingKey, holder: Holder) -> Self {
        let hash = Sha256::new_with_prefix("roost key").chain_update([holder as u8]);
        let hash = match key.kind() {
            DecodingKeyKind::SecretOrDer(bytes) => hash.chain_update(bytes),
            DecodingKeyKind::RsaModulusExponent { n, e } => hash.chain_update(n).chain_update(e),
        };
        Self(first_word(hash))
    }
}

fn first_word(hash: Sha256) -> u64 {
    hash.finalize().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// A backend's or administrator's token that another credential was obtained with. Tokens and file URLs contain it, so its
/// encoding must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Issuer {
    /// See [`Self::hash_name`].
    pub name_hash: u64,
    /// When the issuer's own token was issued, in milliseconds since the Unix epoch; 0 if it does not say.
    pub issued_at_ms: u64,
}

impl Issuer {
    /// Stands for a token's `sub`, which may be long, and which users need not see.
    pub fn hash_name(name: &str) -> u64 {
        first_word(Sha256::new_with_prefix("roost issuer").chain_update(name))
    }

    pub(super) fn of(token: &Identity) -> Self {
        (Self::hash_name(token.user.as_str()), token.issued_at_ms.unwrap_or(0)).into()
    }
}

impl From<(u64, u64)> for Issuer {
    fn from((name_hash, issued_at_ms): (u64, u64)) -> Self {
        Self { name_hash, issued_at_ms }
    }
}

impl From<Issuer> for (u64, u64) {
    fn from(issuer: Issuer) -> Self {
        (issuer.name_hash, issuer.issued_at_ms)
    }
}

/// What is needed to decide later whether a verified token is still valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credential {
    pub(super) identity: Identity,
    /// Its own key, and those of the tokens that it was derived from.
    pub(super) keys: Vec<KeyHash>,
    pub(super) is_derived: bool,
    pub(super) issuers: Box<[Issuer]>,
    pub(super) scopes: Option<Box<Scopes>>,
    pub(super) signed_by_cluster_ms: Option<u64>,
    pub(super) sign_in: Option<SignInMethod>,
    pub(super) provider: Option<Box<str>>,
}

impl Credential {
    /// Whether the token was obtained with another. For an administrator's token, that means a console's.
    pub fn is_derived(&self) -> bool {
        self.is_derived
    }

    /// Its limits, if it is a limited backend token.
    pub fn scopes(&self) -> Option<&Scopes> {
        self.scopes.as_deref()
    }

    /// The tokens whose revocation also ends this one. The command line's token, which no sign-out ends, is its own issuer.
    pub fn issuers(&self) -> &[Issuer] {
        &self.issuers
    }

    /// How its user has signed in, if the token comes from the chat page.
    pub fn sign_in(&self) -> Option<SignInMethod> {
        self.sign_in
    }

    /// Its `iss`, if an identity provider's key has signed it.
    pub fn provider(&self) -> Option<&str> {
        self.provider.as_deref()
    }

    /// The issuers of a token that is obtained with this one.
    pub(super) fn issuers_of_offspring(&self, now_ms: u64) -> Vec<Issuer> {
        // An issuer's clock may be ahead.
        let own = (self.rights >= Rights::Backend).then(|| Issuer::of(self));
        let own = own.map(|it| Issuer { issued_at_ms: it.issued_at_ms.min(now_ms), ..it });
        self.issuers.iter().copied().chain(own.filter(|own| !self.issuers.contains(own))).collect()
    }

    /// When one of the cluster's own keys signed it, in milliseconds since the Unix epoch; `None` for other keys.
    pub fn signed_by_cluster_ms(&self) -> Option<u64> {
        self.signed_by_cluster_ms
    }

    /// Whether it has expired at the cluster's time. The command line's token is also valid by this machine's clock.
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_at_ms <= now_ms && (!self.is_command_line() || self.expires_at_ms <= unix_ms())
    }
}

impl Deref for Credential {
    type Target = Identity;

    fn deref(&self) -> &Identity {
        &self.identity
    }
}

impl Verifier {
    /// Whether none of a credential's keys has been retired, removed or replaced.
    pub fn accepts_keys_of(&self, credential: &Credential) -> bool {
        self.accepts_all(&credential.keys)
    }

    /// How often keys have been withdrawn. While this stays the same, accepted keys stay accepted.
    #[inline]
    pub fn withdrawals(&self) -> u64 {
        self.withdrawals.load(Ordering::Acquire)
    }

    /// Those of a credential's keys that are an application's or a provider's.
    pub fn foreign_keys_of(&self, credential: &Credential) -> Vec<KeyHash> {
        let is_foreign = |hash: &KeyHash| {
            let holder = self.find_key(|key| (key.hash == *hash).then_some(key.holder));
            holder != Some(Holder::Cluster)
        };
        credential.keys.iter().copied().filter(is_foreign).collect()
    }

    /// A credential for an identity that the cluster has vouched for without a token. Retiring any of the cluster's token keys
    /// ends it, and so does the end of its provenance.
    pub fn vouch_for(&self, identity: Identity, provenance: Provenance) -> Credential {
        let Provenance { mut keys, issuers } = provenance;
        self.find_key(|key| {
            keys.extend((key.holder == Holder::Cluster).then_some(key.hash));
            None::<()>
        });
        Credential {
            identity,
            keys,
            is_derived: true,
            issuers: issuers.into(),
            scopes: None,
            signed_by_cluster_ms: None,
            sign_in: None,
            provider: None,
        }
    }

    pub(super) fn accepts(&self, hash: KeyHash) -> bool {
        self.find_key(|key| (key.hash == hash).then_some(())).is_some()
    }

    /// The first `Some` that `check` returns for a key that is not retired.
    pub(super) fn find_key<T>(
        &self,
        mut check: impl FnMut(&VerifyingKey) -> Option<T>,
    ) -> Option<T> {
        let retired = self.retired.read();
        let mut check = |key: &VerifyingKey| {
            let is_retired =
                key.holder == Holder::Cluster && key.kids.iter().any(|kid| retired.contains(kid));
            if is_retired { None } else { check(key) }
        };
        self.keys.iter().find_map(&mut check).or_else(|| self.others.find(&mut check))
    }
}
