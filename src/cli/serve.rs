//! `roost serve`: runs one node until it receives a stop signal.

use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::{Args, CommandFactory as _};
use roost_cluster::host;
use roost_config::disk::{DiskFull, DiskLimits, is_full_disk};
use roost_config::{
    LogFormat, NodeConfig, PlainHttp, Settings, open_files, path_parser, unknown_parts, variables,
};
use roost_edge::{EdgeOptions, Supervisor};
use roost_node::{self as node, MetDamage, Node, Phase, Renumbered, is_repair_due};
use roost_storage::engine::sled::SledEngine;
use roost_tools::dev::{KILL, READY};
use roost_tools::folder::{Description, NODE_FILE, NodeEntry, refuse_cluster_folder};
use roost_tools::open::invite;
use roost_tools::output::{announce, data_flag, invocation, note};
use roost_tools::target::reachable;
use rustls::pki_types::CertificateDer;
use sd_notify::NotifyState;
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::JsonFields;

use self::full_disk::{Backoff, FreeSpace};
use super::join;
use super::recover::request;
use crate::log_lines::{Escaped, Journal, JsonLines, RateLimited};

mod check;
mod full_disk;

/// An open file limit below this causes a warning.
const LOW_FILE_LIMIT: usize = 16_384;
/// Readiness poll interval at startup.
const READY_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout of the readiness read barrier.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a node has stopped.
enum End {
    /// A signal, or the end of stdin.
    Requested,
    /// `roost recover` has asked for its data directory.
    Paused,
    Fault(node::Stopped),
}

/// Run a node
///
/// The first start creates the node's keys and certificate, and a single-node cluster unless --peers lists more
/// nodes. Every setting is available as a flag, a ROOST_* environment variable, and a key in roost.toml (with _ for
/// -). Flags override variables, and variables override the file.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost serve
  roost serve --data /var/lib/roost --listen 0.0.0.0:7070 --advertise chat.example.org:7070
  roost serve --check --config /etc/roost/roost.toml
  roost serve --node-id 1 --listen 10.0.0.1:7070 --peer-listen 10.0.0.1:7071 \
--keys ./keys --peers 1=10.0.0.1:7071,2=10.0.0.2:7071,3=10.0.0.3:7071")]
pub(crate) struct Serve {
    /// The configuration file [default: ./roost.toml, else DATA/roost.toml, if it exists]
    #[arg(long, env = "ROOST_CONFIG", value_name = "FILE", value_parser = path_parser())]
    config: Option<PathBuf>,
    /// Only check, without starting or changing anything: `serve` validates and prints the settings, and `restore`
    /// verifies the backup
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    settings: Settings,
    /// Stop when stdin closes; `roost dev` uses this so that its nodes do not outlive it
    #[arg(long, hide = true)]
    stop_on_stdin_eof: bool,
}

impl Serve {
    /// The settings, merged with the configuration file.
    pub(super) fn settings(&self) -> anyhow::Result<Settings> {
        Ok(self.settings.clone().merged(self.config.as_deref())?)
    }

    /// Whether `--check` asks that nothing be changed.
    pub(super) fn is_check(&self) -> bool {
        self.check
    }

    /// Loads the node's configuration.
    pub(super) fn load(&self) -> anyhow::Result<NodeConfig> {
        let config = self.settings.clone().load(self.config.as_deref())?;
        config.check_encryption()?;
        Ok(config)
    }

    /// Runs the node until a signal stops it or it fails.
    pub(crate) async fn run(&self, mut config: NodeConfig) -> anyhow::Result<()> {
        check::connection_limit(&config)?;
        check::metrics_port(&config)?;
        if self.check {
            check::check(&config)?;
            roost_tools::upgrade::changes::show_for_node(&config).await;
            return Ok(());
        }
        let node_id = Arc::new(AtomicU64::new(config.node_id));
        start_logging(&config, Arc::clone(&node_id));
        report_ignored(&config.log);
        let files = open_files::raise_limit();
        if files < LOW_FILE_LIMIT {
            tracing::warn!(
                "the open file limit is {files}, and each WebSocket counts as one; raise it \
                 (ulimit -n)"
            );
        }
        refuse_cluster_folder(&config.data)?;
        let mut stop = std::pin::pin!(stop_requested(self.stop_on_stdin_eof)?);
        let limits = DiskLimits::from(&config);
        let mut backoff = Backoff::inherited();
        loop {
            if request::is_made(&config.data) {
                tracing::warn!("waiting for `roost recover` to end");
                notify_systemd(&[NotifyState::Status("waiting for roost recover")]);
                tokio::select! {
                    () = request::ended(&config.data) => {}
                    () = answer(Phase::Recovering, &config) => {}
                    () = &mut stop => return Ok(()),
                }
            }
            let started = Instant::now();
            let failure = match run_node(&config, self.stop_on_stdin_eof, stop.as_mut()).await {
                Ok(End::Requested) => return Ok(()),
                Ok(End::Paused) => continue,
                _ if request::is_made(&config.data) => continue,
                // The next start repairs it from a peer.
                Ok(End::Fault(_)) if is_repair_due(&config.data) => continue,
                Ok(End::Fault(stopped)) => stopped.into(),
                Err(damage) if damage.is::<MetDamage>() => {
                    tracing::error!("{damage:#}");
                    continue;
                }
                Err(renumbered) if renumbered.is::<Renumbered>() => {
                    tracing::warn!("{renumbered}");
                    config = self.load()?;
                    node_id.store(config.node_id, Ordering::Relaxed);
                    continue;
                }
                Err(failure) => failure,
            };
            if !is_full_disk(&failure) && !full_disk::is_exhausted(&limits) {
                // Another node's directory is not this one's to describe.
                if config.data.join(NODE_FILE).exists() && !request::is_in_use(&config.data) {
                    node::record_exit(&config, &failure).await;
                }
                return Err(failure);
            }
            tracing::error!(
                "the disk is full: {failure:#}. The node restarts once there is disk space"
            );
            notify_systemd(&[NotifyState::Status("waiting for disk space")]);
            node::release_quarantine(&limits, u64::MAX);
            let retry_at = backoff.after_failure(started.elapsed());
            let space_check = async {
                if SledEngine::needs_new_process() {
                    tokio::time::sleep_until(retry_at).await;
                    return tracing::error!(
                        "cannot restart the process: {}",
                        backoff.execute_again()
                    );
                }
                let config = config.clone();
                drop(host::run_blocking(move || node::remove_leftovers(&config)).await);
                let parts_bytes = limits.parts_bytes();
                full_disk::wait(retry_at, || FreeSpace::measure(&limits, parts_bytes)).await;
            };
            tokio::select! {
                () = space_check => tracing::info!("disk space is available again: starting the node"),
                () = answer(Phase::DiskFull, &config) => {}
                () = &mut stop => return Ok(()),
            }
        }
    }
}

/// Answers on the client port until the future is dropped.
async fn answer(phase: Phase, config: &NodeConfig) {
    match node::keys(config) {
        Ok(keys) => match phase.answer(config, &keys).await {},
        // The next start reports that.
        Err(_) => std::future::pending().await,
    }
}

/// Runs the node once. Afterwards, this process can open its store again.
async fn run_node(
    config: &NodeConfig,
    supervised: bool,
    mut stop: Pin<&mut impl Future<Output = ()>>,
) -> anyhow::Result<End> {
    join::refuse_unfinished(config)?;
    let keys = node::keys(config)?;
    let authority = keys.trusted.clone();
    // A node that has moved must be found while it repairs itself. A full disk must not keep it from freeing space.
    if config.listen.port() != 0 && !request::is_in_use(&config.data) {
        drop(Description::move_node(&config.data, reachable(config.listen).to_string()));
    }
    // Recovery may be slow, and is safe to interrupt.
    let mut edge = EdgeOptions::from(config);
    edge.supervisor = supervised.then(supervisor);
    let node = tokio::select! {
        node = Node::start(config, keys, edge) => node?,
        () = request::granted(&config.data, async || !is_repair_due(&config.data)) => return Ok(End::Paused),
        () = &mut stop => return Ok(End::Requested),
    };
    let end = supervise(&node, config, authority, supervised, stop.as_mut()).await;
    // STOPPING=1 starts systemd's stop timer for good, and after a fault this process may go on.
    notify_systemd(&[match &end {
        Ok(End::Requested) => NotifyState::Stopping,
        Err(why) if why.is::<Renumbered>() => NotifyState::Status("rejoining the cluster"),
        _ => NotifyState::Status("recovering from a fault"),
    }]);
    match end {
        Ok(End::Requested) => node.shutdown().await,
        _ => tokio::select! {
            () = node.shutdown_for_restart() => {}
            () = stop => return Ok(End::Requested),
        },
    }
    end
}

/// Announces a started node, and waits until it has to stop.
async fn supervise(
    node: &Node,
    config: &NodeConfig,
    authority: Vec<CertificateDer<'static>>,
    supervised: bool,
    stop: Pin<&mut impl Future<Output = ()>>,
) -> anyhow::Result<End> {
    write_node_file(config, node)?;
    // The other nodes may be started only once this one reports readiness.
    notify_systemd(&[NotifyState::Ready, NotifyState::Status("waiting for the other nodes")]);
    let ready = async {
        while !is_ready(node).await {
            sleep(READY_INTERVAL).await;
        }
        notify_systemd(&[NotifyState::Status("serving")]);
        if supervised {
            announce!("{READY}");
        } else {
            print_welcome(config, node).await;
        }
        std::future::pending::<()>().await;
    };
    let join = async {
        let has_joined = || {
            let nodes = node.cluster().status().nodes;
            nodes.get(&config.node_id).is_some_and(|own| own.voter || own.replica)
        };
        join::finish(
            &config.data,
            &config.peer_address(),
            authority,
            config.peer_latency,
            has_joined,
        )
        .await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = stop => Ok(End::Requested),
        () = join => Ok(End::Requested),
        reason = node.failed() => match node.cluster().ran_out_of_space() {
            true => Err(DiskFull(format!("the node stopped: {reason}")).into()),
            false => Ok(End::Fault(node::Stopped::of(node.cluster(), &reason))),
        },
        () = request::granted(&config.data, async || node.can_send().await) => Ok(End::Paused),
        renumbered = node.rejoined(config) => Err(renumbered.into()),
        () = ready => Ok(End::Requested),
    }
}

/// Notifies systemd, if it supervises this process.
fn notify_systemd(state: &[NotifyState<'_>]) {
    if let Err(why) = sd_notify::notify(state) {
        tracing::warn!(%why, "cannot notify systemd of the node's status");
    }
}

/// Passes on to `roost dev` which nodes to kill.
fn supervisor() -> Supervisor {
    let (supervisor, mut kill_requests) = mpsc::unbounded_channel();
    host::spawn(async move {
        while let Some(node) = kill_requests.recv().await {
            announce!("{KILL}{node}");
        }
    });
    supervisor
}

/// Whether `/readyz` would succeed.
async fn is_ready(node: &Node) -> bool {
    let deadline = Instant::now() + node.cluster().timing().scale(BARRIER_TIMEOUT);
    node.cluster().is_ready() && node.cluster().read_barrier(deadline).await.is_ok()
}

/// Sends log lines to stderr; the settings have checked the filter.
fn start_logging(config: &NodeConfig, node: Arc<AtomicU64>) {
    let log = tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(&config.log))
        .with_writer(std::io::stderr);
    match config.log_format {
        LogFormat::Text if is_journal() => {
            log.fmt_fields(Escaped).event_format(RateLimited::around(Journal::default())).init();
        }
        LogFormat::Text => {
            let ansi = std::io::IsTerminal::is_terminal(&std::io::stderr());
            log.with_ansi(ansi).fmt_fields(Escaped).event_format(RateLimited::default()).init();
        }
        LogFormat::Json => {
            let objects = RateLimited::around(JsonLines::of(node));
            log.fmt_fields(JsonFields::new()).event_format(objects).init();
        }
    }
}

/// Whether stderr goes to journald, which adds timestamps and expects a priority on each line.
fn is_journal() -> bool {
    // systemd names the device and the inode of what it opened: a shell below it may have opened something else.
    let journal = std::env::var("JOURNAL_STREAM").ok();
    let stderr = rustix::fs::fstat(std::io::stderr()).ok();
    journal
        .zip(stderr)
        .is_some_and(|(named, own)| named == format!("{}:{}", own.st_dev, own.st_ino))
}

/// Warns of settings that have no effect.
fn report_ignored(filter: &str) {
    let variables = variables::unknown(&super::Cli::command());
    if !variables.is_empty() {
        let names = variables.join(", ");
        tracing::warn!("ignoring unknown environment variables: {names}");
    }
    roost_backups::ignored_variable().inspect(|why| tracing::warn!("{why}"));
    for part in unknown_parts(filter) {
        tracing::warn!("log: Roost has no module called {part:?}");
    }
}

/// Resolves at SIGINT or SIGTERM, and at the end of stdin if that is asked for. The handlers are in
/// place when this returns.
fn stop_requested(on_stdin_eof: bool) -> anyhow::Result<impl Future<Output = ()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let stdin_ends = async move {
        if !on_stdin_eof {
            return std::future::pending().await;
        }
        let mut ignored = [0; 64];
        let mut stdin = tokio::io::stdin();
        while matches!(stdin.read(&mut ignored).await, Ok(read) if read > 0) {}
    };
    Ok(async move {
        tokio::select! {
            // A supervisor's terminal sends its signal to the nodes as well; the supervisor decides.
            _ = interrupt.recv(), if !on_stdin_eof => {}
            _ = terminate.recv() => {}
            () = stdin_ends => {}
        }
    })
}

/// Writes the file through which other commands find this node.
fn write_node_file(config: &NodeConfig, node: &Node) -> anyhow::Result<()> {
    let keys = match &config.keys {
        None => "keys".into(),
        Some(keys) => std::path::absolute(keys)?,
    };
    let entry = NodeEntry {
        id: config.node_id,
        client: reachable(node.client_addr()).to_string(),
        peer: config.peer_listen.to_string(),
    };
    Description { keys, nodes: vec![entry] }.write(&config.data.join(NODE_FILE))
}

/// Prints the node's address and suggested next steps.
async fn print_welcome(config: &NodeConfig, node: &Node) {
    let address = reachable(node.client_addr());
    announce!("roost {} is ready: node {}", roost_config::BUILD_VERSION, config.node_id);
    announce!(
        "  clients  http://{address} and ws://{address}/v1/ws (TCP), QUIC on {address} (UDP)"
    );
    announce!("  peers    {} (TCP)", config.peer_listen);
    announce!("  data     {}", config.data.display());
    invite(&address.to_string(), &config.data, &config.keys_folder()).await;
    announce!("");
    let data = data_flag(&config.data);
    announce!("In another terminal:");
    let roost = invocation();
    announce!("  {roost} tail --as bob{data}");
    announce!("  {roost} send --as alice --to bob \"hi\"{data}");
    announce!("  {roost} token alice{data}");
    announce!("  {roost} status{data}");
    announce!("  curl http://{address}/healthz");
    if !address.ip().is_loopback() && config.plain_http == PlainHttp::Anywhere {
        note!(
            "note: unencrypted clients are still accepted; once all use https:// and wss://, set \
             plain_http = \"loopback\" to refuse them"
        );
    }
}
