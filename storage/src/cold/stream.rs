//! An outgoing snapshot, read in chunks in the snapshot file format.
//!
//! If the engine supports point-in-time views, the bytes are generated on demand: nothing is written or blocked, and
//! several streams may be read at once. Otherwise they are read from a snapshot file.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::file::{FileKind, Head};
use super::key;
use super::writer::Encoder;
use crate::Fault;
use crate::engine::{ChangeRef, Direction, EngineSnapshot};
use crate::fs::DiskFile;
use crate::model::ShardId;
use crate::planted::{self, Bug};

/// Seek points that a stream keeps, covering 64 MiB or more. Seeking further back restarts from the beginning.
const MAX_SEEK_POINTS: usize = 256;

/// A seek point: the offset, the next key, and the encoder state.
type SeekPoint = (u64, Option<Vec<u8>>, Encoder);

/// The unread remainder of a snapshot.
pub(crate) enum Stream {
    /// Generated on demand.
    Generated(Box<Producer>),
    /// Read from a file, which may since have been unlinked.
    File { file: Arc<dyn DiskFile>, at: u64, len: u64 },
}

/// The state of a snapshot that is generated on demand.
pub(crate) struct Producer {
    content: Box<dyn EngineSnapshot>,
    /// The next engine key; `None` at the end.
    next: Option<Vec<u8>>,
    end: Vec<u8>,
    encoder: Encoder,
    /// The offset of the next byte.
    at: u64,
    /// Seek points: the start, and the most recent positions.
    seek_points: VecDeque<SeekPoint>,
    /// Bytes of engine files consumed so far, and the stream offset at that point. Used to estimate the total length.
    passed: (u64, u64),
    /// Total bytes written by checkpoints when the stream began, and at the last check.
    written: (u64, u64),
}

impl Stream {
    /// Streams one shard of an engine snapshot, given its checkpoint metadata and the bytes that checkpoints have
    /// written so far.
    pub(super) fn of(
        content: Box<dyn EngineSnapshot>,
        shard: ShardId,
        meta: Vec<u8>,
        written: u64,
    ) -> Result<Self, Fault> {
        let encoder = Encoder::begin(FileKind::Snapshot, Head { shard, base: None, meta })?;
        let next = Some(key::stored(shard, key::LOWEST));
        let end = key::stored(shard, key::END);
        Ok(Self::Generated(Box::new(Producer {
            seek_points: [(0, next.clone(), encoder.clone())].into(),
            at: 0,
            passed: (0, 0),
            content,
            next,
            end,
            encoder,
            written: (written, written),
        })))
    }

    /// The bytes that checkpoints have written since the stream began, if any checkpoint ran since the last call.
    pub(super) fn written_since(&mut self, written: u64) -> Option<u64> {
        let Self::Generated(producer) = self else { return None };
        let (began, last_checked) = &mut producer.written;
        (std::mem::replace(last_checked, written) != written).then(|| written - *began)
    }

    /// Seeks to an offset, clamped to the end.
    pub(super) fn seek(&mut self, offset: u64) -> Result<(), Fault> {
        match self {
            Self::Generated(producer) => producer.seek(offset)?,
            Self::File { at, len, .. } => *at = offset.min(*len),
        }
        Ok(())
    }

    /// Estimates its length from the size of the engine's files.
    pub(crate) fn estimated_len(&self, stored: u64) -> u64 {
        match self {
            Self::File { len, .. } => *len,
            Self::Generated(producer) => producer.at.max(match producer.passed {
                (0, _) => stored,
                (passed, at) => (u128::from(stored) * u128::from(at) / u128::from(passed)) as u64,
            }),
        }
    }

    /// Reads up to `size` bytes; empty at the end.
    pub(super) fn next(&mut self, size: usize) -> Result<Vec<u8>, Fault> {
        match self {
            Self::Generated(producer) => producer.next(size),
            Self::File { file, at, len } => {
                let mut part = vec![0; usize::try_from(*len - *at).unwrap_or(size).min(size)];
                file.read_at(*at, &mut part)
                    .map_err(|error| Fault::io("read an exported snapshot", error))?;
                *at += part.len() as u64;
                Ok(part)
            }
        }
    }
}

impl Producer {
    fn next(&mut self, size: usize) -> Result<Vec<u8>, Fault> {
        while self.next.is_some() && self.encoder.ready().len() < size {
            self.encode_more(size)?;
            self.mark();
        }
        let ready = self.encoder.ready();
        let rest = ready.split_off(size.min(ready.len()));
        self.at += ready.len() as u64;
        Ok(std::mem::replace(ready, rest))
    }

    /// Records the end of the encoded data.
    fn mark(&mut self) {
        let ready = std::mem::take(self.encoder.ready());
        let end = self.at + ready.len() as u64;
        self.seek_points.push_back((end, self.next.clone(), self.encoder.clone()));
        *self.encoder.ready() = ready;
        if self.seek_points.len() > MAX_SEEK_POINTS {
            self.seek_points.remove(1);
        }
        let passed = self.content.bytes_before(self.next.as_ref().unwrap_or(&self.end));
        if passed > self.passed.0 {
            self.passed = (passed, end);
        }
    }

    /// The bytes are the same each time, since frames depend only on the content.
    fn seek(&mut self, offset: u64) -> Result<(), Fault> {
        if offset < self.at {
            self.seek_points.retain(|(at, ..)| *at <= offset);
            (self.at, self.next, self.encoder) =
                self.seek_points[self.seek_points.len() - 1].clone();
        }
        while self.at < offset && !self.next((offset - self.at).min(1 << 20) as usize)?.is_empty() {
        }
        Ok(())
    }

    /// Encodes more pairs until `size` bytes are ready or the content ends.
    fn encode_more(&mut self, size: usize) -> Result<(), Fault> {
        let Self { content, next, end, encoder, .. } = self;
        let Some(start) = next.take() else { return Ok(()) };
        let mut pushed = Ok(());
        content.visit(&start, end, Direction::Ascending, &mut |stored, value| {
            if encoder.ready().len() >= size {
                *next = Some(stored.to_vec());
                return ControlFlow::Break(());
            }
            pushed = put(stored, value).map_or(Ok(()), |change| encoder.push(change));
            if pushed.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        pushed?;
        if next.is_none() { encoder.finish() } else { Ok(()) }
    }
}

/// Converts an engine pair to a snapshot change.
pub(super) fn put<'a>(stored: &'a [u8], value: &'a [u8]) -> Option<ChangeRef<'a>> {
    let key = key::bare(stored);
    let left_out = matches!(key.first(), Some(3 | 4)) && planted::is(Bug::SnapshotWithoutDedup);
    (!left_out).then_some(ChangeRef::Put(key, value))
}

impl std::fmt::Debug for Stream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Stream").finish_non_exhaustive()
    }
}
