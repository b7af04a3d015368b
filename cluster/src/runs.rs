//! Detects a node that has gone back in time: it starts from an older copy of its data folder, or resumes from a
//! snapshot of its machine.
//!
//! A copy has the same store ID, but lacks later votes and entries. So each node records its *runs*, one per start, and
//! counts *steps* within a run as its term and commit index advance. It announces only durable progress, so a crash
//! never undoes any. Peers record it, and reject a node whose history does not extend their record. They also reject a
//! node that lacks committed entries which it had acknowledged to them, or had sent them as their leader.
//!
//! A handshake that a peer sends may be delayed, and then looks like one from the past. It is only refused. A response
//! to this node's own handshake is newer than all that this node knew before, so it decides. The rejected node receives
//! the reason and stops.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use roost_raft::{NodeId, Replica, ReplicaStatus, host};
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::model::ShardId;
use roost_storage::planted::{self, Bug};
use roost_storage::store::Store;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::record_file::RecordFile;
use crate::wire::{Greeting, Hello, Run};

const FILE: &str = "runs";
/// A peer that missed more starts than this cannot tell, and accepts the node.
const MAX_RUNS: usize = 256;
/// The steps of a peer's last run once it was found outdated. No copy has as many, so that survives a restart.
const REJECTED: u64 = u64::MAX;

/// Why a handshake is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It is older than what is known of the node, and may have been delayed.
    Late,
    /// The node runs on an older copy of its folder.
    Outdated,
}

impl Refusal {
    pub(crate) fn reason(self, node: NodeId) -> String {
        match self {
            Self::Late => format!("the handshake of node {node} is older than an earlier one"),
            Self::Outdated => format!(
                "node {node} runs on an older copy of its data directory, and may have lost votes and \
                 acknowledged entries"
            ),
        }
    }
}

/// Compares a node's reported runs with its earlier report.
fn compare(known: &[Run], reported: &[Run]) -> Result<(), Refusal> {
    let Some(last) = known.last() else { return Ok(()) };
    let Some((current, earlier)) = reported.split_last() else { return Err(Refusal::Late) };
    let is_resumed = current.steps < last.steps && !planted::is(Bug::ResumedTakenBack);
    let is_continued = current.id == last.id && !is_resumed
        || earlier.iter().any(|run| run.id == last.id && run.steps >= last.steps)
        || reported[0].number > last.number;
    if is_continued {
        Ok(())
    } else if last.steps < REJECTED
        && known.iter().any(|run| run.id == current.id && run.steps >= current.steps)
    {
        Err(Refusal::Late)
    } else {
        Err(Refusal::Outdated)
    }
}

/// The file's contents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    own: Vec<Run>,
    /// By node and store id.
    peers: BTreeMap<(NodeId, u64), Vec<Run>>,
}

/// This node's runs, and what it knows of its peers'.
pub(crate) struct Runs {
    file: RecordFile,
    // Connections may outlive the node, and must not keep its files open.
    log: Weak<Log>,
    store: Weak<Store>,
    replica: OnceLock<Weak<Replica>>,
    state: Mutex<State>,
    changed: Notify,
    /// Why a peer refuses this node.
    outdated: OnceLock<String>,
}

#[derive(Default)]
struct State {
    record: Record,
    durable: Record,
    /// The incarnation with which each peer was last accepted.
    accepted: BTreeMap<NodeId, u64>,
    /// The newest committed entry that each has acknowledged to this process, by node and store id.
    acknowledged: BTreeMap<(NodeId, u64), u64>,
    /// The newest entry that each has reported as committed while it led, with its incarnation then.
    committed_by: BTreeMap<NodeId, (u64, u64)>,
    /// The leader at the last poll, with its term and incarnation, and the commit index when that was first seen.
    following: Option<((NodeId, u64, u64), u64)>,
    /// Peers that run on an older copy.
    refused: BTreeSet<NodeId>,
}

/// What a node knew of a peer when it sent a handshake.
#[derive(Debug, Default)]
pub(crate) struct Expected {
    /// By store ID: the peer's runs, and the newest committed entry that it had acknowledged.
    stores: BTreeMap<u64, (Vec<Run>, Option<u64>)>,
    committed: Option<(u64, u64)>,
}

impl Expected {
    /// Whether the response to that handshake shows an earlier state.
    fn is_missed_by(&self, Greeting { hello, runs, last_index }: &Greeting) -> bool {
        let Some((known, acknowledged)) = self.stores.get(&hello.store_id) else { return false };
        let has_lost_entries = *acknowledged > Some(*last_index)
            || lacks_own_commits(self.committed, hello, *last_index);
        !runs.is_empty() && compare(known, runs).is_err()
            || has_lost_entries && !planted::is(Bug::ResumedTakenBack)
    }
}

/// Whether a leader lacks what the same process had committed. A restarted one may, since it sends entries before it
/// syncs them.
fn lacks_own_commits(committed: Option<(u64, u64)>, hello: &Hello, last_index: u64) -> bool {
    committed
        .is_some_and(|(incarnation, index)| incarnation == hello.incarnation && index > last_index)
}

impl Runs {
    /// Reads the record, and adds this run. Blocks on the disk.
    pub(crate) fn begin(
        shard: ShardId,
        incarnation: u64,
        disk: Arc<dyn Disk>,
        (log, store): (&Arc<Log>, &Arc<Store>),
    ) -> io::Result<Self> {
        let file = RecordFile::new(disk, shard, FILE, store);
        let read: Option<Record> = file.read()?;
        let number = match &read {
            Some(record) => record.own.last().map_or(1, |last| last.number + 1),
            None => {
                tracing::warn!("the record of this node's runs is corrupt; starting a new one");
                // Above any number that peers know, as if the earlier runs had been dropped.
                host::unix_ms()
            }
        };
        let durable = read.unwrap_or_default();
        let mut record = durable.clone();
        if record.own.last().is_none_or(|last| last.id != incarnation) {
            record.own.push(Run { number, id: incarnation, steps: 0 });
        }
        record.own.drain(..record.own.len().saturating_sub(MAX_RUNS));
        let runs = Self {
            file,
            log: Arc::downgrade(log),
            store: Arc::downgrade(store),
            replica: OnceLock::new(),
            state: Mutex::new(State { record, durable, ..State::default() }),
            changed: Notify::new(),
            outdated: OnceLock::new(),
        };
        runs.save();
        Ok(runs)
    }

    /// Writes the record; whether that succeeded. Without disk space or file handles it is tried again later.
    pub(crate) fn save(&self) -> bool {
        self.file
            .save(|| self.state.lock().record.clone(), |record| self.state.lock().durable = record)
    }

    /// Waits for a write that is under way, and allows no more.
    pub(crate) fn close(&self) {
        self.file.close();
    }

    pub(crate) fn greeting(&self, hello: Hello) -> Greeting {
        let leads = self.replica.get().and_then(Weak::upgrade).and_then(|it| it.elected());
        let own_term = leads.filter(|(_, leader)| *leader == hello.node_id).map(|(term, _)| term);
        let last_index = self.log.upgrade().zip(self.store.upgrade()).map(|(log, store)| {
            let (log, applied) = (log.state(), store.applied_state().applied);
            // A leader that was resumed appends new entries by itself, which would hide those that it has lost.
            let last = log.committed.filter(|it| Some(it.term) == own_term).or(log.last);
            [last, applied].into_iter().flatten().map(|end| end.index).max().unwrap_or(0)
        });
        let runs = self.state.lock().durable.own.clone();
        Greeting { hello, runs, last_index: last_index.unwrap_or(u64::MAX) }
    }

    /// What the response to a handshake that is sent now must show.
    pub(crate) fn expected_of(&self, peer: NodeId) -> Expected {
        self.refresh_acknowledged();
        let state = self.state.lock();
        let known = state.record.peers.range((peer, 0)..=(peer, u64::MAX));
        let stores =
            known.map(|(key, runs)| (key.1, (runs.clone(), state.acknowledged.get(key).copied())));
        Expected { stores: stores.collect(), committed: state.committed_by.get(&peer).copied() }
    }

    fn refresh_acknowledged(&self) {
        if let Some(replica) = self.replica.get().and_then(Weak::upgrade) {
            self.record_acknowledged(&replica.status());
        }
    }

    /// Records what the leader had committed at the previous poll. Only an advance within one of its runs counts, since
    /// earlier entries may have come from another.
    pub(crate) fn record_followed(&self, previous: &ReplicaStatus, now: &ReplicaStatus) {
        let mut state = self.state.lock();
        let accepted = |leader| Some((leader, previous.term, *state.accepted.get(&leader)?));
        let Some((run, committed)) = previous.leader.and_then(accepted).zip(previous.committed)
        else {
            return;
        };
        match state.following {
            Some((known, since)) if known == run && committed > since => {
                state.committed_by.insert(run.0, (run.2, committed));
            }
            Some((known, _)) if known == run => {}
            _ => state.following = Some((run, now.committed.unwrap_or(committed))),
        }
    }

    /// Records what peers have acknowledged to this node, if it leads. Only committed entries count: no log drops those.
    pub(crate) fn record_acknowledged(&self, status: &ReplicaStatus) {
        let mut state = self.state.lock();
        for (node, member) in &status.members {
            let matched = status.matched.get(node).copied().flatten().map(|at| at.index);
            if let Some(index) = matched.min(status.committed) {
                let known = state.acknowledged.entry((*node, member.store_id)).or_default();
                *known = index.max(*known);
            }
        }
    }

    /// Accepts a peer's greeting and records its runs, or refuses it. A response comes with what was `expected` of it.
    pub(crate) fn check_runs(
        &self,
        greeting: &Greeting,
        expected: Option<&Expected>,
    ) -> Result<(), Refusal> {
        let Greeting { hello, runs, last_index } = greeting;
        let node = hello.node_id;
        self.refresh_acknowledged();
        let mut state = self.state.lock();
        let acknowledged = state.acknowledged.get(&(node, hello.store_id)).copied();
        let committed = state.committed_by.get(&node).copied();
        let State { record, accepted, refused, .. } = &mut *state;
        let known = record.peers.entry((node, hello.store_id)).or_default();
        let mut verdict = compare(known, runs);
        let is_new_run = runs.last().map(|run| run.id) != known.last().map(|run| run.id);
        // Before its first accepted greeting, this process has acknowledged nothing itself.
        let is_first = is_new_run && accepted.get(&node) != Some(&hello.incarnation);
        let has_forgotten = verdict.is_ok() && is_first && acknowledged > Some(*last_index);
        let is_earlier = verdict != Err(Refusal::Outdated)
            && expected.is_some_and(|it| it.is_missed_by(greeting));
        if let Some(last) = known.last_mut().filter(|_| has_forgotten || is_earlier) {
            last.steps = REJECTED;
            verdict = Err(Refusal::Outdated);
        } else if lacks_own_commits(committed, hello, *last_index)
            && !planted::is(Bug::ResumedTakenBack)
        {
            verdict = verdict.and(Err(Refusal::Late));
        }
        match verdict {
            Ok(()) => {
                if is_new_run
                    || runs.last().map(|run| run.steps) > known.last().map(|run| run.steps)
                {
                    *known = runs[runs.len().saturating_sub(MAX_RUNS)..].to_vec();
                }
                accepted.insert(node, hello.incarnation);
                refused.remove(&node);
                if is_new_run {
                    self.changed.notify_one();
                }
            }
            Err(refusal @ Refusal::Outdated) if refused.insert(node) => {
                tracing::error!("{}: its votes are refused", refusal.reason(node));
            }
            Err(_) => {}
        }
        verdict
    }

    /// The peers that were refused as outdated.
    pub(crate) fn refused(&self) -> BTreeSet<NodeId> {
        self.state.lock().refused.clone()
    }

    /// A peer says that this node is outdated.
    pub(crate) fn on_notice(&self, peer: NodeId, reason: &str) {
        // The first reason stays.
        let _ = self.outdated.set(format!("node {peer} refuses this node: {reason}"));
        self.changed.notify_one();
    }

    /// Advances the step if due, and forgets removed nodes. Returns whether the record must be saved.
    pub(crate) fn tidy(&self, replica: &Replica, takes_step: bool) -> bool {
        let mut state = self.state.lock();
        if let Some(run) = state.record.own.last_mut().filter(|_| takes_step) {
            run.steps += 1;
        }
        state.record.peers.retain(|(node, _), _| !replica.has_left(*node));
        state.record != state.durable
    }

    /// Why this node has stopped, if a peer found that it runs on an older copy of its data folder.
    pub(crate) fn outdated(&self) -> Option<&str> {
        self.outdated.get().map(String::as_str)
    }

    /// Whether this node has durably recorded that run of a peer, and so refuses any copy from before it.
    pub(crate) fn has_recorded(&self, peer: NodeId, incarnation: u64) -> bool {
        let state = self.state.lock();
        let of_peer = state.durable.peers.iter().filter(|((node, _), _)| *node == peer);
        of_peer.flat_map(|(_, runs)| runs).any(|run| run.id == incarnation)
    }

    /// The steps of a run that are recorded durably: of this node's own, or of a peer's.
    pub(crate) fn recorded_steps(&self, peer: Option<NodeId>, incarnation: u64) -> Option<u64> {
        let Record { own, peers } = &self.state.lock().durable;
        let of_peer = peers.iter().filter(|((node, _), _)| Some(*node) == peer).map(|(_, it)| it);
        let mut runs = of_peer.chain(peer.is_none().then_some(own)).flatten();
        runs.find(|run| run.id == incarnation).map(|run| run.steps)
    }

    /// Lets [`Self::check_runs`] see what peers have acknowledged to this Raft instance.
    pub(crate) fn attach(&self, replica: &Arc<Replica>) {
        self.replica.get_or_init(|| Arc::downgrade(replica));
    }

    /// This node's newest run on the disk.
    pub(crate) fn durable_run(&self) -> Option<Run> {
        self.state.lock().durable.own.last().copied()
    }

    /// Returns once a peer has begun a run, or has refused this node.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record_file::{checksum, decode, encode};

    /// Runs from their ids and steps, numbered from `first`.
    fn runs(first: u64, runs: &[(u64, u64)]) -> Vec<Run> {
        (first..).zip(runs).map(|(number, &(id, steps))| Run { number, id, steps }).collect()
    }

    #[test]
    fn only_a_history_that_continues_the_known_one_is_accepted() {
        let known = runs(1, &[(10, 3), (20, 5)]);
        for (first, reported, verdict) in [
            (1, &[(10, 3), (20, 5)][..], Ok(())),
            // Delayed, or resumed from a snapshot of its machine.
            (1, &[(10, 3), (20, 4)], Err(Refusal::Late)),
            (1, &[(10, 3), (20, 5), (30, 0)], Ok(())),
            (2, &[(20, 9), (30, 0), (40, 0)], Ok(())),
            // It has dropped the known run.
            (3, &[(30, 0)], Ok(())),
            (1, &[(10, 2)], Err(Refusal::Late)),
            // Copies of the stopped node, however often they were started, and one from before there was a record.
            (1, &[(10, 3), (21, 0)], Err(Refusal::Outdated)),
            (1, &[(10, 3), (21, 9), (31, 9), (41, 9)], Err(Refusal::Outdated)),
            (1, &[(11, 0)], Err(Refusal::Outdated)),
            // A copy of the running node.
            (1, &[(10, 3), (20, 4), (30, 0)], Err(Refusal::Outdated)),
        ] {
            assert_eq!(compare(&known, &runs(first, reported)), verdict, "{reported:?}");
        }
        assert_eq!(compare(&[], &runs(1, &[(10, 0)])), Ok(()));
    }

    #[test]
    fn a_response_that_shows_less_than_was_known_before_the_call_is_from_the_past() {
        let greeting = |reported: &[(u64, u64)], last_index| {
            let (runs, incarnation) = (runs(1, reported), reported[reported.len() - 1].0);
            let client_addr = String::new();
            let hello =
                Hello { node_id: 2, store_id: 9, incarnation, client_addr, initialized: true };
            Greeting { hello, runs, last_index }
        };
        let expected = |acknowledged, committed| Expected {
            stores: [(9, (runs(1, &[(10, 3), (20, 5)]), acknowledged))].into(),
            committed,
        };
        let same = [(10, 3), (20, 5)];
        for (known, reported, last_index, is_missed) in [
            (expected(Some(7), Some((20, 7))), &same[..], 7, false),
            (expected(None, None), &[(10, 3), (20, 4)], 7, true),
            (expected(None, None), &[(10, 3)], 7, true),
            // Within one step: a follower, and a leader.
            (expected(Some(8), None), &same, 7, true),
            (expected(None, Some((20, 8))), &same, 7, true),
            // A leader that lost power had not synced all.
            (expected(None, Some((20, 8))), &[(10, 3), (20, 5), (30, 0)], 7, false),
        ] {
            assert_eq!(known.is_missed_by(&greeting(reported, last_index)), is_missed, "{known:?}");
        }
    }

    #[test]
    fn the_record_keeps_its_bytes_and_any_flipped_bit_is_noticed() {
        let peers = BTreeMap::from([((2, 9), runs(4, &[(8, 0)]))]);
        let record = Record { own: runs(1, &[(7, 3)]), peers };
        let bytes = encode(&record);
        assert_eq!(bytes[..12], [1, 1, 1, 7, 3, 1, 2, 9, 1, 4, 8, 0]);
        assert_eq!(checksum(b"a"), 0xaf63_dc4c_8601_ec8c_u64.to_be_bytes());
        assert_eq!(decode::<Record>(&bytes), Some(record));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode::<Record>(&flipped), None);
        }
    }
}
