//! What backups need of a node besides its [state](crate::state_part).

use std::io::Write;

use roost_storage::Fault;
use roost_storage::model::LogPosition;

use crate::Cluster;

impl Cluster {
    /// Writes what this node applied behind an entry; gives the last one, or `None` if the log does not reach back to there.
    /// Earlier releases read it only without `names_history`. Blocks on the disk.
    ///
    /// # Errors
    /// What can't be read or written.
    pub fn write_log_part(
        &self,
        after: LogPosition,
        names_history: bool,
        to: &mut dyn Write,
    ) -> Result<Option<LogPosition>, Fault> {
        self.inner.route.replica.write_part(after, names_history, to)
    }

    /// Notes the first entry that no backup has yet, which the log keeps for a while, as the disk keeps the
    /// files that are deleted from there on; `None` where none follows it.
    pub fn keep_for_backup(&self, first: Option<u64>) {
        self.inner.route.files.ledger.keep_from(first);
        self.inner.route.replica.keep_for_backup(first);
    }
}
