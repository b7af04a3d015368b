//! Reference model: moving files to and from object storage. It scans all files instead of keeping totals and indexes.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::files::bucket::*;
use roost_storage::files::{FILES_PER_STEP, FileId, Keeping};
use roost_storage::model::ConversationId;
use roost_storage::version;

use super::{Model, bad_request, too_large, unsupported_version};

#[derive(Debug, Clone, Copy)]
pub(crate) struct FilePlacement {
    pub(crate) stage: Stage,
    pub(crate) moves: u32,
    pub(crate) sent_ms: u64,
    pub(crate) size: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    is_supported: bool,
    supports_relocations: bool,
    /// The passes of the migration that are left. Each takes one step with the few files of these tests.
    passes: u8,
    seen: BTreeSet<(ConversationId, usize)>,
    /// The setting's version, whether it is enabled, and the age at which files move.
    pub(crate) setting: (u64, bool, u64),
    pub(crate) destination: Option<Destination>,
    pub(crate) relocation: Option<(Destination, Option<ObjectName>)>,
    pub(crate) placed: BTreeMap<FileId, FilePlacement>,
    pub(crate) deletions: BTreeSet<(u64, Move)>,
}

impl Bucket {
    fn add(&mut self, id: FileId, size: u64, sent_ms: u64) {
        if self.is_supported && size > 0 {
            self.placed.entry(id).or_insert(FilePlacement {
                stage: Stage::Disk,
                moves: 0,
                sent_ms,
                size,
            });
        }
    }

    fn step(&mut self, step: MoveStep, (id, number): Move) {
        let is_on = self.setting.1;
        let (from, to, is_allowed) = match step {
            MoveStep::Begin => (Stage::Disk, Stage::Copying, is_on && self.passes == 0),
            MoveStep::Finish => (Stage::Copying, Stage::Moved, is_on),
            MoveStep::Cancel => (Stage::Copying, Stage::Disk, !is_on),
            MoveStep::BeginReturn => (Stage::Moved, Stage::Returning, !is_on),
            _ => (Stage::Returning, Stage::Disk, true),
        };
        if let Some(it) = self
            .placed
            .get_mut(&id)
            .filter(|it| is_allowed && (it.stage, it.moves) == (from, number))
        {
            (it.stage, it.moves) = (to, number + u32::from(from == Stage::Disk));
            self.deletions.extend((to == Stage::Disk).then_some((0, (id, number))));
        }
    }
}

impl Model {
    pub(super) fn upgrade_files(&mut self, to: u32) {
        self.lifecycle.is_supported |= to >= version::FILE_LIFECYCLE;
        let bucket = &mut self.lifecycle.bucket;
        bucket.supports_relocations |= to >= version::RELOCATIONS;
        if to >= version::FILE_BUCKETS && !bucket.is_supported {
            (bucket.is_supported, bucket.passes) =
                (true, if self.uploads.all.is_empty() { 0 } else { 3 });
        }
    }

    pub(super) fn reconcile_bucket(&mut self) {
        let bucket = &mut self.lifecycle.bucket;
        for (id, index) in &self.uploads.messages {
            let files = self.conversations[id].messages[*index].files();
            if !files.is_empty() && bucket.seen.insert((id.clone(), *index)) {
                files.iter().for_each(|file| bucket.add(file.id, file.size, self.now_ms));
            }
        }
        bucket.placed.retain(|id, it| {
            let stays = self.uploads.all.contains_key(id)
                || self.lifecycle.kept.contains_key(id) && it.stage.is_in_bucket();
            bucket
                .deletions
                .extend((!stays && it.stage != Stage::Disk).then_some((0, (*id, it.moves))));
            stays
        });
    }

    pub(super) fn bucket_command(&mut self, command: BucketCommand) -> Outcome {
        let bucket = &mut self.lifecycle.bucket;
        match command {
            _ if !bucket.is_supported => return Err(unsupported_version()),
            BucketCommand::Relocate { .. } | BucketCommand::Relocated { .. }
                if !bucket.supports_relocations =>
            {
                return Err(unsupported_version());
            }
            BucketCommand::Set { to: Some(to), .. }
            | BucketCommand::Relocate { to, .. }
            | BucketCommand::Restore(Some(to))
                if to.url.len() > MAX_BUCKET_URL_BYTES =>
            {
                return Err(too_large());
            }
            BucketCommand::Step { moves, .. } if moves.len() > FILES_PER_STEP => {
                return Err(too_large());
            }
            BucketCommand::Deleted(moves) if moves.len() > FILES_PER_STEP => {
                return Err(too_large());
            }
            BucketCommand::Set { version, .. }
            | BucketCommand::Relocate { version, .. }
            | BucketCommand::Relocated { version, .. }
                if version != bucket.setting.0 =>
            {
                return Err(Rejection::Changed);
            }
            BucketCommand::Set { version, to, after_ms, abandons } => {
                let is_on = to.is_some();
                if let Some(to) = to.filter(|to| Some(&**to) != bucket.destination.as_ref()) {
                    if bucket.placed.values().any(|it| it.stage != Stage::Disk)
                        || !abandons && bucket.deletions.iter().any(|it| it.0 == 0)
                    {
                        return Err(bad_request());
                    }
                    (bucket.destination, bucket.deletions) = (Some(*to), BTreeSet::new());
                    bucket.relocation = None;
                }
                bucket.deletions.retain(|_| !abandons);
                bucket.setting = (version + 1, is_on, after_ms);
            }
            BucketCommand::Step { step, moves } => {
                moves.into_iter().for_each(|of| bucket.step(step, of));
            }
            BucketCommand::Deleted(moves) => {
                for (entry, of) in moves {
                    if bucket.deletions.remove(&(entry, of)) && entry == 0 {
                        bucket.deletions.insert((self.lifecycle.entry, of));
                    }
                }
            }
            BucketCommand::Index => {
                let pass = bucket.passes;
                for (id, (record, _)) in &self.uploads.all {
                    if pass == 3 && matches!(record.keeping, Keeping::Held(_)) {
                        bucket.add(*id, record.received, 0);
                    }
                    bucket
                        .placed
                        .retain(|id, _| pass != 2 || record.upload.file.thumbnail != Some(*id));
                }
                let pictures = Vec::from_iter(
                    self.uploads.profiles.values().chain(self.uploads.pictures.values()),
                );
                bucket.placed.retain(|id, _| pass != 1 || !pictures.contains(&id));
                bucket.passes = pass.saturating_sub(1);
            }
            BucketCommand::Restore(to) => {
                for it in
                    bucket.placed.values_mut().filter(|it| to.is_none() || it.stage != Stage::Moved)
                {
                    it.stage = Stage::Disk;
                }
                bucket.setting.1 &= to.is_some();
                bucket.relocation = None;
                (bucket.destination, bucket.deletions) = (to.map(|to| *to), BTreeSet::new());
            }
            BucketCommand::Relocate { to, .. } => {
                let is_free = bucket.relocation.as_ref().is_none_or(|(from, _)| *from == *to);
                let from = bucket
                    .destination
                    .take_if(|from| *from != *to && is_free)
                    .ok_or_else(bad_request)?;
                (bucket.destination, bucket.relocation) = (Some(*to), Some((from, None)));
                bucket.setting.0 += 1;
                for (id, it) in
                    bucket.placed.iter_mut().filter(|(_, it)| it.stage == Stage::Copying)
                {
                    it.stage = Stage::Disk;
                    bucket.deletions.insert((0, (*id, it.moves)));
                }
            }
            BucketCommand::Relocated { upto: None, .. } => bucket.relocation = None,
            BucketCommand::Relocated { upto, .. } => {
                bucket.relocation.iter_mut().for_each(|(_, copied)| *copied = upto.max(*copied));
            }
        }
        Ok(Reply::Done)
    }
}
