//! Read positions: how far a member has read a conversation.

use super::wish;
use crate::command::{Rejection, Reply};
use crate::limits::MAX_MEMBERS_TOLD_OF_READS;
use crate::model::{ConversationId, ConversationKind, UserId};
use crate::store::query::notes::Noted;
use crate::store::tx::{Refusal, Tx};

/// Which of a small conversation's members are told of a read mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    All,
    /// Those whom the reader does not block.
    NotBlocked,
}

pub(super) fn read(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    seq: u64,
    audience: Audience,
) -> Result<Reply, Refusal> {
    let head = tx.live(conversation)?;
    let membership = tx.require_membership(user, conversation)?;
    let tail = head.tail;
    if seq > tail {
        let reason = format!("sequence {seq} is beyond the conversation's newest message {tail}");
        return Err(Rejection::BadRequest(reason).into());
    }
    if seq <= membership.read {
        wish::unmark(tx, user, conversation)?;
        return Ok(Reply::Read { seq: membership.read });
    }
    let slot = tx.conversation_slot(conversation)?;
    let few = tx.load_crowd(slot)? <= MAX_MEMBERS_TOLD_OF_READS;
    let all = few && head.kind != ConversationKind::Channel;
    if all {
        tx.load_members(slot)?;
    }
    let mut blocked = Vec::new();
    if all && audience == Audience::NotBlocked {
        for member in Noted::members(tx, conversation)?.keys() {
            if tx.is_barred(member, user)? {
                blocked.push(tx.user_slot(member)?);
            }
        }
    }
    let reader = tx.load_reader(slot, user, conversation, Some(membership))?;
    tx.write(|to| {
        to.read(reader, seq);
        if all {
            for member in to.active.conversations[slot].fan_out.clone() {
                if !blocked.contains(&(member.user as usize)) {
                    to.tell_read(member.user as usize, reader, seq);
                }
            }
        } else {
            // The reader's other devices learn of it in any case.
            to.tell_read(reader.user, reader, seq);
        }
        to.report_read(reader, seq);
    });
    Ok(Reply::Read { seq })
}
