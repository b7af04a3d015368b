//! Reactions to messages.

use compact_str::CompactString;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_REACTION_BYTES;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::{MEMBER_FIELDS, text};

response! {
    /// A reaction to a message.
    pub struct Reaction {
        /// An emoji, or the application's own word.
        text: text(String),
        /// How many members added it.
        #[cfg_attr(feature = "schema", schema(minimum = 1))]
        count: plain(u32),
        /// Present, and true, if the reader is one of them.
        mine: flag_if_set,
    }
}

response! {
    /// A reaction was added or removed.
    pub struct Reacted {
        /// The message's sequence in the conversation.
        seq: seq,
        user: id,
        /// An emoji, or the application's own word.
        text: text(String),
        /// False if the user removed the reaction.
        on: plain(bool),
        /// The reaction's new count.
        count: plain(u32),
    }
}

wire_struct! {
    /// Adds or removes a reaction.
    pub struct React {
        conversation: id,
        /// The message.
        seq: seq,
        /// An emoji, or the application's own word.
        reaction: text(schema::ReactionText),
        /// False removes the reaction.
        on: true_by_default,
    }
}

impl FromFields for React {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let reaction = f.text("reaction", MAX_REACTION_BYTES)?;
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            reaction: reaction.ok_or_else(|| Refusal::missing("reaction"))?.into(),
            on: f.flag_or_true("on")?,
        })
    }
}

request! {
    /// Lists who reacts to a message, in the order of their ids.
    pub struct Reactions {
        conversation: id,
        /// The message.
        seq: seq,
        /// The previous page's `next`.
        after: page_cursor,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

response! {
    /// A page of a message's reactions, by user.
    pub struct ReactionsPage {
        /// In the order of their ids.
        reactions: plain(Vec<Reacting>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

response! {
    /// One member's reactions to a message.
    pub struct Reacting {
        user: id,
        /// The reactions.
        texts: described((Vec<CompactString>) as Vec<String>),
    }
}

impl Reacting {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user) + self.texts.iter().map(|one| text(one) + 1).sum::<usize>()
    }
}
