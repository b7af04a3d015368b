//! Tells a device that skips its backlog which conversations that concerns, so that it keeps what it has of the others.

use roost_protocol::{BacklogChanges, ErrorBody};
use roost_storage::model::UserId;
use roost_storage::queues::Changed;

use crate::Requester;
use crate::limits::MAX_BACKLOG_CHANGES;
use crate::reads::Reads;

impl Reads {
    /// What a user's items above the first sequence, and up to the second, concern; `None` if that is too much to list.
    pub(crate) async fn backlog_changes(
        &self,
        user: &UserId,
        range: (u64, u64),
    ) -> Result<Option<Box<BacklogChanges>>, ErrorBody> {
        let owner = user.clone();
        let read = self.view(move |view| view.changes(&owner, range, MAX_BACKLOG_CHANGES));
        let Some(found) = Requester::User(user.clone()).scope(read).await? else { return Ok(None) };
        let mut changes = Box::<BacklogChanges>::default();
        for (id, changed) in found {
            match changed {
                Changed::Details => changes.details.push(id.into()),
                _ => changes.messages.push(id.into()),
            }
        }
        Ok(Some(changes))
    }
}
