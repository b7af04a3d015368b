//! Read positions: how far a member has read a conversation.

use crate::Fault;
use crate::command::{Rejection, Reply};
use crate::conversations::ConversationKind;
use crate::members::query::MemberLookup;
use crate::model::{ConversationId, UserId};
use crate::notifications::preferences;
use crate::queues::spans::HotContent;
use crate::relations::RelationLookup as _;
use crate::store::hot;
use crate::store::tx::{Refusal, Tx};

/// Up to this many members, read receipts go to everyone. Every member reads every message, so the cost is quadratic.
pub const MAX_MEMBERS_TOLD_OF_READS: usize = 20;

/// The members of a small conversation who receive a read marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    All,
    /// Those whom the reader does not block.
    NotBlocked,
}

pub(crate) fn read(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    seq: u64,
    audience: Audience,
) -> Result<Reply, Refusal> {
    let head = tx.require_conversation(conversation)?;
    let membership = tx.require_membership(user, conversation)?;
    let tail = head.tail;
    if seq > tail {
        let reason = format!("sequence {seq} is beyond the conversation's newest message {tail}");
        return Err(Rejection::BadRequest(reason).into());
    }
    if seq <= membership.read {
        preferences::unmark(tx, user, conversation)?;
        return Ok(Reply::Read { seq: membership.read });
    }
    let slot = tx.conversation_slot(conversation)?;
    let few = tx.load_member_set(slot)? <= MAX_MEMBERS_TOLD_OF_READS;
    let all = few && head.kind != ConversationKind::Channel;
    // The reader's other devices learn of it in any case.
    let recipients = if all {
        without_blocked(tx, user, conversation, audience)?
    } else {
        Some(vec![tx.user_slot(user)?])
    };
    if all {
        tx.load_members(slot)?;
    }
    let reader = tx.load_reader(slot, user, conversation, Some(membership))?;
    tx.write(|to| {
        to.read(reader, seq);
        let (conversation, user) = (hot::slot(slot), hot::slot(reader.user));
        let content = HotContent::Read { conversation, user, seq };
        match recipients {
            None => to.broadcast(slot, &content),
            Some(recipients) => {
                recipients.into_iter().for_each(|member| to.enqueue(member, content.clone()));
            }
        }
        to.push_feed(content);
    });
    Ok(Reply::Read { seq })
}

/// The slots of the members to notify, unless all are.
fn without_blocked(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    audience: Audience,
) -> Result<Option<Vec<usize>>, Fault> {
    if audience == Audience::All {
        return Ok(None);
    }
    let members = MemberLookup::members(tx, conversation)?;
    let mut recipients = Vec::with_capacity(members.len());
    for member in members.keys() {
        if !tx.is_blocked_by(member, user)? {
            recipients.push(member);
        }
    }
    if recipients.len() == members.len() {
        return Ok(None);
    }
    recipients.into_iter().map(|member| tx.user_slot(member)).collect::<Result<_, _>>().map(Some)
}
