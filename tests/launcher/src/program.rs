//! The requests that Python and JavaScript tests send to the program `roost-launcher`.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::signal::unix::{self, SignalKind};

use crate::launcher::{RAISED_LIMITS, get_within};
use crate::peers::{LAG, lagging_relay};
use crate::relay::RUNTIME;
use crate::{Link, Process, Relay, Signal, free_ports, log_tail, long_timeouts};

/// Short, since other requests wait meanwhile.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
enum Request {
    /// Returns the first of `count` consecutive ports, which are reserved until the program exits.
    Ports { count: u16 },
    /// Creates a new cluster's keys with `roost`, unless they exist. Returns each member's `flags` and `env`.
    Form { roost: Vec<String>, keys: PathBuf, peers: Vec<SocketAddr> },
    /// Starts a process with exactly this environment, besides the timeouts and raised limits. Returns its ID.
    Start {
        command: Vec<String>,
        folder: PathBuf,
        env: BTreeMap<String, String>,
        log: PathBuf,
        long_timeouts: bool,
    },
    /// Returns whether a started process's nodes are ready. If it has exited, fails with the end of its log.
    Ready { pid: u32, addresses: Vec<SocketAddr> },
    /// Sends a signal to any process, and [waits for its effect](crate::signal).
    Signal { pid: u32, signal: i32 },
    /// Returns a started process's exit code, the negated signal that ended it, or null while it runs.
    Poll { pid: u32 },
    /// Starts a relay. Returns its number as `relay`, and its `addresses`, one for each target.
    Relay { targets: Vec<SocketAddr>, link: Link },
    /// Sets some fields of a relay's [`Link`], and returns all.
    Link { relay: usize, set: Map<String, Value> },
}

/// Serves requests from standard input. When that closes, it kills all processes that it started.
///
/// A request is a line of JSON, such as `{"id": 1, "op": "ports", "count": 2}`. Responses come in order, each a line
/// with that `id`, and `ok` or `error`.
pub fn serve_requests() -> anyhow::Result<()> {
    // These signals reach the driver's whole process group, and the driver needs this program to clean up.
    let _runtime = RUNTIME.enter();
    let _caught = [unix::signal(SignalKind::interrupt())?, unix::signal(SignalKind::terminate())?];
    let mut started = Started::default();
    for line in io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let response = match started.handle(&request) {
            Ok(result) => json!({ "id": request["id"], "ok": result }),
            Err(error) => json!({ "id": request["id"], "error": format!("{error:#}") }),
        };
        writeln!(io::stdout(), "{response}")?;
    }
    Ok(())
}

#[derive(Default)]
struct Started {
    /// Each process with its log.
    processes: BTreeMap<u32, (Process, PathBuf)>,
    relays: Vec<Relay>,
}

impl Started {
    fn handle(&mut self, request: &Value) -> anyhow::Result<Value> {
        Ok(match Request::deserialize(request)? {
            Request::Ports { count } => json!(free_ports(count)),
            Request::Form { roost, keys, peers } => form(&roost, &keys, peers)?,
            Request::Start { command, folder, env, log, long_timeouts: is_long } => {
                let mut command = command_of(&command)?;
                command.current_dir(folder).env_clear().envs([RAISED_LIMITS]);
                if is_long || !LAG.is_zero() {
                    long_timeouts(&mut command);
                }
                let process = Process::start_logged(command.envs(env), &log)?;
                let pid = process.id();
                self.processes.insert(pid, (process, log));
                json!(pid)
            }
            Request::Ready { pid, addresses } => {
                if let Some(code) = self.exit_code(pid)? {
                    bail!("it exited with {code}:\n{}", log_tail(&self.processes[&pid].1, 30));
                }
                json!(addresses.iter().all(|&at| get_within(at, "/readyz", PROBE_TIMEOUT).is_ok()))
            }
            // Its ID may belong to another process by now.
            Request::Signal { pid, .. } if matches!(self.exit_code(pid), Ok(Some(_))) => json!(()),
            Request::Signal { pid, signal } => {
                let signal = Signal::from_named_raw(signal).context("no such signal")?;
                json!(crate::signal(pid, signal)?)
            }
            Request::Poll { pid } => json!(self.exit_code(pid)?),
            Request::Relay { targets, link } => {
                let relay = Relay::new(link);
                let addresses: Vec<_> = targets.into_iter().map(|to| relay.to(to)).collect();
                self.relays.push(relay);
                json!({ "relay": self.relays.len() - 1, "addresses": addresses })
            }
            Request::Link { relay, set } => {
                self.relays.get(relay).context("no such relay")?.update(|link| {
                    let mut fields = json!(link);
                    set.into_iter().for_each(|(name, value)| fields[name] = value);
                    *link = Link::deserialize(&fields)?;
                    anyhow::Ok(fields)
                })?
            }
        })
    }

    fn exit_code(&mut self, pid: u32) -> anyhow::Result<Option<i32>> {
        let status = self.processes.get_mut(&pid).context("no such process")?.0.try_wait()?;
        Ok(status.and_then(|it| it.code().or(it.signal().map(|number| -number))))
    }
}

fn command_of(words: &[String]) -> anyhow::Result<Command> {
    let mut command = crate::command(words.first().context("the command is empty")?);
    command.args(&words[1..]);
    Ok(command)
}

fn form(roost: &[String], keys: &Path, peers: Vec<SocketAddr>) -> anyhow::Result<Value> {
    let lags = !LAG.is_zero() && peers.len() > 1;
    let dialled = peers.into_iter().map(|peer| if lags { lagging_relay().to(peer) } else { peer });
    let members: Vec<_> = (1..).zip(dialled).map(|(id, peer)| format!("{id}={peer}")).collect();
    let list = members.join(",");
    if !keys.exists() {
        let mut init = command_of(roost)?;
        let done = init.args(["keys", "init", "--nodes", &list, "--out"]).arg(keys).output()?;
        ensure!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    }
    let member = |id: usize| {
        // Most tests read at the first node, so that one must lag.
        let env =
            if lags && id == 1 { json!({ "ROOST_AVOID_LEADING": "true" }) } else { json!({}) };
        json!({ "flags": ["--node-id", id.to_string(), "--peers", list, "--keys", keys], "env": env })
    };
    Ok((1..=members.len()).map(member).collect())
}
