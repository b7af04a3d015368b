//! Exports everything that a user wrote, in its current and former conversations.
//!
//! Version 1 recorded no departures. Until the [migration](crate::replay::traces) has finished, every group and channel
//! is read.

use std::ops::Range;

use compact_str::CompactString;

use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::hot::memory_of;
use crate::store::lookup::Lookup;
use crate::store::query::lists::MembershipLookup as _;

/// Messages read per batch, and the target size of an export page in bytes.
const READ_MESSAGES: u64 = 16;
const PART_BYTES: usize = 512 * 1024;

/// An export's cursor.
#[derive(Debug, Clone, Default)]
pub struct Reading {
    /// The conversation at which the export resumes.
    at: Option<ConversationId>,
    /// The last message scanned there.
    after: u64,
    /// The last of the user's own conversations that was begun.
    own: Option<ConversationId>,
    /// The numbers of the groups and channels that are still to be read, if all of them are.
    groups: Option<Range<u64>>,
    has_begun: bool,
}

/// A user's messages and reactions in a range of a conversation.
#[derive(Debug)]
pub struct Writings {
    pub conversation: ConversationId,
    /// Its messages that are still shown.
    pub messages: Vec<Message>,
    /// The user's reactions to others' messages, by sequence.
    pub reactions: Vec<(u64, Vec<CompactString>)>,
}

impl View<'_> {
    /// The next part of what a user wrote; `None` at the end.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn writings(
        &self,
        user: &UserId,
        reading: &mut Reading,
        now_ms: u64,
    ) -> Result<Option<Writings>, Fault> {
        if !reading.has_begun {
            reading.has_begun = true;
            reading.groups = (!self.has_all_traces()?).then(|| self.group_numbers());
            reading.at = self.next_to_read(user, reading)?;
        }
        let Some(conversation) = reading.at.clone() else { return Ok(None) };
        let mut found = Writings { conversation, messages: Vec::new(), reactions: Vec::new() };
        let id = &found.conversation;
        let record = Lookup::conversation(self, id)?;
        let from = record.as_ref().map_or(0, |record| record.gone_to()).max(reading.after) + 1;
        if let Some(record) = record.filter(|record| from <= record.tail) {
            let (last, mut bytes) = (record.tail.min(from + MAX_PAGE as u64 - 1), 0);
            reading.after = from - 1;
            while reading.after < last && bytes < PART_BYTES {
                let to = last.min(reading.after + READ_MESSAGES);
                for message in self.retained_messages(id, &record, reading.after + 1, to)? {
                    let reactions = self.reacts(user, id, &message)?;
                    if !reactions.is_empty() {
                        found.reactions.push((message.seq, reactions));
                    }
                    if message.sender == *user && message.is_shown(now_ms) {
                        bytes += memory_of(&message);
                        found.messages.push(message);
                    }
                }
                reading.after = to;
            }
        } else {
            (reading.at, reading.after) = (self.next_to_read(user, reading)?, 0);
        }
        Ok(Some(found))
    }

    /// The next conversation in which a user may have written.
    fn next_to_read(
        &self,
        user: &UserId,
        reading: &mut Reading,
    ) -> Result<Option<ConversationId>, Fault> {
        while let Some(number) = reading.groups.as_mut().and_then(Iterator::next) {
            if let Some((id, _)) = self.group(number)? {
                return Ok(Some(id));
            }
        }
        while let Some(id) = self.next_joined_conversation(user, reading.own.as_ref())? {
            reading.own = Some(id.clone());
            // Groups created after a restore have numbers above the scanned range.
            let numbered = id.number().zip(reading.groups.as_ref());
            if numbered.is_none_or(|(number, groups)| number >= groups.end) {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// The next conversation in which a user is or was, in the order of their ids.
    fn next_joined_conversation(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
    ) -> Result<Option<ConversationId>, Fault> {
        let is_in = self.memberships(user, after, 1)?.pop().map(|(id, _)| id);
        Ok([is_in, self.next_departure(user, after)?].into_iter().flatten().min())
    }
}
