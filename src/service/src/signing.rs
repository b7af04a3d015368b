//! Signs and verifies values that clients hold, such as file URLs and logout keys, using HMAC-SHA-256 with a replicated
//! key.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use roost_protocol::ErrorBody;
use roost_storage::codec;
use roost_storage::store::MetadataKey;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use crate::settings::change::change;
use crate::{Service, settings};

const SIGNATURE_BYTES: usize = 32;
/// An upper bound on a signed value's size.
const MAX_VALUE_BYTES: usize = 1_024;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct SigningKey([u8; 32]);

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SigningKey").finish_non_exhaustive()
    }
}

impl SigningKey {
    /// Reads the key in a setting, and creates it on first use.
    pub(crate) async fn get_or_create(
        service: &Service,
        setting: MetadataKey,
    ) -> Result<Self, ErrorBody> {
        if let Some(key) = settings::read(service, setting.clone()).await? {
            return Ok(key);
        }
        change(service, setting, |key: &mut Option<Self>| {
            Ok(*key.get_or_insert(Self(rand::random())))
        })
        .await
    }

    /// The value and its signature, as text that is safe in a URL.
    pub(crate) fn sign(&self, value: &impl Serialize) -> String {
        let mut bytes = codec::encode(value);
        bytes.extend(self.mac(&bytes).finalize().into_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// The value in a text that this key signed.
    pub(crate) fn verify<T: DeserializeOwned>(&self, text: &str) -> Option<T> {
        let signed = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (value, signature) = signed.split_last_chunk::<SIGNATURE_BYTES>()?;
        self.mac(value).verify_slice(signature).ok()?;
        codec::decode("a signed value", value, MAX_VALUE_BYTES).ok()
    }

    fn mac(&self, value: &[u8]) -> Hmac<Sha256> {
        Hmac::new_from_slice(&self.0).expect("HMAC takes keys of any length").chain_update(value)
    }
}
