//! Whether a message notifies a member. Push notifications and open pages follow this one rule.

use roost_protocol::{ErrorBody, Notification, Notify, build};
use roost_storage::Fault;
use roost_storage::conversations::ConversationRecord;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

use super::quiet_hours;
use crate::convert::conversation_id;
use crate::reads::shown_ms;
use crate::requests::query::{Query, Reader};

/// The first half, which mostly reads nothing. `is_quiet` says whether the member has turned notifications off there.
pub(super) fn is_addressed(
    view: &View<'_>,
    (id, message): (&ConversationId, &Message),
    (user, is_quiet): (&UserId, bool),
) -> Result<bool, Fault> {
    Ok(match message.calls(user) {
        true => !is_quiet || view.mentions_only(id, user)?,
        false => !is_quiet && message.counts() && message.sender != *user,
    })
}

/// The second half.
pub(super) fn is_wanted(
    view: &View<'_>,
    (id, record): (&ConversationId, &ConversationRecord),
    message: &Message,
    user: &UserId,
    now_ms: u64,
) -> Result<bool, Fault> {
    Ok(view.read_up_to(user, id)?.is_some_and(|read| read < message.seq)
        && view.first_for(id, record, user)? <= message.seq
        && !view.access(user)?.is_locked_out(now_ms)
        && !view.relation(user, &message.sender)?.blocks
        && !quiet_hours::cover(view, user, now_ms)?)
}

impl Query for Notification {
    async fn answer(self, by: Reader<'_>) -> Result<Notify, ErrorBody> {
        let id = conversation_id(&self.conversation)?;
        by.catch_up(None).await?;
        let (user, clock_ms) = (by.user, by.service.unix_ms());
        let found = by.service.reads.view(move |view| {
            let now_ms = shown_ms(view, clock_ms);
            let found =
                view.conversation(&id)?.zip(view.message(&id, Some(&user), self.seq, now_ms)?);
            let Some((record, message)) = found else { return Ok(false) };
            Ok(is_addressed(view, (&id, &message), (&user, view.is_quiet(&id, &user)?))?
                && is_wanted(view, (&id, &record), &message, &user, now_ms)?)
        });
        Ok(build!(Notify { notify: found.await? }))
    }
}
