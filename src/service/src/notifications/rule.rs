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

/// A copy that has taken this long is part of a backlog, whose pages follow each other sooner, in milliseconds.
const LATE_MS: u64 = 60_000;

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
        && !quiet_hours::cover(view, user, now_ms)?
        && !continues_backlog(view, (id, message), user, now_ms)?)
}

fn is_late(message: &Message) -> bool {
    message.origin().is_some_and(|it| it.written_at_ms.saturating_add(LATE_MS) <= message.at_ms)
}

/// Whether a message has come late over a site's link, right behind one that still stands for it. A mention always notifies.
fn continues_backlog(
    view: &View<'_>,
    (id, message): (&ConversationId, &Message),
    user: &UserId,
    now_ms: u64,
) -> Result<bool, Fault> {
    if !is_late(message) || message.calls(user) {
        return Ok(false);
    }
    let Some(previous) = view.message(id, Some(user), message.seq - 1, now_ms)? else {
        return Ok(false);
    };
    Ok(is_late(&previous)
        && message.at_ms < previous.at_ms.saturating_add(LATE_MS)
        && is_addressed(view, (id, &previous), (user, false))?
        && view.read_up_to(user, id)? < Some(previous.seq)
        && !view.relation(user, &previous.sender)?.blocks)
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
