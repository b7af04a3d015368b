//! Delivers the feed, or a user's queue, to webhooks.
//!
//! The leader runs one task per webhook, so a slow receiver delays no other. The cursor and the end of the next batch
//! are committed before the call, so a new leader repeats the same call with the same ID. Delivery is ordered and at
//! least once. A bot's replies are committed with its cursor, and so are sent once.
//!
//! What cannot be delivered or sent is dropped and [recorded](super::receiver), so that it blocks nothing else.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use roost_cluster::jobs::{self, Job};
use roost_cluster::{Committed, SubmitError, Wait};
use roost_outbound::Backoff;
use roost_storage::bots::{FullAnswer, MAX_ANSWERS};
use roost_storage::command::{Command, Condition, Rejection, Reply};
use roost_storage::model::{UserId, WebhookId};
use roost_storage::store::Store;
use roost_storage::webhooks::{FeedStatus, Webhook, WebhookSettings};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::Filter;
use super::batch::{Batch, Source, batch};
use super::call::Failure;
use super::receiver::{Options, Receiver};
use crate::Service;
use crate::bots::chain::Chains;
use crate::bots::replies::{self, ParsedReplies};
use crate::notifications::notify::{self, Notifying};
use crate::notifications::{backlog, senders};
use crate::outbound::WEBHOOK;
use crate::requests::submit;

pub(crate) use super::call::{Caller, new_secret};

/// Maximum events per call.
const BATCH: usize = 100;
/// Maximum events per call to a bot: each may get several replies.
const BOT_BATCH: usize = MAX_ANSWERS / 4;
/// Successful calls before a reduced batch size doubles.
const CALLS_TO_GROW: u32 = 32;
/// Poll interval for webhooks and leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The same for a webhook or a push sender on an idle node, which continues its sweep of badges.
pub const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// Retry delay for submitting a bot's replies.
const REPLY_RETRY_DELAY: Duration = Duration::from_millis(100);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(5 * 60));

/// A webhook's call statistics since this node became leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallStatus {
    /// Successful calls.
    pub taken: u64,
    /// Calls that failed.
    pub failed: u64,
    /// Why the last call failed, if it did.
    pub error: Option<String>,
    /// When it is called again, in milliseconds since the Unix epoch.
    pub next_try_ms: Option<u64>,
}

/// The call statistics of all webhooks at this node.
#[derive(Default)]
pub(crate) struct CallStatuses {
    all: Mutex<BTreeMap<WebhookId, CallStatus>>,
    chains: Mutex<Chains>,
}

impl CallStatuses {
    /// How a webhook's calls went, if this node made any.
    pub(crate) fn of(&self, id: &WebhookId) -> Option<CallStatus> {
        self.all.lock().get(id).cloned()
    }

    pub(crate) fn update_status(&self, id: &WebhookId, change: impl FnOnce(&mut CallStatus)) {
        change(self.all.lock().entry(id.clone()).or_default());
    }
}

/// The webhooks, without those that stand for [push senders](senders).
pub(crate) fn all(store: &Store) -> Vec<(WebhookId, Webhook)> {
    let mut hooks = store.feed().webhooks;
    hooks.retain(|(_, hook)| !senders::is_sender(&hook.settings));
    hooks
}

pub(crate) fn start(service: &Arc<Service>, caller: Caller) {
    let job = Job::every("webhooks", POLL_INTERVAL).on_leader().sleeps_when_idle();
    service.jobs.spawn(job, (service.clone(), caller), |(it, caller)| run(it, caller).boxed());
}

/// Keeps a job for each active webhook.
async fn run(service: &Arc<Service>, caller: &Caller) {
    while jobs::is_wanted() {
        for (id, hook) in all(service.cluster.store()) {
            let name = format!("webhook:{id}");
            if hook.settings.paused.is_none() && !service.jobs.has(&name) {
                let job = Job::on_demand(name).limit_minutes(30).when_idle(IDLE_INTERVAL);
                let context = (service.clone(), caller.clone(), id);
                service.jobs.spawn(job, context, |it| serve(it.clone()).boxed());
            }
        }
        jobs::tick().await;
    }
}

/// Calls one webhook as long as it is there and this node leads.
async fn serve((service, caller, id): (Arc<Service>, Caller, WebhookId)) {
    let (mut failures, mut task_state) = (0, TaskState::default());
    while let Some((hook, status)) = active_webhook(&service, &id) {
        let mut queue_growth = service.hub.queue_grew(&hook.settings.queue());
        let source = Source::of(&id, &hook, status);
        let to = Receiver { service: &service, caller: &caller, id: &id, settings: &hook.settings };
        match (DeliveryStep { to, hook: &hook, source, task_state: &mut task_state })
            .execute()
            .await
        {
            Ok(Step::Done) => {
                failures = 0;
                jobs::end_step().await;
            }
            Ok(Step::Nothing) => {
                let poll = match lag(service.cluster.store(), &id, &hook) {
                    Some(0) if task_state.push.badges.can_sleep(&service, IDLE_INTERVAL) => {
                        jobs::tick_or_sleep(POLL_INTERVAL)
                    }
                    _ => jobs::tick_after(POLL_INTERVAL),
                };
                tokio::select! {
                    biased;
                    _ = poll => {}
                    _ = queue_growth.changed() => {}
                }
            }
            Err(Failure::Gone) => {
                pause(&service, &id, hook).await;
                sleep(POLL_INTERVAL).await;
            }
            Err(why) => {
                let delay = match why {
                    Failure::Other { retry_after, .. } => BACKOFF.pause(failures, retry_after),
                    _ => BACKOFF.pause(failures, Duration::ZERO),
                };
                let next_try_ms = service.cluster.unix_ms()
                    + u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
                service.metrics.webhook_called(&id, "failed");
                service.webhooks.update_status(&id, |call_status| {
                    call_status.failed += 1;
                    call_status.error = Some(why.to_string());
                    call_status.next_try_ms = Some(next_try_ms);
                });
                jobs::idle(back_off(&service, &id, delay)).await;
                failures += 1;
            }
        }
    }
    service.health.forget(WEBHOOK, id.as_str());
}

/// The outcome of a successful step.
enum Step {
    Done,
    /// There is nothing to do, or it could not be done now.
    Nothing,
}

/// A webhook task's in-memory state, which a new leader does not need.
#[derive(Default)]
struct TaskState {
    /// The reduced batch size after a call was too large, and the successful calls since it changed.
    reduced_batch: Option<(u64, u32)>,
    push: Notifying,
}

/// The webhook, if this node is to call it.
fn active_webhook(service: &Service, id: &WebhookId) -> Option<(Webhook, FeedStatus)> {
    let status = service.cluster.store().feed();
    let (_, hook) = status.webhooks.iter().find(|(known, _)| known == id)?;
    let hook = hook.clone();
    (service.leads() && hook.settings.paused.is_none()).then_some((hook, status))
}

/// Waits before the next try, unless somebody sets the webhook meanwhile.
async fn back_off(service: &Service, id: &WebhookId, pause: Duration) {
    let state = async || {
        (active_webhook(service, id).map(|(hook, _)| hook), Options::of(service, id).await.ok())
    };
    let (until, before) = (Instant::now() + pause, state().await);
    while Instant::now() < until && state().await == before {
        sleep(POLL_INTERVAL.min(pause)).await;
    }
}

/// One delivery step. The webhook's `taken` is its last delivered event, and `next` the last event of its pending call.
struct DeliveryStep<'a> {
    to: Receiver<'a>,
    hook: &'a Webhook,
    source: Source,
    task_state: &'a mut TaskState,
}

impl DeliveryStep<'_> {
    /// Makes the call that the log has as pending, or commits the next call's range.
    async fn execute(mut self) -> Result<Step, Failure> {
        if notify::wants_only_notifications(self.to.settings) {
            let has_more = self.task_state.push.step(&self.to, &self.source, self.hook).await?;
            return Ok(if has_more { Step::Done } else { Step::Nothing });
        }
        let Webhook { taken, next, .. } = *self.hook;
        if next > taken {
            return self.call().await;
        }
        Ok(match self.batch_end(taken).await {
            Some(next) if next > taken => self.commit_cursor(taken, next, Vec::new()).await,
            _ => Step::Nothing,
        })
    }

    /// The last event of the call that begins after this one.
    async fn batch_end(&self, after: u64) -> Option<u64> {
        let end = self.read(after, u64::MAX, self.filter()).await?.last;
        let reduced_batch = self.task_state.reduced_batch.map(|(max, _)| after.saturating_add(max));
        // In a replay, no call mixes events that have their replies with events that have none.
        let boundaries = self.replied_ranges().await?.into_iter().flat_map(<[u64; 2]>::from);
        Some(
            boundaries
                .filter(|boundary| *boundary > after)
                .chain(reduced_batch)
                .fold(end, u64::min),
        )
    }

    /// The ranges of events that a bot has replied to.
    async fn replied_ranges(&self) -> Option<Vec<(u64, u64)>> {
        let Some(bot) = self.to.settings.user.clone() else { return Some(Vec::new()) };
        let id = self.to.id.clone();
        self.to.service.reads.view(move |view| view.answered(&bot, &id)).await.ok()
    }

    fn filter(&self) -> Filter {
        let kinds = self.to.settings.kinds.iter().map(|kind| kind.as_str().into()).collect();
        Filter { kinds, conversation: None }
    }

    fn max_events(&self) -> usize {
        if self.source.is_feed() { BATCH } else { BOT_BATCH }
    }

    /// Ends the pending call at an earlier event.
    async fn shorten_call(&self, to: u64) -> Step {
        let command = Command::ShortenCall { id: self.to.id.clone(), next: self.hook.next, to };
        let done = self.to.service.cluster.submit(command, self.to.service.deadline()).await;
        self.handle_commit(done.ok()).await
    }

    async fn read(&self, after: u64, last: u64, filter: Filter) -> Option<Batch> {
        let (service, source) = (self.to.service, self.source.clone());
        let (now_ms, max) = (service.cluster.unix_ms(), self.max_events());
        let tail = service.reads.queue_bounds(&source.owner()).map_or(last, |bounds| bounds.tail);
        let read = service.reads.look_up(last.min(tail).saturating_sub(after), move |view| {
            batch(view, &source, after, last, max, &filter, now_ms)
        });
        read.await.ok()
    }

    async fn call(&mut self) -> Result<Step, Failure> {
        let Webhook { taken, next, .. } = *self.hook;
        let Some(Batch { events, missed, .. }) = self.read(taken, next, self.filter()).await else {
            return Ok(Step::Nothing);
        };
        // More events match than when the range was chosen.
        if events.len() > self.max_events() {
            return Ok(self.shorten_call(taken + self.max_events() as u64).await);
        }
        if events.is_empty() && !missed {
            return Ok(self.advance(Vec::new()).await);
        }
        // With sorted keys, so that a retry has the same bytes on nodes of every release.
        let events: Vec<Value> = events.iter().map(|event| serde_json::json!(event)).collect();
        let name = format!("{}-{next:x}", self.source.event_id(taken + 1).replace("evt_", "msg_"));
        match (self.to.post(&name, &events, missed).await, &events[..]) {
            (Ok(answer), _) => {
                if let Some((max, calls)) = &mut self.task_state.reduced_batch {
                    *calls = (*calls + 1) % CALLS_TO_GROW;
                    *max = max.saturating_mul(if *calls == 0 { 2 } else { 1 });
                }
                let Some(replies) = self.replies(&events, &answer).await else {
                    return Ok(Step::Nothing);
                };
                return Ok(self.advance(replies).await);
            }
            (Err(why @ Failure::ResponseTooLong), _) => self.to.record(vec![why.to_string()]).await,
            (Err(Failure::TooLarge), [event]) => self.to.drop_event(event).await,
            (Err(Failure::TooLarge), [_, _, ..]) => {
                let max = (next - taken) / 2;
                self.task_state.reduced_batch = Some((max, 0));
                return Ok(self.shorten_call(taken + max).await);
            }
            (Err(why), _) => return Err(why),
        }
        Ok(self.advance(Vec::new()).await)
    }

    /// The replies in a bot's answer that are to be sent; `None` if the store cannot be read now.
    async fn replies(&self, events: &[Value], answer: &[u8]) -> Option<Vec<FullAnswer>> {
        let Receiver { service, id, settings, .. } = self.to;
        let Webhook { taken, next, .. } = *self.hook;
        let Some(bot) = &settings.user else { return Some(Vec::new()) };
        if self.replied_ranges().await?.iter().any(|&(from, to)| from < next && taken < to) {
            return Some(Vec::new());
        }
        let Options { max_bot_chain, .. } = Options::of(service, id).await.ok()?;
        let (hooks, chains) = (service.cluster.store().feed().webhooks, &service.webhooks.chains);
        let bots = hooks.iter().filter_map(|(_, hook)| hook.settings.user.as_ref());
        let link = chains.lock().link(events, |user| bots.clone().any(|it| it.as_str() == user));
        let ParsedReplies { replies: sends, mut invalid } =
            replies::read(answer, |index| link.client_id(id, next, index));
        let mut replies = Vec::new();
        for send in sends {
            match service
                .check_send(
                    crate::requests::caller::Caller::Bot,
                    bot,
                    send,
                    &service.settings.get(),
                )
                .await
            {
                Ok(reply) => replies.push(reply),
                Err(why) => invalid.push(format!("a reply was not sent: {}", why.message)),
            }
        }
        let is_admitted = chains.lock().admit(link, replies.len(), max_bot_chain);
        if !is_admitted {
            let why = format!("a reply to a bot was not sent: `max_bot_chain` is {max_bot_chain}");
            invalid.extend(replies.drain(..).map(|_| why.clone()));
        }
        self.to.record(invalid).await;
        Some(replies)
    }

    /// Commits the call's success and the next call's range.
    async fn advance(&self, replies: Vec<FullAnswer>) -> Step {
        let Receiver { service, id, settings, .. } = self.to;
        let (taken, mut growth) = (self.hook.next, service.hub.queue_grew(&settings.queue()));
        let mut next = self.batch_end(taken).await.unwrap_or(taken);
        if next == taken && self.source.is_feed() {
            // Nobody waits for this. If an event comes first, its range takes this along.
            let command = Command::DeliverFull { id: id.clone(), taken, next, answers: Vec::new() };
            let done = service.cluster.submit_lazily(command, Wait::Long, service.deadline());
            tokio::select! {
                biased;
                done = done => return self.handle_commit(done.ok()).await,
                _ = growth.changed() => next = self.batch_end(taken).await.unwrap_or(taken),
            }
        }
        self.commit_cursor(taken, next, replies).await
    }

    async fn commit_cursor(&self, taken: u64, next: u64, answers: Vec<FullAnswer>) -> Step {
        let Receiver { service, id, settings, .. } = self.to;
        let bot = settings.user.as_ref().filter(|_| !answers.is_empty());
        // A bot's user is waiting, and a backlog must not be slowed down.
        let is_lazy = self.source.is_feed() && next - taken < BATCH as u64;
        let wait = if is_lazy { Wait::Brief } else { Wait::None };
        let command = Command::DeliverFull { id: id.clone(), taken, next, answers };
        let done = match bot {
            Some(bot) => reply(service, id, bot, &command).await.ok(),
            None => service.cluster.submit_lazily(command, wait, service.deadline()).await.ok(),
        };
        self.handle_commit(done).await
    }

    async fn handle_commit(&self, done: Option<Committed>) -> Step {
        match done.map(|done| done.reply) {
            Some(Reply::Refused(refused)) => {
                let reasons = refused.iter().map(|why| format!("a reply was not sent: {why}"));
                self.to.record(reasons.collect()).await;
                Step::Done
            }
            Some(_) => Step::Done,
            // Leadership may be lost; the next poll finds out.
            None => {
                sleep(POLL_INTERVAL).await;
                Step::Nothing
            }
        }
    }
}

/// Submits a bot's replies within the node's budget, waiting for capacity, as long as this node calls the webhook and
/// that belongs to the same user.
async fn reply(
    service: &Service,
    id: &WebhookId,
    bot: &UserId,
    command: &Command,
) -> Result<Committed, submit::Failure> {
    loop {
        let settings = active_webhook(service, id).map(|(hook, _)| hook.settings);
        let settings = settings.filter(|settings| settings.user.as_ref() == Some(bot));
        let settings =
            Some(Box::new(settings.ok_or(submit::Failure::Submit(Rejection::Changed.into()))?));
        let command = command.clone().only_if(Condition::Webhook { id: id.clone(), settings });
        match service.start_command(bot, command, Instant::now()) {
            Ok(started) => match service.finish(started).await {
                Ok(done) => return Ok(done),
                Err(submit::Failure::Submit(SubmitError::Rejected(Rejection::Changed))) => {}
                Err(why) => return Err(why),
            },
            Err(why) => {
                let why = Some(format!("its replies are waiting: {why}"));
                service.webhooks.update_status(id, |status| status.error = why);
            }
        }
        sleep(REPLY_RETRY_DELAY).await;
        service.webhooks.update_status(id, |status| status.error = None);
    }
}

/// Pauses a webhook whose receiver responded with 410 Gone.
async fn pause(service: &Service, id: &WebhookId, hook: Webhook) {
    let paused = Some("its receiver answered 410 Gone".to_owned());
    let settings = WebhookSettings { paused, ..hook.settings.clone() };
    // A webhook that was changed or removed during the call stays as it is.
    let is_unchanged =
        Condition::Webhook { id: id.clone(), settings: Some(Box::new(hook.settings)) };
    let command = Command::SetWebhook { id: id.clone(), settings, after: None };
    let command = command.only_if(is_unchanged);
    // If this fails, the next call gets the same response.
    let _ = service.cluster.submit(command, service.deadline()).await;
}

/// How many events a webhook has not been called with yet, with those of its [`backlog`]; `None` while a snapshot is
/// installed.
pub fn lag(store: &Store, id: &WebhookId, hook: &Webhook) -> Option<u64> {
    let lag = store.try_view(|view| {
        let tail = view.queue_bounds(&hook.settings.queue())?.tail;
        let waiting = if notify::wants_only_notifications(&hook.settings) {
            backlog::len(view, id)?
        } else {
            0
        };
        Ok(tail.saturating_sub(hook.taken) + waiting)
    });
    lag?.ok()
}
