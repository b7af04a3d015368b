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

mod apns;
mod attempt;
mod fcm;
mod keys;
pub(crate) mod notification;
mod progress;
mod queue;
pub(crate) mod settings;
mod task;
pub(crate) mod transport;
mod web;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_protocol::{ErrorBody, SetPush};
use roost_storage::background;
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::{Webhook, WebhookSettings};

use self::settings::Settings;
use super::push::PushToken;
use crate::Service;
use crate::errors::bad_request;
use crate::webhooks::delivery::IDLE_INTERVAL;

/// The URL of a sender's webhook. Those of real webhooks begin with `http`.
pub(crate) const URL: &str = "push:";
/// Poll interval for senders and leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Whether a webhook is a sender's.
pub(crate) fn is_sender(settings: &WebhookSettings) -> bool {
    settings.url == URL
}

/// The ID of a sender's webhook.
pub(crate) fn id_of(name: &str) -> Option<WebhookId> {
    WebhookId::new(format!("{URL}{name}")).ok()
}

/// The senders by name.
pub(crate) fn all(service: &Service) -> BTreeMap<String, (WebhookId, Webhook)> {
    let hooks = service.cluster.store().feed().webhooks.into_iter();
    let senders = hooks.filter(|(_, hook)| is_sender(&hook.settings));
    senders
        .filter_map(|(id, hook)| Some((id.as_str().strip_prefix(URL)?.to_owned(), (id, hook))))
        .collect()
}

/// A sender's settings, as this node has them.
pub(crate) fn stored(service: &Service, name: &str) -> Result<Option<Settings>, ErrorBody> {
    id_of(name).map_or(Ok(None), |id| crate::settings::stored(service, &MetadataKey::Webhook(id)))
}

/// Refuses a token that its sender cannot use. This node must have the current state.
pub(crate) fn check_registration(service: &Service, request: &SetPush) -> Result<(), ErrorBody> {
    let Some(PushToken { token, service: Some(name) }) = PushToken::of(request.clone()) else {
        return Ok(());
    };
    let Some(settings) = stored(service, &name)? else { return Ok(()) };
    transport::check_token(&service.options, &settings.credentials, &token)
        .map_err(|why| bad_request(format!("`token`: {why}")))
}

pub(crate) fn start(service: &Arc<Service>) {
    service.spawn(Job::every("push_senders", POLL_INTERVAL).on_leader().sleeps_when_idle(), |it| {
        run(it).boxed()
    });
}

/// Keeps a job for each active sender.
async fn run(service: &Arc<Service>) {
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
fn active(service: &Service, name: &str) -> Option<(WebhookId, Settings)> {
    let (id, _) = all(service)
        .remove(name)
        .filter(|(_, hook)| hook.settings.paused.is_none() && service.leads())?;
    Some((id, background::as_job(|| stored(service, name)).ok()??))
}

/// Runs a sender while it is active. A change of its settings restarts it.
async fn serve(service: &Arc<Service>, name: &str) {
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
        service.health.forget(crate::outbound::PUSH, name);
    }
}
