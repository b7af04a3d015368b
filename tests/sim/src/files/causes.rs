//! Checks that a completed upload is deleted only for a cause that its log entry shows.

use std::collections::BTreeSet;

use roost_storage::Fault;
use roost_storage::command::{Batch, Command};
use roost_storage::files::{FileCommand, FileId, Keeping};
use roost_storage::store::Store;

use super::{message_without_its_file, users};

#[derive(Default)]
pub(crate) struct FileDeletionChecker {
    /// The files whose removal was asked for.
    pub(super) removed: BTreeSet<FileId>,
    /// The complete files before the entry.
    before: Vec<(FileId, Keeping)>,
}

impl FileDeletionChecker {
    /// Records the complete files before an entry with file commands. Other entries can only detach a file from a
    /// message, which the final checks cover.
    pub(crate) fn before(&mut self, store: &Store, batch: &Batch) -> Result<(), Fault> {
        let acts = |command: &Command| {
            matches!(
                command,
                Command::File(_)
                    | Command::DropFiles { .. }
                    | Command::CancelFile { .. }
                    | Command::Revise { .. }
            )
        };
        if !batch.commands.iter().any(acts) {
            return Ok(());
        }
        store.view(|view| {
            for id in view.files_of_user(&users()[0], None, usize::MAX)? {
                self.before
                    .extend(view.readable_file(None, id, None, 0)?.map(|it| (id, it.keeping)));
            }
            Ok(())
        })
    }

    /// Describes a file that the entry deleted without a cause, if any.
    pub(crate) fn after(&mut self, store: &Store, batch: &Batch) -> Result<Option<String>, Fault> {
        let mut abandoned = BTreeSet::new();
        for command in &batch.commands {
            match command {
                Command::File(FileCommand::Remove { id, .. }) => self.removed.extend([id]),
                Command::File(FileCommand::EvictUnsent { files }) => {
                    abandoned.extend(files.iter().copied());
                }
                Command::CancelFile { id, .. } => abandoned.extend([*id]),
                _ => {}
            }
        }
        for (id, keeping) in std::mem::take(&mut self.before) {
            if self.removed.contains(&id)
                || store.view(|view| view.readable_file(None, id, None, 0))?.is_some()
            {
                continue;
            }
            let has_cause = match keeping {
                Keeping::Unsent(until_ms) => {
                    abandoned.contains(&id) || until_ms <= store.times().settled_ms
                }
                _ => message_without_its_file(store, &self.removed)?.is_none(),
            };
            if !has_cause {
                return Ok(Some(format!("the complete file {id} was {keeping:?}, and is gone")));
            }
        }
        Ok(None)
    }
}
