//! The cluster's supported versions before, during and after an upgrade.

use anyhow::Context as _;

use super::Cluster;

/// The state machine version of release 40f098e, which has replicas and everything that the clients use.
const ALL_FEATURES: u64 = 11;

impl Cluster {
    /// The newest state machine version that the first node supports; 0 if its release does not say.
    pub(super) async fn supported_version(&self) -> anyhow::Result<u64> {
        let status = self.status(1).await.context("node 1 reports no status")?;
        Ok(status["knows_rules"].as_u64().unwrap_or(0))
    }

    /// Whether every node's program has all features that this runner uses.
    pub(crate) fn has_all_features(&self) -> bool {
        self.first_version >= ALL_FEATURES || !self.is_upgrade_pending()
    }

    /// Whether every node runs the program under test, with its newest state machine version active.
    pub(crate) async fn is_upgraded(&self) -> bool {
        if self.is_upgrade_pending() {
            return false;
        }
        for node in self.numbers() {
            if self.status(node).await.is_none_or(|it| it["rules"] != it["knows_rules"]) {
                return false;
            }
        }
        true
    }
}
