//! Unsynced changes, and their outcome in a simulated crash.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Default)]
pub(super) struct FileState {
    pub(super) bytes: Vec<u8>,
    pub(super) durable: Vec<u8>,
    pub(super) pending: Vec<Change>,
}

#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) what: ContentChange,
    /// Whether a failed sync dropped it. No later sync will persist it.
    pub(super) abandoned: bool,
}

#[derive(Debug, Clone)]
pub(super) enum ContentChange {
    Write { offset: u64, bytes: Vec<u8> },
    SetLen(u64),
}

#[derive(Debug, Clone)]
pub(super) enum NameChange {
    Create { path: PathBuf, file: u64 },
    Rename { from: PathBuf, to: PathBuf, file: u64 },
    Remove { path: PathBuf },
}

impl FileState {
    pub(super) fn change(&mut self, what: ContentChange) {
        what.apply(&mut self.bytes);
        self.pending.push(Change { what, abandoned: false });
    }

    pub(super) fn sync(&mut self) {
        for change in self.pending.drain(..).filter(|change| !change.abandoned) {
            change.what.apply(&mut self.durable);
        }
    }
}

impl ContentChange {
    pub(super) fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Write { offset, bytes: written } => put(bytes, *offset, written),
            Self::SetLen(len) => bytes.resize(to_usize(*len), 0),
        }
    }

    pub(super) fn apply_part(
        &self,
        bytes: &mut Vec<u8>,
        fate: &mut impl FnMut(usize) -> CrashOutcome,
    ) {
        let Self::Write { offset, bytes: written } = self else {
            if fate(0) == CrashOutcome::RetentionLimits {
                self.apply(bytes);
            }
            return;
        };
        match fate(written.len()) {
            CrashOutcome::RetentionLimits => put(bytes, *offset, written),
            CrashOutcome::Lost => {}
            CrashOutcome::Front(len) => put(bytes, *offset, &written[..len]),
            CrashOutcome::Back(from) => put(bytes, *offset + from as u64, &written[from..]),
        }
    }
}

impl NameChange {
    pub(super) fn apply(&self, names: &mut BTreeMap<PathBuf, u64>) {
        match self {
            Self::Create { path, file } => {
                names.insert(path.clone(), *file);
            }
            Self::Rename { from, to, file } => {
                names.remove(from);
                names.insert(to.clone(), *file);
            }
            Self::Remove { path } => {
                names.remove(path);
            }
        }
    }

    pub(super) fn touches(&self, dir: &Path) -> bool {
        match self {
            Self::Create { path, .. } | Self::Remove { path } => path.parent() == Some(dir),
            Self::Rename { from, to, .. } => from.parent() == Some(dir) || to.parent() == Some(dir),
        }
    }
}

/// The outcome of one unsynced change in a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CrashOutcome {
    RetentionLimits,
    Lost,
    Front(usize),
    Back(usize),
}

/// SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators").
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Picks a crash outcome for a change of `len` bytes. Pass 0 for a change that cannot be torn.
    pub(super) fn fate(&mut self, len: usize) -> CrashOutcome {
        let choice = self.next() % 4;
        let cut = |random: &mut Self| to_usize(random.next() % len as u64);
        match choice {
            0 => CrashOutcome::Lost,
            1 => CrashOutcome::RetentionLimits,
            2 if len > 0 => CrashOutcome::Front(cut(self)),
            3 if len > 0 => CrashOutcome::Back(cut(self)),
            2 => CrashOutcome::Lost,
            _ => CrashOutcome::RetentionLimits,
        }
    }
}

pub(super) fn put(file: &mut Vec<u8>, offset: u64, bytes: &[u8]) {
    let start = to_usize(offset);
    let end = start + bytes.len();
    if file.len() < end {
        file.resize(end, 0);
    }
    file[start..end].copy_from_slice(bytes);
}

pub(super) fn to_usize(len: u64) -> usize {
    usize::try_from(len).expect("a simulated file fits into memory")
}
