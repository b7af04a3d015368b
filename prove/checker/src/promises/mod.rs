//! The checks of Roost's numbered guarantees ("promises"), one module each.

mod atomic_fan_out;
mod bounds;
mod cursors;
mod density;
mod disappearance;
mod durable_ack;
mod equal_states;
mod feed;
mod idempotency;
mod identity;
mod lifetimes;
mod log_time;
mod membership;
mod no_phantom;
mod no_skip;
mod reads;
mod real_time_order;
mod references;
mod revisions;
mod once;
mod search;
mod streaming;
mod threads;

use crate::index::Index;
use crate::report::Report;

/// Runs every check.
pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    durable_ack::check(index, report);
    no_phantom::check(index, report);
    identity::check(index, report);
    density::check(index, report);
    idempotency::check(index, report);
    no_skip::check(index, report);
    reads::check(index, report);
    real_time_order::check(index, report);
    atomic_fan_out::check(index, report);
    references::check(index, report);
    log_time::check(index, report);
    lifetimes::check(index, report);
    revisions::check(index, report);
    cursors::check(index, report);
    equal_states::check(index, report);
    membership::check(index, report);
    bounds::check(index, report);
    feed::check(index, report);
    disappearance::check(index, report);
    once::check(index, report);
    search::check(index, report);
    streaming::check(index, report);
    threads::check(index, report);
}
