//! Finds the conversations that a range of a queue concerns, from its references alone.

use std::collections::BTreeMap;

use super::item::SpanContent;
use crate::Fault;
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::lookup::Lookup as _;
use crate::store::summaries::READ_REFERENCES;

/// The most runs of references that one query reads. Consecutive messages of a conversation are one run.
const MAX_SPANS: usize = 20_000;

/// What has changed in a conversation, from less to more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Changed {
    /// Its details, a read position or other members.
    Details,
    /// Its messages, or whether the queue's owner is a member.
    Messages,
}

impl View<'_> {
    /// The conversations that a user's items in `after + 1..=to` concern. `None` if there are more than `max`, or the
    /// items are trimmed or too many to read.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn changes(
        &self,
        user: &UserId,
        (mut after, to): (u64, u64),
        max: usize,
    ) -> Result<Option<BTreeMap<ConversationId, Changed>>, Fault> {
        let (mut found, mut count) = (BTreeMap::new(), 0);
        let is_trimmed = |after| Ok::<_, Fault>(self.queue_bounds(user)?.head > after + 1);
        while after < to {
            let last = to.min(after + READ_REFERENCES);
            let spans = self.spans(user, after + 1, last);
            if is_trimmed(after)? {
                return Ok(None);
            }
            for span in spans? {
                count += 1;
                if let Some((id, changed)) = change_of(span.content, user) {
                    let known = found.entry(id).or_insert(changed);
                    *known = changed.max(*known);
                }
            }
            if count > MAX_SPANS || found.len() > max {
                return Ok(None);
            }
            after = last;
        }
        Ok(Some(found))
    }
}

fn change_of(content: SpanContent, owner: &UserId) -> Option<(ConversationId, Changed)> {
    match content {
        SpanContent::Member { conversation, user, .. } if user == *owner => {
            Some((conversation, Changed::Messages))
        }
        SpanContent::Messages { conversation, .. }
        | SpanContent::Revision { conversation, .. }
        | SpanContent::Reaction { conversation, .. }
        | SpanContent::Finished { conversation, .. } => Some((conversation, Changed::Messages)),
        SpanContent::Member { conversation, .. }
        | SpanContent::Read { conversation, .. }
        | SpanContent::Conversation { conversation, .. } => Some((conversation, Changed::Details)),
        // The spans of streams were expanded.
        SpanContent::StreamSpan(_)
        | SpanContent::User { .. }
        | SpanContent::Relation { .. }
        | SpanContent::Report { .. } => None,
    }
}
