//! Queue items, as they are pushed and pulled.
//!
//! An item's `kind` determines its other fields. An unknown kind decodes as [`ItemContent::Other`], and still occupies
//! its sequence.

use std::fmt;

use compact_str::CompactString;
use serde::de::{self, MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[cfg(feature = "schema")]
use super::item_schema::{ItemKind, ItemMessage, item_example};
use crate::current::members::MemberChange;
use crate::current::messages::{Message, Recalled, WireMessage};
use crate::current::reactions::Reacted;
use crate::current::receipts::ReadMarker;
use crate::current::relations::Relation;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::{ITEM_FIELDS, LONGEST_BYTE, MESSAGE_FIELDS, text};

/// The content of an [`Item`]: on the wire, its `kind` and related fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ItemContent {
    /// `message`: a new message.
    Message { conversation: CompactString, message: Message },
    /// `edit`: a message has a new body.
    Edit {
        conversation: CompactString,
        /// The message with its new body; `seq` is the message's own.
        message: Message,
    },
    /// `recall`: a message was recalled.
    Recall { conversation: CompactString, message: Recalled },
    /// `read`: a read marker moved.
    Read {
        conversation: CompactString,
        /// The user and read position.
        read: ReadMarker,
    },
    /// `member`: a membership changed.
    Member { conversation: CompactString, user: CompactString, change: MemberChange },
    /// `reaction`: a reaction was added or removed.
    Reaction {
        /// The message's conversation.
        conversation: CompactString,
        /// The user, message and reaction.
        reaction: Reacted,
    },
    /// `conversation`: its details or its members' permissions changed.
    Conversation { conversation: CompactString },
    /// `relation`: the relation to another user changed.
    Relation {
        /// The new relation.
        relation: Relation,
    },
    /// `expired`: the referenced content no longer exists.
    #[default]
    Expired,
    /// A kind of a later version. A node never sends it.
    Other {
        /// The kind's text.
        kind: CompactString,
    },
}

/// One element of a queue, resolved for reading.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Item {
    /// Its sequence in the queue.
    pub seq: u64,
    pub content: ItemContent,
}

impl Item {
    /// The `kind` field.
    pub fn kind(&self) -> &str {
        match &self.content {
            ItemContent::Message { .. } => "message",
            ItemContent::Edit { .. } => "edit",
            ItemContent::Recall { .. } => "recall",
            ItemContent::Read { .. } => "read",
            ItemContent::Member { .. } => "member",
            ItemContent::Reaction { .. } => "reaction",
            ItemContent::Conversation { .. } => "conversation",
            ItemContent::Relation { .. } => "relation",
            ItemContent::Expired => "expired",
            ItemContent::Other { kind } => kind,
        }
    }

    /// How many fields follow `seq` and `kind`.
    fn content_fields(&self) -> usize {
        match &self.content {
            ItemContent::Message { .. }
            | ItemContent::Edit { .. }
            | ItemContent::Recall { .. }
            | ItemContent::Read { .. }
            | ItemContent::Reaction { .. } => 2,
            ItemContent::Member { .. } => 3,
            ItemContent::Conversation { .. } | ItemContent::Relation { .. } => 1,
            ItemContent::Expired | ItemContent::Other { .. } => 0,
        }
    }
}

impl Item {
    /// An upper bound of its encoded length, in bytes, found without looking at texts; it may be far
    /// off.
    pub fn encoded_max(&self) -> usize {
        ITEM_FIELDS
            + match &self.content {
                ItemContent::Message { conversation, message }
                | ItemContent::Edit { conversation, message } => {
                    2 + LONGEST_BYTE * conversation.len() + message.encoded_max()
                }
                _ => return self.encoded_bound(),
            }
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        ITEM_FIELDS
            + match &self.content {
                ItemContent::Message { conversation, message }
                | ItemContent::Edit { conversation, message } => {
                    text(conversation) + message.encoded_bound()
                }
                ItemContent::Recall { conversation, message } => {
                    MESSAGE_FIELDS + text(conversation) + text(&message.sender)
                }
                ItemContent::Read { conversation, read } => text(conversation) + text(&read.user),
                ItemContent::Member { conversation, user, .. } => text(conversation) + text(user),
                ItemContent::Reaction { conversation, reaction } => {
                    text(conversation) + text(&reaction.user) + text(&reaction.text)
                }
                ItemContent::Conversation { conversation } => text(conversation),
                ItemContent::Relation { relation } => relation.encoded_bound(),
                ItemContent::Expired => 0,
                ItemContent::Other { kind } => text(kind),
            }
    }
}

impl Serialize for Item {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2 + self.content_fields()))?;
        map.serialize_entry("seq", &self.seq)?;
        map.serialize_entry("kind", self.kind())?;
        match &self.content {
            ItemContent::Message { conversation, message }
            | ItemContent::Edit { conversation, message } => {
                map.serialize_entry("conversation", conversation)?;
                map.serialize_entry("message", message)?;
            }
            ItemContent::Recall { conversation, message } => {
                map.serialize_entry("conversation", conversation)?;
                map.serialize_entry("message", message)?;
            }
            ItemContent::Read { conversation, read } => {
                map.serialize_entry("conversation", conversation)?;
                map.serialize_entry("read", read)?;
            }
            ItemContent::Member { conversation, user, change } => {
                map.serialize_entry("conversation", conversation)?;
                map.serialize_entry("user", user)?;
                map.serialize_entry("change", change)?;
            }
            ItemContent::Reaction { conversation, reaction } => {
                map.serialize_entry("conversation", conversation)?;
                map.serialize_entry("reaction", reaction)?;
            }
            ItemContent::Conversation { conversation } => {
                map.serialize_entry("conversation", conversation)?;
            }
            ItemContent::Relation { relation } => map.serialize_entry("relation", relation)?,
            ItemContent::Expired | ItemContent::Other { .. } => {}
        }
        map.end()
    }
}

impl<'de> Deserialize<'de> for Item {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ItemVisitor)
    }
}

/// The kinds that have fields which this version reads.
const KINDS_WITH_FIELDS: [&str; 8] =
    ["message", "edit", "recall", "read", "member", "reaction", "conversation", "relation"];

/// One element of a queue. Its `kind` says which other fields it has.
#[derive(Default)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Item, example = item_example))]
pub(crate) struct WireItem {
    /// Its sequence in the queue.
    #[cfg_attr(feature = "schema", schema(value_type = u64, required))]
    seq: Option<u64>,
    #[cfg_attr(feature = "schema", schema(value_type = ItemKind, required))]
    kind: Option<CompactString>,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id, required = false))]
    conversation: Option<CompactString>,
    #[cfg_attr(feature = "schema", schema(value_type = ItemMessage, required = false))]
    message: Option<WireMessage>,
    /// Who has read, and the newest message that was read.
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    read: Option<ReadMarker>,
    /// Who added or removed which reaction.
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    reaction: Option<Reacted>,
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    relation: Option<Relation>,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id, required = false))]
    user: Option<CompactString>,
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    change: Option<MemberChange>,
}

impl WireItem {
    fn into_item<E: de::Error>(self) -> Result<Item, E> {
        let missing = E::missing_field;
        let seq = self.seq.ok_or_else(|| missing("seq"))?;
        let kind = self.kind.ok_or_else(|| missing("kind"))?;
        let conversation = self.conversation.ok_or_else(|| missing("conversation"));
        let message = self.message.ok_or_else(|| missing("message"));
        let content = match kind.as_str() {
            "message" => ItemContent::Message {
                conversation: conversation?,
                message: Message::try_from(message?).map_err(E::custom)?,
            },
            "edit" => ItemContent::Edit {
                conversation: conversation?,
                message: Message::try_from(message?).map_err(E::custom)?,
            },
            "recall" => {
                let WireMessage { seq, sender, at_ms, refused, .. } = message?;
                ItemContent::Recall {
                    conversation: conversation?,
                    message: Recalled { seq, sender, at_ms, refused },
                }
            }
            "read" => ItemContent::Read {
                conversation: conversation?,
                read: self.read.ok_or_else(|| missing("read"))?,
            },
            "member" => ItemContent::Member {
                conversation: conversation?,
                user: self.user.ok_or_else(|| missing("user"))?,
                change: self.change.ok_or_else(|| missing("change"))?,
            },
            "reaction" => ItemContent::Reaction {
                conversation: conversation?,
                reaction: self.reaction.ok_or_else(|| missing("reaction"))?,
            },
            "conversation" => ItemContent::Conversation { conversation: conversation? },
            "relation" => ItemContent::Relation {
                relation: self.relation.ok_or_else(|| missing("relation"))?,
            },
            "expired" => ItemContent::Expired,
            _ => ItemContent::Other { kind },
        };
        Ok(Item { seq, content })
    }
}

struct ItemVisitor;

impl<'de> Visitor<'de> for ItemVisitor {
    type Value = Item;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an item")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Item, A::Error> {
        let mut wire = WireItem::default();
        // A later kind may use a known field's name for something else.
        let mut is_other = false;
        while let Some(key) = map.next_key::<CompactString>()? {
            match key.as_str() {
                "seq" => wire.seq = Some(map.next_value()?),
                "kind" => {
                    let kind = wire.kind.insert(map.next_value()?);
                    is_other = !KINDS_WITH_FIELDS.contains(&kind.as_str());
                }
                _ if is_other => {
                    map.next_value::<de::IgnoredAny>()?;
                }
                "conversation" => wire.conversation = Some(map.next_value()?),
                "message" => wire.message = Some(map.next_value()?),
                "read" => wire.read = Some(map.next_value()?),
                "reaction" => wire.reaction = Some(map.next_value()?),
                "relation" => wire.relation = Some(map.next_value()?),
                "user" => wire.user = Some(map.next_value()?),
                "change" => wire.change = Some(map.next_value()?),
                _ => {
                    map.next_value::<de::IgnoredAny>()?;
                }
            }
        }
        wire.into_item()
    }
}

#[cfg(feature = "schema")]
crate::impl_schema!(Item as WireItem);
