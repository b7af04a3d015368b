//! NATS JetStream on three servers, and a client for its text protocol.
//!
//! A message is stored once, in a stream with three replicas on disk. Each group has its own stream. Direct messages
//! go to the recipient's subject, in one of several streams. Each device has a durable push consumer with cumulative
//! acknowledgements, and connects to the server that leads this consumer, which saves a hop for each delivery.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use roost_tools::bench::delivery::{Inbox, Plan};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::Peers;
use crate::cluster::Roost;
use crate::deliveries::drive;
use crate::link::{Client, Framing, Link, Protocol, decimal, find, log_in_all};
use crate::process::{Processes, Server};
use crate::table::Figures;

const SERVERS: u16 = 3;
/// A new cluster occasionally finds "no suitable peers" for a stream and does not recover, so it is restarted.
const MAX_STARTS: usize = 3;
/// How long a new cluster may take to create its streams.
const FORMATION_TIMEOUT: Duration = Duration::from_secs(12);
/// How long another API request is retried, for example while a leader is elected.
const API_TIMEOUT: Duration = Duration::from_secs(60);
/// How long one attempt may take. A server without a leader may not respond at all.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// Retry delay.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// How JetStream is set up.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// Whether every write is synced, instead of all of them every two minutes.
    pub(crate) sync: bool,
    /// Whether a consumer's position has three replicas on disk, instead of one in memory.
    pub(crate) replicated_consumers: bool,
    /// Streams for direct messages.
    pub(crate) streams: usize,
}

fn program(peers: &Peers) -> anyhow::Result<PathBuf> {
    peers.program("nats/usr/sbin", "nats-server")
}

/// The version; an error if it is not installed.
pub(crate) fn version(peers: &Peers) -> anyhow::Result<String> {
    super::version_of(program(peers)?)
}

/// Runs the plan on a new cluster, and checks that the streams have every message.
pub(crate) async fn measure(
    peers: &Peers,
    target: &Roost,
    settings: Settings,
    plan: &Plan,
) -> anyhow::Result<Figures> {
    let (port, streams) =
        (target.port, plan.group.map_or(settings.streams, |size| plan.users / size));
    let mut starts = 0;
    let (_folder, servers) = loop {
        let folder = target.folder()?;
        starts += 1;
        match start_cluster(peers, folder.path(), port, settings.sync, streams).await {
            Ok(servers) => break (folder, servers),
            Err(error) if starts < MAX_STARTS => eprintln!("starting JetStream again: {error:#}"),
            Err(error) => return Err(error),
        }
    };
    let consumers =
        log_in_all(plan.users, async |user| create_consumer(port, settings, plan, user).await)
            .await?;
    let clients = log_in_all(plan.users, async |user| {
        log_in(port, settings, plan, user, consumers[user].clone()).await
    })
    .await?;
    let processes = Processes::of(servers.iter().map(|server| server.child.id()))?;
    let (figures, messages) = drive(plan, clients, &processes).await?;
    let mut stored = 0;
    for stream in 0..streams {
        let info = api(port, &format!("STREAM.INFO.S{stream}"), &json!({}), API_TIMEOUT).await?;
        stored += info["state"]["messages"].as_u64().unwrap_or_default();
    }
    ensure!(stored == messages, "the streams have {stored} messages instead of {messages}");
    Ok(Figures { items_per_frame: None, ..figures })
}

/// Starts the servers, and creates the streams.
async fn start_cluster(
    peers: &Peers,
    folder: &Path,
    port: u16,
    sync: bool,
    streams: usize,
) -> anyhow::Result<Vec<Server>> {
    let servers = (0..SERVERS).map(|index| start(peers, folder, port, index, sync));
    let mut servers = servers.collect::<anyhow::Result<Vec<_>>>()?;
    for server in &mut servers {
        server.wait_for_output("Server is ready").await?;
    }
    let create = async |stream| {
        let (name, subjects) = (format!("S{stream}"), [format!("m.{stream}.*")]);
        let config = json!({ "name": name, "subjects": subjects, "storage": "file", "num_replicas": SERVERS });
        api(port, &format!("STREAM.CREATE.{name}"), &config, FORMATION_TIMEOUT).await
    };
    log_in_all(streams, create).await.with_context(|| {
        let logs: Vec<_> = servers.iter().map(Server::last_output).collect();
        format!("no stream was created; the servers' output ends with:\n{}\n", logs.join("\n\n"))
    })?;
    Ok(servers)
}

/// Starts server `index`, with its clients on `port + index`.
fn start(
    peers: &Peers,
    folder: &Path,
    port: u16,
    index: u16,
    sync: bool,
) -> anyhow::Result<Server> {
    let route = |index| format!("127.0.0.1:{}", port + SERVERS + index);
    let routes: Vec<_> = (0..SERVERS).map(|index| format!("nats://{}", route(index))).collect();
    let mut config = json!({
        "server_name": format!("n{index}"),
        "listen": format!("127.0.0.1:{}", port + index),
        "jetstream": { "store_dir": folder.join(format!("n{index}")) },
        "cluster": { "name": "bench", "listen": route(index), "routes": routes },
    });
    if sync {
        config["jetstream"]["sync_interval"] = json!("always");
    }
    let file = folder.join(format!("n{index}.conf"));
    std::fs::write(&file, serde_json::to_string_pretty(&config)?)?;
    let mut command = Command::new(program(peers)?);
    // Trades memory for fewer garbage collections.
    command.arg("--config").arg(file).env("GOGC", "400");
    Server::start(&mut command, &folder.join(format!("n{index}.log")), Signal::KILL)
}

async fn connect(port: u16) -> anyhow::Result<Link> {
    let mut link = Link::open(port).await?;
    link.output.extend(b"CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n");
    Ok(link)
}

/// Makes an idempotent request of the JetStream API, and retries it until it succeeds.
async fn api(port: u16, subject: &str, request: &Value, limit: Duration) -> anyhow::Result<Value> {
    let attempt = async || {
        let (mut link, request) = (connect(port).await?, request.to_string());
        let (reply, length) = (format!("api.{:x}", rand::random::<u64>()), request.len());
        write!(
            link.output,
            "SUB {reply} 1\r\nPUB $JS.API.{subject} {reply} {length}\r\n{request}\r\n"
        )?;
        loop {
            let frame = link.next(Nats::FRAMING).await?;
            if let Some(message) = parse(&frame, &mut link.output)? {
                let response: Value = serde_json::from_slice(message.payload)?;
                ensure!(response["error"].is_null(), "{}", response["error"]);
                return Ok(response);
            }
        }
    };
    let started = Instant::now();
    loop {
        match timeout(ATTEMPT_TIMEOUT, attempt()).await.context("no response").flatten() {
            Ok(response) => return Ok(response),
            Err(error) if started.elapsed() > limit => {
                return Err(error.context(subject.to_owned()));
            }
            Err(_) => sleep(RETRY_PAUSE).await,
        }
    }
}

/// The stream that a user reads.
fn stream_of(user: usize, settings: Settings, plan: &Plan) -> usize {
    plan.group_of(user).unwrap_or(user % settings.streams)
}

async fn create_consumer(
    port: u16,
    settings: Settings,
    plan: &Plan,
    user: usize,
) -> anyhow::Result<Value> {
    let stream = stream_of(user, settings, plan);
    let mut config = json!({
        "durable_name": format!("u{user}"),
        "deliver_subject": format!("d.{user}"),
        "ack_policy": "all",
        // Nothing is redelivered or held back while the device delays its acknowledgement.
        "ack_wait": Duration::from_secs(600).as_nanos(),
        "max_ack_pending": -1,
        "num_replicas": if settings.replicated_consumers { SERVERS } else { 1 },
        "mem_storage": !settings.replicated_consumers,
    });
    if plan.group.is_none() {
        config["filter_subject"] = json!(format!("m.{stream}.{user}"));
    }
    let request = json!({ "stream_name": format!("S{stream}"), "config": config });
    api(port, &format!("CONSUMER.DURABLE.CREATE.S{stream}.u{user}"), &request, API_TIMEOUT).await
}

/// Connects to the leader of the user's consumer, once it has one. `info` is the response to its creation.
async fn log_in(
    port: u16,
    settings: Settings,
    plan: &Plan,
    user: usize,
    mut info: Value,
) -> anyhow::Result<Client<Nats>> {
    let (group, began) = (plan.group_of(user), Instant::now());
    let consumer = format!("S{}.u{user}", stream_of(user, settings, plan));
    let leader: u16 = loop {
        if let Some(index) =
            info["cluster"]["leader"].as_str().and_then(|name| name.strip_prefix('n'))
        {
            break index.parse()?;
        }
        ensure!(began.elapsed() < API_TIMEOUT, "consumer {consumer} has no leader");
        sleep(RETRY_PAUSE).await;
        info = api(port, &format!("CONSUMER.INFO.{consumer}"), &json!({}), API_TIMEOUT).await?;
    };
    let mut link = connect(port + leader).await?;
    write!(link.output, "SUB d.{user} 1\r\nSUB sent.{user} 2\r\nSUB last.{user} 3\r\nPING\r\n")?;
    loop {
        let frame = link.next(Nats::FRAMING).await?;
        if frame.starts_with(b"PONG") {
            let protocol = Nats { user, group, streams: settings.streams, ack: Vec::new() };
            return Ok(Client { link, protocol });
        }
        parse(&frame, &mut link.output)?;
    }
}

/// A client's state.
struct Nats {
    user: usize,
    group: Option<usize>,
    streams: usize,
    /// The subject that acknowledges the newest message, and with it all earlier ones.
    ack: Vec<u8>,
}

struct Message<'a> {
    subscription: &'a [u8],
    /// The subject for a response; meaningless if there is none.
    reply: &'a [u8],
    payload: &'a [u8],
}

/// The length of the first protocol line, with its payload.
fn frame_length(input: &[u8]) -> Option<usize> {
    let line = &input[..find(input, b"\r\n")?];
    let mut length = line.len() + 2;
    if line.starts_with(b"MSG ") || line.starts_with(b"HMSG ") {
        length += decimal(line.rsplit(|byte| *byte == b' ').next()?)? + 2;
    }
    (length <= input.len()).then_some(length)
}

/// Returns a frame's message, and answers a ping. Only a status, such as "no responders", has headers here.
fn parse<'a>(frame: &'a [u8], output: &mut Vec<u8>) -> anyhow::Result<Option<Message<'a>>> {
    let line = &frame[..find(frame, b"\r\n").context("an incomplete frame")?];
    let mut words = line.split(|byte| *byte == b' ');
    match words.next().unwrap_or_default() {
        b"MSG" => {
            let (subscription, reply) =
                words.nth(1).zip(words.next()).context("a short MSG line")?;
            let payload = &frame[line.len() + 2..frame.len() - 2];
            return Ok(Some(Message { subscription, reply, payload }));
        }
        b"PING" => output.extend(b"PONG\r\n"),
        b"INFO" | b"PONG" => {}
        _ => bail!("the server sent {}", frame.escape_ascii()),
    }
    Ok(None)
}

impl Protocol for Nats {
    const FRAMING: Framing = frame_length;

    fn send(&mut self, to: Option<usize>, body: &str, output: &mut Vec<u8>) -> anyhow::Result<()> {
        match to {
            Some(user) => write!(output, "PUB m.{}.{user}", user % self.streams)?,
            None => write!(output, "PUB m.{}.all", self.group.context("not in a group")?)?,
        }
        Ok(write!(output, " sent.{} {}\r\n{body}\r\n", self.user, body.len())?)
    }

    /// Only the last acknowledgement asks for a response. A device that received nothing pings instead.
    fn acknowledge(&mut self, last: bool, output: &mut Vec<u8>) -> anyhow::Result<()> {
        if self.ack.is_empty() {
            output.extend(b"PING\r\n");
            return Ok(());
        }
        output.extend(b"PUB ");
        output.extend(&self.ack);
        if last {
            write!(output, " last.{}", self.user)?;
        }
        output.extend(b" 0\r\n\r\n");
        Ok(())
    }

    fn handle(
        &mut self,
        frame: &[u8],
        inbox: &mut Inbox,
        output: &mut Vec<u8>,
    ) -> anyhow::Result<()> {
        match parse(frame, output)? {
            Some(Message { subscription: b"1", reply, payload }) => {
                reply.clone_into(&mut self.ack);
                inbox.frame(1);
                inbox.message(payload)?;
            }
            Some(Message { subscription: b"2", payload, .. }) => {
                ensure!(find(payload, b"\"error\"").is_none(), "{}", payload.escape_ascii());
                inbox.sent();
            }
            Some(_) => inbox.confirmed(),
            None if frame.starts_with(b"PONG") => inbox.confirmed(),
            None => {}
        }
        Ok(())
    }
}
