//! Verification keys that change at runtime: those of other nodes, and identity providers' JWK sets (RFC 7517).

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{
    AlgorithmParameters, EllipticCurve, Jwk, JwkSet, KeyAlgorithm, PublicKeyUse,
};
use jsonwebtoken::{Algorithm, DecodingKey};
use parking_lot::RwLock;

use super::{MAX_KEYS, VerifyingKey};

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
    /// Replaces an owner's keys; returns whether they changed.
    pub(super) fn set(&self, owner: Owner, keys: Vec<VerifyingKey>) -> bool {
        let names = |keys: &[VerifyingKey]| -> Vec<_> {
            keys.iter().map(|key| (key.kids.clone(), key.algorithm)).collect()
        };
        let mut all = self.0.write();
        let before = all.get(&owner).map(|keys| names(keys)).unwrap_or_default();
        let changed = before != names(&keys);
        all.insert(owner, keys);
        changed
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
        let algorithm = Algorithm::EdDSA;
        Some(VerifyingKey {
            kids,
            decoding,
            algorithm,
            own: true,
            from_provider: false,
            only_named: true,
        })
    };
    keys.filter_map(key).collect()
}

/// Parses the signature keys of a JWK set.
///
/// # Errors
/// If there is none. The message is worded to follow the set's name.
pub(super) fn of_set(text: &str) -> Result<Vec<VerifyingKey>, String> {
    let set: JwkSet =
        serde_json::from_str(text).map_err(|_| "is not a JSON Web Key Set".to_owned())?;
    let keys: Vec<_> = set.keys.iter().filter_map(parse_jwk).take(MAX_KEYS).collect();
    if keys.is_empty() {
        return Err("has no public key for RS256, PS256, ES256, ES384 or EdDSA".to_owned());
    }
    Ok(keys)
}

fn parse_jwk(jwk: &Jwk) -> Option<VerifyingKey> {
    let is_for_encryption = matches!(jwk.common.public_key_use, Some(PublicKeyUse::Encryption));
    let algorithm = match (&jwk.algorithm, jwk.common.key_algorithm) {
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
    };
    let decoding = DecodingKey::from_jwk(jwk).ok().filter(|_| !is_for_encryption)?;
    // A key without `kid` verifies tokens without one.
    let kids = jwk.common.key_id.iter().cloned().collect();
    Some(VerifyingKey {
        kids,
        decoding,
        algorithm,
        own: false,
        from_provider: true,
        only_named: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_set_yields_only_signature_keys() {
        let x = URL_SAFE_NO_PAD.encode([7; 32]);
        let text = format!(
            r#"{{"keys": [
                {{"kty": "OKP", "crv": "Ed25519", "x": "{x}", "kid": "a", "use": "sig"}},
                {{"kty": "RSA", "n": "AQAB", "e": "AQAB", "kid": "b", "alg": "RS256"}},
                {{"kty": "RSA", "n": "AQAB", "e": "AQAB", "kid": "c", "use": "enc"}},
                {{"kty": "oct", "k": "{x}", "kid": "d", "alg": "HS256"}},
                {{"kty": "new", "kid": "e"}}
            ]}}"#
        );
        let found = of_set(&text).unwrap();
        let names: Vec<_> = found.iter().map(|key| (key.kids[0].as_str(), key.algorithm)).collect();
        assert_eq!(names, [("a", Algorithm::EdDSA), ("b", Algorithm::RS256)]);
        assert!(found.iter().all(|key| !key.own));
        assert!(of_set("<html>").is_err_and(|why| why.contains("not a JSON Web Key Set")));
        assert!(of_set(r#"{"keys": []}"#).is_err_and(|why| why.contains("no public key")));
    }
}
