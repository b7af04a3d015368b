//! Tells when an upgrade has ended.

use super::Cluster;

impl Cluster {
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
