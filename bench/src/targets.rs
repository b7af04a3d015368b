//! Compares Roost, an earlier build and other systems on deliveries, sends and large channels.
//!
//! Each round runs every workload once on every system that it applies to, each time on a new server.
//! `docs/benchmarks.md` describes the method.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};
use roost_config::open_files;
use roost_tools::bench::delivery::Plan;
use serde_json::{Value, json};

use super::cluster::{Roost, sibling_roost_binary};
use super::lines::{append, number_at};
use super::peers::ejabberd::{self, Archive};
use super::peers::{Peers, jetstream, redis};
use super::process::{Interrupted, block_on};
use super::table::{Figures, Row, Table};
use super::{channels, deliveries};

/// Senders in direct chats, and in the workload `sends`.
const SENDERS: usize = 64;
/// The pause between two lone messages.
const LONE_INTERVAL: Duration = Duration::from_millis(20);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Targets {
    /// The systems; those of the baseline run only with --baseline
    #[arg(long, value_enum, value_delimiter = ',')]
    #[arg(
        default_value = "roost-3,roost-1,baseline-3,ejabberd,jetstream,jetstream-sync,redis,redis-3"
    )]
    systems: Vec<System>,
    /// The workloads [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    workloads: Vec<Workload>,
    /// An earlier build of Roost to compare with
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Number of rounds
    #[arg(long, default_value_t = 3, value_parser = at_least(1))]
    rounds: usize,
    /// Measurement time per run, in seconds
    #[arg(long, default_value = "2", value_parser = seconds)]
    seconds: Duration,
    /// Warm-up time, in seconds
    #[arg(long, default_value = "0.5", value_parser = seconds)]
    warmup: Duration,
    /// Users online in `direct` and `groups`
    #[arg(long, default_value_t = 1_000, value_parser = at_least(2))]
    online: usize,
    /// Members of a group
    #[arg(long, default_value_t = 500, value_parser = at_least(2))]
    group: usize,
    /// Members of each conversation in `sends` [default: 2 and 10]
    #[arg(long, value_parser = at_least(2))]
    send_group: Option<usize>,
    /// Members of the large channel
    #[arg(long, default_value_t = 100_000, value_parser = at_least(channels::SMALL as u64 + 1))]
    members: usize,
    /// Its members that are online in `channel-readers`
    #[arg(long, default_value_t = 10_000, value_parser = at_least(2))]
    readers: usize,
    /// JetStream's streams for direct messages
    #[arg(long, default_value_t = 4, value_parser = at_least(1))]
    streams: usize,
    /// A file to which each run is added, as a line of JSON
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    roost: Roost,
    #[command(flatten)]
    peers: Peers,
}

/// A server, with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum System {
    /// Three Roost nodes
    #[value(name = "roost-3")]
    Roost3,
    /// One Roost node
    #[value(name = "roost-1")]
    Roost1,
    /// Three nodes of --baseline
    #[value(name = "baseline-3")]
    Baseline3,
    /// One node of --baseline
    #[value(name = "baseline-1")]
    Baseline1,
    /// One ejabberd, with its archive in Mnesia
    Ejabberd,
    /// One ejabberd, with its archive in PostgreSQL
    EjabberdPostgres,
    /// Three NATS servers; streams have three replicas, and consumers one in memory
    Jetstream,
    /// Like the previous system, with a sync on every write
    JetstreamSync,
    /// Three NATS servers; streams and consumers have three replicas on disk
    JetstreamReplicated,
    /// Like the previous system, with a sync on every write
    JetstreamReplicatedSync,
    /// One Redis with `appendfsync always`, and a connection for each sender
    Redis,
    /// Like `redis`, with all senders on one connection
    RedisPipelined,
    /// Like `redis`, with two replicas and `WAITAOF 1 1` after each send
    #[value(name = "redis-3")]
    Redis3,
}

/// A benchmark workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Workload {
    /// Deliveries in direct chats, acknowledged as the JavaScript SDK does
    Direct,
    /// Like the previous workload, but in groups
    Groups,
    /// Deliveries in direct chats, acknowledged at once; three Roost nodes only
    DirectAtOnce,
    /// Like the previous workload, but in groups
    GroupsAtOnce,
    /// One message at a time on an idle cluster; three Roost nodes only
    Lone,
    /// Sends with nobody online; Roost and Redis
    Sends,
    /// A send to a large and a small channel with nobody online; one Roost node
    ChannelOffline,
    /// One message at a time to a large channel's readers, and to a group; one Roost node
    ChannelReaders,
}

fn at_least(min: u64) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(min..=10_000_000)
}

fn seconds(text: &str) -> anyhow::Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

fn name_of(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

impl std::fmt::Display for System {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&name_of(self))
    }
}

impl System {
    /// The number of Roost nodes; `None` for another system.
    pub(crate) fn nodes(self) -> Option<usize> {
        match self {
            Self::Roost3 | Self::Baseline3 => Some(3),
            Self::Roost1 | Self::Baseline1 => Some(1),
            _ => None,
        }
    }

    fn is_baseline(self) -> bool {
        matches!(self, Self::Baseline3 | Self::Baseline1)
    }

    fn is_redis(self) -> bool {
        matches!(self, Self::Redis | Self::RedisPipelined | Self::Redis3)
    }

    fn archive(self) -> Option<Archive> {
        match self {
            Self::Ejabberd => Some(Archive::Mnesia),
            Self::EjabberdPostgres => Some(Archive::Postgres),
            _ => None,
        }
    }
}

impl Workload {
    fn applies_to(self, system: System) -> bool {
        match self {
            Self::Direct | Self::Groups => !system.is_redis(),
            Self::DirectAtOnce | Self::GroupsAtOnce | Self::Lone => system.nodes() == Some(3),
            Self::Sends => system.nodes().is_some() || system.is_redis(),
            Self::ChannelOffline | Self::ChannelReaders => system.nodes() == Some(1),
        }
    }

    /// Whether one run has all rounds, because its channel takes long to create.
    fn has_own_rounds(self) -> bool {
        matches!(self, Self::ChannelOffline | Self::ChannelReaders)
    }
}

impl Targets {
    /// Runs everything and prints the tables. A failed run is left out of them, and makes the command fail at the end.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let runs = self.runs()?;
        let versions = runs.iter().map(|(_, system)| self.version(*system));
        let versions = Vec::from_iter(versions.collect::<anyhow::Result<BTreeSet<_>>>()?);
        // Fails early if a port is taken.
        self.roost.folder()?;
        let (mut table, mut failed) = (Table::default(), 0);
        'sitting: for round in 1..=self.rounds {
            for &(workload, system) in &runs {
                if workload.has_own_rounds() && round < self.rounds {
                    continue;
                }
                let started = Instant::now();
                let result = block_on(self.measure(workload, system));
                let (name, took) = (name_of(&workload), started.elapsed().as_secs_f64());
                eprint!("round {round}, {name}, {system} ({took:.1} s): ");
                match result {
                    Ok(results) => self.record(system, results, &mut table)?,
                    Err(error) => {
                        eprintln!("{error:#}");
                        failed += 1;
                        if error.is::<Interrupted>() {
                            break 'sitting;
                        }
                    }
                }
            }
        }
        println!(
            "Rounds: {}, each {:?} after {:?} of warm-up. Cores: {}. Versions: {}.\n",
            self.rounds,
            self.seconds,
            self.warmup,
            std::thread::available_parallelism()?,
            versions.join("; ")
        );
        table.print();
        ensure!(failed == 0, "{failed} of the runs did not finish");
        Ok(())
    }

    /// The runs of a round, after checking the options.
    fn runs(&self) -> anyhow::Result<Vec<(Workload, System)>> {
        let mut runs = Vec::new();
        for &workload in Workload::value_variants() {
            let chosen = self.workloads.is_empty() || self.workloads.contains(&workload);
            let systems = self.systems.iter().filter(|system| {
                chosen
                    && workload.applies_to(**system)
                    && (self.baseline.is_some() || !system.is_baseline())
            });
            runs.extend(systems.map(|system| (workload, *system)));
        }
        ensure!(!runs.is_empty(), "none of these workloads applies to these systems");
        ensure!(!self.seconds.is_zero(), "--seconds must be more than 0");
        let has = |requested| runs.iter().any(|(workload, _)| *workload == requested);
        if has(Workload::Groups) || has(Workload::GroupsAtOnce) {
            ensure!(self.group <= self.online, "--group must not exceed --online");
        }
        let mut connections = self.online;
        if has(Workload::ChannelReaders) {
            ensure!(self.group < self.readers, "--readers must exceed --group");
            ensure!(self.readers <= self.members, "--readers must not exceed --members");
            connections = connections.max(self.readers);
        }
        open_files::raise_limit();
        let allowed = open_files::for_clients();
        ensure!(connections <= allowed, "the open file limit allows only {allowed} connections");
        Ok(runs)
    }

    fn record(
        &self,
        system: System,
        results: Vec<(Row, Figures)>,
        table: &mut Table,
    ) -> anyhow::Result<()> {
        match results[..] {
            [(_, Figures { per_s: Some(rate), cpu_us: Some(cpu), .. })] => {
                eprintln!("{rate:.0}/s, {cpu:.1} µs each");
            }
            _ => eprintln!("done"),
        }
        for (row, figures) in results {
            table.add(row, system, figures);
            if let Some(out) = &self.out {
                let (row, system) = (row.to_string(), system.to_string());
                append(out, &json!({ "workload": row, "system": system, "figures": figures }))?;
            }
        }
        Ok(())
    }

    /// The options for a Roost system.
    fn roost(&self, system: System) -> Roost {
        let mut roost = self.roost.clone();
        if system.is_baseline() {
            roost.roost.clone_from(&self.baseline);
        }
        roost
    }

    /// A system's version; an error if it is not installed.
    fn version(&self, system: System) -> anyhow::Result<String> {
        if system.nodes().is_some() {
            let program = self.roost(system).roost.map_or_else(sibling_roost_binary, Ok)?;
            let output = Command::new(&program).arg("--version").output();
            let output = output.with_context(|| format!("cannot run {}", program.display()))?;
            let role = if system.is_baseline() { "baseline " } else { "" };
            return Ok(format!("{role}{}", String::from_utf8_lossy(&output.stdout).trim()));
        }
        match system.archive() {
            Some(archive) => ejabberd::version(&self.peers, archive),
            None if system.is_redis() => redis::version(&self.peers),
            None => jetstream::version(&self.peers),
        }
    }

    async fn measure(
        &self,
        workload: Workload,
        system: System,
    ) -> anyhow::Result<Vec<(Row, Figures)>> {
        let (direct, groups) =
            (Plan::direct(self.online, SENDERS), Plan::groups(self.online, self.group));
        let (mut plan, ack_at_once) = match workload {
            Workload::Direct => (direct, false),
            Workload::Groups => (groups, false),
            Workload::DirectAtOnce => (direct, true),
            Workload::GroupsAtOnce => (groups, true),
            Workload::Lone => return Ok(vec![(Row::Lone, self.lone(system).await?)]),
            Workload::Sends => return Ok(vec![(Row::Sends, self.sends(system).await?)]),
            Workload::ChannelOffline => {
                return channels::offline(&self.roost(system), self.members, self.rounds).await;
            }
            Workload::ChannelReaders => {
                let [group, channel] = [self.group, self.readers].map(|online| {
                    let mut plan = self.timed(Plan::groups(online, online));
                    (plan.senders, plan.ahead, plan.ack_delay) = (1, 1, Duration::ZERO);
                    plan
                });
                let roost = self.roost(system);
                return channels::readers(&roost, (&group, &channel), self.members, self.rounds)
                    .await;
            }
        };
        if ack_at_once {
            plan.ack_delay = Duration::ZERO;
        }
        let row = Row::Deliveries { ack_at_once, group: plan.group };
        Ok(vec![(row, self.deliveries(system, &self.timed(plan)).await?)])
    }

    fn timed(&self, mut plan: Plan) -> Plan {
        (plan.warmup, plan.measured) = (self.warmup, self.seconds);
        plan
    }

    async fn deliveries(&self, system: System, plan: &Plan) -> anyhow::Result<Figures> {
        use System::{JetstreamReplicated, JetstreamReplicatedSync, JetstreamSync};
        if let Some(nodes) = system.nodes() {
            return deliveries::on_roost(&self.roost(system), nodes, plan).await;
        }
        if let Some(archive) = system.archive() {
            return ejabberd::measure(&self.peers, &self.roost, archive, plan).await;
        }
        let settings = jetstream::Settings {
            sync: matches!(system, JetstreamSync | JetstreamReplicatedSync),
            replicated_consumers: matches!(system, JetstreamReplicated | JetstreamReplicatedSync),
            streams: self.streams,
        };
        jetstream::measure(&self.peers, &self.roost, settings, plan).await
    }

    /// Three senders take turns, one at each node, so that the result does not depend on which node leads.
    async fn lone(&self, system: System) -> anyhow::Result<Figures> {
        let mut plan = self.timed(Plan::direct(12, 3));
        (plan.ahead, plan.interval) = (1, LONE_INTERVAL * 3);
        let Figures { p50_us, p99_us, .. } = self.deliveries(system, &plan).await?;
        Ok(Figures { p50_us, p99_us, ..Figures::default() })
    }

    async fn sends(&self, system: System) -> anyhow::Result<Figures> {
        let line: Value = if let Some(nodes) = system.nodes() {
            self.roost(system).start(nodes)?.bench(&[
                self.send_group.map_or("--group=mix".into(), |size| format!("--group={size}")),
                format!("--concurrency={SENDERS}"),
                format!("--connections={SENDERS}"),
                format!("--warmup={}", self.warmup.as_secs_f64()),
                format!("--seconds={}", self.seconds.as_secs_f64()),
            ])?
        } else {
            let load = redis::Load {
                sizes: self.send_group.map_or(redis::MIX.to_vec(), |size| vec![size]),
                senders: SENDERS,
                connections: if system == System::RedisPipelined { 1 } else { SENDERS },
                replicas: if system == System::Redis3 { 2 } else { 0 },
                warmup: self.warmup,
                measured: self.seconds,
            };
            redis::measure(&self.peers, &self.roost, &load).await?
        };
        ensure!(line["errors"] == 0, "{} sends failed: {}", line["errors"], line["first_error"]);
        Ok(Figures {
            per_s: number_at(&line, "/sends_per_s"),
            cpu_us: number_at(&line, "/server_cpu_us_per_send"),
            p50_us: number_at(&line, "/lat/p50_us"),
            p99_us: number_at(&line, "/lat/p99_us"),
            items_per_frame: None,
            memory_mib: number_at(&line, "/rss_mb"),
            driver_percent: number_at(&line, "/cpu_driver_pct"),
        })
    }
}
