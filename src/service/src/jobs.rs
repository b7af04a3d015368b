//! Starts the service's background jobs, and turns their problems into warnings.

use std::sync::Arc;

use futures_util::FutureExt as _;
use roost_api::Warning;
use roost_cluster::jobs::{Job, JobProblem, Run};

use crate::{
    Service, authority, outbound, policies, presence, profiles, providers, search, settings,
    signals, streams, tls,
};

impl Service {
    pub(crate) fn spawn(self: &Arc<Self>, job: Job, run: Run<Arc<Self>>) {
        self.jobs.spawn(job, Arc::clone(self), run);
    }
}

/// The jobs that use neither files nor the network.
pub(crate) fn start_local(service: &Arc<Service>) {
    // After a restart, these two would not know which sessions wait for them.
    service.spawn(Job::on_demand("push_waves").critical(), |it| it.hub.run_waves().boxed());
    service.spawn(Job::on_demand("stream_delivery").critical(), |it| streams::run(it).boxed());
    service.spawn(Job::on_demand("profile_pushes"), |it| profiles::watch::run(it).boxed());
    signals::silence::start(service);
    presence::start(service);
}

/// The jobs that use files or the network.
pub(crate) fn start_external(
    service: &Arc<Service>,
    in_use: authority::ActiveCertificates,
    https: Arc<tls::Certificates>,
) {
    authority::start_job(service, in_use);
    settings::start(service);
    service.spawn(Job::on_demand("disk_shares"), |it| policies::disk_shares::run(it).boxed());
    search::start(service);
    providers::start(service);
    if let Some(files) = service.options.tls.clone() {
        tls::start(&service.jobs, https, files);
    }
    service.spawn(outbound::job(), |it| outbound::follow(it).boxed());
}

/// A warning for each job of this node that keeps failing or is overdue.
pub(crate) fn warnings(service: &Service) -> impl Iterator<Item = Warning> {
    service.jobs.status().into_iter().filter_map(|job| {
        let problem = job.problem?;
        let (code, action) = match problem {
            JobProblem::Overdue(_) => {
                ("job_overdue", "Check this node's disk and CPU. If they work, restart the node")
            }
            _ => {
                ("job_failing", "This node's log has the details. The job is retried automatically")
            }
        };
        let mut warning =
            Warning::new(code, format!("the background job {} {problem}", job.name), action, true);
        warning.name = Some(job.name);
        Some(warning)
    })
}
