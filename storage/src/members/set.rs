//! A conversation's member set. A small set is one value, which a send reads in one lookup. In a large one, each member
//! has its own [record](crate::members::keys::member), so that joins, departures and lookups cost the same at any size.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::keys;
use super::model::{Member, MemberChange, Members, MembershipRecord, Role};
use crate::limits::MAX_VALUE_BYTES;
use crate::receipts::readers::summary::PositionChange;
use crate::store::digest;
use crate::store::hot::MEMBER_BYTES;
use crate::store::writer::{UserSlot, Writer};
use crate::{Fault, codec, version};

/// A conversation's members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MemberSet {
    /// The full member list.
    Inline(Arc<Members>),
    /// Only the count. A set never returns to the small form. Since version 4.
    Counted(usize),
}

impl Default for MemberSet {
    fn default() -> Self {
        Self::Inline(Arc::default())
    }
}

impl MemberSet {
    /// The number of members.
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Inline(members) => members.len(),
            Self::Counted(count) => *count,
        }
    }

    /// The number of members of an encoded set. A list begins with its length.
    pub(crate) fn stored_len(bytes: &Bytes) -> Result<usize, Fault> {
        const WHAT: &str = "a conversation's members";
        match codec::Reader::new(WHAT, bytes, MAX_VALUE_BYTES)?.take::<usize>()? {
            0 => Ok(codec::decode::<Self>(WHAT, bytes, MAX_VALUE_BYTES)?.len()),
            count => Ok(count),
        }
    }

    /// Whether this is an empty list, which is not stored.
    pub(crate) fn is_empty_list(&self) -> bool {
        matches!(self, Self::Inline(members) if members.is_empty())
    }

    /// Its memory use in bytes.
    pub(crate) fn memory(&self) -> usize {
        match self {
            Self::Inline(members) => members.len() * MEMBER_BYTES,
            Self::Counted(_) => 0,
        }
    }
}

/// A small set has the first release's encoding. That never stored an empty list, so one marks a large set, and the
/// count follows.
impl Serialize for MemberSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Inline(members) => members.serialize(serializer),
            Self::Counted(count) => (Members::new(), *count as u64).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for MemberSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Stored;

        impl<'de> Visitor<'de> for Stored {
            type Value = MemberSet;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of members, or how many they are")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<MemberSet, A::Error> {
                let missing = || A::Error::custom("a list of members is missing");
                let members: Members = parts.next_element()?.ok_or_else(missing)?;
                if !members.is_empty() {
                    return Ok(MemberSet::Inline(Arc::new(members)));
                }
                let count: u64 = parts.next_element()?.ok_or_else(missing)?;
                usize::try_from(count).map(MemberSet::Counted).map_err(A::Error::custom)
            }
        }

        deserializer.deserialize_tuple(2, Stored)
    }
}

/// Encodes a member of a large set.
fn encode(member: &Member) -> Bytes {
    codec::encode(member).into()
}

impl Writer<'_> {
    /// Adds a member, with all earlier messages marked as read.
    pub(crate) fn join(&mut self, conversation: usize, named: UserSlot<'_>, role: Role) {
        let joined_at_ms = self.ledger.state.now_ms;
        let read = self.active.conversations[conversation].record.tail;
        // Earlier versions do not store after which message a member joined.
        let after = if self.ledger.state.since(version::METADATA) { read } else { 0 };
        self.join_as(conversation, named, MembershipRecord { role, joined_at_ms, read }, after);
    }

    /// Makes a user a member who joined `after` this message.
    pub(crate) fn join_as(
        &mut self,
        conversation: usize,
        (id, user): UserSlot<'_>,
        record: MembershipRecord,
        after: u64,
    ) {
        let MembershipRecord { role, joined_at_ms, read } = record;
        self.enter(conversation, (id, user), Member { role, joined_at_ms });
        self.set_membership(conversation, user, Some(record));
        self.index_position(conversation, user, PositionChange::Joined { after, read });
        self.report_member(conversation, user, MemberChange::Joined);
    }

    /// Adds a user to a conversation's members and fan-out recipients.
    pub(crate) fn enter(&mut self, conversation: usize, named: UserSlot<'_>, member: Member) {
        let count =
            self.active.conversations[conversation].members.as_ref().map_or(0, MemberSet::len);
        self.reach(conversation, named);
        self.set_member(conversation, named, Some(member));
        if count >= self.thresholds.listed_members && self.ledger.state.since(version::METADATA) {
            self.store_members(conversation);
        }
    }

    /// Sets or removes a member. Call before updating its membership record.
    pub(crate) fn set_member(
        &mut self,
        conversation: usize,
        (id, user): UserSlot<'_>,
        new: Option<Member>,
    ) {
        self.index_roles(conversation, (id, user), new.as_ref().map(|member| member.role));
        let hash = self.active.users[user].hash;
        let entry = &mut self.active.conversations[conversation];
        entry.members_changed = true;
        let member_set = entry.members.as_mut().expect("members are loaded before they change");
        let MemberSet::Inline(members) = member_set else {
            return self.store_member(conversation, (id, user), new.as_ref());
        };
        let members = Arc::make_mut(members);
        let digest = &mut self.ledger.state.digest;
        if let Some(member) = &new {
            digest.add(digest::member(entry.hash, hash, member));
        }
        let old = match new {
            Some(member) => members.insert(id.clone(), member),
            None => members.remove(id),
        };
        match old {
            Some(old) => digest.remove(digest::member(entry.hash, hash, &old)),
            None => self.active.bytes += MEMBER_BYTES,
        }
    }

    /// Updates a stream's index of the owner and admins. Call before updating the membership record.
    fn index_roles(&mut self, conversation: usize, (name, user): UserSlot<'_>, new: Option<Role>) {
        if self.streams.is_empty() {
            return;
        }
        let (id, _) = self.conversation(conversation);
        let known = self.active.membership_slot(user, &id);
        let old = known.and_then(|slot| Some(self.active.membership(slot)?.role));
        for (role, on) in [(old, false), (new, true)] {
            if let Some(role) = role {
                self.index_role(&id, name, role, on);
            }
        }
    }

    /// Sets or removes a member's record in a large set.
    fn store_member(
        &mut self,
        conversation: usize,
        (id, user): UserSlot<'_>,
        new: Option<&Member>,
    ) {
        let (slot_index, _) = self.conversation(conversation);
        let known = self.active.membership_slot(user, &slot_index);
        let old = known.and_then(|slot| self.active.membership(slot)).map(|record| {
            let MembershipRecord { role, joined_at_ms, .. } = *record;
            Member { role, joined_at_ms }
        });
        if let Some(MemberSet::Counted(count)) =
            &mut self.active.conversations[conversation].members
        {
            *count = *count + usize::from(new.is_some()) - usize::from(old.is_some());
        }
        let old = old.as_ref().map(encode);
        self.set_metadata(keys::member(&slot_index, id), old.as_ref(), new.map(encode));
    }

    /// Gives each member of a list a record of its own.
    fn store_members(&mut self, conversation: usize) {
        let member_set = &mut self.active.conversations[conversation].members;
        let Some(MemberSet::Inline(members)) = member_set else { return };
        let members = std::mem::take(members);
        *member_set = Some(MemberSet::Counted(members.len()));
        let (id, hash) = self.conversation(conversation);
        for (user, member) in &*members {
            let listed = digest::member(hash, digest::id(user.as_str()), member);
            self.ledger.state.digest.remove(listed);
            self.set_metadata(keys::member(&id, user), None, Some(encode(member)));
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::store::records;

    #[test]
    fn many_are_stored_by_their_number_and_few_as_ever() {
        let member = Member { role: Role::Admin, joined_at_ms: 7 };
        let few = Members::from([("al".parse().unwrap(), member)]);
        let bytes = codec::encode(&few);
        let few = MemberSet::Inline(Arc::new(few));
        assert_eq!(codec::encode(&few), bytes);
        assert_eq!(codec::encode(&MemberSet::Counted(300)), [1, 0, 0xfb, 0x2c, 1]);
        for member_set in [few, MemberSet::Counted(300), MemberSet::Counted(0)] {
            let read: MemberSet = records::record("members", &codec::encode(&member_set)).unwrap();
            assert_eq!(read, member_set);
            assert_eq!(MemberSet::stored_len(&codec::encode(&read).into()).unwrap(), read.len());
        }
    }
}
