//! Reads a hub's state in the form in which it goes down. The exchange decides what a site may have.

use super::{
    Header, MemberState, MessageCopy, MessageId, MessageState, Person, Roster, copies, registry,
};
use crate::Fault;
use crate::conversations::query::DescriptionLookup as _;
use crate::conversations::{ConversationChange, ConversationRecord};
use crate::files::{FileCopy, Holder};
use crate::governance::GovernanceLookup as _;
use crate::members::query::MemberLookup;
use crate::members::{MemberChange, Role};
use crate::messages::Message;
use crate::model::{ConversationId, SiteId, UserId};
use crate::notifications::query::PreferenceLookup;
use crate::queues::item::SpanContent;
use crate::retention::retained::Retained as _;
use crate::store::lookup::Lookup;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::{MetadataKey, View};
use crate::users::UserChange;
use crate::users::query::DeletionLookup;

/// What an event of the feed names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    Sent(ConversationId, u64),
    Revised(ConversationId, u64),
    Reacted(ConversationId, u64, UserId),
    Member(ConversationId, UserId, MemberChange),
    Described(ConversationId),
    User(UserId),
    Relation(UserId, UserId),
    Read(ConversationId, UserId, u64),
}

/// A header without what only a hub adds.
pub(super) fn header(
    store: &impl Lookup,
    at @ (id, _): (&ConversationId, &SiteId),
    record: &ConversationRecord,
) -> Result<Header, Fault> {
    let card = store.card(id)?;
    let pinned = card.pinned.iter().filter_map(|seq| copies::id_at(store, at, *seq).transpose());
    Ok(Header {
        kind: record.kind,
        name: record.name.clone(),
        pinned: pinned.collect::<Result<_, _>>()?,
        picture: card.picture,
        data: card.data,
        terms: record.terms,
        controls: store.controls(id)?,
        retention: record.retention,
        new_ttl_ms: record.new_ttl_ms,
        restarted_after: record.deleted_to(),
        picture_file: FileCopy::of_picture(store, &Holder::Conversation(id.clone()))?,
        banned: Vec::new(),
        is_held: false,
    })
}

impl View<'_> {
    /// The feed's events in `from..=to` that may concern a site, with their numbers. It loads no message.
    pub fn feed_events(&self, from: u64, to: u64) -> Result<Vec<(u64, Event)>, Fault> {
        let mut events = Vec::new();
        for span in self.spans(&UserId::feed(), from, to)? {
            let event = match span.content {
                SpanContent::Messages { conversation, first_seq, count } => {
                    let sent =
                        |n| (span.first + n, Event::Sent(conversation.clone(), first_seq + n));
                    events.extend((0..count).map(sent));
                    continue;
                }
                SpanContent::Revision { conversation, seq }
                | SpanContent::Finished { conversation, seq } => Event::Revised(conversation, seq),
                SpanContent::Reaction { conversation, user, seq, .. } => {
                    Event::Reacted(conversation, seq, user)
                }
                SpanContent::Member { conversation, user, change } => {
                    Event::Member(conversation, user, change)
                }
                SpanContent::Conversation { conversation, change: ConversationChange::Changed } => {
                    Event::Described(conversation)
                }
                SpanContent::User { user, change: UserChange::Appeared | UserChange::Profile } => {
                    Event::User(user)
                }
                SpanContent::Relation { user, other } => Event::Relation(user, other),
                SpanContent::Read { conversation, user, seq } => {
                    Event::Read(conversation, user, seq)
                }
                _ => continue,
            };
            events.push((span.first, event));
        }
        Ok(events)
    }

    /// Whether a conversation exists or ever did.
    pub fn knows_conversation(&self, id: &ConversationId) -> Result<bool, Fault> {
        Ok(Lookup::conversation(self, id)?.is_some())
    }

    /// A header for the site with these people.
    pub fn header(
        &self,
        (id, record): (&ConversationId, &ConversationRecord),
        is_person: impl Fn(&UserId) -> bool,
    ) -> Result<Header, Fault> {
        let banned = self.banned(id)?.into_iter().filter(is_person).collect();
        let is_held = self.is_under_hold(id)?;
        Ok(Header { banned, is_held, ..header(self, (id, &SiteId::hub()), record)? })
    }

    /// A member's read position. If its notifications are off, also whether mentions still notify.
    pub fn reader_state(
        &self,
        id: &ConversationId,
        user: &UserId,
    ) -> Result<Option<(u64, Option<bool>)>, Fault> {
        let Some(member) = self.membership(user, id)? else { return Ok(None) };
        let is_quiet = PreferenceLookup::preferences(self, id, user)?.is_quiet;
        let quiet =
            is_quiet.then(|| PreferenceLookup::mentions_only(self, id, user)).transpose()?;
        Ok(Some((member.read, quiet)))
    }

    /// A membership. A user whose deletion has begun has none.
    pub fn member_state(
        &self,
        id: &ConversationId,
        user: &UserId,
        now_ms: u64,
    ) -> Result<Option<MemberState>, Fault> {
        let Some(role) = self.role_of(user, id)? else { return Ok(None) };
        if DeletionLookup::deletion(self, user)?.is_some_and(|it| it.successor != *user) {
            return Ok(None);
        }
        let until_ms = if role == Role::Muted { self.muted_until_ms(id, user)? } else { 0 };
        let after = MemberLookup::stay(self, id, user)?.after;
        Ok(Some(MemberState { role, muted_ms: until_ms.saturating_sub(now_ms), after }))
    }

    /// The next conversations of a user.
    pub fn conversations_of(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        Ok(self.memberships(user, after, limit)?.into_iter().map(|(id, _)| id).collect())
    }

    /// The first message in `from..=to` that was sent after this time, or the sequence after them.
    pub fn first_sent_after(
        &self,
        id: &ConversationId,
        (from, to): (u64, u64),
        cutoff_ms: u64,
    ) -> Result<u64, Fault> {
        self.first_after(id, from, to, Some(cutoff_ms))
    }

    /// The messages in `from..=to` that are still stored, tombstones too, each with the end that its retention gives it.
    pub fn messages_to_copy(
        &self,
        (id, record): (&ConversationId, &ConversationRecord),
        from: u64,
        to: u64,
    ) -> Result<Vec<Message>, Fault> {
        let (from, to) = (from.max(record.gone_to() + 1), to.min(record.tail));
        if from > to { Ok(Vec::new()) } else { self.retained_messages(id, record, from, to) }
    }

    /// The sequence of the message with this ID, in this cluster.
    pub fn seq_of(
        &self,
        conversation: &ConversationId,
        id: &MessageId,
    ) -> Result<Option<u64>, Fault> {
        Ok(copies::find(self, (conversation, &self.place()?.name()), id)?.map(|it| it.seq))
    }

    /// A message as it goes down. It names no user whose deletion has begun.
    pub fn message_copy(
        &self,
        id: &ConversationId,
        message: &Message,
        now_ms: u64,
    ) -> Result<MessageCopy, Fault> {
        let hub = SiteId::hub();
        let mut content = copies::content_of(self, (id, &hub), message, now_ms)?;
        let deletion = DeletionLookup::deletion(self, &message.sender)?;
        content.take_if(|_| deletion.as_ref().is_some_and(|it| !it.keeps_messages));
        for user in content.iter_mut().flat_map(|it| &mut it.text.mentions) {
            if let Some(deletion) = DeletionLookup::deletion(self, user)? {
                *user = deletion.successor;
            }
        }
        let state = MessageState::Written {
            sender: deletion.map_or_else(|| message.sender.clone(), |it| it.successor),
            written_at_ms: message.origin().map_or(message.at_ms, |it| it.written_at_ms),
            content,
        };
        Ok(MessageCopy { seq: message.seq, id: MessageId::of(message, &hub), state })
    }

    /// A site's people with their access, and the settings that it follows.
    pub fn roster(&self, site: &SiteId) -> Result<Roster, Fault> {
        let mut people = Vec::new();
        for user in self.site_people(site)? {
            let access = self.access(&user)?;
            people.push(Person {
                is_suspended: access.is_locked_out(self.now_ms()),
                signed_out_ms: access.signed_out_ms,
                limits: self.user_limits(&user)?,
                kind: access.kind,
                binding: self.binding(&user)?,
                user,
            });
        }
        Ok(Roster {
            people,
            policies: self.metadata(&MetadataKey::policies())?,
            default_retention: self.default_retention()?,
            holds: self.legal_holds()?.into_keys().collect(),
            listing: registry::listing_version(self)?,
        })
    }
}
