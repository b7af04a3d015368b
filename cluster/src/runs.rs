//! Detects a node that starts from an older copy of its data folder.
//!
//! A copy has the same store ID, but lacks later votes and entries. So each node records its *runs*, one per start, and
//! counts *steps* within a run as its term and log advance. It announces only durable progress, so a crash never undoes
//! any. Peers record it, and reject a node whose history does not extend their record. A leader also rejects a node that
//! starts without committed entries that it had acknowledged. The rejected node receives the reason and stops.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use roost_raft::{NodeId, Replica, ReplicaStatus, host};
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::model::ShardId;
use roost_storage::store::Store;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::record_file::RecordFile;
use crate::wire::{Greeting, Hello, Run};

const FILE: &str = "runs";
/// A peer that missed more starts than this cannot tell, and accepts the node.
const MAX_RUNS: usize = 256;

/// Why a handshake is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It was delayed, and comes from a process that has ended since.
    Late,
    /// The node runs on an older copy of its folder.
    Outdated,
}

impl Refusal {
    pub(crate) fn reason(self, node: NodeId) -> String {
        match self {
            Self::Late => format!("node {node} has restarted since this handshake"),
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
    let is_continued = current.id == last.id
        || earlier.iter().any(|run| run.id == last.id && run.steps >= last.steps)
        || reported[0].number > last.number;
    if is_continued {
        Ok(())
    } else if known.iter().any(|run| run.id == current.id && run.steps >= current.steps) {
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
    /// Peers that run on an older copy.
    refused: BTreeSet<NodeId>,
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
        record.own.push(Run { number, id: incarnation, steps: 0 });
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
        let last_index = self.log.upgrade().zip(self.store.upgrade()).map(|(log, store)| {
            let ends = [log.state().last, store.applied_state().applied];
            ends.into_iter().flatten().map(|end| end.index).max().unwrap_or(0)
        });
        let runs = self.state.lock().durable.own.clone();
        Greeting { hello, runs, last_index: last_index.unwrap_or(u64::MAX) }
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

    /// Accepts a peer's greeting and records its runs, or refuses it.
    pub(crate) fn check_runs(&self, greeting: &Greeting) -> Result<(), Refusal> {
        let Greeting { hello, runs, last_index } = greeting;
        let node = hello.node_id;
        if let Some(replica) = self.replica.get().and_then(Weak::upgrade) {
            self.record_acknowledged(&replica.status());
        }
        let mut state = self.state.lock();
        let acknowledged = state.acknowledged.get(&(node, hello.store_id)).copied();
        let State { record, accepted, refused, .. } = &mut *state;
        let known = record.peers.entry((node, hello.store_id)).or_default();
        let mut verdict = compare(known, runs);
        let is_new_run = runs.last().map(|run| run.id) != known.last().map(|run| run.id);
        // Before its first accepted greeting, this process has acknowledged nothing itself.
        let is_first = is_new_run && accepted.get(&node) != Some(&hello.incarnation);
        if let (Ok(()), Some(last)) = (verdict, known.last_mut())
            && is_first
            && acknowledged > Some(*last_index)
        {
            // No copy can have this many steps, so the rejection survives a restart of this node.
            last.steps = u64::MAX;
            verdict = Err(Refusal::Outdated);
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
            (1, &[(10, 3), (20, 4)][..], Ok(())),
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
