//! Finds a legitimate cause in the history for a missing message.
//!
//! A cause counts from its call's invocation, so the same rules hold for stale and up-to-date reads.

use roost_protocol::Retention;

use super::changes::Effect;
use super::delivery::PendingRecipient;
use super::{Index, Position, Stored};

/// The upper bound of until-delivered retention, in milliseconds.
const UNDELIVERED_MS: u64 = 30 * 24 * 3_600_000;

/// An observation that a message is missing.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Miss<'h> {
    /// The history index of the event that shows it.
    pub(crate) event: usize,
    /// `None` for the feed.
    pub(crate) reader: Option<&'h str>,
    pub(crate) location: Location,
}

/// The place from which a message is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Location {
    /// In the reader's queue, at this sequence.
    Item(u64),
    /// Somewhere in a queue, or in the feed.
    Queue,
    /// In the conversation's history.
    History,
}

/// Why a message's absence is a violation.
#[derive(Debug)]
pub(crate) enum Unexplained<'h> {
    /// Nothing could have removed it.
    NoCause,
    /// Retention is `until_delivered`, and a recipient had not received the message.
    PendingRecipient(PendingRecipient<'h>),
}

impl<'h> Index<'h> {
    /// Whether a message may be gone by this event from a user's queue, or from the feed.
    pub(crate) fn may_be_absent(
        &self,
        position: Position<'h>,
        reader: Option<&'h str>,
        event: usize,
    ) -> bool {
        self.explain(position, Miss { event, reader, location: Location::Queue }).is_ok()
    }

    /// Looks for the cause of a missing message.
    pub(crate) fn explain(
        &self,
        position: Position<'h>,
        miss: Miss<'h>,
    ) -> Result<(), Unexplained<'h>> {
        let stored = self.stored.get(&position);
        let span = (stored.map_or(0, |stored| stored.begin), miss.event);
        let retentions = self.retentions(position.0, span);
        if self.may_be_recalled(position, miss.event)
            || self.may_be_deleted(position.0, span)
            || self.may_be_hidden(position, miss, span)
            || self.may_have_expired(position.0, stored, &retentions, miss.event)
        {
            return Ok(());
        }
        if !retentions.contains(&Retention::UntilDelivered) {
            return Err(Unexplained::NoCause);
        }
        let pending_recipient =
            stored.and_then(|stored| self.pending_recipient(position, stored, miss));
        pending_recipient.map_or(Ok(()), |pending_recipient| {
            Err(Unexplained::PendingRecipient(pending_recipient))
        })
    }

    /// Whether the message may have been recalled by this event, directly or by its sender's deletion.
    pub(crate) fn may_be_recalled(&self, position: Position<'h>, event: usize) -> bool {
        let changes = self.changes.messages.get(&position);
        let stored = self.stored.get(&position);
        let span = (stored.map_or(0, |stored| stored.begin), event);
        let removes_messages = |(keeps_messages, effect): &(bool, Effect)| {
            !keeps_messages && effect.may_be_within(span)
        };
        let mut deleted = self.changes.users.iter();
        changes.is_some_and(|changes| changes.recalls.iter().any(|recall| recall.begin < event))
            || deleted.any(|(user, deletions)| {
                stored.is_none_or(|stored| stored.key.0 == *user)
                    && deletions.iter().any(removes_messages)
            })
    }

    /// Whether its conversation may have been deleted, or its messages evicted.
    fn may_be_deleted(&self, conversation: &str, span: (usize, usize)) -> bool {
        let changes = self.changes.conversations.get(conversation);
        let deletions = changes.into_iter().flat_map(|changes| &changes.deletions);
        deletions.chain(&self.changes.evictions).any(|effect| effect.may_be_within(span))
    }

    /// Whether a reader may have cleared the message by this event.
    pub(crate) fn may_be_cleared(
        &self,
        position: Position<'h>,
        reader: &str,
        event: usize,
    ) -> bool {
        let conversation = self.changes.conversations.get(position.0);
        let mut cleared = conversation.into_iter().flat_map(|changes| &changes.cleared);
        cleared.any(|&(user, to, begin)| user == reader && position.1 <= to && begin < event)
    }

    /// Whether the message may be hidden from this reader only.
    fn may_be_hidden(&self, position: Position<'h>, miss: Miss<'h>, span: (usize, usize)) -> bool {
        let Some(reader) = miss.reader else { return false };
        let conversation = self.changes.conversations.get(position.0);
        let is_cleared =
            miss.location == Location::History && self.may_be_cleared(position, reader, miss.event);
        let hides_past = conversation
            .and_then(|changes| changes.history_hidden_at)
            .is_some_and(|begin| begin < miss.event);
        // A former member's queue does not show what was edited since.
        let edits = self.changes.messages.get(&position).map(|changes| &changes.edits);
        let is_edited = miss.location != Location::History
            && edits.into_iter().flatten().any(|edit| edit.effect.begin < miss.event);
        is_cleared
            || self.changes.may_be_deleted(reader, miss.event)
            || (hides_past || is_edited) && self.may_join_or_leave(position.0, reader, span)
    }

    /// Whether the message's TTL or its conversation's retention may have expired.
    fn may_have_expired(
        &self,
        conversation: &'h str,
        stored: Option<&Stored<'h>>,
        retentions: &[Retention],
        event: usize,
    ) -> bool {
        let mut retention_ttls = retentions.iter().filter_map(|retention| match retention {
            Retention::Forever => None,
            Retention::UntilDelivered => Some(UNDELIVERED_MS),
            Retention::Ttl { ttl_ms } => Some(*ttl_ms),
        });
        let Some(stored) = stored else {
            // The message was never observed, and its send got no response.
            let direct = (!self.groups.contains_key(conversation)).then_some(None);
            let targets = direct.into_iter().chain([Some(conversation)]);
            let mut sends = targets.filter_map(|to| self.changes.unconfirmed_ttl_sends.get(&to));
            return retention_ttls.next().is_some() || sends.any(|begin| *begin < event);
        };
        retention_ttls.chain(stored.ttl_ms).min().is_some_and(|ttl_ms| {
            self.changes.may_have_reached(stored.at_ms.saturating_add(ttl_ms), event)
        })
    }

    /// The retentions that a conversation may have had at some time between two events.
    fn retentions(&self, conversation: &str, (from, until): (usize, usize)) -> Vec<Retention> {
        let changes = self.changes.conversations.get(conversation);
        let retention_changes = changes.map_or(&[][..], |changes| &changes.retention_changes);
        let created = match changes {
            Some(changes) if !changes.created.is_empty() => &changes.created,
            _ => &self.changes.unconfirmed_retentions,
        };
        // Settings that completed before this one began were superseded by `from`.
        let completed_changes =
            retention_changes.iter().filter(|(_, effect)| effect.is_before(from));
        let superseded_before =
            completed_changes.map(|(_, effect)| effect.begin).max().unwrap_or(0);
        let all = created.iter().chain(retention_changes);
        all.filter(|(_, effect)| effect.may_be_within((superseded_before, until)))
            .map(|(retention, _)| *retention)
            .collect()
    }
}
