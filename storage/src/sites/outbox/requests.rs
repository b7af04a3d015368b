//! Turns the records of the outbox into the requests that go up.

use super::{Kind, Record, creation_of, last_unconfirmed, record};
use crate::Fault;
use crate::legal_holds::Loss;
use crate::members::query::MemberLookup as _;
use crate::model::{ConversationId, SiteId, UserId};
use crate::retention::retained::Retained as _;
use crate::sites::registry::numbered;
use crate::sites::{Action, Link, Lost, MessageId, Request, copies, holds, keys};
use crate::store::View;
use crate::store::lookup::Lookup;

impl View<'_> {
    /// The next unconfirmed requests, with their messages as they are now. They end once they have `max_bytes`.
    pub fn outbox(
        &self,
        link: &Link,
        max_bytes: usize,
        now_ms: u64,
    ) -> Result<Vec<Request>, Fault> {
        let (mut requests, mut bytes) = (Vec::new(), 0);
        for (_, mut record) in numbered::<Record>(self, keys::outbox(), link.confirmed.count)? {
            let action = match record.kind {
                Kind::Change => record.whole.take().map(|it| *it),
                Kind::Create => match record.whole.take() {
                    Some(whole) => Some(*whole),
                    None => creation_of(self, (&record.conversation, &link.name))?,
                },
                _ => self.about_message(&link.name, &mut record, now_ms)?,
            };
            let Record { user, conversation, at_ms, lost, .. } = record;
            let action = action.unwrap_or(Action::Nothing);
            let request = Request { user, conversation, at_ms, action, lost };
            bytes += crate::codec::encoded_len(&request);
            requests.push(request);
            if bytes >= max_bytes {
                break;
            }
        }
        Ok(requests)
    }

    /// If the message has expired under a legal hold, it also gives the record that text.
    fn about_message(
        &self,
        place: &SiteId,
        record: &mut Record,
        now_ms: u64,
    ) -> Result<Option<Action>, Fault> {
        let (id, seq) = (&record.conversation.clone(), record.seq);
        let Some(conversation) = self.conversation(id)? else { return Ok(None) };
        let stored = self.remaining_messages(id, seq, seq)?.pop();
        let Some(message) = stored.filter(|_| seq > conversation.gone_to()) else {
            return self.tombstone_for_hold(record);
        };
        let message_id = MessageId::of(&message, place);
        let is_shown =
            conversation.lifetimes().with_effective_expiry(message.clone()).is_shown(now_ms);
        if !is_shown && record.lost.is_none() && message.has_content() && holds::covers(self, id)? {
            record.lost = Some(Box::new(Lost::of(&message, place, Loss::Expired)));
        }
        Ok(match &record.kind {
            Kind::Recall => Some(Action::Recall(message_id)),
            // Its tombstone keeps the thread that it has started.
            Kind::Send if is_shown || message.is_recalled() && message.origin().is_none() => {
                let content = copies::content_of(self, (id, place), &message, now_ms)?;
                let MessageId { seq, hash, .. } = message_id;
                Some(Action::Send { seq, hash, peer: peer(self, &record.user, id)?, content })
            }
            Kind::Edit if is_shown => Some(Action::Edit(message_id, copies::text_of(&message))),
            Kind::React(reaction, on) if is_shown => {
                Some(Action::React { id: message_id, reaction: reaction.clone(), on: *on })
            }
            Kind::Edit | Kind::React(..) if message.is_recalled() => {
                Some(Action::Erased(message_id))
            }
            _ => self.tombstone_for_hold(record)?,
        })
    }

    /// The send of an expired message, if the hub needs a place for what a legal hold has kept of it.
    fn tombstone_for_hold(&self, send: &Record) -> Result<Option<Action>, Fault> {
        if send.kind != Kind::Send {
            return Ok(None);
        }
        let last = last_unconfirmed(self, &send.conversation, send.seq)?;
        let last = last.map(|number| record(self, number)).transpose()?.flatten();
        let lost = send.lost.clone().or(last.and_then(|it| it.lost));
        let Some(MessageId { seq, hash, .. }) = lost.map(|it| it.id) else { return Ok(None) };
        Ok(Some(Action::Send {
            seq,
            hash,
            peer: peer(self, &send.user, &send.conversation)?,
            content: None,
        }))
    }
}

/// The other user of a pair's conversation.
pub(in crate::sites) fn peer(
    store: &impl Lookup,
    user: &UserId,
    id: &ConversationId,
) -> Result<Option<UserId>, Fault> {
    if !id.is_derived() {
        return Ok(None);
    }
    let members = store.members_after(id, None, 2)?;
    Ok(members.into_iter().map(|it| it.0).find(|it| it != user).or(Some(user.clone())))
}
