//! Liveness probes, with a timeout that adapts to slow links.

use std::pin::pin;
use std::time::Duration;

use roost_protocol::{Ping, Request};
use tokio::time::Instant;

use crate::connection::Connection;
use crate::traffic::Traffic;

/// The payload that the slowest supported link, of 30 kbit/s, carries in a second.
const MIN_BYTES_PER_SECOND: f64 = 3_000.0;
/// The maximum multiplier of the configured timeout.
const MAX_FACTOR: u32 = 16;
/// How long a raised timeout stays on a new connection, and after a probe that needed it.
const HOLD_NEW: Duration = Duration::from_secs(2);
const HOLD_NEEDED: Duration = Duration::from_secs(60);

/// A timeout that doubles with each connection that is given up as silent, until one responds promptly.
pub(crate) struct ProbeTimeout {
    configured: Duration,
    factor: u32,
    held_until: Instant,
}

impl ProbeTimeout {
    pub(crate) fn new(configured: Duration) -> Self {
        Self { configured, factor: 1, held_until: Instant::now() }
    }

    pub(crate) fn get(&self) -> Duration {
        self.configured.saturating_mul(self.factor)
    }

    /// Limits the silence in an attempt to connect. Only a node that has begun to respond gets more than `timeout`.
    pub(crate) async fn connect<T>(
        &mut self,
        traffic: &Traffic,
        timeout: Duration,
        opening: impl Future<Output = T>,
    ) -> Option<T> {
        let (mut opening, before) = (pin!(opening), traffic.last_received());
        let mut opened = traffic.with_idle_timeout(timeout, &mut opening).await;
        if opened.is_none() && traffic.last_received() > before {
            let extra = self.get().saturating_sub(self.configured);
            opened = traffic.with_idle_timeout(extra, opening).await;
            if opened.is_none() {
                self.probed(None);
            }
        }
        self.held_until = Instant::now() + HOLD_NEW;
        opened
    }

    /// Records the result of a [`probe`].
    pub(crate) fn probed(&mut self, took: Option<Duration>) {
        match took {
            None => self.factor = (2 * self.factor).min(MAX_FACTOR),
            Some(took) if took > self.configured => self.held_until = Instant::now() + HOLD_NEEDED,
            Some(_) => {}
        }
    }

    /// Called when no response is pending. `received` is the time of the last traffic.
    pub(crate) fn relax(&mut self, received: Instant) {
        if received >= self.held_until {
            self.factor = 1;
        }
    }
}

/// The time taken to confirm that the node is alive; `None` on timeout. On a full connection, pending calls act as the
/// probe.
pub(crate) async fn probe(connection: Connection, timeout: Duration) -> Option<Duration> {
    let started = Instant::now();
    // The ping waits behind earlier requests, and the node responds to none before it has all of it.
    let upload = connection.longest_request() as f64 / MIN_BYTES_PER_SECOND;
    let timeout = timeout.saturating_add(Duration::from_secs_f64(upload));
    let answered = async {
        if let Ok(Some(ping)) = connection.try_submit(&Request::Ping(Ping::default()))
            && ping.wait().await.is_ok()
        {
            return;
        }
        std::future::pending::<()>().await;
    };
    // Any traffic proves liveness, even part of another response.
    let is_answered = tokio::time::timeout(timeout, answered).await.is_ok();
    (is_answered || connection.silent_for() < timeout).then(|| started.elapsed())
}
