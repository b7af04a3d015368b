//! Lists of a user's devices and conversations. The cold tier is scanned in ID order, and the hot tier overrides it.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::Fault;
use crate::conversations::query::MIN_SCAN_BATCH;
use crate::members::MembershipRecord;
use crate::model::{ConversationId, UserId};
use crate::store::hot::UserEntry;
use crate::store::lookup::Lookup;
use crate::store::{keys, records};

type Overlay = BTreeMap<ConversationId, Option<MembershipRecord>>;

/// Conversations of users, for handlers and queries.
pub(crate) trait MembershipLookup: Lookup {
    /// The first `limit` memberships above `after`.
    fn memberships(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<(ConversationId, MembershipRecord)>, Fault> {
        let end = keys::after_prefix(keys::memberships_of(user));
        let mut after = after.cloned();
        let (mut live, mut min_step) = (Vec::new(), 0);
        loop {
            // Read a page from each tier. The merge is complete up to the earliest page end.
            let missing = limit - live.len();
            let step = missing.max(min_step);
            let mut complete_to: Option<ConversationId> = None;
            let mut truncate_at = |id: &ConversationId| {
                complete_to =
                    Some(complete_to.take().map_or(id.clone(), |known| known.min(id.clone())));
            };
            let mut merged = Overlay::new();
            let deleted_conversations = self.in_hot(|hot| {
                let bounds =
                    (after.as_ref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
                for tier in hot.generations().rev() {
                    let Some(entry) = tier.users.get(user) else { continue };
                    let slots = entry.memberships.range::<ConversationId, _>(bounds).take(step);
                    for (count, (id, slot)) in (1..).zip(slots) {
                        merged.insert(id.clone(), tier.membership(*slot).cloned());
                        if count == step {
                            truncate_at(id);
                        }
                    }
                }
                hot.streams.ended()
            });
            let start = match &after {
                Some(after) => keys::after(keys::membership(user, after)),
                None => keys::memberships_of(user),
            };
            for (count, (key, bytes)) in (1..).zip(self.cold().scan(&start, &end, step)?) {
                let mut parts = keys::Parts::of(&key)?;
                parts.id::<UserId>()?;
                let id: ConversationId = parts.last_id()?;
                if count == step {
                    truncate_at(&id);
                }
                merged.entry(id).or_insert(Some(records::record("a membership", &bytes)?));
            }
            // Exclude records that the next step rereads: their number depends on checkpoint timing.
            let to = complete_to.as_ref().map_or(Bound::Unbounded, Bound::Included);
            self.count_read(
                merged.range::<ConversationId, _>((Bound::Unbounded, to)).count().max(1),
            );
            let known = merged
                .into_iter()
                .filter(|(id, _)| !deleted_conversations.contains(id))
                .take_while(|(id, _)| complete_to.as_ref().is_none_or(|last| id <= last));
            live.extend(known.filter_map(|(id, record)| Some((id, record?))).take(missing));
            if complete_to.is_none() || live.len() == limit {
                return Ok(live);
            }
            (after, min_step) = (complete_to, MIN_SCAN_BATCH);
        }
    }

    /// The first conversation above `after` that a user has left, in the order of their ids.
    fn next_departure(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
    ) -> Result<Option<ConversationId>, Fault> {
        let bounds = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let known = self.in_hot(|hot| {
            let entries = hot.generations().filter_map(|tier| tier.users.get(user));
            let next = |entry: &UserEntry| {
                Some(entry.departures.range::<ConversationId, _>(bounds).next()?.0.clone())
            };
            entries.filter_map(next).min()
        });
        let prefix = keys::departures_of(user);
        let end = keys::after_prefix(prefix.clone());
        let start = after.map_or(prefix, |after| keys::after(keys::departure(user, after)));
        let stored = self.cold().keys(&start, &end, 1)?.pop().map(|key| {
            let mut parts = keys::Parts::of(&key)?;
            parts.id::<UserId>()?;
            parts.last_id::<ConversationId>()
        });
        Ok([known, stored.transpose()?].into_iter().flatten().min())
    }
}

impl<L: Lookup> MembershipLookup for L {}
