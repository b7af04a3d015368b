//! One sender at the leader: it reads the feed into its [`Queue`], makes the requests, and stores its [`Progress`].

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{FutureExt as _, TryFutureExt as _};
use parking_lot::Mutex;
use roost_cluster::{SubmitError, Wait, jobs};
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::Webhook;
use tokio::task::{Id, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::attempt;
use super::notification::Notification;
use super::progress::Progress;
use super::queue::{Job, Queue, Recipient, Subject};
use super::settings::Settings;
use super::transport::{Failure, Transport};
use crate::PushSenders;
use crate::needs::errors::{bad_request, submit_error};
use crate::needs::limits::{MAX_PUSH_AGE_MS, MAX_PUSH_RETRIES};
use crate::needs::notifications::access::Judge;
use crate::needs::notifications::badges::{self, Badges};
use crate::needs::notifications::grace::Grace;
use crate::needs::notifications::push::{Notice, PushToken, RECONNECT_GRACE, Style};
use crate::needs::notifications::scan::{Origin, ScanPosition, Scanned, Scanner};
use crate::needs::outbound::PUSH;
use crate::needs::settings::{self, active};
use crate::needs::webhooks::batch::Source;
use crate::needs::webhooks::delivery;

/// Poll interval of an idle feed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval for saving progress.
const SAVE_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum requests at a time. One that takes longer than [`SLOW_REQUEST`] no longer counts, up to the second limit.
const MAX_IN_FLIGHT: (usize, usize) = (128, 512);
const SLOW_REQUEST: Duration = Duration::from_millis(500);
/// The concurrency at the start of a burst. Each request may need a TLS handshake, and 128 at once can delay Raft's
/// heartbeats. It grows by one for each request that completes or becomes slow.
const INITIAL_CONCURRENCY: usize = 8;
/// Reading the feed pauses when this many devices are ready: for small conversations, and for large ones.
const MAX_READY_DEVICES: (usize, usize) = (2_000, 500);

/// Runs a sender until the task is aborted.
pub(super) async fn run(
    service: Arc<PushSenders>,
    name: String,
    id: WebhookId,
    settings: Settings,
) {
    let transport = match Transport::new(&service, settings.credentials.clone()) {
        Ok(transport) => Arc::new(transport),
        Err(why) => {
            *service.health().of(PUSH, &name).last_error.lock() = Some(why);
            return jobs::idle(sleep(RECONNECT_GRACE)).await;
        }
    };
    // After a restart, clients need time to reconnect and acknowledge.
    jobs::tick_after(RECONNECT_GRACE.saturating_sub(service.began().elapsed())).await;
    let mut task = Task {
        service: &service,
        name: &name,
        id: &id,
        settings: &settings,
        transport,
        read: Progress::after(0),
        last_large: 0,
        saved: None,
        saving: None,
        grace: Grace::default(),
        queue: Queue::default(),
        badges: Badges::default(),
        requests: JoinSet::new(),
        in_flight: HashMap::new(),
        completed: 0,
    };
    while task.resume().await.is_err() {
        jobs::tick_after(SAVE_INTERVAL).await;
    }
    let (mut next_poll, mut next_save) = (Instant::now(), Instant::now());
    loop {
        // Only the store or the cluster can fail here. Nothing is lost, and the read is retried.
        if next_poll <= Instant::now() && task.read_feed().await != Ok(true) {
            next_poll = Instant::now() + POLL_INTERVAL;
        }
        if next_save <= Instant::now() {
            drop(task.update_badges().await);
            drop(task.save().await);
            next_save = Instant::now() + SAVE_INTERVAL;
        }
        let has_started = task.start_requests().await;
        jobs::end_step().await;
        task.collect(if has_started { Instant::now() } else { next_poll }).await;
        if task.has_nothing_to_do() {
            jobs::tick_or_sleep(Duration::ZERO).await;
        }
    }
}

/// Progress that waits in the lazy lane, while the sender goes on.
type Saving = BoxFuture<'static, Result<Option<Progress>, SubmitError>>;

struct Task<'a> {
    service: &'a Arc<PushSenders>,
    name: &'a str,
    id: &'a WebhookId,
    settings: &'a Settings,
    transport: Arc<Transport>,
    /// The feed read position. Unfinished notifications are held or queued.
    read: Progress,
    /// No event of a large conversation lies between this one and `read.small`.
    last_large: u64,
    /// The progress as last read or written.
    saved: Option<Progress>,
    /// The mutex only lets the task be borrowed across an await.
    saving: Option<Mutex<Saving>>,
    grace: Grace,
    queue: Queue,
    badges: Badges,
    requests: JoinSet<Result<(), Failure>>,
    /// Each request's recipient and start time.
    in_flight: HashMap<Id, (Recipient, Instant)>,
    /// The requests that have ended since there was nothing to send.
    completed: usize,
}

impl Task<'_> {
    fn count(&self, outcome: &'static str, count: usize) {
        self.service.metrics.outbound.push.add(self.name, outcome, count);
    }

    fn dropped(&self, count: usize, why: &str) {
        self.count("dropped", count);
        *self.service.health().of(PUSH, self.name).last_error.lock() = Some(why.to_owned());
    }

    /// Safari revokes a subscription after pushes that show nothing.
    fn has_badges(&self) -> bool {
        self.settings.web_push().is_none()
    }

    fn hook(&self) -> Result<Webhook, ErrorBody> {
        let found = super::all(self.service).remove(self.name);
        found.map(|(_, hook)| hook).ok_or_else(|| bad_request("the sender was removed"))
    }

    fn has_nothing_to_do(&self) -> bool {
        let lag = |hook| delivery::lag(self.service.cluster().store(), self.id, &hook);
        self.service.jobs.is_idle()
            && self.grace.is_empty()
            && self.queue.len() == 0
            && self.requests.is_empty()
            && self.badges.can_sleep(self.service, delivery::IDLE_INTERVAL)
            && self.hook().is_ok_and(|it| lag(it) == Some(0))
    }

    fn scanner(&self) -> Result<Scanner, ErrorBody> {
        let Settings { preview, context, .. } = *self.settings;
        Ok(Scanner {
            source: Source::Feed(self.service.cluster().store().feed()),
            style: Style::showing(preview, context, &active::load(self.service)?.policies, true),
            judge: Judge::new(self.service)?,
            sender: Some(self.name.to_owned()),
            now_ms: self.service.cluster().unix_ms(),
        })
    }

    /// Resumes from the previous leader's progress.
    async fn resume(&mut self) -> Result<(), ErrorBody> {
        self.service.read_barrier().await?;
        let position = self.hook()?.next;
        self.saved =
            settings::read(self.service, MetadataKey::WebhookBacklog(self.id.clone())).await?;
        self.read =
            self.saved.clone().map_or_else(|| Progress::after(position), |it| it.since(position));
        self.last_large = self.read.small.seq - 1;
        for (seq, user) in std::mem::take(&mut self.read.unfinished) {
            let scanner = self.scanner()?;
            let read = self.service.reads.view(move |view| {
                let found = scanner.reread(view, seq, &user)?.into_iter().map(|notice| {
                    // Without space in the record, both kinds of conversations would be read again from here.
                    let is_large = view.has_stream(&notice.conversation);
                    (Origin { position: ScanPosition::at(seq), is_large }, notice)
                });
                Ok(found.collect())
            });
            let ready = self.grace.admit(self.service, read.await?).await;
            self.enqueue(ready);
        }
        Ok(())
    }

    fn enqueue(&mut self, notices: Vec<(Origin, Notice)>) {
        let now_ms = self.service.cluster().unix_ms();
        for (origin, Notice { user, device, conversation, event, .. }) in notices {
            let at_ms = event["at_ms"].as_u64().unwrap_or(now_ms);
            let subject = Subject::Message(origin);
            if now_ms.saturating_sub(at_ms) > MAX_PUSH_AGE_MS {
                self.dropped(1, "a notification was older than an hour");
                continue;
            }
            let to = (user, device);
            if self.queue.push(to.clone(), Job { conversation, at_ms, subject }) {
                self.count("collapsed", 1);
            }
            self.queue.set_token(to, event["token"].as_str().unwrap_or_default());
        }
    }

    /// Reads a batch of the feed. Returns whether it made progress.
    async fn read_feed(&mut self) -> Result<bool, ErrorBody> {
        let before = self.read.clone();
        if self.queue.len() > 10 * MAX_PUSH_RETRIES {
            return Ok(false);
        }
        let (scanner, reads) = (self.scanner()?, &self.service.reads);
        let due = self.grace.take_due(self.service, scanner.clone(), scanner.now_ms).await?;
        self.enqueue(due);
        let has_more_due = self.grace.next_due_ms().is_some_and(|ms| ms <= scanner.now_ms);
        if self.grace.is_full() {
            return Ok(has_more_due);
        }
        if self.queue.ready() < MAX_READY_DEVICES.0 {
            let (scanner, from) = (scanner.clone(), self.read.small.clone());
            let scanned = reads.view(move |view| scanner.small(view, from)).await?;
            self.read.small = self.take(scanned).await;
        }
        if self.read.large.seq <= self.last_large && self.queue.ready() < MAX_READY_DEVICES.1 {
            let (from, last) = (self.read.large.clone(), self.last_large);
            let scanned = reads.view(move |view| scanner.large(view, from, last)).await?;
            self.read.large = self.take(scanned).await;
        }
        if self.read.large.seq > self.last_large {
            self.read.large = self.read.large.clone().max(ScanPosition::at(self.read.small.seq));
        }
        Ok(self.read != before || has_more_due)
    }

    /// Holds or queues what a read has found, and returns where to resume.
    async fn take(&mut self, scanned: Scanned) -> ScanPosition {
        let Scanned { notices, badge_checks, skipped, next } = scanned;
        self.last_large = skipped.last().copied().unwrap_or(self.last_large);
        let ready = self.grace.admit(self.service, notices).await;
        self.enqueue(ready);
        if self.has_badges() {
            badge_checks.into_iter().for_each(|(user, at_ms)| self.badges.check_after(user, at_ms));
        }
        next
    }

    async fn update_badges(&mut self) -> Result<(), ErrorBody> {
        if !self.has_badges() {
            return Ok(());
        }
        let at_ms = self.service.cluster().unix_ms();
        while let Some(mut due) = self.badges.due(self.service, self.id).await? {
            for event in std::mem::take(&mut due.events) {
                let text = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
                if let (Ok(user), Ok(device), Ok(conversation)) =
                    (text("user").parse(), text("device").parse(), text("conversation").parse())
                {
                    let (to, token): (Recipient, _) = ((user, device), text("token"));
                    let job = Job { conversation, at_ms, subject: Subject::Badge(event) };
                    self.queue.push(to.clone(), job);
                    self.queue.set_token(to, &token);
                }
            }
            self.badges.sent(self.service, due).await?;
        }
        self.badges.sweep(self.service, self.id).await
    }

    /// Starts requests up to the concurrency limit. Returns whether it started any.
    async fn start_requests(&mut self) -> bool {
        let now = Instant::now();
        let recent_requests =
            self.in_flight.values().filter(|(_, started)| now - *started < SLOW_REQUEST).count();
        let slots = MAX_IN_FLIGHT
            .0
            .min(INITIAL_CONCURRENCY + self.completed + self.in_flight.len() - recent_requests);
        let space =
            slots.saturating_sub(recent_requests).min(MAX_IN_FLIGHT.1 - self.in_flight.len());
        // Devices that have failed get half of the slots at most.
        let retries = if self.in_flight.len() < MAX_IN_FLIGHT.1 / 2 { space / 2 } else { 0 };
        let batch: Vec<_> = (0..space).map_while(|n| self.queue.take(now, n < retries)).collect();
        if batch.is_empty() {
            if self.in_flight.is_empty() {
                self.completed = 0;
            }
            return false;
        }
        let Ok(mut prepared) = self.prepare(batch.clone()).await else {
            batch.into_iter().for_each(|(to, _)| self.queue.retry(to, Duration::ZERO, now));
            return false;
        };
        for (to, _) in batch {
            let Some((token, notification)) = prepared.remove(&to) else {
                self.queue.finish(to);
                continue;
            };
            let (service, transport) = (Arc::clone(self.service), Arc::clone(&self.transport));
            let (name, device) = (self.name.to_owned(), to.clone());
            let request = self.requests.spawn(async move {
                attempt::make(&service, (&name, &transport), (device, &token), &notification).await
            });
            self.in_flight.insert(request.id(), (to, Instant::now()));
        }
        true
    }

    /// The token and the notification for each of these, unless it was read, recalled or the like meanwhile.
    async fn prepare(
        &self,
        jobs: Vec<(Recipient, Job)>,
    ) -> Result<HashMap<Recipient, (String, Notification)>, ErrorBody> {
        let (scanner, policy) = (self.scanner()?, active::load(self.service)?.policies.push_tokens);
        let now_ms = scanner.now_ms;
        let read = self.service.reads.view(move |view| {
            let (mut notices, mut updates) = (Vec::new(), Vec::new());
            for ((user, device), job) in jobs {
                match job.subject {
                    Subject::Message(origin) => {
                        let found = scanner.reread(view, origin.position.seq, &user)?;
                        notices.extend(found.into_iter().find(|notice| notice.device == device));
                    }
                    Subject::Badge(mut event) => {
                        let Some(record) =
                            view.metadata(&MetadataKey::Device(user.clone(), device.clone()))?
                        else {
                            continue;
                        };
                        let token = PushToken::read(view, policy, (&user, &device), &record)?;
                        if event["service"].as_str() == scanner.sender.as_deref()
                            && token.is_some_and(|it| event["token"] == it.token.as_str())
                        {
                            event["badge"] = view.unread_in_all(&user, now_ms)?.into();
                            updates.push(((user, device), None, event));
                        }
                    }
                }
            }
            Ok((notices, updates))
        });
        let (notices, updates) = read.await?;
        let recipients: Vec<_> = notices
            .iter()
            .map(|it| ((it.user.clone(), it.device.clone()), it.expires_at_ms))
            .collect();
        let events =
            badges::attach_badges(self.service, self.id, notices, self.has_badges()).await?;
        let all = recipients
            .into_iter()
            .zip(events)
            .map(|((to, expiry_ms), event)| (to, expiry_ms, event));
        let now_ms = self.service.cluster().unix_ms();
        let prepared = all.chain(updates).map(|(to, expiry_ms, event)| {
            let token = event["token"].as_str().unwrap_or_default().to_owned();
            let ttl_ms = expiry_ms.map(|ms: u64| ms.saturating_sub(now_ms));
            (to, (token, Notification::new(event, &self.settings.text, ttl_ms)))
        });
        Ok(prepared.collect())
    }

    /// Handles the results of all completed requests, waiting until `until` for the first.
    async fn collect(&mut self, until: Instant) {
        let max_wait = until.saturating_duration_since(Instant::now());
        let mut ended = self.requests.try_join_next_with_id();
        if ended.is_none() && !max_wait.is_zero() {
            match self.requests.is_empty() {
                true => sleep(max_wait).await,
                false => {
                    ended =
                        timeout(max_wait, self.requests.join_next_with_id()).await.ok().flatten();
                }
            }
        }
        while let Some(joined) = ended.take().or_else(|| self.requests.try_join_next_with_id()) {
            let (id, result) = joined
                .unwrap_or_else(|why| (why.id(), Err("the request was aborted".to_owned().into())));
            let Some((to, _)) = self.in_flight.remove(&id) else { continue };
            self.completed = MAX_IN_FLIGHT.0.min(self.completed + 1);
            match result {
                Ok(()) | Err(Failure::Refused(_) | Failure::InvalidToken(..)) => {
                    let merged = self.queue.sent(to, Instant::now());
                    self.count("collapsed", merged);
                }
                Err(Failure::Deferred(_, pause)) => self.queue.defer(to, pause, Instant::now()),
                Err(Failure::Temporary(_, pause)) => self.queue.retry(to, pause, Instant::now()),
                Err(Failure::Credentials(_)) => {
                    self.queue.retry(to, Duration::ZERO, Instant::now());
                }
            }
        }
    }

    /// Drops what has waited too long, and stores the progress.
    async fn save(&mut self) -> Result<(), ErrorBody> {
        if let count @ 1.. = self.queue.shed(self.service.cluster().unix_ms()) {
            let why = "notifications waited for an hour, or too many waited";
            self.dropped(count, why);
        }
        self.service.metrics.outbound.waiting(self.name).set(self.queue.len() as u64);
        if let Some(saving) = &mut self.saving {
            let Some(saved) = saving.get_mut().now_or_never() else { return Ok(()) };
            self.saving = None;
            self.saved = saved.map_err(|why| submit_error(&why))?;
        }
        let read = (self.read.small.clone(), self.read.large.clone());
        let progress = Progress::of(read, &self.queue, &self.grace);
        let (position, hook) = (progress.position(), self.hook()?);
        let mut commands = Vec::new();
        // The position first: without a progress record, the next leader repeats all since.
        if position > hook.next || hook.taken < hook.next {
            // A webhook's `next` is its call under way. Here all up to it is done, and `taken` follows a step later.
            let (id, next) = (self.id.clone(), position.max(hook.next));
            commands.push(Command::DeliverFull { id, taken: hook.next, next, answers: Vec::new() });
        }
        let record = Some(progress).filter(|it| *it != Progress::after(position));
        if record != self.saved {
            let key = MetadataKey::WebhookBacklog(self.id.clone());
            commands.push(settings::metadata_command(key, record.as_ref())?);
        }
        let submit = |it| self.service.submit_lazily(it, Wait::Long, self.service.deadline());
        let done = try_join_all(commands.into_iter().map(submit));
        self.saving = Some(Mutex::new(done.map_ok(|_| record).boxed()));
        Ok(())
    }
}
