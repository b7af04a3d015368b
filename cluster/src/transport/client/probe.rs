//! Measures the round trip to a peer, even if it exceeds all other calls' timeouts.

use std::time::Duration;

use roost_raft::{MemberNode, NodeId};
use tokio::time::{Instant, timeout};

use super::{OpenConnection, Transport};
use crate::transport::greeting::ask;
use crate::wire::{Answer, Call, Report};

/// How long a probe waits for a connection, which takes three round trips, and then for its answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

impl Transport {
    /// The round trip to a peer, and its report; `None` if it does not answer.
    ///
    /// If the timers are too short, the usual connection is never made or soon dropped. The probe then makes its own.
    pub(crate) async fn probe(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
    ) -> Option<(Duration, Report)> {
        if let Some(live) = self.peer(target).short.live()
            && let Some(answered) = self.timed(&live).await
        {
            return Some(answered);
        }
        let address = self.address(target, node)?;
        let live =
            timeout(PROBE_TIMEOUT, self.connect(target, node, &address, true)).await.ok()?.ok()?;
        let answered = self.timed(&live).await;
        live.connection.close();
        answered
    }

    async fn timed(&self, live: &OpenConnection) -> Option<(Duration, Report)> {
        let started = Instant::now();
        match timeout(PROBE_TIMEOUT, ask(&*live.connection, &Call::Latency)).await.ok()?.ok()? {
            Answer::Latency(report) => Some((started.elapsed(), report)),
            _ => None,
        }
    }
}
