//! Reference model: who may stop another member's streaming message, such as a bot's reply in progress.
//!
//! Allowed are either user of a direct conversation, the owner and admins (`Role::runs`), a mentioned user, and the
//! author of the question. The question is the quoted message, or else the latest earlier one from another sender.

use roost_storage::conversations::ConversationKind;
use roost_storage::messages::{Message, REPLY_LOOKBACK, Tone};
use roost_storage::model::{ConversationId, UserId};

use super::Model;

impl Model {
    /// Whether `user` may interrupt `message`. A message's `more` holds its optional fields.
    pub(super) fn may_stop(&self, user: &UserId, id: &ConversationId, message: &Message) -> bool {
        let (conversation, extras) =
            (&self.conversations[id], message.more.clone().unwrap_or_default().extras);
        let mut earlier_seqs = extras
            .thread
            .map_or_else(|| (1..message.seq).collect(), |root| self.stored_replies(id, root));
        earlier_seqs.retain(|seq| *seq < message.seq);
        earlier_seqs.drain(..earlier_seqs.len().saturating_sub(REPLY_LOOKBACK));
        earlier_seqs.extend(extras.thread);
        let candidates = extras.reply_to.map_or(earlier_seqs, |quoted| vec![quoted]);
        let question = conversation.messages[conversation.soft_deleted_seq..]
            .iter()
            .filter(|it| {
                let candidate = it.more.clone().unwrap_or_default().extras;
                // A message whose content was erased no longer records its thread, or whether it was a system message
                // (`tone`).
                extras.reply_to.is_some()
                    || conversation.erased_content.contains(&(it.seq as usize - 1))
                    || [None, extras.thread].contains(&candidate.thread)
                        && [Tone::Normal, Tone::Silent].contains(&candidate.tone)
            })
            .rfind(|it| it.sender != message.sender && candidates.contains(&it.seq));
        conversation.kind == ConversationKind::Direct
            || conversation.members[user].0.runs()
            || extras.mentions.contains(user)
            || question.is_some_and(|it| it.sender == *user)
    }
}
