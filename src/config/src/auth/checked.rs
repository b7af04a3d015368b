//! A cache of verified backend and administrator tokens.
//!
//! A backend sends the same token thousands of times a second, and verifying an Ed25519 signature takes longer than
//! storing a message. User tokens are checked once per connection and not cached, so users cannot evict entries.

use sha2::{Digest as _, Sha256};

use super::{Claims, Holder, KeyHash, Rights};

/// Approximate capacity; rarely used tokens are evicted.
pub(super) const CAPACITY: usize = 1_024;

/// A token's SHA-256, so that the cache holds no usable token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Fingerprint([u8; 32]);

impl Fingerprint {
    pub(super) fn of(token: &str) -> Self {
        Self(Sha256::digest(token).into())
    }
}

/// A token with a verified signature.
#[derive(Debug)]
pub(super) struct VerifiedToken {
    pub(super) claims: Claims,
    pub(super) holder: Holder,
    /// Its rights, capped by its key's.
    pub(super) rights: Rights,
    pub(super) key: KeyHash,
}
