//! The job of a site's leader: it makes one call at a time, and commits what the hub answers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_exchange::site::{self, Known, Outgoing, Received, Recovery, Step};
use roost_exchange::{Answer, Mode, wire};
use roost_outbound::Backoff;
use roost_protocol::ErrorBody;
use roost_storage::sites::{Link, Trouble};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::files::Transfers;
use crate::transport::{Failure, Https, Transport};
use crate::{MAX_WAIT, Sites, wait_of};

/// After a failure. With a connection's timeout, a link that returns is noticed within 15 seconds.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));
/// Between the calls of a link that waits for an administrator of the hub, and of one whose credential has ended.
const STOPPED_PAUSE: Duration = Duration::from_secs(10);
const REVOKED_PAUSE: Duration = Duration::from_secs(60);
/// The most time that a page of requests gets beyond the usual, on a very slow link.
const MAX_EXTRA_TIME: Duration = Duration::from_secs(240);

/// The least time that a call waits before a read position or a download ends it, so that several go together.
const MIN_WAIT: Duration = Duration::from_secs(1);

/// What the job remembers between calls.
#[derive(Default)]
struct State {
    known: Known,
    /// The rounds since the last one that made progress.
    failures: u32,
    /// For a call with requests. A buffer that drains slowly looks like a stall.
    extra_time: Duration,
    transfers: Transfers,
    recovery: Option<Recovery>,
    /// Whether the last answer has changed what the next call says about that.
    has_new_count: bool,
    /// Whether a full disk has refused the hub's state. Until there is space the site asks for none, so that its own writes go up.
    lacks_space: bool,
}

impl Sites {
    /// Starts the job over HTTPS, if this cluster has become a site.
    pub fn follow(self: &Arc<Self>) {
        if self.transport.get().is_none() && matches!(self.link(), Ok(Some(_))) {
            self.start_link(Box::new(Https::new(self.core.network().clone())));
        }
    }

    /// Starts the job with this transport, unless it has started.
    pub fn start_link(self: &Arc<Self>, transport: Box<dyn Transport>) {
        if self.transport.set(transport).is_ok() {
            let job = Job::on_demand("hub_link").on_leader();
            self.core.jobs.spawn(job, Arc::clone(self), |sites| sites.run().boxed());
        }
    }

    fn link(&self) -> Result<Option<Link>, ErrorBody> {
        self.core.reads.read_inline(|view| view.link_to_hub())
    }

    fn is_disk_full(&self) -> bool {
        self.core.cluster().full_node().is_some()
    }

    /// Returns once the link is so, or this node no longer leads.
    async fn until(&self, is_so: impl Fn(Option<&Link>) -> bool) {
        let cluster = self.core.cluster();
        loop {
            let applied = cluster.applied();
            if !cluster.is_leader() || self.link().is_ok_and(|link| is_so(link.as_ref())) {
                return;
            }
            if cluster.wait_applied(applied + 1, Instant::now() + MAX_WAIT).await.is_err() {
                // A node that has stopped fails at once.
                sleep(Duration::from_millis(100)).await;
            }
        }
    }

    async fn run(&self) {
        let mut state = State::default();
        while jobs::is_wanted() {
            let result = self.round(&mut state).await;
            let before = std::mem::replace(&mut *self.error.lock(), result.clone().err());
            match (&result, before) {
                (Err(why), None) => tracing::warn!("the link to the hub is down: {why}"),
                (Ok(()), Some(_)) => tracing::info!("the link to the hub is up"),
                _ => {}
            }
            if result.is_err() {
                (state.known, state.failures) = (Known::Nothing, state.failures + 1);
                state.transfers.start_over();
            }
            let link = self.link().ok().flatten();
            let pause = match link.as_ref().and_then(|link| link.trouble) {
                Some(Trouble::Revoked) => REVOKED_PAUSE,
                Some(_) if std::mem::take(&mut state.has_new_count) => continue,
                Some(_) => STOPPED_PAUSE,
                None if state.failures > 0 => BACKOFF.pause(state.failures - 1, Duration::ZERO),
                None => {
                    jobs::end_step().await;
                    continue;
                }
            };
            let key = link.map(|link| link.key);
            let joined = self.until(|link| link.map(|link| link.key) != key);
            let _ = jobs::idle(timeout(pause, joined)).await;
        }
        *self.error.lock() = None;
    }

    async fn round(&self, state: &mut State) -> Result<(), String> {
        let known = (state.known, state.transfers.uploads, state.recovery.clone());
        let now_ms = self.now_ms();
        let step = self.core.reads.view(move |view| site::step(view, known, now_ms));
        match step.await.map_err(|why| why.message)? {
            None => jobs::idle(self.until(|link| link.is_some())).await,
            Some(Step::Apply(commands)) => {
                self.commit_all(commands).await.map_err(|why| why.message)?;
            }
            Some(Step::Call(mut outgoing)) => {
                state.lacks_space &= self.is_disk_full();
                if state.lacks_space && outgoing.call.mode != Mode::Stopped {
                    outgoing.call.mode = Mode::Replay;
                }
                self.add_transfers(&mut outgoing, &mut state.transfers)
                    .await
                    .map_err(|why| why.message)?;
                let started = Instant::now();
                let Some(answer) = jobs::idle(self.call(&outgoing, state)).await else {
                    return Ok(());
                };
                let mut answer = answer.map_err(|why| why.to_string())?;
                if let Ok(Answer { awaited, download, .. }) = &mut answer {
                    let (sent, files) =
                        ((&*outgoing, started.elapsed()), (*awaited, download.take()));
                    self.finish_transfers(sent, files, &mut state.transfers).await;
                }
                self.receive(*outgoing, answer, state).await.map_err(|why| why.message)?;
            }
        }
        Ok(())
    }

    /// Returns once the site has something to say.
    async fn until_news(&self, link: &Link, transfers: &Transfers) {
        let more_to_move = async {
            sleep(MIN_WAIT).await;
            self.until(|_| self.has_more_to_move(transfers)).await;
        };
        let retry = transfers.next_retry().unwrap_or_else(|| Instant::now() + 2 * MAX_WAIT);
        tokio::select! {
            biased;
            () = self.until(|now| now != Some(link)) => {}
            () = more_to_move => {}
            () = sleep_until(retry) => {}
        }
    }

    /// `None` if the site has ended the wait.
    async fn call(
        &self,
        Outgoing { call, link, .. }: &Outgoing,
        state: &mut State,
    ) -> Option<Result<Result<Answer, Trouble>, Failure>> {
        let extra_time = match call.mode {
            Mode::Wait => wait_of(link.warn_after_ms),
            _ if call.requests.is_empty() && call.upload.is_none() => Duration::ZERO,
            _ => state.extra_time,
        };
        let started = Instant::now();
        let sent = self.transport.get()?.call(link, wire::encode(call), extra_time);
        let result = tokio::select! {
            biased;
            result = sent => result,
            () = self.until_news(link, &state.transfers), if call.mode == Mode::Wait => return None,
        };
        if !call.requests.is_empty() && matches!(result, Ok(_) | Err(Failure::Stall)) {
            state.extra_time = MAX_EXTRA_TIME.min(started.elapsed());
        }
        Some(match result {
            Ok(bytes) => {
                Ok(wire::decode(&bytes, wire::MAX_ANSWER_BYTES).unwrap_or(Err(Trouble::Outdated)))
            }
            Err(Failure::Unknown) => Ok(Err(Trouble::Revoked)),
            Err(why) => Err(why),
        })
    }

    async fn receive(
        &self,
        sent: Outgoing,
        answer: Result<Answer, Trouble>,
        state: &mut State,
    ) -> Result<(), ErrorBody> {
        self.record_contact(&sent.link.name);
        // The hub may have confirmed requests that an earlier leader sent, and this one has not applied yet.
        self.core.read_barrier().await?;
        let is_held_up = !sent.call.requests.is_empty()
            && answer.as_ref().is_ok_and(|answer| answer.position == sent.call.after);
        let has_uploaded = sent.call.upload.is_some()
            && answer.as_ref().is_ok_and(|answer| answer.awaited != sent.call.awaited);
        let (told, now_ms) = (sent.call.gap, self.now_ms());
        let received = self.core.reads.view(move |view| site::receive(view, &sent, answer, now_ms));
        let Received { commands, known, recovery } = received.await?;
        let is_in_vain = commands.is_empty() && [state.known, known] == [Known::Answered; 2];
        self.commit_all(commands).await.inspect_err(|_| state.lacks_space = self.is_disk_full())?;
        state.has_new_count = recovery.as_ref().is_some_and(|it| Some(it.gap()) != told);
        let has_failed = (is_held_up || is_in_vain) && !state.has_new_count && !has_uploaded;
        state.failures = if has_failed { state.failures + 1 } else { 0 };
        (state.known, state.recovery) = (known, recovery);
        Ok(())
    }
}
