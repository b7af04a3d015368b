//! Cluster settings, which are metadata records, and the conditions by which commands depend on them.

use bytes::Bytes;

use crate::command::{Command, Condition, Ground, Rejection, Reply};
use crate::members::MAX_MEMBERS_PER_COMMAND;
use crate::members::rights::Rights as _;
use crate::model::SettingId;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::users::access::cache_revocations;
use crate::{Fault, store, version};

/// Maximum settings that a cluster's nodes share.
pub const MAX_SETTINGS: usize = 64;

/// Applies a command if its [one or two](Command::only_if_both) conditions hold.
pub(crate) fn apply_if(
    tx: &mut Tx<'_>,
    first: &Condition,
    command: Command,
) -> Result<Reply, Refusal> {
    check_condition(tx, first)?;
    let Command::If { condition, then } = command else { return command.apply(tx) };
    tx.ledger.state.require(version::SECOND_CONDITIONS)?;
    match check_condition(tx, &condition) {
        Err(Refusal::Rejected(Rejection::Changed)) => {
            Err(Rejection::Forbidden("this cluster's policies no longer allow it".to_owned())
                .into())
        }
        checked => checked.and_then(|()| then.into_command().apply(tx)),
    }
}

/// Refuses unless the condition holds now, after the earlier commands of the same entry.
fn check_condition(tx: &mut Tx<'_>, condition: &Condition) -> Result<(), Refusal> {
    let state = &tx.ledger.state;
    let holds = match condition {
        Condition::Settings(version) => state.settings_version == *version,
        Condition::Metadata { about, value } => {
            tx.metadata_at(&store::keys::metadata(about))? == *value
        }
        Condition::Webhook { id, settings } => state.feed.settings_of(id) == settings.as_deref(),
        Condition::Feed(retention_limits) => state.feed.retention_limits == *retention_limits,
        Condition::Grounds { user, grounds } => {
            state.require(condition.version())?;
            check_size("grounds", grounds.len(), MAX_MEMBERS_PER_COMMAND)?;
            grounds.iter().try_fold(true, |all, ground| {
                let holds = tx.holds(user, ground, tx.now_ms())?;
                if let (true, Ground::Unchanged { revocations, .. }) = (holds, ground) {
                    cache_revocations(tx, user, Some(*revocations));
                }
                Ok::<_, Fault>(all && holds)
            })?
        }
    };
    if holds { Ok(()) } else { Err(Rejection::Changed.into()) }
}

impl View<'_> {
    /// All settings, in the order of their names.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn settings(&self) -> Result<Vec<(SettingId, Bytes)>, Fault> {
        let entries = self.metadata_after(keys::all_settings(), &[], MAX_SETTINGS)?;
        entries.into_iter().map(metadata::with_trailing_id).collect()
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::store::keys::key_for;

    /// The prefix of all records about settings.
    pub(crate) fn all_settings() -> Vec<u8> {
        key_for(Kind::Setting, "", "")
    }
}
