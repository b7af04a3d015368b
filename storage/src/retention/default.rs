//! One retention for all conversations.
//!
//! Each conversation still stores its own, so nothing else knows of the default. A new one begins with it, and the scan for
//! retention brings the others in line. A retention that is chosen while a default exists is an exception, and stays.
//! One that was chosen earlier stays only if members may choose.

use serde::{Deserialize, Serialize};

use super::release::store_retention;
use super::{Retention, keys};
use crate::Fault;
use crate::command::{Rejection, Reply};
use crate::conversations::ConversationRecord;
use crate::imports::record::ImportLookup as _;
use crate::messages::send::check_ttl;
use crate::model::ConversationId;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};

/// The cluster's setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefaultRetention {
    /// Never `UntilDelivered`.
    pub retention: Retention,
    /// Whether members may make exceptions. A backend always may.
    pub members_may_change: bool,
}

/// The earlier defaults that are remembered. Conversations follow a new one within minutes.
const REMEMBERED: usize = 16;

/// The setting as it is stored.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    default: DefaultRetention,
    /// The last few retentions that were set, oldest first, and so with this one at the end.
    recent: Vec<Retention>,
}

/// Who has made an exception.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Chooser {
    Member,
    Backend,
}

impl DefaultRetention {
    /// Whether a conversation is to get it, and does not have it yet.
    pub(super) fn changes(
        self,
        store: &impl Lookup,
        id: &ConversationId,
        record: &ConversationRecord,
    ) -> Result<bool, Fault> {
        // Only its hub knows the exceptions, so a site takes each conversation's retention from there.
        if crate::sites::is_site(store)? {
            return Ok(false);
        }
        if record.is_deleted() || (record.retention, record.new_ttl_ms) == (self.retention, None) {
            return Ok(false);
        }
        Ok(match store.decoded("who chose a retention", &keys::own_retention(id))? {
            Some(Chooser::Backend) => false,
            Some(Chooser::Member) => !self.members_may_change,
            None if self.members_may_change && is_chosen(store, record)? => false,
            None => !store.is_held(id)?,
        })
    }
}

/// Whether a conversation has a retention that no default has given it.
fn is_chosen(store: &impl Lookup, conversation: &ConversationRecord) -> Result<bool, Fault> {
    let is_given = conversation.retention == Retention::Forever
        || record(store)?.is_some_and(|it| it.recent.contains(&conversation.retention));
    Ok(!is_given || conversation.new_ttl_ms.is_some())
}

fn record(store: &impl Lookup) -> Result<Option<Record>, Fault> {
    store.decoded("the default retention", &keys::default_retention())
}

pub(crate) fn stored(store: &impl Lookup) -> Result<Option<DefaultRetention>, Fault> {
    Ok(record(store)?.map(|it| it.default))
}

pub(crate) fn set(tx: &mut Tx<'_>, default: DefaultRetention) -> Result<Reply, Refusal> {
    check_ttl(default.retention.ttl_ms())?;
    if let Retention::UntilDelivered { .. } = default.retention {
        let reason = "`until_delivered` is only for single conversations";
        return Err(Rejection::BadRequest(reason.to_owned()).into());
    }
    let mut recent = record(tx)?.map(|it| it.recent).unwrap_or_default();
    recent.push(default.retention);
    recent.drain(..recent.len().saturating_sub(REMEMBERED));
    metadata::put_value(tx, keys::default_retention(), Some(&Record { default, recent }))?;
    Ok(Reply::Done)
}

pub(crate) fn follow(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    if let Some((default, record)) = stored(tx)?.zip(tx.conversation(id)?)
        && default.changes(tx, id, &record)?
    {
        metadata::put(tx, keys::own_retention(id), None)?;
        store_retention(tx, id, default.retention, None)?;
    }
    Ok(Reply::Done)
}

/// Refuses a member's change of a retention, unless the default allows that.
pub(super) fn check_change(tx: &Tx<'_>, by_backend: bool) -> Result<(), Refusal> {
    if !by_backend && stored(tx)?.is_some_and(|it| !it.members_may_change) {
        let reason = "an administrator has set the retention of all conversations";
        return Err(Rejection::Forbidden(reason.to_owned()).into());
    }
    Ok(())
}

/// Like [`check_change`], for a new conversation. There, `Forever` is the lack of a choice.
pub(crate) fn check_requested(
    tx: &Tx<'_>,
    requested: Retention,
    by_backend: bool,
) -> Result<(), Refusal> {
    if requested == Retention::Forever { Ok(()) } else { check_change(tx, by_backend) }
}

/// Makes a conversation an exception, or ends that if it has chosen the default.
pub(crate) fn record_choice(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    chosen: Retention,
    by_backend: bool,
) -> Result<(), Fault> {
    let Some(default) = stored(tx)? else { return Ok(()) };
    let chooser = if by_backend { Chooser::Backend } else { Chooser::Member };
    metadata::put_value(
        tx,
        keys::own_retention(id),
        (chosen != default.retention).then_some(&chooser),
    )
}

/// The retention of a new conversation.
pub(crate) fn for_new(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    requested: Retention,
    by_backend: bool,
) -> Result<Retention, Fault> {
    if requested != Retention::Forever {
        return record_choice(tx, id, requested, by_backend).map(|()| requested);
    }
    Ok(stored(tx)?.map_or(requested, |default| default.retention))
}

impl View<'_> {
    /// The default retention, if one was ever set.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn default_retention(&self) -> Result<Option<DefaultRetention>, Fault> {
        stored(self)
    }

    /// How many messages a conversation would lose at `now_ms` by this default; `None` if that would not change it.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn would_follow(
        &self,
        id: &ConversationId,
        default: DefaultRetention,
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        match self.conversation(id)? {
            Some(record) if default.changes(self, id, &record)? => {
                self.would_release(id, default.retention, now_ms)
            }
            _ => Ok(None),
        }
    }
}
