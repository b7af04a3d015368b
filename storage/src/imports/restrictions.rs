//! Imports and exports restrictions: users' suspensions, sign-outs, quotas and deletions, and
//! former members with their mutes and cleared history.

use std::collections::BTreeSet;

use super::MAX_STEP_MEMBERS;
use super::apply::{check_users, require};
use super::members::Importing;
use super::model::{FormerMember, Restriction, Step};
use super::record::keys;
use super::users::{BINDING, DELETION, FILE_QUOTA, SUSPENSION};
use crate::catalogue::Kind;
use crate::command::Reply;
use crate::conversations::{ConversationRecord, Terms};
use crate::files::FileCommand;
use crate::governance::{Controls, GovernanceLookup as _};
use crate::legal_holds::{self, HoldSubject};
use crate::members::Stay;
use crate::members::query::MemberLookup as _;
use crate::members::rights::Rights as _;
use crate::messages::send::record_outsider;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::retention::Retention;
use crate::store::View;
use crate::store::apply::check_size;
use crate::store::keys::{Parts, key_for};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::users::Deletion;
use crate::users::access::{self, AccessLookup as _};
use crate::users::query::DeletionLookup as _;
use crate::{Fault, members, messages, users, version};

pub(super) fn restrict(
    tx: &mut Tx<'_>,
    user: &UserId,
    restriction: Restriction,
) -> Result<Reply, Refusal> {
    if tx.deletion(user)?.is_some() {
        return Ok(Reply::Done);
    }
    match restriction {
        Restriction::Suspension => once(tx, user, SUSPENSION, |tx| access::suspend(tx, user, true)),
        Restriction::FileQuota(bytes) => once(tx, user, FILE_QUOTA, |tx| {
            FileCommand::SetQuota { user: user.clone(), quota: Some(bytes) }.apply(tx)
        }),
        Restriction::Hold(note) => once(tx, user, super::users::HOLD, |tx| {
            legal_holds::set(tx, HoldSubject::User(user.clone()), Some(note))
        }),
        Restriction::Kind(kind) => {
            once(tx, user, super::users::KIND, |tx| users::kind::set(tx, user, Some(kind)))
        }
        Restriction::Binding(account) => once(tx, user, BINDING, |tx| {
            let is_free = users::sign_in::can_bind(tx, user, account)?;
            require(is_free, "this user or its `account` is bound to another here")?;
            users::sign_in::bind(tx, user, account)
        }),
        Restriction::SignOut { device, at_ms } => {
            let mut known = tx.access(user)?.signed_out_ms;
            if let Some(device) = &device {
                known = known.max(tx.decoded_or_default(
                    "a device's sign-out",
                    &users::keys::signed_out(user, device),
                )?);
            }
            if known >= Some(at_ms) {
                Ok(Reply::Done)
            } else {
                access::sign_out(tx, user, device.as_ref(), at_ms)
            }
        }
        Restriction::Deletion { at_ms } => once(tx, user, DELETION, |tx| {
            require(
                tx.user(user)?.is_none(),
                "this user exists here, and an import deletes nobody",
            )?;
            // No cluster assigns this successor.
            put_deletion(tx, user, at_ms, UserId::successor(0))
        }),
        Restriction::StandIn { at_ms } => {
            require(
                user.may_be_successor() && tx.devices(user)?.is_empty(),
                "this name cannot stand for a deleted user",
            )?;
            // Create the user, so that no later deletion is assigned this placeholder ID.
            let _slot = tx.user_slot(user)?;
            put_deletion(tx, user, at_ms, user.clone())
        }
    }
}

/// Applies a restriction at most once, so a repeated import cannot restore one that an
/// administrator lifted.
fn once(
    tx: &mut Tx<'_>,
    user: &UserId,
    which: u8,
    apply: impl FnOnce(&mut Tx<'_>) -> Result<Reply, Refusal>,
) -> Result<Reply, Refusal> {
    let fact = keys::fact(user, user, which);
    if tx.metadata_at(&fact)?.is_none() {
        apply(tx)?;
        metadata::put_value(tx, fact, Some(&()))?;
    }
    Ok(Reply::Done)
}

fn put_deletion(
    tx: &mut Tx<'_>,
    user: &UserId,
    at_ms: u64,
    successor: UserId,
) -> Result<Reply, Refusal> {
    metadata::put_value(
        tx,
        users::keys::deletion(user),
        Some(&Deletion { at_ms, keeps_messages: true, successor }),
    )?;
    Ok(Reply::Done)
}

pub(super) fn check_former(
    tx: &Tx<'_>,
    (id, record): Importing<'_>,
    step: &Step,
    former: &[FormerMember],
) -> Result<(), Refusal> {
    check_size("former members in one step", former.len(), MAX_STEP_MEMBERS)?;
    let has_members = !id.is_direct() && !matches!(step, Step::Messages { .. });
    let fits = |it: &FormerMember| has_members && it.cleared_to <= record.position.messages;
    require(former.iter().all(fits), "a former member does not fit this step")?;
    check_users(tx, former.iter().map(|it| &it.user), record.began_ms)
}

/// Stores former members' restrictions, skipping users who joined or left since the conversation
/// was opened.
pub(super) fn add_former(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    former: &[FormerMember],
) -> Result<(), Fault> {
    for FormerMember { user, muted_until_ms, cleared_to } in former {
        if tx.membership(user, id)?.is_some() || tx.stay(id, user)?.to.is_some() {
            continue;
        }
        let slot = tx.conversation_slot(id)?;
        record_outsider(tx, user, (id, slot))?;
        if !tx.before(version::SAFE_DEFAULTS) {
            // It keeps a sign-in from adding the user again.
            members::stays::put_stay(tx, id, user, Stay { after: 0, to: Some(0) })?;
        }
        if *muted_until_ms > tx.now_ms() {
            metadata::put_value(tx, members::keys::muted(id, user), Some(muted_until_ms))?;
        }
        if *cleared_to > 0 {
            metadata::put_value(
                tx,
                members::keys::cleared(id, user),
                Some(&(record.base + cleared_to)),
            )?;
        }
    }
    Ok(())
}

/// The hash of a conversation's bans, terms, retention and first 5,000 mutes; 0 if it has none. Log entries contain it, so it must not change.
pub(super) fn hash(
    store: &impl Lookup,
    id: &ConversationId,
    record: &ConversationRecord,
) -> Result<u128, Fault> {
    let mutes = store.metadata_after(members::keys::muted_in(id), &[], 5_000)?;
    let all = (store.banned(id)?, record.terms, record.retention, mutes);
    let is_none = all == (BTreeSet::new(), Terms::default(), Retention::Forever, Vec::new());
    let mut bytes = if is_none { Vec::new() } else { crate::codec::encode(&all) };
    let controls = store.controls(id)?;
    if controls != Controls::default() {
        bytes.extend(crate::codec::encode(&controls));
    }
    Ok(if bytes.is_empty() { 0 } else { xxhash_rust::xxh3::xxh3_128(&bytes) })
}

impl View<'_> {
    /// Whether anything is stored under this name.
    pub fn has_user(&self, user: &UserId) -> Result<bool, Fault> {
        Ok(self.user(user)?.is_some())
    }

    /// The next users who have a restriction, each with the cursor that follows it. A user may come several times.
    pub fn restricted_users(
        &self,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(UserId, Vec<u8>)>, Fault> {
        let mut found = Vec::new();
        // In the order of their keys.
        for kind in [
            Kind::Deletion,
            Kind::ReusedName,
            Kind::Access,
            Kind::FileQuota,
            Kind::AdminAccess,
            Kind::Binding,
        ] {
            let mut prefix = key_for(kind, "", "");
            prefix.pop();
            for (key, _) in self.metadata_after(prefix, after, limit - found.len())? {
                let mut parts = Parts::of_metadata(&key)?;
                let user = match kind {
                    Kind::FileQuota => parts.id()?,
                    _ => {
                        parts.bytes()?;
                        parts.last_id()?
                    }
                };
                found.push((user, key));
            }
        }
        Ok(found)
    }

    /// Some of the devices that were signed out singly, with the times.
    pub fn signed_out_devices(
        &self,
        user: &UserId,
        limit: usize,
    ) -> Result<Vec<(DeviceId, u64)>, Fault> {
        let entries = self.metadata_after(users::keys::signed_out_of(user), &[], limit)?;
        let read = |entry| {
            let (device, value) = metadata::with_trailing_id(entry)?;
            Ok((device, metadata::read::<Option<u64>>("a device's sign-out", &value)?.unwrap_or(0)))
        };
        entries.into_iter().map(read).collect()
    }

    /// The next former members, with their restrictions. Some may be members.
    pub fn restricted_members(
        &self,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<FormerMember>, Fault> {
        let mut users = BTreeSet::<UserId>::new();
        for prefix in [
            members::keys::muted_in(id),
            members::keys::cleared_in(id),
            members::keys::stays_in(id),
        ] {
            let after = [&prefix, after.map_or("", UserId::as_str).as_bytes()].concat();
            for entry in self.metadata_after(prefix, &after, limit)? {
                users.insert(metadata::with_trailing_id(entry)?.0);
            }
        }
        let read = |user| {
            Ok(FormerMember {
                muted_until_ms: self.muted_until_ms(id, &user)?,
                cleared_to: self.former_member_cleared_to(id, &user)?,
                user,
            })
        };
        users.into_iter().take(limit).map(read).collect()
    }

    /// What [`Import::AdoptUnchanged`](super::Import::AdoptUnchanged) expects of a conversation.
    pub fn restrictions_hash(&self, id: &ConversationId) -> Result<u128, Fault> {
        self.conversation(id)?.map_or(Ok(0), |record| hash(self, id, &record))
    }

    /// The newest message from before a member joined.
    pub fn joined_after(&self, id: &ConversationId, user: &UserId) -> Result<u64, Fault> {
        Ok(self.stay(id, user)?.after)
    }

    /// Whether nobody may complete a streamed message.
    pub fn is_stopped(
        &self,
        id: &ConversationId,
        message: &messages::Message,
    ) -> Result<bool, Fault> {
        messages::stops::is_stopped(self, id, message)
    }
}
