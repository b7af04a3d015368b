//! Compares the store's files with the model's: their records, their parts, and who may read them.

use roost_storage::model::{FileRecord, FileUsage, Keeping, UserId};
use roost_storage::store::Store;

use super::compare::same;
use crate::model::Model;

pub(super) fn all(store: &Store, model: &Model, users: &[&UserId], now_ms: u64) {
    let due: Vec<FileRecord> = model.files().map(|(record, _)| record.clone()).collect();
    same("files", &store.view(|view| view.files(None, usize::MAX)).unwrap(), &due);
    for (record, parts) in model.files() {
        let id = record.upload.file.id;
        same(&format!("parts: of {id}"), &store.view(|view| view.parts(id)).unwrap(), parts);
    }
    let places = model.file_places();
    for reader in users.iter().copied().map(Some).chain([None]) {
        let own = due.iter().filter(|record| reader.is_none() || record.owner.as_ref() == reader);
        let usage = FileUsage {
            files: own.clone().count() as u64,
            bytes: own.map(|it| it.upload.file.size).sum(),
        };
        assert_eq!(
            store.view(|view| view.file_usage(reader)).unwrap(),
            usage,
            "usage of {reader:?}"
        );
        let may_read = |id, holder| {
            store.view(|view| view.readable_file(reader, id, holder, now_ms)).unwrap().is_some()
        };
        for (holder, id) in &places {
            let due = model.sees(reader, holder, *id, now_ms);
            assert_eq!(
                may_read(*id, Some(holder)),
                due,
                "readable: {id} by {reader:?} at {holder:?}"
            );
        }
        for record in &due {
            let is_allowed = match record.keeping {
                Keeping::Unsent(_) => reader.is_none() || record.owner.as_ref() == reader,
                Keeping::Held(_) => reader.is_none(),
                Keeping::Over => false,
            };
            let (id, due) = (record.upload.file.id, is_allowed && record.is_complete());
            assert_eq!(may_read(id, None), due, "readable: {id} by {reader:?} without a holder");
        }
    }
}
