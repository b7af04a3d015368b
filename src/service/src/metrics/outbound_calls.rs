//! The metrics of calls to outside services.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Metric;
use roost_outbound::Health;

use super::Gauge64;
use super::register::{Exported, metrics};
use crate::outbound::{PUSH, WECHAT};

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NameLabels {
    name: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    name: String,
    outcome: &'static str,
}

/// Counts by name and outcome.
#[derive(Debug, Default)]
pub struct Outcomes(Family<OutcomeLabels, Counter>);

impl Exported for Outcomes {
    fn handle(&self) -> impl Metric {
        self.0.clone()
    }
}

impl Outcomes {
    pub fn add(&self, name: &str, outcome: &'static str, count: usize) {
        self.0
            .get_or_create(&OutcomeLabels { name: name.to_owned(), outcome })
            .inc_by(count as u64);
    }

    pub fn get(&self, name: &str, outcome: &'static str) -> u64 {
        self.0.get(&OutcomeLabels { name: name.to_owned(), outcome }).map_or(0, |count| count.get())
    }
}

metrics! {
    pub struct OutboundMetrics {
        failing: Family<[(&'static str, String); 2], Gauge64> = "outbound_failing",
            "1 while calls to an outside service keep failing; `caller` is webhook, filter, push, wechat, bucket, file_bucket, traces, acme or jwks";
        pub push: Outcomes = "push_notifications",
            "Notifications of each push sender: delivered, failed (and retried), dropped, collapsed, or removed with a dead token";
        waiting: Family<NameLabels, Gauge64> = "push_waiting",
            "Notifications that wait for their first or next attempt";
        /// Whether credentials are rejected: for push senders, and for WeChat bridges.
        push_rejected: Family<NameLabels, Gauge64> = "push_credentials_rejected",
            "1 while a push service rejects a sender's credentials";
        pub callbacks: Outcomes = "wechat_callbacks",
            "Callbacks of each official account: stored, repeated, refused, ignored, invalid or uncommitted";
        pub wechat: Outcomes = "wechat_replies",
            "Replies of each official account: delivered, failed (and retried), held or dropped";
        wechat_rejected: Family<NameLabels, Gauge64> = "wechat_credentials_rejected",
            "1 while WeChat rejects an account's credentials, or the account lacks permission";
    }
}

impl OutboundMetrics {
    /// How many notifications of a sender are unfinished.
    pub fn waiting(&self, name: &str) -> Gauge64 {
        self.waiting.get_or_create(&NameLabels { name: name.to_owned() }).clone()
    }

    pub(crate) fn refresh(&self, health: &Health) {
        self.failing.clear();
        self.push_rejected.clear();
        self.wechat_rejected.clear();
        for ((caller, name), monitor) in health.all() {
            let labels = [("caller", caller.to_owned()), ("name", name.clone())];
            self.failing.get_or_create(&labels).set((!monitor.findings().is_empty()).into());
            let rejected = match caller {
                PUSH => &self.push_rejected,
                WECHAT => &self.wechat_rejected,
                _ => continue,
            };
            rejected.get_or_create(&NameLabels { name }).set(monitor.is_rejected().into());
        }
    }

    #[cfg(test)]
    pub(super) fn add_samples(&self) {
        [&self.push, &self.wechat, &self.callbacks].into_iter().for_each(|it| it.add("", "", 1));
        let health = Health::default();
        drop((health.of(PUSH, ""), health.of(WECHAT, ""), self.waiting("")));
        self.refresh(&health);
    }
}
