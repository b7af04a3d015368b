//! Fan-out of a reference to all members of a conversation: into each member's own queue, or for subscribers as one
//! event in the conversation's [stream](crate::streams).
//!
//! Only large conversations have a stream. A member who does not subscribe to one is called *written*.

use std::collections::BTreeSet;

use super::spans::HotContent;
use crate::members::set::MemberSet;
use crate::store::hot::{Recipient, slot};
use crate::store::lookup::Lookup as _;
use crate::store::tx::Tx;
use crate::store::writer::{UserSlot, Writer};
use crate::streams::read::StreamLookup as _;
use crate::{Fault, Gather as _};

impl Tx<'_> {
    /// Loads a conversation's members, but not their queues, into the active generation. Returns their number.
    pub(crate) fn load_member_set(&mut self, conversation: usize) -> Result<usize, Fault> {
        let known = self.hot.active.conversations.get_index(conversation);
        let (id, entry) = known.expect("a slot is of the active generation");
        if let Some(member_set) = &entry.members {
            return Ok(member_set.len());
        }
        let member_set = self.stored_member_set(&id.clone())?;
        let count = member_set.len();
        self.write(|to| {
            to.active.bytes += member_set.memory();
            to.active.conversations[conversation].members = Some(member_set);
        });
        Ok(count)
    }

    /// Loads what [`Writer::broadcast`] touches: the members, and the queues of the written ones. Returns how many
    /// members there are.
    pub(crate) fn load_members(&mut self, conversation: usize) -> Result<usize, Fault> {
        let count = self.load_member_set(conversation)?;
        let known = self.hot.active.conversations.get_index(conversation);
        let (id, entry) = known.expect("a slot is of the active generation");
        if entry.fan_out.len() + self.hot.streams.subscribers(id) == count {
            return Ok(count);
        }
        let members = self.written_members(&id.clone())?;
        let mut fan_out = Vec::with_capacity(members.len());
        for member in &members {
            fan_out.push(Recipient { user: slot(self.user_slot(member)?), membership: None });
        }
        self.write(|to| {
            let entry = &mut to.active.conversations[conversation];
            if matches!(entry.members, Some(MemberSet::Counted(_))) {
                to.active.bytes += size_of_val(fan_out.as_slice());
            }
            entry.fan_out = fan_out;
        });
        Ok(count)
    }
}

impl Writer<'_> {
    /// Appends a reference to the queues of all members, which are loaded.
    pub(crate) fn broadcast(&mut self, conversation: usize, content: &HotContent) {
        let fan_out = std::mem::take(&mut self.active.conversations[conversation].fan_out);
        for recipient in &fan_out {
            self.enqueue(recipient.user as usize, content.clone());
        }
        self.active.conversations[conversation].fan_out = fan_out;
        self.broadcast_to_subscribers(conversation, content);
    }

    /// Appends the event to the stream. Call after the per-member writes, which first materialize pending stream events.
    pub(crate) fn broadcast_to_subscribers(&mut self, conversation: usize, content: &HotContent) {
        if self.streams.is_empty() {
            return;
        }
        let name = |user: &u32| Some(self.active.users.get_index(*user as usize)?.0.clone());
        let event = content.as_ref().map(|_| (), name);
        let (id, _) = self.conversation(conversation);
        self.append_event(&id, event);
    }

    /// Adds a joining user to the broadcast recipients. Call before adding it to the members.
    pub(crate) fn reach(&mut self, conversation: usize, (name, user): UserSlot<'_>) {
        let (id, _) = self.conversation(conversation);
        if self.subscribe(&id, (name, user)) {
            return;
        }
        self.index_written(&id, name, true);
        let entry = &mut self.active.conversations[conversation];
        let count = entry.members.as_ref().map_or(0, MemberSet::len);
        // Otherwise the next send reloads all recipients.
        if entry.fan_out.len() + self.streams.subscribers(&id) == count {
            let users = &self.active.users;
            let before = |one: &Recipient| {
                users.get_index(one.user as usize).is_some_and(|(id, _)| id < name)
            };
            let index = entry.fan_out.partition_point(before);
            entry.fan_out.insert(index, Recipient { user: slot(user), membership: None });
        }
    }

    /// Removes departing users from the broadcast recipients. Call before removing them from the members.
    pub(crate) fn exclude_recipients<'a>(
        &mut self,
        conversation: usize,
        leaving: impl Iterator<Item = UserSlot<'a>>,
    ) {
        let (id, _) = self.conversation(conversation);
        let written = leaving.filter_map(|(name, user)| {
            let is_written = !self.unsubscribe(&id, (name, user));
            is_written.then(|| {
                self.index_written(&id, name, false);
                slot(user)
            })
        });
        let written = written.gather();
        self.remove_recipients(conversation, &written);
    }

    /// Removes these users from the fan-out.
    pub(crate) fn remove_recipients(&mut self, conversation: usize, users: &BTreeSet<u32>) {
        let fan_out = &mut self.active.conversations[conversation].fan_out;
        fan_out.retain(|recipient| !users.contains(&recipient.user));
    }
}
