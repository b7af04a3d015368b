//! The phase `deliver`: the [`delivery`] workload through the Rust client, in direct chats and in groups.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, FuturesUnordered, StreamExt as _, TryStreamExt as _};
use roost_client::protocol::limits::DEFAULT_WINDOW;
use roost_client::protocol::{
    Ack, CompactString, ErrorCode, ItemContent, Push, Request, SendMessage, Target, build,
    format_compact,
};
use roost_client::{Calls as _, ClientError, Connection, Pushes};
use serde_json::json;

use super::SETTLE_TIMEOUT;
use super::costs::ResourceSample;
use super::delivery::{self, Device, Inbox, Plan, Results};
use super::prepare::{create_conversation, group_of};
use super::report::{Outcome, whole};
use super::session::{Session, SessionSpec};
use super::stage::PhaseContext;
use super::usage::{Usage, format_optional};
use super::workload::user_name;

const DEVICE: &str = "bench-deliver";
/// Connections opened at once.
const CONCURRENT_CONNECTS: usize = 64;

/// Runs the plans, one after the other.
///
/// # Errors
/// A request failed, or a message did not arrive once and in order.
pub(crate) async fn measure(stage: &PhaseContext, plans: Vec<Plan>) -> anyhow::Result<Outcome> {
    let mut outcome = Outcome::default();
    for mut plan in plans {
        (plan.warmup, plan.measured) = (stage.warmup, stage.seconds);
        if let Some(rate) = stage.rate {
            plan.interval = Duration::from_secs_f64(plan.all_senders() as f64 / rate);
        }
        let groups = create_groups(stage, &plan).await?;
        let opening = (0..plan.users).map(|user| {
            OnlineDevice::open(stage, user, plan.group_of(user).map(|group| groups[group].clone()))
        });
        let devices = stream::iter(opening).buffered(CONCURRENT_CONNECTS).try_collect().await?;
        stage.meter.wait_until_idle(SETTLE_TIMEOUT).await;
        let results = delivery::run(&plan, devices, async || stage.meter.read().await).await?;
        let shape = shape_outcome(stage, &plan, &results);
        let name = if plan.group.is_some() { "groups" } else { "direct" };
        outcome.add_figures(json!({ name: shape.figures }));
        if !outcome.lines.is_empty() {
            outcome.add_line("");
        }
        outcome.lines.extend(shape.lines);
    }
    Ok(outcome)
}

/// What one plan found.
fn shape_outcome(stage: &PhaseContext, plan: &Plan, results: &Results<ResourceSample>) -> Outcome {
    let (first, last) = &results.probes;
    let usage = Usage::new(first, last, results.seconds, results.deliveries);
    let mut outcome = Outcome::default();
    outcome.add_figures(results.figures.clone());
    outcome.add_figures(json!({ "server_cpu_us_per_delivery": usage.node_us_per_request }));

    let figure = |name: &str| results.figures[name].as_f64().unwrap_or_default();
    let [rate, online, senders, acks, deliveries, messages] =
        ["deliveries_per_s", "online", "senders", "acks_per_s", "all_deliveries", "all_sends"]
            .map(|name| whole(figure(name)));
    let shape = plan.group.map_or("direct chats".to_owned(), |size| format!("groups of {size}"));
    let items = figure("items_per_frame");
    let delay = humantime::format_duration(plan.ack_delay);
    outcome.lines.extend([
        format!("deliver: {rate} deliveries/s in {shape}, with {online} users online and {senders} sending"),
        format!("  arrived after {}", results.latency),
        format!("  {items:.2} items per frame; {acks} acknowledgements/s, delayed by up to {delay}"),
        format!("  all {deliveries} deliveries of {messages} messages arrived once and in order"),
    ]);
    let rejected = figure("overloaded");
    if rejected > 0.0 {
        outcome.add_line(format!("  {rejected} requests were rejected as overloaded, and retried"));
    }
    usage.report(&stage.meter, last, &mut outcome);
    let cpu = format_optional(usage.node_us_per_request);
    outcome.add_line(format!("  per delivery, all nodes together: {cpu} µs of CPU time"));
    outcome
}

/// Creates the plan's groups, or finds those of an earlier run.
async fn create_groups(stage: &PhaseContext, plan: &Plan) -> anyhow::Result<Vec<CompactString>> {
    let mut groups = Vec::new();
    for members in plan.memberships() {
        let spec =
            SessionSpec { user: members.start, device: DEVICE, node: members.start, window: 0 };
        let (owner, _pushes) = Session::open(&stage.nodes, spec).await?;
        let client_id = format_compact!("bench-deliver-{}", members.len());
        let others: Vec<_> = members.skip(1).collect();
        groups.push(create_conversation(&owner, &group_of(&others, client_id)).await?);
    }
    Ok(groups)
}

/// A request awaiting its response.
#[derive(Clone, Copy)]
enum Purpose {
    Send,
    Ack,
    LastAck,
}

/// A user's device.
struct OnlineDevice {
    connection: Connection,
    pushes: Pushes,
    group: Option<CompactString>,
    /// The newest queue sequence received.
    seq: u64,
    responses: FuturesUnordered<BoxFuture<'static, (Purpose, Result<(), ClientError>)>>,
    /// Requests that wait for [`Device::flush`].
    outgoing: Vec<(Purpose, Request)>,
}

impl OnlineDevice {
    /// Connects at the end of the user's queue, past what earlier phases and runs left there.
    async fn open(
        stage: &PhaseContext,
        user: usize,
        group: Option<CompactString>,
    ) -> anyhow::Result<Self> {
        let spec = SessionSpec { user, device: DEVICE, node: user, window: 0 };
        let mut options = stage.nodes.options(spec)?;
        let (first, _pushes) = super::session::open_connection(&options).await?;
        let seq = first.connected().tail;
        if seq > first.connected().cursor {
            first.ack(seq).await?;
        }
        first.close();
        (options.window, options.after) = (Some(DEFAULT_WINDOW), Some(seq));
        let (connection, pushes) = super::session::open_connection(&options).await?;
        let responses = FuturesUnordered::new();
        Ok(Self { connection, pushes, group, seq, responses, outgoing: Vec::new() })
    }

    fn handle_push(&mut self, push: Push, inbox: &mut Inbox) -> anyhow::Result<()> {
        let Push::Items(frame) = push else { return Ok(()) };
        inbox.frame(frame.items.len() as u64);
        for item in frame.items {
            ensure!(item.seq == self.seq + 1, "item {} followed item {}", item.seq, self.seq);
            self.seq = item.seq;
            if let ItemContent::Message { message, .. } = item.content {
                inbox.message(message.body.as_bytes())?;
            }
        }
        Ok(())
    }
}

impl Device for OnlineDevice {
    fn send(&mut self, to: Option<usize>, body: &str) -> anyhow::Result<()> {
        let target = match to {
            Some(user) => Target::User(user_name(user)),
            None => Target::Conversation(self.group.clone().context("not in a group")?),
        };
        let client_id = format_compact!("{:032x}", rand::random::<u128>());
        let message = build!(SendMessage { target, client_id, body: body.into() });
        self.outgoing.push((Purpose::Send, Request::Send(message)));
        Ok(())
    }

    fn acknowledge(&mut self, last: bool) -> anyhow::Result<()> {
        let request = if last { Purpose::LastAck } else { Purpose::Ack };
        self.outgoing.push((request, Request::Ack(build!(Ack { seq: self.seq, lazy: !last }))));
        Ok(())
    }

    async fn flush(&mut self) -> anyhow::Result<()> {
        for (request, operation) in self.outgoing.drain(..) {
            let pending = self.connection.submit(&operation).await?;
            self.responses.push(async move { (request, pending.wait().await.map(drop)) }.boxed());
        }
        Ok(())
    }

    async fn receive(&mut self, inbox: &mut Inbox) -> anyhow::Result<()> {
        tokio::select! {
            biased;
            Some(response) = self.responses.next() => match response {
                (Purpose::Send, Ok(())) => inbox.sent(),
                (Purpose::Ack, Ok(())) => {}
                (Purpose::LastAck, Ok(())) => inbox.confirmed(),
                (_, Err(error)) if error.code() != Some(ErrorCode::Overloaded) => bail!(error),
                (Purpose::Send, Err(_)) => inbox.send_rejected(),
                (_, Err(_)) => inbox.ack_rejected(),
            },
            push = self.pushes.next() => match (push, self.connection.close_reason()) {
                (Some(push), _) => self.handle_push(push, inbox)?,
                (None, Some(reason)) => bail!("the connection ended: {reason}"),
                (None, None) => bail!("the connection ended"),
            },
        }
        Ok(())
    }
}
