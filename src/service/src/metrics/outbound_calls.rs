//! The metrics of calls to outside services.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use roost_outbound::Health;

use super::Gauge64;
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

#[derive(Debug, Default)]
pub struct OutboundMetrics {
    pub push: Outcomes,
    pub wechat: Outcomes,
    pub callbacks: Outcomes,
    waiting: Family<NameLabels, Gauge64>,
    /// Whether credentials are rejected: for push senders, and for WeChat bridges.
    rejected: [Family<NameLabels, Gauge64>; 2],
    failing: Family<[(&'static str, String); 2], Gauge64>,
}

impl OutboundMetrics {
    /// How many notifications of a sender are unfinished.
    pub fn waiting(&self, name: &str) -> Gauge64 {
        self.waiting.get_or_create(&NameLabels { name: name.to_owned() }).clone()
    }

    pub(crate) fn refresh(&self, health: &Health) {
        self.failing.clear();
        self.rejected.iter().for_each(Family::clear);
        for ((caller, name), monitor) in health.all() {
            let labels = [("caller", caller.to_owned()), ("name", name.clone())];
            self.failing.get_or_create(&labels).set((!monitor.findings().is_empty()).into());
            if let Some(index) = [PUSH, WECHAT].iter().position(|it| *it == caller) {
                self.rejected[index]
                    .get_or_create(&NameLabels { name })
                    .set(monitor.is_rejected().into());
            }
        }
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let Self { push, wechat, callbacks, waiting, rejected, failing } = self;
        registry.register(
            "outbound_failing",
            "1 while calls to an outside service keep failing; `caller` is webhook, filter, push, wechat, bucket, file_bucket, traces, acme or jwks",
            failing.clone(),
        );
        registry.register(
            "push_notifications",
            "Notifications of each push sender: delivered, failed (and retried), dropped, collapsed, or removed with a dead token",
            push.0.clone(),
        );
        registry.register(
            "push_waiting",
            "Notifications that wait for their first or next attempt",
            waiting.clone(),
        );
        registry.register(
            "push_credentials_rejected",
            "1 while a push service rejects a sender's credentials",
            rejected[0].clone(),
        );
        registry.register(
            "wechat_callbacks",
            "Callbacks of each official account: stored, repeated, refused, ignored, invalid or uncommitted",
            callbacks.0.clone(),
        );
        registry.register(
            "wechat_replies",
            "Replies of each official account: delivered, failed (and retried), held or dropped",
            wechat.0.clone(),
        );
        registry.register(
            "wechat_credentials_rejected",
            "1 while WeChat rejects an account's credentials, or the account lacks permission",
            rejected[1].clone(),
        );
    }

    #[cfg(test)]
    pub(super) fn add_samples(&self) {
        [&self.push, &self.wechat, &self.callbacks].into_iter().for_each(|it| it.add("", "", 1));
        let health = Health::default();
        drop((health.of(PUSH, ""), health.of(WECHAT, ""), self.waiting("")));
        self.refresh(&health);
    }
}
