//! Compares the store's files with the model's: their records, their parts, and who may read them.

use std::collections::BTreeMap;

use roost_storage::Fault;
use roost_storage::files::bucket::Stage;
use roost_storage::files::{FileRecord, FileUsage, Holder, Keeping};
use roost_storage::model::UserId;
use roost_storage::store::{Store, View};

use super::compare::assert_same;
use crate::model::Model;

pub(super) fn all(store: &Store, model: &Model, users: &[&UserId], now_ms: u64) {
    let expected: Vec<FileRecord> = model.files().map(|(record, _)| record.clone()).collect();
    assert_same("files", &store.view(|view| view.files(None, usize::MAX)).unwrap(), &expected);
    for (record, parts) in model.files() {
        let id = record.upload.file.id;
        assert_same(&format!("parts: of {id}"), &store.view(|view| view.parts(id)).unwrap(), parts);
    }
    let references = model.file_references();
    store.view(|view| bucket(view, model)).unwrap();
    store.view(|view| lifecycle(view, model, users)).unwrap();
    for reader in users.iter().copied().map(Some).chain([None]) {
        let own =
            expected.iter().filter(|record| reader.is_none() || record.owner.as_ref() == reader);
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
        for (holder, id) in &references {
            let expected = model.can_read(reader, holder, *id, now_ms);
            assert_eq!(
                may_read(*id, Some(holder)),
                expected,
                "readable: {id} by {reader:?} at {holder:?}"
            );
        }
        for record in &expected {
            let is_allowed = match record.keeping {
                Keeping::Unsent(_) => reader.is_none() || record.owner.as_ref() == reader,
                Keeping::Held(_) => reader.is_none(),
                Keeping::Over => false,
            };
            let (id, expected) = (record.upload.file.id, is_allowed && record.is_complete());
            assert_eq!(
                may_read(id, None),
                expected,
                "readable: {id} by {reader:?} without a holder"
            );
        }
    }
    if !store.is_below_floor() {
        store.view(|view| lists(view, model, now_ms)).unwrap();
    }
}

/// The bucket's setting, where each file is, and which objects are to be deleted.
fn bucket(view: &View<'_>, model: &Model) -> Result<(), Fault> {
    let (known, state) = (&model.lifecycle.bucket, view.bucket()?);
    assert_eq!(
        ((state.version, state.is_on, state.after_ms), &state.destination),
        (known.setting, &known.destination),
        "bucket"
    );
    assert_eq!(view.relocation()?.map(|it| (it.from, it.copied)), known.relocation, "relocation");
    for stage in Stage::ALL {
        let there = known.placed.iter().filter(|(_, it)| it.stage == stage);
        let mut expected =
            Vec::from_iter(there.map(|(id, it)| (it.sent_ms, *id, it.moves, it.size)));
        expected.sort_unstable();
        let found = view.placements_at(stage, None, usize::MAX)?;
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| (it.sent_ms, it.file, it.moves, it.size))),
            expected,
            "placements: {stage:?}"
        );
        let total =
            FileUsage { files: expected.len() as u64, bytes: expected.iter().map(|it| it.3).sum() };
        assert_eq!(state.total(&[stage]), total, "total: {stage:?}");
    }
    let deletions = view.object_deletions(None, usize::MAX)?;
    assert_eq!(
        known.deletions,
        deletions.iter().map(|it| (it.entry, it.of)).collect(),
        "deletions of objects"
    );
    Ok(())
}

/// Attempts, quotas, holds, and the lists of users and conversations.
fn lifecycle(view: &View<'_>, model: &Model, users: &[&UserId]) -> Result<(), Fault> {
    let known = &model.lifecycle;
    for id in model.files().map(|(record, _)| record.upload.file.id) {
        let details = view.file_details(id)?;
        assert_eq!(details.attempts.as_ref(), known.attempts.get(&id), "attempts: of {id}");
        assert_eq!(
            details.completed,
            known.completed.get(&id).copied().unwrap_or(0),
            "completed: {id}"
        );
        assert_eq!(
            details.metadata,
            known.metadata.get(&id).map_or("", |it| it),
            "metadata: of {id}"
        );
    }
    let holds: Vec<_> =
        view.backup_holds()?.into_iter().map(|(id, it)| (id, it.entries, it.until_ms)).collect();
    assert_eq!(
        holds,
        Vec::from_iter(known.holds.iter().map(|(id, it)| (*id, it.entries.clone(), it.until_ms))),
        "holds"
    );
    assert_eq!(
        view.kept_files(None, usize::MAX)?,
        Vec::from_iter(known.kept.keys().copied()),
        "kept files"
    );
    for (id, kept) in &known.kept {
        assert_eq!(view.parts(*id)?, kept.parts, "kept parts: of {id}");
    }
    for user in users {
        assert_eq!(view.file_quota(user)?.as_ref(), known.quotas.get(user), "quota: of {user}");
        let own = model.files().filter(|(it, _)| it.owner.as_ref() == Some(user));
        assert_eq!(
            view.files_of_user(user, None, usize::MAX)?,
            Vec::from_iter(own.map(|(it, _)| it.upload.file.id)),
            "files: of {user}"
        );
    }
    Ok(())
}

/// The lists of each conversation's files. They need an index that old versions lack.
fn lists(view: &View<'_>, model: &Model, now_ms: u64) -> Result<(), Fault> {
    let mut lists = BTreeMap::<_, Vec<_>>::new();
    for (holder, file) in model.file_references() {
        let (id, seq) = match &holder {
            Holder::Message(id, seq) => (id, *seq),
            Holder::Conversation(id) => (id, 0),
            Holder::Profile(_) => continue,
        };
        lists
            .entry(id.clone())
            .or_default()
            .extend(model.can_read(None, &holder, file, now_ms).then_some((seq, file)));
    }
    for (id, mut expected) in lists {
        expected.sort_by_key(|(seq, _)| *seq);
        let (mut found, mut next) = (Vec::new(), Some(0));
        while let Some(after) = next {
            let page = view.files_in(&id, after, 2, now_ms)?;
            found.extend(page.files.iter().map(|(seq, record)| (*seq, record.upload.file.id)));
            next = page.next;
        }
        assert_eq!(found, expected, "files: in {id}");
    }
    Ok(())
}
