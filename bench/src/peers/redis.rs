//! Redis as a message store, under the load of `roost bench`'s phase `send`.
//!
//! A send is one atomic script. It stores the message and its reference count, and adds a reference to each member's
//! queue: a sorted set, scored by the member's next sequence.

use std::collections::VecDeque;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rand::distr::{Alphanumeric, SampleString as _};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::time::{sleep_until, timeout};

use super::Peers;
use crate::cluster::Roost;
use crate::link::{Link, decimal, find};
use crate::process::{Processes, Server};

/// The conversation sizes of the mixed load.
pub(crate) const MIX: [usize; 2] = [2, 10];
/// The defaults of `roost bench`.
const USERS: usize = 10_000;
const CONVERSATIONS_PER_USER: usize = 5;
const BODY_BYTES: usize = 200;
/// How long the last responses may take.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Arguments: message ID, conversation, time, body, and the members with the sender first.
const SEND_SCRIPT: &str = "
local id = ARGV[1]
redis.call('HSET', 'm:' .. id, 'c', ARGV[2], 't', ARGV[3], 'b', ARGV[4], 's', ARGV[5], 'n', #ARGV - 4)
for index = 5, #ARGV do
  local user = ARGV[index]
  redis.call('ZADD', 'q:' .. user, redis.call('INCR', 's:' .. user), id)
end
return #ARGV - 4";

/// Workload parameters.
pub(crate) struct Load {
    /// Conversation sizes; a send picks each with the same probability.
    pub(crate) sizes: Vec<usize>,
    /// Sends in flight.
    pub(crate) senders: usize,
    /// Connections, over which the senders are pipelined.
    pub(crate) connections: usize,
    /// If nonzero, a send waits until the primary and one replica have synced it.
    pub(crate) replicas: u16,
    pub(crate) warmup: Duration,
    pub(crate) measured: Duration,
}

fn program(peers: &Peers) -> anyhow::Result<PathBuf> {
    peers.program("redis-server/bin", "redis-server")
}

/// The version; an error if it is not installed.
pub(crate) fn version(peers: &Peers) -> anyhow::Result<String> {
    super::version_of(program(peers)?)
}

/// Runs the load on a new server that syncs every write. The result has the keys of `roost bench --json`.
pub(crate) async fn measure(peers: &Peers, target: &Roost, load: &Load) -> anyhow::Result<Value> {
    ensure!(load.sizes.iter().all(|size| (2..=USERS).contains(size)), "invalid group size");
    ensure!((1..=load.senders).contains(&load.connections), "each connection needs a sender");
    let (folder, port) = (target.folder()?, target.port);
    let mut servers = Vec::new();
    for own in port..=port + load.replicas {
        let data = folder.path().join(own.to_string());
        std::fs::create_dir(&data)?;
        let mut command = Command::new(program(peers)?);
        command.args(["--bind", "127.0.0.1", "--port", &own.to_string(), "--dir"]).arg(&data);
        command.args(["--appendonly", "yes", "--appendfsync", "always"]);
        // No snapshots or log rewrites compete with the load.
        command.args(["--save", "", "--auto-aof-rewrite-percentage", "0"]);
        let ready = if own == port {
            command.args(["--repl-diskless-sync-delay", "0"]);
            "Ready to accept connections"
        } else {
            command.args(["--replicaof", "127.0.0.1", &port.to_string()]);
            "Background AOF rewrite finished successfully"
        };
        let mut server = Server::start(&mut command, &data.join("log"), Signal::KILL)?;
        server.wait_for_output(ready).await?;
        servers.push(server);
    }
    let processes = Processes::of(servers.iter().map(|server| server.child.id()))?;
    let messages = Messages::new(port, &load.sizes).await?;

    let begin = Instant::now() + load.warmup;
    let window = begin..begin + load.measured;
    let sending = try_join_all((0..load.connections).map(|index| {
        let senders = (load.senders - index).div_ceil(load.connections);
        messages.keep_sending(port, senders, load.replicas > 0, window.clone())
    }));
    let cpu = async {
        sleep_until(window.start.into()).await;
        let first = processes.cpu();
        sleep_until(window.end.into()).await;
        (first, processes.cpu())
    };
    let limit = load.warmup + load.measured + DRAIN_TIMEOUT;
    let (sends, (first, last)) = tokio::join!(timeout(limit, sending), cpu);
    let mut sends = sends.context("no response")??.concat();
    ensure!(!sends.is_empty(), "nothing was sent in the measured time");
    sends.sort_unstable();
    let (count, seconds) = (sends.len() as f64, load.measured.as_secs_f64());
    let percentile = |percent: usize| sends[sends.len() * percent / 100].as_micros();
    Ok(json!({
        "sends_per_s": (count / seconds).round(),
        "lat": { "p50_us": percentile(50), "p99_us": percentile(99) },
        "errors": 0,
        "server_cpu_us_per_send": (last.servers - first.servers) * 1e6 / count,
        "cpu_driver_pct": (last.driver - first.driver) * 100.0 / seconds,
        "rss_mb": processes.memory_mib(),
    }))
}

/// The source of sends.
struct Messages {
    script: String,
    /// For each size, the members of each conversation.
    conversations: Vec<Vec<Vec<String>>>,
    letters: String,
    count: std::cell::Cell<u64>,
}

impl Messages {
    async fn new(port: u16, sizes: &[usize]) -> anyhow::Result<Self> {
        let mut link = Link::open(port).await?;
        encode(&["SCRIPT", "LOAD", SEND_SCRIPT], &mut link.output)?;
        let script = strings(&link.next(reply_length).await?)?.concat();
        let members = |size: usize| {
            let users = rand::seq::index::sample(&mut rand::rng(), USERS, size);
            users.into_iter().map(|user| user.to_string()).collect()
        };
        let conversations = sizes.iter().map(|size| {
            (0..USERS * CONVERSATIONS_PER_USER / size).map(|_| members(*size)).collect()
        });
        let letters = Alphanumeric.sample_string(&mut rand::rng(), 65_536);
        Ok(Self { script, conversations: conversations.collect(), letters, count: 0.into() })
    }

    fn send(&self, id: usize, members: &[String], output: &mut Vec<u8>) -> anyhow::Result<()> {
        let now = std::time::UNIX_EPOCH.elapsed()?.as_millis().to_string();
        let message = self.count.replace(self.count.get() + 1).to_string();
        let body = &self.letters[rand::random_range(..self.letters.len() - BODY_BYTES)..];
        let id = id.to_string();
        let mut command =
            vec!["EVALSHA", &self.script, "0", &message, &id, &now, &body[..BODY_BYTES]];
        command.extend(members.iter().map(String::as_str));
        encode(&command, output)
    }

    /// Keeps `senders` sends in flight on one connection. Returns the latencies of those within the window.
    async fn keep_sending(
        &self,
        port: u16,
        senders: usize,
        is_replicated: bool,
        window: std::ops::Range<Instant>,
    ) -> anyhow::Result<Vec<Duration>> {
        let mut link = Link::open(port).await?;
        let (mut in_flight, mut measured) = (VecDeque::new(), Vec::new());
        while Instant::now() < window.end {
            while in_flight.len() < senders {
                let of_size = &self.conversations[rand::random_range(..self.conversations.len())];
                let id = rand::random_range(..of_size.len());
                self.send(id, &of_size[id], &mut link.output)?;
                if is_replicated {
                    encode(&["WAITAOF", "1", "1", "0"], &mut link.output)?;
                }
                in_flight.push_back((Instant::now(), of_size[id].len()));
            }
            link.flush().await?;
            link.frames(reply_length, |reply, _| {
                let &(sent_at, size) = in_flight.front().context("an unexpected reply")?;
                // Only the reply to WAITAOF is an array.
                if reply[0] != b'*' {
                    let stored = decimal(&reply[1..reply.len() - 2]);
                    ensure!(stored == Some(size), "Redis sent {}", reply.escape_ascii());
                    if is_replicated {
                        return Ok(());
                    }
                }
                in_flight.pop_front();
                let now = Instant::now();
                measured.extend(window.contains(&now).then_some(now - sent_at));
                Ok(())
            })
            .await?;
        }
        Ok(measured)
    }
}

fn encode(command: &[&str], output: &mut Vec<u8>) -> anyhow::Result<()> {
    write!(output, "*{}\r\n", command.len())?;
    Ok(command.iter().try_for_each(|word| write!(output, "${}\r\n{word}\r\n", word.len()))?)
}

/// The length of the first reply.
fn reply_length(input: &[u8]) -> Option<usize> {
    let line = find(input, b"\r\n")?;
    let mut length = line + 2;
    match (input[0], decimal(input.get(1..line)?)) {
        (b'$', Some(bytes)) => length += bytes + 2,
        (b'*', Some(elements)) => {
            for _ in 0..elements {
                length += reply_length(&input[length..])?;
            }
        }
        _ => {}
    }
    (length <= input.len()).then_some(length)
}

/// The strings in a reply, all of which are alphanumeric.
fn strings(reply: &[u8]) -> anyhow::Result<Vec<String>> {
    let text = str::from_utf8(reply)?;
    ensure!(!text.starts_with('-'), "Redis sent {}", text.trim());
    Ok(text.lines().filter(|line| !line.starts_with(['*', '$'])).map(str::to_owned).collect())
}
