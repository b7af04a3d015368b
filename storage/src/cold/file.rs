//! The file format that checkpoint journals and snapshots share: a head, frames of changes, a trailer.
//!
//! ```text
//! file    magic (8 bytes) | version (1) | frame: head | frame: changes … | frame: trailer
//! frame   length (u32) | crc32c of length and payload (u32) | payload, a bincode Frame
//! head    shard, hash of the meta that a journal builds on, meta
//! trailer frames before it, changes in them, xxh3-128 of every byte before it
//! ```
//!
//! Integers outside payloads are little-endian. A file without its trailer, or with anything behind
//! it, is not whole. Promised: a [`Writer`](super::writer::Writer)'s file is durable (its name is the caller's to sync); a
//! [`Reader`] allocates at most one frame of [`MAX_FRAME_BYTES`], and gives no frame whose checksum,
//! bounds or keys are wrong. Only the end of the file proves what came before: callers that must
//! not act on half a file run [`verify`] first.

use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use super::key;
use crate::engine::{ChangeRef, Sink};
use crate::fs::{Disk, DiskFile, OpenMode};
use crate::limits::{MAX_FRAME_BYTES, MAX_VALUE_BYTES};
use crate::model::ShardId;
use crate::{Fault, codec};

/// Of the file's form and of the tables in it, whose versions go together.
pub(super) const VERSION: u8 = 2;
const MAGIC_BYTES: usize = 8;
const FILE_HEAD_BYTES: usize = MAGIC_BYTES + 1;
pub(super) const FRAME_HEAD_BYTES: usize = 8;

/// What a file is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    /// The changes of one checkpoint, keys strictly ascending.
    Journal,
    /// A shard's whole content: puts only, keys strictly ascending.
    Snapshot,
}

impl FileKind {
    pub(super) fn magic(self) -> &'static [u8; MAGIC_BYTES] {
        match self {
            Self::Journal => b"ROOSTJNL",
            Self::Snapshot => b"ROOSTSNP",
        }
    }
}

/// What a file says of itself before its changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    /// The shard that it belongs to.
    pub(super) shard: ShardId,
    /// For a journal: the hash of the meta of the checkpoint that it builds on.
    pub(super) base: Option<u128>,
    /// The meta that holds once all changes are in place.
    #[serde(with = "serde_bytes")]
    pub(super) meta: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Frame<'a> {
    Head(Head),
    #[serde(borrow)]
    Changes(Vec<ChangeRef<'a>>),
    Trailer {
        frames: u64,
        changes: u64,
        hash: u128,
    },
}

/// A file from its start.
struct Sequential {
    file: Arc<dyn DiskFile>,
    at: u64,
    len: u64,
}

impl Read for Sequential {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = (self.len - self.at).min(buffer.len() as u64) as usize;
        if len > 0 {
            self.file.read_at(self.at, &mut buffer[..len])?;
        }
        self.at += len as u64;
        Ok(len)
    }
}

/// Reads a file front to back, checking it.
pub(super) struct Reader<'a> {
    source: Box<dyn Read + 'a>,
    name: String,
    kind: FileKind,
    head: Head,
    at: u64,
    /// Whether it skipped the start, and so cannot check the trailer.
    is_resumed: bool,
    frames: u64,
    changes: u64,
    hash: Xxh3,
    last_key: Vec<u8>,
    buffer: Vec<u8>,
}

impl<'a> Reader<'a> {
    /// Opens a file and reads its head.
    pub(super) fn open(
        disk: &dyn Disk,
        path: &Path,
        kind: FileKind,
        shard: ShardId,
    ) -> Result<Self, Fault> {
        let name = path.display().to_string();
        let failed = |error| Fault::io(format!("open {name}"), error);
        let file = disk.open(path, OpenMode::Existing).map_err(failed)?;
        let len = file.len().map_err(failed)?;
        Self::new(Box::new(Sequential { file, at: 0, len }), name, kind, shard, 0)
    }

    /// Reads a source that stands at offset `at`: the start, or a frame of a file that was verified before.
    pub(super) fn new(
        source: Box<dyn Read + 'a>,
        name: String,
        kind: FileKind,
        shard: ShardId,
        at: u64,
    ) -> Result<Self, Fault> {
        let mut reader = Self {
            source,
            kind,
            head: Head { shard, base: None, meta: Vec::new() },
            at,
            is_resumed: at > 0,
            frames: 0,
            changes: 0,
            hash: Xxh3::new(),
            last_key: Vec::new(),
            buffer: Vec::new(),
            name,
        };
        if reader.is_resumed {
            return Ok(reader);
        }
        reader.read_file_head()?;
        reader.read_frame()?;
        match codec::decode_bare(&reader.name, &reader.buffer, MAX_FRAME_BYTES)? {
            Frame::Head(head) if head.shard == shard && head.meta.len() <= MAX_VALUE_BYTES => {
                reader.head = head;
                Ok(reader)
            }
            Frame::Head(_) => Err(reader.corrupt("belongs to another shard")),
            _ => Err(reader.corrupt("does not start with its header")),
        }
    }

    /// What the file says of itself.
    pub(super) fn head(&self) -> &Head {
        &self.head
    }

    /// The offset of the next frame.
    pub(super) fn offset(&self) -> u64 {
        self.at
    }

    fn is_at_end(&mut self) -> Result<bool, Fault> {
        self.source.read(&mut [0]).map(|len| len == 0).map_err(|error| self.unreadable(error))
    }

    fn unreadable(&self, error: io::Error) -> Fault {
        match error.kind() {
            ErrorKind::UnexpectedEof => self.corrupt("ends before its trailer"),
            _ => Fault::io(format!("read {}", self.name), error),
        }
    }

    /// Gives the next frame's changes to the sink; `false` once the trailer has confirmed the whole
    /// file.
    pub(super) fn next(&mut self, sink: &mut Sink<'_>) -> Result<bool, Fault> {
        let (frames, hash) = (self.frames, self.hash.digest128());
        self.read_frame()?;
        let buffer = std::mem::take(&mut self.buffer);
        let more = match codec::decode_bare(&self.name, &buffer, MAX_FRAME_BYTES)? {
            Frame::Head(_) => Err(self.corrupt("has a second header")),
            Frame::Changes(changes) => {
                self.check_changes(&changes)?;
                self.changes += changes.len() as u64;
                changes.into_iter().try_for_each(sink)?;
                Ok(true)
            }
            Frame::Trailer { .. } if !self.is_at_end()? => {
                Err(self.corrupt("has data after its trailer"))
            }
            Frame::Trailer { frames: f, changes: c, hash: h }
                if !self.is_resumed && (f, c, h) != (frames, self.changes, hash) =>
            {
                Err(self.corrupt("does not match its trailer"))
            }
            Frame::Trailer { .. } => Ok(false),
        };
        self.buffer = buffer;
        more
    }

    fn read_file_head(&mut self) -> Result<(), Fault> {
        self.read(FILE_HEAD_BYTES)?;
        let (magic, version) = self.buffer.split_at(MAGIC_BYTES);
        if magic != self.kind.magic() {
            return Err(self.corrupt("has an invalid file signature"));
        }
        if version != [VERSION] {
            let (what, found) = (self.name.clone(), version[0]);
            return Err(Fault::Version { what, found, supported: VERSION });
        }
        Ok(())
    }

    /// Fills the buffer with the next frame's payload.
    fn read_frame(&mut self) -> Result<(), Fault> {
        self.read(FRAME_HEAD_BYTES)?;
        let word = |at: usize| {
            let mut word = [0; 4];
            word.copy_from_slice(&self.buffer[at..at + 4]);
            word
        };
        let (len, checksum) = (word(0), u32::from_le_bytes(word(4)));
        let size = u32::from_le_bytes(len) as usize;
        if size > MAX_FRAME_BYTES {
            return Err(self.corrupt("has a frame that exceeds the size limit"));
        }
        self.read(size)?;
        if frame_checksum(len, &self.buffer) != checksum {
            return Err(self.corrupt("has a frame with a wrong checksum"));
        }
        self.frames += 1;
        Ok(())
    }

    /// Fills the buffer with the next `size` bytes.
    fn read(&mut self, size: usize) -> Result<(), Fault> {
        self.buffer.resize(size, 0);
        self.source.read_exact(&mut self.buffer).map_err(|error| self.unreadable(error))?;
        self.hash.update(&self.buffer);
        self.at += size as u64;
        Ok(())
    }

    fn check_changes(&mut self, changes: &[ChangeRef<'_>]) -> Result<(), Fault> {
        let puts_only = self.kind == FileKind::Snapshot;
        let mut last_key = self.last_key.as_slice();
        for change in changes {
            key::check(*change).map_err(|_| self.corrupt("has a key or a value out of bounds"))?;
            let wrong = puts_only && matches!(change, ChangeRef::Delete(_));
            if wrong || change.key() <= last_key {
                return Err(self.corrupt("is not an ascending list of keys and values"));
            }
            last_key = change.key();
        }
        self.last_key = last_key.to_vec();
        Ok(())
    }

    fn corrupt(&self, how: &str) -> Fault {
        Fault::corrupt(format!("{} {how}", self.name))
    }
}

/// Reads a file to its end, to know that it is whole; returns its head and length.
pub(super) fn verify(
    disk: &dyn Disk,
    path: &Path,
    kind: FileKind,
    shard: ShardId,
) -> Result<(Head, u64), Fault> {
    let mut reader = Reader::open(disk, path, kind, shard)?;
    while reader.next(&mut |_| Ok(()))? {}
    Ok((reader.head().clone(), reader.offset()))
}

pub(super) fn frame_checksum(len: [u8; 4], payload: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&len), payload)
}
