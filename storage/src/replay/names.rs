//! The migration that indexes names from before [`DIRECTORY`](crate::version::DIRECTORY).

use serde::{Deserialize, Serialize};

use super::keys;
use crate::command::Reply;
use crate::conversations::ConversationKind;
use crate::conversations::index::rename;
use crate::conversations::keys::Names;
use crate::model::ConversationId;
use crate::profiles::rename_user;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::{Fault, profiles, store, version};

/// How far the names from before version 10 are indexed.
#[derive(Debug, Serialize, Deserialize)]
enum Indexed {
    /// The groups and channels up to this number.
    Conversations(u64),
    /// All of those, and the profiles up to this key.
    Users(Vec<u8>),
}

/// Schedules the backfill, when the version that introduced the name index is activated.
pub(crate) fn begin_migration(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    let state = &tx.ledger.state;
    if version >= version::DIRECTORY
        && !state.since(version::DIRECTORY)
        && state.shown_counts(state.counts).users > 0
    {
        metadata::put_value(tx, keys::unindexed_names(), Some(&Indexed::Conversations(0)))?;
    }
    Ok(())
}

/// Indexes the next older names.
pub(crate) fn index_names(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    let next = match tx.decoded("how far names are indexed", &keys::unindexed_names())? {
        None => None,
        Some(Indexed::Conversations(after)) => Some(index_conversations(tx, after)?),
        Some(Indexed::Users(after)) => index_users(tx, &after)?,
    };
    metadata::put_value(tx, keys::unindexed_names(), next.as_ref())?;
    Ok(Reply::Done)
}

fn index_conversations(tx: &mut Tx<'_>, after: u64) -> Result<Indexed, Fault> {
    let newest = tx.ledger.state.assigned;
    let last = newest.min(after + tx.thresholds().names_per_step as u64);
    for number in after + 1..=last {
        for kind in [ConversationKind::Group, ConversationKind::Channel] {
            let id = ConversationId::assigned(kind, tx.shard, number);
            if let Some(record) = tx.conversation(&id)?.filter(|record| !record.is_deleted()) {
                rename(tx, (Names::Conversations, id.as_str()), None, record.name.as_deref())?;
            }
        }
    }
    Ok(if last < newest { Indexed::Conversations(last) } else { Indexed::Users(Vec::new()) })
}

fn index_users(tx: &mut Tx<'_>, after: &[u8]) -> Result<Option<Indexed>, Fault> {
    let prefix = profiles::keys::all_profiles();
    let mut profiles = tx.metadata_after(prefix.clone(), after, tx.thresholds().names_per_step)?;
    for (key, profile) in &profiles {
        rename_user(tx, &store::keys::id(&key[prefix.len()..])?, None, Some(profile))?;
    }
    let has_more = profiles.len() == tx.thresholds().names_per_step;
    Ok(profiles.pop().filter(|_| has_more).map(|(key, _)| Indexed::Users(key)))
}

impl View<'_> {
    /// Whether [`Retired::IndexNames`](crate::command::Retired::IndexNames) has something to do.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_unindexed_names(&self) -> Result<bool, Fault> {
        Ok(self.metadata_at(&keys::unindexed_names())?.is_some())
    }
}
