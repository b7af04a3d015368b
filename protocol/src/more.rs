//! What few messages have besides their content.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

use crate::fields::{Fields, FromFields, Refusal};
use crate::limits::{MAX_DATA_BYTES, MAX_MENTIONS};
use crate::operation::Operation;
use crate::request::SendMessage;
use crate::size::{LONGEST_BYTE, text};

/// What a sender may say of a message besides its content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extras {
    /// The sequence of the message that it answers, in the same conversation.
    pub reply_to: Option<u64>,
    /// Whom it mentions.
    pub mentions: Vec<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor is notified of.
    pub silent: bool,
}

impl Extras {
    /// How many fields it has on the wire.
    pub(crate) fn fields(&self) -> usize {
        usize::from(self.reply_to.is_some())
            + usize::from(!self.mentions.is_empty())
            + usize::from(!self.data.is_empty())
            + usize::from(self.silent)
    }

    pub(crate) fn serialize_entries<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        if let Some(reply_to) = self.reply_to {
            map.serialize_entry("reply_to", &reply_to)?;
        }
        if !self.mentions.is_empty() {
            map.serialize_entry("mentions", &self.mentions)?;
        }
        if !self.data.is_empty() {
            map.serialize_entry("data", &self.data)?;
        }
        if self.silent {
            map.serialize_entry("silent", &true)?;
        }
        Ok(())
    }
}

impl FromFields for Extras {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            reply_to: f.optional_u64("reply_to")?,
            mentions: f.optional_ids("mentions", MAX_MENTIONS)?,
            data: f.optional_texts("data", MAX_DATA_BYTES)?.unwrap_or_default(),
            silent: f.flag("silent")?,
        })
    }
}

/// A message with what [`SendMessage`] has no place for. On the wire both are a `send`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Post {
    /// The message.
    pub message: SendMessage,
    /// What else there is to say of it.
    pub extras: Box<Extras>,
}

impl Serialize for Post {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.message.serialize_with(&self.extras, serializer)
    }
}

impl Post {
    /// The operation that a `send` with these fields is.
    pub(crate) fn into_operation(self) -> Operation {
        match self.extras.fields() {
            0 => Operation::Send(self.message),
            _ => Operation::Post(self),
        }
    }
}

impl FromFields for Post {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            message: SendMessage::from_fields(f)?,
            extras: Box::new(Extras::from_fields(f)?),
        })
    }
}

/// All that few messages have besides their content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct More {
    /// What the sender said.
    pub extras: Extras,
    /// Whether it is the application that speaks, not the sender.
    pub system: bool,
    /// When it was edited last, in milliseconds since the Unix epoch.
    pub edited_at_ms: Option<u64>,
    /// What members react with.
    pub reactions: Vec<Reaction>,
}

/// A reaction to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Reaction {
    /// An emoji, or the application's own word.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub text: CompactString,
    /// How many members react so.
    #[cfg_attr(feature = "schema", schema(minimum = 1))]
    pub count: u32,
    /// Present, and true, if the reader is one of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mine: bool,
}

impl More {
    /// How many fields it has on the wire.
    pub(crate) fn fields(&self) -> usize {
        self.extras.fields()
            + usize::from(self.system)
            + usize::from(self.edited_at_ms.is_some())
            + usize::from(!self.reactions.is_empty())
    }

    pub(crate) fn serialize_entries<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        self.extras.serialize_entries(map)?;
        if self.system {
            map.serialize_entry("system", &true)?;
        }
        if let Some(edited_at_ms) = self.edited_at_ms {
            map.serialize_entry("edited_at_ms", &edited_at_ms)?;
        }
        if !self.reactions.is_empty() {
            map.serialize_entry("reactions", &self.reactions)?;
        }
        Ok(())
    }

    /// An upper bound of its encoded length, in bytes.
    pub(crate) fn encoded_bound(&self) -> usize {
        const FIELDS: usize = 160;
        const REACTION: usize = 50;
        let Extras { mentions, data, .. } = &self.extras;
        FIELDS
            + mentions.iter().map(|user| text(user) + 1).sum::<usize>()
            + data.iter().map(|(name, value)| text(name) + text(value) + 2).sum::<usize>()
            + self.reactions.iter().map(|one| text(&one.text) + REACTION).sum::<usize>()
    }

    /// The same, found without looking at texts.
    pub(crate) fn encoded_most(&self) -> usize {
        const FIELDS: usize = 60;
        let Extras { mentions, data, .. } = &self.extras;
        let mentions = mentions.iter().map(|user| user.len());
        let data = data.iter().map(|(name, value)| name.len() + value.len());
        let reactions = self.reactions.iter().map(|one| one.text.len());
        let all = mentions.chain(data).chain(reactions);
        3 * FIELDS + all.map(|bytes| LONGEST_BYTE * bytes + FIELDS).sum::<usize>()
    }
}
