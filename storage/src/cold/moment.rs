//! A point-in-time view of the engine, for long full scans.

use std::ops::ControlFlow;

use super::{Cold, Pair, key};
use crate::Fault;
use crate::engine::{Direction, EngineSnapshot};
use crate::model::ShardId;

/// A source of key range scans.
pub(crate) trait Pairs {
    /// Up to `limit` pairs with `start <= key < end`, ascending.
    fn scan(&self, start: &[u8], end: &[u8], limit: usize) -> Result<Vec<Pair>, Fault>;
}

impl Pairs for Cold {
    fn scan(&self, start: &[u8], end: &[u8], limit: usize) -> Result<Vec<Pair>, Fault> {
        self.scan(start, end, limit)
    }
}

/// An engine snapshot, which retains values that are overwritten meanwhile.
pub(crate) struct HeldSnapshot {
    content: Box<dyn EngineSnapshot>,
    shard: ShardId,
}

impl Pairs for HeldSnapshot {
    fn scan(&self, start: &[u8], end: &[u8], limit: usize) -> Result<Vec<Pair>, Fault> {
        let (start, end) = (key::stored(self.shard, start), key::stored(self.shard, end));
        let mut pairs = Vec::new();
        self.content.visit(&start, &end, Direction::Ascending, &mut |stored, value| {
            pairs.push((key::bare(stored).to_vec(), value.to_vec()));
            if pairs.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(pairs)
    }
}

impl Cold {
    /// Takes an engine snapshot, if the engine supports them.
    pub(crate) fn hold(&self) -> Option<HeldSnapshot> {
        Some(HeldSnapshot { content: self.engine.snapshot()?, shard: self.shard })
    }
}
