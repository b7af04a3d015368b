//! How long the model's conversations keep messages, and what they let go of.

use roost_storage::command::{Actor, Outcome, Rejection, Reply};
use roost_storage::limits::{MAX_MEMBERS_TOLD_OF_CHANGES, MAX_TTL_MS, RELEASED_PER_COMMAND};
use roost_storage::model::{ConversationId, ConversationKind, Message, Retention};

use super::{Model, Reference, bad, forbidden, no_conversation, not_yet, too_large};

/// A message with the end that its conversation gives it.
pub(super) fn seen(message: &Message, retention: Retention) -> Message {
    let kept = retention.ttl_ms().map(|ttl_ms| message.at_ms + ttl_ms);
    let ends = [message.expires_at_ms, kept].into_iter().flatten().min();
    Message { expires_at_ms: ends, ..message.clone() }
}

impl Model {
    pub(super) fn retain(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        retention: Retention,
    ) -> Outcome {
        if !self.lets_go {
            return Err(not_yet());
        }
        if retention.ttl_ms().is_some_and(|ttl_ms| ttl_ms == 0 || ttl_ms > MAX_TTL_MS) {
            return Err(bad());
        }
        let kind = self.live(id)?.kind;
        if let Actor::User(user) = actor {
            let role = self.live(id)?.members.get(user).ok_or(Rejection::NotAMember)?.0;
            self.check_muted(user, id)?;
            if kind != ConversationKind::Direct && !role.runs() {
                return Err(forbidden());
            }
        }
        let waits = matches!(retention, Retention::UntilDelivered { .. });
        if waits && self.live(id)?.members.len() > MAX_MEMBERS_TOLD_OF_CHANGES {
            return Err(too_large());
        }
        let shown_ms = self.shown_ms();
        let old = self.live(id)?.retention;
        if old == retention {
            return Ok(Reply::Done);
        }
        let ordered = old.ttl_ms().filter(|ttl_ms| !self.is_out_of_order(*ttl_ms));
        let conversation = self.live(id)?;
        if let Some(ttl_ms) = ordered {
            let later = conversation.messages.iter().skip(conversation.gone);
            let over = later.take_while(|message| message.at_ms + ttl_ms <= shown_ms).count();
            conversation.gone += over;
        }
        conversation.retention = retention;
        self.tell_members(id, &Reference::Changed(id.clone()));
        Ok(Reply::Done)
    }

    pub(super) fn release(&mut self, id: &ConversationId, to: u64) -> Outcome {
        if !self.lets_go {
            return Err(not_yet());
        }
        let known = self.conversations.get_mut(id).ok_or_else(no_conversation)?;
        let to = to.min(known.released as u64 + RELEASED_PER_COMMAND);
        let (to, tail) = (to as usize, known.messages.len());
        known.gone = known.gone.max(to.min(tail));
        // The newest message keeps its place.
        known.released = known.released.max(to.min(tail.saturating_sub(1)));
        Ok(Reply::Done)
    }
}
