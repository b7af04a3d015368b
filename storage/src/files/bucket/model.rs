//! Records and commands for offloading files to object storage (the bucket). Field and variant order is the stored
//! format.
//!
//! A *move* is one numbered attempt to put a file into the bucket, with one object for each part (chunk).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::files::model::{FileId, FileUsage};

/// Longest address of a bucket with its prefix, in bytes. S3 allows 1,024 for an object's whole name.
pub const MAX_BUCKET_URL_BYTES: usize = 512;

/// The location of one cluster's objects.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Destination {
    /// `s3://BUCKET/PREFIX`.
    pub url: String,
    /// Drawn at random, so that no two clusters share an object.
    pub folder: u64,
    /// The objects' encryption key.
    pub key: Option<[u8; 32]>,
}

impl Destination {
    /// Creates a destination.
    pub fn new(url: String, folder: u64, key: Option<[u8; 32]>) -> Self {
        Self { url, folder, key }
    }
}

/// The folder's address.
impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/objects-v1-{:016x}", self.url, self.folder)
    }
}

/// Omits the key.
impl fmt::Debug for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The location of a file's bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// On the nodes.
    Disk,
    /// On the nodes, and perhaps partly in the bucket.
    Copying,
    /// In the bucket. The nodes drop their copies.
    Moved,
    /// In the bucket. The nodes fetch it.
    Returning,
}

impl Stage {
    /// All stages.
    pub const ALL: [Self; 4] = [Self::Disk, Self::Copying, Self::Moved, Self::Returning];

    /// Whether the bucket has a verified copy.
    pub fn is_in_bucket(self) -> bool {
        matches!(self, Self::Moved | Self::Returning)
    }
}

/// A file, and the number of one of its moves, from 1.
pub type Move = (FileId, u32);

/// The location of a file that was sent in a message. Other files have no placement, and stay on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub file: FileId,
    /// How many moves have begun.
    pub moves: u32,
    pub stage: Stage,
    /// When it was first sent, in milliseconds since the Unix epoch; 0 if before [`FILE_BUCKETS`](crate::version::FILE_BUCKETS).
    pub sent_ms: u64,
    /// Its length in bytes.
    pub size: u64,
    pub parts: u32,
}

impl Placement {
    /// Its newest move.
    pub fn current(&self) -> Move {
        (self.file, self.moves)
    }

    /// The objects of that move, in order.
    pub fn objects(self) -> impl Iterator<Item = ObjectName> {
        (0..self.parts).map(move |part| ObjectName::new(self.current(), part))
    }
}

/// The object key of one file part. Keys sort in the same order as their string forms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectName {
    pub of: Move,
    /// Which part, from 0.
    pub part: u32,
}

impl ObjectName {
    /// Names a part of a move.
    pub fn new(of: Move, part: u32) -> Self {
        Self { of, part }
    }

    /// Parses the [`Display`](fmt::Display) form.
    pub fn parse(text: &str) -> Option<Self> {
        let [file, moves, part] = text.split('-').collect::<Vec<_>>().try_into().ok()?;
        let number = |digits| u32::from_str_radix(digits, 16).ok();
        let name = Self::new((file.parse().ok()?, number(moves)?), number(part)?);
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}-{:08x}", self.of.0, self.of.1, self.part)
    }
}

/// The objects of a move that has ended. They are deleted twice, since a put that timed out may arrive after the first deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Deletion {
    /// The log entry that recorded the first deletion; 0 until then.
    pub entry: u64,
    pub of: Move,
    pub parts: u32,
}

/// The setting, and the totals of all placements.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketState {
    /// Counts the changes of the setting.
    pub version: u64,
    pub destination: Option<Destination>,
    /// Whether files move there. Otherwise they return.
    pub is_on: bool,
    /// The age at which they move, in milliseconds.
    pub after_ms: u64,
    /// By [`Stage`].
    pub(super) totals: [FileUsage; 4],
    /// Moves whose objects await their first deletion.
    pub deleting: u64,
    /// While older files get their placements: the pass, and the last key that it has seen.
    pub(super) indexing: Option<(IndexPass, Vec<u8>)>,
}

/// The backfill passes over files that predate bucket support, whose records do not say what references them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum IndexPass {
    AddHeld,
    RemoveThumbnails,
    RemovePictures,
}

impl BucketState {
    /// The files at these stages.
    pub fn total(&self, stages: &[Stage]) -> FileUsage {
        let totals = stages.iter().map(|stage| self.totals[*stage as usize]);
        FileUsage {
            files: totals.clone().map(|it| it.files).sum(),
            bytes: totals.map(|it| it.bytes).sum(),
        }
    }

    /// The files that the bucket has.
    pub fn in_bucket(&self) -> FileUsage {
        self.total(&[Stage::Moved, Stage::Returning])
    }

    /// The files not yet at the configured location, regardless of age.
    pub fn waiting(&self) -> FileUsage {
        if self.is_on { self.total(&[Stage::Disk, Stage::Copying]) } else { self.in_bucket() }
    }

    /// Whether the nodes need the bucket.
    pub fn is_in_use(&self) -> bool {
        self.is_on || self.deleting > 0 || self.in_bucket().files > 0
    }

    /// Whether [`BucketCommand::Index`] has work left. No file moves until then.
    pub fn is_indexing(&self) -> bool {
        self.indexing.is_some()
    }

    /// Refuses another destination while this one has objects.
    ///
    /// # Errors
    /// What has to happen first.
    pub fn check_empty(&self, abandons: bool) -> Result<(), String> {
        let files = self.total(&[Stage::Copying, Stage::Moved, Stage::Returning]).files;
        match (files, self.deleting) {
            (1.., _) => Err(format!(
                "the current bucket still has {files} files; bring them back with to=disk before you change the bucket or the encryption"
            )),
            (_, files @ 1..) if !abandons => Err(format!(
                "the objects of {files} files are still to be deleted from the current bucket; wait, or leave them there with abandon=yes"
            )),
            _ => Ok(()),
        }
    }
}

/// A change from one [`Stage`] to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStep {
    /// The move after the named one may write objects.
    Begin,
    /// All of its objects were read back.
    Finish,
    /// It is given up, since the bucket was turned off.
    Cancel,
    /// The nodes fetch the file.
    BeginReturn,
    /// A majority of the voters has it.
    FinishReturn,
}

/// A change of the setting, or of where files are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketCommand {
    /// Changes the setting, if it still has this version. Without `to`, files return. `abandons` forgets pending deletions.
    Set { version: u64, to: Option<Box<Destination>>, after_ms: u64, abandons: bool },
    /// Internal: applies a stage transition to those of these moves that are in its source stage.
    Step { step: MoveStep, moves: Vec<Move> },
    /// Internal: the objects of these deletions, each named with its [`Deletion::entry`], are gone.
    Deleted(Vec<(u64, Move)>),
    /// Migration: gives the next older files their placements.
    Index,
    /// Ends a restored cluster's use of the old destination. The restore has put the moved files into this one, or on disk.
    /// It reads every placement, so only a restore, which runs offline, issues it.
    Restore(Option<Box<Destination>>),
    /// Changes the destination, if the setting still has this version, and begins a [`Relocation`]. During one, it can only turn back.
    Relocate { version: u64, to: Box<Destination> },
    /// Internal: objects up to `upto`, or all if `None`, were copied to the destination of this settings version.
    Relocated { version: u64, upto: Option<ObjectName> },
}

/// A change of the destination whose objects are still being copied. Readers fall back on the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relocation {
    pub from: Destination,
    /// Up to which object the new destination is verified.
    pub copied: Option<ObjectName>,
}
