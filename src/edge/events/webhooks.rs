//! Webhooks: readers of the feed, or of a user's queue, that are called.
//!
//! The leader calls, one task for each webhook, so that a slow receiver delays no other. Where a receiver is, and where
//! the call under way ends, is in the log before the call is made: whoever leads next repeats that very call, by the
//! same id. So each event arrives at least once, and in order. What a receiver answers in a user's name is in the entry
//! that says how far it is, and so sent once.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::host::unix_ms;
use roost_cluster::{Committed, SubmitError, host};
use roost_storage::command::{Command, Condition, Rejection, Reply};
use roost_storage::feed::{Answer, FeedStatus, Webhook, WebhookSettings};
use roost_storage::limits::MAX_ANSWERS;
use roost_storage::model::{UserId, WebhookId};
use roost_storage::store::Store;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::batch::{Batch, Source, batch};
use super::call::{Call, Outcome};
use super::{Filter, answer, notify, push};
use crate::edge::Context;
use crate::edge::settings::change::guarded;

pub(crate) use super::call::{Caller, Networks, check, new_secret};

/// Most events of one call.
const BATCH: usize = 100;
/// Most of one that is answered: each may have some replies.
const ANSWERED_BATCH: usize = MAX_ANSWERS / 4;
/// Between two looks at which webhooks there are, and who leads.
const LOOK: Duration = Duration::from_millis(500);
/// Between two attempts to submit a bot's replies.
const REPLY_PAUSE: Duration = Duration::from_millis(100);
/// Waits after a call that failed: the first, and the longest.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5 * 60));

/// How calls of a webhook went at this node, since it leads.
#[derive(Debug, Clone, Default)]
pub(crate) struct Standing {
    /// Calls that were taken.
    pub(crate) taken: u64,
    /// Calls that failed.
    pub(crate) failed: u64,
    /// Why the last call failed, if it did.
    pub(crate) error: Option<String>,
    /// When it is called again, in milliseconds since the Unix epoch.
    pub(crate) next_try_ms: Option<u64>,
}

/// How calls go at this node.
#[derive(Default)]
pub(crate) struct Standings(Mutex<BTreeMap<WebhookId, Standing>>);

impl Standings {
    pub(crate) fn of(&self, id: &WebhookId) -> Option<Standing> {
        self.0.lock().get(id).cloned()
    }

    fn note(&self, id: &WebhookId, change: impl FnOnce(&mut Standing)) {
        change(self.0.lock().entry(id.clone()).or_default());
    }
}

/// Keeps a task for each webhook while this node leads.
pub(crate) async fn run(context: Arc<Context>, caller: Caller) {
    let mut tasks: HashMap<WebhookId, tokio::task::JoinHandle<()>> = HashMap::new();
    loop {
        let hooks =
            if leads(&context) { context.cluster.store().feed().webhooks } else { Vec::new() };
        tasks.retain(|_, task| !task.is_finished());
        for (id, _) in hooks.into_iter().filter(|(_, hook)| hook.settings.paused.is_none()) {
            let (context, caller) = (Arc::clone(&context), caller.clone());
            tasks.entry(id.clone()).or_insert_with(|| host::spawn(serve(context, caller, id)));
        }
        tokio::select! {
            () = sleep(LOOK) => {}
            () = context.stopping() => break,
        }
    }
    tasks.into_values().for_each(|task| task.abort());
}

fn leads(context: &Context) -> bool {
    let status = context.cluster.status();
    status.leader == Some(status.node)
}

/// Calls one webhook as long as it is there and this node leads.
async fn serve(context: Arc<Context>, caller: Caller, id: WebhookId) {
    let mut pause = PAUSES.0;
    while let Some((hook, status)) = current(&context, &id) {
        let mut grown = context.hub.queue_grew(&hook.settings.queue());
        let source = Source::of(&hook, status);
        let done = if hook.next == hook.taken {
            claim(&context, source, &id, &hook).await
        } else {
            call(&context, &caller, source, &id, hook).await
        };
        match done {
            Step::Done => pause = PAUSES.0,
            Step::Nothing => drop(timeout(LOOK, grown.changed()).await),
            Step::Failed(why) => {
                let next_try_ms = unix_ms() + u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
                context.metrics.webhook_called(&id, "failed");
                context.webhooks.note(&id, |standing| {
                    standing.failed += 1;
                    (standing.error, standing.next_try_ms) = (Some(why), Some(next_try_ms));
                });
                wait(&context, &id, pause).await;
                pause = (pause * 2).min(PAUSES.1);
            }
        }
    }
}

/// What came of one step.
enum Step {
    Done,
    /// There is nothing to do, or it could not be done now.
    Nothing,
    Failed(String),
}

/// The webhook, if this node is to call it.
fn current(context: &Context, id: &WebhookId) -> Option<(Webhook, FeedStatus)> {
    let status = context.cluster.store().feed();
    let (_, hook) = status.webhooks.iter().find(|(known, _)| known == id)?;
    let hook = hook.clone();
    (leads(context) && hook.settings.paused.is_none()).then_some((hook, status))
}

/// Waits before the next try, unless somebody changes the webhook meanwhile.
async fn wait(context: &Context, id: &WebhookId, pause: Duration) {
    let (until, before) = (Instant::now() + pause, current(context, id).map(|(hook, _)| hook));
    while Instant::now() < until && current(context, id).map(|(hook, _)| hook) == before {
        sleep(LOOK.min(pause)).await;
    }
}

/// Notes in the log which events the next call has.
async fn claim(context: &Context, source: Source, id: &WebhookId, hook: &Webhook) -> Step {
    let next = match end_of_call(context, source, &hook.settings, hook.taken).await {
        Some(next) if next > hook.taken => next,
        _ => return Step::Nothing,
    };
    deliver(context, id, hook, (hook.taken, next), Vec::new()).await
}

/// The last event of the call after this one.
async fn end_of_call(
    context: &Context,
    source: Source,
    settings: &WebhookSettings,
    after: u64,
) -> Option<u64> {
    if notify::is_wanted(settings) {
        let now_ms = context.cluster.unix_ms();
        let due = context.reads.view(move |view| push::due(view, after, BATCH, now_ms));
        return due.await.ok();
    }
    read(context, source, after, u64::MAX, Filter::default()).await.map(|batch| batch.last)
}

async fn read(
    context: &Context,
    source: Source,
    after: u64,
    last: u64,
    filter: Filter,
) -> Option<Batch> {
    let now_ms = context.cluster.unix_ms();
    let most = if source.is_feed() { BATCH } else { ANSWERED_BATCH };
    let read =
        context.reads.view(move |view| batch(view, &source, after, last, most, &filter, now_ms));
    read.await.ok()
}

async fn deliver(
    context: &Context,
    id: &WebhookId,
    hook: &Webhook,
    (taken, next): (u64, u64),
    answers: Vec<Answer>,
) -> Step {
    let bot = hook.settings.user.as_ref().filter(|_| !answers.is_empty());
    let command = Command::Deliver { id: id.clone(), taken, next, answers };
    let done = match bot {
        Some(bot) => reply(context, id, bot, &command).await,
        None => context.cluster.submit(command, context.deadline()).await,
    };
    match done.map(|done| done.reply) {
        Ok(Reply::Refused(refused)) => {
            let why = refused.first().map(|why| format!("a reply was not sent: {why}"));
            context.webhooks.note(id, |standing| standing.error = why);
            Step::Done
        }
        Ok(_) => Step::Done,
        // Somebody else calls by now, or nobody can: the next look says.
        Err(_) => {
            sleep(LOOK).await;
            Step::Nothing
        }
    }
}

/// Submits a bot's replies within the node's budget, waiting for a place there, as long as this node calls the
/// webhook and that belongs to the same user.
async fn reply(
    context: &Context,
    id: &WebhookId,
    bot: &UserId,
    command: &Command,
) -> Result<Committed, SubmitError> {
    loop {
        let settings = current(context, id).map(|(hook, _)| hook.settings);
        let settings = settings.filter(|settings| settings.user.as_ref() == Some(bot));
        let settings = Some(Box::new(settings.ok_or(Rejection::Changed)?));
        let command =
            guarded(context, command.clone(), Condition::Webhook { id: id.clone(), settings });
        match context.ticket(bot, &command) {
            Ok(ticket) => {
                let done = context.cluster.submit(command, context.deadline()).await;
                ticket.done(Instant::now());
                if done != Err(Rejection::Changed.into()) {
                    return done;
                }
            }
            Err(why) => {
                let why = Some(format!("its replies are waiting: {why}"));
                context.webhooks.note(id, |standing| standing.error = why);
            }
        }
        sleep(REPLY_PAUSE).await;
        context.webhooks.note(id, |standing| standing.error = None);
    }
}

/// Makes the call that the log says is next.
async fn call(
    context: &Context,
    caller: &Caller,
    source: Source,
    id: &WebhookId,
    hook: Webhook,
) -> Step {
    if notify::is_wanted(&hook.settings) {
        return match notify::notify(context, caller, &source, id, &hook).await {
            Ok(calls) => {
                taken(context, id, calls);
                go_on(context, source, id, &hook, Vec::new()).await
            }
            Err(Outcome::Gone) => pause(context, id, hook).await,
            Err(Outcome::Failed(why)) => Step::Failed(why),
            Err(Outcome::Taken { .. }) => Step::Nothing,
        };
    }
    let Webhook { settings, taken: before, next, .. } = &hook;
    let WebhookSettings { user, url, secrets, kinds, .. } = settings;
    let kinds = kinds.iter().map(|kind| kind.as_str().into()).collect();
    let filter = Filter { kinds, conversation: None };
    let Some(Batch { events, missed, .. }) =
        read(context, source.clone(), *before, *next, filter).await
    else {
        return Step::Nothing;
    };
    let mut answers = Vec::new();
    if !events.is_empty() || missed {
        let name = format!("{}-{next:x}", source.event_id(before + 1).replace("evt_", "msg_"));
        let body = json!({ "webhook": id, "events": events, "missed": missed }).to_string();
        let call = Call { url, secrets, id: &name, body, is_asked: user.is_some() };
        match caller.call(call).await {
            Outcome::Taken { answer } => {
                if let Some(user) = user {
                    match answer::read(&answer, id, user, *next) {
                        Ok(read) => answers = read,
                        Err(why) => return Step::Failed(why),
                    }
                }
                taken(context, id, 1);
            }
            Outcome::Gone => return pause(context, id, hook).await,
            Outcome::Failed(why) => return Step::Failed(why),
        }
    }
    go_on(context, source, id, &hook, answers).await
}

/// Notes calls that were taken.
fn taken(context: &Context, id: &WebhookId, calls: u64) {
    if calls > 0 {
        context.metrics.webhook_called(id, "taken");
        context.webhooks.note(id, |standing| {
            standing.taken += calls;
            (standing.error, standing.next_try_ms) = (None, None);
        });
    }
}

/// Says in the log that the call was taken, and which events the next one has.
async fn go_on(
    context: &Context,
    source: Source,
    id: &WebhookId,
    hook: &Webhook,
    answers: Vec<Answer>,
) -> Step {
    let after = end_of_call(context, source, &hook.settings, hook.next).await;
    deliver(context, id, hook, (hook.next, after.unwrap_or(hook.next)), answers).await
}

/// Pauses a webhook whose receiver wants no more.
async fn pause(context: &Context, id: &WebhookId, hook: Webhook) -> Step {
    let paused = Some("its receiver answered 410 Gone".to_owned());
    let settings = WebhookSettings { paused, ..hook.settings.clone() };
    // A webhook that was changed or removed during the call stays as it is.
    let called = Condition::Webhook { id: id.clone(), settings: Some(Box::new(hook.settings)) };
    let command = Command::SetWebhook { id: id.clone(), settings, after: None };
    let command = guarded(context, command, called);
    // If that is not heard, the next call says the same.
    let _ = context.cluster.submit(command, context.deadline()).await;
    Step::Nothing
}

/// How many events a webhook has not been called with yet; `None` while a snapshot is installed.
pub(crate) fn lag(store: &Store, hook: &Webhook) -> Option<u64> {
    let bounds = store.try_view(|view| view.queue_bounds(&hook.settings.queue()))?.ok()?;
    Some(bounds.tail.saturating_sub(hook.taken))
}
