//! Reference model: the expected results of the store's queries.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::conversations::ConversationChange;
use roost_storage::devices::DeviceKind;
use roost_storage::members::{MemberChange, Role};
use roost_storage::messages::{Message, Replies};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::queues::{Item, ItemContent};

use super::releasing::with_retention;
use super::{Conversation, ListEntry, Model, Reference, is_visible};

impl Model {
    pub(crate) fn users(&self) -> impl Iterator<Item = &UserId> {
        self.users.keys()
    }

    pub(crate) fn conversation_ids(&self) -> impl Iterator<Item = &ConversationId> {
        self.conversations.keys()
    }

    pub(crate) fn tail(&self, user: &UserId) -> u64 {
        self.users.get(user).map_or(0, |user| user.queue.len() as u64)
    }

    fn trimmed(&self, user: &UserId) -> usize {
        self.users.get(user).map_or(0, |user| user.trimmed)
    }

    pub(crate) fn queue(&self, user: &UserId, now_ms: u64) -> Vec<Item> {
        let queue = self.users.get(user).map(|user| user.queue.as_slice()).unwrap_or_default();
        let item = |(seq, reference): (u64, &Reference)| {
            let content = self.resolve(Some(user), reference, now_ms);
            Item { seq, content }
        };
        (1..).zip(queue).skip(self.trimmed(user)).map(item).collect()
    }

    /// Resolves a reference for a user or the feed.
    pub(super) fn resolve(
        &self,
        user: Option<&UserId>,
        reference: &Reference,
        now_ms: u64,
    ) -> ItemContent {
        match reference.clone() {
            Reference::Member(conversation, user, change) => {
                ItemContent::Member { conversation, user, change }
            }
            Reference::Read(conversation, user, seq) => {
                ItemContent::Read { conversation, user, seq }
            }
            Reference::Changed(conversation) => {
                let change = ConversationChange::Changed;
                ItemContent::Conversation { conversation, change }
            }
            Reference::Imported(conversation) => {
                ItemContent::Conversation { conversation, change: ConversationChange::Created }
            }
            Reference::Relation(user, other) => ItemContent::Relation { user, other },
            Reference::Message(id, index)
            | Reference::Revision(id, index)
            | Reference::Reaction(id, index, ..) => {
                let conversation = &self.conversations[&id];
                let mut message =
                    with_retention(&conversation.messages[index], conversation.lifetimes());
                let changed = conversation.changes.get(&index);
                // If history is hidden from new members, they get no events about earlier messages.
                let is_new = matches!(reference, Reference::Message(..));
                let precedes_join = user
                    .is_some_and(|user| !is_new && index < self.joined_after(user, &id) as usize);
                let is_cleared = user.is_some_and(|user| {
                    let former_cleared_to = conversation.cleared.get(user).copied().unwrap_or(0);
                    let cleared_to =
                        self.preferences_for(user, &id).cleared_to.max(former_cleared_to);
                    !is_new && index < cleared_to as usize && message.expires_at_ms != Some(0)
                });
                // A user who can no longer see a message gets neither its changes nor its reactions.
                let has_access = user.is_none_or(|user| {
                    conversation.members.contains_key(user)
                        && index >= self.joined_after(user, &id) as usize
                });
                let hidden = user.is_some_and(|user| {
                    let left = conversation.departures.get(user).copied().unwrap_or(0);
                    !has_access && changed.is_some_and(|changed| *changed >= left)
                });
                if let Some(more) = message.more.as_mut().filter(|_| !has_access) {
                    more.reactions.clear();
                    more.extras.replies = Replies::default();
                }
                if index < conversation.soft_deleted_seq || hidden || precedes_join || is_cleared {
                    ItemContent::Expired
                } else if let Reference::Reaction(_, _, by, reaction_index, on) = reference.clone()
                {
                    let message = Some(message).filter(|message| is_visible(message, now_ms));
                    let reactions = message.iter().flat_map(|message| &message.more);
                    let reaction = reactions.flat_map(|more| &more.reactions).nth(reaction_index);
                    match reaction.cloned().zip(message) {
                        Some((reaction, _)) if !reaction.text.is_empty() => ItemContent::Reaction {
                            conversation: id,
                            message: index as u64 + 1,
                            user: by,
                            reaction,
                            on,
                        },
                        Some((_, message)) if user.is_some() => {
                            ItemContent::Edited { conversation: id, message }
                        }
                        _ => ItemContent::Expired,
                    }
                } else if message.expires_at_ms == Some(0) {
                    ItemContent::Recalled { conversation: id, message }
                } else if !is_visible(&message, now_ms) {
                    ItemContent::Expired
                } else if matches!(reference, Reference::Revision(..)) {
                    ItemContent::Edited { conversation: id, message }
                } else {
                    ItemContent::Message { conversation: id, message }
                }
            }
        }
    }

    pub(crate) fn devices(&self, user: &UserId) -> Vec<(DeviceId, DeviceKind, u64)> {
        let devices = self.users.get(user).map(|user| user.devices.iter());
        let device =
            |(id, (kind, cursor)): (&DeviceId, &(DeviceKind, u64))| (id.clone(), *kind, *cursor);
        devices.into_iter().flatten().map(device).collect()
    }

    pub(crate) fn history(&self, id: &ConversationId, now_ms: u64) -> Vec<Message> {
        let live = self.conversations.get(id).filter(|conversation| !conversation.deleted);
        let messages = live.into_iter().flat_map(|conversation| {
            let retained = conversation.messages.iter().skip(conversation.soft_deleted_seq);
            retained.map(|message| with_retention(message, conversation.lifetimes()))
        });
        messages.filter(|message| is_visible(message, now_ms)).collect()
    }

    pub(crate) fn members(&self, id: &ConversationId) -> Vec<(UserId, Role)> {
        let members = self.conversations.get(id).map(|conversation| conversation.members.iter());
        members.into_iter().flatten().map(|(user, (role, _))| (user.clone(), *role)).collect()
    }

    /// Who has read a message, and who has not.
    pub(crate) fn readers(
        &self,
        id: &ConversationId,
        message: &Message,
        blocked: Option<&UserId>,
    ) -> (Vec<UserId>, Vec<UserId>) {
        let Conversation { members, joined, .. } = &self.conversations[id];
        let recipients = members.keys().filter(|user| {
            **user != message.sender && joined.get(user).is_none_or(|after| *after < message.seq)
        });
        recipients.cloned().partition(|user| {
            members[user].1 >= message.seq
                && !blocked.is_some_and(|blocked| self.relation(user, blocked).blocks)
        })
    }

    pub(crate) fn list(&self, user: &UserId, now_ms: u64) -> Vec<ListEntry> {
        let listed = |(id, conversation): (&ConversationId, &Conversation)| {
            let (role, read) = *conversation.members.get(user)?;
            let retained = self.history(id, now_ms);
            Some(ListEntry {
                id: id.clone(),
                role,
                read,
                tail: conversation.messages.len() as u64,
                unread: retained
                    .iter()
                    .filter(|message| message.seq > read && message.counts())
                    .filter(|message| !self.is_own_unread(user, id, message.seq))
                    .count() as u64,
                last: retained.last().filter(|last| last.seq > self.hidden_to(user, id)).cloned(),
            })
        };
        self.conversations.iter().filter_map(listed).collect()
    }

    /// For each conversation, the queue position of its last message or of the user's join. A direct conversation may
    /// have neither.
    pub(crate) fn newest_activity(&self, user: &UserId) -> BTreeMap<&ConversationId, usize> {
        let queue = self.users.get(user).map(|user| user.queue.as_slice()).unwrap_or_default();
        let mut newest = BTreeMap::new();
        for (index, reference) in queue.iter().enumerate().skip(self.trimmed(user)) {
            match reference {
                Reference::Message(id, _) => drop(newest.insert(id, index)),
                Reference::Member(id, who, MemberChange::Joined) if who == user => {
                    newest.insert(id, index);
                }
                _ => {}
            }
        }
        newest
    }

    /// How many messages were ever sent to a conversation.
    pub(crate) fn message_count(&self, id: &ConversationId) -> u64 {
        self.conversations.get(id).map_or(0, |conversation| conversation.messages.len() as u64)
    }

    pub(crate) fn is_member(&self, user: &UserId, id: &ConversationId) -> bool {
        self.conversations
            .get(id)
            .is_some_and(|conversation| conversation.members.contains_key(user))
    }

    pub(crate) fn banned(&self, id: &ConversationId) -> BTreeSet<UserId> {
        self.conversations
            .get(id)
            .map(|conversation| conversation.banned.clone())
            .unwrap_or_default()
    }

    /// The number of expired messages that may still count as unread.
    pub(crate) fn untracked_expiry_count(&self, id: &ConversationId) -> u64 {
        self.conversations
            .get(id)
            .map_or(0, |conversation| conversation.untracked_expiries.len() as u64)
    }

    pub(crate) fn counts(&self) -> (u64, u64, u64, u64) {
        let live = self.conversations.values().filter(|conversation| !conversation.deleted).count();
        let indexes =
            |conversation: &Conversation| conversation.messages.len() - conversation.purged_seq;
        let messages: usize = self.conversations.values().map(indexes).sum();
        let references: usize =
            self.users.values().map(|user| user.queue.len() - user.trimmed).sum();
        let references = references as u64 + self.feed_tail() + 1 - self.feed_head();
        let users = self.users.len() as u64 + u64::from(self.counts_feed_as_user());
        (users, live as u64, messages as u64, references)
    }
}
