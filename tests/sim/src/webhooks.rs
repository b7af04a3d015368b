//! Webhooks: leaders call a simulated receiver, which is slow, fails, finds calls too large, loses its responses and is
//! down for a while.
//!
//! One webhook reads the feed. Another reads the queue of a bot, which is in the clients' groups and replies to every call.
//! A cursor in the log may pass only events that the receiver accepted; in the end both have caught up, and each reply was sent once.
//! That `until_delivered` waits for the cursors is judged with all other [`causes`](crate::causes).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_checker::history::{Answer, Op};
use roost_edge::LocalReceiver;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::{ConversationId, UserId, WebhookId};
use roost_storage::queues::ItemContent;
use roost_storage::store::Store;
use roost_storage::webhooks::{FeedLimits, WebhookSettings};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::backend::{Backend, CALLER};
use crate::random::Random;
use crate::record::Record;
use crate::trace::Trace;

/// The user whose queue a webhook reads, and that webhook's name.
pub(crate) const BOT: &str = "bot";
/// The recipient of the bot's replies.
const OWNER: &str = "bot-owner";
/// The name of the feed's webhook.
pub(crate) const FEED: &str = "feed";
/// The URL of every webhook. No call leaves the process.
pub(crate) const URL: &str = "http://receiver.invalid/";
/// The percentage of calls that fail before being processed. As many fail afterwards.
const FAILED_PERCENT: u64 = 2;
/// The percentage of multi-event feed calls that are rejected as too large.
const TOO_LARGE_PERCENT: u64 = 5;
/// The length of an event ID's prefix: `evt_` and the cluster's epoch.
const EVENT_ID_PREFIX: usize = 20;

/// The seeded parameters of webhooks.
#[derive(Debug, Clone)]
pub(crate) struct Webhooks {
    /// When they are set.
    pub(crate) at_ms: u64,
    /// When the receiver is down.
    pub(crate) down_ms: Range<u64>,
}

/// The receiver of all webhooks. Clones share it.
#[derive(Clone)]
pub(crate) struct Receiver {
    state: Arc<Mutex<State>>,
    record: Record,
    trace: Trace,
}

struct State {
    random: Random,
    down_ms: Range<u64>,
    is_reliable: bool,
    /// The events accepted for [`FEED`] and [`BOT`].
    hooks: BTreeMap<&'static str, ReceivedEvents>,
    /// The calls that the bot replied to, by last event, and whether any retry must also have had events.
    replied: BTreeMap<String, bool>,
    /// The conversation, sequence number and time of each message in the feed, by its event's ID. A receiver drops an
    /// event whose ID it knows, so no other message may have that ID, even after a restore.
    ids: BTreeMap<String, Value>,
}

#[derive(Default)]
struct ReceivedEvents {
    /// Events by sequence, and the message of each that showed one.
    events: BTreeMap<u64, BTreeSet<(String, u64)>>,
    /// Up to where the cursor was checked.
    checked: Option<u64>,
}

fn user(name: &str) -> UserId {
    UserId::new(name).expect("a short name")
}

/// Sets both webhooks.
pub(crate) async fn set(backend: Backend, receiver: Receiver, webhooks: Webhooks) {
    receiver.state.lock().down_ms = webhooks.down_ms;
    backend.sleep_until(webhooks.at_ms).await;
    let feed = Command::Feed { retention_limits: Some(FeedLimits::default()) };
    backend.retry_until_known(feed).await.expect("the default feed is valid");
    for (name, queue_owner) in [(FEED, None), (BOT, Some(BOT))] {
        let op = Op::SetWebhook { name: name.to_owned(), user: queue_owner.map(str::to_owned) };
        backend.record(op, setting(name, queue_owner)).await;
    }
}

/// The command that sets a webhook for a user's queue, or for the feed.
pub(crate) fn setting(name: &str, queue_owner: Option<&str>) -> Command {
    let settings = WebhookSettings {
        user: queue_owner.map(user),
        url: URL.to_owned(),
        secrets: vec!["secret".to_owned()],
        kinds: Vec::new(),
        paused: None,
    };
    Command::SetWebhook { id: WebhookId::new(name).expect("a short name"), settings, after: None }
}

impl Receiver {
    /// A receiver without events.
    pub(crate) fn new(random: Random, record: Record, trace: Trace) -> Self {
        let hooks = [FEED, BOT].map(|id| (id, ReceivedEvents::default())).into();
        let state = State {
            random,
            down_ms: 0..0,
            is_reliable: false,
            hooks,
            replied: BTreeMap::new(),
            ids: BTreeMap::new(),
        };
        Self { state: Arc::new(Mutex::new(state)), record, trace }
    }

    /// No call fails from now on.
    pub(crate) fn heal(&self) {
        self.state.lock().is_reliable = true;
    }

    /// All calls fail from now on, or none does.
    pub(crate) fn set_down(&self, is_down: bool) {
        let mut state = self.state.lock();
        (state.is_reliable, state.down_ms) = (!is_down, 0..u64::MAX);
    }

    /// Becomes the receiver of a restored cluster, which still knows the old one's event IDs.
    pub(crate) fn inherit_from(&self, old: &Self) {
        self.heal();
        self.state.lock().ids = std::mem::take(&mut old.state.lock().ids);
    }

    /// Whether the feed's webhook has delivered this message.
    pub(crate) fn has_received(&self, message: &(String, u64)) -> bool {
        self.state.lock().hooks[FEED].events.values().any(|delivered| delivered.contains(message))
    }

    /// The endpoint that nodes call.
    pub(crate) fn endpoint(&self) -> LocalReceiver {
        let receiver = self.clone();
        Arc::new(move |_, id, body| {
            Box::pin(receiver.clone().respond(id.to_owned(), body.to_owned()))
        })
    }

    async fn respond(self, id: String, body: String) -> Result<Vec<u8>, u16> {
        let call: Value = serde_json::from_str(&body).expect("a call's body is JSON");
        let may_split = call["webhook"] == FEED && !call["events"][1].is_null();
        let (delay_ms, arrives, returns, is_too_large) = {
            let State { random, down_ms, is_reliable, .. } = &mut *self.state.lock();
            let is_down = down_ms.contains(&self.record.now_ms());
            let mut succeeds = || *is_reliable || !is_down && !random.percent(FAILED_PERCENT);
            let (arrives, returns) = (succeeds(), succeeds());
            let is_too_large = may_split && !*is_reliable && random.percent(TOO_LARGE_PERCENT);
            (random.within(1, 20), arrives, returns, is_too_large)
        };
        sleep(Duration::from_millis(delay_ms)).await;
        if is_too_large {
            self.trace.line(&format!("webhook call {id}: too large"));
            return Err(413);
        }
        self.trace.line(&format!("webhook call {id}: arrives {arrives}, returns {returns}"));
        let response = arrives.then(|| self.process_call(&id, &call)).ok_or(503_u16)?;
        sleep(Duration::from_millis(delay_ms)).await;
        returns.then_some(response).ok_or(504)
    }

    /// Processes a call and returns the response body.
    fn process_call(&self, id: &str, body: &Value) -> Vec<u8> {
        let events = body["events"].as_array().expect("a call has events");
        let name = body["webhook"].as_str().expect("a call names its webhook");
        let mut state = self.state.lock();
        for event in events.iter().filter(|event| name == FEED && event["kind"] == "message") {
            let message =
                json!([event["conversation"], event["message"]["seq"], event["message"]["at_ms"]]);
            let known = state.ids.entry(event["id"].to_string()).or_insert_with(|| message.clone());
            if *known != message {
                self.trace
                    .violate("webhooks", format!("event {} is {known} and {message}", event["id"]));
            }
        }
        // The generator's webhooks are not checked.
        let Some(accepted) = state.hooks.get_mut(name) else { return Vec::new() };
        let (mut newest, mut messages) = (0, Vec::new());
        for event in events {
            let seq = event["id"].as_str().and_then(|id| id.get(EVENT_ID_PREFIX..));
            let seq = seq.and_then(|seq| u64::from_str_radix(seq, 16).ok()).expect("an event's id");
            if seq <= newest {
                self.trace.violate("webhooks", format!("call {id}: event {seq} follows {newest}"));
            }
            newest = seq;
            let message = event["conversation"].as_str().zip(event["message"]["seq"].as_u64());
            let message = message.map(|(conversation, seq)| (conversation.to_owned(), seq));
            if event["kind"] == "message" || event["kind"] == "recall" {
                messages.extend(message.clone());
            }
            accepted.events.entry(seq).or_default().extend(message);
        }
        let received = Answer::Heard { messages, last: false };
        self.record.record_event(CALLER, Op::Webhook { name: name.to_owned() }, received);
        if name != BOT {
            return Vec::new();
        }
        // The bot's own messages are events only once they are gone.
        let is_certain = events.iter().any(|event| event["kind"] != "expired");
        let last = id.rsplit('-').next().unwrap_or_default();
        *state.replied.entry(last.to_owned()).or_default() |= is_certain;
        json!({ "replies": [{ "to": OWNER, "body": last }] }).to_string().into_bytes()
    }

    /// Describes any undelivered event that a cursor has passed since the last entry.
    pub(crate) fn check_cursors(&self, store: &Store) -> Result<Option<String>, Fault> {
        let mut state = self.state.lock();
        for (id, hook) in store.feed().webhooks {
            let Some(accepted) = state.hooks.get_mut(id.as_str()) else { continue };
            let from = accepted.checked.replace(hook.taken).unwrap_or(hook.taken);
            if hook.taken < from {
                return Ok(Some(format!("webhook {id} went back from {from} to {}", hook.taken)));
            }
            let owner = hook.settings.queue();
            for after in (from..hook.taken).step_by(MAX_PAGE) {
                let count = usize::try_from(hook.taken - after).unwrap_or(MAX_PAGE);
                let items = store.queue_page(&owner, after, count, 0)?.items;
                for item in items.into_iter().filter(|item| item.seq <= hook.taken) {
                    let ItemContent::Message { conversation, message } = item.content else {
                        continue;
                    };
                    let expected = (conversation.to_string(), message.seq);
                    let found = accepted.events.get(&item.seq);
                    let is_delivered =
                        found.is_some_and(|all| all.iter().all(|it| *it == expected));
                    if !is_delivered && message.sender != owner {
                        let passed = format!("webhook {id} passed event {}", item.seq);
                        return Ok(Some(format!("{passed}, {expected:?}; it took {found:?}")));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Whether both webhooks have caught up.
    pub(crate) fn has_caught_up(store: &Store) -> bool {
        store.feed().webhooks.iter().filter(|(id, _)| [FEED, BOT].contains(&id.as_str())).all(
            |(_, hook)| {
                let bounds = store.queue_bounds(&hook.settings.queue());
                bounds.is_ok_and(|bounds| bounds.tail == hook.taken)
            },
        )
    }

    /// Checks, once the bot has caught up, that it sent one message for each call that was replied to.
    pub(crate) fn check_replies(&self, store: &Store) -> Result<(), String> {
        let id = ConversationId::direct(&user(BOT), &user(OWNER));
        let record = store.conversation(&id).map_err(|fault| fault.to_string())?;
        let sent = record.map_or(0, |record| record.tail);
        let state = self.state.lock();
        let min = state.replied.values().filter(|is_certain| **is_certain).count() as u64;
        let max = state.replied.len() as u64;
        match (min..=max).contains(&sent) {
            true => Ok(()),
            false => Err(format!("the bot sent {sent} messages for {min} to {max} replies")),
        }
    }
}
