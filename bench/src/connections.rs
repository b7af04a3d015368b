//! Measures a node's cost per idle WebSocket connection, and the time for all to reconnect after a restart.
//!
//! Each client is a device of its own user, with an Ed25519 token. It answers pings, and reconnects with the pauses of
//! the JavaScript SDK. Clients come from several loopback addresses, since one address has only some 28,000 ports.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Args;
use futures_util::{SinkExt as _, StreamExt as _};
use roost_config::auth::{Grant, Rights, SigningKey};
use roost_config::keys::ClusterKeys;
use roost_config::open_files;
use roost_launcher::{Launcher, Process, loopback};
use serde_json::{Value, json};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::cluster::{POLL_INTERVAL, sibling_roost_binary};

/// Clients for each source address. The system slows down when it runs short of ports.
const CLIENTS_PER_ADDRESS: usize = 8_000;
/// Clients that make their first connection at the same time. After the restart there is no such limit.
const CONCURRENT_CONNECTS: usize = 256;
/// How long one attempt may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long all clients may take to connect.
const CONNECT_ALL_TIMEOUT: Duration = Duration::from_secs(900);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Connections {
    /// How many connections; fewer are made if the open file limit is too low for them
    #[arg(long, default_value_t = 200_000)]
    count: usize,
    /// Seconds for which they stay idle before memory is read; pings come every 25
    #[arg(long, default_value_t = 30)]
    idle_seconds: u64,
    /// The `roost` binary [default: in this executable's directory]
    #[arg(long, value_name = "FILE")]
    roost: Option<PathBuf>,
    /// The node's client port; its peer port is the next one
    #[arg(long, value_name = "PORT", default_value_t = 7_070)]
    port: u16,
}

/// A node's process, stopped on drop.
struct Node(Process);

impl Node {
    /// Its resident memory, in bytes.
    fn resident(&self) -> anyhow::Result<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.0.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.and_then(|line| line.split_whitespace().next()).context("no VmRSS")?;
        Ok(kib.parse::<u64>()? * 1024)
    }
}

/// State shared by all clients.
struct Shared {
    node: SocketAddr,
    first: Semaphore,
    /// Total connections opened, and total closed.
    opened: AtomicUsize,
    closed: AtomicUsize,
}

impl Shared {
    /// Waits until `open` connections are open, after `closed` have closed.
    async fn wait_for_counts(&self, open: usize, closed: usize) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let (opened, closed_now) =
                (self.opened.load(Ordering::SeqCst), self.closed.load(Ordering::SeqCst));
            if closed_now >= closed && opened.saturating_sub(closed_now) >= open {
                return Ok(());
            }
            ensure!(
                started.elapsed() < CONNECT_ALL_TIMEOUT,
                "{opened} connections were made, and {closed_now} ended"
            );
            sleep(POLL_INTERVAL / 10).await;
        }
    }
}

impl Connections {
    /// Prints one line of JSON.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let line = tokio::runtime::Runtime::new()?.block_on(self.measure())?;
        println!("{line}");
        Ok(())
    }

    async fn measure(&self) -> anyhow::Result<Value> {
        let files = open_files::raise_limit();
        let count = self.count.min(files.saturating_sub(open_files::MAX_RESERVED));
        ensure!(count > 0, "--count or the open file limit is too low");
        let data = tempfile::TempDir::new()?;
        let node = self.start(data.path(), count)?;
        let key = SigningKey::new(ClusterKeys::open(&data.path().join("keys"))?.token())?;
        let empty = node.resident()?;
        let shared = Arc::new(Shared {
            node: (Ipv4Addr::LOCALHOST, self.port).into(),
            first: Semaphore::new(CONCURRENT_CONNECTS),
            opened: AtomicUsize::new(0),
            closed: AtomicUsize::new(0),
        });
        let connect_requests = (0..count).map(|client| connect_request(&key, client));
        let connect_requests = connect_requests.collect::<anyhow::Result<Vec<_>>>()?;
        let started = Instant::now();
        for (client, connect_request) in connect_requests.into_iter().enumerate() {
            let source = Ipv4Addr::from(0x7f00_0101 + u32::try_from(client / CLIENTS_PER_ADDRESS)?);
            tokio::spawn(run_client(shared.clone(), source, connect_request));
        }
        shared.wait_for_counts(count, 0).await?;
        let connect_s = started.elapsed().as_secs_f64();
        sleep(Duration::from_secs(self.idle_seconds)).await;
        let (idle, lost) = (node.resident()?, shared.closed.load(Ordering::SeqCst));
        ensure!(lost == 0, "{lost} idle connections ended");

        let killed = Instant::now();
        drop(node);
        let node = self.start(data.path(), count)?;
        let (ready_s, recovered) = (killed.elapsed().as_secs_f64(), node.resident()?);
        shared.wait_for_counts(count, count).await?;
        let reconnect_s = killed.elapsed().as_secs_f64();
        sleep(Duration::from_secs(self.idle_seconds)).await;
        let each = |bytes: u64, before: u64| bytes.saturating_sub(before) / count as u64;
        Ok(json!({
            "connections": count,
            "open_file_limit": files,
            "connect_s": connect_s,
            "rss_mb": idle >> 20,
            "rss_bytes_each": each(idle, empty),
            "ready_after_kill_s": ready_s,
            "all_reconnected_after_kill_s": reconnect_s,
            "rss_bytes_each_after_restart": each(node.resident()?, recovered),
        }))
    }

    /// Starts the node, and waits until it is ready. The clients run on other threads meanwhile.
    fn start(&self, data: &Path, count: usize) -> anyhow::Result<Node> {
        let program = self.roost.clone().map_or_else(sibling_roost_binary, Ok)?;
        let mut launcher =
            Launcher::serve(Command::new(program), loopback(self.port), loopback(self.port + 1));
        launcher
            .command
            .args(["--log=error", &format!("--max-connections={count}"), "--data"])
            .arg(data);
        launcher.start(CONNECT_ALL_TIMEOUT).map(Node)
    }
}

/// A client's `connect` request.
fn connect_request(key: &SigningKey, client: usize) -> anyhow::Result<Message> {
    let user = format!("user-{client}").parse()?;
    let token = key.mint(&Grant { user, device: None, rights: Rights::User, ttl_s: 86_400 })?;
    let connect = json!({ "token": token, "device": { "id": "phone", "kind": "app" } });
    Ok(Message::text(json!({ "id": 1, "connect": connect }).to_string()))
}

/// One client: it stays connected for ever.
async fn run_client(shared: Arc<Shared>, source: Ipv4Addr, connect_request: Message) {
    let (mut permit, mut tries) = (shared.first.acquire().await.ok(), 0);
    loop {
        let attempt = timeout(
            ATTEMPT_TIMEOUT,
            Box::pin(connect(source, shared.node, connect_request.clone())),
        );
        if let Ok(Ok(mut socket)) = attempt.await {
            drop(permit.take());
            tries = 0;
            shared.opened.fetch_add(1, Ordering::SeqCst);
            // Reading answers the pings.
            while let Some(Ok(_)) = socket.next().await {}
            shared.closed.fetch_add(1, Ordering::SeqCst);
        }
        let longest = Duration::from_millis(100 << tries.min(8)).min(Duration::from_secs(15));
        sleep(longest.mul_f64(rand::random_range(0.5..1.0))).await;
        tries += 1;
    }
}

async fn connect(
    source: Ipv4Addr,
    node: SocketAddr,
    connect_request: Message,
) -> anyhow::Result<WebSocketStream<TcpStream>> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((source, 0).into())?;
    let stream = socket.connect(node).await?;
    let small = WebSocketConfig::default().read_buffer_size(1024).write_buffer_size(0);
    let url = format!("ws://{node}/v1/ws");
    let (mut socket, _) = client_async_with_config(url, stream, Some(small)).await?;
    socket.send(connect_request).await?;
    let reply = socket.next().await.context("the connection ended")??;
    let reply: Value = serde_json::from_str(reply.to_text()?)?;
    ensure!(reply["ok"].is_object(), "refused: {reply}");
    Ok(socket)
}
