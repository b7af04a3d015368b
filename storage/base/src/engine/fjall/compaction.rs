//! Runs the merges that the [layout] selects, one bounded step at a time, concurrently with checkpoints and reads.
//!
//! A step that finds no disk space or file descriptor removes its output and is tried again later. Any other failure
//! ends all writing.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::blobs::Window;
use super::layout::{self, Kind, Layout, Merge, STEP_TABLES, TableSize};
use super::lsm::{self, Item, Result, SeqNo, Table};
use super::tables::Output;
use super::tree::{Tree, Version};
use crate::Fault;
use crate::activity::Activity;
use crate::background::Pace;
use crate::engine::{Compacted, Goal, IsLost};
use crate::fs::is_out_of_space;
use crate::fs::real::is_file_shortage;

/// At this many sorted runs, a checkpoint first compacts. Each slows reads, and fjall cannot reopen more than 255.
pub(super) const MAX_DEPTH: usize = 48;
/// At this many sorted runs, compaction is no longer throttled.
const URGENT_DEPTH: usize = 16;
/// How often the thread checks whether readers have released replaced files.
const RELEASE_POLL: Duration = Duration::from_millis(200);
/// The pause after a step that found no disk space.
const SHORTAGE_PAUSE: Duration = Duration::from_secs(30);

/// Compacts one keyspace.
pub(super) struct Compactor {
    pub(super) tree: Tree,
    table_size: TableSize,
    /// Held during a step.
    step_lock: Mutex<()>,
    /// The number of callers waiting for that lock. While there are any, the running step is not throttled.
    waiting: AtomicUsize,
    closing: AtomicBool,
    /// The background thread's failure.
    failure: OnceLock<String>,
    pub(super) activity: Activity,
}

/// A snapshot of the tables at the start of a step.
struct Plan {
    version: Arc<Version>,
    layout: Layout,
    window: Window,
}

impl Compactor {
    pub(super) fn new(tree: Tree, table_size: TableSize) -> Self {
        let (step_lock, waiting, closing, failure, activity) = Default::default();
        Self { tree, table_size, step_lock, waiting, closing, failure, activity }
    }

    pub(super) fn table_bytes(&self, store_bytes: u64) -> u64 {
        self.table_size.of(store_bytes)
    }

    /// Returns the background thread's error, if any.
    pub(super) fn check(&self) -> std::result::Result<(), Fault> {
        self.tree.check().map_err(super::fault)?;
        self.failure
            .get()
            .map_or(Ok(()), |why| Err(Fault::Engine(format!("compaction failed: {why}"))))
    }

    /// Cancels the running step.
    pub(super) fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
    }

    /// The background thread: compacts whenever it is woken, until the channel closes.
    pub(super) fn run(&self, woken: &Receiver<()>) {
        while !self.closing.load(Ordering::Relaxed) {
            let panicked = |_| Err(io::Error::other("it panicked").into());
            let pause = match catch_unwind(AssertUnwindSafe(|| self.background_step()))
                .unwrap_or_else(panicked)
            {
                Ok(pause) => pause,
                Err(error) if is_shortage(&error) => {
                    tracing::warn!(%error, "compaction waits for disk space or file descriptors");
                    SHORTAGE_PAUSE
                }
                Err(error) => {
                    self.failure.get_or_init(|| error.to_string());
                    return;
                }
            };
            if woken.recv_timeout(pause) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
        }
    }

    /// Runs one step, and returns the delay before the next.
    fn background_step(&self) -> Result<Duration> {
        let step_lock = self.step_lock.lock();
        let _step = self.activity.begin();
        let may_run = !self.is_blocked()? || self.tree.current().depth >= URGENT_DEPTH;
        let has_worked = may_run && self.routine_step()?;
        MutexGuard::unlock_fair(step_lock);
        Ok(match self.tree.remove_replaced()? {
            _ if has_worked => Duration::ZERO,
            0 if may_run => Duration::MAX,
            _ => RELEASE_POLL,
        })
    }

    /// Compacts until there are fewer than `depth` sorted runs, or nothing is due.
    pub(super) fn compact_below(&self, depth: usize) -> Result<()> {
        while self.tree.current().depth >= depth {
            let _turn = self.lock_step();
            if !self.routine_step()? {
                break;
            }
        }
        Ok(())
    }

    /// Drops all tables.
    pub(super) fn clear(&self) -> Result<()> {
        let _turn = self.lock_step();
        let version = self.tree.current();
        self.tree.replace(&version.tables, Vec::new(), Output::new(&version.lsm))?;
        drop(version);
        self.tree.remove_replaced().map(drop)
    }

    /// See [`Engine::compact`](crate::engine::Engine::compact). Only an erasure asks `is_lost`.
    pub(super) fn compact(
        &self,
        from: &[u8],
        goal: Goal,
        is_lost: &IsLost<'_>,
    ) -> Result<Compacted> {
        let step_lock = self.lock_step();
        let compacted = self.compact_range(from, goal, is_lost);
        MutexGuard::unlock_fair(step_lock);
        match compacted {
            Err(error) if is_shortage(&error) => Ok(Compacted::NeedsSpace),
            Ok(Compacted::Done) if self.tree.remove_replaced()? > 0 && goal == Goal::Erasure => {
                Ok(Compacted::HeldByReader)
            }
            other => other,
        }
    }

    fn compact_range(&self, from: &[u8], goal: Goal, is_lost: &IsLost<'_>) -> Result<Compacted> {
        // Later checkpoints are left out, so that they cannot keep this from ending.
        let before = self.tree.current().seqno;
        loop {
            if self.is_blocked()? {
                return Ok(Compacted::HeldByReader);
            }
            let plan = self.plan(before)?;
            if plan.version.blob_files > 0 {
                self.migrate(plan)?;
                return Ok(Compacted::UpTo(from.to_vec()));
            }
            if plan.layout.ranges.is_empty() {
                return Ok(Compacted::Done);
            }
            let range = plan.layout.range_of(from);
            let next = plan.layout.starts.get(range).map(|key| key.to_vec());
            let (merge, is_last) = plan.layout.flatten(range);
            if !is_last {
                self.execute(plan, &[merge], None)?;
                continue;
            }
            if goal == Goal::Erasure {
                if let Some(merge) = self.erasing_merge(merge.inputs, is_lost)? {
                    self.execute(plan, &[merge], Some(is_lost))?;
                }
            } else if self.has_garbage(&merge.inputs, goal)? {
                self.execute(plan, &[merge], None)?;
            }
            return Ok(next.map_or(Compacted::Done, Compacted::UpTo));
        }
    }

    fn has_garbage(&self, tables: &[Table], goal: Goal) -> Result<bool> {
        // A single table of an earlier release may still have a few replaced values.
        if matches!(tables, [table] if !table.has_tombstones()) {
            return Ok(false);
        }
        let (mut all, mut garbage) = (0, 0);
        self.read(tables, &mut |item, is_newest| {
            let bytes = (item.key().len() + item.value().len()) as u64;
            all += bytes;
            garbage += if is_newest && !item.is_tombstone() { 0 } else { bytes };
            Ok(())
        })?;
        Ok(garbage > all / if goal == Goal::Space { 32 } else { 8 })
    }

    /// The merge of a range's tables down to the oldest one with lost content, if any has some. It includes every
    /// version of a deleted key that counts as lost, so that the tombstone can go too.
    fn erasing_merge(&self, mut stack: Vec<Table>, is_lost: &IsLost<'_>) -> Result<Option<Merge>> {
        let (mut newest, mut oldest_lost) = (None::<Item>, SeqNo::MAX);
        self.read(&stack, &mut |item, is_newest| {
            let newest = if is_newest {
                newest.insert(item.clone())
            } else {
                newest.get_or_insert(item.clone())
            };
            let has_lost = || match newest.is_tombstone() {
                true => is_lost(item.key(), None),
                false => {
                    !is_newest
                        && !item.is_tombstone()
                        && is_lost(item.key(), Some((item.value(), newest.value())))
                }
            };
            if item.seqno() < oldest_lost && has_lost() {
                oldest_lost = item.seqno();
            }
            Ok(())
        })?;
        let Some(oldest) = stack.iter().rposition(|table| table.highest_seqno() >= oldest_lost)
        else {
            return Ok(None);
        };
        let kind = if oldest + 1 == stack.len() { Kind::Base } else { Kind::Tier };
        stack.truncate(oldest + 1);
        Ok(Some(Merge { inputs: stack, kind }))
    }

    fn lock_step(&self) -> MutexGuard<'_, ()> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let step_lock = self.step_lock.lock();
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        step_lock
    }

    /// Whether a long reader, such as a backup, holds so many replaced files that another step would exceed the reserve.
    fn is_blocked(&self) -> Result<bool> {
        let allowed = self.table_bytes(self.tree.current().bytes);
        // Ordinary reads end within milliseconds.
        for pause_ms in [1, 4, 16, 64] {
            if self.tree.remove_replaced()? <= allowed {
                return Ok(false);
            }
            std::thread::sleep(Duration::from_millis(pause_ms));
        }
        Ok(true)
    }

    fn plan(&self, before: SeqNo) -> Result<Plan> {
        let version = self.tree.current();
        let table_bytes = self.table_bytes(version.bytes);
        let tables = version.tables.iter().filter(|table| table.highest_seqno() < before);
        let layout = Layout::of(tables.cloned().collect(), table_bytes);
        let window = Window::of(&version, (STEP_TABLES + 1) * table_bytes)?;
        Ok(Plan { version, layout, window })
    }

    /// Returns whether anything was due.
    pub(super) fn routine_step(&self) -> Result<bool> {
        let plan = self.plan(SeqNo::MAX)?;
        match &plan.layout.next_step()[..] {
            [] if plan.version.blob_files == 0 => return Ok(false),
            [] => self.migrate(plan)?,
            merges => self.execute(plan, merges, None)?,
        }
        Ok(true)
    }

    fn migrate(&self, plan: Plan) -> Result<()> {
        let merge = plan.window.table.as_ref().map(|table| plan.layout.rewrite(table));
        self.execute(plan, merge.as_slice(), None)
    }

    /// With `is_lost`, the merge is an [erasing one](Self::erasing_merge).
    fn execute(&self, plan: Plan, merges: &[Merge], is_lost: Option<&IsLost<'_>>) -> Result<()> {
        let old: Vec<Table> = plan.layout.tables().cloned().collect();
        let (mut new, mut output) = (old.clone(), Output::new(&plan.version.lsm));
        for merge in merges {
            self.merge(&plan, merge, is_lost, &mut output)?;
            let is_input = |table: &Table| merge.inputs.iter().any(|it| it.id() == table.id());
            let oldest = new.iter().rposition(is_input).expect("inputs are of the layout");
            new.splice(oldest..oldest, output.open(0)?);
            new.retain(|table| !is_input(table));
        }
        self.tree.replace(&old, new, output)?;
        if plan.version.blob_files > 0 && self.tree.current().blob_files == 0 {
            tracing::info!("the store's migration from blob files is complete");
        }
        drop(plan);
        self.tree.remove_replaced().map(drop)
    }

    fn merge(
        &self,
        plan: &Plan,
        merge: &Merge,
        is_lost: Option<&IsLost<'_>>,
        output: &mut Output,
    ) -> Result<()> {
        let Plan { version, layout, window } = plan;
        let input = layout::bytes(&merge.inputs);
        let table_bytes = match merge.kind {
            Kind::Tier => u64::MAX,
            // Equal parts, with a margin so that no small remainder is left.
            Kind::Base if input > layout.table_bytes => {
                input / input.div_ceil(layout.table_bytes) * 17 / 16
            }
            Kind::Base | Kind::Split => layout.table_bytes * 17 / 16,
        };
        let mut range = 0;
        self.read(&merge.inputs, &mut |item, is_newest| {
            let key = item.key();
            let has_all_versions =
                || merge.kind == Kind::Base || is_lost.is_some_and(|is_lost| is_lost(key, None));
            if !is_newest || item.is_tombstone() && has_all_versions() {
                return Ok(());
            }
            if merge.kind == Kind::Split && layout.starts.get(range).is_some_and(|end| key >= end) {
                range = layout.range_of(key);
                output.end_table()?;
            }
            window.resolve(version, item)?.map_or(Ok(()), |item| output.write(item, table_bytes))
        })?;
        output.end_table()
    }

    /// Visits all items of these tables in key order, each with whether it is the newest of its key.
    fn read(
        &self,
        tables: &[Table],
        visit: &mut dyn FnMut(Item, bool) -> Result<()>,
    ) -> Result<()> {
        let (mut pace, mut previous) = (Pace::here(), None);
        for item in lsm::merged(tables)? {
            if self.closing.load(Ordering::Relaxed) {
                return Err(io::Error::other("the engine is closing").into());
            }
            pace.step(|| {
                self.waiting.load(Ordering::Relaxed) > 0
                    || self.tree.current().depth >= URGENT_DEPTH
            });
            let item = item?;
            let is_newest = previous.as_ref() != Some(item.key());
            previous = Some(item.key().clone());
            visit(item, is_newest)?;
        }
        Ok(())
    }
}

fn is_shortage(error: &lsm::Error) -> bool {
    matches!(error, lsm::Error::Io(error) if is_out_of_space(error) || is_file_shortage(error))
}
