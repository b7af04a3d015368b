//! Maintenance commands for the shared [event streams](crate::streams) of large conversations: switching members from
//! per-queue fan-out to subscriptions (*conversion*), and removing events that no queue needs.

use super::jobs::{has_unused_block, is_unused};
use super::keys;
use super::limits::{CONVERTED_PER_JOIN, MEMBERS_PER_STEP, TRIMMED_BLOCKS};
use super::model::{Run, Stage};
use super::read::StreamLookup as _;
use crate::command::Reply;
use crate::members::query::MemberLookup as _;
use crate::model::ConversationId;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, Gather as _, codec, version};

/// Clamps a step's requested number of members.
pub(crate) fn step_size(members: u32) -> usize {
    members.clamp(1, MEMBERS_PER_STEP) as usize
}

/// Gives a large conversation a stream, and subscribes its next members.
pub(crate) fn convert(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    members: u32,
) -> Result<Reply, Refusal> {
    let after = match tx.stage(id) {
        Some(Stage::Converting(after)) => after,
        None if tx.member_set(id)?.len() > tx.thresholds().stream_members => None,
        _ => return Ok(Reply::Done),
    };
    let next = tx.members_after(id, after.as_ref(), step_size(members))?;
    let stage = match next.get(step_size(members) - 1) {
        Some((last, _)) => Stage::Converting(Some(last.clone())),
        None => Stage::Converted,
    };
    let slot_index = tx.conversation_slot(id)?;
    let mut users = Vec::with_capacity(next.len());
    for (user, member) in &next {
        users.push((user, tx.user_slot(user)?, member.role));
    }
    tx.write(|to| {
        to.create_stream(id);
        to.set_stage(id, stage);
        let subscribed = users.into_iter().filter_map(|(name, user, role)| {
            to.index_role(id, name, role, true);
            let is_subscribed = to.subscribe(id, (name, user));
            if !is_subscribed {
                to.index_written(id, name, true);
            }
            is_subscribed.then_some(slot(user))
        });
        let subscribed = subscribed.gather();
        to.remove_recipients(slot_index, &subscribed);
    });
    Ok(Reply::Done)
}

/// Converts several members for each one that joins a conversation whose growth has outrun the leader's job.
///
/// Until the conversion ends, a send may read all members after its cursor. This ends it before they are many.
pub(crate) fn keep_pace(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    members: usize,
    joining: usize,
) -> Result<(), Refusal> {
    if tx.before(version::PACED_CONVERSION) || members < 2 * tx.thresholds().stream_members {
        return Ok(());
    }
    let mut left = u32::try_from(CONVERTED_PER_JOIN * joining).unwrap_or(u32::MAX);
    while left > 0 && matches!(tx.stage(id), Some(Stage::Converting(_))) {
        convert(tx, id, left)?;
        left = left.saturating_sub(MEMBERS_PER_STEP);
    }
    Ok(())
}

/// Drops the block references of a range of stream events that was trimmed from a queue.
pub(crate) fn release(tx: &mut Tx<'_>, stream_span: &[Run]) -> Result<(), Fault> {
    for Run { stream, first, .. } in stream_span {
        let unheld = || Fault::invariant(format!("the stream of {stream} does not count a queue"));
        let record = tx.hot.streams.record(stream).ok_or_else(unheld)?;
        let block = first / record.block_events;
        if block == record.open_block() {
            let holders = record.holders.checked_sub(1).ok_or_else(unheld)?;
            tx.write(|to| to.change_stream(stream).holders = holders);
        } else {
            let key = keys::block_holders(stream, block);
            let holders = tx.decoded_or_default::<u64>("a block's holders", &key)?;
            let holders = holders.checked_sub(1).ok_or_else(unheld)?;
            metadata::put(tx, key, (holders > 0).then(|| codec::encode(&holders).into()))?;
        }
    }
    Ok(())
}

/// Removes a stream's oldest unreferenced blocks. A deleted conversation's stream is removed with its last block.
pub(crate) fn trim(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    for _ in 0..TRIMMED_BLOCKS {
        let Some(record) = tx.hot.streams.record(id).cloned() else { break };
        if is_unused(&record) {
            tx.write(|to| to.remove_stream(id));
        } else if has_unused_block(tx, id, &record)? {
            metadata::put(tx, keys::stream_block(id, record.floor), None)?;
            tx.write(|to| to.change_stream(id).floor += 1);
        } else {
            break;
        }
    }
    Ok(Reply::Done)
}
