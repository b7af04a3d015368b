//! Connects as a user, reporting delays and failing early when waiting cannot help.
//!
//! The client retries as long as a node may return. QUIC cannot distinguish a missing node from a slow one, so the same
//! port is probed over TCP.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;
use roost_client::protocol::CloseCode;
use roost_client::{
    Client, ClientError, ClientOptions, Endpoint, Items, Link, Transport, Trust, Wss,
};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::exit::{Cause, Failure};
use super::output::{note, one_line};

/// Timeout of a call, including retries.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long nodes may be down before a command gives up on them: one that is just being started
/// listens by then.
pub(crate) const DOWN_FOR: Duration = Duration::from_secs(3);
/// Shorter waits are not reported.
const REPORT_AFTER: Duration = Duration::from_secs(1);
/// Interval of the TCP probes.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A WebSocket uses TLS if a [CA is trusted](crate::target::Target::trust_for).
pub(crate) fn wss(transport: Transport, trust: &Trust) -> Option<Wss> {
    (transport != Transport::Quic && !matches!(trust, Trust::Insecure)).then(Wss::default)
}

/// Connects to the first node that answers, within the options' `call_timeout`.
///
/// # Errors
/// Why the last attempt failed; after seconds if all nodes are down, at once if they belong to
/// another cluster.
pub(crate) async fn connect(options: ClientOptions) -> anyhow::Result<(Client, Items)> {
    let started = Instant::now();
    let mut reachability = Reachability::new(&options.endpoints);
    let until = started + options.call_timeout;
    let is_quic = options.transport == Transport::Quic;
    let (client, items) = match wss(options.transport, &options.trust) {
        Some(wss) => Client::start_with(options, wss)?,
        None => Client::start(options)?,
    };
    let mut link = client.link();
    let (mut next_poll, mut reported) = (started + POLL_INTERVAL, false);
    let mut last = None;
    loop {
        match &*link.borrow_and_update() {
            Link::Up(_) => break,
            Link::Down(error) => return Err(error.clone().into()),
            Link::Connecting(None) => {}
            Link::Connecting(Some(error)) => last = Some(error.clone()),
        }
        last.iter().for_each(|error| reachability.failed(error));
        if let Some(failure) = reachability.permanent_failure() {
            return Err(failure.into());
        }
        if Instant::now() >= until {
            return Err(last.unwrap_or(ClientError::DeadlineExceeded).into());
        }
        if !reported && started.elapsed() >= REPORT_AFTER {
            let why = reachability.down().or(last.as_ref().map(ToString::to_string));
            let hint = if is_quic { "; if UDP is blocked, use --websocket" } else { "" };
            let why = why.unwrap_or_else(|| format!("no response yet{hint}"));
            note!("still trying to connect: {}", one_line(&why));
            reported = true;
        }
        tokio::select! {
            // If the client has stopped, its final link state says so.
            _ = link.changed() => {}
            () = sleep_until(next_poll.min(until)) => {
                reachability.probe().await;
                next_poll = Instant::now() + POLL_INTERVAL;
            }
        }
    }
    Ok((client, items))
}

/// Runs an idempotent operation as a user. Commands share one device, so it is retried if another takes over the
/// connection.
pub(crate) async fn as_user<T>(
    options: &ClientOptions,
    work: impl AsyncFn(&Client) -> Result<T, ClientError>,
) -> anyhow::Result<T> {
    let deadline = Instant::now() + CALL_TIMEOUT;
    loop {
        let done = async {
            let (client, _items) = connect(options.clone()).await?;
            let done = work(&client).await;
            client.close().await;
            anyhow::Ok(done?)
        };
        match done.await {
            Err(error) if was_replaced(&error) && Instant::now() < deadline => {
                sleep(Duration::from_millis(rand::random_range(5..100))).await;
            }
            other => return other,
        }
    }
}

/// Whether another connection of the same device replaced this one.
pub(crate) fn was_replaced(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(ClientError::Closed(reason) | ClientError::Lost(reason))
            if reason.code == Some(CloseCode::Replaced)
    )
}

/// The probe results for unreachable nodes.
struct Reachability {
    endpoints: Vec<Endpoint>,
    /// Addresses without a listener: since when, and the OS error.
    down: HashMap<String, (Instant, String)>,
    /// Addresses with an untrusted certificate, and the reason.
    untrusted: HashMap<String, String>,
}

impl Reachability {
    fn new(endpoints: &[Endpoint]) -> Self {
        Self { endpoints: endpoints.into(), down: HashMap::new(), untrusted: HashMap::new() }
    }

    /// Records why an attempt failed.
    fn failed(&mut self, error: &ClientError) {
        if let ClientError::Connect { endpoint, reason } = error
            && reason.contains("invalid peer certificate")
        {
            self.untrusted.insert(endpoint.clone(), reason.clone());
        }
    }

    /// Probes the nodes' TCP ports.
    async fn probe(&mut self) {
        let tried = self.endpoints.iter().map(async |endpoint| {
            let address = (endpoint.host.as_str(), endpoint.port);
            let connected = timeout(POLL_INTERVAL, TcpStream::connect(address)).await;
            (endpoint.to_string(), connected)
        });
        for (endpoint, connected) in join_all(tried).await {
            match connected {
                Ok(Err(error)) => {
                    self.down.entry(endpoint).or_insert((Instant::now(), error.to_string()));
                }
                _ => drop(self.down.remove(&endpoint)),
            }
        }
    }

    /// Describes the addresses without a listener.
    fn down(&self) -> Option<String> {
        let mut down: Vec<_> =
            self.down.iter().map(|(endpoint, (_, why))| format!("{endpoint}: {why}")).collect();
        down.sort();
        (!down.is_empty()).then(|| down.join(", "))
    }

    /// The error to give up with, once every node has failed permanently.
    fn permanent_failure(&self) -> Option<Failure> {
        let lost = |endpoint: &Endpoint| {
            let endpoint = endpoint.to_string();
            self.untrusted.contains_key(&endpoint)
                || self.down.get(&endpoint).is_some_and(|(since, _)| since.elapsed() >= DOWN_FOR)
        };
        if !self.endpoints.iter().all(lost) {
            return None;
        }
        if let Some((endpoint, reason)) = self.untrusted.iter().next() {
            let message = format!(
                "{endpoint} is not a node of the cluster whose keys are in use ({reason}); \
                 specify its keys with --data, --keys or --ca"
            );
            return Some(Failure::new(Cause::Unauthorized, message));
        }
        let message = format!(
            "no node answers ({}); is one running? (start one with `roost serve` or `roost dev`, \
             or specify it with --addr or --data)",
            self.down().unwrap_or_default()
        );
        Some(Failure::new(Cause::Unreachable, message))
    }
}
