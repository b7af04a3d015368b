//! Legal holds on users and conversations.
//!
//! A hold changes nothing that members see. Messages are edited, recalled and deleted as always, but whatever a covered
//! conversation loses is first [copied](copies). Only what would leave no copy is refused.

pub(crate) mod copies;

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use self::copies::{Loss, Preserved};
use crate::Fault;
use crate::catalogue::Kind;
use crate::command::{Rejection, Reply};
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::apply::check_size;
use crate::store::keys::key_for;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::query::lists::MembershipLookup as _;
use crate::store::tx::{Refusal, Tx};

/// Maximum legal holds. Each one on a user adds two lookups to an edit or a recall.
pub const MAX_LEGAL_HOLDS: usize = 500;
/// Longest note of a legal hold, in bytes.
pub const MAX_HOLD_NOTE_BYTES: usize = 128;

/// What a legal hold is placed on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HoldSubject {
    Conversation(ConversationId),
    /// Covers every conversation in which the user is or was a member, or has written.
    User(UserId),
}

/// A legal hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegalHold {
    /// When it was placed, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// The administrator's words, such as a case number.
    pub note: CompactString,
}

/// All holds are one record, so that a cluster without any pays one lookup.
fn key() -> Vec<u8> {
    key_for(Kind::LegalHolds, "", "")
}

pub(crate) fn all(store: &impl Lookup) -> Result<BTreeMap<HoldSubject, LegalHold>, Fault> {
    store.decoded_or_default("the legal holds", &key())
}

/// Whether any hold covers a conversation.
pub(crate) fn covers(store: &impl Lookup, id: &ConversationId) -> Result<bool, Fault> {
    any_covers(store, all(store)?.into_keys(), id)
}

/// Whether a hold on any of these would cover a conversation.
pub(crate) fn any_covers(
    store: &impl Lookup,
    subjects: impl IntoIterator<Item = HoldSubject>,
    id: &ConversationId,
) -> Result<bool, Fault> {
    for subject in subjects {
        let is_covered = match subject {
            HoldSubject::Conversation(held) => held == *id,
            HoldSubject::User(user) => {
                store.membership(&user, id)?.is_some() || store.departure(&user, id)?.is_some()
            }
        };
        if is_covered {
            return Ok(store.conversation(id)?.is_some_and(|it| !it.is_deleted()));
        }
    }
    Ok(false)
}

pub(crate) fn set(
    tx: &mut Tx<'_>,
    subject: HoldSubject,
    note: Option<CompactString>,
) -> Result<Reply, Refusal> {
    let mut holds = all(tx)?;
    if let Some(note) = note {
        check_size("bytes of `note`", note.len(), MAX_HOLD_NOTE_BYTES)?;
        if let HoldSubject::Conversation(id) = &subject {
            tx.require_conversation(id)?;
        }
        let since_ms = holds.get(&subject).map_or(tx.now_ms(), |it| it.since_ms);
        holds.insert(subject, LegalHold { since_ms, note });
        check_size("legal holds", holds.len(), MAX_LEGAL_HOLDS)?;
    } else {
        holds.remove(&subject).ok_or_else(|| Rejection::NotFound("legal hold".to_owned()))?;
        copies::begin_sweep(tx)?;
    }
    metadata::put_value(tx, key(), Some(&holds).filter(|it| !it.is_empty()))?;
    Ok(Reply::Done)
}

/// Refuses to delete a covered conversation, which would also lose who was in it.
pub(crate) fn check_deletion(tx: &Tx<'_>, id: &ConversationId) -> Result<(), Refusal> {
    if covers(tx, id)? {
        return Err(Rejection::Forbidden("a legal hold covers this conversation".to_owned()).into());
    }
    Ok(())
}

impl View<'_> {
    /// All legal holds.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn legal_holds(&self) -> Result<BTreeMap<HoldSubject, LegalHold>, Fault> {
        all(self)
    }

    /// Whether any legal hold covers a conversation.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn is_under_hold(&self, id: &ConversationId) -> Result<bool, Fault> {
        covers(self, id)
    }

    /// The next conversations that a hold on this user would cover, in the order of their IDs. Some may be deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversations_with(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        let mut ids: BTreeSet<_> =
            self.memberships(user, after, limit)?.into_iter().map(|(id, _)| id).collect();
        let mut left = after.cloned();
        for _ in 0..limit {
            let Some(id) = self.next_departure(user, left.as_ref())? else { break };
            ids.insert(left.insert(id).clone());
        }
        Ok(ids.into_iter().take(limit).collect())
    }
}
