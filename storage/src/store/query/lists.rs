//! Lists: a user's devices and conversations. The cold tier's part is scanned in the order of the
//! ids, and what the hot tier knows lies over it.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::View;
use super::notes::Noted;
use super::queue::page;
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::model::{
    Card, ConversationId, ConversationKind, DeviceId, DeviceRecord, Member, MembershipRecord,
    UserId, Wishes,
};
use crate::store::crowd::Crowd;
use crate::store::hot::UserEntry;
use crate::store::lasting::Lasting as _;
use crate::store::lookup::Lookup;
use crate::store::rights::Rights as _;
use crate::store::{ConversationSummary, MemberSummary, keys, records};

/// Memberships that are read at a time, at least, once some were found to have ended.
const PASSED_OVER: usize = 64;

/// Memberships of each user that the search for a shared conversation reads first; it doubles that each round.
const FIRST_COMPARED: usize = 8;

type Overlay = BTreeMap<ConversationId, Option<MembershipRecord>>;

/// Conversations of users, for handlers and queries.
pub(in crate::store) trait Listed: Lookup {
    /// The first `wanted` memberships above `after`.
    fn memberships(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        wanted: usize,
    ) -> Result<Vec<(ConversationId, MembershipRecord)>, Fault> {
        let end = keys::after_prefix(keys::memberships_of(user));
        let mut after = after.cloned();
        let (mut live, mut least) = (Vec::new(), 0);
        loop {
            // From each tier its next ones: all are known up to where the first of them was broken off.
            let missing = wanted - live.len();
            let step = missing.max(least);
            let mut known_to: Option<ConversationId> = None;
            let mut broken_off = |id: &ConversationId| {
                known_to = Some(known_to.take().map_or(id.clone(), |known| known.min(id.clone())));
            };
            let mut merged = Overlay::new();
            let ended = self.in_hot(|hot| {
                let bounds =
                    (after.as_ref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
                for tier in hot.generations().rev() {
                    let Some(entry) = tier.users.get(user) else { continue };
                    let slots = entry.memberships.range::<ConversationId, _>(bounds).take(step);
                    for (count, (id, slot)) in (1..).zip(slots) {
                        merged.insert(id.clone(), tier.membership(*slot).cloned());
                        if count == step {
                            broken_off(id);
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
                    broken_off(&id);
                }
                merged.entry(id).or_insert(Some(records::record("a membership", &bytes)?));
            }
            // Not those that the next step reads again: their number depends on when checkpoints happened.
            let to = known_to.as_ref().map_or(Bound::Unbounded, Bound::Included);
            self.count_read(
                merged.range::<ConversationId, _>((Bound::Unbounded, to)).count().max(1),
            );
            let known = merged
                .into_iter()
                .filter(|(id, _)| !ended.contains(id))
                .take_while(|(id, _)| known_to.as_ref().is_none_or(|last| id <= last));
            live.extend(known.filter_map(|(id, record)| Some((id, record?))).take(missing));
            if known_to.is_none() || live.len() == wanted {
                return Ok(live);
            }
            (after, least) = (known_to, PASSED_OVER);
        }
    }

    /// The first conversation above `after` that a user has left, in the order of their ids.
    fn left_after(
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

impl<L: Lookup> Listed for L {}

impl View<'_> {
    /// All devices of a user, in the order of their ids.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn devices(&self, user: &UserId) -> Result<Vec<(DeviceId, DeviceRecord)>, Fault> {
        Lookup::devices(self, user)
    }

    /// A device.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn device(&self, user: &UserId, device: &DeviceId) -> Result<Option<DeviceRecord>, Fault> {
        Lookup::device(self, user, device)
    }

    /// A user's conversations above `after` in the order of their ids, and whether there are more.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversations(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        limit: usize,
        now_ms: u64,
    ) -> Result<(Vec<ConversationSummary>, bool), Fault> {
        let limit = usize::try_from(page(limit)).unwrap_or(MAX_PAGE);
        let mut memberships = self.memberships(user, after, limit + 1)?;
        let more = memberships.len() > limit;
        memberships.truncate(limit);
        let mut summaries = Vec::with_capacity(memberships.len());
        for (id, membership) in memberships {
            summaries.extend(self.summary(&id, user, membership, now_ms)?);
        }
        Ok((summaries, more))
    }

    /// One conversation as its member knows it; `None` for nobody's member.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversation_of(
        &self,
        user: &UserId,
        id: &ConversationId,
        now_ms: u64,
    ) -> Result<Option<ConversationSummary>, Fault> {
        match self.membership(user, id)? {
            Some(membership) => self.summary(id, user, membership, now_ms),
            None => Ok(None),
        }
    }

    /// A conversation in its member's list. A membership ends before its conversation is deleted, so one may
    /// vanish under us.
    pub(in crate::store) fn summary(
        &self,
        id: &ConversationId,
        user: &UserId,
        MembershipRecord { role, read, .. }: MembershipRecord,
        now_ms: u64,
    ) -> Result<Option<ConversationSummary>, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(None) };
        let last = self.last_shown(id, &record, now_ms)?;
        let unread = self.unread(id, &record, read, now_ms)?.count;
        let crowd = self.crowd(id)?;
        let with = match &crowd {
            Crowd::Few(members) if record.kind == ConversationKind::Direct => {
                Some(members.keys().find(|member| *member != user).unwrap_or(user).clone())
            }
            _ => None,
        };
        let mut summary = ConversationSummary {
            id: id.clone(),
            record,
            role,
            read,
            unread,
            last,
            with,
            members: crowd.len(),
            mentions: 0,
            wishes: Wishes::default(),
            muted_until_ms: None,
            card: Card::default(),
        };
        if self.has_notes() {
            summary.card = Noted::card(self, id)?;
            summary.wishes = self.wishes(id, user)?;
            summary.muted_until_ms = self.shown_mute(id, (user, role), now_ms)?;
            if unread > 0 {
                summary.mentions = self.mentions_after(user, id, &summary.record, read, now_ms)?;
            }
            let past = self.past(id, summary.record.terms, user)?.max(summary.wishes.cleared_to);
            summary.last = summary.last.filter(|last| last.seq > past);
            let past = past.max(summary.record.gone_to());
            for seq in std::mem::take(&mut summary.card.pinned) {
                let message = self.seen(id, &summary.record, seq, seq)?.pop();
                if seq > past && message.is_some_and(|message| message.is_shown(now_ms)) {
                    summary.card.pinned.push(seq);
                }
            }
        }
        Ok(Some(summary))
    }

    /// A conversation that both users are in. The cost depends on the one who has fewer conversations.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn shared(&self, user: &UserId, other: &UserId) -> Result<Option<ConversationId>, Fault> {
        let mut sides = [(user, other, None), (other, user, None)];
        let mut step = FIRST_COMPARED;
        loop {
            for (one, another, after) in &mut sides {
                let page = self.memberships(one, after.as_ref(), step)?;
                let is_last = page.len() < step;
                for (id, _) in page {
                    if self.membership(another, &id)?.is_some() {
                        return Ok(Some(id));
                    }
                    *after = Some(id);
                }
                if is_last {
                    return Ok(None);
                }
            }
            step = MAX_PAGE.min(2 * step);
        }
    }

    /// A conversation's members above `after` in the order of their ids, and whether there are more.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn member_page(
        &self,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
        now_ms: u64,
    ) -> Result<(Vec<MemberSummary>, bool), Fault> {
        let limit = limit.min(MAX_PAGE);
        let mut members = self.members_after(id, after, limit + 1)?;
        let more = members.len() > limit;
        members.truncate(limit);
        let mut page = Vec::with_capacity(members.len());
        for (user, Member { role, .. }) in members {
            let read = self.membership(&user, id)?.map_or(0, |membership| membership.read);
            let muted_until_ms = self.shown_mute(id, (&user, role), now_ms)?;
            page.push(MemberSummary { user, role, read, muted_until_ms });
        }
        Ok((page, more))
    }
}
