//! Relations between users: contacts, remarks and blocks.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::command::{Effect, Rejection, Reply};
use crate::conversations::MAX_NAME_BYTES;
use crate::conversations::create::{NewConversation, direct_id};
use crate::conversations::direct::Direct as _;
use crate::members::Role;
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::store::apply::check_size;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::users::Trace;
use crate::users::delete::check_not_deleted;
use crate::{Fault, users, version};

/// Maximum length of a contact request's text, in bytes.
pub const MAX_GREETING_BYTES: usize = 1_024;
/// The update that clears a relation.
pub(crate) const NO_RELATION: RelationUpdate = RelationUpdate {
    contact: Some(false),
    text: None,
    remark: Some(compact_str::CompactString::const_new("")),
    blocks: Some(false),
};

/// One user's relation to another. Each direction has its own record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relation {
    /// Whether they are contacts.
    pub contact: Contact,
    /// The contact request's text.
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    pub remark: Option<CompactString>,
    /// Whether the user blocks the other.
    pub blocks: bool,
}

/// The contact status of two users.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Contact {
    /// No request in either direction.
    #[default]
    No,
    /// This user sent a contact request.
    Asked,
    /// The other user sent a request.
    Wanted,
    /// They are contacts.
    Yes,
}

/// A change of a relation. Unset fields are unchanged, and an empty string clears a field.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelationUpdate {
    /// `true` sends or accepts a contact request. `false` withdraws or declines it, or ends the contact.
    pub contact: Option<bool>,
    /// The contact request's text.
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    pub remark: Option<CompactString>,
    /// Whether to block the other user.
    pub blocks: Option<bool>,
}

/// Reads relations, for handlers and queries.
pub(crate) trait RelationLookup: Metadata {
    /// The relation of `user` to `other`.
    fn relation(&self, user: &UserId, other: &UserId) -> Result<Relation, Fault> {
        self.decoded_or_default("a relation", &keys::relation(user, other))
    }

    /// Whether `user` is blocked by `by`.
    fn is_blocked_by(&self, user: &UserId, by: &UserId) -> Result<bool, Fault> {
        self.decoded_or_default("who is blocked", &keys::blocked_by(user, by))
    }
}

impl<L: Metadata + ?Sized> RelationLookup for L {}

pub(crate) fn relate(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    update: RelationUpdate,
) -> Result<Reply, Refusal> {
    relate_and_notify(tx, (user, true), (other, true), update)
}

/// Like [`relate`], with a choice of whether each user's queue gets an item.
pub(crate) fn relate_and_notify(
    tx: &mut Tx<'_>,
    (user, notifies_user): (&UserId, bool),
    (other, notifies_other): (&UserId, bool),
    update: RelationUpdate,
) -> Result<Reply, Refusal> {
    let RelationUpdate { contact, text, remark, blocks } = update;
    let bytes =
        |text: &Option<_>| text.as_ref().map_or(0, |text: &compact_str::CompactString| text.len());
    check_size("bytes of `text`", bytes(&text), MAX_GREETING_BYTES)?;
    check_size("bytes of `remark`", bytes(&remark), MAX_NAME_BYTES)?;
    if user == other {
        return Err(Rejection::BadRequest("nobody is related to oneself".to_owned()).into());
    }
    let old = [tx.relation(user, other)?, tx.relation(other, user)?];
    let [mut own, mut theirs] = old.clone();
    if contact == Some(true) {
        check_not_blocked(tx, user, [other])?;
    }
    match contact {
        Some(true) => request_contact(&mut own, &mut theirs, text),
        Some(false) => end_contact(&mut own, &mut theirs),
        None => {}
    }
    if let Some(remark) = remark {
        own.remark = Some(remark).filter(|remark| !remark.is_empty());
    }
    if let Some(blocks) = blocks {
        own.blocks = blocks;
        if blocks && own.contact == Contact::Wanted {
            end_contact(&mut own, &mut theirs);
        }
    }
    let [own_changed, theirs_changed] = [own != old[0], theirs != old[1]];
    if !own_changed {
        return Ok(Reply::Done);
    }
    let slots = [tx.user_slot(user)?, tx.user_slot(other)?];
    if own.blocks != old[0].blocks {
        set_block(tx, user, other, own.blocks)?;
    }
    if own.remark != old[0].remark {
        users::traces::set(tx, other, &Trace::Remarked(user.clone()), own.remark.is_some())?;
    }
    put(tx, user, other, &own)?;
    put(tx, other, user, &theirs)?;
    tx.write(|to| {
        let content = |[user, other]: [usize; 2]| HotContent::Relation {
            user: slot(user),
            other: slot(other),
        };
        if notifies_user {
            to.enqueue(slots[0], content(slots));
        }
        if notifies_other && theirs_changed {
            to.enqueue(slots[1], content([slots[1], slots[0]]));
        }
        to.push_feed(content(slots));
        if old[0].contact == Contact::Yes && own.contact != Contact::Yes {
            to.emit(Effect::Parted { user: user.clone() });
        }
        if own.blocks && !old[0].blocks {
            to.emit(Effect::Barred { user: other.clone(), by: user.clone() });
        }
    });
    Ok(Reply::Done)
}

/// Replaces one side of a relation with what a hub has.
pub(crate) fn replace(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    new: &Relation,
) -> Result<(), Fault> {
    let old = tx.relation(user, other)?;
    if old == *new {
        return Ok(());
    }
    let slots = [tx.user_slot(user)?, tx.user_slot(other)?];
    if new.blocks != old.blocks {
        metadata::put_value(tx, keys::blocked_by(other, user), new.blocks.then_some(&true))?;
    }
    users::traces::set(tx, other, &Trace::Remarked(user.clone()), new.remark.is_some())?;
    put(tx, user, other, new)?;
    tx.write(|to| {
        to.enqueue(slots[0], HotContent::Relation { user: slot(slots[0]), other: slot(slots[1]) });
        to.emit(Effect::Parted { user: user.clone() });
        if new.blocks && !old.blocks {
            to.emit(Effect::Barred { user: other.clone(), by: user.clone() });
        }
    });
    Ok(())
}

/// Sends or accepts a contact request.
fn request_contact(
    own: &mut Relation,
    theirs: &mut Relation,
    text: Option<compact_str::CompactString>,
) {
    match own.contact {
        Contact::No | Contact::Asked => {
            (own.contact, theirs.contact) = (Contact::Asked, Contact::Wanted);
            let text = text.filter(|text| !text.is_empty());
            (own.text, theirs.text) = (text.clone(), text);
        }
        Contact::Wanted => {
            (own.contact, theirs.contact) = (Contact::Yes, Contact::Yes);
            (own.text, theirs.text) = (None, None);
        }
        Contact::Yes => {}
    }
}

/// Ends a contact, and any pending request.
fn end_contact(own: &mut Relation, theirs: &mut Relation) {
    (own.contact, theirs.contact) = (Contact::No, Contact::No);
    (own.text, theirs.text) = (None, None);
}

fn put(tx: &mut Tx<'_>, user: &UserId, other: &UserId, relation: &Relation) -> Result<(), Fault> {
    let value = (*relation != Relation::default()).then_some(relation);
    metadata::put_value(tx, keys::relation(user, other), value)
}

/// Sets or lifts a block, and the blocked user's mute in their direct conversation.
fn set_block(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    is_blocked: bool,
) -> Result<(), Fault> {
    metadata::put_value(tx, keys::blocked_by(other, user), is_blocked.then_some(&true))?;
    let id = direct_id(tx, ConversationId::direct(user, other), [user, other])?;
    // The remaining member of a direct conversation with a deleted user stays muted.
    if !tx.before(version::FULL_DELETION) && !tx.are_members(&id, [user, other])? {
        return Ok(());
    }
    if tx.head(&id)?.is_none_or(|head| head.deleted) || tx.membership(other, &id)?.is_none() {
        return Ok(());
    }
    let slot = tx.conversation_slot(&id)?;
    tx.load_member_set(slot)?;
    let blocked_slot = tx.load_membership(other, &id)?;
    let role = if is_blocked { Role::Muted } else { Role::Member };
    tx.write(|to| to.set_role(slot, (other, blocked_slot), role));
    Ok(())
}

/// Rejects an action if any of its targets blocks the actor.
pub(crate) fn check_not_blocked<'a>(
    tx: &Tx<'_>,
    user: &UserId,
    others: impl IntoIterator<Item = &'a UserId>,
) -> Result<(), Refusal> {
    for other in others {
        if tx.is_blocked_by(user, other)? {
            return Err(Rejection::Blocked(other.clone()).into());
        }
    }
    Ok(())
}

/// Applies existing blocks to a new direct conversation.
pub(crate) fn with_blocks(
    tx: &Tx<'_>,
    creator: &UserId,
    peer: &UserId,
    mut request: NewConversation,
) -> Result<NewConversation, Refusal> {
    users::kind::check_reach(tx, creator, peer)?;
    check_not_deleted(tx, [creator, peer])?;
    check_not_blocked(tx, creator, [peer])?;
    if tx.relation(creator, peer)?.blocks
        && let Entry::Occupied(mut peer) = request.members.entry(peer.clone())
    {
        peer.get_mut().role = Role::Muted;
    }
    Ok(request)
}

/// [`relate`], for two users who were not deleted.
pub(crate) fn update(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    update: RelationUpdate,
) -> Result<Reply, Refusal> {
    if update.contact == Some(true) {
        users::kind::check_reach(tx, user, other)?;
    }
    check_not_deleted(tx, [user, other])?;
    relate(tx, user, other, update)
}

impl View<'_> {
    /// The relation of `user` to `other`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn relation(&self, user: &UserId, other: &UserId) -> Result<Relation, Fault> {
        RelationLookup::relation(self, user, other)
    }

    /// A user's relations above `after` in the order of the others' ids, and whether there are more.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn relations(
        &self,
        user: &UserId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<(Vec<(UserId, Relation)>, bool), Fault> {
        self.decoded_page("a relation", keys::relations_of(user), after, limit)
    }

    /// The users who block `user`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn barred_by(&self, user: &UserId) -> Result<BTreeSet<UserId>, Fault> {
        let blockers = self.metadata_after(keys::blockers_of(user), &[], usize::MAX)?;
        blockers.into_iter().map(|stored| Ok(metadata::with_trailing_id(stored)?.0)).collect()
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::UserId;
    use crate::store::keys::{all_of, key_for};

    /// The relation of `user` to `other`.
    pub(crate) fn relation(user: &UserId, other: &UserId) -> Vec<u8> {
        key_for(Kind::Relation, user.as_str(), other.as_str())
    }

    /// The prefix of all of a user's relations.
    pub(crate) fn relations_of(user: &UserId) -> Vec<u8> {
        key_for(Kind::Relation, user.as_str(), "")
    }

    /// Records that `by` blocks `user`, who is not notified.
    pub(crate) fn blocked_by(user: &UserId, by: &UserId) -> Vec<u8> {
        key_for(Kind::BlockedBy, user.as_str(), by.as_str())
    }

    /// The prefix of all users who block `user`.
    pub(crate) fn blockers_of(user: &UserId) -> Vec<u8> {
        key_for(Kind::BlockedBy, user.as_str(), "")
    }

    /// The prefix of the relations of all users.
    pub(crate) fn all_relations() -> Vec<u8> {
        all_of(Kind::Relation)
    }
}
