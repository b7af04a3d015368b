//! Measures the cost of common requests at two data sizes, a factor of ten apart.
//!
//! Two nodes run side by side. In each, a shop has one unread conversation with each customer, and a reader has one
//! conversation whose 50 visible messages lie behind many expired ones.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use axum::{Json, Router, routing};
use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roost_protocol::{QueryPresence, Request, SetPush, build};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::cluster::{Cluster, PORTS, Roost};
use super::lines::median;
use super::process::{Processes, block_on};
use super::roost_device::{Backend, ask, client_id, user_id};
use crate::lines::print_table_header;

const SHOP: &str = "shop";
const READER: &str = "reader";
/// Entries on a page, and users that `presence` asks about.
const PAGE: usize = 50;
/// Expired messages for each of the shop's conversations.
const EXPIRED_PER_CONVERSATION: usize = 20;
/// Requests, or notifications, whose CPU time is measured together.
const BATCH_SIZE: usize = 100;
/// How long a node may take to become idle, or to send its notifications.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Growth {
    #[command(flatten)]
    roost: Roost,
    /// The shop's conversations at the smaller size; 20 times as many messages expire
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(100..=20_000))]
    conversations: u32,
    /// Rounds, of which the median is shown
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// One node with its data.
struct Fixture {
    cluster: Cluster,
    backend: Backend,
    conversations: usize,
    /// The reader's conversation.
    expired: Value,
    /// How many notifications the webhook has received.
    notified: watch::Receiver<usize>,
    /// CPU time in microseconds, by measurement.
    costs: BTreeMap<&'static str, Vec<f64>>,
}

impl Growth {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let [few, many] = block_on(async {
            let mut second = self.roost.clone();
            second.port = second.port.checked_add(PORTS).context("--port is too high")?;
            let size = self.conversations as usize;
            let mut samples =
                [Fixture::fill(&self.roost, size).await?, Fixture::fill(&second, 10 * size).await?];
            for _ in 0..self.rounds {
                for sample in &mut samples {
                    sample.measure().await?;
                }
            }
            Ok(samples.map(|sample| sample.costs))
        })?;
        print_table_header("| Request | CPU time, µs | At ten times the data | Ratio |");
        for ((name, few), many) in few.into_iter().zip(many.into_values()) {
            let (few, many) = median(few).zip(median(many)).context("no round was measured")?;
            println!("| {name} | {few:.0} | {many:.0} | {:.2} |", many / few);
        }
        Ok(())
    }
}

impl Fixture {
    async fn fill(roost: &Roost, conversations: usize) -> anyhow::Result<Self> {
        let cluster = roost.start(1)?;
        let backend = Backend::open(&cluster).await?;
        let send = async |sender: &str, to: &str, ttl_ms: Option<u64>| {
            let send = json!({ "to": to, "client_id": client_id(), "body": "x", "ttl_ms": ttl_ms });
            backend.request(sender, json!({ "send": send })).await
        };
        run_concurrently(conversations, async |n| send(&user_id(n), SHOP, None).await).await?;
        run_concurrently(PAGE - 1, async |_| send("writer", READER, None).await).await?;
        let expired = send("writer", READER, None).await?["conversation"].take();
        let count = conversations * EXPIRED_PER_CONVERSATION;
        run_concurrently(count, async |_| send("writer", READER, Some(1_000)).await).await?;
        sleep(Duration::from_secs(2)).await;
        let push = build!(SetPush { token: Some(SHOP.into()), service: Some("apns".into()) });
        ask(&mut backend.device(SHOP).await?, &Request::SetPush(push), 1).await?;
        backend.put("/v1/policies", json!({ "presence": "shared" })).await?;
        let (url, notified) = receive_notifications().await?;
        backend.put("/v1/webhooks/push", json!({ "url": url, "kinds": ["push"] })).await?;
        Ok(Self { cluster, backend, conversations, expired, notified, costs: BTreeMap::new() })
    }

    /// One round, which begins with a restart, so that the data is on disk and no summary is built.
    async fn measure(&mut self) -> anyhow::Result<()> {
        self.cluster.restart()?;
        self.backend = Backend::open(&self.cluster).await?;
        let node = Processes::of([self.cluster.pid()])?;
        node.wait_until_idle(IDLE_TIMEOUT).await?;
        let mut costs = Vec::new();
        let unread = json!({ "unread": {} });
        let first = node.cpu_during(self.repeat(1, SHOP, &unread)).await?;
        costs.push(("The unread total, first after a restart", first));

        let history = json!({ "history": { "conversation": self.expired, "limit": PAGE } });
        let by_activity = json!({ "conversations": { "order": "activity", "limit": PAGE } });
        let requests = [
            ("The unread total", SHOP, unread),
            ("A page of conversations by activity", SHOP, by_activity),
            ("A page of history behind expired messages", READER, history),
            ("A list entry behind expired messages", READER, json!({ "conversations": {} })),
        ];
        for (name, user, request) in requests {
            self.repeat(1, user, &request).await?;
            let seconds = node.cpu_during(self.repeat(BATCH_SIZE, user, &request)).await?;
            costs.push((name, seconds / BATCH_SIZE as f64));
        }
        let mut shop = self.backend.device(SHOP).await?;
        let users = (0..PAGE).map(|n| user_id(n).into()).collect();
        let presence = Request::Presence(build!(QueryPresence { users }));
        let seconds = node.cpu_during(ask(&mut shop, &presence, BATCH_SIZE)).await?;
        costs.push(("Presence under a `shared` policy", seconds / BATCH_SIZE as f64));
        drop(shop);
        costs.push(("The whole list by activity", node.cpu_during(self.read_list()).await?));
        let seconds = node.cpu_during(self.notify()).await?;
        costs.push(("A send with its push notification", seconds / BATCH_SIZE as f64));
        for (name, seconds) in costs {
            self.costs.entry(name).or_default().push(seconds * 1e6);
        }
        Ok(())
    }

    async fn repeat(&self, count: usize, user: &str, request: &Value) -> anyhow::Result<()> {
        for _ in 0..count {
            self.backend.request(user, request.clone()).await?;
        }
        Ok(())
    }

    async fn read_list(&self) -> anyhow::Result<()> {
        let (mut listed, mut after) = (0, Value::Null);
        loop {
            let list = json!({ "order": "activity", "limit": PAGE, "after": after });
            let mut page = self.backend.request(SHOP, json!({ "conversations": list })).await?;
            listed += page["conversations"].as_array().map_or(0, Vec::len);
            if page["more"] != true {
                ensure!(listed == self.conversations, "{listed} conversations were listed");
                return Ok(());
            }
            after = page["next"].take();
        }
    }

    /// Sends to the shop from several customers, and waits for all their notifications.
    async fn notify(&self) -> anyhow::Result<()> {
        let mut notified = self.notified.clone();
        let expected = *notified.borrow() + BATCH_SIZE;
        for customer in 0..BATCH_SIZE {
            let send = json!({ "to": SHOP, "client_id": client_id(), "body": "x" });
            self.backend.request(&user_id(customer), json!({ "send": send })).await?;
        }
        timeout(IDLE_TIMEOUT, notified.wait_for(|count| *count >= expected))
            .await
            .context("the last notification did not arrive")??;
        Ok(())
    }
}

/// Runs a request repeatedly, 64 at a time.
pub(crate) async fn run_concurrently(
    count: usize,
    request: impl AsyncFn(usize) -> anyhow::Result<Value>,
) -> anyhow::Result<()> {
    let answers = stream::iter(0..count).map(|n| request(n)).buffer_unordered(64);
    answers.try_for_each(async |_| Ok(())).await
}

/// Starts a webhook receiver; returns its URL, and the number of notifications that it has received.
async fn receive_notifications() -> anyhow::Result<(String, watch::Receiver<usize>)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/", listener.local_addr()?);
    let (count, notified) = watch::channel(0);
    let receive = async move |Json(call): Json<Value>| {
        let events = call["events"].as_array().into_iter().flatten();
        let new = events.filter(|event| event["seq"].is_u64()).count();
        count.send_modify(|count| *count += new);
    };
    let router = Router::new().route("/", routing::post(receive));
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok((url, notified))
}
