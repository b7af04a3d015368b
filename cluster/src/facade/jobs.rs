//! Starts the cluster layer's background jobs, and exposes their supervisor.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_raft::jobs::{self, Job, Jobs};

use super::{Cluster, Components};
use crate::files::fill;
use crate::health::hung_disk;
use crate::membership::{handover, removal};
use crate::observer::Observer;
use crate::{
    clock, erasure, eviction, fitness, garbage_collection, latency, monitor, progress,
    run_recorder, scrub,
};

impl Cluster {
    /// The node's supervisor. The jobs of this group stop with the replica.
    pub fn jobs(&self) -> &Jobs {
        self.inner.group.jobs()
    }
}

pub(super) fn start(node: &Arc<Components>, observer: &Arc<dyn Observer>, expire_every: Duration) {
    let jobs = node.group.jobs();
    let observed = || (node.clone(), observer.clone());
    jobs.spawn(fitness::job(), observed(), |(it, by)| fitness::watch(&it.fitness, by).boxed());
    jobs.spawn(erasure::job(), observed(), |(it, by)| erasure::run(&it.eraser, by).boxed());
    let job = Job::on_demand("fault_report");
    jobs.new_group().spawn(job, observed(), |(it, by)| report_stop(it, by).boxed());
    let start = |job, run| jobs.spawn(job, node.clone(), run);
    start(eviction::job(), |it| eviction::run(&it.evictor).boxed());
    start(monitor::job(), |it| monitor::run(&it.monitor).boxed());
    start(hung_disk::job(), |it| hung_disk::watch(&it.handover, &it.fitness.stall).boxed());
    start(Job::on_demand("clock"), |it| clock::follow_leaders(&it.group, &it.clock).boxed());
    start(run_recorder::job(), |it| run_recorder::run(&it.group, &it.runs).boxed());
    start(scrub::job(), |it| scrub::run(&it.reconciler, &it.progress).boxed());
    start(progress::job(), |it| progress::run(it.group.store(), &it.progress).boxed());
    start(fill::job(), |it| fill::run(&it.reconciler).boxed());
    start(Job::on_demand("removal").sleeps_when_idle(), |it| removal::watch(&it.group).boxed());
    start(latency::job(), |it| latency::run(&it.group, &it.latencies).boxed());
    if node.group.replica.avoids_leading() {
        start(handover::job(), |it| handover::hand_back(&it.handover).boxed());
    }
    garbage_collection::start(&node.collector, expire_every);
}

async fn report_stop(node: &Components, observer: &Arc<dyn Observer>) {
    let reason = jobs::idle(node.group.replica.stopped()).await;
    node.group.jobs().stop();
    observer.stopped(&reason);
    // Set once; a second reason would be a consequence of the first.
    let _ = node.fault.set(reason);
}
