//! Erases the text of reactions that nobody uses any more.
//!
//! The text stays when its last user takes it back, since the queue item that says so needs it. An index lists those
//! messages for the next [erasure](crate::retention::erasure). Older versions kept no index, so the first erasure reads all
//! messages, and then records that the index is complete.

use super::Reaction;
use crate::catalogue::Kind;
use crate::command::{Command, Reply};
use crate::messages::Message;
use crate::model::ConversationId;
use crate::store::apply::check_size;
use crate::store::keys::{self, Parts, Table, key_for};
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{Store, View, lookup, records};
use crate::{Fault, version};

/// Maximum messages of one [`Command::EraseReactions`].
pub const MAX_ERASED_REACTIONS: usize = 64;
/// Stored segments that one step of the scan reads.
const STEP_SEGMENTS: usize = 256;

fn entry(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    keys::with_number(key_for(Kind::UnusedReactions, conversation.as_str(), ""), seq)
}

/// Exists once the index is complete. It sorts before all entries.
fn completion() -> Vec<u8> {
    key_for(Kind::UnusedReactions, "", "")
}

fn is_unused(reaction: &Reaction) -> bool {
    reaction.count == 0 && !reaction.text.is_empty()
}

fn has_unused(message: &Message) -> bool {
    message.more.iter().flat_map(|more| &more.reactions).any(is_unused)
}

/// Records that a reaction to a message has lost its last user.
pub(crate) fn record(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    seq: u64,
) -> Result<(), Fault> {
    if tx.before(version::REACTION_ERASURE) {
        return Ok(());
    }
    metadata::put_value(tx, entry(conversation, seq), Some(&()))
}

/// Erases the reactions to these messages that are unused now.
pub(crate) fn erase(
    tx: &mut Tx<'_>,
    messages: Vec<(ConversationId, u64)>,
    completes_index: bool,
) -> Result<Reply, Refusal> {
    check_size("messages", messages.len(), MAX_ERASED_REACTIONS)?;
    for (conversation, seq) in messages {
        metadata::put(tx, entry(&conversation, seq), None)?;
        if tx.head(&conversation)?.is_some_and(|head| (head.gone_to + 1..=head.tail).contains(&seq))
            && let Some(old) = tx.messages(&conversation, seq, seq)?.pop().filter(has_unused)
        {
            let mut new = old.clone();
            let reactions = new.more.iter_mut().flat_map(|more| &mut more.reactions);
            reactions.filter(|it| it.count == 0).for_each(|it| it.text.clear());
            let slot = tx.conversation_slot(&conversation)?;
            tx.write(|to| to.replace(slot, &old, new));
        }
    }
    if completes_index {
        metadata::put_value(tx, completion(), Some(&()))?;
    }
    Ok(Reply::Done)
}

/// The position of a scan for unused reactions.
#[derive(Debug, Clone)]
pub struct UnusedReactionScan {
    /// The last key read of the messages, or then of the index.
    after: Vec<u8>,
    has_ended: bool,
}

impl UnusedReactionScan {
    /// Writes a checkpoint, since the scan reads only stored messages.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn begin(store: &Store) -> Result<Self, Fault> {
        store.checkpoint().map(|_| Self { after: Vec::new(), has_ended: false })
    }

    /// Whether it has found everything.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }
}

impl View<'_> {
    /// Takes a step of the scan. Its commands must be committed before the next.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unused_reactions(&self, scan: &mut UnusedReactionScan) -> Result<Vec<Command>, Fault> {
        let mut found = Vec::new();
        let mut completes_index = false;
        if scan.after < completion() && self.metadata_at(&completion())?.is_none() {
            let (first, end) = keys::table(Table::Messages);
            let start = keys::after(scan.after.clone()).max(first);
            let segments = self.cold().scan(&start, &end, STEP_SEGMENTS)?;
            let is_last = segments.len() < STEP_SEGMENTS;
            for (key, value) in segments {
                let (id, first): (ConversationId, _) =
                    (Parts::of(&key)?.id()?, keys::last_number(&key)?);
                let mut messages = records::messages(first, &value)?;
                lookup::overlay(self.cold(), &id, first, &mut messages)?;
                found
                    .extend(messages.into_iter().filter(has_unused).map(|it| (id.clone(), it.seq)));
                scan.after = key;
            }
            if is_last {
                scan.after = completion();
                completes_index = true;
            }
        } else {
            let after = scan.after.clone().max(completion());
            let all = keys::all_of(Kind::UnusedReactions);
            let entries = self.metadata_after(all, &after, MAX_ERASED_REACTIONS)?;
            scan.has_ended = entries.len() < MAX_ERASED_REACTIONS;
            for (key, _) in entries {
                found.push((Parts::of_metadata(&key)?.id()?, keys::last_number(&key)?));
                scan.after = key;
            }
        }
        let erase = |messages: &[_], completes_index| Command::EraseReactions {
            messages: messages.to_vec(),
            completes_index,
        };
        let commands = found.chunks(MAX_ERASED_REACTIONS).map(|messages| erase(messages, false));
        Ok(commands.chain(completes_index.then(|| erase(&[], true))).collect())
    }
}
