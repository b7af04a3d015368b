//! A `#[serde(with)]` adapter for the long text field of a size-limited metadata record. The text is stored as a JSON
//! string, or as `{"base64": …}` if escaping would exceed the limit.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roost_storage::limits::MAX_METADATA_BYTES;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Bytes of a metadata record reserved for its other fields.
const OTHER_FIELDS_BYTES: usize = 448;

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Plain(String),
    Encoded { base64: String },
}

/// Whether a text is stored as a string, which every release reads.
pub(crate) fn is_plain(text: &str) -> bool {
    serde_json::to_vec(text).is_ok_and(|json| json.len() + OTHER_FIELDS_BYTES <= MAX_METADATA_BYTES)
}

pub(crate) fn serialize<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    match is_plain(text) {
        true => to.serialize_str(text),
        false => Stored::Encoded { base64: STANDARD.encode(text) }.serialize(to),
    }
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: From<String>>(
    from: D,
) -> Result<T, D::Error> {
    match Stored::deserialize(from)? {
        Stored::Plain(text) => Ok(text.into()),
        Stored::Encoded { base64 } => {
            let bytes = STANDARD.decode(base64).map_err(D::Error::custom)?;
            String::from_utf8(bytes).map(T::from).map_err(D::Error::custom)
        }
    }
}
