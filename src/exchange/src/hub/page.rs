//! One answer's items. All state passes through here, where a conversation opens only if one of the site's people is in it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use roost_storage::conversations::ConversationRecord;
use roost_storage::files::Holder;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::planted::{self, Bug};
use roost_storage::sites::{Arrival, Header, Item, MAX_LISTED, MessageId, Person, Roster};
use roost_storage::store::{MetadataKey, View};
use roost_storage::users::UserKind;
use roost_storage::{Fault, codec};

use super::Profiles;
use crate::PAGE_BYTES;

/// The most users whose reactions to one message come down together.
const MAX_REACTING: usize = 5_000;

/// A conversation that the site may hold.
pub(super) struct Readable {
    pub(super) id: ConversationId,
    pub(super) record: ConversationRecord,
    /// None of the site's people may read the messages up to this one.
    pub(super) hidden_to: u64,
    /// None of them was a member when the messages up to this one were sent.
    pub(super) joined_after: u64,
    /// Those of them who are members.
    pub(super) readers: Vec<UserId>,
}

pub(super) struct Page<'a> {
    pub(super) view: &'a View<'a>,
    pub(super) site: &'a SiteId,
    pub(super) now_ms: u64,
    /// The site's people, each with whether it may read: a suspended one may not.
    people: BTreeMap<UserId, bool>,
    profiles: &'a dyn Profiles,
    /// Whether one of them reads all profiles.
    has_all_profiles: bool,
    conversations: BTreeMap<ConversationId, Option<Rc<Readable>>>,
    /// Users whose profiles go first, if they may be read.
    named: BTreeSet<UserId>,
    items: Vec<Item>,
    /// Its bytes, and work that has added none.
    cost: usize,
}

impl<'a> Page<'a> {
    pub(super) fn new(
        view: &'a View<'a>,
        site: &'a SiteId,
        roster: &Roster,
        profiles: &'a dyn Profiles,
        now_ms: u64,
    ) -> Self {
        let people = roster.people.iter().map(|it| (it.user.clone(), !it.is_suspended)).collect();
        let (conversations, named, items, cost) = Default::default();
        let is_plain =
            |it: &Person| !it.is_suspended && !matches!(it.kind, Some(UserKind::Guest { .. }));
        let has_all_profiles = profiles.are_public() && roster.people.iter().any(is_plain);
        Self {
            view,
            site,
            now_ms,
            people,
            profiles,
            has_all_profiles,
            conversations,
            named,
            items,
            cost,
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.cost >= PAGE_BYTES
    }

    pub(super) fn push(&mut self, item: Item) {
        self.cost += codec::encoded_len(&item);
        self.items.push(item);
    }

    /// Counts records that were read, so that a page also ends if it finds nothing.
    pub(super) fn charge(&mut self, records: usize) {
        self.cost += records;
    }

    pub(super) fn is_person(&self, user: &UserId) -> bool {
        self.people.contains_key(user)
    }

    pub(super) fn is_reader(&self, user: &UserId) -> bool {
        self.people.get(user) == Some(&true)
    }

    /// A site that lacked the user has ignored the deletion, so it would keep what the hub has yet to erase.
    pub(super) fn is_deleted(&self, user: &UserId) -> Result<bool, Fault> {
        Ok(self.view.deleted_to_ms(user)? == Some(u64::MAX))
    }

    fn readers(&self) -> impl Iterator<Item = &UserId> {
        self.people.iter().filter_map(|(user, may_read)| may_read.then_some(user))
    }

    pub(super) fn open(&mut self, id: &ConversationId) -> Result<Option<Rc<Readable>>, Fault> {
        if let Some(known) = self.conversations.get(id) {
            return Ok(known.clone());
        }
        let readable = self.look_up(id)?.map(Rc::new);
        self.charge(2);
        self.conversations.insert(id.clone(), readable.clone());
        Ok(readable)
    }

    fn look_up(&self, id: &ConversationId) -> Result<Option<Readable>, Fault> {
        let view = self.view;
        // Whichever list is shorter.
        let candidates: Vec<UserId> = match view.member_count(id)? <= self.people.len() {
            true => view.members(id)?.keys().filter(|it| self.is_reader(it)).cloned().collect(),
            false => self.readers().cloned().collect(),
        };
        let is_unfiltered = planted::is(Bug::UnfilteredEvent);
        if candidates.is_empty() && !is_unfiltered {
            return Ok(None);
        }
        let Some(record) = view.conversation(id)? else { return Ok(None) };
        let mut joined_after = is_unfiltered.then_some(0);
        let mut readers = Vec::new();
        for user in candidates {
            let after = view.member_state(id, &user, self.now_ms)?.map(|it| it.after);
            readers.extend(after.map(|_| user));
            joined_after = joined_after.into_iter().chain(after).min();
        }
        let hides_past = record.terms.hides_past == Some(true);
        Ok(joined_after.map(|joined_after| {
            let hidden_to = if hides_past { joined_after } else { 0 };
            Readable { id: id.clone(), record, hidden_to, joined_after, readers }
        }))
    }

    pub(super) fn header(&self, of: &Readable) -> Result<Box<Header>, Fault> {
        Ok(Box::new(self.view.header((&of.id, &of.record), |user| self.is_person(user))?))
    }

    /// Whether one of the site's people finds a conversation among the open ones.
    pub(super) fn may_find(&self, id: &ConversationId) -> Result<bool, Fault> {
        for reader in self.readers() {
            if self.view.is_listed_for(reader, id)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The messages in `from..=to` that the site may have.
    pub(super) fn messages(
        &self,
        of: &Readable,
        from: u64,
        to: u64,
    ) -> Result<Vec<Message>, Fault> {
        self.view.messages_to_copy((&of.id, &of.record), from.max(of.hidden_to + 1), to)
    }

    pub(super) fn push_message(
        &mut self,
        of: &Readable,
        message: &Message,
        arrival: Arrival,
    ) -> Result<(), Fault> {
        let copy = self.view.message_copy(&of.id, message, self.now_ms)?;
        self.push(Item::Message(of.id.clone(), copy, arrival));
        Ok(())
    }

    /// Adds all reactions to a message.
    pub(super) fn push_reactions(&mut self, of: &Readable, message: &Message) -> Result<(), Fault> {
        let (mut users, mut more) = (Vec::new(), message.is_shown(self.now_ms));
        while more && users.len() < MAX_REACTING {
            let after = users.last().map(|(user, _)| user);
            let page = self.view.reactions(&of.id, message, after, MAX_LISTED)?;
            users.extend(page.0);
            more = page.1;
        }
        let mut staying = Vec::with_capacity(users.len());
        for reacting in users {
            staying.extend((!self.is_deleted(&reacting.0)?).then_some(reacting));
        }
        let (id, users) = (MessageId::of(message, &SiteId::hub()), staying);
        self.push(Item::Reactions { conversation: of.id.clone(), id, users, is_complete: !more });
        Ok(())
    }

    /// Adds the next members. Returns the last one if more follow.
    pub(super) fn push_members(
        &mut self,
        of: &Readable,
        after: Option<UserId>,
    ) -> Result<Option<UserId>, Fault> {
        let (mut members, mut last) = (Vec::new(), after.clone());
        let mut is_last = false;
        // A page whose members are all being deleted has no bound.
        while members.is_empty() && !is_last {
            let page = self.view.members_after(&of.id, last.as_ref(), MAX_LISTED)?;
            is_last = page.len() < MAX_LISTED;
            for (user, _) in page {
                self.name(&user);
                members.extend(
                    self.view
                        .member_state(&of.id, &user, self.now_ms)?
                        .map(|it| (user.clone(), it)),
                );
                last = Some(user);
            }
        }
        let next = members.last().filter(|_| !is_last).map(|(user, _)| user.clone());
        self.push(Item::Members { conversation: of.id.clone(), after, members, is_last });
        Ok(next)
    }

    pub(super) fn name(&mut self, user: &UserId) {
        if !self.has_all_profiles && self.named.insert(user.clone()) {
            self.charge(self.people.len());
        }
    }

    /// Whether one of the site's people may read a user's profile.
    pub(super) fn may_read_profile(&mut self, user: &UserId) -> Result<bool, Fault> {
        if user.is_feed() || self.is_deleted(user)? {
            return Ok(false);
        }
        let (mut is_readable, mut checks) = (self.is_person(user), 0);
        for reader in self.readers() {
            if is_readable {
                break;
            }
            (is_readable, checks) = (self.profiles.may_read(self.view, reader, user)?, checks + 1);
        }
        self.charge(checks);
        Ok(is_readable)
    }

    /// Adds a user, if its profile may be read.
    pub(super) fn push_user(&mut self, user: UserId) -> Result<(), Fault> {
        if self.may_read_profile(&user)? {
            let view = self.view;
            let (profile, kind) =
                (view.metadata(&MetadataKey::User(user.clone()))?, view.access(&user)?.kind);
            let picture_file = view.picture_file(&Holder::Profile(user.clone()))?.map(Box::new);
            self.push(Item::User { user, profile, kind, picture_file });
        }
        Ok(())
    }

    /// Adds the first user's relation to the second, if the first is one of the site's readers.
    pub(super) fn push_relation(&mut self, user: &UserId, other: &UserId) -> Result<(), Fault> {
        if self.is_reader(user) && !self.is_deleted(other)? {
            let relation = self.view.relation(user, other)?;
            self.name(other);
            self.push(Item::Relation { user: user.clone(), other: other.clone(), relation });
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Vec<Item>, Fault> {
        let rest = std::mem::take(&mut self.items);
        for user in std::mem::take(&mut self.named) {
            self.push_user(user)?;
        }
        self.items.extend(rest);
        Ok(self.items)
    }
}
