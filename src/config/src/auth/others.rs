//! Verification keys that change at runtime: those of other nodes, and identity providers' JWK sets (RFC 7517).

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{
    AlgorithmParameters, EllipticCurve, Jwk, JwkSet, KeyAlgorithm, KeyOperations, PublicKeyUse,
};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use parking_lot::RwLock;

use super::{Holder, MAX_KEYS, VerifyingKey};
use crate::quote::excerpt;

/// RFC 7518, section 3.3.
const MIN_RSA_BITS: usize = 2_048;
pub(super) const NO_KEY: &str = "has no public key for RS256, PS256, ES256, ES384 or EdDSA";

/// The source of a set of keys.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    /// The cluster's nodes.
    Nodes,
    /// An identity provider, identified by its key set's URL or path.
    Provider(String),
}

/// The keys by owner.
#[derive(Default)]
pub(super) struct Others(RwLock<BTreeMap<Owner, Vec<VerifyingKey>>>);

impl Others {
    /// Replaces an owner's keys; returns whether any is gone.
    pub(super) fn set(&self, owner: Owner, keys: Vec<VerifyingKey>) -> bool {
        let hashes: Vec<_> = keys.iter().map(|key| key.hash).collect();
        let before = self.0.write().insert(owner, keys).unwrap_or_default();
        before.iter().any(|key| !hashes.contains(&key.hash))
    }

    /// The first `Some` that `check` returns.
    pub(super) fn find<T>(&self, check: impl FnMut(&VerifyingKey) -> Option<T>) -> Option<T> {
        self.0.read().values().flatten().find_map(check)
    }
}

/// Builds the nodes' verification keys from key IDs and JWK `x` values.
pub(super) fn of_nodes<'a>(
    keys: impl Iterator<Item = (&'a String, &'a String)>,
) -> Vec<VerifyingKey> {
    let key = |(kid, x): (&String, &String)| {
        let raw: [u8; 32] = URL_SAFE_NO_PAD.decode(x).ok()?.try_into().ok()?;
        let (kids, decoding) = (vec![kid.clone()], DecodingKey::from_ed_der(&raw));
        let key = VerifyingKey::new(kids, decoding, Algorithm::EdDSA, Holder::Cluster);
        Some(VerifyingKey { only_named: true, ..key })
    };
    keys.filter_map(key).collect()
}

/// Parses the signature keys of a JWK set. Returns the usable ones, and what is wrong with the others.
///
/// # Errors
/// If it is not a set. The message is worded to follow the set's name.
pub(super) fn of_set(text: &str) -> Result<(Vec<VerifyingKey>, Vec<String>), String> {
    let set: JwkSet =
        serde_json::from_str(text).map_err(|_| "is not a JSON Web Key Set".to_owned())?;
    let mut keys = Vec::new();
    let mut problems = Vec::new();
    let for_signatures = set.keys.iter().filter_map(|jwk| Some((jwk, algorithm_of(jwk)?)));
    for (jwk, algorithm) in for_signatures.take(MAX_KEYS) {
        // A key without `kid` verifies tokens without one.
        let kids: Vec<_> = jwk.common.key_id.iter().cloned().collect();
        match decoding_key(jwk, algorithm) {
            Ok(key) => keys.push(VerifyingKey::new(kids, key, algorithm, Holder::Provider)),
            Err(why) => problems.push(format!("the key \"{}\" {why}", excerpt(&kids.concat()))),
        }
    }
    Ok((keys, problems))
}

/// A key's algorithm, if it is meant for verifying signatures with one that is supported.
fn algorithm_of(jwk: &Jwk) -> Option<Algorithm> {
    let operations = jwk.common.key_operations.as_ref();
    if matches!(jwk.common.public_key_use, Some(PublicKeyUse::Encryption))
        || operations.is_some_and(|allowed| !allowed.contains(&KeyOperations::Verify))
    {
        return None;
    }
    Some(match (&jwk.algorithm, jwk.common.key_algorithm) {
        (AlgorithmParameters::RSA(_), None | Some(KeyAlgorithm::RS256)) => Algorithm::RS256,
        (AlgorithmParameters::RSA(_), Some(KeyAlgorithm::RS384)) => Algorithm::RS384,
        (AlgorithmParameters::RSA(_), Some(KeyAlgorithm::RS512)) => Algorithm::RS512,
        (AlgorithmParameters::RSA(_), Some(KeyAlgorithm::PS256)) => Algorithm::PS256,
        (AlgorithmParameters::EllipticCurve(key), _) => match key.curve {
            EllipticCurve::P256 => Algorithm::ES256,
            EllipticCurve::P384 => Algorithm::ES384,
            _ => return None,
        },
        (AlgorithmParameters::OctetKeyPair(key), _) if key.curve == EllipticCurve::Ed25519 => {
            Algorithm::EdDSA
        }
        // A published set must not have symmetric keys.
        _ => return None,
    })
}

fn decoding_key(jwk: &Jwk, algorithm: Algorithm) -> Result<DecodingKey, String> {
    let key = DecodingKey::from_jwk(jwk).map_err(|_| "is not in Base64url")?;
    match key.kind() {
        // The library panics on a shorter one, and truncates a longer one.
        DecodingKeyKind::SecretOrDer(x) if algorithm == Algorithm::EdDSA && x.len() != 32 => {
            Err(format!("has {} bytes, but an Ed25519 key has 32", x.len()))
        }
        // Any verification parses the key first.
        DecodingKeyKind::SecretOrDer(_) => {
            match jsonwebtoken::crypto::verify("", &[], &key, algorithm) {
                Ok(_) => Ok(key),
                Err(_) => Err("is not a point on its curve".to_owned()),
            }
        }
        DecodingKeyKind::RsaModulusExponent { n, .. } => {
            let first = n.iter().position(|byte| *byte != 0);
            match first.map_or(0, |at| (n.len() - at) * 8 - n[at].leading_zeros() as usize) {
                MIN_RSA_BITS.. => Ok(key),
                bits => Err(format!("has {bits} bits, but an RSA key needs {MIN_RSA_BITS}")),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_set_yields_only_signature_keys() {
        let x = URL_SAFE_NO_PAD.encode([0; 32]);
        let n = URL_SAFE_NO_PAD.encode([0xff; 256]);
        let text = format!(
            r#"{{"keys": [
                {{"kty": "OKP", "crv": "Ed25519", "x": "{x}", "kid": "a", "use": "sig"}},
                {{"kty": "RSA", "n": "{n}", "e": "AQAB", "kid": "b", "alg": "RS256", "key_ops": ["verify"]}},
                {{"kty": "RSA", "n": "{n}", "e": "AQAB", "kid": "c", "use": "enc"}},
                {{"kty": "RSA", "n": "{n}", "e": "AQAB", "kid": "f", "key_ops": ["encrypt"]}},
                {{"kty": "oct", "k": "{x}", "kid": "d", "alg": "HS256"}},
                {{"kty": "new", "kid": "e"}}
            ]}}"#
        );
        let (found, problems) = of_set(&text).unwrap();
        assert_eq!(problems, [""; 0]);
        let names: Vec<_> = found.iter().map(|key| (key.kids[0].as_str(), key.algorithm)).collect();
        assert_eq!(names, [("a", Algorithm::EdDSA), ("b", Algorithm::RS256)]);
        assert!(found.iter().all(|key| key.holder == Holder::Provider));
        assert!(of_set("<html>").is_err_and(|why| why.contains("not a JSON Web Key Set")));
    }
}
