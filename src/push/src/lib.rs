//! The built-in push senders: Web Push, APNs and FCM.
//!
//! A sender is stored as a webhook that reads the feed, under a reserved URL. So it has a replicated position, a restore
//! pauses it, and its metadata is deleted with it. The leader runs one [`task`] for each.
//!
//! | module | |
//! | --- | --- |
//! | [`settings`] | what an administrator sets, validated |
//! | [`task`] | finds notifications in the feed, and sends them |
//! | [`attempt`] | one request, and what is recorded of it |
//! | [`queue`] | each device's waiting notifications, and its retries |
//! | [`progress`] | what the next leader needs to know |
//! | [`notification`] | what a notification says |
//! | [`transport`], [`web`], [`apns`], [`fcm`], [`keys`] | the push services |

mod needs;
mod admin;
mod apns;
mod attempt;
mod fcm;
mod keys;
mod notification;
mod progress;
mod queue;
mod settings;
mod task;
mod transport;
mod web;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_protocol::{ErrorBody, SetPush};
use roost_storage::background;
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;

use self::settings::Settings;
use crate::needs::Core;
use crate::needs::errors::bad_request;
use crate::needs::notifications::push::PushToken;
use crate::needs::notifications::senders::{URL, all, id_of, is_sender};
use crate::needs::webhooks::delivery::IDLE_INTERVAL;

/// A node's push senders.
pub struct PushSenders {
    core: Arc<Core>,
}

impl PushSenders {
    /// It starts no job.
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        Arc::new(Self { core })
    }
}

impl Deref for PushSenders {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// Poll interval for senders and leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A sender's settings, as this node has them.
pub(crate) fn stored(service: &Core, name: &str) -> Result<Option<Settings>, ErrorBody> {
    id_of(name)
        .map_or(Ok(None), |id| crate::needs::settings::stored(service, &MetadataKey::Webhook(id)))
}

/// The first sender that browsers can subscribe to.
pub fn web_push_sender(core: &Core) -> Result<Option<String>, ErrorBody> {
    for name in all(core).into_keys() {
        if stored(core, &name)?.is_some_and(|it| it.web_push().is_some()) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Refuses a token that its sender cannot use. This node must have the current state.
pub fn check_registration(service: &PushSenders, request: &SetPush) -> Result<(), ErrorBody> {
    let Some(PushToken { token, service: Some(name) }) = PushToken::of(request.clone()) else {
        return Ok(());
    };
    let Some(settings) = stored(service, &name)? else { return Ok(()) };
    transport::check_token(&service.options, &settings.credentials, &token)
        .map_err(|why| bad_request(format!("`token`: {why}")))
}

/// Runs the senders while this node leads.
pub fn start(service: &Arc<PushSenders>) {
    service.jobs.spawn(
        Job::every("push_senders", POLL_INTERVAL).on_leader().sleeps_when_idle(),
        Arc::clone(service),
        |it| run(it).boxed(),
    );
}

/// Keeps a job for each active sender.
async fn run(service: &Arc<PushSenders>) {
    while jobs::tick().await {
        for name in all(service).into_keys() {
            let job = format!("push:{name}");
            if !service.jobs.has(&job) && active(service, &name).is_some() {
                let context = (service.clone(), name);
                service.jobs.spawn(
                    Job::on_demand(job).when_idle(IDLE_INTERVAL),
                    context,
                    |(it, name)| serve(it, name).boxed(),
                );
            }
        }
    }
}

/// A sender that this node is to run.
fn active(service: &PushSenders, name: &str) -> Option<(WebhookId, Settings)> {
    let (id, _) = all(service)
        .remove(name)
        .filter(|(_, hook)| hook.settings.paused.is_none() && service.leads())?;
    Some((id, background::as_job(|| stored(service, name)).ok()??))
}

/// Runs a sender while it is active. A change of its settings restarts it.
async fn serve(service: &Arc<PushSenders>, name: &str) {
    while let Some((id, settings)) = active(service, name) {
        let changed = async {
            while active(service, name).is_some_and(|(_, now)| now == settings) {
                service.jobs.sleep(POLL_INTERVAL, IDLE_INTERVAL).await;
            }
        };
        tokio::select! {
            () = task::run(Arc::clone(service), name.to_owned(), id, settings.clone()) => {}
            () = changed => {}
        }
        service.metrics.outbound.waiting(name).set(0);
        service.health().forget(crate::needs::outbound::PUSH, name);
    }
}
