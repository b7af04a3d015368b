//! Expiry: finding messages that nobody may see any more, and removing their content. Their slots stay.

use super::limits::{EXPIRED_KEPT_MS, EXPIRY_STEP_SEGMENTS, MAX_EXPIRED_PER_COMMAND};
use super::model::Lifetimes;
use crate::command::{Command, Rejection, Reply};
use crate::conversations::ConversationRecord;
use crate::files::holders;
use crate::messages::Message;
use crate::model::ConversationId;
use crate::planted::Bug;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Head, Refusal, Tx};
use crate::store::{View, lookup, records};
use crate::{Fault, planted, reactions, store, threads, version};

/// Which messages of a conversation lose their content.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Over {
    /// The newest one that is gone.
    pub(crate) gone_to: u64,
    pub(crate) lifetimes: Lifetimes,
    /// Whether the active version lets conversations [release](crate::retention::release) what outlived a lifetime of theirs: that may
    /// become longer.
    pub(super) own_alone: bool,
}

impl Over {
    /// Whether a message has content that nobody may be shown any more.
    pub(crate) fn takes(self, message: &Message, now_ms: u64) -> bool {
        let ended = |(ends_ms, is_own): (u64, bool)| {
            (is_own || !self.own_alone)
                && (ends_ms.saturating_add(EXPIRED_KEPT_MS) <= now_ms
                    || planted::is(Bug::EmptiedEarly))
        };
        message.has_content()
            && (message.seq <= self.gone_to || self.lifetimes.end_of(message).is_some_and(ended))
    }
}

/// How far one search through all stored messages has come.
#[derive(Debug, Default)]
pub struct ExpirySearch {
    /// The key to go on at; at the beginning none.
    next: Option<Vec<u8>>,
    /// The conversation that was looked at last: its first message, and what goes of them.
    conversation: Option<(ConversationId, Option<(u64, Over)>)>,
    ended: bool,
}

impl ExpirySearch {
    /// Whether it has seen everything.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

pub(crate) fn expire(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    first: u64,
    last: u64,
) -> Result<Reply, Refusal> {
    let missing = || Rejection::NotFound("conversation".to_owned());
    let head = tx.head(conversation)?.ok_or_else(missing)?;
    let known = 1 <= first && first <= last && last <= head.tail;
    if !known || last - first >= MAX_EXPIRED_PER_COMMAND {
        return Err(Rejection::BadRequest("no such range of messages".to_owned()).into());
    }
    let first = first.max(head.first);
    if last < first {
        return Ok(Reply::Deleted);
    }
    let now_ms = tx.ledger.state.settled_ms();
    let mut over = tx.messages(conversation, first, last)?;
    let Head { gone_to, lifetimes, .. } = head;
    let goes = Over { gone_to, lifetimes, own_alone: tx.ledger.state.since(version::RETENTION) };
    over.retain(|message| goes.takes(message, now_ms));
    if !over.is_empty() {
        let slot = tx.conversation_slot(conversation)?;
        for old in &over {
            reactions::forget(tx, conversation, old)?;
            holders::release_all(tx, conversation, old)?;
        }
        let mut early = Vec::new();
        if tx.ledger.state.since(version::SETTLED_TIME) {
            for old in &over {
                if let Some((ends_ms, true)) = lifetimes.end_of(old) {
                    tx.load_endings(conversation, old.seq)?;
                    early.push((old.seq, ends_ms));
                }
            }
        }
        tx.write(|to| {
            over.iter().for_each(|old| to.replace(slot, old, old.emptied()));
            early.into_iter().for_each(|(seq, ends_ms)| to.set_ending(slot, seq, ends_ms));
        });
        over.iter().try_for_each(|old| threads::forget(tx, conversation, old))?;
    }
    Ok(Reply::Deleted)
}

impl View<'_> {
    /// Looks at the next stored segments; returns what has to be proposed to be rid of what expired in them by
    /// `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn expired(&self, search: &mut ExpirySearch, now_ms: u64) -> Result<Vec<Command>, Fault> {
        let (first, end) = store::keys::table(store::keys::Table::Messages);
        let start = search.next.take().unwrap_or(first);
        let segments = self.cold().scan(&start, &end, EXPIRY_STEP_SEGMENTS)?;
        search.ended = segments.len() < EXPIRY_STEP_SEGMENTS;
        let mut found = Vec::new();
        for (key, value) in segments {
            let mut parts = store::keys::Parts::of(&key)?;
            let id: ConversationId = parts.id()?;
            let first = parts.last_number()?;
            let mut messages = records::messages(first, &value)?;
            lookup::overlay(self.cold(), &id, first, &mut messages)?;
            // A checkpoint under way may have a new conversation's messages already, and its record not yet.
            let known = self.known(search, &id)?;
            let mut over = messages.iter().filter(|message| {
                known.is_some_and(|(head, over)| message.seq >= head && over.takes(message, now_ms))
            });
            if let Some(first) = over.next().map(|message| message.seq) {
                let last = over.next_back().map_or(first, |message| message.seq);
                let last = last.min(first + MAX_EXPIRED_PER_COMMAND - 1);
                found.push(Command::Expire { conversation: id, first, last });
            }
            search.next = Some(store::keys::after(key));
        }
        Ok(found)
    }

    /// A conversation's first message and what goes of them, as the newest checkpoint has it: what goes right now may
    /// still be read by somebody who began before.
    fn known(
        &self,
        search: &mut ExpirySearch,
        id: &ConversationId,
    ) -> Result<Option<(u64, Over)>, Fault> {
        if let Some((_, known)) = search.conversation.as_ref().filter(|(known, _)| known == id) {
            return Ok(*known);
        }
        let record: Option<ConversationRecord> =
            lookup::stored(self.cold(), "a conversation", &store::keys::conversation(id))?;
        let own_alone = self.in_hot(|hot| hot.state.since(version::RETENTION));
        let known = record.map(|record| {
            let (gone_to, lifetimes) = (record.gone_to(), record.lifetimes());
            (record.head(), Over { gone_to, lifetimes, own_alone })
        });
        search.conversation = Some((id.clone(), known));
        Ok(known)
    }
}
