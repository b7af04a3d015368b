//! Writes journal and snapshot files, in the format of [`file`](super::file).
//!
//! An [`Encoder`] turns changes into frames, which a [`Writer`] writes to a file or a [`Stream`](super::stream::Stream)
//! sends to another node. It buffers only the open frame and unconsumed output.

use std::path::Path;
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::file::{FRAME_HEAD_BYTES, FileKind, Frame, Head, VERSION, frame_checksum};
use crate::engine::ChangeRef;
use crate::fs::{Disk, DiskFile, OpenMode};
use crate::limits::{MAX_FRAME_BYTES, TARGET_FRAME_BYTES};
use crate::{Fault, codec};

/// The variant tag of [`Frame::Changes`].
const CHANGES_VARIANT: u32 = 1;
/// Maximum changes in a frame; it bounds what the encoding adds to keys and values.
const MAX_FRAME_CHANGES: usize = 4_096;

/// Encodes a file sequentially.
#[derive(Clone)]
pub(super) struct Encoder {
    /// Complete frames that the caller has not consumed yet.
    ready: Vec<u8>,
    frames: u64,
    changes: u64,
    hash: Xxh3,
    open: OpenFrame,
}

/// The encoded changes buffered for the current frame.
#[derive(Clone, Default)]
struct OpenFrame {
    changes: usize,
    /// Total bytes of keys and values.
    size: usize,
    bytes: Vec<u8>,
}

impl Encoder {
    /// Starts a file by encoding its header.
    pub(super) fn begin(kind: FileKind, head: Head) -> Result<Self, Fault> {
        let mut ready = kind.magic().to_vec();
        ready.push(VERSION);
        let mut hash = Xxh3::new();
        hash.update(&ready);
        let mut encoder = Self { ready, frames: 0, changes: 0, hash, open: OpenFrame::default() };
        encoder.add_frame(|frame| codec::encode_into(&Frame::Head(head), frame))?;
        Ok(encoder)
    }

    /// Adds a change. Keys must ascend.
    pub(super) fn push(&mut self, change: ChangeRef<'_>) -> Result<(), Fault> {
        let open = &mut self.open;
        codec::encode_into(&change, &mut open.bytes);
        open.size += change.size();
        open.changes += 1;
        if open.changes == MAX_FRAME_CHANGES || open.size >= TARGET_FRAME_BYTES {
            self.close_frame()?;
        }
        Ok(())
    }

    /// Adds the trailer, after which nothing may follow.
    pub(super) fn finish(&mut self) -> Result<(), Fault> {
        self.close_frame()?;
        let trailer = Frame::Trailer {
            frames: self.frames,
            changes: self.changes,
            hash: self.hash.digest128(),
        };
        self.add_frame(|frame| codec::encode_into(&trailer, frame))
    }

    /// The encoded bytes that the caller has not consumed yet.
    pub(super) fn ready(&mut self) -> &mut Vec<u8> {
        &mut self.ready
    }

    /// Encodes the pending changes as a [`Frame::Changes`].
    fn close_frame(&mut self) -> Result<(), Fault> {
        let OpenFrame { changes, mut bytes, .. } = std::mem::take(&mut self.open);
        if changes == 0 {
            return Ok(());
        }
        self.changes += changes as u64;
        self.add_frame(|frame| {
            codec::encode_into(&CHANGES_VARIANT, frame);
            codec::encode_into(&changes, frame);
            frame.extend_from_slice(&bytes);
        })?;
        bytes.clear();
        self.open.bytes = bytes;
        Ok(())
    }

    fn add_frame(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<(), Fault> {
        let start = self.ready.len();
        self.ready.resize(start + FRAME_HEAD_BYTES, 0);
        encode(&mut self.ready);
        let (head, payload) = self.ready[start..].split_at_mut(FRAME_HEAD_BYTES);
        if payload.len() > MAX_FRAME_BYTES {
            let len = payload.len();
            return Err(Fault::invariant(format!(
                "a journal or snapshot with a frame of {len} bytes"
            )));
        }
        let len = (payload.len() as u32).to_le_bytes();
        head[..4].copy_from_slice(&len);
        head[4..].copy_from_slice(&frame_checksum(len, payload).to_le_bytes());
        self.hash.update(&self.ready[start..]);
        self.frames += 1;
        Ok(())
    }
}

/// Writes a file front to back.
pub(super) struct Writer {
    file: Arc<dyn DiskFile>,
    name: String,
    len: u64,
    encoder: Encoder,
}

impl Writer {
    /// Creates the file and writes its header.
    pub(super) fn create(
        disk: &dyn Disk,
        path: &Path,
        kind: FileKind,
        head: Head,
    ) -> Result<Self, Fault> {
        let name = path.display().to_string();
        let file = disk
            .open(path, OpenMode::Truncate)
            .map_err(|error| Fault::io(format!("create {name}"), error))?;
        let mut writer = Self { file, name, len: 0, encoder: Encoder::begin(kind, head)? };
        writer.write_ready()?;
        Ok(writer)
    }

    /// Adds a change. Keys must ascend.
    pub(super) fn push(&mut self, change: ChangeRef<'_>) -> Result<(), Fault> {
        self.encoder.push(change)?;
        self.write_ready()
    }

    /// The bytes written so far.
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Writes the trailer, syncs the file and returns its length. The caller must sync the directory.
    pub(super) fn finish(mut self) -> Result<u64, Fault> {
        self.encoder.finish()?;
        self.write_ready()?;
        self.file.sync().map_err(|error| Fault::io(format!("sync {}", self.name), error))?;
        Ok(self.len)
    }

    fn write_ready(&mut self) -> Result<(), Fault> {
        let ready = self.encoder.ready();
        if !ready.is_empty() {
            self.file
                .write_at(self.len, ready)
                .map_err(|error| Fault::io(format!("write {}", self.name), error))?;
            self.len += ready.len() as u64;
            ready.clear();
        }
        Ok(())
    }
}
