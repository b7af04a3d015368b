//! What users report to moderators. Since the tenth rules.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::{ConversationId, Message, UserId};
use crate::limits::REPORT_KEPT_MS;

/// What a report is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reported {
    /// A user.
    User(UserId),
    /// A message, by its conversation and sequence.
    Message(ConversationId, u64),
}

/// An open report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Its number. The first one is 1, and none is used twice.
    pub id: u64,
    /// When it was made, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Who made it.
    pub reporter: UserId,
    /// The reported user, or the reported message's sender.
    pub user: UserId,
    /// The reporter's reason.
    pub reason: CompactString,
    /// A copy of the reported message, without mentions, reactions and lifetime. It names files, and does not hold them.
    pub message: Option<(ConversationId, Message)>,
}

impl Report {
    /// Whether it has been open for too long at `now_ms`.
    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        self.at_ms.saturating_add(REPORT_KEPT_MS) <= now_ms
    }
}
