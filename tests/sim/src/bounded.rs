//! Bounded queues: in a third of the runs, queues keep only their newest items, and lagging readers must be notified.

use roost_checker::history::Op;
use roost_storage::command::Command;
use roost_storage::retention::{RetentionLimits, TrimSearch};
use roost_storage::store::{MetadataKey, Store};

use crate::backend::Backend;

/// Sets the queue limit as soon as the cluster supports it.
pub(crate) async fn set_limit(backend: Backend, items: u64) {
    backend.ready().await;
    let value = Some(RetentionLimits { items: Some(items), ms: None }.to_metadata());
    let op = Op::LimitQueue { user: None, items: Some(items), ms: None };
    backend.record(op, Command::SetMetadata { about: MetadataKey::Queues, value }).await;
}

/// Whether every queue is within its limit.
pub(crate) fn are_trimmed(store: &Store) -> bool {
    let mut search = TrimSearch::default();
    while !search.has_ended() {
        if !store.view(|view| view.overfull(&mut search, 0)).is_ok_and(|found| found.is_empty()) {
            return false;
        }
    }
    true
}

/// How many commands it takes to trim all queues; fewer if single queues are very long.
pub(crate) fn trims_due(store: &Store) -> u64 {
    const MAX_STEPS: usize = 64;
    let (mut search, mut count) = (TrimSearch::default(), 0);
    for _ in 0..MAX_STEPS {
        count += store.view(|view| view.overfull(&mut search, 0)).map_or(0, |found| found.len());
        if search.has_ended() {
            break;
        }
    }
    count as u64
}
