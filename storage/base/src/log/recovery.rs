//! Log recovery from the segments on disk.
//!
//! Segments are replayed in order, and each must continue its predecessor exactly: number, frame sequence, digest and
//! state. Only what a crash can leave is repaired:
//!
//! - The newest file has no header, or a recycled file's old one, and no frame that continues the log. It was being
//!   created, and is removed.
//! - The newest segment ends in bytes that are neither a frame nor the end marker, and no later frame follows. This torn
//!   write was never acknowledged, and is truncated.
//! - Segments from an interrupted purge remain, perhaps with gaps. They are removed.
//!
//! Everything else is [`Fault::Corrupt`], with file and offset, also a missing newest segment. One case is ambiguous: corruption of only the newest
//! frame looks like a torn write, and loses that frame.
//!
//! Data that was read may not be durable: a killed process leaves it in the page cache, and a failed sync leaves it
//! there marked clean. So the newest segment is rewritten in place and synced before use. Older ones were synced before
//! their successors were created.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::LogState;
use super::format::{
    FIRST_SALT, FRAME_HEADER_BYTES, FrameHeader, HEADER_BYTES, Invalid, RECORD_HEADER_BYTES,
    Record, SegmentHeader, VERSION, chain,
};
use super::index::{Index, Location};
use super::ledger::Ledger;
use super::segment::{Blank, Reader, Segments};
use crate::Fault;
use crate::Gather as _;
use crate::fs::DiskFile;

/// The segment that is written to.
#[derive(Debug)]
pub(super) struct Active {
    pub(super) number: u32,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) salt: u64,
    /// The offset of the next frame.
    pub(super) offset: u64,
    /// The file's length.
    pub(super) len: u64,
}

/// A segment's open file, and its length in bytes.
pub(super) type OpenSegment = (Arc<dyn DiskFile>, u64);

/// A recovered log, ready for writing.
#[derive(Debug)]
pub(super) struct Recovered {
    pub(super) index: Index,
    pub(super) ledger: Ledger,
    pub(super) segments: BTreeMap<u32, OpenSegment>,
    pub(super) active: Active,
    pub(super) next_sequence: u64,
    /// The digest of all frames.
    pub(super) chain: u64,
    /// Files of purged segments, available for reuse.
    pub(super) retired: Vec<Blank>,
}

/// Replays the log, and repairs what a crash left.
pub(super) fn recover(segments: &Segments, cache_bytes: usize) -> Result<Recovered, Fault> {
    let mut numbers = segments.list()?;
    let unfinished = take_unfinished(segments, &mut numbers)?;
    let marked = segments.marked()?;
    if numbers.last().copied().unwrap_or(0) < marked {
        let what = unfinished.map_or("the log's newest file is missing", |it| it.what);
        return Err(segments.corrupt(marked, 0, what));
    }
    let recovered = replay(segments, &numbers, unfinished, cache_bytes)?;
    if marked < recovered.active.number {
        segments.mark(marked, recovered.active.number)?;
    }
    Ok(recovered)
}

fn replay(
    segments: &Segments,
    numbers: &[u32],
    unfinished: Option<Unfinished>,
    cache_bytes: usize,
) -> Result<Recovered, Fault> {
    let Some(&newest) = numbers.last() else {
        return create_empty_log(segments, unfinished, cache_bytes);
    };
    let run = numbers.len() - consecutive_suffix_len(numbers);
    let (leftover, live) = numbers.split_at(run);
    let mut replay = Replay::begin(segments, live[0], cache_bytes)?;
    for &number in &live[..live.len() - 1] {
        replay.replay_segment(number)?;
    }
    let (reader, salt, offset) = replay.replay_segment(newest)?;
    let active = Active { number: newest, file: reader.file.clone(), salt, offset, len: 0 };
    if let Some(unfinished) = unfinished {
        remove_unfinished(&replay, unfinished)?;
    }
    let active = repair_tail(&replay, reader, unfinished.is_some(), active)?;
    replay.check_no_hole(live[0])?;
    replay.finish(active, leftover)
}

/// The invalid header of an incompletely created last segment.
#[derive(Debug, Clone, Copy)]
struct Unfinished {
    number: u32,
    what: &'static str,
}

/// Removes the newest segment number from the list if its file appears incompletely created.
fn take_unfinished(
    segments: &Segments,
    numbers: &mut Vec<u32>,
) -> Result<Option<Unfinished>, Fault> {
    let Some(&number) = numbers.last() else { return Ok(None) };
    let mut reader = segments.reader(number)?;
    let what = match SegmentHeader::decode(header_block(&mut reader)?) {
        Err(Invalid::Bytes(what)) => what,
        Ok(header) if header.number < number => "the header of an older segment",
        Ok(_) | Err(Invalid::Version(_)) => return Ok(None),
    };
    let before = numbers.iter().rev().nth(1).copied().unwrap_or(0);
    // A log's first segment never uses a recycled file.
    if number - before > 1 || (number == 1 && reader.has_bytes_from(HEADER_BYTES)?) {
        return Err(segments.corrupt(number, 0, what));
    }
    numbers.pop();
    Ok(Some(Unfinished { number, what }))
}

/// Removes an unfinished file. One that continues the log does not count as unfinished.
fn remove_unfinished(replay: &Replay<'_>, unfinished: Unfinished) -> Result<(), Fault> {
    let Unfinished { number, what } = unfinished;
    let before = replay.next_sequence - 1;
    let mut reader = replay.segments.reader(number)?;
    match reader.later_frame(HEADER_BYTES, before, replay.chain)? {
        Some(_) => Err(replay.segments.corrupt(number, 0, what)),
        None => replay.segments.remove(&[number]),
    }
}

fn header_block<'a>(reader: &'a mut Reader<'_>) -> Result<&'a [u8], Fault> {
    let block_len = usize::try_from(HEADER_BYTES).expect("a header block is small");
    let block = reader.at(0, block_len)?;
    Ok(&block[..block.len().min(block_len)])
}

/// The length of the consecutive run at the end of `numbers`.
fn consecutive_suffix_len(numbers: &[u32]) -> usize {
    let breaks = numbers.windows(2).rposition(|pair| pair[0] + 1 != pair[1]);
    numbers.len() - breaks.map_or(0, |at| at + 1)
}

/// Initializes a log that was never written to.
fn create_empty_log(
    segments: &Segments,
    unfinished: Option<Unfinished>,
    cache_bytes: usize,
) -> Result<Recovered, Fault> {
    if let Some(Unfinished { number, .. }) = unfinished {
        segments.remove(&[number])?;
    }
    let header = SegmentHeader {
        number: 1,
        first_sequence: 1,
        salt: FIRST_SALT,
        state: LogState::default(),
    };
    let (file, len) = segments.create(&header, 0)?;
    segments.allocate(header.number, &*file, HEADER_BYTES)?;
    Ok(Recovered {
        index: Index::new(LogState::default(), cache_bytes),
        ledger: Ledger::default(),
        segments: [(1, (file.clone(), len))].into_iter().gather(),
        active: Active { number: 1, file, salt: FIRST_SALT, offset: HEADER_BYTES, len },
        next_sequence: 1,
        chain: FIRST_SALT,
        retired: Vec::new(),
    })
}

/// Cuts a torn tail off the newest segment, and makes all of it durable.
fn repair_tail(
    replay: &Replay<'_>,
    mut reader: Reader<'_>,
    sealed: bool,
    mut active: Active,
) -> Result<Active, Fault> {
    let Active { number, salt, offset, .. } = active;
    let segments = replay.segments;
    let failed = |source| segments.io("repair", number, source);
    if let Some(later) = reader.later_frame(offset, replay.next_sequence, salt)? {
        let what = format!(
            "frame {} can't be read, but a later one at byte {later} can",
            replay.next_sequence
        );
        return Err(segments.corrupt(number, offset, what));
    }
    let torn = !reader.ends_at(offset)?;
    if torn && sealed {
        let what = "no frame, in a segment that was complete when the next was begun";
        return Err(segments.corrupt(number, offset, what));
    }
    let has_trailing_bytes = reader.has_bytes_from(offset)?;
    reader.rewrite(offset)?;
    if torn {
        tracing::warn!(segment = number, offset, "truncating a write that a crash interrupted");
    }
    if has_trailing_bytes {
        active.file.set_len(offset).map_err(failed)?;
    }
    active.len = segments.allocate(number, &*active.file, offset)?;
    active.file.sync().map_err(failed)?;
    segments.sync_dir()?;
    Ok(active)
}

struct Replay<'a> {
    segments: &'a Segments,
    index: Index,
    ledger: Ledger,
    open: BTreeMap<u32, OpenSegment>,
    next_sequence: u64,
    chain: u64,
    /// Where the frames of the newest replayed segment end.
    end: Option<(u32, u64)>,
}

impl<'a> Replay<'a> {
    /// Starts from what the oldest segment's header says.
    fn begin(segments: &'a Segments, oldest: u32, cache_bytes: usize) -> Result<Self, Fault> {
        let header = read_header(segments, &mut segments.reader(oldest)?, oldest)?;
        Ok(Self {
            segments,
            index: Index::new(header.state.clone(), cache_bytes),
            ledger: Ledger::new(header.state),
            open: BTreeMap::new(),
            next_sequence: header.first_sequence,
            chain: header.salt,
            end: None,
        })
    }

    /// Replays one segment; gives its salt, and where its frames end.
    fn replay_segment(&mut self, number: u32) -> Result<(Reader<'a>, u64, u64), Fault> {
        let mut reader = self.segments.reader(number)?;
        let header = read_header(self.segments, &mut reader, number)?;
        self.check_continues(&header)?;
        let mut offset = HEADER_BYTES;
        while let Some(frame_len) = self.replay_frame(&mut reader, &header, offset)? {
            offset += frame_len as u64;
        }
        let len = reader.file.len().map_err(|source| self.segments.io("read", number, source))?;
        self.open.insert(number, (reader.file.clone(), len));
        self.end = Some((number, offset));
        Ok((reader, header.salt, offset))
    }

    fn check_continues(&self, header: &SegmentHeader) -> Result<(), Fault> {
        let expected = SegmentHeader {
            number: header.number,
            first_sequence: self.next_sequence,
            salt: self.chain,
            state: self.ledger.state().clone(),
        };
        if *header == expected {
            return Ok(());
        }
        let SegmentHeader { number, first_sequence, .. } = *header;
        match self.end {
            Some((before, end)) if first_sequence > self.next_sequence => {
                let lost = self.next_sequence;
                let what = format!(
                    "frame {lost} can't be read, but segment {number} begins with frame {first_sequence}"
                );
                Err(self.segments.corrupt(before, end, what))
            }
            _ => Err(self.segments.corrupt(
                number,
                0,
                "the segment does not continue the one before it",
            )),
        }
    }

    /// Replays the frame at `offset`, if there is a whole one; gives its length.
    fn replay_frame(
        &mut self,
        reader: &mut Reader<'_>,
        segment: &SegmentHeader,
        offset: u64,
    ) -> Result<Option<usize>, Fault> {
        let bytes = reader.at(offset, FRAME_HEADER_BYTES)?;
        let Some(header) = FrameHeader::decode(bytes, segment.salt) else { return Ok(None) };
        let len = FRAME_HEADER_BYTES + header.body_len;
        let bytes = reader.at(offset, len)?;
        let Some(frame) = bytes.get(..len) else { return Ok(None) };
        let Ok(records) = decode_records(frame) else { return Ok(None) };
        if header.sequence != self.next_sequence {
            let what =
                format!("frame {} where frame {} belongs", header.sequence, self.next_sequence);
            return Err(self.segments.corrupt(segment.number, offset, what));
        }
        self.next_sequence += 1;
        self.chain = chain(self.chain, frame);
        for (at, len, record) in records {
            let offset = offset + at as u64;
            let location = Location {
                segment: segment.number,
                offset: u32::try_from(offset).expect("segments stay below 4 GiB"),
                len: u32::try_from(len).expect("records stay below 4 GiB"),
            };
            self.replay_record(record, location)?;
        }
        Ok(Some(len))
    }

    fn replay_record(&mut self, record: Record, location: Location) -> Result<(), Fault> {
        let corrupt =
            |what| self.segments.corrupt(location.segment, u64::from(location.offset), what);
        self.ledger.apply(&record, location.segment).map_err(corrupt)?;
        match record {
            Record::Entry(entry) => {
                let index = entry.position.index;
                let ticket = self.index.append(&[entry])?;
                self.index.written(index, ticket, location);
                self.index.evict();
            }
            Record::Vote(vote) => self.index.set_vote(vote)?,
            Record::Truncate(last) => self.index.truncate_after(last),
            Record::Purge(position) => self.index.purge(position),
            Record::Committed(committed) => self.index.set_committed(committed),
        }
        Ok(())
    }

    /// Everything above the newest purged entry must be here.
    fn check_no_hole(&self, oldest: u32) -> Result<(), Fault> {
        let Some(missing) = self.ledger.missing() else { return Ok(()) };
        let what = format!("entries up to index {missing} are missing and were not purged");
        Err(self.segments.corrupt(oldest, 0, what))
    }

    fn finish(mut self, active: Active, leftover: &[u32]) -> Result<Recovered, Fault> {
        let needed = self.ledger.oldest_needed().unwrap_or(active.number);
        let mut kept = self.open.split_off(&needed);
        kept.insert(active.number, (active.file.clone(), active.len));
        let removed: Vec<u32> = leftover.iter().chain(self.open.keys()).copied().collect();
        self.segments.remove(&removed)?;
        // Their names are durable: the folder was synced with the active segment.
        let retired = self.segments.retired()?;
        Ok(Recovered {
            index: self.index,
            ledger: self.ledger,
            segments: kept,
            active,
            next_sequence: self.next_sequence,
            chain: self.chain,
            retired,
        })
    }
}

fn read_header(
    segments: &Segments,
    reader: &mut Reader<'_>,
    number: u32,
) -> Result<SegmentHeader, Fault> {
    match SegmentHeader::decode(header_block(reader)?) {
        Ok(header) if header.number == number => Ok(header),
        Ok(header) => {
            Err(segments.corrupt(number, 0, format_args!("this is segment {}", header.number)))
        }
        Err(Invalid::Bytes(what)) => Err(segments.corrupt(number, 0, what)),
        Err(Invalid::Version(found)) => {
            let what = segments.path(number).display().to_string();
            Err(Fault::Version { what, found, supported: VERSION })
        }
    }
}

/// A complete frame's records, each with its offset and length.
fn decode_records(frame: &[u8]) -> Result<Vec<(usize, usize, Record)>, Invalid> {
    let mut records = Vec::new();
    let mut at = FRAME_HEADER_BYTES;
    while at < frame.len() {
        let (record, len) = Record::decode(&frame[at..])?;
        debug_assert!(len >= RECORD_HEADER_BYTES, "decoding always moves on");
        records.push((at, len, record));
        at += len;
    }
    Ok(records)
}
