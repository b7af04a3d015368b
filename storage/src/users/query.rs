//! Queries about deleted users, and the commands that continue unfinished user deletions.

use super::keys;
use super::limits::ERASE_WORK;
use super::model::{Deletion, Erasing};
use crate::Fault;
use crate::command::Command;
use crate::limits::MAX_TRIMS;
use crate::model::UserId;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::{View, metadata};

/// Reads deletions, for handlers and queries.
pub(crate) trait DeletionLookup: Metadata {
    /// A user's deletion record.
    fn deletion(&self, user: &UserId) -> Result<Option<Deletion>, Fault> {
        self.decoded("a deletion", &keys::deletion(user))
    }

    /// The progress of a user's deletion.
    fn erasing(&self, user: &UserId) -> Result<Option<Erasing>, Fault> {
        self.decoded("how far a deletion is", &keys::erasing(user))
    }
}

impl<L: Metadata + ?Sized> DeletionLookup for L {}

impl View<'_> {
    /// A user's deletion record and its remaining work.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn deletion(&self, user: &UserId) -> Result<Option<(Deletion, Option<Erasing>)>, Fault> {
        let Some(deletion) = DeletionLookup::deletion(self, user)? else { return Ok(None) };
        Ok(Some((deletion, self.erasing(user)?)))
    }

    /// Up to `limit` users whose deletion is in progress.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn being_deleted(&self, limit: usize) -> Result<Vec<UserId>, Fault> {
        let entries = self.metadata_after(keys::all_erasing(), &[], limit)?;
        entries.into_iter().map(|value| Ok(metadata::with_trailing_id(value)?.0)).collect()
    }

    /// The next commands for user deletions in progress. Empty if none can advance.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn erasures(&self) -> Result<Vec<Command>, Fault> {
        let users = self.being_deleted(MAX_TRIMS)?;
        let may_end = self.has_all_traces()?;
        let mut commands = Vec::with_capacity(users.len());
        for user in users {
            let step = self.deletion(&user)?.and_then(|(_, step)| step);
            if may_end || step != Some(Erasing::Queue) {
                commands.push(Command::EraseSteps { user, work: ERASE_WORK });
            }
        }
        Ok(commands)
    }
}
