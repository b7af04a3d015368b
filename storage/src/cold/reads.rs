//! Reading keys and ranges of the cold tier, through its [cache].

use std::ops::ControlFlow;

use bytes::Bytes;

use super::cache::{self, Range, Read};
use super::{Cold, key};
use crate::engine::{Direction, Pair};
use crate::{Fault, background};

impl Cold {
    /// A key's value. Background jobs pass over all keys, so their reads are not cached.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Fault> {
        self.get_with(key, !background::is_job())
    }

    /// Like [`Self::get`], and caches what it reads only if `is_cached`.
    pub(crate) fn get_with(&self, key: &[u8], is_cached: bool) -> Result<Option<Bytes>, Fault> {
        self.check_running()?;
        if let Some(value) = self.cache.value(key) {
            return Ok(value);
        }
        cache::admit(|| Read::Key(key.to_vec()))?;
        let epoch = self.cache.epoch();
        let value = self.engine.get(&key::stored(self.shard, key))?.map(Bytes::from);
        if is_cached {
            self.cache.add_value(epoch, key, value.clone());
        }
        Ok(value)
    }

    /// Up to `limit` pairs with `start <= key < end`, ascending.
    pub(crate) fn scan(&self, start: &[u8], end: &[u8], limit: usize) -> Result<Vec<Pair>, Fault> {
        self.pairs(&Range { start: start.to_vec(), end: end.to_vec(), limit, is_descending: false })
    }

    /// Up to `limit` pairs with `start <= key < end`, descending from the end.
    pub(crate) fn scan_back(
        &self,
        start: &[u8],
        end: &[u8],
        limit: usize,
    ) -> Result<Vec<Pair>, Fault> {
        self.pairs(&Range { start: start.to_vec(), end: end.to_vec(), limit, is_descending: true })
    }

    /// Caches only what is read ahead of its use.
    fn pairs(&self, range: &Range) -> Result<Vec<Pair>, Fault> {
        self.pairs_with(range, cache::is_dry_run())
    }

    fn pairs_with(&self, range: &Range, is_cached: bool) -> Result<Vec<Pair>, Fault> {
        self.check_running()?;
        if let Some(pairs) = self.cache.range(range) {
            return Ok(pairs.to_vec());
        }
        cache::admit(|| Read::Range(range.clone()))?;
        let epoch = self.cache.epoch();
        let (start, end) = self.stored_range(&range.start, &range.end);
        let pairs = match range.is_descending {
            true => self.engine.scan_back(&start, &end, range.limit)?,
            false => self.engine.scan(&start, &end, range.limit)?,
        };
        let pairs: Vec<Pair> =
            pairs.into_iter().map(|(stored, value)| (key::bare(&stored).to_vec(), value)).collect();
        if is_cached {
            self.cache.add_range(epoch, range.clone(), pairs.clone());
        }
        Ok(pairs)
    }

    /// About how many reads can be made ahead of their use.
    pub(crate) fn prefetch_capacity(&self) -> usize {
        self.cache.prefetch_capacity()
    }

    /// Makes a read, and caches its result.
    pub(crate) fn prefetch(&self, read: &Read) -> Result<(), Fault> {
        match read {
            Read::Key(key) => self.get_with(key, true).map(drop),
            Read::Range(range) => self.pairs_with(range, true).map(drop),
        }
    }

    /// Up to `limit` keys with `start <= key < end`, ascending, without their values.
    pub(crate) fn keys(
        &self,
        start: &[u8],
        end: &[u8],
        limit: usize,
    ) -> Result<Vec<Vec<u8>>, Fault> {
        self.check_running()?;
        cache::admit(|| Read::Key(start.to_vec()))?;
        let (start, end) = self.stored_range(start, end);
        let mut keys = Vec::new();
        if limit > 0 {
            self.engine.visit(&start, &end, Direction::Ascending, &mut |stored, _| {
                keys.push(key::bare(stored).to_vec());
                if keys.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
        }
        Ok(keys)
    }

    /// Runs a change of the engine that replaces everything.
    pub(super) fn replace_all(
        &self,
        change: impl FnOnce() -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.cache.begin_change();
        let result = change();
        self.cache.end_change(None);
        result
    }
}
