//! Message retention settings.

use compact_str::CompactString;
use serde::de::Error as _;
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
#[cfg(feature = "schema")]
use utoipa::openapi::{ObjectBuilder, OneOfBuilder};

use crate::wire::fields::{Fields, FromFields, Refusal};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::value::Value;

/// How long a conversation keeps its messages: `"forever"`, `"until_delivered"` or
/// `{"ttl_ms": N}`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Retention {
    #[default]
    Forever,
    /// Until each recipient has acknowledged it.
    UntilDelivered,
    /// Each message for this long after it was sent.
    Ttl {
        /// Lifetime in milliseconds.
        ttl_ms: u64,
    },
}

impl Retention {
    /// Parses the variants that are serialized as strings.
    pub(crate) fn from_text(text: &str) -> Option<Self> {
        match text {
            "forever" => Some(Self::Forever),
            "until_delivered" => Some(Self::UntilDelivered),
            _ => None,
        }
    }
}

impl<'de> Deserialize<'de> for Retention {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "`\"forever\"`, `\"until_delivered\"` or `{\"ttl_ms\": N}`")]
        enum Written {
            Text(CompactString),
            Ttl { ttl_ms: u64 },
        }

        match Written::deserialize(from)? {
            Written::Text(text) => Self::from_text(&text)
                .ok_or_else(|| D::Error::custom("a retention that this version does not know")),
            Written::Ttl { ttl_ms } => Ok(Self::Ttl { ttl_ms }),
        }
    }
}

impl Serialize for Retention {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Forever => serializer.serialize_str("forever"),
            Self::UntilDelivered => serializer.serialize_str("until_delivered"),
            Self::Ttl { ttl_ms } => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry("ttl_ms", ttl_ms)?;
                map.end()
            }
        }
    }
}

impl Retention {
    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Option<Self>, Refusal> {
        let unknown = || Refusal::bad("retention", "is not one of the allowed values");
        match f.take("retention") {
            None => Ok(None),
            Some(Value::Text(text)) => Self::from_text(&text).map(Some).ok_or_else(unknown),
            Some(value @ Value::Object(_)) => {
                let ttl_ms = Fields::new("retention", value)?.u64("ttl_ms")?;
                Ok(Some(Self::Ttl { ttl_ms }))
            }
            Some(_) => Err(unknown()),
        }
    }
}

#[cfg(feature = "schema")]
crate::impl_schema!(
    Retention,
    "Retention",
    OneOfBuilder::new()
        .description(Some(
            "`until_delivered`: until all devices of all members have acknowledged a message, 30 days at most; a member \
             without devices has acknowledged nothing. Not in conversations of more than 5,000 members."
        ))
        .item(schema::one_of(["forever", "until_delivered"]))
        .item(
            ObjectBuilder::new()
                .property("ttl_ms", schema::positive())
                .required("ttl_ms")
        )
);

wire_struct! {
    /// Changes a conversation's retention, including for existing messages. A user of a direct conversation shortens it only for
    /// later ones.
    pub struct SetRetention {
        conversation: id,
        /// The new retention.
        retention: plain(Retention),
    }
}

impl FromFields for SetRetention {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let retention =
            Retention::read(f)?.ok_or_else(|| Refusal::bad("retention", "is missing"))?;
        Ok(Self { conversation: f.id("conversation")?, retention })
    }
}
