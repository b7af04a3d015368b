//! Per-table usage of a store, and its verification against the latest checkpoint.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::Hash;

use super::keys::{Parts, Table};
use super::records::State;
use super::recount::each_pair;
use super::{Counts, keys, recount};
use crate::Fault;
use crate::cold::Pairs;
use crate::model::{ConversationId, LogPosition, UserId};

/// How many of the largest conversations and queues are reported.
const TOP_COUNT: usize = 20;

/// A point-in-time summary of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    /// The newest entry of the log that is in it.
    pub applied: Option<LogPosition>,
    /// The counts that the checkpoint claims.
    pub counts: Counts,
    /// Any inconsistency found.
    pub wrong: Option<String>,
    /// Usage by record kind.
    pub kinds: Vec<(&'static str, Share)>,
    /// The largest conversations, by message bytes.
    pub conversations: Vec<(ConversationId, Share)>,
    /// The users with the largest queues.
    pub users: Vec<(UserId, Share)>,
}

/// Storage usage before compression.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Share {
    /// Stored pairs: a pair may hold many messages or references.
    pub records: u64,
    /// Bytes of their keys and values.
    pub bytes: u64,
}

impl Share {
    fn add(&mut self, bytes: usize) {
        self.records += 1;
        self.bytes += bytes as u64;
    }
}

/// Reads what a checkpoint with this state holds.
pub(super) fn inspect(pairs: &dyn Pairs, state: &State) -> Result<Inspection, Fault> {
    let wrong = match recount::verify(pairs, state) {
        Ok(()) => None,
        Err(Fault::Corrupt(what)) => Some(what),
        Err(fault) => return Err(fault),
    };
    let mut kinds = Vec::new();
    let mut conversations: HashMap<ConversationId, Share> = HashMap::new();
    let mut users: HashMap<UserId, Share> = HashMap::new();
    for (table, name) in Table::ALL {
        let mut share = Share::default();
        each_pair(pairs, keys::table(table), &mut |key, value| {
            let bytes = key.len() + value.len();
            share.add(bytes);
            let mut parts = Parts::of(key)?;
            match table {
                Table::Messages => conversations.entry(parts.id()?).or_default().add(bytes),
                Table::Queue => users.entry(parts.id()?).or_default().add(bytes),
                _ => {}
            }
            Ok(())
        })?;
        kinds.push((name, share));
    }
    users.retain(|user, _| !user.is_feed());
    let (applied, counts) = (state.applied, state.shown_counts(state.counts));
    let (conversations, users) = (largest(conversations), largest(users));
    Ok(Inspection { applied, counts, wrong, kinds, conversations, users })
}

fn largest<T: Ord + Hash>(all: HashMap<T, Share>) -> Vec<(T, Share)> {
    let mut all: Vec<(T, Share)> = all.into_iter().collect();
    all.sort_unstable_by(|(a, one), (b, other)| {
        (Reverse(one.bytes), a).cmp(&(Reverse(other.bytes), b))
    });
    all.truncate(TOP_COUNT);
    all
}
