//! [`Cluster`], the public handle. It owns the node's components and delegates to them; no component knows it.

pub(crate) mod start;
mod jobs;
mod log;
mod status;
mod membership;
mod storage;
mod bucket;
mod soft_state;

use std::sync::{Arc, OnceLock};

use crate::barrier::{Barrier, ReadIndex};
use crate::claims::Claims;
use crate::clock::ClusterClock;
use crate::disk::Disks;
use crate::erasure::Eraser;
use crate::eviction::Evictor;
use crate::files::bucket::mover::Mover;
use crate::files::fill::Reconciler;
use crate::files::local::Files;
use crate::files::transfer::Transfer;
use crate::fitness::Fitness;
use crate::garbage_collection::Collector;
use crate::group::Group;
use crate::health::clock_check::ClockCheck;
use crate::health::digests::Digests;
use crate::health::reachability::Reachability;
use crate::latency::Latencies;
use crate::membership::change::Membership;
use crate::membership::handover::Handover;
use crate::monitor::Monitor;
use crate::presence::Relay;
use crate::progress::Progress;
use crate::propose::Proposer;
use crate::rebuilds::Rebuilds;
use crate::runs::Runs;
use crate::submit::Submitter;
use crate::traces::Traces;

/// Handle to this node's part of the cluster; cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Components>,
}

struct Components {
    // Components that run background jobs.
    group: Group,
    monitor: Monitor,
    fitness: Fitness,
    handover: Handover,
    reconciler: Reconciler,
    mover: Arc<Mover>,
    collector: Arc<Collector>,
    evictor: Evictor,
    eraser: Eraser,

    // Components that serve requests.
    proposer: Proposer,
    submitter: Submitter,
    read_index: Arc<ReadIndex>,
    barrier: Barrier,
    membership: Arc<Membership>,
    rebuilds: Arc<Rebuilds>,
    transfer: Arc<Transfer>,
    traces: Arc<Traces>,
    claims: Arc<Claims>,
    relay: Relay,

    // Components that hold state and call no peer.
    runs: Arc<Runs>,
    progress: Arc<Progress>,
    files: Arc<Files>,
    disks: Arc<Disks>,
    digests: Arc<Digests>,
    clock: Arc<ClusterClock>,
    clock_check: Arc<ClockCheck>,
    reachability: Arc<Reachability>,
    latencies: Arc<Latencies>,
    fault: OnceLock<String>,
}
