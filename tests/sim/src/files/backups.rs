//! Simulates incremental backups of uploaded files at arbitrary nodes, and checks that no chunk (*part*) is lost across
//! leader changes.

use roost_cluster::FileError;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::files::{FileCommand, FileId, LOG_HOLD, Part};
use roost_storage::parts::PartName;
use roost_storage::store::{Store, View};

use super::Uploader;
use crate::world::World;

#[derive(Default)]
pub(super) struct Backups {
    /// The last log index that is backed up, and the index that completed the newest file.
    saved: u64,
    newest: u64,
    /// The parts of the files in between.
    unsaved: Vec<(PartName, Part)>,
}

fn hold(id: u64, saved: u64, ttl_ms: u64) -> Command {
    Command::File(FileCommand::Hold { id, entries: saved + 1..=u64::MAX, ttl_ms })
}

fn named(view: &View<'_>, id: FileId) -> Result<Vec<(PartName, Part)>, Fault> {
    Ok((0..).zip(view.parts(id)?).map(|(n, part)| (PartName::new(id, n, &part), part)).collect())
}

/// The parts of deleted files that a backup holds.
pub(super) fn kept_parts(store: &Store) -> Result<Vec<(PartName, Part)>, Fault> {
    store.view(|view| {
        let mut parts = Vec::new();
        for id in view.kept_files(None, usize::MAX)? {
            if view.needs_parts(id)? && !view.is_moved(id)? {
                parts.extend(named(view, id)?);
            }
        }
        Ok(parts)
    })
}

impl Uploader {
    pub(super) async fn begin_backups(&self) {
        self.backend
            .retry_until_known(hold(LOG_HOLD, 0, u64::MAX))
            .await
            .expect("the command is valid");
    }

    /// The next backup must have this file, whatever becomes of it.
    pub(super) fn record_complete(&mut self, id: FileId) {
        let found = self
            .backend
            .store
            .view(|view| Ok((view.file_details(id)?.completed, named(view, id)?)));
        let (completed, parts) = found.expect("the reference store meets no fault");
        if completed > self.backups.saved {
            self.backups.newest = completed;
            self.backups.unsaved.extend(parts);
        }
    }

    /// A backup may fail for the moment, but never skips a part or finds it erased.
    pub(super) async fn back_up(&mut self) {
        let (after, unsaved) = (Some(self.backups.saved), self.backups.unsaved.clone());
        let saved = self.backend.run_on_any_node(move |cluster| async move {
            for (name, part) in unsaved {
                if !part.matches(&cluster.part_to_save(name, part, after).await?) {
                    return Err(FileError::Erased(name));
                }
            }
            Ok(())
        });
        match saved.await {
            Some(Ok(())) => {
                (self.backups.saved, self.backups.unsaved) = (self.backups.newest, Vec::new());
                drop(self.backend.submit(hold(LOG_HOLD, self.backups.saved, u64::MAX)).await);
            }
            Some(Err(why @ (FileError::Erased(_) | FileError::Lost(_)))) => {
                self.trace.violate("files", why.to_string());
            }
            Some(Err(_)) | None => {}
        }
    }
}

impl World {
    /// Releases the holds by which backups retain deleted files.
    pub(crate) fn end_backups(&mut self) {
        let (backend, holds) =
            (self.backend.clone(), self.reference.store.view(|view| view.backup_holds()));
        self.start(async move {
            for id in holds.expect("the reference store meets no fault").into_keys() {
                backend.retry_until_known(hold(id, 0, 0)).await.expect("the command is valid");
            }
        });
    }
}
