//! Queues of which not all is kept: in a third of the runs each holds its newest items only, and whoever comes later than
//! that must be told.

use roost_checker::history::Op;
use roost_storage::command::Command;
use roost_storage::note::{About, Kept};
use roost_storage::store::{Store, TrimSearch};

use crate::backend::Backend;

/// Asks for that as soon as it can be.
pub(crate) async fn want(backend: Backend, items: u64) {
    backend.ready().await;
    let value = Some(Kept { items: Some(items), ms: None }.note());
    let op = Op::LimitQueue { user: None, items: Some(items), ms: None };
    backend.record(op, Command::Note { about: About::Queues, value }).await;
}

/// Whether no queue holds more than is kept of it.
pub(crate) fn are_trimmed(store: &Store) -> bool {
    let mut search = TrimSearch::default();
    while !search.has_ended() {
        if !store.view(|view| view.overfull(&mut search, 0)).is_ok_and(|found| found.is_empty()) {
            return false;
        }
    }
    true
}
