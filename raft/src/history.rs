//! Checks that this node's log, state and leader belong to the same history.
//!
//! Applied entries are committed, so no leader truncates them, and a log purged only up to checkpoints agrees with the
//! state. Restored files can break this: the whole directory may be from a history that the peers do not share, or the
//! log and state from different times. Raft would continue with a diverged state, so the node stops before anything is
//! truncated. A leader that is refused for this reason stops too.
//!
//! One difference is legitimate: **the log may end before the state does**. A node may have crashed between installing a
//! snapshot and purging its log, or lost power after checkpointing entries that a majority had written but its own log
//! had not. openraft then purges up to the state. However, a vote is durable before any entry of its term is accepted. A
//! log whose vote is older than the state therefore does not belong to it, and has forgotten a vote.

use openraft::raft::AppendEntriesRequest;
use roost_storage::log::Log;
use roost_storage::model::LogPosition;
use roost_storage::store::Store;
use roost_storage::{Divergence, Fault};

use crate::types::{NodeId, TypeConfig, Vote, position};
use crate::wire;

/// Operator advice for every contradiction.
const ADVICE: &str = "Files of this node, or of its peers, were restored from a backup or a snapshot. \
                      Remove this node from the cluster and add a new one, with a new node ID and \
                      an empty data directory";

/// Marks a follower's refusal of a leader with a different history. Refusals travel between nodes as text, so this is part of
/// the peer protocol, and never changes.
const DIFFERENT_HISTORY: &str = "the leader has a different history";

/// An elected leader's term and node ID.
pub type Elected = (u64, NodeId);

/// An inconsistency between the log, the state and the leader.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Contradiction {
    /// The leader's log conflicts with applied entries.
    #[error(
        "the leader has different entries from {first} on, but this node has applied its own up to \
         {applied}. {ADVICE}"
    )]
    Leader {
        /// The first entry that would be truncated.
        first: u64,
        /// The newest applied entry.
        applied: u64,
    },
    /// The log has another entry where the state ends.
    #[error(
        "the state ends with entry {} of term {}, but in the log that entry has term {term}. {ADVICE}",
        applied.index, applied.term
    )]
    Term {
        /// The newest applied entry.
        applied: LogPosition,
        /// The term of the entry that the log has there.
        term: u64,
    },
    /// Entries between state and log are missing.
    #[error("the log begins after entry {purged}, but the state ends before that entry. {ADVICE}")]
    Hole {
        /// The newest purged entry.
        purged: u64,
    },
    /// The log ends before the state, and was written before it.
    #[error(
        "the state has entry {} of term {}, but the log ends earlier and has no vote of that term. \
         {ADVICE}",
        applied.index, applied.term
    )]
    OldLog {
        /// The newest applied entry.
        applied: LogPosition,
    },
    /// A second leader has appeared in the same term.
    #[error(
        "node {other} is the leader of term {term}, but this node followed node {known} in that term. {ADVICE}"
    )]
    Leaders {
        /// The term.
        term: u64,
        /// Its leader, as this node's log knows it.
        known: NodeId,
        /// The node that claims to lead it.
        other: NodeId,
    },
}

/// The leader that a vote names, if it was elected.
fn elected_by(vote: &Vote) -> Option<Elected> {
    vote.committed.then_some((vote.leader_id.term, vote.leader_id.voted_for))
}

/// The newest elected leader that the log knows.
pub(crate) fn elected(log: &Log) -> Option<Elected> {
    elected_by(&wire::decode("vote", &log.state().vote?).ok()?)
}

/// Rejects a second leader in the same term. Raft cannot handle that: it would wait forever, or mistake different
/// entries for those it has.
pub(crate) fn check_leader(log: &Log, vote: &Vote) -> Result<(), Contradiction> {
    match (elected(log), elected_by(vote)) {
        (Some((term, known)), Some((newest, other))) if term == newest && known != other => {
            Err(Contradiction::Leaders { term, known, other })
        }
        _ => Ok(()),
    }
}

/// Refuses a current leader whose log cannot contain the applied entries, since terms never fall along a log. openraft
/// compares nothing below its commit index, and would append that leader's later entries to them.
pub(crate) fn check_append(
    log: &Log,
    store: &Store,
    append: &AppendEntriesRequest<TypeConfig>,
) -> Result<(), Fault> {
    let Some(applied) = store.applied_state().applied else { return Ok(()) };
    let contradicts = |at: &LogPosition| {
        at.index <= applied.index && at.term > applied.term
            || at.index >= applied.index && at.term < applied.term
    };
    let ids = append.prev_log_id.iter().chain(append.entries.iter().map(|entry| &entry.log_id));
    let Some(theirs) = ids.map(position).find(contradicts) else { return Ok(()) };
    // A deposed leader may have entries that were never committed.
    let vote = log.state().vote.and_then(|bytes| wire::decode::<Vote>("vote", &bytes).ok());
    if vote.is_none_or(|own| append.vote.leader_id.term < own.leader_id.term.max(applied.term)) {
        return Ok(());
    }
    Err(different_history(&format!(
        "its entry {} has term {}, but this node has applied entry {} of term {}",
        theirs.index, theirs.term, applied.index, applied.term
    )))
}

/// The fault of a node whose leader lacks entries that it has applied.
pub(crate) fn different_history(evidence: &str) -> Fault {
    Fault::Diverged(
        Divergence::Leader,
        format!(
            "{DIFFERENT_HISTORY}: {evidence}. This directory may have acknowledged messages that the \
         other nodes lack, so keep it. {ADVICE}"
        ),
    )
}

/// The leader's own fault, if a follower's refusal is about their different histories. Either may be the wrong one.
pub(crate) fn check_refusal(follower: NodeId, refusal: &str) -> Result<(), Fault> {
    if !refusal.contains(DIFFERENT_HISTORY) {
        return Ok(());
    }
    Err(Fault::Diverged(
        Divergence::Follower,
        format!(
            "node {follower} has a different history than this leader, and may have acknowledged \
         messages that the others lack. Files of some nodes were restored from a backup or a snapshot"
        ),
    ))
}

/// Refuses to truncate applied entries.
pub(crate) fn check_truncation(
    store: &Store,
    last_kept: Option<LogPosition>,
) -> Result<(), Contradiction> {
    let first = last_kept.map_or(0, |last| last.index + 1);
    match store.applied_state().applied {
        Some(applied) if applied.index >= first => {
            Err(Contradiction::Leader { first, applied: applied.index })
        }
        _ => Ok(()),
    }
}

/// Refuses a log and a state that do not belong together, before either changes.
///
/// # Errors
/// The contradiction, or why the log can't be read, as text.
pub(crate) fn check_start(log: &Log, store: &Store) -> Result<(), String> {
    let (logged, applied) = (log.state(), store.applied_state().applied);
    if let Some(purged) =
        logged.purged.filter(|purged| applied.is_none_or(|applied| applied.index < purged.index))
    {
        return Err(Contradiction::Hole { purged: purged.index }.to_string());
    }
    let Some(applied) = applied else { return Ok(()) };
    if logged.last.is_none_or(|last| last.index < applied.index) {
        let vote = logged.vote.map(|bytes| wire::decode::<Vote>("vote", &bytes)).transpose();
        let voted = vote.map_err(|error| error.to_string())?.map_or(0, |vote| vote.leader_id.term);
        return match voted < applied.term {
            true => Err(Contradiction::OldLog { applied }.to_string()),
            false => Ok(()),
        };
    }
    let read = log.read(applied.index, applied.index + 1, usize::MAX);
    let entry = read.map_err(|fault| fault.to_string())?.first().map(|entry| entry.position);
    match entry.or(logged.purged).filter(|at| at.index == applied.index && *at != applied) {
        Some(LogPosition { term, .. }) => Err(Contradiction::Term { applied, term }.to_string()),
        None => Ok(()),
    }
}
