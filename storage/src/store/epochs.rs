//! The active [state machine version](crate::version), and the cluster's history: its epochs and removed nodes.
//!
//! Public names differ: `rules` is the version, a `life` is an epoch, and a `mark` is a client's resume token.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Mark;
use super::records::State;
use super::time::{Rollback, Time};
use crate::command::{Rejection, Reply};
use crate::limits::{MAX_EPOCHS, MAX_RETIRED_NODES};
use crate::version;

/// The state machine version of a new store.
pub const FIRST_VERSION: u32 = version::INITIAL;
/// The newest state machine version that this build knows.
pub const NEWEST_VERSION: u32 = version::NEWEST;

/// The active version, and the state added in version 2.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VersionedState {
    pub(crate) version: u32,
    pub(crate) time: Time,
    /// The index after the newest entry that had commands.
    pub(crate) written: u64,
    /// Shared, since the state is copied with each entry.
    #[serde(serialize_with = "serialize_history", deserialize_with = "deserialize_history")]
    pub(super) history: Arc<History>,
}

impl Default for VersionedState {
    fn default() -> Self {
        Self { version: FIRST_VERSION, time: Time::default(), written: 0, history: Arc::default() }
    }
}

/// The cluster's history of epochs, removed nodes and clock jumps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// The epochs in order. The last is current.
    epochs: Vec<Epoch>,
    /// IDs of removed nodes, ascending.
    retired: Vec<u64>,
    /// Timestamp rollbacks within the dedup window.
    pub(super) rollbacks: Vec<Rollback>,
    /// The highest timestamp that was rolled back.
    pub(super) peak_ms: u64,
    /// The last timestamp before each forward jump, newest last.
    pub(super) jumped_from_ms: Vec<u64>,
}

/// One run of a leader's process, with a random ID. After a restore, a new epoch begins where the backup ended, which
/// distinguishes the lost history from the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Epoch {
    id: u64,
    /// The index from which on entries with commands belong to it.
    first: u64,
}

fn serialize_history<S: Serializer>(history: &Arc<History>, to: S) -> Result<S::Ok, S::Error> {
    history.as_ref().serialize(to)
}

fn deserialize_history<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<History>, D::Error> {
    History::deserialize(from).map(Arc::new)
}

impl State {
    /// Whether this version or a later one is active.
    pub(crate) fn since(&self, version: u32) -> bool {
        self.versioned.version >= version
    }

    /// Activates a newer version; `before_ms` is the state's time before the entry that says so.
    pub(super) fn raise_version(&mut self, version: u32, before_ms: u64) -> Reply {
        if !self.since(version::EPOCHS) && version >= version::EPOCHS {
            self.versioned.time = Time::since(if before_ms == 0 { self.now_ms } else { before_ms });
        }
        self.versioned.version = self.versioned.version.max(version);
        Reply::Done
    }

    /// Records the epoch that this entry and all later ones belong to.
    pub(crate) fn begin_epoch(&mut self, id: u64) -> Result<Reply, Rejection> {
        self.require(version::EPOCHS)?;
        if !self.knows_epoch(id) {
            let epochs = &mut Arc::make_mut(&mut self.versioned.history).epochs;
            if epochs.len() >= MAX_EPOCHS {
                epochs.remove(0);
            }
            epochs.push(Epoch { id, first: self.versioned.written });
        }
        Ok(Reply::Done)
    }

    /// Whether an epoch has this ID.
    pub(super) fn knows_epoch(&self, id: u64) -> bool {
        self.versioned.history.epochs.iter().rev().any(|epoch| epoch.id == id)
    }

    /// Records that a node ID must never be reused.
    pub(crate) fn retire_node(&mut self, node: u64) -> Result<Reply, Rejection> {
        self.require(version::EPOCHS)?;
        let retired = &self.versioned.history.retired;
        if let Err(index) = retired.binary_search(&node) {
            if retired.len() >= MAX_RETIRED_NODES {
                let reason = format!("{MAX_RETIRED_NODES} nodes have left already");
                return Err(Rejection::TooLarge(reason));
            }
            Arc::make_mut(&mut self.versioned.history).retired.insert(index, node);
        }
        Ok(Reply::Done)
    }

    /// Rejects what needs a version that is not active.
    pub(crate) fn require(&self, version: u32) -> Result<(), Rejection> {
        if self.since(version) { Ok(()) } else { Err(Rejection::NotYet(version)) }
    }

    /// The current resume token for clients.
    pub(crate) fn mark(&self) -> Option<Mark> {
        let epoch = self.versioned.history.epochs.last()?;
        Some(Mark { epoch: epoch.id, at: self.versioned.written })
    }

    /// Whether this state or an ancestor issued that resume token.
    pub(crate) fn has_issued(&self, mark: Mark) -> bool {
        let epochs = &self.versioned.history.epochs;
        let Some(index) = epochs.iter().position(|epoch| epoch.id == mark.epoch) else {
            return false;
        };
        let end = epochs.get(index + 1).map_or(self.versioned.written, |next| next.first);
        mark.at <= end
    }

    /// Each epoch's id and first index, the oldest first.
    pub(crate) fn epochs(&self) -> impl Iterator<Item = (u64, u64)> {
        self.versioned.history.epochs.iter().map(|epoch| (epoch.id, epoch.first))
    }

    /// Frees the IDs of removed nodes.
    pub(super) fn forget_retired(&mut self) {
        Arc::make_mut(&mut self.versioned.history).retired.clear();
    }

    /// The IDs of removed nodes, ascending.
    pub(super) fn retired(&self) -> &[u64] {
        &self.versioned.history.retired
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn append_entries(state: &mut State, entries: u64) {
        state.versioned.written += entries;
    }

    fn new() -> State {
        let mut state = State::default();
        state.raise_version(version::EPOCHS, 0);
        state
    }

    #[test]
    fn a_resume_token_is_invalid_after_restoring_an_older_backup() {
        let mut state = new();
        assert_eq!(state.mark(), None);
        state.begin_epoch(7).unwrap();
        append_entries(&mut state, 10);
        let early = state.mark().unwrap();
        let backup = state.clone();
        append_entries(&mut state, 10);
        let late = state.mark().unwrap();
        // Another process leads: nothing is lost.
        state.begin_epoch(8).unwrap();
        state.begin_epoch(8).unwrap();
        append_entries(&mut state, 1);
        assert!(
            state.has_issued(early)
                && state.has_issued(late)
                && state.has_issued(state.mark().unwrap())
        );
        // The restored state begins its own epoch, and advances past the clients' positions.
        let mut restored = backup;
        assert!(restored.has_issued(early) && !restored.has_issued(late));
        restored.begin_epoch(9).unwrap();
        append_entries(&mut restored, 50);
        assert!(restored.has_issued(early) && !restored.has_issued(late));
        assert!(!restored.has_issued(state.mark().unwrap()));
    }

    #[test]
    fn epochs_and_retired_nodes_are_bounded() {
        let mut state = new();
        for id in 0..MAX_EPOCHS as u64 + 5 {
            state.begin_epoch(id).unwrap();
        }
        assert_eq!(state.versioned.history.epochs.len(), MAX_EPOCHS);
        for node in (0..MAX_RETIRED_NODES as u64).rev() {
            state.retire_node(node).unwrap();
        }
        assert_eq!(state.retire_node(3), Ok(Reply::Done), "it is known already");
        assert!(matches!(state.retire_node(u64::MAX), Err(Rejection::TooLarge(_))));
        assert!(state.retired().is_sorted());
    }

    #[test]
    fn commands_of_a_later_version_are_refused_before_it() {
        let mut state = State::default();
        assert!(state.begin_epoch(1).is_err() && state.retire_node(1).is_err());
        assert_eq!(state, State::default());
    }
}
