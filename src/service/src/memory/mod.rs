//! The owner of the memory that callers can take while a node runs.
//!
//! The [budget](MemoryBudget) gives every use its share. Caches and tables are built to that size. What one caller could
//! take from the others is claimed from a [`Pool`].

mod pool;

use std::sync::Arc;

use roost_config::{MemoryBudget, Share};

pub use self::pool::{Claim, Evict, Exhausted, Holder, Pool};

/// A node's budget, and its shares that callers compete for.
#[derive(Debug)]
pub struct Memory {
    pub budget: MemoryBudget,
    pub input: Arc<Pool>,
    pub output: Arc<Pool>,
    pub(crate) watches: Arc<Pool>,
    pub(crate) streaming: Arc<Pool>,
}

impl Memory {
    pub(crate) fn new(budget: MemoryBudget) -> Self {
        let pool = |share| Pool::new(budget.of(share));
        let input = budget.of(Share::Input);
        Self {
            budget,
            input: Pool::with_reserve(input, input / 16),
            output: pool(Share::Output),
            watches: pool(Share::Watches),
            streaming: pool(Share::Streaming),
        }
    }
}
