//! What anything that a token has issued depends on. It ends with the token's revocation, and not with its expiry.

use serde::{Deserialize, Serialize};

use super::{Credential, Issuer, KeyHash, Verifier};

/// The keys and the tokens that led to a token, an invitation, a push registration or a logout key. Those contain it, so its
/// encoding must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The retirement of one of these ends it.
    #[serde(default)]
    pub keys: Vec<KeyHash>,
    /// The revocation of one of these ends it.
    pub issuers: Vec<Issuer>,
}

impl Credential {
    /// The provenance of what is obtained with this token now, in milliseconds since the Unix epoch.
    pub fn provenance(&self, now_ms: u64) -> Provenance {
        Provenance { keys: self.keys.clone(), issuers: self.issuers_of_offspring(now_ms) }
    }
}

impl Verifier {
    /// All keys that are accepted now.
    pub fn accepted_keys(&self) -> Vec<KeyHash> {
        let mut keys = Vec::new();
        self.find_key(|key| {
            keys.push(key.hash);
            None::<()>
        });
        keys
    }

    /// Whether none of these keys has been retired, removed or replaced.
    pub fn accepts_all(&self, keys: &[KeyHash]) -> bool {
        keys.iter().all(|hash| self.accepts(*hash))
    }
}
