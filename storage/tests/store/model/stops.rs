//! The model's permissions for stopping another member's message.

use roost_storage::messages::REPLY_LOOKBACK;
use roost_storage::model::{ConversationId, ConversationKind, Message, Tone, UserId};

use super::Model;

impl Model {
    pub(super) fn may_stop(&self, user: &UserId, id: &ConversationId, message: &Message) -> bool {
        let (known, extras) =
            (&self.conversations[id], message.more.clone().unwrap_or_default().extras);
        let mut before = extras
            .thread
            .map_or_else(|| (1..message.seq).collect(), |root| self.stored_replies(id, root));
        before.retain(|seq| *seq < message.seq);
        before.drain(..before.len().saturating_sub(REPLY_LOOKBACK));
        before.extend(extras.thread);
        let candidates = extras.reply_to.map_or(before, |quoted| vec![quoted]);
        let question = known.messages[known.gone..]
            .iter()
            .filter(|it| {
                let other = it.more.clone().unwrap_or_default().extras;
                // An emptied message no longer has its thread or tone.
                extras.reply_to.is_some()
                    || known.emptied.contains(&(it.seq as usize - 1))
                    || [None, extras.thread].contains(&other.thread)
                        && [Tone::Normal, Tone::Silent].contains(&other.tone)
            })
            .rfind(|it| it.sender != message.sender && candidates.contains(&it.seq));
        known.kind == ConversationKind::Direct
            || known.members[user].0.runs()
            || extras.mentions.contains(user)
            || question.is_some_and(|it| it.sender == *user)
    }
}
