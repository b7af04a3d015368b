//! Measures the cost of a list or thread page at two data sizes.
//!
//! Two nodes run side by side, and are measured in turn after a restart. At size N, a node has N users and a thread of N
//! replies. One user in 20 has a name, and a conversation with a key. A first page is read again and again, so it comes
//! from the node's caches; each page from the middle is another one.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Args;
use reqwest::Method;
use roost_protocol::limits::MAX_USERS_PER_REQUEST;
use roost_protocol::{Body, Request, SendMessage, Target, build};
use serde_json::{Value, json};

use super::cluster::{Cluster, PORTS, Roost};
use super::growth::run_concurrently;
use super::lines::median;
use super::process::{Processes, block_on};
use super::roost_device::{Backend, client_id, pipeline};
use crate::lines::print_table_header;

/// Entries on a page.
const PAGE: usize = 100;
/// One user in this many has a name, and a conversation with a key.
const NAMED_EVERY: usize = 20;
/// Requests whose CPU time is measured together.
const BATCH_SIZE: usize = 50;
/// The thread's author.
const WRITER: &str = "writer";
/// How long a node may take to become idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Lists {
    #[command(flatten)]
    roost: Roost,
    /// Users, and replies in the thread, of the first node; one user in 20 has a name and a conversation with a key
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(2_000..))]
    small: u32,
    /// Users, and replies in the thread, of the second node
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(2_000..))]
    large: u32,
    /// Rounds of 50 requests for each kind of page; medians are shown
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// The kinds of page.
#[derive(Debug, Clone, Copy)]
enum Page {
    FirstUsers,
    MiddleUsers,
    UsersByName,
    ConversationsByKey,
    NewestReplies,
    MiddleReplies,
}

const PAGES: [(Page, &str); 6] = [
    (Page::FirstUsers, "Users by ID, from the start"),
    (Page::MiddleUsers, "Users by ID, from the middle"),
    (Page::UsersByName, "Users by name prefix"),
    (Page::ConversationsByKey, "Conversations by key prefix"),
    (Page::NewestReplies, "A thread's newest replies"),
    (Page::MiddleReplies, "Replies from the middle of a thread"),
];

/// One node with its data.
struct Fixture {
    cluster: Cluster,
    backend: Backend,
    size: usize,
    /// The conversation whose first message starts the thread.
    conversation: String,
}

/// Measurements of one kind of page at one node, in seconds for a request.
#[derive(Default)]
struct Costs {
    latency: Vec<f64>,
    cpu: Vec<f64>,
}

impl Lists {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let rows = block_on(self.measure())?;
        let Self { small, large, .. } = self;
        print_table_header(&format!(
            "| A page of {PAGE} | Latency at {small}, ms | At {large} | Ratio | CPU time at {small}, ms | At {large} | Ratio |"
        ));
        for ((_, name), [few, many]) in PAGES.into_iter().zip(rows) {
            let (latency, cpu) = (cells(few.latency, many.latency)?, cells(few.cpu, many.cpu)?);
            println!("| {name} | {latency} | {cpu} |");
        }
        Ok(())
    }

    async fn measure(&self) -> anyhow::Result<[[Costs; 2]; PAGES.len()]> {
        let mut second = self.roost.clone();
        second.port = second.port.checked_add(PORTS).context("--port is too high")?;
        let samples = [
            Fixture::fill(&self.roost, self.small as usize).await?,
            Fixture::fill(&second, self.large as usize).await?,
        ];
        let nodes = Processes::of(samples.iter().map(|sample| sample.cluster.pid()))?;
        nodes.wait_until_idle(IDLE_TIMEOUT).await?;
        let mut rows: [[Costs; 2]; PAGES.len()] = Default::default();
        for _ in 0..self.rounds {
            for ((page, _), row) in PAGES.into_iter().zip(&mut rows) {
                for (sample, costs) in samples.iter().zip(row) {
                    sample.measure(page, costs).await?;
                }
            }
        }
        Ok(rows)
    }
}

/// Two medians in milliseconds, and their ratio.
fn cells(few: Vec<f64>, many: Vec<f64>) -> anyhow::Result<String> {
    let (few, many) = median(few).zip(median(many)).context("no round was measured")?;
    Ok(format!("{:.2} | {:.2} | {:.2}", few * 1e3, many * 1e3, many / few))
}

/// A user's ID. They sort like their numbers.
fn user(number: usize) -> String {
    format!("u{number:010}")
}

impl Fixture {
    async fn fill(roost: &Roost, size: usize) -> anyhow::Result<Self> {
        let (mut cluster, began) = (roost.start(1)?, Instant::now());
        let done = |what: &str| eprintln!("size {size}: {what} after {:.0?}", began.elapsed());
        let backend = Backend::open(&cluster).await?;
        let create = async |group: Value| backend.post("/v1/conversations", group).await;
        for first in (0..size).step_by(MAX_USERS_PER_REQUEST) {
            let members: Vec<_> = (first..size).take(MAX_USERS_PER_REQUEST).map(user).collect();
            create(json!({ "kind": "group", "members": members })).await?;
        }
        done("users");
        run_concurrently(size / NAMED_EVERY, async |n| {
            // Names and keys are not in the order of the IDs that they lead to.
            let (owner, label) = (user(n * NAMED_EVERY), rand::random::<u64>());
            let profile = json!({ "set_profile": { "name": format!("Name {label}") } });
            backend.request(&owner, profile).await?;
            create(json!({ "kind": "group", "owner": owner, "key": format!("order-{label}") }))
                .await
        })
        .await?;
        done("names and keys");
        let created = create(json!({ "kind": "group", "owner": WRITER })).await?;
        let conversation: String = serde_json::from_value(created["conversation"].clone())?;
        let first = json!({ "conversation": conversation, "client_id": client_id(), "body": "x" });
        let thread = backend.request(WRITER, json!({ "send": first })).await?["seq"].as_u64();
        let reply = || {
            Request::Send(build!(SendMessage {
                target: Target::Conversation(conversation.as_str().into()),
                client_id: client_id(),
                body: Body::from("A reply of about the usual length."),
                thread
            }))
        };
        pipeline(&mut backend.device(WRITER).await?, reply, size).await?;
        let path = format!("/v1/conversations/{conversation}/messages?after=0&limit=1");
        let replies = backend.get(&path).await?["messages"][0]["reply_count"].take();
        ensure!(replies == size, "the thread has {replies} replies");
        done("replies");
        cluster.restart()?;
        let backend = Backend::open(&cluster).await?;
        done("restart");
        Ok(Self { cluster, backend, size, conversation })
    }

    /// A request for such a page, and the field of its response that has the entries.
    async fn request(&self, page: Page) -> anyhow::Result<(String, &'static str)> {
        let middle = self.size / 4 + rand::random::<u32>() as usize % (self.size / 2);
        let thread = format!("/v1/conversations/{}/messages?thread=1", self.conversation);
        let (path, field) = match page {
            Page::FirstUsers => ("/v1/users?prefix=".to_owned(), "users"),
            Page::MiddleUsers => {
                // Ten users have this prefix, so a page of one has a `next`.
                let id = user(middle);
                let near = format!("/v1/users?limit=1&prefix={}", &id[..id.len() - 1]);
                let near = self.backend.get(&near).await?;
                let after = near["next"].as_str().context("a page has no `next`")?;
                (format!("/v1/users?after={after}"), "users")
            }
            Page::UsersByName => ("/v1/users?name_prefix=name".to_owned(), "users"),
            Page::ConversationsByKey => {
                ("/v1/conversations?key_prefix=order-".to_owned(), "conversations")
            }
            Page::NewestReplies => (thread, "messages"),
            Page::MiddleReplies => (format!("{thread}&before={middle}"), "messages"),
        };
        Ok((format!("{path}&limit={PAGE}"), field))
    }

    /// One round of one kind of page.
    async fn measure(&self, page: Page, costs: &mut Costs) -> anyhow::Result<()> {
        let mut requests = Vec::new();
        for _ in 0..BATCH_SIZE {
            requests.push(self.request(page).await?);
        }
        let read_all = async {
            for (path, field) in requests {
                let started = Instant::now();
                let response = self.backend.http(Method::GET, &path).send().await?;
                let body = response.error_for_status()?.bytes().await?;
                costs.latency.push(started.elapsed().as_secs_f64());
                let found: Value = serde_json::from_slice(&body)?;
                let entries = found[field].as_array().map_or(0, Vec::len);
                ensure!(entries == PAGE, "{path} gave {entries} entries");
            }
            Ok(())
        };
        let seconds = Processes::of([self.cluster.pid()])?.cpu_during(read_all).await?;
        costs.cpu.push(seconds / BATCH_SIZE as f64);
        Ok(())
    }
}
