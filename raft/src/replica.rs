//! The handle to this node's Raft instance: proposals, reads and status. [`answer`] handles peer requests, [`nodes`]
//! membership changes, and `backup` log backups.

mod answer;
mod config;
mod election;
mod leadership;
mod nodes;
mod options;
mod roles;
mod backup;
mod shortening;
mod snapshots;
mod supervision;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::error::{ClientWriteError, Fatal, LinearizableReadError, RaftError};
use openraft::{Raft, ReadPolicy, ServerState};
use parking_lot::Mutex;
use roost_storage::activity::Activity;
use roost_storage::codec;
use roost_storage::command::{Batch, Command, Outcome};
use roost_storage::fs::Disk;
use roost_storage::limits::MAX_ENTRY_BYTES;
use roost_storage::log::{KIND_BYTES, Log};
use roost_storage::model::LogPosition;
use roost_storage::store::{Schedule, Store};
use roost_storage::timings::Timings;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::checkpoints;
use crate::history::{self, Elected};
use crate::host;
use crate::jobs::Jobs;
use crate::log_store::LogStore;
use crate::network::{Network, PeerTransport};
use crate::precedence::Precedence;
use crate::purge::{BackupCursor, ErasureRequest, LogStart, Purge};
use crate::snapshot::{Outgoing, SnapshotReceiver, SnapshotSource};
use crate::state_machine::{ApplyObserver, StateMachine};
use crate::stopper::Stopper;
use crate::timeline::Timeline;
use crate::types::{LogId, MemberNode, NodeId, Proposal, TypeConfig, position};

pub use nodes::MembershipError;
pub use options::{LOG_KEEP_ENTRIES, ReplicaOptions};

/// An applied proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposed {
    /// The index of its entry.
    pub index: u64,
    /// An outcome for each command.
    pub outcomes: Vec<Outcome>,
}

/// Why a proposal or a read was not carried out here.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node is not the leader. Nothing was proposed.
    #[error("not the leader")]
    NotLeader(Option<NodeId>),
    /// It may or may not take effect.
    #[error("the outcome is unknown")]
    Unknown,
    /// The batch can't be encoded within the bounds of an entry.
    #[error("the batch is too large")]
    TooLarge,
    /// This replica stopped at a fault.
    #[error("this replica has stopped")]
    Stopped,
}

impl From<RaftError<TypeConfig, ClientWriteError<TypeConfig>>> for ProposeError {
    fn from(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Self {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
                Self::NotLeader(forward.leader_id)
            }
            RaftError::APIError(_) => Self::Unknown,
            RaftError::Fatal(_) => Self::Stopped,
        }
    }
}

/// A replica's current Raft role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Takes proposals.
    Leader,
    /// Follows a leader, and votes.
    Follower,
    /// Stands for election.
    Candidate,
    /// Follows without voting.
    Learner,
    /// Stopped, by a fault or on purpose.
    Stopped,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
            Self::Stopped => "stopped",
        })
    }
}

/// A replica's Raft status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// Its current role.
    pub role: Role,
    /// The leader that it knows.
    pub leader: Option<NodeId>,
    /// The current term.
    pub term: u64,
    /// The newest entry in its log.
    pub last_log: Option<u64>,
    /// The newest entry that it knows to be committed.
    pub committed: Option<u64>,
    /// The newest applied entry.
    pub applied: Option<u64>,
    /// The newest checkpoint.
    pub checkpoint: Option<u64>,
    /// The newest purged entry.
    pub purged: Option<u64>,
    /// All members.
    pub members: BTreeMap<NodeId, MemberNode>,
    /// The voting members.
    pub voters: Vec<NodeId>,
    /// On the leader: how far each member's log is known to match.
    pub matched: BTreeMap<NodeId, Option<LogPosition>>,
}

/// This node's replica of one shard. Clones share it.
#[derive(Clone)]
pub struct Replica {
    raft: Raft<TypeConfig, StateMachine>,
    leadership: watch::Receiver<leadership::Leadership>,
    log: Arc<Log>,
    store: Arc<Store>,
    options: ReplicaOptions,
    receiver: Arc<SnapshotReceiver>,
    outgoing: Outgoing,
    log_space: Arc<Mutex<(u64, u64)>>,
    applied: watch::Receiver<Option<u64>>,
    /// The last entry of the append that was passed to openraft last.
    appended: watch::Sender<Option<LogId>>,
    stopper: Stopper,
    candidacy: Arc<Mutex<election::Candidacy>>,
    precedence: Arc<Mutex<Precedence>>,
    backup_cursor: BackupCursor,
    is_short: Arc<std::sync::atomic::AtomicBool>,
    is_low_on_space: Arc<std::sync::atomic::AtomicBool>,
    erasing: Arc<Mutex<ErasureRequest>>,
    timeline: Timeline,
    jobs: Jobs,
    writes: Activity,
    disk: watch::Sender<supervision::DiskState>,
}

impl Replica {
    /// Starts the replica on an open log and store.
    ///
    /// # Errors
    /// A configuration or storage error, or a [contradiction](history) between log and store, as text:
    /// the node can't start.
    pub fn start(
        options: ReplicaOptions,
        log: Arc<Log>,
        store: Arc<Store>,
        disk: Arc<dyn Disk>,
        transport: Arc<dyn PeerTransport>,
        observer: Arc<dyn ApplyObserver>,
    ) -> BoxFuture<'static, Result<Self, String>> {
        Box::pin(async move {
            history::check_start(&log, &store)?;
            let config = Arc::new(config::for_timing(options.timing)?);
            let (applied, applied_seen) = watch::channel(None);
            let source = SnapshotSource::new(store.clone(), disk);
            let outgoing = source.outgoing.clone();
            let timeline = Timeline::default();
            let machine = StateMachine::new(source.clone(), observer, Arc::new(applied))
                .of_replica(timeline.clone(), log.clone());
            let log_start = LogStart::default();
            let precedence = Arc::new(Mutex::new(Precedence::new(&options)));
            let jobs = Jobs::new(options.timing);
            let network = Network {
                jobs: jobs.clone(),
                own_id: options.node_id,
                transport,
                log: log.clone(),
                store: Arc::downgrade(&store),
                log_start: log_start.clone(),
                timing: options.timing,
                precedence: precedence.clone(),
            };
            let logs = LogStore::new(log.clone(), store.clone())
                .of_replica(timeline.clone(), jobs.clone());
            let (writes, applying) = (logs.writes.clone(), machine.activity.clone());
            let has_checkpoint_job = machine.has_checkpoint_job.clone();
            let raft = Raft::new(options.node_id, config, network, logs, machine)
                .await
                .map_err(|error| error.to_string())?;
            let backup_cursor = BackupCursor::default();
            let purge = Purge::new(
                log.clone(),
                store.clone(),
                source,
                options.clone(),
                backup_cursor.clone(),
            );
            let (is_short, is_low_on_space) =
                (purge.is_short.clone(), purge.is_low_on_space.clone());
            let (erasing, log_space) = (purge.erasing.clone(), purge.space.clone());
            let schedule = Schedule::new(options.checkpoint_entries, options.log_keep_entries);
            let files = (store.clone(), log.clone());
            let run =
                checkpoints::run(jobs.clone(), files, raft.clone(), schedule, purge, log_start);
            jobs.spawn_critical(checkpoints::job(), run.boxed());
            has_checkpoint_job.store(true, std::sync::atomic::Ordering::Relaxed);
            let receiver = Arc::new(SnapshotReceiver::new(store.clone()));
            let stopper = Stopper::new(raft.clone(), store.clone(), log.clone());
            let candidacy = Arc::new(Mutex::new(election::Candidacy::new(options.timing)));
            let replica = Self {
                leadership: leadership::watch(&raft),
                raft,
                log,
                store,
                options,
                receiver,
                outgoing,
                log_space,
                applied: applied_seen,
                appended: watch::Sender::default(),
                stopper,
                candidacy,
                precedence,
                backup_cursor,
                is_short,
                is_low_on_space,
                erasing,
                timeline,
                jobs,
                writes,
                disk: watch::Sender::default(),
            };
            replica.supervise(applying);
            Ok(replica)
        })
    }

    /// When its newest entries were written and applied.
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Its log.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The store that the replica applies to.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// How long the disk took to make entries durable.
    pub fn syncs(&self) -> &Timings {
        self.log.syncs()
    }

    /// The newest elected leader that this node's log knows.
    pub fn elected(&self) -> Option<Elected> {
        history::elected(&self.log)
    }

    /// Bootstraps the cluster. Called once, on one node without state.
    ///
    /// # Errors
    /// This node already has state.
    pub fn initialize(
        &self,
        members: BTreeMap<NodeId, MemberNode>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(
            async move { self.raft.initialize(members).await.map_err(|error| error.to_string()) },
        )
    }

    /// Whether this node has any log or vote.
    pub fn is_initialized(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.raft.is_initialized().await.unwrap_or(false) })
    }

    /// Proposes commands as one entry, stamped with this node's clock, and waits until they are
    /// applied here. Calls take their order when first polled.
    pub fn propose(
        &self,
        commands: Vec<Command>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Proposed, ProposeError>> {
        Box::pin(async move {
            let batch = Batch { at_ms: (self.options.clock)(), commands };
            let bytes = codec::encode_batch(&batch).map_err(|_| ProposeError::TooLarge)?;
            if bytes.len() + KIND_BYTES > MAX_ENTRY_BYTES {
                return Err(ProposeError::TooLarge);
            }
            // The runtime must not defer the first poll.
            let write = tokio::task::unconstrained(self.raft.client_write(Proposal(bytes.into())));
            match tokio::time::timeout_at(deadline, write).await {
                Err(_) => Err(ProposeError::Unknown),
                Ok(Ok(written)) => {
                    Ok(Proposed { index: written.log_id.index(), outcomes: written.data.outcomes })
                }
                Ok(Err(error)) => Err(error.into()),
            }
        })
    }

    /// A position that covers everything acknowledged before the call, in the term of the leader. On
    /// the leader only: it asks a majority whether it still leads.
    pub fn read_index(
        &self,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<LogPosition, ProposeError>> {
        Box::pin(async move {
            let read = self.raft.get_read_log_id(ReadPolicy::ReadIndex);
            match tokio::time::timeout_at(deadline, read).await {
                Err(_) => Err(ProposeError::Unknown),
                Ok(Ok((read, _))) => Ok(position(read.log_id())),
                Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
                    Err(ProposeError::NotLeader(forward.leader_id))
                }
                Ok(Err(RaftError::APIError(_))) => Err(ProposeError::NotLeader(None)),
                Ok(Err(RaftError::Fatal(_))) => Err(ProposeError::Stopped),
            }
        })
    }

    /// Waits until `index` is applied here; `false` if the deadline came first.
    pub async fn wait_applied(&self, index: u64, deadline: Instant) -> bool {
        let mut applied = self.applied.clone();
        let reached = applied.wait_for(|applied| applied.is_some_and(|applied| applied >= index));
        matches!(tokio::time::timeout_at(deadline, reached).await, Ok(Ok(_)))
    }

    /// The newest applied index.
    pub fn applied(&self) -> Option<u64> {
        *self.applied.borrow()
    }

    /// The leader that this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft
            .server_metrics()
            .borrow_watched()
            .current_leader
            .filter(|id| !self.has_resigned(*id))
    }

    /// Waits until this node knows a leader that is `matches`, the deadline comes, or the replica stops.
    pub async fn wait_leader(
        &self,
        matches: impl Fn(NodeId) -> bool,
        deadline: Instant,
    ) -> Option<NodeId> {
        let mut changes = self.leadership.clone();
        loop {
            changes.mark_unchanged();
            if let Some(leader) = self.leader().filter(|id| matches(*id)) {
                return Some(leader);
            }
            match tokio::time::timeout_at(deadline, changes.changed()).await {
                Ok(Ok(())) => {}
                Err(_) => return None,
                // There will be no other leader. A caller that loops must not spin, nor keep the store open for long.
                Ok(Err(_)) => {
                    let pause = std::time::Duration::from_millis(100);
                    tokio::time::sleep_until(deadline.min(Instant::now() + pause)).await;
                    return None;
                }
            }
        }
    }

    /// Waits until the replica stops, and says why.
    pub fn stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            drop(self.leadership.clone().wait_for(|it| it.has_stopped).await);
            let mut metrics = self.raft.metrics();
            loop {
                if let Err(fatal) = &metrics.borrow_watched().running_state {
                    if let Some(reason) = self.stopper.reason() {
                        return reason;
                    }
                    return match fatal {
                        Fatal::StorageError(error) => error.to_string(),
                        other => other.to_string(),
                    };
                }
                if metrics.changed().await.is_err() {
                    return "the replica ended".to_owned();
                }
            }
        })
    }

    /// The members, as the newest membership known here names them.
    pub fn members(&self) -> BTreeMap<NodeId, MemberNode> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        metrics
            .membership_config
            .membership()
            .nodes()
            .map(|(id, node)| (*id, node.clone()))
            .collect()
    }

    /// Whether there are other members.
    pub fn has_peers(&self) -> bool {
        let metrics = self.raft.server_metrics();
        metrics.borrow_watched().membership_config.membership().nodes().nth(1).is_some()
    }

    /// This replica's current status.
    pub fn status(&self) -> ReplicaStatus {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let role = match (&metrics.running_state, metrics.state) {
            (Err(_), _) | (_, ServerState::Shutdown) => Role::Stopped,
            (_, ServerState::Leader) if self.has_resigned(self.node_id()) => Role::Follower,
            (_, ServerState::Leader) => Role::Leader,
            (_, ServerState::Follower) => Role::Follower,
            (_, ServerState::Candidate) => Role::Candidate,
            (_, ServerState::Learner) => Role::Learner,
        };
        ReplicaStatus {
            role,
            leader: metrics.current_leader.filter(|id| !self.has_resigned(*id)),
            term: metrics.current_term,
            last_log: metrics.last_log_index,
            committed: metrics.local_committed.as_ref().map(|id| id.index()),
            applied: self.applied(),
            checkpoint: self.store.checkpoint_state().applied.map(|position| position.index),
            purged: metrics.purged.as_ref().map(|id| id.index()),
            members: membership.nodes().map(|(id, node)| (*id, node.clone())).collect(),
            voters: membership.voter_ids().collect(),
            matched: metrics
                .replication
                .iter()
                .flatten()
                .map(|(id, matched)| (*id, matched.as_ref().map(position)))
                .collect(),
        }
    }

    /// Stops the replica and writes a last checkpoint.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stopper.shut_down().await;
            self.jobs.stop();
            let store = self.store.clone();
            if let Err(error) = host::blocking(move || store.checkpoint().map(drop)).await {
                tracing::warn!(%error, "the final checkpoint failed");
            }
            self.store.stop();
        })
    }
}
