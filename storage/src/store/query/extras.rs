//! What members react with, and which messages mention them: the store's own notes.

use compact_str::CompactString;

use super::View;
use super::notes::Noted;
use crate::Fault;
use crate::limits::MAX_MENTIONS_KEPT;
use crate::model::{ConversationId, ConversationRecord, Message, UserId};
use crate::store::keys;
use crate::store::lasting::Lasting as _;

/// What a member reacts to a message with: a bit for each of the message's reactions.
pub(in crate::store) type Reacted = u32;

/// What members did with messages, as it is noted with each of them.
pub(in crate::store) trait Marked: Noted {
    /// What a member reacts with.
    fn reacted(&self, key: &[u8]) -> Result<Reacted, Fault> {
        self.noted("a member's reactions", key)
    }

    /// Which messages mention a member, in ascending order.
    fn mentions(&self, key: &[u8]) -> Result<Vec<u64>, Fault> {
        self.noted("a member's mentions", key)
    }
}

impl<N: Noted> Marked for N {}

/// A user, and what it reacts to a message with.
pub type Reacting = (UserId, Vec<CompactString>);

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
        if message.more.as_ref().is_none_or(|more| more.reactions.is_empty()) {
            return Ok(Vec::new());
        }
        let reacted = self.reacted(&keys::reaction(conversation, message.seq, user))?;
        Ok(texts(message, reacted))
    }

    /// Who reacts to a message, and with what, above `after` in the order of their ids, and whether there are more.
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
        let (reacted, more) = self.noted_page("a member's reactions", prefix, after, limit)?;
        let reactions = reacted.into_iter().map(|(user, reacted)| (user, texts(message, reacted)));
        Ok((reactions.collect(), more))
    }

    /// How many unread messages mention a member, of the newest ones.
    pub(super) fn mentions_after(
        &self,
        user: &UserId,
        id: &ConversationId,
        record: &ConversationRecord,
        read: u64,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let mut unread = self.mentions(&keys::mentions(user, id))?;
        unread.retain(|seq| *seq > read.max(record.gone_to()));
        debug_assert!(unread.len() <= MAX_MENTIONS_KEPT);
        let mut shown = 0;
        for seq in unread {
            let message = self.seen(id, record, seq, seq)?.pop();
            shown += u64::from(
                message.is_some_and(|message| message.counts() && message.is_shown(now_ms)),
            );
        }
        Ok(shown)
    }
}

/// The reactions of a message that these bits stand for.
fn texts(message: &Message, reacted: Reacted) -> Vec<CompactString> {
    let all = message.more.iter().flat_map(|more| &more.reactions).enumerate();
    let own = all.filter(|(place, _)| reacted >> place & 1 == 1);
    own.map(|(_, reaction)| reaction.text.clone()).collect()
}
