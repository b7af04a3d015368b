//! `roost bench`: a load generator.
//!
//! [`workload`] defines the traffic, [`session`] connects, and [`prepare`] creates the conversations. The phases share a
//! [`stage`]: [`send`] (at a fixed rate in [`open_loop`]), [`push`], [`pull`], [`search`], [`connect`] and [`deliver`]
//! (which runs the [`delivery`] workload). [`window`] is the measured interval, [`tally`] has the counts, and [`costs`]
//! and [`usage`] the resource use. [`progress`] and [`report`] print them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use clap::{Args, ValueEnum};
use roost_client::protocol::limits::MAX_BODY_BYTES;
use roost_client::{Endpoint, Transport};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};

use super::output::say;
use super::target::{Link, Target};

mod workload;
mod tally;
mod session;
mod costs;
mod progress;
mod window;
mod usage;
mod stage;
mod prepare;
mod send;
mod open_loop;
mod push;
mod pull;
mod search;
mod back_end;
mod connect;
pub mod delivery;
mod deliver;
mod report;

use back_end::Backend;
use costs::Meter;
use delivery::Plan;
use report::Outcome;
use session::{CALL_TIMEOUT, Nodes, Session};
use stage::PhaseContext;
use workload::{Group, Workload};

/// Upper bound on senders, connections and users. A larger value is probably a typo.
const MAX_COUNT: usize = 10_000_000;
/// Default number of sending connections, unless there are fewer senders.
const DEFAULT_SEND_CONNECTIONS: usize = 64;
/// Timeout for nodes to become idle after the conversations are created.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Default number of connections in the `connect` phase.
const DEFAULT_IDLE_CONNECTIONS: usize = 1_000;
/// Users that the phase `deliver` connects by default.
const DEFAULT_ONLINE_USERS: usize = 1_000;
/// The group size in `deliver` with `--group mix`.
const DELIVERY_GROUP_SIZE: usize = 500;

/// Benchmark a cluster
///
/// Creates conversations among many users, runs the phases, and reports throughput, latency and each node's
/// resource use. The data stays on the nodes, so use a dedicated cluster. Users' limits do not apply to it.
///
/// Connections are spread over all nodes, and each belongs to one user. WebSocket connections use MessagePack.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost bench --seconds 5
  roost bench --phase send,push,pull --group 10 --json
  roost bench --rate 5000 --seconds 30               open-loop, at a fixed rate
  roost bench --rate 5000 --burst 2500 --skew 1      two bursts a second, mostly to a few recipients
  roost bench --http --phase send,pull               as an application's backend
  roost bench --phase connect --connections 20000 --websocket --nodes 1
  roost bench --phase deliver --websocket            to 1,000 online users, in direct chats and groups of 500
  roost bench --phase deliver --group 500 --ack-delay 0
  roost bench --phase search --messages 1000000      after `roost search enable`
  roost bench --addr 10.0.0.1:7070,10.0.0.2:7070 --keys ./keys")]
pub struct Bench {
    /// The phases to run, in order
    #[arg(long, value_enum, value_name = "PHASE,…", value_delimiter = ',', default_value = "send")]
    phase: Vec<Phase>,
    /// The number of users
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = count)]
    users: usize,
    /// The message body size in bytes
    #[arg(long, value_name = "BYTES", default_value_t = 200, value_parser = body)]
    body: usize,
    /// Members per conversation; `mix` sends half the messages to conversations of 2, and half to conversations of
    /// 10. In `deliver`, `mix` measures direct chats and then groups of 500
    #[arg(long, value_name = "N|mix", default_value = "mix")]
    group: Group,
    /// Conversations of each size, at least one per connection [default: enough that each user is in five]
    #[arg(long, value_name = "N", value_parser = count)]
    conversations: Option<usize>,
    /// The number of senders, each with one send in flight. In `push`, the number of pairs; in `connect`, the
    /// connections opened at a time; in `deliver`, the senders in direct chats (each group has four)
    #[arg(short, long, value_name = "N", default_value_t = 64, value_parser = count)]
    concurrency: usize,
    /// The number of sending connections, each for one user [default: one per sender, at most 64]. With more
    /// connections than senders, each send uses any of its sender's connections. In `connect`, the number to open
    /// [default: 1000]
    #[arg(long, value_name = "N", value_parser = count)]
    connections: Option<usize>,
    /// Sends per second, open-loop; latency is measured from each send's scheduled time [default: each sender waits
    /// for its previous acknowledgement; in `search`, 1000]
    #[arg(long, value_name = "N", value_parser = rate)]
    rate: Option<f64>,
    /// With --rate, schedule sends in bursts of this size, at the same average rate
    #[arg(long, value_name = "N", default_value_t = 1, requires = "rate", value_parser = count)]
    burst: usize,
    /// The Zipf exponent for choosing users and conversations; 0 is uniform, and 1 resembles real use
    #[arg(long, value_name = "S", default_value_t = 0.0, value_parser = skew)]
    skew: f64,
    /// The number of readers in `pull` and `search`, each with one request in flight
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = count)]
    readers: usize,
    /// The number of messages that `search` adds before it measures
    #[arg(long, value_name = "N", default_value_t = 20_000, value_parser = count)]
    messages: usize,
    /// The number of users online in `deliver`, each with one device [default: --users, at most 1000]
    #[arg(long, value_name = "N", value_parser = count)]
    online: Option<usize>,
    /// How long a device in `deliver` waits before it acknowledges, unless 128 items arrive first. The default is
    /// the JavaScript SDK's; 0 acknowledges every frame at once
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = ack_delay)]
    ack_delay: Duration,
    /// The nodes to connect to, by position in the address list, starting at 1 [default: all]
    #[arg(long, value_name = "N,…", value_delimiter = ',')]
    nodes: Vec<usize>,
    /// Seconds of measurement in each phase
    #[arg(long, value_name = "S", default_value_t = 10.0, value_parser = seconds)]
    seconds: f64,
    /// Seconds of warm-up before each phase is measured
    #[arg(long, value_name = "S", default_value_t = 2.0, value_parser = seconds)]
    warmup: f64,
    /// A label for this run in the JSON output
    #[arg(long, value_name = "TEXT", default_value = "")]
    label: String,
    /// Print the results as one line of JSON
    #[arg(long)]
    json: bool,
    /// Send and pull over HTTP on behalf of the users, as a backend does. Each request in flight has its own
    /// connection
    #[arg(long, conflicts_with = "websocket")]
    http: bool,
    #[command(flatten)]
    link: Link,
    #[command(flatten)]
    target: Target,
}

/// What can be measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Phase {
    /// Latency from send to acknowledgement
    Send,
    /// Latency from acknowledgement to delivery on another node
    Push,
    /// Reading the newest 50 items of a queue
    Pull,
    /// Idle connections
    Connect,
    /// Messages sent, stored, pushed to online devices and acknowledged
    Deliver,
    /// Finding the newest 20 hits, and the delay until a new message is found
    Search,
}

fn count(text: &str) -> Result<usize, String> {
    let number = text.parse().ok().filter(|number| (1..=MAX_COUNT).contains(number));
    number.ok_or_else(|| format!("not a number from 1 to {MAX_COUNT}"))
}

fn body(text: &str) -> Result<usize, String> {
    let roost_config::ByteSize(bytes) = text.parse()?;
    let number = Some(bytes).filter(|number| (1..=MAX_BODY_BYTES).contains(number));
    number.ok_or_else(|| format!("not a number from 1 to {MAX_BODY_BYTES}"))
}

fn skew(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| (0.0..=4.0).contains(number));
    number.ok_or_else(|| "not a number from 0 to 4".into())
}

fn rate(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| (0.01..=1e7).contains(number));
    number.ok_or_else(|| "not a number of sends per second".into())
}

fn seconds(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| (0.0..=1e6).contains(number));
    number.ok_or_else(|| "not a number of seconds".into())
}

fn ack_delay(text: &str) -> Result<Duration, String> {
    let delay =
        if text == "0" { Some(Duration::ZERO) } else { humantime::parse_duration(text).ok() };
    let delay = delay.filter(|delay| *delay <= Duration::from_secs(10));
    delay.ok_or_else(|| "not a duration from 0 to 10s, such as 50ms".into())
}

impl Bench {
    /// Sets up the workload, runs the phases and prints the report.
    pub async fn run(self) -> anyhow::Result<()> {
        let connections = self.send_connections();
        self.check(connections)?;
        let addresses = self.target.addresses()?;
        let nodes = Arc::new(self.nodes(&addresses).await?);
        raise_file_limit();
        let mut plan = Workload::new(
            self.users,
            connections,
            self.group,
            self.conversations,
            self.body,
            self.skew,
        );
        let meter = Meter::new(&addresses, &self.target.access()?)?;
        let mut sessions = Vec::new();
        if self.phase.contains(&Phase::Send) {
            sessions = prepare::open_sessions(&nodes, connections, "bench").await?;
            prepare::create_conversations(&mut plan, &sessions).await?;
            meter.wait_until_idle(SETTLE_TIMEOUT).await;
        }
        let stage = PhaseContext {
            nodes,
            meter,
            plan: Arc::new(plan),
            concurrency: self.concurrency,
            rate: self.rate,
            burst: self.burst,
            warmup: Duration::from_secs_f64(self.warmup),
            seconds: Duration::from_secs_f64(self.seconds),
        };
        if !self.json {
            self.print_setup(addresses.len());
        }
        let mut report = Outcome::default();
        for &phase in &self.phase {
            let outcome = self.measure(phase, &stage, &sessions).await?;
            if !self.json {
                say!("");
                outcome.lines.iter().for_each(|line| say!("{line}"));
            }
            report.add_figures(match phase.to_possible_value() {
                Some(name) if phase != Phase::Send => json!({ name.get_name(): outcome.figures }),
                _ => outcome.figures.into(),
            });
        }
        if self.json {
            report.add_figures(self.setup_figures(&addresses));
            say!("{}", Value::Object(report.figures));
        }
        Ok(())
    }

    async fn measure(
        &self,
        phase: Phase,
        stage: &PhaseContext,
        sessions: &[Arc<Session>],
    ) -> anyhow::Result<Outcome> {
        match phase {
            Phase::Send => send::measure(stage, sessions.to_vec()).await,
            Phase::Push => push::measure(stage).await,
            Phase::Pull => pull::measure(stage, self.readers).await,
            Phase::Search => {
                search::measure(stage, self.backend()?, self.messages, self.readers).await
            }
            Phase::Connect => {
                connect::measure(stage, self.connections.unwrap_or(DEFAULT_IDLE_CONNECTIONS)).await
            }
            Phase::Deliver => deliver::measure(stage, self.plans()?).await,
        }
    }

    /// The plans of the `deliver` phase.
    fn plans(&self) -> anyhow::Result<Vec<Plan>> {
        let online = self.online.unwrap_or(self.users.min(DEFAULT_ONLINE_USERS));
        let needed = if let Group::Of(size) = self.group { size } else { 2 };
        if online < needed {
            bail!(
                "the deliver phase needs at least {needed} users online, not {online}: raise --online"
            );
        }
        if self.body < delivery::ID_BYTES {
            bail!(
                "--body {}: the deliver phase needs at least {} bytes",
                self.body,
                delivery::ID_BYTES
            );
        }
        if self.http {
            bail!("--http: the deliver phase needs devices, which connect by QUIC or --websocket");
        }
        if self.burst > 1 || self.skew > 0.0 {
            bail!("the deliver phase does not support --burst or --skew");
        }
        let direct = Plan::direct(online, self.concurrency);
        let mut plans = match self.group {
            Group::Mix => vec![direct, Plan::groups(online, online.min(DELIVERY_GROUP_SIZE))],
            Group::Of(2) => vec![direct],
            Group::Of(size) => vec![Plan::groups(online, size)],
        };
        for plan in &mut plans {
            (plan.body, plan.ack_delay) = (self.body, self.ack_delay);
        }
        Ok(plans)
    }

    /// Validates combinations of flags.
    fn check(&self, connections: usize) -> anyhow::Result<()> {
        if self.phase.contains(&Phase::Send) {
            let largest = self.group.sizes().into_iter().max().unwrap_or_default();
            let needed = largest.max(connections);
            if self.users < needed {
                bail!(
                    "--users {}: at least {needed} are needed for --group and --connections",
                    self.users
                );
            }
        }
        if self.phase.contains(&Phase::Deliver) {
            self.plans()?;
        }
        if self.seconds < 0.1 {
            bail!("--seconds {}: too short to measure", self.seconds);
        }
        Ok(())
    }

    async fn nodes(&self, addresses: &[String]) -> anyhow::Result<Nodes> {
        let mut endpoints = Vec::new();
        let all = Vec::from_iter(1..=addresses.len());
        for position in if self.nodes.is_empty() { &all } else { &self.nodes } {
            let Some(address) = position.checked_sub(1).and_then(|index| addresses.get(index))
            else {
                bail!("--nodes {position}: there are {} nodes", addresses.len());
            };
            endpoints.push(crate::target::without_scheme(address).parse::<Endpoint>()?);
        }
        let transport =
            if self.link.websocket { Transport::WebSocketMessagePack } else { Transport::Quic };
        let trust = self.target.trust_for(&self.link)?;
        let backend = self.http.then(|| self.backend()).transpose()?;
        Nodes::new(endpoints, trust, transport, self.target.minter()?, backend).await
    }

    /// The client of the HTTP API, as an application's backend uses it.
    fn backend(&self) -> anyhow::Result<Backend> {
        Backend::new(self.target.admin_token()?, CALL_TIMEOUT)
    }

    /// How many connections the `send` phase uses.
    fn send_connections(&self) -> usize {
        self.connections.unwrap_or(self.concurrency.min(DEFAULT_SEND_CONNECTIONS))
    }
}

/// Raises the open file limit to the system's maximum.
fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    // If this fails, the excess connections report the error.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}
