//! Starting a node: its components are built from the bottom up, and their tasks spawned. Also its shutdown.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roost_raft::jobs::{self, Job};
use roost_raft::state_machine::ApplyObserver;
use roost_raft::{MemberNode, NodeId, PeerTransport, Replica, TransportError, host};
use roost_storage::command::Effect;
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::model::ShardId;
use roost_storage::parts::Parts;
use roost_storage::store::{Store, Thresholds};
use tokio::time::Instant;

use super::{Cluster, Components};
use crate::barrier::{Barrier, ReadIndex};
use crate::bootstrap;
use crate::claims::Claims;
use crate::clock::ClusterClock;
use crate::disk::{BASELINE_FILE, Disks};
use crate::dispatch::Dispatcher;
use crate::erasure::Eraser;
use crate::eviction::Evictor;
use crate::files::bucket::mover::Mover;
use crate::files::fill::Reconciler;
use crate::files::local::Files;
use crate::files::transfer::Transfer;
use crate::fitness::Fitness;
use crate::forward::Forwarder;
use crate::garbage_collection::Collector;
use crate::group::Group;
use crate::health::clock_check::ClockCheck;
use crate::health::digests::Digests;
use crate::health::hung_disk::Stall;
use crate::health::reachability::Reachability;
use crate::latency::Latencies;
use crate::membership::change::Membership;
use crate::membership::handover::Handover;
use crate::monitor::Monitor;
use crate::observer::Observer;
use crate::options::{ClusterOptions, NodeOptions};
use crate::presence::Relay;
use crate::progress::Progress;
use crate::propose::{Proposer, process_id};
use crate::rebuilds::Rebuilds;
use crate::record_file::RecordFile;
use crate::runs::Runs;
use crate::senders::Senders;
use crate::submit::Submitter;
use crate::traces::Traces;
use crate::transport::{self, Link, LocalIdentity, PeerServer, TlsError, Transport};
use crate::wire::{self, Answer, Hello};

/// Why a node failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The peer port or its certificates.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The replica.
    #[error("cannot start the replica: {0}")]
    Replica(String),
}

/// Carries Raft messages of one shard.
struct RaftTransport {
    shard: ShardId,
    transport: Transport,
}

#[async_trait]
impl PeerTransport for RaftTransport {
    async fn call(
        &self,
        target: NodeId,
        node: &MemberNode,
        message: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Bytes, TransportError> {
        let call = wire::raft_call(self.shard, &message);
        match self.transport.send(target, Some(node), call, deadline).await? {
            Answer::Raft(reply) => Ok(reply),
            Answer::Refused(reason) => Err(TransportError::Unreachable(reason)),
            _ => Err(TransportError::Lost("unexpected response".to_owned())),
        }
    }
}

/// Forwards apply notifications to the node's components.
struct ApplyFanOut {
    observer: Arc<dyn Observer>,
    digests: Arc<Digests>,
    files: Arc<Files>,
    disks: Arc<Disks>,
    progress: Arc<Progress>,
    store: Arc<Store>,
}

impl ApplyObserver for ApplyFanOut {
    fn applied(&self, index: u64, effects: &[Effect]) {
        self.digests.applied(index, &self.store);
        self.files.ledger.applied(index, effects);
        self.files.pace.applied(effects);
        self.disks.admission.check(&self.store);
        self.observer.applied(index, effects);
    }

    fn state_replaced(&self) {
        self.digests.state_replaced();
        self.files.ledger.recheck_all();
        self.progress.state_replaced();
        self.observer.state_replaced();
    }
}

impl Cluster {
    /// Brings the node up on its open log and store: binds the peer port, starts the replica,
    /// answers peers, and forms the cluster if it is this node's turn. Returns before there is a
    /// leader.
    ///
    /// # Errors
    /// [`StartError`] if the port, the certificates or the stored state don't allow it.
    pub fn start(
        options: ClusterOptions,
        log: Arc<Log>,
        store: Arc<Store>,
        disk: Arc<dyn Disk>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let link = transport::bind(options.peer_listen, &options.tls, options.timing)?;
            Self::start_on(Arc::new(link), (&options).into(), log, store, disk, observer).await
        })
    }

    /// Brings the node up on a link of the caller's.
    ///
    /// # Errors
    /// [`StartError::Replica`] if the stored state doesn't allow it.
    pub fn start_on(
        link: Arc<dyn Link>,
        options: NodeOptions,
        log: Arc<Log>,
        store: Arc<Store>,
        disk: Arc<dyn Disk>,
        observer: Arc<dyn Observer>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let runs = {
                let (shard, incarnation, disk) = (options.shard, options.incarnation, disk.clone());
                let (log, store) = (log.clone(), store.clone());
                host::blocking(move || Runs::begin(shard, incarnation, disk, (&log, &store))).await
            };
            let unreadable =
                |why| StartError::Replica(format!("cannot read the record of its runs: {why}"));
            let runs = Arc::new(runs.map_err(unreadable)?);
            let own = local_identity(&options, &log, runs.clone(), store.thresholds());
            let mut addresses = options.peers.clone();
            addresses.insert(options.node_id, options.peer_addr.clone());
            let transport = Transport::new(link.clone(), own.clone(), addresses);
            let parts = {
                let disk = disk.clone();
                host::blocking(move || Parts::open(disk)).await
            };
            let unreadable = |why| StartError::Replica(format!("cannot list its files: {why}"));
            let files = Arc::new(Files::new(parts.map_err(unreadable)?, epoch(&options)));
            let measure = options.measure_disk.clone().map(|measure| files.counted_in(measure));
            let progress = {
                let (shard, disk, store) = (options.shard, disk.clone(), store.clone());
                let baseline = RecordFile::new(disk.clone(), shard, BASELINE_FILE, &store);
                host::blocking(move || {
                    Ok::<_, std::io::Error>((
                        Progress::open(disk, shard, &store)?,
                        Disks::open(measure, baseline)?,
                    ))
                })
                .await
            };
            let unreadable =
                |why| StartError::Replica(format!("cannot read the progress of its jobs: {why}"));
            let (progress, disks) = progress.map_err(unreadable)?;
            let local = LocalState {
                progress: Arc::new(progress),
                runs,
                files,
                disks: Arc::new(disks),
                digests: Arc::default(),
            };
            let applied = ApplyFanOut {
                observer: observer.clone(),
                digests: local.digests.clone(),
                files: local.files.clone(),
                disks: local.disks.clone(),
                progress: local.progress.clone(),
                store: store.clone(),
            };
            let replica = Replica::start(
                options.replica.clone(),
                log,
                store,
                disk,
                Arc::new(RaftTransport { shard: options.shard, transport: transport.clone() }),
                Arc::new(applied),
            )
            .await
            .map_err(StartError::Replica)?;
            let (node_id, shard) = (options.node_id, options.shard);
            let group = Group {
                node_id,
                shard,
                replica: Arc::new(replica.clone()),
                transport: transport.clone(),
            };
            let inner = Arc::new(assemble(&options, group, local));
            let was_contacted = Arc::new(AtomicBool::new(false));
            let dispatcher = Dispatcher {
                group: Group::clone(&inner.group),
                read_index: inner.read_index.clone(),
                membership: inner.membership.clone(),
                transfer: inner.transfer.clone(),
                files: inner.files.clone(),
                traces: inner.traces.clone(),
                disks: inner.disks.clone(),
                digests: inner.digests.clone(),
                latencies: inner.latencies.clone(),
                clock_check: inner.clock_check.clone(),
                rebuilds: inner.rebuilds.clone(),
                runs: inner.runs.clone(),
                own: own.clone(),
                was_contacted: was_contacted.clone(),
                observer: observer.clone(),
                senders: Senders::new(inner.proposer.clone(), inner.group.timing()),
                authority: options.authority.clone(),
                unknown_callers: Default::default(),
            };
            let (jobs, server) = (inner.group.jobs(), PeerServer::new(dispatcher));
            let serve = async move { jobs::idle(link.serve(server)).await };
            jobs.new_group().spawn_critical(Job::on_demand("peer_listener"), serve.boxed());
            super::jobs::start(&inner, &observer, options.expire_every);
            let bootstrap = bootstrap::run(options, replica, transport, own, was_contacted);
            jobs.spawn_critical(Job::on_demand("bootstrap"), bootstrap.boxed());
            Ok(Self { inner })
        })
    }

    /// Hands over leadership where possible, stops the replica, writes a last checkpoint, closes
    /// the peer connections. Takes about `grace`, [scaled](roost_raft::Timing::scale), at most before the last checkpoint.
    pub fn shutdown(&self, grace: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.inner.handover.step_down(grace).await;
            self.inner.group.replica.shutdown().await;
            self.inner.group.transport.close().await;
            self.inner.progress.clone().close(self.inner.group.store()).await;
            let (runs, disks) = (self.inner.runs.clone(), self.inner.disks.clone());
            // Fails only if the runtime ends, and then nothing writes either.
            let _ = host::run_blocking(move || (runs.close(), disks.close())).await;
        })
    }
}

/// The components that exist before the Raft instance starts.
struct LocalState {
    progress: Arc<Progress>,
    runs: Arc<Runs>,
    files: Arc<Files>,
    disks: Arc<Disks>,
    digests: Arc<Digests>,
}

/// Builds the other components. Each gets only what was built before it.
fn assemble(options: &NodeOptions, group: Group, local: LocalState) -> Components {
    let LocalState { progress, runs, files, disks, digests } = local;
    let clock = Arc::new(ClusterClock::default());
    let clock_check = Arc::new(ClockCheck::default());
    let reachability = Arc::new(Reachability::default());
    let latencies = Arc::new(Latencies::default());
    let fault = OnceLock::new();

    let proposer =
        Proposer::start(Replica::clone(&group.replica), epoch(options), latencies.clone());
    let submitter = Submitter {
        group: group.clone(),
        disks: disks.clone(),
        forwarder: Forwarder::start(
            group.clone(),
            proposer.clone(),
            latencies.clone(),
            options.incarnation,
        ),
        acknowledged: Arc::default(),
    };
    let read_index = Arc::new(ReadIndex::new(group.clone()));
    let barrier = Barrier::start(read_index.clone());
    let transfer = Arc::new(Transfer {
        group: group.clone(),
        files: files.clone(),
        disks: disks.clone(),
        reachability: reachability.clone(),
        barrier: barrier.clone(),
    });
    let handover =
        Handover { group: group.clone(), latencies: latencies.clone(), needed: Arc::default() };
    let membership = Arc::new(Membership {
        group: group.clone(),
        proposer: proposer.clone(),
        files: files.clone(),
        handover: handover.clone(),
    });
    let rebuilds = Arc::new(Rebuilds {
        group: group.clone(),
        barrier: barrier.clone(),
        handover: handover.clone(),
        reachability: reachability.clone(),
        flag: Default::default(),
    });
    Components {
        monitor: Monitor {
            group: group.clone(),
            clock: clock.clone(),
            clock_check: clock_check.clone(),
            digests: digests.clone(),
            disks: disks.clone(),
            reachability: reachability.clone(),
            handover: handover.clone(),
            membership: membership.clone(),
            epoch: epoch(options),
        },
        fitness: Fitness {
            group: group.clone(),
            disks: disks.clone(),
            read_index: read_index.clone(),
            handover: handover.clone(),
            stall: Stall::default(),
            verdict: Mutex::default(),
        },
        reconciler: Reconciler {
            group: group.clone(),
            files: files.clone(),
            transfer: transfer.clone(),
        },
        mover: Arc::new(Mover {
            group: group.clone(),
            files: files.clone(),
            transfer: transfer.clone(),
            submitter: submitter.clone(),
            second_delete_delay: options.expire_every / 4,
        }),
        collector: Arc::new(Collector {
            progress: progress.clone(),
            group: group.clone(),
            clock_check: clock_check.clone(),
            submitter: submitter.clone(),
            thread: host::StepThread::default(),
        }),
        evictor: Evictor {
            group: group.clone(),
            rebuilds: rebuilds.clone(),
            files: files.clone(),
            disks: disks.clone(),
            clock_check: clock_check.clone(),
            submitter: submitter.clone(),
        },
        eraser: Eraser {
            group: group.clone(),
            rebuilds: rebuilds.clone(),
            barrier: barrier.clone(),
            clock: clock.clone(),
            reachability: reachability.clone(),
            progress: progress.clone(),
            files: files.clone(),
            submitter: submitter.clone(),
            latest: Mutex::default(),
        },
        relay: Relay { group: group.clone(), reachability: reachability.clone() },
        claims: Arc::new(Claims::new(group.clone())),
        traces: Arc::new(Traces::new(group.clone())),
        handover,
        group,
        proposer,
        submitter,
        read_index,
        barrier,
        membership,
        rebuilds,
        transfer,
        runs,
        progress,
        files,
        disks,
        digests,
        clock,
        clock_check,
        reachability,
        latencies,
        fault,
    }
}

/// The epoch ID that this process logs when it leads.
fn epoch(options: &NodeOptions) -> u64 {
    process_id(options.node_id, options.incarnation)
}

fn local_identity(
    options: &NodeOptions,
    log: &Arc<Log>,
    runs: Arc<Runs>,
    thresholds: Thresholds,
) -> LocalIdentity {
    // Connections may outlive the node, and must not keep its log open.
    let log = Arc::downgrade(log);
    let has_state = move || {
        log.upgrade().map(|log| log.state()).is_none_or(|it| it.last.is_some() || it.vote.is_some())
    };
    let hello = Hello {
        node_id: options.node_id,
        store_id: options.store_id,
        incarnation: options.incarnation,
        client_addr: options.client_addr.clone(),
        initialized: false,
    };
    let hello = Arc::new(move || Hello { initialized: has_state(), ..hello.clone() });
    LocalIdentity { hello, runs: Some(runs), timing: options.replica.timing, thresholds }
}
