//! The phase `search`: how fast the newest 20 hits are found, and how soon a new message is among them.
//!
//! Groups of ten are filled with sentences of Latin and Chinese words, drawn by Zipf's law. Readers then search as random
//! members, through the backend's route, which has no rate limit. After that, messages are sent at a fixed rate, and some of
//! them are looked for at another node until they are found.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use futures_util::stream::{self, FuturesUnordered, StreamExt as _, TryStreamExt as _};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use rand_distr::{Distribution as _, Zipf};
use roost_api::search::SearchRequest;
use roost_client::ClientError;
use roost_client::protocol::{CompactString, Request, SearchPage, SendMessage, Target, build};
use serde_json::json;
use tokio::time::{sleep, sleep_until};

use super::back_end::Backend;
use super::prepare::{CREATE_TIMEOUT, create_conversation, group_of, open_sessions};
use super::report::{Outcome, whole};
use super::session::Session;
use super::stage::PhaseContext;
use super::tally::Tally;
use super::usage::Usage;
use super::window::Window;
use super::workload::user_name;
use crate::output::number;

/// Users who send and search. Each has a group with the nine after it.
const USERS: usize = 100;
const GROUP_SIZE: usize = 10;
/// Distinct words, and the words of a message.
const VOCABULARY: f64 = 50_000.0;
const WORDS: usize = 10;
/// Sends in flight while the groups are filled.
const FILL_CONCURRENCY: usize = 512;
/// Sends a second while the delay is measured, unless `--rate` is given.
const DEFAULT_RATE: f64 = 1_000.0;
/// Probe messages per second, and the poll interval for each.
const PROBES_PER_S: f64 = 10.0;
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The groups with their senders, and the HTTP client that searches them.
struct Searcher<'a> {
    stage: &'a PhaseContext,
    backend: Backend,
    groups: Vec<(&'a Session, CompactString)>,
}

/// A random word. Every fourth one of the vocabulary is two Chinese characters.
fn word(rng: &mut SmallRng) -> String {
    let rank = Zipf::new(VOCABULARY, 1.0).expect("the parameters are sound").sample(rng) as u32;
    match rank % 4 {
        0 => [rank % 3_001, rank % 2_003]
            .into_iter()
            .filter_map(|it| char::from_u32(0x4e00 + it))
            .collect(),
        _ => format!("w{rank:x}"),
    }
}

/// Runs the phase.
///
/// # Errors
/// Search is off, or the groups cannot be filled; what is refused later is counted.
pub(crate) async fn measure(
    stage: &PhaseContext,
    backend: Backend,
    messages: usize,
    readers: usize,
) -> anyhow::Result<Outcome> {
    let mut searcher = Searcher { stage, backend, groups: Vec::new() };
    searcher.search(0, 0, "bench".to_owned(), false).await.context("cannot search")?;
    let users = USERS.min(stage.plan.users);
    let sessions = open_sessions(&stage.nodes, users, "bench-search").await?;
    for (user, session) in sessions.iter().enumerate() {
        let others: Vec<usize> =
            (1..GROUP_SIZE.min(users)).map(|step| (user + step) % users).collect();
        let group = group_of(&others, stage.plan.client_id_for("find", user, 0));
        searcher.groups.push((session, create_conversation(session, &group).await?));
    }
    let filling = stream::iter(0..messages).map(|count| searcher.send(count, ""));
    filling
        .buffer_unordered(FILL_CONCURRENCY)
        .try_collect::<()>()
        .await
        .context("a group could not be filled")?;
    searcher.wait_for_indexes().await?;

    let window = stage.window();
    let reading = join_all((0..readers).map(|_| searcher.search_loop(window)));
    let (tallies, (first, last)) = tokio::join!(reading, window.costs(&stage.meter));
    let mut tally = Tally::default();
    tallies.into_iter().for_each(|one| tally.add(one));

    let rate = stage.rate.unwrap_or(DEFAULT_RATE);
    let delays = searcher.measure_delay(messages, rate).await;
    tally.errors.add(&delays.errors);
    tally.first_error = tally.first_error.or(delays.first_error);
    let searches_per_s = window.rate(tally.completed);
    let latency = tally.latencies.summary();
    let p95_us = tally.latencies.quantile_us(0.95);
    let delay = delays.latencies.summary();

    let mut outcome = Outcome::default();
    outcome.add_figures(json!({
        "searches_per_s": searches_per_s,
        "lat": latency,
        "p95_us": p95_us,
        "hits": tally.references,
        "messages": messages,
        "concurrency": readers,
        "rate": rate,
        "searchable_after": delay,
    }));
    let [searches, messages] = [searches_per_s as u64, messages as u64].map(number);
    outcome.lines.extend([
        format!(
            "search: {searches} searches/s after adding {messages} messages, {readers} readers"
        ),
        format!("  answered after p95 {:.2} ms; {latency}", p95_us as f64 / 1_000.0),
        format!("  at {} sends/s, searchable after {delay}", whole(rate)),
    ]);
    outcome.add_failures(&tally);
    let usage = Usage::new(&first, &last, window.seconds(), tally.completed);
    usage.report(&stage.meter, &last, &mut outcome);
    Ok(outcome)
}

impl Searcher<'_> {
    /// Sends the message with this number, which ends with `marker`.
    async fn send(&self, count: usize, marker: &str) -> Result<(), ClientError> {
        let mut rng = SmallRng::seed_from_u64(count as u64);
        let words: Vec<String> = (0..WORDS).map(|_| word(&mut rng)).collect();
        let (session, id) = &self.groups[count % self.groups.len()];
        let send = Request::Send(build!(SendMessage {
            target: Target::Conversation(id.clone()),
            client_id: self.stage.plan.client_id_for("find", 0, count as u64 + 1),
            body: format!("{} {marker}", words.join(" ")).into()
        }));
        session.retry(&send, CREATE_TIMEOUT).await.map(drop)
    }

    async fn search(
        &self,
        node: usize,
        user: usize,
        text: String,
        local: bool,
    ) -> Result<SearchPage, ClientError> {
        let mut request = SearchRequest::default();
        (request.text, request.user, request.local) = (text, Some(user_name(user)), local);
        let nodes = &self.stage.nodes.endpoints;
        self.backend.search(&nodes[node % nodes.len()], &request).await
    }

    /// Waits until every node's index has all messages.
    async fn wait_for_indexes(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + 10 * CREATE_TIMEOUT;
        for node in 0..self.stage.nodes.endpoints.len() {
            while !self.search(node, 0, "bench".to_owned(), false).await?.complete {
                ensure!(
                    Instant::now() < deadline,
                    "an index stays incomplete; see `roost search status`"
                );
                sleep(10 * POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Searches for one word, or two, until the window ends.
    async fn search_loop(&self, window: Window) -> Tally {
        let (mut rng, mut tally) = (rand::make_rng::<SmallRng>(), Tally::default());
        while Instant::now() < window.end {
            let words: Vec<String> = (0..rng.random_range(1..=2)).map(|_| word(&mut rng)).collect();
            let (user, started) = (rng.random_range(0..self.groups.len()), Instant::now());
            match self.search(user, user, words.join(" "), true).await {
                Ok(page) if window.contains(Instant::now()) => {
                    tally.completed += 1;
                    tally.references += page.hits.len() as u64;
                    tally.latencies.record(started.elapsed());
                }
                Ok(_) => {}
                Err(error) => {
                    tally.failed(&error);
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
        tally
    }

    /// Sends at a fixed rate, numbering the messages from `first`, and times how soon some are found.
    async fn measure_delay(&self, first: usize, rate: f64) -> Tally {
        let (window, run) = (self.stage.window(), rand::random::<u32>());
        let every = (rate / PROBES_PER_S).ceil() as usize;
        let (mut tally, mut sends, mut count) =
            (Tally::default(), FuturesUnordered::new(), 0_usize);
        loop {
            let due = window.start + Duration::from_secs_f64(count as f64 / rate);
            tokio::select! {
                () = sleep_until(due.into()), if due < window.end => {
                    let is_probe = window.contains(due) && count.is_multiple_of(every);
                    sends.push(self.send_and_find(first + count, is_probe.then(|| format!("probe{run:x}n{count}"))));
                    count += 1;
                }
                Some(done) = sends.next() => match done {
                    Ok(delay) => delay.into_iter().for_each(|delay| tally.latencies.record(delay)),
                    Err(error) => tally.failed(&error),
                },
                else => return tally,
            }
        }
    }

    /// Sends a message. If it has a marker, returns how long the next node takes to find it.
    async fn send_and_find(
        &self,
        count: usize,
        marker: Option<String>,
    ) -> Result<Option<Duration>, ClientError> {
        self.send(count, marker.as_deref().unwrap_or_default()).await?;
        let Some(marker) = marker else { return Ok(None) };
        let (user, acknowledged) = (count % self.groups.len(), Instant::now());
        while self.search(user + 1, user, marker.clone(), true).await?.hits.is_empty() {
            if acknowledged.elapsed() > CREATE_TIMEOUT {
                return Err(ClientError::DeadlineExceeded);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(Some(acknowledged.elapsed()))
    }
}
