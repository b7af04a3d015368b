//! The optional fields of a message.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::files::{Attachment, FileRef, Files};
use crate::model::UserId;
use crate::reactions::Reaction;
use crate::sites::Origin;
use crate::{codec, version};

/// A message's optional fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extras {
    /// The message in the same conversation that it replies to.
    pub reply_to: Option<u64>,
    pub mentions: Vec<UserId>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Its effect on unread counts and notifications.
    pub tone: Tone,
    pub files: Files,
    /// The first message of the thread that it is a reply in. Since version 10, like those below.
    pub thread: Option<u64>,
    /// The replies in the thread that it starts. Only the store sets this.
    pub replies: Replies,
    /// Whether it is or was streaming.
    pub progress: Progress,
    /// Whether it mentions all members. Since version 22, like the next.
    pub mention_all: bool,
    /// In a quiet thread, the members who take part, the latest first. Only the store sets this.
    pub alerts: Vec<UserId>,
    /// Set in a copy from a hub or a site. Only the store sets this.
    pub origin: Option<Box<Origin>>,
}

impl Extras {
    /// Whether it uses a field added in version 10.
    pub fn is_extended(&self) -> bool {
        self.tone == Tone::Notice
            || self.thread.is_some()
            || self.replies != Replies::default()
            || self.progress != Progress::Whole
    }

    fn alerts_others(&self) -> bool {
        self.mention_all || !self.alerts.is_empty()
    }

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        if self.alerts_others() || self.origin.is_some() {
            version::CHANNELS
        } else if self.is_extended() {
            version::THREADS
        } else if matches!(self.files, Files::None) {
            version::METADATA
        } else {
            version::FILES
        }
    }
}

/// The replies in a thread.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replies {
    /// How many of them still have their content.
    pub count: u64,
    /// The newest reply's sequence, even if it was removed; 0 for none.
    pub last: u64,
}

/// A message's streaming state. The streamed chunks are not stored. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// It was not streamed.
    #[default]
    Whole,
    /// Still streaming. An edit will supply the final body.
    Streaming,
    /// An edit has supplied its body.
    Finished {
        /// When it stopped streaming.
        at_ms: u64,
    },
    /// Its body is incomplete.
    Interrupted {
        /// When it stopped streaming.
        at_ms: u64,
    },
}

/// The last field of encoded [`Extras`]. Encoding is positional, so newer fields are added as variants here.
#[derive(Serialize, Deserialize)]
enum EncodedTail<R, A, F, U, O> {
    Normal,
    Silent,
    System,
    Asked(Tone, R),
    Attached(Tone, A),
    Extended(Tone, F, Option<u64>, Replies, Progress),
    /// Adds `mention_all` and `alerts`.
    Alerting(Tone, F, Option<u64>, Replies, Progress, bool, U),
    /// Adds `origin`.
    Copied(Tone, F, Option<u64>, Replies, Progress, bool, U, O),
}

impl Serialize for Extras {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let extended = || {
            EncodedTail::Extended(self.tone, &self.files, self.thread, self.replies, self.progress)
        };
        let Self { thread, replies, progress, mention_all, .. } = *self;
        let tail = match (&self.files, self.tone) {
            (files, tone) if let Some(origin) = &self.origin => EncodedTail::Copied(
                tone,
                files,
                thread,
                replies,
                progress,
                mention_all,
                &self.alerts,
                origin,
            ),
            (files, tone) if self.alerts_others() => EncodedTail::Alerting(
                tone,
                files,
                thread,
                replies,
                progress,
                mention_all,
                &self.alerts,
            ),
            (_, Tone::Notice) => extended(),
            _ if self.is_extended() => extended(),
            (Files::None, Tone::Normal) => EncodedTail::Normal,
            (Files::None, Tone::Silent) => EncodedTail::Silent,
            (Files::None, Tone::System) => EncodedTail::System,
            (Files::Asked(files), tone) => EncodedTail::Asked(tone, files),
            (Files::Attached(files), tone) => EncodedTail::Attached(tone, files),
        };
        (self.reply_to, &self.mentions, &self.data, tail).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Extras {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        type Owned = EncodedTail<Vec<FileRef>, Vec<Attachment>, Files, Vec<UserId>, Box<Origin>>;
        let (reply_to, mentions, data, tail): (_, _, _, Owned) = Deserialize::deserialize(from)?;
        let plain = Self { reply_to, mentions, data, ..Self::default() };
        Ok(match tail {
            EncodedTail::Normal => plain,
            EncodedTail::Silent => Self { tone: Tone::Silent, ..plain },
            EncodedTail::System => Self { tone: Tone::System, ..plain },
            EncodedTail::Asked(tone, files) => Self { tone, files: Files::Asked(files), ..plain },
            EncodedTail::Attached(tone, files) => {
                Self { tone, files: Files::Attached(files), ..plain }
            }
            EncodedTail::Extended(tone, files, thread, replies, progress) => {
                Self { tone, files, thread, replies, progress, ..plain }
            }
            EncodedTail::Alerting(tone, files, thread, replies, progress, mention_all, alerts) => {
                Self { tone, files, thread, replies, progress, mention_all, alerts, ..plain }
            }
            EncodedTail::Copied(
                tone,
                files,
                thread,
                replies,
                progress,
                mention_all,
                alerts,
                origin,
            ) => {
                let origin = Some(origin);
                Self {
                    tone,
                    files,
                    thread,
                    replies,
                    progress,
                    mention_all,
                    alerts,
                    origin,
                    ..plain
                }
            }
        })
    }
}

/// A message's effect on unread counts and notifications.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tone {
    /// It counts as unread, and triggers push notifications.
    #[default]
    Normal,
    /// It does neither.
    Silent,
    /// A silent message from the application rather than the sender.
    System,
    /// A message from the application that counts like a normal one. Since version 10.
    Notice,
}

/// A message's rarely used fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageDetails {
    /// The sender's optional fields.
    pub extras: Extras,
    /// When it was edited last, in milliseconds since the Unix epoch.
    pub edited_at_ms: Option<u64>,
    /// Its reactions, in order of first use. Queue references identify one by its index here.
    pub reactions: Vec<Reaction>,
}

impl MessageDetails {
    /// What a tombstone keeps.
    pub(crate) fn emptied(&self) -> Option<Box<Self>> {
        let extras = Extras { origin: Some(self.extras.origin.clone()?), ..Extras::default() };
        Some(Box::new(Self { extras, ..Self::default() }))
    }

    /// Approximate memory use: its strings and their slots.
    pub(crate) fn memory(&self) -> usize {
        // A B-tree node has eleven key slots and eleven value slots, and is at least half full.
        const NODE_BYTES: usize = 24 * size_of::<CompactString>();
        let Extras { mentions, data, files, alerts, .. } = &self.extras;
        size_of::<Self>()
            + codec::encoded_len(self)
            + size_of_val(mentions.as_slice())
            + size_of_val(alerts.as_slice())
            + self.extras.origin.as_deref().map_or(0, size_of_val)
            + size_of_val(files.attached())
            + size_of_val(self.reactions.as_slice())
            + data.len().div_ceil(5) * NODE_BYTES
    }
}
