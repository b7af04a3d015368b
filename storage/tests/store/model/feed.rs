//! The model's feed of all that happens. The order within one batch is the store's affair; what is in it is not.

use std::collections::BTreeSet;

use roost_storage::command::{Outcome, Reply};
use roost_storage::feed::FeedKept;
use roost_storage::model::{
    ConversationChange, ConversationId, Item, ItemContent, MemberChange, UserChange, UserId,
};

use super::{Model, Reference, not_yet};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Event {
    Told(Reference),
    Conversation(ConversationId, ConversationChange),
    User(UserId, UserChange),
}

#[derive(Debug, Default)]
pub(super) struct Feed {
    is_there: bool,
    pub(super) kept: Option<FeedKept>,
    /// Whether rules are in force that know one.
    pub(super) is_known: bool,
    events: Vec<Event>,
}

impl Model {
    pub(super) fn keep_feed(&mut self, kept: Option<FeedKept>) -> Outcome {
        if !self.feed.is_known {
            return Err(not_yet());
        }
        self.feed.is_there = true;
        self.feed.kept = kept;
        Ok(Reply::Done)
    }

    pub(super) fn report(&mut self, event: Event) {
        if self.feed.is_there {
            self.feed.events.push(event);
        }
    }

    pub(super) fn report_members<'a>(
        &mut self,
        id: &ConversationId,
        users: impl IntoIterator<Item = &'a UserId>,
        change: MemberChange,
    ) {
        for user in users {
            self.report(Event::Told(Reference::Member(id.clone(), user.clone(), change)));
        }
    }

    /// Those who were first named since.
    pub(super) fn report_new_users(&mut self, before: &BTreeSet<UserId>) {
        let new: Vec<UserId> =
            self.users.keys().filter(|user| !before.contains(user)).cloned().collect();
        for user in new {
            self.report(Event::User(user, UserChange::Appeared));
        }
    }

    pub(crate) fn feed_tail(&self) -> u64 {
        self.feed.events.len() as u64
    }

    /// Whether there is a feed.
    pub(crate) fn has_feed(&self) -> bool {
        self.feed.is_there
    }

    /// What the feed says after so many events.
    pub(crate) fn feed_after(&self, after: u64, now_ms: u64) -> Vec<Item> {
        let events = self.feed.events.iter().skip(after as usize);
        let content = events.map(|event| match event.clone() {
            Event::Told(reference) => self.resolve(None, &reference, now_ms),
            Event::Conversation(conversation, change) => {
                ItemContent::Conversation { conversation, change }
            }
            Event::User(user, change) => ItemContent::User { user, change },
        });
        (after + 1..).zip(content).map(|(seq, content)| Item { seq, content }).collect()
    }
}
