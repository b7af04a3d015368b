//! Finds expired messages and removes their content, leaving tombstones.
//!
//! An index lists messages with their own lifetime by expiry time, until their content is removed.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::keys;
use super::limits::{EXPIRED_KEPT_MS, MAX_EXPIRED_PER_COMMAND, RELEASED_PER_COMMAND};
use super::model::{ExpiryPolicy, Retention};
use super::retained::Retained as _;
use crate::command::{Command, Rejection, Reply, Retired};
use crate::files::holders;
use crate::legal_holds::{Loss, copies};
use crate::limits::STEP_COMMANDS;
use crate::messages::Message;
use crate::model::ConversationId;
use crate::planted::Bug;
use crate::store::lookup::Lookup;
use crate::store::tx::{Head, Refusal, Tx};
use crate::store::{View, metadata};
use crate::{Fault, planted, reactions, threads, version};

/// Steps of the index's migration that one step of the search proposes.
const MIGRATION_STEPS: usize = 8;
/// Due messages share a command if they are at most this far apart.
const MAX_GAP: u64 = 16;

/// Which messages of a conversation lose their content.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExpiryFilter {
    /// The newest deleted sequence.
    pub(crate) gone_to: u64,
    pub(crate) lifetimes: ExpiryPolicy,
    /// Whether only a message's own lifetime counts. If so, messages past the conversation's retention are
    /// [released](crate::retention::release) instead, since that retention may be extended.
    pub(crate) only_own_ttl: bool,
}

impl ExpiryFilter {
    /// Whether a message still has content that was deleted or has expired.
    pub(crate) fn matches(self, message: &Message, now_ms: u64) -> bool {
        let ended = |(ends_ms, is_own): (u64, bool)| {
            (is_own || !self.only_own_ttl)
                && (ends_ms.saturating_add(EXPIRED_KEPT_MS) <= now_ms
                    || planted::is(Bug::EmptiedEarly))
        };
        message.has_content()
            && (message.seq <= self.gone_to || self.lifetimes.end_of(message).is_some_and(ended))
    }
}

/// The progress of a scan for expired messages.
#[derive(Debug, Default)]
pub struct ExpirySearch {
    /// The last key of the index that was read.
    after: Vec<u8>,
    ended: bool,
}

impl ExpirySearch {
    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

/// Adds a message to the index, if it has its own lifetime.
pub(crate) fn index(tx: &mut Tx<'_>, id: &ConversationId, message: &Message) -> Result<(), Fault> {
    set_entry(tx, id, message, Some(Bytes::new()))
}

/// Removes a message from the index when its content is removed.
pub(crate) fn forget(tx: &mut Tx<'_>, id: &ConversationId, message: &Message) -> Result<(), Fault> {
    set_entry(tx, id, message, None)
}

fn set_entry(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    message: &Message,
    value: Option<Bytes>,
) -> Result<(), Fault> {
    match message.expires_at_ms {
        Some(ends_ms @ 1..) if !tx.before(version::EXPIRY_INDEX) => {
            metadata::put(tx, keys::expiry(ends_ms, id, message.seq), value)
        }
        _ => Ok(()),
    }
}

/// Whether expiry will never have anything to remove from a message: it has ended and is empty, or its lifetime was a
/// former retention period.
pub(crate) fn is_settled(lifetimes: ExpiryPolicy, message: &Message, now_ms: u64) -> bool {
    let own = ExpiryPolicy { retention: Retention::Forever, ..lifetimes }.end_of(message);
    own.is_none_or(|(ends_ms, _)| {
        ends_ms.saturating_add(EXPIRED_KEPT_MS) <= now_ms && !message.has_content()
    })
}

pub(crate) fn expire(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    first: u64,
    last: u64,
) -> Result<Reply, Refusal> {
    let missing = || Rejection::NotFound("conversation".to_owned());
    let head = tx.head(conversation)?.ok_or_else(missing)?;
    let is_valid_range = 1 <= first && first <= last && last <= head.tail;
    if !is_valid_range || last - first >= MAX_EXPIRED_PER_COMMAND {
        return Err(Rejection::BadRequest("no such range of messages".to_owned()).into());
    }
    let first = first.max(head.first);
    if last < first {
        return Ok(Reply::Deleted);
    }
    let now_ms = tx.ledger.state.settled_ms();
    let mut expired = tx.messages(conversation, first, last)?;
    let Head { gone_to, lifetimes, .. } = head;
    let filter = ExpiryFilter { gone_to, lifetimes, only_own_ttl: !tx.before(version::RETENTION) };
    for message in &expired {
        if filter.matches(message, now_ms) || is_settled(lifetimes, message, now_ms) {
            forget(tx, conversation, message)?;
        }
    }
    expired.retain(|message| filter.matches(message, now_ms));
    if !expired.is_empty() {
        let slot = tx.conversation_slot(conversation)?;
        copies::keep(tx, conversation, &expired, Loss::Expired)?;
        for old in &expired {
            reactions::forget(tx, conversation, old)?;
            holders::release_all(tx, conversation, old)?;
        }
        let mut own_expiries = Vec::new();
        if !tx.before(version::SETTLED_TIME) {
            for old in &expired {
                if let Some((ends_ms, true)) = lifetimes.end_of(old) {
                    tx.load_endings(conversation, old.seq)?;
                    own_expiries.push((old.seq, ends_ms));
                }
            }
        }
        tx.write(|to| {
            expired.iter().for_each(|old| to.replace(slot, old, old.emptied()));
            own_expiries.into_iter().for_each(|(seq, ends_ms)| to.set_ending(slot, seq, ends_ms));
        });
        expired.iter().try_for_each(|old| threads::forget(tx, conversation, old))?;
    }
    Ok(Reply::Deleted)
}

impl View<'_> {
    /// Takes a step of the search; returns the commands that remove what has expired by `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn expired(&self, search: &mut ExpirySearch, now_ms: u64) -> Result<Vec<Command>, Fault> {
        let (mut due, mut count) = (BTreeMap::<ConversationId, Vec<u64>>::new(), 0);
        // Usually nothing is due, and one entry shows that.
        'index: for limit in [1, STEP_COMMANDS - 1] {
            for (key, _) in self.metadata_after(keys::all_expiries(), &search.after, limit)? {
                let (ends_ms, id, seq) = keys::expiry_parts(&key)?;
                if ends_ms.saturating_add(EXPIRED_KEPT_MS) > now_ms {
                    break 'index;
                }
                due.entry(id).or_default().push(seq);
                (search.after, count) = (key, count + 1);
            }
        }
        let mut commands = Vec::new();
        for (id, seqs) in due {
            self.add_commands(&id, seqs, now_ms, &mut commands)?;
        }
        search.ended = count < STEP_COMMANDS;
        Ok(commands)
    }

    /// The commands that index the next messages from before an upgrade; none once all are indexed.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn expiry_migration_steps(&self) -> Result<Vec<Command>, Fault> {
        let steps = if self.has_unindexed_expiry()? { MIGRATION_STEPS } else { 0 };
        Ok(vec![Command::Retired(Retired::IndexExpiry); steps])
    }

    /// Leaves out the messages whose conversation's retention ends first, since they are released.
    fn add_commands(
        &self,
        id: &ConversationId,
        mut seqs: Vec<u64>,
        now_ms: u64,
        commands: &mut Vec<Command>,
    ) -> Result<(), Fault> {
        let Some(record) = Lookup::conversation(self, id)? else { return Ok(()) };
        let (gone_to, lifetimes) = (record.gone_to(), record.lifetimes());
        let filter = ExpiryFilter { gone_to, lifetimes, only_own_ttl: true };
        let needs_command =
            |it: &Message| filter.matches(it, now_ms) || is_settled(lifetimes, it, now_ms);
        // A send writes its entry before its message.
        seqs.retain(|seq| *seq <= record.tail);
        seqs.sort_unstable();
        for seq in seqs {
            if !self.remaining_messages(id, seq, seq)?.iter().any(needs_command) {
                continue;
            }
            match commands.last_mut() {
                Some(Command::Expire { conversation, first, last })
                    if conversation == id
                        && seq - *last <= MAX_GAP
                        && seq - *first < RELEASED_PER_COMMAND =>
                {
                    *last = seq;
                }
                _ => {
                    commands.push(Command::Expire {
                        conversation: id.clone(),
                        first: seq,
                        last: seq,
                    });
                }
            }
        }
        Ok(())
    }
}
