//! The log's writer thread, with group commit.
//!
//! It drains the queue into a frame, writes and syncs it, and then notifies the callers in order. Calls that arrive
//! during a sync share the next one.
//!
//! The first error stops it permanently. After a failed write or sync the disk's content is unknown, so nothing is
//! retried, and all pending and later calls get the fault.

use std::sync::Arc;
use std::time::Duration;

use super::format::{
    FRAME_HEADER_BYTES, FrameHeader, HEADER_BYTES, MAX_FRAME_BYTES, Record, SegmentHeader, chain,
    end_of_write,
};
use super::index::Location;
use super::ledger::Ledger;
use super::queue::Call;
use super::recovery::{Active, OpenSegment};
use super::segment::Segments;
use super::spare::Spares;
use super::{Done, Shared};
use crate::Fault;
use crate::planted::{self, Bug};

/// Files retired at a time, since each may be slow.
const RETIRED_AT_ONCE: usize = 8;

/// A frame's buffer is kept up to this size, in bytes.
const KEPT_BUFFER_BYTES: usize = 1024 * 1024;

pub(super) struct Writer {
    shared: Arc<Shared>,
    segments: Segments,
    active: Active,
    ledger: Ledger,
    next_sequence: u64,
    chain: u64,
    /// The frame being built, with space for its header; empty if there is none.
    frame: Vec<u8>,
    /// The index, ticket and future location of each entry in the frame.
    locations: Vec<(u64, u64, Location)>,
    /// Callbacks to run once the frame is durable.
    waiting: Vec<Done>,
    /// Whether the frame holds a purge or a truncation, after which old segments may have no entries.
    purging: bool,
    /// Whether a durable purge may have made segments removable.
    retiring: bool,
    /// Preallocated files, if enabled, for when there are no recycled ones.
    spares: Option<Spares>,
}

impl Writer {
    /// Creates a writer that resumes where recovery ended. The rest of the recovered state goes to the caller.
    pub(super) fn new(
        shared: Arc<Shared>,
        segments: Segments,
        active: Active,
        ledger: Ledger,
        (next_sequence, chain): (u64, u64),
    ) -> Self {
        Self {
            shared,
            segments,
            active,
            ledger,
            next_sequence,
            chain,
            frame: Vec::new(),
            locations: Vec::new(),
            waiting: Vec::new(),
            purging: false,
            retiring: false,
            spares: None,
        }
    }

    /// Starts a thread that preallocates segment files.
    pub(super) fn prepare_ahead(&mut self) {
        self.spares = Spares::start(self.segments.clone(), self.shared.preallocation.clone());
        if self.shared.retired_count() == 0
            && let Some(spares) = &mut self.spares
        {
            spares.request(Duration::ZERO);
        }
    }

    /// Writes until the queue is closed and empty, or a fault.
    pub(super) fn run(mut self) {
        while let Some(calls) = self.shared.queue.take() {
            self.write(calls);
        }
    }

    /// Writes the queued records if any must be durable, without waiting for more.
    pub(super) fn write_waiting(&mut self) {
        if let Some(calls) = self.shared.queue.try_take() {
            self.write(calls);
        }
    }

    fn write(&mut self, calls: Vec<Call>) {
        let mut calls = calls.into_iter();
        let written = calls
            .try_for_each(|call| self.stage(call))
            .and_then(|()| self.flush())
            .and_then(|()| self.retire_while_idle());
        if let Err(fault) = written {
            self.stop(fault, calls);
        }
    }

    /// Adds a call's records to the frame, flushing it first if they do not fit.
    fn stage(&mut self, call: Call) -> Result<(), Fault> {
        let Call { records, mut first_ticket, seals, done } = call;
        let staged = records.iter().try_for_each(|record| {
            let ticket = first_ticket;
            first_ticket += u64::from(matches!(record, Record::Entry(_)));
            self.stage_record(record, ticket)
        });
        let staged = staged.and_then(|()| if seals { self.seal() } else { Ok(()) });
        self.waiting.extend(done);
        staged
    }

    fn seal(&mut self) -> Result<(), Fault> {
        self.flush()?;
        while let Some(blank) = self.shared.take_retired() {
            self.segments.remove_blank(blank)?;
        }
        self.begin_segment(0)?;
        self.shared.inner.lock().sealed_below = self.active.number;
        // The sealed segments may be purged already.
        self.retiring = true;
        Ok(())
    }

    fn stage_record(&mut self, record: &Record, ticket: u64) -> Result<(), Fault> {
        let len = record.encoded_len();
        let space = usize::try_from(self.active.len - self.active.offset).unwrap_or(usize::MAX);
        if !self.frame.is_empty() && self.frame.len() + len > space.min(MAX_FRAME_BYTES) {
            self.flush()?;
        }
        if self.frame.is_empty() {
            self.begin_frame(len)?;
        }
        if let Record::Entry(entry) = record {
            let offset = self.active.offset + self.frame.len() as u64;
            let location = Location {
                segment: self.active.number,
                offset: u32::try_from(offset).expect("segments stay below 4 GiB"),
                len: u32::try_from(len).expect("records stay below 4 GiB"),
            };
            self.locations.push((entry.position.index, ticket, location));
        }
        self.purging |= matches!(record, Record::Purge(_) | Record::Truncate(_));
        record.encode(&mut self.frame);
        self.ledger.apply(record, self.active.number).map_err(Fault::misuse)
    }

    /// Begins a frame with a record of `record_len` bytes, in the next segment if it must.
    fn begin_frame(&mut self, record_len: usize) -> Result<(), Fault> {
        if self.active.offset + (FRAME_HEADER_BYTES + record_len) as u64 > self.active.len {
            self.begin_segment(record_len)?;
        }
        self.frame.resize(FRAME_HEADER_BYTES, 0);
        Ok(())
    }

    fn begin_segment(&mut self, record_len: usize) -> Result<(), Fault> {
        let header = SegmentHeader {
            number: self.active.number.checked_add(1).expect("2³² segments are never filled"),
            first_sequence: self.next_sequence,
            salt: self.chain,
            state: self.ledger.state().clone(),
        };
        let (file, len) = self.create_segment(&header, record_len)?;
        self.segments.mark(self.active.number, header.number)?;
        self.shared.add_segment(header.number, file.clone(), len);
        let SegmentHeader { number, salt, .. } = header;
        self.active = Active { number, file, salt, offset: HEADER_BYTES, len };
        Ok(())
    }

    fn create_segment(
        &mut self,
        header: &SegmentHeader,
        record_len: usize,
    ) -> Result<OpenSegment, Fault> {
        if !self.segments.fits(record_len) {
            return self.segments.create(header, record_len);
        }
        let blank = self.shared.take_retired().or_else(|| self.spares.as_mut()?.take());
        let created = match blank {
            Some(blank) => self.segments.create_from(header, blank)?,
            None => self.segments.create(header, record_len)?,
        };
        if let Some(spares) = &mut self.spares {
            spares.next_segment(self.shared.retired_count() == 0);
        }
        Ok(created)
    }

    /// Syncs the frame and notifies the waiters.
    fn flush(&mut self) -> Result<(), Fault> {
        if !self.frame.is_empty() {
            self.write_frame()?;
        }
        for done in self.waiting.drain(..) {
            done(Ok(()));
        }
        if std::mem::take(&mut self.purging) || self.retiring {
            self.retire_purged()?;
        }
        Ok(())
    }

    /// Retires purged segments until a call arrives that must be durable.
    fn retire_while_idle(&mut self) -> Result<(), Fault> {
        while self.retiring && !self.shared.queue.is_urgent() {
            self.retire_purged()?;
        }
        Ok(())
    }

    fn write_frame(&mut self) -> Result<(), Fault> {
        let Active { number, salt, offset, len, .. } = self.active;
        FrameHeader::seal(&mut self.frame, self.next_sequence, salt);
        let frame_len = self.frame.len();
        let end = end_of_write(offset + frame_len as u64, len);
        self.frame.resize(usize::try_from(end - offset).expect("frames stay below 4 GiB"), 0);
        let written = self.active.file.write_at(offset, &self.frame);
        written.map_err(|source| self.segments.io("write", number, source))?;
        self.frame.truncate(frame_len);
        if !planted::is(Bug::SkipFsync) {
            let synced = self.shared.syncs.time(|| self.active.file.sync());
            synced.map_err(|source| self.segments.io("sync", number, source))?;
        }
        self.next_sequence += 1;
        self.chain = chain(self.chain, &self.frame);
        self.active.offset += self.frame.len() as u64;
        self.shared.note_written(self.locations.drain(..), self.frame.len());
        self.frame.clear();
        self.frame.shrink_to(KEPT_BUFFER_BYTES);
        Ok(())
    }

    /// Retires some segments without live entries. Their purge is already durable.
    fn retire_purged(&mut self) -> Result<(), Fault> {
        let needed = self.ledger.oldest_needed().unwrap_or(self.active.number);
        let purged = self.shared.forget_segments_below(needed, RETIRED_AT_ONCE);
        self.retiring = purged.len() == RETIRED_AT_ONCE;
        let sealed_below = self.shared.inner.lock().sealed_below;
        let has_sealed = purged.first().is_some_and(|(number, _)| *number < sealed_below);
        let max_kept = if has_sealed {
            0
        } else {
            self.segments.recycle_capacity(self.shared.retired_count())
        };
        self.shared.add_retired(self.segments.retire(purged, max_kept)?);
        Ok(())
    }

    fn stop(&mut self, fault: Fault, rest: impl Iterator<Item = Call>) {
        let reason = self.shared.stop(&fault);
        // Closed by now, so that taking never waits.
        let later = std::iter::from_fn(|| self.shared.queue.take()).flatten();
        let waiting = self.waiting.drain(..).chain(rest.chain(later).filter_map(|call| call.done));
        let mut fault = Some(fault);
        for done in waiting {
            done(Err(fault.take().unwrap_or_else(|| Fault::Stopped(reason.clone()))));
        }
    }
}

impl Drop for Writer {
    /// A panicking callback must not leave other callers blocked on a full queue.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.shared.stop(&Fault::misuse("a callback of the log panicked"));
        }
    }
}
