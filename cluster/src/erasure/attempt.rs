//! Decides what a pass does next, from the store's stage and what this process has done of it.

use roost_storage::reactions::UnusedReactionScan;
use roost_storage::retention::erasure::Stage;
use tokio::time::Instant;

/// What a step of a pass does, in the order of their first turns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    CatchUp,
    /// Takes a step of the store's [`Stage`].
    AdvanceStore,
    EraseReactions,
    SealLog,
    /// The stage at which the nodes take turns.
    CompactTables,
    ClearFiles,
}

/// The parts of a pass that a restart repeats.
#[derive(Default)]
pub(super) struct Attempt {
    pub(super) has_caught_up: bool,
    pub(super) reactions: Option<UnusedReactionScan>,
    /// The last applied entry when the log was sealed.
    pub(super) sealed: Option<u64>,
    /// When it first wanted to purge that log.
    pub(super) purging_since: Option<Instant>,
    pub(super) has_purged: bool,
    pub(super) has_asked_observer: bool,
}

impl Attempt {
    pub(super) fn next_task(&self, stage: &Stage) -> Task {
        let has_reactions = self.reactions.as_ref().is_none_or(|scan| !scan.has_ended());
        match stage {
            _ if stage.awaits_leader() && !self.has_caught_up => Task::CatchUp,
            Stage::Releases(_) if has_reactions => Task::EraseReactions,
            _ if !stage.awaits_leader() && self.sealed.is_none() => Task::SealLog,
            _ if stage.has_ended() => Task::ClearFiles,
            Stage::Tables(_) => Task::CompactTables,
            _ => Task::AdvanceStore,
        }
    }
}
