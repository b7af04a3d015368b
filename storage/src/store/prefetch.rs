//! Lets a node read from the disk what an entry needs, concurrently and before the entry is applied.
//!
//! A [dry run](crate::cold::dry_run) of the entry's [lookups](super::needs) lists the reads that memory cannot answer. The
//! caller makes them on many threads, and repeats both steps, since one record names the next. While reads are fast, the first
//! pass makes them itself. All of this only fills a cache:
//! `apply` reads whatever is still missing, and has the same result.

use std::sync::atomic::Ordering;

use super::tx::Tx;
use super::{Applied, Payload, Store, View, needs};
use crate::cold::{Permit, Read, count_lacking, dry_run, dry_run_with};
use crate::command::{Batch, Command};
use crate::model::LogPosition;
use crate::{Fault, codec};

/// A read from the disk that [`Store::prefetch`] makes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ColdRead(Read);

/// Entries that are about to be applied.
#[derive(Debug)]
pub struct Upcoming {
    /// In order, with whether each of their commands may still lack a read.
    entries: Vec<(Batch, Vec<bool>)>,
    /// The reads that all rounds have listed.
    listed: usize,
}

impl Upcoming {
    /// Skips entries that do not decode, which `apply` reports.
    pub fn of<'a>(payloads: impl IntoIterator<Item = Payload<'a>>) -> Self {
        let batches = payloads.into_iter().filter_map(|payload| match payload {
            Payload::Batch(bytes) => codec::decode_batch(bytes).ok(),
            Payload::Blank | Payload::Membership(_) => None,
        });
        let all_open = |batch: Batch| {
            let open = vec![true; batch.commands.len()];
            (batch, open)
        };
        Self { entries: batches.map(all_open).collect(), listed: 0 }
    }
}

/// Reads from the engine since the store was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ColdReadCounts {
    /// Those made for entries before they were applied.
    pub prefetched: u64,
    /// Those that `apply` had to make itself, one after another.
    pub missed: u64,
}

impl Store {
    /// Like [`Self::apply`], but first makes the entry's reads, for as long as `may_read` allows. That takes one pass over the
    /// lookups, where the rounds take three or more. If a read is left, it applies nothing and returns `None`.
    ///
    /// # Errors
    /// Those of [`Self::apply`].
    pub fn try_apply(
        &self,
        position: LogPosition,
        payload: Payload<'_>,
        may_read: impl FnMut() -> bool + 'static,
    ) -> Result<Option<Applied>, Fault> {
        self.apply_if(position, payload, Some(Box::new(may_read)))
    }

    /// The next reads that these entries need. It skips the commands that needed none before. Waits for an entry that is being applied.
    ///
    /// Entries after the first are given up once their reads would push the earlier ones out of the cache.
    pub fn reads_for(&self, upcoming: &mut Upcoming) -> Vec<ColdRead> {
        let mut ledger = self.applier.lock();
        let mut tx = self.begin(&mut ledger);
        let space = self.cold.prefetch_capacity().saturating_sub(upcoming.listed);
        let (mut reads, mut kept) = (Vec::new(), 0);
        for (batch, open) in &mut upcoming.entries {
            if kept > 0 && reads.len() >= space {
                break;
            }
            kept += 1;
            reads.append(&mut lacking(
                &mut tx,
                batch,
                Box::new(|| false),
                &mut |index, look_up| {
                    let before = count_lacking();
                    if open[index] {
                        look_up();
                    }
                    open[index] = count_lacking() > before;
                },
            ));
        }
        upcoming.entries.truncate(kept);
        let reads = distinct(reads);
        upcoming.listed += reads.len();
        reads
    }

    /// The reads that [`View::fan_out`] needs for these commands.
    pub fn reads_for_fan_out(&self, commands: &[Command]) -> Vec<ColdRead> {
        let reads = self.try_view(|view| {
            Ok(dry_run(|| commands.iter().for_each(|command| drop(view.fan_out(command)))))
        });
        distinct(reads.and_then(Result::ok).unwrap_or_default())
    }

    /// A small query's result, if it needs neither the engine nor to wait, and succeeds. `ask` may also decline.
    pub fn view_if_cached<T>(
        &self,
        ask: impl FnOnce(&View<'_>) -> Result<Option<T>, Fault>,
    ) -> Option<T> {
        let found = self.try_view(|view| {
            let mut found = None;
            let lacking = dry_run(|| found = ask(view).ok().flatten());
            Ok(found.filter(|_| lacking.is_empty()))
        });
        found?.ok()?
    }

    /// Makes a read and keeps its result in memory. A fault stops the store, as in any query.
    pub fn prefetch(&self, read: &ColdRead) {
        self.prefetched.fetch_add(1, Ordering::Relaxed);
        let _ = self.try_view(|view| view.cold.prefetch(&read.0));
    }

    /// How many reads from the engine entries have needed.
    pub fn cold_reads(&self) -> ColdReadCounts {
        ColdReadCounts {
            prefetched: self.prefetched.load(Ordering::Relaxed),
            missed: self.missed.load(Ordering::Relaxed),
        }
    }
}

/// Whether memory has all that a batch needs, after the reads that are permitted.
pub(super) fn is_ready(tx: &mut Tx<'_>, batch: &Batch, permit: Permit) -> bool {
    let mut until_one_lacks = |_, look_up: &mut dyn FnMut()| {
        if count_lacking() == 0 {
            look_up();
        }
    };
    lacking(tx, batch, permit, &mut until_one_lacks).is_empty()
}

fn lacking(
    tx: &mut Tx<'_>,
    batch: &Batch,
    permit: Permit,
    select: &mut dyn FnMut(usize, &mut dyn FnMut()),
) -> Vec<Read> {
    let counted = tx.ledger.read.get();
    let reads = dry_run_with(permit, || needs::look_up(tx, batch, select));
    tx.ledger.read.set(counted);
    reads
}

fn distinct(mut reads: Vec<Read>) -> Vec<ColdRead> {
    reads.sort_unstable();
    reads.dedup();
    reads.into_iter().map(ColdRead).collect()
}
