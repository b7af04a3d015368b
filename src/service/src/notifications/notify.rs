//! Calling a webhook with push notifications: one feed event may make none, or thousands.
//!
//! The task reads ahead of the stored cursor, which stays before the oldest notification that is [held](super::grace). So
//! the next leader loses none, and repeats those of the last few seconds.

use std::time::Duration;

use data_encoding::HEXLOWER;
use roost_cluster::Wait;
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::webhooks::{Webhook, WebhookSettings};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep};

use super::access::Judge;
use super::backlog::Backlog;
use super::badges::{self, Badges};
use super::grace::Grace;
use super::push::{KINDS, Notice, RECONNECT_GRACE, Style};
use super::scan::{Origin, ScanPosition, Scanned, Scanner};
use super::senders;
use crate::settings::active;
use crate::webhooks::batch::Source;
use crate::webhooks::call::Failure;
use crate::webhooks::receiver::Receiver;

/// Maximum notifications per call.
const BATCH_SIZE: usize = 200;
/// Minimum interval between two commits of the cursor.
const SAVE_INTERVAL: Duration = Duration::from_millis(500);

/// Whether a webhook wants notifications, and nothing else.
pub(crate) fn wants_only_notifications(settings: &WebhookSettings) -> bool {
    settings.kinds.iter().any(|kind| kind == KINDS[0])
}

impl From<ErrorBody> for Failure {
    fn from(why: ErrorBody) -> Self {
        why.message.into()
    }
}

/// A push webhook's state at the leader.
#[derive(Default)]
pub(crate) struct Notifying {
    pub(crate) badges: Badges,
    /// `None` until it is taken from the stored state.
    reading: Option<Reading>,
}

/// What was read beyond the stored cursor.
struct Reading {
    /// The range of the stored cursor if nobody else has moved it. A commit may have an unknown outcome.
    saved: (u64, u64),
    next_save: Instant,
    small: ScanPosition,
    large: Backlog,
    grace: Grace,
    /// Whether the last call failed, so that its notifications come first again.
    has_failed: bool,
}

impl Notifying {
    /// Makes the calls that are due. Returns whether there may be more.
    pub(crate) async fn step(
        &mut self,
        to: &Receiver<'_>,
        source: &Source,
        hook: &Webhook,
    ) -> Result<bool, Failure> {
        let (service, Self { badges, reading }) = (to.service, self);
        while let Some(mut due) = badges.due(service, to.id).await? {
            send(to, std::mem::take(&mut due.events)).await?;
            badges.sent(service, due).await?;
        }
        badges.sweep(service, to.id).await?;
        // A replay moves the cursor.
        let current = reading.take().filter(|it| (it.saved.0..=it.saved.1).contains(&hook.taken));
        let reading = reading.insert(match current {
            Some(current) => current,
            None => Reading::resume(to, hook).await?,
        });
        let has_more = reading.step(to, source, badges).await?;
        reading.save(to, hook).await?;
        Ok(has_more)
    }
}

impl Reading {
    async fn resume(to: &Receiver<'_>, hook: &Webhook) -> Result<Self, Failure> {
        Ok(Self {
            saved: (hook.taken, hook.taken),
            next_save: Instant::now(),
            small: ScanPosition::at(hook.taken + 1),
            large: Backlog::load(to).await?,
            grace: Grace::default(),
            has_failed: false,
        })
    }

    /// Sends what is due, then some events of small conversations, and then a slice of the backlog.
    async fn step(
        &mut self,
        to: &Receiver<'_>,
        source: &Source,
        badges: &mut Badges,
    ) -> Result<bool, Failure> {
        let service = to.service;
        let tail = service.reads.queue_bounds(&to.settings.queue())?.tail;
        if self.small.seq > tail && self.large.unread().is_none() && self.grace.is_empty() {
            return Ok(false);
        }
        // After a restart, clients need time to reconnect and acknowledge.
        sleep(RECONNECT_GRACE.saturating_sub(service.began.elapsed())).await;
        let policies = &active::load(service)?.policies;
        let style = Style::new(&to.settings.kinds, policies);
        let scanner = || {
            let (source, now_ms) = (source.clone(), service.cluster.unix_ms());
            Judge::new(service).map(|judge| Scanner { source, style, judge, sender: None, now_ms })
        };

        // A retried call has only the failed one's events, and so keeps its ID.
        let now_ms = if self.has_failed { 0 } else { service.cluster.unix_ms() };
        let due = self.grace.take_due(service, scanner()?, now_ms).await?;
        self.call(to, due).await?;
        let mut has_more = false;
        if !self.grace.is_full() && self.small.seq <= tail {
            let (scanner, from) = (scanner()?, self.small.clone());
            let events = tail + 1 - from.seq;
            let scanned =
                service.reads.look_up(events, move |it| scanner.small(it, from.clone())).await?;
            self.small = scanned.next.clone();
            self.large.add(&scanned.skipped);
            self.take(to, scanned, badges).await?;
            has_more = true;
        }
        if let Some((from, last)) = self.large.unread().filter(|_| !self.grace.is_full()) {
            let scanner = scanner()?;
            let scanned = service.reads.view(move |view| scanner.large(view, from, last)).await?;
            self.large.advance(scanned.next.clone());
            self.take(to, scanned, badges).await?;
            has_more = true;
        }
        Ok(has_more || self.grace.next_due_ms().is_some_and(|ms| ms <= service.cluster.unix_ms()))
    }

    async fn take(
        &mut self,
        to: &Receiver<'_>,
        Scanned { notices, badge_checks, .. }: Scanned,
        badges: &mut Badges,
    ) -> Result<(), Failure> {
        badge_checks.into_iter().for_each(|(user, at_ms)| badges.check_after(user, at_ms));
        let ready = self.grace.admit(to.service, notices).await;
        self.call(to, ready).await
    }

    /// Calls the webhook with notifications and their badges. After a failure, they are due again.
    async fn call(
        &mut self,
        to: &Receiver<'_>,
        notices: Vec<(Origin, Notice)>,
    ) -> Result<(), Failure> {
        let (origins, notices): (Vec<_>, Vec<_>) =
            notices.into_iter().map(|(origin, it)| ((it.user.clone(), origin), it)).unzip();
        self.has_failed = false;
        if notices.is_empty() {
            return Ok(());
        }
        let sent = async {
            send(to, badges::attach_badges(to.service, to.id, notices, true).await?).await
        };
        sent.await.inspect_err(|_| {
            self.has_failed = true;
            origins.into_iter().for_each(|(user, origin)| self.grace.hold(user, origin, 0));
        })
    }

    /// Stores the backlog, and then the cursor, which may pass the backlog's events.
    async fn save(&mut self, to: &Receiver<'_>, hook: &Webhook) -> Result<(), Failure> {
        let is_time = self.next_save <= Instant::now();
        if !is_time && !self.large.is_stored() {
            return Ok(());
        }
        let oldest = |is_large| {
            let held = self.grace.held().filter(|(_, origin)| origin.is_large == is_large);
            held.map(|(_, origin)| &origin.position).min()
        };
        self.large.save(to, oldest(true)).await?;
        let done = oldest(false).unwrap_or(&self.small).seq - 1;
        // An earlier release has stored the end of a call that it may not have made.
        if !is_time || done <= hook.taken || done < hook.next {
            return Ok(());
        }
        (self.saved, self.next_save) = ((hook.taken, done), Instant::now() + SAVE_INTERVAL);
        // The cursor can only move to the end of a call, so the first command records one.
        let [first, second] = [hook.next, done].map(|taken| {
            let command =
                Command::DeliverFull { id: to.id.clone(), taken, next: done, answers: Vec::new() };
            to.service.cluster.submit_lazily(command, Wait::Brief, to.service.deadline())
        });
        // After a failure, the next step finds out who leads.
        if let (_, Ok(_)) = tokio::join!(first, second) {
            self.saved = (done, done);
        }
        Ok(())
    }
}

/// Sends events to a webhook in order, in batches that its receiver accepts. Skips devices that use a built-in sender.
async fn send(to: &Receiver<'_>, mut events: Vec<Value>) -> Result<(), Failure> {
    let built_in = senders::all(to.service);
    events
        .retain(|event| event["service"].as_str().is_none_or(|name| !built_in.contains_key(name)));
    let (mut max, mut events) = (BATCH_SIZE, &events[..]);
    while !events.is_empty() {
        let (chunk, rest) = events.split_at(max.min(events.len()));
        match (to.post(&call_id(chunk), chunk, false).await, chunk) {
            (Ok(_), _) => {}
            (Err(Failure::TooLarge), [event]) => to.drop_event(event).await,
            (Err(Failure::TooLarge), _) => {
                max = chunk.len() / 2;
                continue;
            }
            (Err(why), _) => return Err(why),
        }
        events = rest;
    }
    Ok(())
}

/// Derives a call's ID from its content, so that receivers can safely deduplicate.
fn call_id(events: &[Value]) -> String {
    let ids = events.iter().filter_map(|event| event["id"].as_str());
    let hash = ids.fold(Sha256::new(), |hash, id| hash.chain_update(id)).finalize();
    format!("msg_{}", HEXLOWER.encode(&hash[..16]))
}
