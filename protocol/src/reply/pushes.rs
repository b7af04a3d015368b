//! What a node sends without being asked.

use compact_str::CompactString;
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Serialize, Serializer};

use crate::code::CloseCode;
use crate::item::Item;
use crate::model::DeviceKind;

/// An envelope without an id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Push {
    /// The queue's next items.
    Items(ItemsPush),
    /// A member is typing.
    Typing(TypingPush),
    /// A device came or went.
    Presence(PresencePush),
    /// The node is about to close the connection.
    Closing(Closing),
}

/// The queue's next items.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ItemsPush {
    /// In ascending order, without a gap among them and to the push before.
    pub items: Vec<Item>,
    /// The newest sequence of the queue.
    pub tail: u64,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// The resume token to store with the newest item's sequence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Mark))]
    pub mark: Option<CompactString>,
}

/// A member is typing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TypingPush {
    /// Where.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Who.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
}

/// A device came or went.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PresencePush {
    /// Whose.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// Which.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub device: CompactString,
    /// What it is.
    pub kind: DeviceKind,
    /// Whether it is connected now.
    pub online: bool,
}

/// Why the node closes the connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Closing {
    /// One of [`CloseCode`]'s texts, or one of a later version.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub code: CompactString,
    /// The same for people.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub message: String,
    /// Whether to connect again.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub reconnect: bool,
    /// How long to wait before, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retry_after_ms: Option<u64>,
}

impl Closing {
    /// A notice with its code's own `reconnect`.
    pub fn new(code: CloseCode, message: impl Into<String>) -> Self {
        Self {
            code: CompactString::const_new(code.as_str()),
            message: message.into(),
            reconnect: code.reconnect(),
            retry_after_ms: None,
        }
    }
}

impl Serialize for Push {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        match self {
            Self::Items(push) => map.serialize_entry("items", push)?,
            Self::Typing(push) => map.serialize_entry("typing", push)?,
            Self::Presence(push) => map.serialize_entry("presence", push)?,
            Self::Closing(push) => map.serialize_entry("closing", push)?,
        }
        map.end()
    }
}
