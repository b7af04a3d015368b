//! Log access for backups.

use std::io::Write;

use roost_storage::Fault;
use roost_storage::model::LogPosition;

use super::Replica;

impl Replica {
    /// Writes the applied entries after a given one, like [`Log::write_part`](roost_storage::log::Log::write_part). With
    /// `names_history` the part includes the store's lineage. Blocks on disk I/O.
    ///
    /// # Errors
    /// A read or write failed.
    pub fn write_part(
        &self,
        after: LogPosition,
        names_history: bool,
        to: &mut dyn Write,
    ) -> Result<Option<LogPosition>, Fault> {
        let lineage = self.store.lineage();
        let upto = lineage.applied.map_or(0, |applied| applied.index);
        let history = names_history.then(|| lineage.encode_from(after.index));
        self.log.write_part(after, upto, history.as_deref(), to)
    }

    /// Records the first entry not yet backed up, which the log retains for a while; `None` if log backups are off.
    pub fn keep_for_backup(&self, first: Option<u64>) {
        self.backup_cursor.set(first);
    }
}
