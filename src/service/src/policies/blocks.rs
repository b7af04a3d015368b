//! Hides a blocker's typing and read markers from the blocked user.

use std::sync::Arc;

use roost_storage::Fault;
use roost_storage::members::{MemberSummary, Members};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

/// The members who may receive this member's typing indicator.
pub(crate) fn typing_audience(
    view: &View<'_>,
    conversation: &ConversationId,
    typist: &UserId,
) -> Result<Arc<Members>, Fault> {
    let members = view.company(conversation)?;
    let mut audience = Arc::clone(&members);
    for member in members.keys() {
        if view.relation(typist, member)?.blocks {
            Arc::make_mut(&mut audience).remove(member);
        }
    }
    Ok(audience)
}

/// Takes the read positions that a reader may not see out of a page of members.
pub(crate) fn hide_read_marks(
    view: &View<'_>,
    reader: &UserId,
    members: &mut [MemberSummary],
) -> Result<(), Fault> {
    for member in members {
        if view.relation(&member.user, reader)?.blocks {
            member.read = 0;
        }
    }
    Ok(())
}
