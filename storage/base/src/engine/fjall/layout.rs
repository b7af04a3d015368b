//! The compaction policy: size-tiered within key ranges of bounded size. It reads no file and keeps no state.
//!
//! ```text
//! wide tables   ├──────────────────────────┤    checkpoints, merged until they are worth splitting
//!                 ├────────────────────────┤
//! range tables  ├─────┤           ├────┤        changes within one range
//!               ├──────┤ ├───┤    ├───────┤
//! base tables   ├──────┤ ├──────┤ ├────────┤    each starts a range
//! ```
//!
//! A table is rewritten once about as many newer bytes lie above it, so writes follow what changed. No step reads more
//! than [`STEP_TABLES`] full tables, so compaction needs a fixed reserve.

use super::lsm::{Slice, Table};

/// A large store is divided into about this many full tables, until they reach their maximum size.
const RANGES: u64 = 128;
/// The input of one step, in full tables. A single larger table of an earlier release is the only exception.
pub(super) const STEP_TABLES: u64 = 3;
/// Maximum files that one merge reads.
const MAX_INPUTS: usize = 16;
/// Tables of similar size are merged once there are this many.
const MERGE_AT: usize = 4;
/// A table below the largest one's size divided by this does not count, so that a small change causes no large merge.
const NEGLIGIBLE_DIVISOR: u64 = 32;
/// Beyond this many overlapping tables, some are merged regardless of size, to bound read amplification.
const MAX_STACK: usize = 6;
/// A range's changes get their own table once they reach a full table's size divided by this.
pub(super) const SPLIT_DIVISOR: u64 = 16;

/// The bounds of a full table's size.
#[derive(Clone, Copy)]
pub(super) struct TableSize {
    pub(super) min: u64,
    /// It bounds how long a step takes, and so how many checkpoints pile up meanwhile.
    pub(super) max: u64,
}

impl TableSize {
    pub(super) const SHIPPED: Self = Self { min: 4 << 20, max: 1 << 30 };
    /// Tests reach many ranges with little data.
    pub(super) const SMALL: Self = Self { min: 256 << 10, ..Self::SHIPPED };

    /// The size of a full table in a store of `store_bytes`.
    pub(super) fn of(self, store_bytes: u64) -> u64 {
        (store_bytes / RANGES).clamp(self.min, self.max)
    }
}

/// Tables to be merged. The output takes the position of the oldest.
pub(super) struct Merge {
    /// Newest first.
    pub(super) inputs: Vec<Table>,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Into one table.
    Tier,
    /// Into one table for each range.
    Split,
    /// Into new base tables. Nothing older has their keys, so tombstones are dropped.
    Base,
}

/// The tables of a version, sorted into ranges.
pub(super) struct Layout {
    pub(super) table_bytes: u64,
    /// The first key of each range but the first.
    pub(super) starts: Vec<Slice>,
    /// Each range's tables, newest first.
    pub(super) ranges: Vec<Vec<Table>>,
    /// The tables that span several ranges or lie above one that does, newest first.
    wide: Vec<Table>,
}

impl Layout {
    pub(super) fn of(tables: Vec<Table>, table_bytes: u64) -> Self {
        let (bases, others) = split_bases(tables);
        let starts = bases.iter().skip(1).map(|base| base.first_key().clone()).collect();
        let ranges = bases.into_iter().map(|base| vec![base]).collect();
        let mut layout = Self { table_bytes, starts, ranges, wide: Vec::new() };
        for table in others.into_iter().rev() {
            let (first, last) = layout.span(&table);
            let is_wide = first < last || overlaps(&table, &layout.wide);
            if is_wide { &mut layout.wide } else { &mut layout.ranges[first] }.insert(0, table);
        }
        layout
    }

    /// All tables, each before the older ones that it overlaps.
    pub(super) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.wide.iter().chain(self.ranges.iter().flatten())
    }

    pub(super) fn range_of(&self, key: &[u8]) -> usize {
        self.starts.partition_point(|start| **start <= *key)
    }

    fn span(&self, table: &Table) -> (usize, usize) {
        (self.range_of(table.first_key()), self.range_of(table.last_key()))
    }

    /// The merges of the next routine step; empty if none is due.
    pub(super) fn next_step(&self) -> Vec<Merge> {
        let of_range = |tables: &Vec<Table>| Some((tables.len(), self.due_in_range(tables)?));
        let mut due: Vec<_> = self.ranges.iter().filter_map(of_range).collect();
        due.sort_by_key(|(depth, _)| std::cmp::Reverse(*depth));
        let groups = self.wide_groups();
        let wide = groups.iter().filter_map(|it| Some((it.tables.len(), self.due_in_group(it)?)));
        if let Some((depth, merge)) = wide.max_by_key(|(depth, _)| *depth)
            && due.first().is_none_or(|(deepest, _)| depth > *deepest)
        {
            return vec![merge];
        }
        let (mut step, mut total) = (Vec::new(), 0);
        for (_, merge) in due {
            total += bytes(&merge.inputs);
            if !step.is_empty() && total > STEP_TABLES * self.table_bytes {
                break;
            }
            step.push(merge);
        }
        if step.is_empty() { self.join_small_ranges().into_iter().collect() } else { step }
    }

    /// The next merge on the way to having all of a range in base tables, and whether it is the last.
    pub(super) fn flatten(&self, range: usize) -> (Merge, bool) {
        match self.wide_groups().iter().find(|it| (it.first..=it.last).contains(&range)) {
            Some(group) => (self.split(group), false),
            None => {
                let merge = self.rebase(&self.ranges[range]);
                let is_last = merge.inputs.len() == self.ranges[range].len();
                (merge, is_last)
            }
        }
    }

    /// The next merge on the way to rewriting a table.
    pub(super) fn rewrite(&self, table: &Table) -> Merge {
        let (range, _) = self.span(table);
        match self.ranges[range].iter().any(|it| it.id() == table.id()) {
            true => self.rebase(&self.ranges[range]),
            false => self.flatten(range).0,
        }
    }

    fn due_in_range(&self, tables: &[Table]) -> Option<Merge> {
        if bytes(tables) > 2 * self.table_bytes {
            return Some(self.rebase(tables));
        }
        let inputs = similar(tables)?.to_vec();
        Some(Merge {
            kind: if inputs.len() == tables.len() { Kind::Base } else { Kind::Tier },
            inputs,
        })
    }

    fn due_in_group(&self, group: &Group) -> Option<Merge> {
        let ranges = (group.last - group.first + 1) as u64;
        let worth_splitting = (ranges * self.table_bytes / SPLIT_DIVISOR).min(2 * self.table_bytes);
        if bytes(&group.tables) >= worth_splitting {
            return Some(self.split(group));
        }
        Some(Merge { inputs: similar(&group.tables)?.to_vec(), kind: Kind::Tier })
    }

    /// Merges a range's oldest tables. An oversized one is split alone.
    fn rebase(&self, tables: &[Table]) -> Merge {
        let mut inputs = Vec::new();
        for table in tables.iter().rev() {
            let needs_more = inputs.len() < 2 && bytes(&inputs) <= 2 * self.table_bytes;
            if !needs_more && !self.fits(&inputs, table) {
                break;
            }
            inputs.insert(0, table.clone());
        }
        Merge { inputs, kind: Kind::Base }
    }

    /// Splits a group's oldest tables. None may pass an older one that it overlaps.
    fn split(&self, group: &Group) -> Merge {
        let (mut inputs, mut skipped) = (Vec::new(), Vec::new());
        for table in group.tables.iter().rev() {
            let (first, last) = self.span(table);
            if inputs.is_empty()
                || first < last && self.fits(&inputs, table) && !overlaps(table, &skipped)
            {
                inputs.insert(0, table.clone());
            } else {
                skipped.push(table.clone());
            }
        }
        Merge { inputs, kind: Kind::Split }
    }

    fn fits(&self, inputs: &[Table], next: &Table) -> bool {
        inputs.len() < MAX_INPUTS && bytes(inputs) + next.bytes() <= STEP_TABLES * self.table_bytes
    }

    /// Merges adjacent ranges that deletions, or the growth of the store, have left small.
    fn join_small_ranges(&self) -> Option<Merge> {
        let is_large = |tables: &Vec<Table>| bytes(tables) >= self.table_bytes / 3;
        let mut inputs = Vec::new();
        for (joined, tables) in
            self.ranges.split(is_large).find(|it| it.len() > 1)?.iter().enumerate()
        {
            let is_full = bytes(&inputs) + bytes(tables) > self.table_bytes
                || inputs.len() + tables.len() > MAX_INPUTS;
            if joined >= 2 && is_full {
                break;
            }
            inputs.extend_from_slice(tables);
        }
        Some(Merge { inputs, kind: Kind::Base })
    }

    fn wide_groups(&self) -> Vec<Group> {
        let mut spans: Vec<_> = self.wide.iter().map(|table| self.span(table)).collect();
        spans.sort_unstable();
        let mut groups: Vec<Group> = Vec::new();
        for (first, last) in spans {
            match groups.last_mut().filter(|group| first <= group.last) {
                Some(group) => group.last = group.last.max(last),
                None => groups.push(Group { first, last, tables: Vec::new() }),
            }
        }
        for table in &self.wide {
            let (first, _) = self.span(table);
            let group = groups.partition_point(|group| group.last < first);
            groups[group].tables.push(table.clone());
        }
        groups
    }
}

/// The wide tables, newest first, over the ranges `first..=last`, which no other wide table touches.
struct Group {
    first: usize,
    last: usize,
    tables: Vec<Table>,
}

/// The newest tables of a stack, if they are due to be merged.
fn similar(tables: &[Table]) -> Option<&[Table]> {
    let prefixes = (2..=tables.len().min(MAX_INPUTS)).rev().map(|count| &tables[..count]);
    let oldest_percent =
        |tables: &&[Table]| 100 * bytes(&tables[tables.len() - 1..]) / bytes(tables).max(1);
    let count = |tables: &[Table]| {
        let min = tables.iter().map(Table::bytes).max().unwrap_or(0) / NEGLIGIBLE_DIVISOR;
        tables.iter().filter(|table| table.bytes() >= min).count()
    };
    let even = prefixes.clone().find(|it| count(it) >= MERGE_AT && oldest_percent(it) <= 50);
    even.or_else(|| prefixes.min_by_key(oldest_percent).filter(|_| tables.len() > MAX_STACK))
}

/// Separates the tables that overlap no older one, in key order, from the others, which keep their order.
pub(super) fn split_bases(tables: Vec<Table>) -> (Vec<Table>, Vec<Table>) {
    let (mut bases, mut others) = (Vec::<Table>::new(), Vec::new());
    for table in tables.into_iter().rev() {
        let at = bases.partition_point(|base| base.last_key() < table.first_key());
        if overlaps(&table, bases.get(at..=at).unwrap_or_default()) || overlaps(&table, &others) {
            others.push(table);
        } else {
            bases.insert(at, table);
        }
    }
    others.reverse();
    (bases, others)
}

pub(super) fn bytes(tables: &[Table]) -> u64 {
    tables.iter().map(Table::bytes).sum()
}

fn overlaps(table: &Table, others: &[Table]) -> bool {
    let (first, last) = (table.first_key(), table.last_key());
    others.iter().any(|other| other.first_key() <= last && first <= other.last_key())
}
