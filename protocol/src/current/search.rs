//! Full-text search.

use compact_str::CompactString;

use super::messages::Message;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_SEARCH_BYTES, MAX_SEARCH_CURSOR_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::text;

wire_struct! {
    /// Finds messages by their text and the names of their files, newest first.
    pub struct Search {
        /// Terms that must all occur. Quotes mark a phrase, and a trailing `*` a prefix.
        text: described((String) as schema::SearchText),
        /// Only in this conversation.
        conversation: optional_id,
        /// Only messages of this sender.
        sender: optional_id,
        /// Only messages sent at or after this time, in milliseconds since the Unix epoch.
        from_ms: optional_number,
        /// Only messages sent at or before this time.
        to_ms: optional_number,
        /// The previous page's `next`, from any node.
        after: text_if_set(schema::SearchCursor),
        /// The most hits wanted. A page may be shorter, even empty, with `more`.
        #[serde(skip_serializing_if = "Option::is_none")]
        limit: described((Option<u32>) as schema::SearchLimit),
        /// A log index that the result must reflect.
        applied: optional_number,
        /// Whether it also covers the listed conversations that the user may read without being a member.
        listed: flag,
    }
}

impl Search {
    /// A search for this text, without filters.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }
}

impl FromFields for Search {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let text = f.text("text", MAX_SEARCH_BYTES)?.ok_or_else(|| Refusal::missing("text"))?;
        let after = f.text("after", MAX_SEARCH_CURSOR_BYTES);
        let after =
            after.map_err(|_| Refusal::bad("after", "must be the `next` value of a previous page"));
        Ok(Self {
            text: text.into(),
            conversation: f.optional_id("conversation")?,
            sender: f.optional_id("sender")?,
            from_ms: f.optional_u64("from_ms")?,
            to_ms: f.optional_u64("to_ms")?,
            after: after?.map(Into::into),
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
            listed: f.flag("listed")?,
        })
    }
}

response! {
    /// A page of the messages that a search found.
    pub struct SearchPage {
        /// The newest first.
        hits: plain(Vec<SearchHit>),
        /// Whether there may be more.
        more: plain(bool),
        /// The next page's `after`; present exactly if `more` is true.
        next: text_if_set(schema::SearchCursor),
        /// False if the node's index is being built or is behind, so that matching messages may be missing.
        complete: plain(bool),
        /// The log index that the node had applied.
        applied: number,
    }
}

response! {
    /// A message that a search found.
    pub struct SearchHit {
        conversation: id,
        /// The message, as `history` shows it.
        message: plain(Message),
        /// What matched in its body; empty if only file names did.
        ranges: described((Vec<(u32, u32)>) as schema::Ranges),
        /// Its files whose names matched.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: plain(Vec<FileHit>),
    }
}

impl SearchHit {
    /// A hit without ranges.
    pub fn new(conversation: CompactString, message: Message) -> Self {
        Self { conversation, message, ranges: Vec::new(), files: Vec::new() }
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        /// Field names and punctuation of a hit or of one of its files, in JSON.
        const FIELDS: usize = 64;
        /// Two numbers in brackets.
        const RANGE: usize = 24;
        let ranges = |ranges: &[(u32, u32)]| FIELDS + RANGE * ranges.len();
        let files: usize = self.files.iter().map(|file| ranges(&file.ranges)).sum();
        text(&self.conversation) + self.message.encoded_bound() + ranges(&self.ranges) + files
    }
}

response! {
    /// A file whose name matched.
    pub struct FileHit {
        /// Its position in the message's `files`, from 0.
        index: plain(u32),
        /// What matched in its name.
        ranges: described((Vec<(u32, u32)>) as schema::Ranges),
    }
}
