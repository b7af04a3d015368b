//! Reading a conversation's members, mutes and bans.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use super::keys;
use super::limits::MAX_MEMBERS_TOLD_OF_CHANGES;
use super::model::{Member, Members, Role, Stay};
use super::set::MemberSet;
use crate::Fault;
use crate::conversations::ConversationRecord;
use crate::limits::MAX_PAGE;
use crate::members::rights::Rights as _;
use crate::model::{ConversationId, UserId};
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::{self, View};

/// One member of a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSummary {
    pub user: UserId,
    /// Its role.
    pub role: Role,
    /// The newest message that it has read.
    pub read: u64,
    /// When its mute ends, in milliseconds since the Unix epoch.
    pub muted_until_ms: Option<u64>,
}

/// Reads members, for handlers and queries.
pub(crate) trait MemberLookup: Metadata {
    /// A conversation's banned users.
    fn banned(&self, conversation: &ConversationId) -> Result<BTreeSet<UserId>, Fault> {
        self.decoded_or_default("who is banned", &keys::banned(conversation))
    }

    /// The number of a conversation's members, without decoding a stored list. A list of many conversations passes
    /// `is_cached: false`, so that it displaces nothing.
    fn count_members(&self, id: &ConversationId, is_cached: bool) -> Result<usize, Fault> {
        self.count_read(1);
        let in_hot = self.in_hot(|hot| match hot.streams.has_ended(id) {
            true => Some(0),
            false => hot.find(|tier| Some(tier.conversations.get(id)?.members.as_ref()?.len())),
        });
        if let Some(count) = in_hot.or_else(|| Some(self.recent().members(id)?.len())) {
            return Ok(count);
        }
        let stored = self.cold().get_with(&store::keys::members(id), is_cached)?;
        stored.map_or(Ok(0), |bytes| MemberSet::stored_len(&bytes))
    }

    /// A page of a conversation's members above `after`, in the order of their ids.
    fn members_after(
        &self,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Member)>, Fault> {
        self.members_of(&self.member_set(id)?, id, after, limit)
    }

    /// Like [`Self::members_after`], with the member set already loaded.
    fn members_of(
        &self,
        member_set: &MemberSet,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Member)>, Fault> {
        let MemberSet::Inline(members) = member_set else {
            return self.decoded_by_user("a member", keys::members_of(id), after, limit);
        };
        let bounds = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let rest = members.range::<UserId, _>(bounds).take(limit);
        Ok(rest.map(|(user, member)| (user.clone(), member.clone())).collect())
    }

    /// All of a conversation's members, however many they are.
    fn members(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        match self.member_set(id)? {
            MemberSet::Inline(members) => Ok(members),
            MemberSet::Counted(_) => {
                let all = self.members_after(id, None, usize::MAX)?;
                Ok(Arc::new(all.into_iter().collect()))
            }
        }
    }

    /// The end of a user's mute, in milliseconds since the Unix epoch; 0 if there is none.
    fn muted_until_ms(&self, conversation: &ConversationId, user: &UserId) -> Result<u64, Fault> {
        self.decoded_or_default("who is muted", &keys::muted(conversation, user))
    }

    /// The range of messages during which a user was a member.
    fn stay(&self, conversation: &ConversationId, user: &UserId) -> Result<Stay, Fault> {
        self.decoded_or_default("a member's stay", &keys::stay(conversation, user))
    }
}

impl<L: Metadata + ?Sized> MemberLookup for L {}

impl View<'_> {
    /// All of a conversation's members, however many they are; empty if there is none.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn members(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        MemberLookup::members(self, id)
    }

    /// The recipients of transient events such as typing. Empty if the conversation is too large.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn company(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        if self.member_count(id)? > MAX_MEMBERS_TOLD_OF_CHANGES {
            return Ok(Arc::default());
        }
        self.members(id)
    }

    /// Whether a conversation has so few members that going through them costs less than a change of threads.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_few_members(&self, id: &ConversationId) -> Result<bool, Fault> {
        Ok(self.member_count(id)? <= 32)
    }

    /// A page of a conversation's members above `after`, in the order of their ids.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn members_after(
        &self,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Member)>, Fault> {
        MemberLookup::members_after(self, id, after, limit)
    }

    /// How many members a conversation has.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn member_count(&self, id: &ConversationId) -> Result<usize, Fault> {
        self.count_members(id, false)
    }

    /// A user's role in a conversation; `None` for a non-member.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn role_of(&self, user: &UserId, id: &ConversationId) -> Result<Option<Role>, Fault> {
        Ok(self.membership(user, id)?.map(|membership| membership.role))
    }

    /// A conversation's banned users.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn banned(&self, conversation: &ConversationId) -> Result<BTreeSet<UserId>, Fault> {
        MemberLookup::banned(self, conversation)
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

    /// The first message that a member may see.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn first_for(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        user: &UserId,
    ) -> Result<u64, Fault> {
        if self.has_metadata() { Ok(self.hidden_to(id, record.terms, user)? + 1) } else { Ok(1) }
    }

    /// Until when a member is muted, if that is so at `now_ms`; both in milliseconds since the Unix epoch. A block is
    /// not revealed by this.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn shown_mute(
        &self,
        id: &ConversationId,
        (user, role): (&UserId, Role),
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        if role != Role::Muted {
            return Ok(None);
        }
        let until_ms = self.muted_until_ms(id, user)?;
        Ok(Some(until_ms).filter(|until_ms| *until_ms > now_ms.max(self.now_ms())))
    }
}
