//! Reactions: counted in the message, and recorded for each member who reacts.

pub(crate) mod unused;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use self::unused::{MAX_ERASED_REACTIONS, UnusedReactionScan};
use crate::command::{Rejection, Reply};
use crate::members::rights::{Action, check_visible, permit};
use crate::messages::Message;
use crate::messages::revise::{MessageRef, require_visible_message};
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::store::apply::check_size;
use crate::store::garbage::Garbage;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, garbage, metadata};
use crate::{Fault, codec, version};

/// Longest reaction, in bytes: emoji are made of many characters.
pub const MAX_REACTION_BYTES: usize = 64;
/// Maximum different reactions to one message.
pub const MAX_REACTIONS: usize = 32;
/// Maximum distinct reactions that one member may introduce. Removing one does not free its slot, since queues refer to
/// it.
pub const MAX_REACTIONS_INTRODUCED: usize = MAX_REACTIONS / 2;
/// Up to this many members, all are notified of a reaction.
pub const MAX_MEMBERS_TOLD_OF_REACTIONS: usize = 1_000;

/// A distinct reaction to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reaction {
    /// An emoji, or the application's own word. It is empty once it has been erased.
    pub text: CompactString,
    /// How many members currently use it.
    pub count: u32,
}

/// A member's reactions, as a bitmask over the message's reactions.
pub(crate) type ReactionMask = u32;

/// A user and its reactions to a message.
pub type Reacting = (UserId, Vec<CompactString>);

/// A member's reactions.
pub(crate) fn reaction_mask(store: &impl Metadata, key: &[u8]) -> Result<ReactionMask, Fault> {
    store.decoded_or_default("a member's reactions", key)
}

pub(crate) fn react(
    tx: &mut Tx<'_>,
    user: &UserId,
    at: MessageRef,
    text: CompactString,
    on: bool,
) -> Result<Reply, Refusal> {
    check_text(&text)?;
    let MessageRef { conversation, seq } = at;
    let (head, _) = permit(tx, Some(user), &conversation, Action::React)?;
    check_visible(tx, Some(user), (&conversation, &head), seq)?;
    let old = require_visible_message(tx, &conversation, &head, seq)?;
    store(tx, (user, &conversation), &old, (text, on), true)
}

pub(crate) fn check_text(text: &str) -> Result<(), Rejection> {
    check_size("bytes of the reaction", text.len(), MAX_REACTION_BYTES)?;
    if text.is_empty() {
        return Err(Rejection::BadRequest("a reaction is a text".to_owned()));
    }
    Ok(())
}

/// Adds or removes an authorized reaction to a message that is shown. Unless it `notifies`, no queue gets an item.
pub(crate) fn store(
    tx: &mut Tx<'_>,
    (user, conversation): (&UserId, &ConversationId),
    old: &Message,
    (text, on): (CompactString, bool),
    notifies: bool,
) -> Result<Reply, Refusal> {
    let seq = old.seq;
    let mut new = old.clone();
    let reactions = &mut new.more.get_or_insert_default().reactions;
    let index = match reactions.iter().position(|reaction| reaction.text == text) {
        Some(index) => index,
        None if !on => return Ok(Reply::Done),
        None => {
            check_size("different reactions", reactions.len() + 1, MAX_REACTIONS)?;
            if !tx.before(version::PERMISSIONS) {
                count_new_reaction(tx, keys::introduced(conversation, seq, user))?;
            }
            reactions.push(Reaction { text, count: 0 });
            reactions.len() - 1
        }
    };
    let key = keys::reaction(conversation, seq, user);
    let old_mask = reaction_mask(tx, &key)?;
    let bit = 1 << index;
    if (old_mask & bit != 0) == on {
        return Ok(Reply::Done);
    }
    let count = &mut reactions[index].count;
    *count = if on { *count + 1 } else { count.saturating_sub(1) };
    if *count == 0 {
        unused::record(tx, conversation, seq)?;
    }
    let new_mask = old_mask ^ bit;
    metadata::put(tx, key, (new_mask != 0).then(|| codec::encode(&new_mask).into()))?;
    let conversation_slot = tx.conversation_slot(conversation)?;
    let user_slot = tx.user_slot(user)?;
    let notifies_all = tx.load_member_set(conversation_slot)? <= MAX_MEMBERS_TOLD_OF_REACTIONS;
    let recipients = if notifies_all {
        tx.load_members(conversation_slot)?;
        Vec::new()
    } else if *user != old.sender && tx.membership(&old.sender, conversation)?.is_some() {
        vec![user_slot, tx.user_slot(&old.sender)?]
    } else {
        vec![user_slot]
    };
    tx.write(|to| {
        to.replace(conversation_slot, old, new);
        if !notifies {
            return;
        }
        let content = HotContent::Reaction {
            conversation: slot(conversation_slot),
            user: slot(user_slot),
            seq,
            place: u8::try_from(index).expect("there are few reactions"),
            on,
        };
        if notifies_all {
            to.broadcast(conversation_slot, &content);
        }
        for member in recipients {
            to.enqueue(member, content.clone());
        }
        to.push_feed(content);
    });
    Ok(Reply::Done)
}

/// Counts a reaction that a member is the first to use on a message, so that no member takes all slots.
fn count_new_reaction(tx: &mut Tx<'_>, key: Vec<u8>) -> Result<(), Refusal> {
    let count = tx.decoded_or_default::<u32>("a member's new reactions", &key)? + 1;
    check_size("new reactions by one member", count as usize, MAX_REACTIONS_INTRODUCED)?;
    Ok(metadata::put(tx, key, Some(codec::encode(&count).into()))?)
}

/// The reactions of a message that these bits stand for.
fn texts(message: &Message, mask: ReactionMask) -> Vec<CompactString> {
    let all = message.more.iter().flat_map(|more| &more.reactions).enumerate();
    let own = all.filter(|(index, _)| mask >> index & 1 == 1);
    own.map(|(_, reaction)| reaction.text.clone()).collect()
}

/// Which of a message's reactions are this user's.
pub(crate) fn texts_of(
    store: &impl Metadata,
    user: &UserId,
    conversation: &ConversationId,
    message: &Message,
) -> Result<Vec<CompactString>, Fault> {
    if message.more.as_ref().is_none_or(|more| more.reactions.is_empty()) {
        return Ok(Vec::new());
    }
    Ok(texts(message, reaction_mask(store, &keys::reaction(conversation, message.seq, user))?))
}

/// All who react to a message.
pub(crate) fn users(
    store: &impl Metadata,
    id: &ConversationId,
    message: &Message,
) -> Result<Vec<UserId>, Fault> {
    let all = store.records_by_user(&keys::reactions(id, message.seq), None, usize::MAX)?;
    Ok(all.into_iter().map(|(user, _)| user).collect())
}

/// Removes the reaction records of a message that loses its content.
pub(crate) fn forget(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    message: &Message,
) -> Result<(), Fault> {
    if message.more.as_ref().is_none_or(|more| more.reactions.is_empty()) {
        return Ok(());
    }
    garbage::discard(tx, Garbage::Reactions(conversation.clone(), message.seq))
}

impl View<'_> {
    /// Which of a message's reactions are this user's.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reacts(
        &self,
        user: &UserId,
        conversation: &ConversationId,
        message: &Message,
    ) -> Result<Vec<CompactString>, Fault> {
        texts_of(self, user, conversation, message)
    }

    /// A page of a message's reactions, by user ID after `after`, and whether more follow.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reactions(
        &self,
        conversation: &ConversationId,
        message: &Message,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<(Vec<Reacting>, bool), Fault> {
        // The records of a message without content may be waiting for their removal.
        if message.more.as_ref().is_none_or(|more| more.reactions.is_empty()) {
            return Ok((Vec::new(), false));
        }
        let prefix = keys::reactions(conversation, message.seq);
        let (mask, more) = self.decoded_page("a member's reactions", prefix, after, limit)?;
        let reactions = mask.into_iter().map(|(user, mask)| (user, texts(message, mask)));
        Ok((reactions.collect(), more))
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::{ConversationId, UserId};
    use crate::store::keys::key_for;

    /// The key of a user's reactions to a message.
    pub(crate) fn reaction(conversation: &ConversationId, seq: u64, user: &UserId) -> Vec<u8> {
        let mut key = reactions(conversation, seq);
        key.extend_from_slice(user.as_str().as_bytes());
        key
    }

    /// The prefix of all reactions to a message.
    pub(crate) fn reactions(conversation: &ConversationId, seq: u64) -> Vec<u8> {
        let mut key = key_for(Kind::Reaction, conversation.as_str(), "");
        key.extend_from_slice(&seq.to_be_bytes());
        key
    }

    /// How many of a message's different reactions a user was the first to use.
    pub(crate) fn introduced(conversation: &ConversationId, seq: u64, user: &UserId) -> Vec<u8> {
        [&introduced_to(conversation, seq), user.as_str().as_bytes()].concat()
    }

    /// The prefix of the `introduced` keys for a message.
    pub(crate) fn introduced_to(conversation: &ConversationId, seq: u64) -> Vec<u8> {
        [&key_for(Kind::IntroducedReactions, conversation.as_str(), ""), &seq.to_be_bytes()[..]]
            .concat()
    }
}
