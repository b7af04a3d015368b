//! The `blocks=strict` policy, which hides a blocker's typing and read markers from the blocked user.

use std::sync::Arc;

use roost_storage::Fault;
use roost_storage::model::{ConversationId, Members, UserId};
use roost_storage::store::{MemberSummary, View};

use super::{Blocks, stored_in};

/// Whether blocks are strict, by the same state that the blocks are read from.
pub(crate) fn are_blocks_strict(view: &View<'_>) -> Result<bool, Fault> {
    Ok(stored_in(view)?.blocks == Blocks::Strict)
}

/// The members who may receive this member's typing indicator.
pub(crate) fn typing_audience(
    view: &View<'_>,
    conversation: &ConversationId,
    typist: &UserId,
) -> Result<Arc<Members>, Fault> {
    let members = view.company(conversation)?;
    if !are_blocks_strict(view)? {
        return Ok(members);
    }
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
    if are_blocks_strict(view)? {
        for member in members {
            if view.relation(&member.user, reader)?.blocks {
                member.read = 0;
            }
        }
    }
    Ok(())
}
