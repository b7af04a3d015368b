//! The benchmark's `pull` phase: measures reading the newest queue items of random users.
//!
//! Setup sends messages in groups of ten, so that each user has the same number of new items. Then each reader keeps one
//! pull in flight.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Context as _;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use roost_client::ClientError;
use roost_client::protocol::{ItemContent, Pull, Request, Response, SendMessage, Target, build};
use serde_json::json;
use tokio::task::JoinSet;

use super::prepare::{CREATE_TIMEOUT, create_conversation, group_of, open_sessions};
use super::progress::Progress;
use super::report::{Outcome, whole};
use super::session::Session;
use super::stage::PhaseContext;
use super::tally::{Counters, Tally};
use super::usage::{Usage, format_optional};
use super::window::Window;
use super::workload::Workload;
use crate::output::number;

/// Users whose queues are read.
const USERS: usize = 200;
const GROUP_SIZE: usize = 10;
const GROUPS_PER_USER: usize = 10;
const MESSAGES_PER_GROUP: usize = 5;
/// Items per pull: exactly as many as the setup adds to each queue.
const ITEMS: usize = GROUPS_PER_USER * MESSAGES_PER_GROUP;
/// Groups filled at once.
const FILL_CONCURRENCY: usize = 64;

/// A user whose queue is read.
struct Queue {
    session: Arc<Session>,
    /// Its newest sequence.
    tail: u64,
}

/// Runs the phase.
///
/// # Errors
/// The queues cannot be filled, or a task has panicked; what is refused meanwhile is counted.
pub(crate) async fn measure(stage: &PhaseContext, readers: usize) -> anyhow::Result<Outcome> {
    let users = USERS.min(stage.plan.users / GROUP_SIZE * GROUP_SIZE);
    let sessions = open_sessions(&stage.nodes, users, "bench-pull").await?;
    fill(&stage.plan, &sessions).await?;
    let queues = Arc::new(find_tails(sessions).await?);
    let counters = Arc::new(Counters::default());
    let _progress = Progress::start("pulling", counters.clone());
    let window = stage.window();
    let mut tasks = JoinSet::new();
    for _ in 0..readers {
        tasks.spawn(pull_loop(queues.clone(), counters.clone(), window));
    }
    let (first, last) = window.costs(&stage.meter).await;
    let (mut tally, mut short_pulls) = (Tally::default(), 0);
    while let Some(ended) = tasks.join_next().await {
        let (one, missing) = ended.context("a reader has stopped")?;
        tally.add(one);
        short_pulls += missing;
    }
    let latency = tally.latencies.summary();
    let rates = [tally.completed, tally.references].map(|count| window.rate(count));
    let usage = Usage::new(&first, &last, window.seconds(), tally.completed);

    let mut outcome = Outcome::default();
    outcome.add_figures(json!({
        "pulls_per_s": rates[0],
        "msgs_per_s": rates[1],
        "lat": latency,
        "n": ITEMS,
        "concurrency": readers,
        "short": short_pulls,
        "server_cpu_us_per_pull": usage.node_us_per_request,
    }));
    let [pulls, messages] = rates.map(whole);
    outcome.add_line(format!(
        "pull: {pulls} pulls/s of {ITEMS} items, {messages} messages/s, {readers} readers"
    ));
    outcome.add_line(format!("  answered after {latency}"));
    if short_pulls > 0 {
        let count = number(short_pulls);
        outcome.add_line(format!("  {count} returned fewer messages than the queue holds"));
    }
    outcome.add_failures(&tally);
    usage.report(&stage.meter, &last, &mut outcome);
    let cpu = format_optional(usage.node_us_per_request);
    outcome.add_line(format!("  per pull, all nodes together: {cpu} µs of CPU time"));
    Ok(outcome)
}

/// Adds [`ITEMS`] messages to each user's queue.
async fn fill(plan: &Workload, sessions: &[Arc<Session>]) -> anyhow::Result<()> {
    let mut users: Vec<usize> = (0..sessions.len()).collect();
    let mut rng = SmallRng::seed_from_u64(2);
    let mut groups = Vec::new();
    for _ in 0..GROUPS_PER_USER {
        users.shuffle(&mut rng);
        groups.extend(users.chunks(GROUP_SIZE).map(<[usize]>::to_vec));
    }
    let creations = groups.iter().enumerate().map(|(index, members)| async move {
        let client_id = plan.client_id_for("fill", index, 0);
        create_conversation(&sessions[members[0]], &group_of(&members[1..], client_id)).await
    });
    let ids: Vec<_> = stream::iter(creations).buffered(FILL_CONCURRENCY).try_collect().await?;
    let sending = ids.iter().zip(&groups).enumerate().map(|(index, (id, members))| async move {
        for count in 1..=MESSAGES_PER_GROUP {
            let send = Request::Send(build!(SendMessage {
                target: Target::Conversation(id.clone()),
                client_id: plan.client_id_for("fill", index, count as u64),
                body: plan.body(&mut SmallRng::seed_from_u64(count as u64))
            }));
            let sent = sessions[members[0]].retry(&send, CREATE_TIMEOUT).await;
            sent.context("a queue could not be filled")?;
        }
        Ok::<_, anyhow::Error>(())
    });
    stream::iter(sending).buffer_unordered(FILL_CONCURRENCY).try_collect().await
}

/// Finds each queue's tail with a linearizable read.
async fn find_tails(sessions: Vec<Arc<Session>>) -> anyhow::Result<Vec<Queue>> {
    let tail_reads = sessions.into_iter().map(|session| async move {
        let pull = build!(Pull { limit: Some(1), linearizable: true });
        match session.retry(&Request::Pull(pull), CREATE_TIMEOUT).await? {
            Response::QueuePage(page) => Ok(Queue { session, tail: page.tail }),
            _ => Err(ClientError::Protocol("unexpected response type".into()).into()),
        }
    });
    stream::iter(tail_reads).buffered(FILL_CONCURRENCY).try_collect().await
}

async fn pull_loop(
    queues: Arc<Vec<Queue>>,
    counters: Arc<Counters>,
    window: Window,
) -> (Tally, u64) {
    let mut rng = rand::make_rng::<SmallRng>();
    let (mut tally, mut short_pulls) = (Tally::default(), 0);
    loop {
        let started = Instant::now();
        if started >= window.end {
            return (tally, short_pulls);
        }
        let queue = &queues[rng.random_range(0..queues.len())];
        let after = queue.tail.saturating_sub(ITEMS as u64);
        let pull = build!(Pull { after, limit: Some(ITEMS as u32) });
        match queue.session.ask(&Request::Pull(pull)).await {
            Ok(answer) => {
                let ended = Instant::now();
                tally.all += 1;
                counters.done();
                if window.contains(ended) {
                    let messages = messages(&answer);
                    tally.completed += 1;
                    tally.references += messages as u64;
                    short_pulls += u64::from(messages < ITEMS);
                    tally.latencies.record(ended - started);
                }
            }
            Err(error) => {
                tally.failed(&error);
                counters.failed();
                queue.session.recover(&error).await;
            }
        }
    }
}

fn messages(answer: &Response) -> usize {
    let Response::QueuePage(page) = answer else { return 0 };
    page.items.iter().filter(|item| matches!(item.content, ItemContent::Message { .. })).count()
}
