//! Which commands the store accepted, and which operations a node answered, while a fault was active.
//!
//! Each run prints its own; over many seeds none may be left out.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use roost_generator::Kind;
use roost_protocol::RequestKind;
use roost_storage::command::Command;

/// The prefix of a run's coverage line.
const LINE_PREFIX: &str = "carried out under faults:";

/// One run's coverage. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Coverage(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    is_fault_active: bool,
    done: BTreeSet<String>,
}

fn command(kind: Kind) -> String {
    format!("Command::{}", kind.name())
}

fn operation(kind: RequestKind) -> String {
    format!("Operation::{kind:?}")
}

impl Coverage {
    /// Sets whether a fault is active.
    pub(crate) fn count(&self, is_fault_active: bool) {
        self.0.lock().is_fault_active = is_fault_active;
    }

    /// The store accepted a command.
    pub(crate) fn record_command(&self, accepted: &Command) {
        self.mark_covered(|| command(Kind::of(accepted)));
        self.mark_covered(|| command(Kind::of(accepted.unguarded())));
    }

    /// A node carried out an operation.
    pub(crate) fn record_operation(&self, kind: RequestKind) {
        self.mark_covered(|| operation(kind));
    }

    fn mark_covered(&self, name: impl FnOnce() -> String) {
        let mut state = self.0.lock();
        if state.is_fault_active {
            state.done.insert(name());
        }
    }

    /// The line that a run prints.
    pub(crate) fn line(&self) -> String {
        self.0.lock().done.iter().fold(LINE_PREFIX.to_owned(), |line, name| line + " " + name)
    }
}

/// The names of all commands and operations, except `search`: its index needs threads, and has a seeded test of its own.
pub(crate) fn everything() -> BTreeSet<String> {
    let operations =
        RequestKind::ALL.iter().copied().filter(|kind| kind.as_str() != "search").map(operation);
    // A restore writes its command before any node runs.
    Kind::ALL
        .iter()
        .copied()
        .filter(|kind| *kind != Kind::Restored)
        .map(command)
        .chain(operations)
        .collect()
}

/// Removes the names that a run printed.
pub(crate) fn remove_covered(uncovered: &mut BTreeSet<String>, output: &str) {
    for name in output
        .lines()
        .filter_map(|line| line.strip_prefix(LINE_PREFIX))
        .flat_map(str::split_whitespace)
    {
        uncovered.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_carried_out_during_a_fault_is_struck_off() {
        let coverage = Coverage::default();
        coverage.record_operation(RequestKind::Ping);
        coverage.count(true);
        coverage.record_operation(RequestKind::Pin);
        coverage.record_command(&Command::BeginEpoch { id: 1 });
        let mut uncovered = everything();
        remove_covered(&mut uncovered, &format!("seed 1: ok\n{}\n", coverage.line()));
        let struck: Vec<_> = everything().difference(&uncovered).cloned().collect();
        assert_eq!(struck, ["Command::BeginEpoch", "Operation::Pin"]);
    }
}
