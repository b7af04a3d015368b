//! What few messages have besides their content, and few conversations besides their name.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Attachment, FileRef, Files, UserId};
use crate::codec;

/// What a sender may say of a message besides its content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extras {
    /// The message of the same conversation that it answers.
    pub reply_to: Option<u64>,
    /// Whom it mentions.
    pub mentions: Vec<UserId>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// How much it asks for attention.
    pub tone: Tone,
    /// Its files.
    pub files: Files,
}

/// The last field of encoded [`Extras`]. Fields are encoded by position, so what came later is in further variants of it.
#[derive(Serialize, Deserialize)]
enum Ending<R, A> {
    Normal,
    Silent,
    System,
    Asked(Tone, R),
    Attached(Tone, A),
}

impl Serialize for Extras {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let ending = match (&self.files, self.tone) {
            (Files::None, Tone::Normal) => Ending::Normal,
            (Files::None, Tone::Silent) => Ending::Silent,
            (Files::None, Tone::System) => Ending::System,
            (Files::Asked(files), tone) => Ending::Asked(tone, files),
            (Files::Attached(files), tone) => Ending::Attached(tone, files),
        };
        (self.reply_to, &self.mentions, &self.data, ending).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Extras {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let (reply_to, mentions, data, ending): (_, _, _, Ending<Vec<FileRef>, Vec<Attachment>>) =
            Deserialize::deserialize(from)?;
        let (tone, files) = match ending {
            Ending::Normal => (Tone::Normal, Files::None),
            Ending::Silent => (Tone::Silent, Files::None),
            Ending::System => (Tone::System, Files::None),
            Ending::Asked(tone, files) => (tone, Files::Asked(files)),
            Ending::Attached(tone, files) => (tone, Files::Attached(files)),
        };
        Ok(Self { reply_to, mentions, data, tone, files })
    }
}

/// How much a message asks for attention.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tone {
    /// It counts as unread, and who is away is notified.
    #[default]
    Normal,
    /// It does neither.
    Silent,
    /// The same; and it is the application that speaks, not the sender.
    System,
}

/// All that few messages have besides their content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct More {
    /// What the sender said.
    pub extras: Extras,
    /// When it was edited last, in milliseconds since the Unix epoch.
    pub edited_at_ms: Option<u64>,
    /// What anybody reacted with, in the order of first use: references name a reaction by its place here.
    pub reactions: Vec<Reaction>,
}

impl More {
    /// What it takes in memory, about: its texts, and a place for each of them.
    pub(crate) fn memory(&self) -> usize {
        // A node of a map has eleven places for names and as many for texts, and is at least half full.
        const NODE_BYTES: usize = 24 * size_of::<CompactString>();
        let Extras { mentions, data, files, .. } = &self.extras;
        size_of::<Self>()
            + codec::encoded_len(self)
            + size_of_val(mentions.as_slice())
            + size_of_val(files.attached())
            + size_of_val(self.reactions.as_slice())
            + data.len().div_ceil(5) * NODE_BYTES
    }
}

/// What a conversation shows of itself besides its name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Card {
    /// How often it was changed, name included.
    pub version: u64,
    /// Where its picture is.
    pub picture: Option<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Messages that all are to find, by their sequences, in the order in which they were pinned.
    pub pinned: Vec<u64>,
}

/// One way to react to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reaction {
    /// An emoji, or the application's own word.
    pub text: CompactString,
    /// How many members react so now.
    pub count: u32,
}
