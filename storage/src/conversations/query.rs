//! Reading a conversation, and the list of a user's conversations.

use super::keys;
use super::model::{Card, ConversationKind, ConversationRecord};
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::members::rights::Rights as _;
use crate::members::{MembershipRecord, Role};
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::notifications::Preferences;
use crate::notifications::query::PreferenceLookup as _;
use crate::queues::query::page;
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata;
use crate::store::query::lists::MembershipLookup as _;

/// The minimum batch size of a membership scan that has had to skip removed memberships.
pub(crate) const MIN_SCAN_BATCH: usize = 64;
/// Memberships read per user in the first round of the search for a shared conversation. Doubles each round.
const INITIAL_SHARED_PAGE_SIZE: usize = 8;
/// The year 10000. Later times stand for "never".
const NEVER_MS: u64 = 253_402_300_800_000;

/// One conversation in a user's list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationSummary {
    pub id: ConversationId,
    pub record: ConversationRecord,
    /// The user's role.
    pub role: Role,
    /// The newest sequence that the user has read.
    pub read: u64,
    /// The number of visible messages after the read position.
    pub unread: u64,
    /// Its newest visible message.
    pub last: Option<Message>,
    /// In a direct conversation: the other user, or the user itself if there is no other.
    pub with: Option<UserId>,
    /// How many members it has.
    pub members: usize,
    /// How many messages after the read position [call for](Message::calls) the user.
    pub mentions: u64,
    /// The user's preferences.
    pub preferences: Preferences,
    /// When the user's mute ends, in milliseconds since the Unix epoch.
    pub muted_until_ms: Option<u64>,
    /// Its details other than the name, such as the picture, custom data and pinned messages.
    pub card: Card,
}

/// Reads a conversation's description, for handlers and queries.
pub(crate) trait DescriptionLookup: Metadata {
    /// A conversation's description, apart from its name.
    fn card(&self, conversation: &ConversationId) -> Result<Card, Fault> {
        self.decoded_or_default("a conversation's card", &keys::card(conversation))
    }
}

impl<L: Metadata + ?Sized> DescriptionLookup for L {}

impl View<'_> {
    /// A conversation; `None` if there is none or it was deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversation(&self, id: &ConversationId) -> Result<Option<ConversationRecord>, Fault> {
        Ok(Lookup::conversation(self, id)?.filter(|record| !record.is_deleted()))
    }

    /// A conversation's description, apart from its name.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn card(&self, conversation: &ConversationId) -> Result<Card, Fault> {
        DescriptionLookup::card(self, conversation)
    }

    /// A page of a user's conversations after `after`, in ID order, and whether there are more.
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
        self.labelled((user, None), after, limit, now_ms)
    }

    /// Like [`Self::conversations`], for the conversations with one label. It reads all memberships that it skips.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn labelled(
        &self,
        (user, label): (&UserId, Option<&str>),
        after: Option<&ConversationId>,
        limit: usize,
        now_ms: u64,
    ) -> Result<(Vec<ConversationSummary>, bool), Fault> {
        let limit = usize::try_from(page(limit)).unwrap_or(MAX_PAGE);
        let batch = if label.is_some() { MIN_SCAN_BATCH.max(limit + 1) } else { limit + 1 };
        let mut memberships = Vec::new();
        let mut after = after.cloned();
        loop {
            let page = self.memberships(user, after.as_ref(), batch)?;
            after = page.get(batch - 1).map(|(id, _)| id.clone());
            for (id, membership) in page {
                if self.has_label(&id, user, label)? {
                    memberships.push((id, membership));
                }
            }
            if after.is_none() || memberships.len() > limit {
                break;
            }
        }
        let more = memberships.len() > limit;
        memberships.truncate(limit);
        let mut summaries = Vec::with_capacity(memberships.len());
        for (id, membership) in memberships {
            summaries.extend(self.summary(&id, user, membership, now_ms)?);
        }
        Ok((summaries, more))
    }

    /// A conversation as a member sees it; `None` for a non-member.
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

    /// Builds a member's list entry. The conversation may be deleted concurrently, after the membership was read.
    pub(crate) fn summary(
        &self,
        id: &ConversationId,
        user: &UserId,
        MembershipRecord { role, read, .. }: MembershipRecord,
        now_ms: u64,
    ) -> Result<Option<ConversationSummary>, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(None) };
        let last = self.last_visible(id, &record, now_ms)?;
        let unread = self.unread(id, &record, (user, read), now_ms)?.count;
        let (direct_peer, members) = match record.kind {
            ConversationKind::Direct => {
                let members = self.members(id)?;
                let peer = members.keys().find(|member| *member != user).unwrap_or(user);
                (Some(peer.clone()), members.len())
            }
            ConversationKind::Group | ConversationKind::Channel => (None, self.member_count(id)?),
        };
        let mut card = DescriptionLookup::card(self, id)?;
        let preferences = self.preferences(id, user)?;
        let muted_until_ms = self.shown_mute(id, (user, role), now_ms)?;
        let mentions = if read < record.tail {
            self.mentions_after(user, id, &record, read, now_ms)?
        } else {
            0
        };
        // Hide a last message that precedes the user's join, or that the user has cleared.
        let hidden_to =
            self.pre_join_hidden_to(id, record.terms, user)?.max(preferences.cleared_to);
        let last = last.filter(|last| last.seq > hidden_to);
        // Keep only the pins that this user can see.
        let hidden_to = hidden_to.max(record.gone_to());
        for seq in std::mem::take(&mut card.pinned) {
            let message = self.retained_messages(id, &record, seq, seq)?.pop();
            if seq > hidden_to && message.is_some_and(|message| message.is_shown(now_ms)) {
                card.pinned.push(seq);
            }
        }
        Ok(Some(ConversationSummary {
            id: id.clone(),
            record,
            role,
            read,
            unread,
            last,
            with: direct_peer,
            members,
            mentions,
            preferences,
            muted_until_ms,
            card,
        }))
    }

    /// When a summary read at `now_ms` becomes stale without any write, because a message or a mute expires.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn stale_at_ms(
        &self,
        user: &UserId,
        summary: &ConversationSummary,
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        let ConversationSummary { id, record, read, .. } = summary;
        let mut expiry_times = vec![
            summary.muted_until_ms,
            summary.last.as_ref().and_then(|message| message.expires_at_ms),
        ];
        if summary.unread > 0 {
            expiry_times.push(Some(self.unread(id, record, (user, *read), now_ms)?.valid_ms.end));
        }
        for &seq in &summary.card.pinned {
            expiry_times.push(
                self.retained_messages(id, record, seq, seq)?
                    .pop()
                    .and_then(|message| message.expires_at_ms),
            );
        }
        Ok(expiry_times.into_iter().flatten().filter(|ms| *ms < NEVER_MS).min())
    }

    /// A conversation that both users are in. The cost depends on the one who has fewer conversations.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn shared(&self, user: &UserId, other: &UserId) -> Result<Option<ConversationId>, Fault> {
        self.find_shared(user, other, |_| Ok(true))
    }

    /// Like [`Self::shared`], among the conversations that pass a test.
    pub(crate) fn find_shared(
        &self,
        user: &UserId,
        other: &UserId,
        counts: impl Fn(&ConversationId) -> Result<bool, Fault>,
    ) -> Result<Option<ConversationId>, Fault> {
        let mut sides = [(user, other, None), (other, user, None)];
        let mut page_size = INITIAL_SHARED_PAGE_SIZE;
        loop {
            for (scanned_user, peer, after) in &mut sides {
                let page = self.memberships(scanned_user, after.as_ref(), page_size)?;
                let is_last_page = page.len() < page_size;
                for (id, _) in page {
                    if self.membership(peer, &id)?.is_some() && counts(&id)? {
                        return Ok(Some(id));
                    }
                    *after = Some(id);
                }
                if is_last_page {
                    return Ok(None);
                }
            }
            page_size = MAX_PAGE.min(2 * page_size);
        }
    }
}
