//! Clocks that are behind the cluster's own log. Tokens then expire by the log's time, until the clocks are set or accepted.

use roost_api::Warning;
use roost_api::verdict::ClockAccepted;
use roost_cluster::Cluster;
use roost_protocol::ErrorBody;
use roost_storage::limits::CLOCK_SKEW_MS;

use crate::tls::validity::date;
use crate::{Admin, Service};

/// The command that accepts the clocks.
const ACCEPT: &str = "roost node accept-clock";

/// How far the cluster's clocks are behind its log, if that is more than clocks differ.
pub fn behind_ms(cluster: &Cluster) -> Option<u64> {
    Some(cluster.token_time_ms().saturating_sub(cluster.unix_ms())).filter(|ms| *ms > CLOCK_SKEW_MS)
}

pub(crate) fn warning(service: &Service) -> Option<Warning> {
    behind_ms(&service.cluster)?;
    // The message stays the same from second to second, and from node to node.
    let reached = date(service.unix_ms());
    let message = format!(
        "the clock is behind this cluster's log, which has reached {reached}; tokens expire by that time"
    );
    let action =
        format!("Set the clocks with NTP. If they are right, and were ahead before: {ACCEPT}");
    Some(Warning::new("clock_behind", message, &action, true))
}

impl Service {
    /// Makes tokens expire by the cluster's clocks again, although its log has reached a later time.
    pub async fn accept_clock(&self, by: &Admin) -> Result<ClockAccepted, ErrorBody> {
        self.read_barrier().await?;
        if behind_ms(&self.cluster).is_some() {
            self.commit(self.cluster.accept_time_command()).await?;
            tracing::warn!(by = by.user.as_str(), "accepted clocks that are behind the log");
        }
        let accepted = ClockAccepted { now_ms: self.cluster.unix_ms() };
        Ok(accepted)
    }
}
