//! The keys that sign requests to push services, and the JSON Web Tokens that they sign.
//!
//! `ring` signs, so that no private key reaches the `rsa` crate (see `deny.toml`).

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use p256::SecretKey;
use p256::elliptic_curve::sec1::ToSec1Point as _;
use p256::pkcs8::DecodePrivateKey as _;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Decodes base64 in either alphabet, with or without padding.
pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD
        .decode(text.trim().trim_end_matches('=').replace('+', "-").replace('/', "_"))
        .ok()
}

/// Reads a private key in PEM, also one whose line ends were escaped on its way through JSON or a shell.
fn from_pem(text: &str) -> Option<PrivateKeyDer<'static>> {
    let text = text.trim_start_matches('\u{feff}').replace("\\n", "\n");
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    PrivateKeyDer::from_pem_slice(lines.join("\n").as_bytes()).ok()
}

/// A P-256 private key: its scalar, in base64url.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EcKey(String);

impl EcKey {
    pub(super) fn generate() -> Self {
        loop {
            if let Ok(key) = SecretKey::from_slice(&rand::random::<[u8; 32]>()) {
                return Self::of(&key);
            }
        }
    }

    /// Reads PEM, or a scalar in base64url.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let key = match from_pem(text) {
            Some(PrivateKeyDer::Sec1(der)) => SecretKey::from_sec1_der(der.secret_sec1_der()).ok(),
            Some(der) => SecretKey::from_pkcs8_der(der.secret_der()).ok(),
            None => SecretKey::from_slice(&decode(text).filter(|bytes| bytes.len() == 32)?).ok(),
        };
        key.as_ref().map(Self::of)
    }

    fn of(key: &SecretKey) -> Self {
        Self(URL_SAFE_NO_PAD.encode(key.to_bytes()))
    }

    fn public(&self) -> Option<Vec<u8>> {
        let key = SecretKey::from_slice(&decode(&self.0)?).ok()?;
        Some(key.public_key().to_sec1_point(false).as_bytes().to_vec())
    }

    /// The uncompressed public key, in base64url.
    pub(crate) fn public_text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.public().unwrap_or_default())
    }

    /// A token signed with ES256.
    pub(super) fn sign(&self, header: &Value, claims: &Value) -> Result<String, String> {
        token(header, claims, |input| {
            let random = SystemRandom::new();
            let (private, public) = (decode(&self.0)?, self.public()?);
            let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
            let pair = EcdsaKeyPair::from_private_key_and_public_key(
                algorithm, &private, &public, &random,
            );
            Some(pair.ok()?.sign(&random, input).ok()?.as_ref().to_vec())
        })
    }
}

/// An RSA private key: its DER, in base64.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RsaKey(String);

impl RsaKey {
    /// Reads PEM.
    pub(super) fn parse(text: &str) -> Option<Self> {
        Some(Self(STANDARD.encode(from_pem(text)?.secret_der()))).filter(|key| key.pair().is_some())
    }

    fn pair(&self) -> Option<RsaKeyPair> {
        let der = decode(&self.0)?;
        RsaKeyPair::from_pkcs8(&der).or_else(|_| RsaKeyPair::from_der(&der)).ok()
    }

    /// A token signed with RS256.
    pub(super) fn sign(&self, header: &Value, claims: &Value) -> Result<String, String> {
        token(header, claims, |input| {
            let pair = self.pair()?;
            let mut signature = vec![0; pair.public().modulus_len()];
            pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), input, &mut signature).ok()?;
            Some(signature)
        })
    }
}

fn token(
    header: &Value,
    claims: &Value,
    sign: impl FnOnce(&[u8]) -> Option<Vec<u8>>,
) -> Result<String, String> {
    let input = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = sign(input.as_bytes()).ok_or("the stored key cannot sign")?;
    Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

#[cfg(test)]
mod tests {
    use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_key_is_read_however_it_was_saved_and_signs_for_its_public_key() {
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let pem = pair.serialize_pem();
        let key = EcKey::parse(&pem).unwrap();
        let saved = [
            format!("\u{feff}{}", pem.replace('\n', "\r\n")),
            pem.replace('\n', "\\n"),
            pem.replace('\n', "\n  "),
            format!(" {}=\n", key.0),
        ];
        assert!(saved.iter().all(|text| EcKey::parse(text).as_ref() == Some(&key)));
        let other_curve = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        for invalid in ["", "AAAA", &pem[..120], &key.public_text(), &other_curve.serialize_pem()] {
            assert!(
                EcKey::parse(invalid).is_none() && RsaKey::parse(invalid).is_none(),
                "{invalid}"
            );
        }
        let token = key.sign(&json!({ "alg": "ES256" }), &json!({ "iss": "team" })).unwrap();
        let (input, signature) = token.rsplit_once('.').unwrap();
        let public = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, pair.public_key_raw());
        public.verify(input.as_bytes(), &decode(signature).unwrap()).unwrap();
    }
}
