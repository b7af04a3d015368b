//! Disaster recovery from a single surviving node.
//!
//! If a majority is permanently lost, no leader can be elected, so reads and writes stop. An operator may then declare
//! one node's data to be the cluster's state. This is outside Raft, because it loses acknowledged writes that only the
//! lost nodes had.
//!
//! On a stopped node's log, [`survey`] reports how far its data goes. [`stand_alone`] appends two entries in a term
//! above all known ones: a single-node membership, and the retirement of the other node IDs. This node is a majority of
//! that membership, so they are committed. They are applied at the next start before any peer is heard, and openraft
//! elects the node.
//!
//! A crash midway leaves the old membership, or the new one without its first commands. Both steps can be repeated.
//!
//! Less is lost if only a node's state is corrupt: [`take_over`] makes its log continue from a peer's state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use roost_storage::command::{Batch, Command};
use roost_storage::log::{Done, Log};
use roost_storage::model::LogPosition;
use roost_storage::store::{MetadataKey, Store};
use roost_storage::{Fault, codec};

use crate::history::Elected;
use crate::log_store::{decode_entry, encode_entry};
use crate::snapshot::membership_of;
use crate::state_machine::apply;
use crate::types::{Entry, MemberNode, Membership, NodeId, Proposal, Vote, log_id};
use crate::wire;

/// Entries that are read at a time.
const READ_ENTRIES: u64 = 64;
/// The commands with which a new history begins are split into entries of this many.
const FIRST_COMMANDS_PER_ENTRY: usize = 128;

/// A stopped node's data and known members.
#[derive(Debug, Clone)]
pub struct Survey {
    /// Its newest entry.
    pub last: LogPosition,
    /// When the newest message in its log was stamped, in milliseconds since the Unix epoch; `None` if the log
    /// reaches back to none.
    pub message_ms: Option<u64>,
    /// All other past and present members, except those with retired IDs.
    pub others: BTreeMap<NodeId, MemberNode>,
    /// Whether it is already a single-node cluster.
    pub is_alone: bool,
    id: NodeId,
    own: MemberNode,
    /// The highest term that it knows.
    term: u64,
    /// The newest timestamp.
    stamp_ms: u64,
    /// Additional commands with which the log begins.
    first: Vec<Command>,
}

impl Survey {
    /// Makes [`stand_alone`] begin the new history with these commands.
    #[must_use]
    pub fn beginning_with(self, first: Vec<Command>) -> Self {
        Self { first, ..self }
    }
}

/// Bootstraps a single-node cluster from a restored state and an empty log. The log starts with the `first` commands.
///
/// The old membership is discarded. The first entries are applied and checkpointed here, because new nodes receive the
/// checkpoint as their snapshot: with the old membership they would consider this node removed.
///
/// # Errors
/// There is no state; what can't be written.
pub fn restored(
    id: NodeId,
    own: MemberNode,
    (log, store): (&Log, &Store),
    first: Vec<Command>,
) -> io::Result<()> {
    store.forget_retired_nodes();
    let last = store.applied_state().applied;
    let last = last.ok_or_else(|| io::Error::other("the backup is empty"))?;
    let (others, stamp_ms) = (BTreeMap::new(), store.now_ms());
    let term = last.term;
    let survey =
        Survey { last, message_ms: None, others, is_alone: false, id, own, term, stamp_ms, first };
    stand_alone(log, &survey)?;
    for entry in log.read(last.index + 1, u64::MAX, usize::MAX)? {
        apply(store, &decode_entry(&entry)?)?;
    }
    store.checkpoint()?;
    Ok(())
}

/// The members of a store's applied state.
///
/// # Errors
/// The record of them is corrupt.
pub fn members_of(store: &Store) -> io::Result<BTreeMap<NodeId, MemberNode>> {
    let stored = membership_of(&store.applied_state())?;
    Ok(stored.membership().nodes().map(|(id, node)| (*id, node.clone())).collect())
}

/// The highest term in which a stopped node has voted.
fn voted_term(log: &Log) -> io::Result<u64> {
    let vote = log.state().vote.map(|bytes| wire::decode::<Vote>("vote", &bytes)).transpose()?;
    Ok(vote.map_or(0, |vote| vote.leader_id.term))
}

/// The value that a stopped node's newest entry gives a metadata record, or else its store's. That entry may not be
/// committed.
///
/// # Errors
/// A read failed.
pub fn newest_metadata(log: &Log, store: &Store, key: &MetadataKey) -> io::Result<Option<Bytes>> {
    let mut newest = store.view(|view| view.metadata(key))?;
    let mut next = store.applied_state().applied.map_or(0, |applied| applied.index + 1);
    let end = log.state().last.map_or(0, |last| last.index + 1);
    while next < end {
        for entry in log.read(next, end.min(next + READ_ENTRIES), usize::MAX)? {
            let EntryPayload::Normal(Proposal(batch)) = decode_entry(&entry)?.payload else {
                continue;
            };
            for command in codec::decode_batch(&batch)?.commands {
                if let Command::SetMetadata { about, value } = command.unguarded()
                    && about == key
                {
                    newest.clone_from(value);
                }
            }
        }
        next += READ_ENTRIES;
    }
    Ok(newest)
}

/// Applies and purges a stopped node's committed entries in small batches. This works on a disk that has no space for
/// both the log and one large checkpoint.
///
/// # Errors
/// Log and store contradict each other, or cannot be read or written. Earlier steps stay done.
pub fn drain_log(log: &Log, store: &Store) -> io::Result<()> {
    const STEP_BYTES: usize = 4 * 1024 * 1024;
    crate::history::check_start(log, store).map_err(io::Error::other)?;
    let end = log.state().committed.map_or(0, |committed| committed.index + 1);
    loop {
        let stored = store.checkpoint()?.applied;
        if let Some(stored) = stored {
            durable(|done| log.purge(stored, done))?;
        }
        let entries = log.read(stored.map_or(0, |it| it.index + 1), end, STEP_BYTES)?;
        if entries.is_empty() {
            return Ok(());
        }
        for entry in entries {
            apply(store, &decode_entry(&entry)?)?;
            if store.is_checkpoint_due() {
                break;
            }
        }
    }
}

/// Inspects a stopped node's log and state.
///
/// # Errors
/// A read failed, or the node never belonged to a cluster.
pub fn survey(id: NodeId, log: &Log, store: &Store) -> io::Result<Survey> {
    let (state, applied) = (log.state(), store.applied_state());
    let nothing = || io::Error::other("this node never belonged to a cluster");
    let last = state.last.max(applied.applied).ok_or_else(nothing)?;
    let term = voted_term(log)?.max(last.term);

    let mut memberships = BTreeMap::new();
    let (mut stamp_ms, mut message_ms) = (None, None);
    let first = state.purged.map_or(0, |purged| purged.index + 1);
    let mut end = state.last.map_or(0, |last| last.index + 1);
    while end > first {
        let start = end.saturating_sub(READ_ENTRIES).max(first);
        for entry in log.read(start, end, usize::MAX)?.iter().rev() {
            match decode_entry(entry)?.payload {
                EntryPayload::Membership(membership) => {
                    memberships.insert(entry.position.index, membership);
                }
                EntryPayload::Normal(Proposal(batch)) if message_ms.is_none() => {
                    let batch = codec::decode_batch(&batch)?;
                    stamp_ms = stamp_ms.or(Some(batch.at_ms));
                    let is_message = |command: &Command| command.sending().is_some();
                    message_ms = batch.commands.iter().any(is_message).then_some(batch.at_ms);
                }
                EntryPayload::Normal(_) | EntryPayload::Blank => {}
            }
        }
        end = start;
    }
    if let Some((position, _)) = &applied.membership {
        memberships.insert(position.index, membership_of(&applied)?.membership().clone());
    }

    let newest = memberships.values().next_back().ok_or_else(nothing)?;
    let is_alone = newest.nodes().all(|(node, _)| *node == id);
    // The latest record of each node wins.
    let mut others = BTreeMap::new();
    for (node, member) in memberships.values().rev().flat_map(Membership::nodes) {
        others.entry(*node).or_insert_with(|| member.clone());
    }
    let own = others.remove(&id).ok_or_else(nothing)?;
    for retired in store.retired_nodes() {
        others.remove(&retired);
    }
    let stamp_ms = stamp_ms.unwrap_or_else(|| store.now_ms());
    let first = Vec::new();
    Ok(Survey { last, message_ms, others, is_alone, id, own, term, stamp_ms, first })
}

/// Durably turns the node into a single-node cluster. Its replica must not be running.
///
/// # Errors
/// A write failed. The call may be retried after another [`survey`].
pub fn stand_alone(log: &Log, survey: &Survey) -> io::Result<()> {
    let Survey { last, id, .. } = *survey;
    if log.state().last.map(|last| last.index) < Some(last.index) {
        // A snapshot was installed, but the log was not yet purged.
        durable(|done| log.purge(last, done))?;
    }
    let term = survey.term + 1;
    let nodes = BTreeMap::from([(id, MemberNode { replica: false, ..survey.own.clone() })]);
    let alone = Membership::new(vec![BTreeSet::from([id])], nodes).map_err(io::Error::other)?;
    // The first version that records removed nodes. No other member is left that would have to support it.
    let activate = Command::Activate { version: roost_storage::version::EPOCHS };
    let retired = survey.others.keys().map(|node| Command::RetireNode { node: *node });
    // Reuse the newest entry's timestamp: this machine's unverified clock must not expire anything.
    let commands = [activate].into_iter().chain(retired).chain(survey.first.iter().cloned());
    let mut payloads = vec![EntryPayload::Membership(alone)];
    for commands in commands.collect::<Vec<_>>().chunks(FIRST_COMMANDS_PER_ENTRY) {
        let batch = Batch { at_ms: survey.stamp_ms, commands: commands.to_vec() };
        let batch = codec::encode_batch(&batch).map_err(io::Error::other)?;
        payloads.push(EntryPayload::Normal(Proposal(batch.into())));
    }
    let entries = payloads.into_iter().zip(last.index + 1..).map(|(payload, index)| {
        encode_entry(&Entry::new(log_id(LogPosition { term, index }), payload))
    });
    let entries: Vec<_> = entries.collect();
    let end = entries.last().map(|entry| entry.position);

    // The vote of a leader that crashed in that term.
    let vote = Bytes::from(codec::encode(&Vote::new_committed(term, id)));
    durable(|done| log.save_vote(vote.clone(), done))?;
    durable(|done| log.append(entries, done))?;
    log.save_committed(end)?;
    // It becomes durable with what is written after it.
    durable(|done| log.save_vote(vote, done))
}

/// Prepares the log of a stopped node that lost its state to continue from a peer's state, keeping all that the node has
/// promised. `elected` is the leader that the peer follows.
///
/// # Errors
/// The log begins after that state, has committed other entries, or followed another leader; it is then unchanged. Or a
/// read or write failed. The call may be retried.
pub fn take_over(
    id: NodeId,
    log: &Log,
    state: LogPosition,
    elected: Option<Elected>,
) -> io::Result<()> {
    let logged = log.state();
    let position_at = |index| {
        let read = log.read(index, index + 1, usize::MAX)?.first().map(|entry| entry.position);
        Ok::<_, Fault>(read.or(logged.purged.filter(|purged| purged.index == index)))
    };
    if logged.purged.is_some_and(|purged| purged > state) {
        return Err(io::Error::other("the peer's state ends before this node's log begins"));
    }
    let reaches = logged.last.is_some_and(|last| last.index >= state.index);
    let disagrees = reaches && position_at(state.index)? != Some(state);
    // Committed entries are in every later log, and terms never fall along a log.
    let contradicts = |committed: &LogPosition| match committed.index >= state.index {
        true if reaches => disagrees,
        true => committed.term < state.term,
        false => committed.term > state.term,
    };
    if let Some(committed) =
        [logged.committed, logged.purged].iter().flatten().find(|at| contradicts(at))
    {
        return Err(io::Error::other(format!(
            "the peer's state ends with entry {} of term {}, but this node's log is committed up to entry {} of \
             term {} and disagrees: they belong to different histories",
            state.index, state.term, committed.index, committed.term
        )));
    }

    let vote = logged.vote.map(|bytes| wire::decode::<Vote>("vote", &bytes)).transpose()?;
    let (term, is_elected) = vote.map_or((0, false), |vote| (vote.leader_id.term, vote.committed));
    if let (Some(vote), Some((newest, leader))) = (vote, elected)
        && is_elected
        && newest == term
        && vote.leader_id.voted_for != leader
    {
        let why = format!("in term {term} the peer followed a different leader than this node");
        return Err(io::Error::other(why));
    }
    if disagrees {
        // These came from a deposed leader and were never committed.
        let before = state.index.checked_sub(1).map(position_at).transpose()?.flatten();
        durable(|done| log.truncate_after(before, done))?;
    }
    let vote = match elected {
        Some((newer, leader)) if newer > term || newer == term && !is_elected => {
            Vote::new_committed(newer, leader)
        }
        // The vote of a failed candidate, since another node led that term.
        _ if term < state.term => Vote::new(state.term, id),
        _ => return Ok(()),
    };
    durable(|done| log.save_vote(codec::encode(&vote).into(), done))
}

/// Runs a write, and waits until it is durable.
fn durable(write: impl FnOnce(Done) -> Result<(), Fault>) -> io::Result<()> {
    let (sender, written) = mpsc::channel();
    // The receiver waits until it is called.
    write(Box::new(move |result| drop(sender.send(result))))?;
    Ok(written.recv().map_err(io::Error::other)??)
}
