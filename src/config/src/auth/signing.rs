//! Issues JWTs, signed with a node's Ed25519 key.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header};
use roost_cluster::host::unix_ms;
use roost_storage::model::{DeviceId, UserId};

use super::claims::{Claims, Seconds};
use super::{Credential, KeyError, Provenance, Rights, Scopes, SignInMethod};
use crate::keys::{TokenKeys, key_id};

/// The claims that [`SigningKey::mint`] writes into a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    /// The user.
    pub user: UserId,
    /// The only device that may use it.
    pub device: Option<DeviceId>,
    /// Additional rights.
    pub rights: Rights,
    /// How long it is valid, in seconds.
    pub ttl_s: u64,
}

impl Grant {
    fn claims(&self, now_ms: u64) -> Claims {
        let now_s = now_ms / 1_000;
        Claims {
            sub: Some(self.user.as_str().to_owned()),
            exp: Some(Seconds::Whole(now_s.saturating_add(self.ttl_s))),
            iat: Some(Seconds::Whole(now_s)),
            roost_iat_ms: Some(now_ms),
            device: self.device.as_ref().map(|device| device.as_str().to_owned()),
            backend: self.rights == Rights::Backend,
            admin: self.rights == Rights::Admin,
            ..Claims::default()
        }
    }

    fn claims_from(&self, Provenance { keys, issuers }: Provenance, now_ms: u64) -> Claims {
        Claims { roost_keys: keys, roost_by: issuers, ..self.claims(now_ms) }
    }
}

/// The key that this node signs with.
#[derive(Clone)]
pub struct SigningKey {
    pub(super) encoding: EncodingKey,
    pub(super) decoding: DecodingKey,
    pub(super) kid: String,
    public_x: String,
}

impl SigningKey {
    /// The cluster's own key.
    ///
    /// # Errors
    /// [`KeyError::NotEd25519`] for anything but an Ed25519 pair.
    pub fn new(own: &TokenKeys) -> Result<Self, KeyError> {
        let refuse = || KeyError::NotEd25519("the cluster's token key".to_owned());
        let encoding =
            EncodingKey::from_ed_pem(own.private_pem.as_bytes()).map_err(|_| refuse())?;
        let (raw, kid) = public_key(&own.public_pem).ok_or_else(refuse)?;
        let (decoding, public_x) = (DecodingKey::from_ed_der(&raw), URL_SAFE_NO_PAD.encode(raw));
        Ok(Self { encoding, decoding, kid, public_x })
    }

    /// The key's name in tokens: its JWK thumbprint (RFC 7638).
    pub fn kid(&self) -> &str {
        &self.kid
    }

    /// The public key, as the `x` of its JWK.
    pub fn public_x(&self) -> &str {
        &self.public_x
    }

    /// A signed token, valid from now on.
    ///
    /// # Errors
    /// [`KeyError::NotEd25519`] if the key can't sign.
    pub fn mint(&self, grant: &Grant) -> Result<String, KeyError> {
        self.mint_at(grant, unix_ms())
    }

    /// [`SigningKey::mint`] at a given time, in milliseconds since the Unix epoch.
    pub fn mint_at(&self, grant: &Grant, now_ms: u64) -> Result<String, KeyError> {
        self.sign(&grant.claims(now_ms))
    }

    /// Like [`Self::mint`], for a backend token with limits. To a version that lacks scopes, it is a user's token.
    pub fn mint_limited(&self, grant: &Grant, scopes: &Scopes) -> Result<String, KeyError> {
        self.sign(&Claims {
            roost_scopes: Some(scopes.granted.iter().map(ToString::to_string).collect()),
            roost_conversation: scopes.conversation().map(|id| id.as_str().into()),
            backend: false,
            admin: false,
            ..grant.claims(unix_ms())
        })
    }

    /// Like [`Self::mint_at`], for a token that outlives its issuer's, unless that is revoked or its key retired.
    pub fn issue(&self, by: &Credential, grant: &Grant, now_ms: u64) -> Result<String, KeyError> {
        self.sign(&grant.claims_from(by.provenance(now_ms), now_ms))
    }

    /// Like [`Self::issue`], for a token that also ends at any sign-out that its parent precedes.
    pub fn derive(
        &self,
        parent: &Credential,
        grant: &Grant,
        now_ms: u64,
    ) -> Result<String, KeyError> {
        self.sign(&Claims {
            roost_iat_ms: Some(parent.issued_at_ms.unwrap_or(0).min(now_ms)),
            ..grant.claims_from(parent.provenance(now_ms), now_ms)
        })
    }

    /// Like [`Self::issue`], for a person at the chat page.
    pub fn mint_for_person(
        &self,
        grant: &Grant,
        (method, provenance): (SignInMethod, Provenance),
        now_ms: u64,
    ) -> Result<String, KeyError> {
        self.sign(&Claims { roost_sign_in: Some(method), ..grant.claims_from(provenance, now_ms) })
    }

    fn sign(&self, claims: &Claims) -> Result<String, KeyError> {
        let header = Header { kid: Some(self.kid.clone()), ..Header::new(Algorithm::EdDSA) };
        jsonwebtoken::encode(&header, claims, &self.encoding)
            .map_err(|_| KeyError::NotEd25519("the cluster's token key".to_owned()))
    }
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SigningKey").field("kid", &self.kid).finish_non_exhaustive()
    }
}

/// An Ed25519 public key out of PEM, and its thumbprint.
pub(super) fn public_key(pem: &str) -> Option<([u8; 32], String)> {
    let kid = key_id(pem).ok()?;
    let info = rcgen::SubjectPublicKeyInfo::from_pem(pem).ok()?;
    // The library that checks signatures takes the first 32 bytes without looking.
    Some((rcgen::PublicKeyData::der_bytes(&info).try_into().ok()?, kid))
}
