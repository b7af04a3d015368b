//! Integrity check of files during a [full scan](crate::store::recount): every file has its parts and a correct
//! reference count.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::backups::RetainedFile;
use super::model::{Delivered, FileId, FileRecord, FileUsage, Keeping, Part};
use super::query::decode;
use super::{bucket, gc_index, keys};
use crate::catalogue::Kind;
use crate::cold::Pairs;
use crate::legal_holds::Preserved;
use crate::messages::Message;
use crate::model::UserId;
use crate::store::records;
use crate::store::recount::each_pair;
use crate::{Fault, store};

/// Counts the references to each file, and then compares the counts with the file records.
#[derive(Default)]
pub(crate) struct FileCheck {
    holders: BTreeMap<FileId, u64>,
}

fn corruption(id: FileId, what: &str) -> Fault {
    Fault::corrupt(format!("file {id} {what}"))
}

/// Visits the records with a key prefix.
pub(super) fn each<T: DeserializeOwned>(
    cold: &dyn Pairs,
    prefix: Vec<u8>,
    mut visit: impl FnMut(&[u8], T) -> Result<(), Fault>,
) -> Result<(), Fault> {
    each_pair(cold, (prefix.clone(), store::keys::after_prefix(prefix)), &mut |key, value| {
        visit(key, decode(&records::record::<Bytes>("a note", value)?)?)
    })
}

impl FileCheck {
    /// Counts a message's current files.
    pub(crate) fn message(&mut self, message: &Message) {
        message.files().iter().for_each(|file| self.hold(file.id));
    }

    fn hold(&mut self, id: FileId) {
        *self.holders.entry(id).or_default() += 1;
    }

    /// Compares the collected counts with the records.
    pub(crate) fn finish(mut self, cold: &dyn Pairs, is_indexed: bool) -> Result<(), Fault> {
        let mut listed = BTreeSet::new();
        each(cold, keys::all_delivered(), |key, delivered: Delivered| {
            listed.insert(gc_index::delivered_key(key, &delivered));
            delivered.files.into_iter().for_each(|id| self.hold(id));
            Ok(())
        })?;
        each(cold, store::keys::all_of(Kind::Preserved), |_, copy: Preserved| {
            copy.files.into_iter().for_each(|id| self.hold(id));
            Ok(())
        })?;
        each(cold, keys::all_pictures(), |_, id| {
            self.hold(id);
            Ok(())
        })?;
        each(cold, keys::all_files(), |_, record: FileRecord| {
            record.upload.file.thumbnail.into_iter().for_each(|id| self.hold(id));
            Ok(())
        })?;
        let (mut received, mut unheld) = (BTreeMap::<FileId, u64>::new(), BTreeMap::new());
        each(cold, keys::all_parts(), |key, part: Part| {
            let (id, _) = keys::part_of(key)?;
            *received.entry(id).or_default() += u64::from(part.len);
            Ok(())
        })?;
        bucket::check::check(cold, &received)?;
        each(cold, keys::all_unheld(), |key, due_ms: u64| {
            unheld.insert(keys::last_file(key)?, due_ms);
            Ok(())
        })?;
        each(cold, keys::root(Kind::RemovedFile), |key, holders: u64| {
            let id = keys::last_file(key)?;
            let is_valid = self.holders.remove(&id) == Some(holders);
            is_valid
                .then_some(())
                .ok_or_else(|| corruption(id, "was removed, and counts other holders than it has"))
        })?;
        each(cold, keys::root(Kind::KeptFile), |key, kept: RetainedFile| {
            let id = keys::last_file(key)?;
            listed.insert(keys::retained_by_hold(kept.hold, kept.completed, id));
            let is_valid = received.remove(&id) == Some(kept.size);
            is_valid.then_some(()).ok_or_else(|| corruption(id, "is kept without its parts"))
        })?;
        let mut usage = BTreeMap::<Option<UserId>, FileUsage>::new();
        each(cold, keys::all_files(), |_, record: FileRecord| {
            let id = record.upload.file.id;
            let found = (self.holders.remove(&id), unheld.remove(&id));
            let expected_state = match record.keeping {
                Keeping::Unsent(until_ms) => (None, Some(until_ms)),
                Keeping::Held(holders) => (Some(holders), None),
                Keeping::Over => (None, found.1.or(Some(0))),
            };
            let kind =
                if record.keeping == Keeping::Over { Kind::EndedFile } else { Kind::UnsentByTime };
            listed.extend(expected_state.1.map(|at| keys::index_entry(kind, at, &id.0)));
            if found != expected_state {
                return Err(corruption(id, "counts other holders than it has"));
            }
            if received.remove(&id).unwrap_or(0) != record.received {
                return Err(corruption(id, "has other parts than it counts"));
            }
            for owner in record.owner.map(Some).into_iter().chain([None]) {
                let sum = usage.entry(owner).or_default();
                (sum.files, sum.bytes) = (sum.files + 1, sum.bytes + record.upload.file.size);
            }
            Ok(())
        })?;
        if let Some(id) = self.holders.keys().chain(received.keys()).chain(unheld.keys()).next() {
            return Err(corruption(*id, "is referred to, but has no record"));
        }
        for (owner, sum) in usage {
            let mut is_valid = false;
            let key = keys::file_usage(owner.as_ref());
            each(cold, key, |_, recorded: FileUsage| {
                is_valid = recorded == sum;
                Ok(())
            })?;
            if !is_valid {
                return Err(Fault::corrupt("files take other space than is noted"));
            }
        }
        if is_indexed { check_indexes(cold, listed) } else { Ok(()) }
    }
}

/// Checks that the indexes have exactly these keys, or some of them during the migration.
fn check_indexes(cold: &dyn Pairs, mut expected: BTreeSet<Vec<u8>>) -> Result<(), Fault> {
    let corruption = || Fault::corrupt("an index of files differs from their records");
    for kind in [Kind::UnsentByTime, Kind::EndedFile, Kind::DeliveredByTime, Kind::KeptByHold] {
        let range = (keys::root(kind), store::keys::after_prefix(keys::root(kind)));
        each_pair(cold, range, &mut |key, _| {
            expected.remove(key).then_some(()).ok_or_else(corruption)
        })?;
    }
    each(cold, keys::root(Kind::FileMigration), |_, after: Option<Vec<u8>>| {
        if after.is_some() {
            expected.clear();
        }
        Ok(())
    })?;
    expected.is_empty().then_some(()).ok_or_else(corruption)
}
