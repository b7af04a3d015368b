//! Estimates how much a site has to copy when people are added to it.

use std::collections::BTreeSet;

use roost_storage::limits::MAX_PAGE;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::store::View;
use roost_storage::{Fault, codec};

use super::fill::history;

/// The most conversations that are counted.
const MAX_CONVERSATIONS: usize = 20_000;
/// The most memberships that are read to find them, for the present people and again for the new ones.
const MAX_MEMBERSHIPS: usize = 10 * MAX_CONVERSATIONS;
/// The most conversations whose newest messages are read for their size.
const SAMPLED_CONVERSATIONS: usize = 200;
/// How many messages of each.
const SAMPLED_MESSAGES: u64 = 5;
/// About the bytes of a conversation's header.
const HEADER_BYTES: u64 = 100;
/// About the bytes of a membership.
const MEMBER_BYTES: u64 = 16;
/// The bytes that a message is taken to have if no sample has found one.
const MESSAGE_BYTES: u64 = 100;

/// About how much will be copied.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Estimate {
    pub conversations: u64,
    pub messages: u64,
    /// Before compression, and without profiles.
    pub bytes: u64,
    /// Whether it has stopped counting, so that there may be more.
    pub is_partial: bool,
}

/// What adding these users to a site copies. It leaves out the conversations of the site's present people.
pub fn estimate(
    view: &View<'_>,
    site: &SiteId,
    users: &[UserId],
    now_ms: u64,
) -> Result<Estimate, Fault> {
    let (held, _) = conversations(view, &view.site_people(site)?, &BTreeSet::new(), usize::MAX)?;
    let (new, is_partial) = conversations(view, users, &held, MAX_CONVERSATIONS)?;
    let mut estimate = Estimate { is_partial, ..Estimate::default() };
    let stride = new.len().div_ceil(SAMPLED_CONVERSATIONS);
    // The messages of the sampled conversations, and their bytes.
    let (mut sampled, mut sampled_bytes) = (0, 0);
    for (index, id) in new.iter().enumerate() {
        let Some(record) = view.conversation(id)? else { continue };
        estimate.conversations += 1;
        estimate.bytes += HEADER_BYTES + MEMBER_BYTES * view.member_count(id)? as u64;
        // The new people may read less, if the conversation hides its past.
        let visible = view.first_readable(id, &record, None, now_ms)?;
        let first = history(view, id, (visible, record.tail), now_ms)?;
        let count = (record.tail + 1).saturating_sub(first);
        estimate.messages += count;
        if index.is_multiple_of(stride) {
            let from = record.tail + 1 - count.min(SAMPLED_MESSAGES);
            let newest = view.messages_to_copy((id, &record), from, record.tail)?;
            let mut bytes = 0;
            for message in &newest {
                let copy = view.message_copy(id, message, now_ms)?;
                bytes += codec::encoded_len(&(id, copy)) as u64;
            }
            sampled += count;
            sampled_bytes += (bytes * count).checked_div(newest.len() as u64).unwrap_or(0);
        }
    }
    let mean_bytes = sampled_bytes.checked_div(sampled).unwrap_or(MESSAGE_BYTES);
    estimate.bytes += estimate.messages * mean_bytes;
    Ok(estimate)
}

/// Up to `limit` conversations of those users who may read, and whether there may be more.
fn conversations(
    view: &View<'_>,
    users: &[UserId],
    except: &BTreeSet<ConversationId>,
    limit: usize,
) -> Result<(BTreeSet<ConversationId>, bool), Fault> {
    let (mut found, mut read) = (BTreeSet::new(), 0);
    for user in users {
        if view.access(user)?.suspended_at_ms.is_some() {
            continue;
        }
        let mut after = None;
        loop {
            let page = view.conversations_of(user, after.as_ref(), MAX_PAGE)?;
            after = page.get(MAX_PAGE - 1).cloned();
            for id in page {
                read += 1;
                let is_new = !except.contains(&id) && !found.contains(&id);
                if read > MAX_MEMBERSHIPS || (is_new && found.len() == limit) {
                    return Ok((found, true));
                }
                found.extend(is_new.then_some(id));
            }
            if after.is_none() {
                break;
            }
        }
    }
    Ok((found, false))
}
