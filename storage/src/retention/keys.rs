//! Storage keys for queue limits, eviction, purged messages and the expiry index.

use bytes::Buf as _;

use crate::catalogue::Kind;
use crate::model::ConversationId;
use crate::store::keys::{key_for, with_number};

/// The prefix of all per-user queue limits.
pub(super) fn all_queue_limits() -> Vec<u8> {
    key_for(Kind::QueueLimits, "", "")
}

/// The approximate send times of a conversation's purged messages.
pub(super) fn purged_send_times(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::ReleaseTimes, "", id.as_str())
}

/// The highest sequence that a conversation had purged when it left `UntilDelivered`.
pub(super) fn delivered_to(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::DeliveredTo, "", id.as_str())
}

/// The key of the record that holds the [`Eviction`](crate::retention::Eviction).
pub(super) fn eviction() -> Vec<u8> {
    key_for(Kind::Eviction, "", "")
}

/// The prefix of the expiry index.
pub(super) fn all_expiries() -> Vec<u8> {
    key_for(Kind::Expiry, "", "")
}

/// Records that a message's own lifetime ends at this time.
pub(crate) fn expiry(ends_ms: u64, id: &ConversationId, seq: u64) -> Vec<u8> {
    let mut key = with_number(with_number(all_expiries(), ends_ms), seq);
    key.extend_from_slice(id.as_str().as_bytes());
    key
}

/// The parts of an [`expiry`] key.
pub(super) fn expiry_parts(key: &[u8]) -> Result<(u64, ConversationId, u64), crate::Fault> {
    let mut rest = key.get(all_expiries().len()..).unwrap_or_default();
    match (rest.try_get_u64(), rest.try_get_u64()) {
        (Ok(ends_ms), Ok(seq)) => Ok((ends_ms, crate::store::keys::id(rest)?, seq)),
        _ => Err(crate::Fault::corrupt("a malformed key in the expiry index")),
    }
}

/// The cluster's default retention.
pub(super) fn default_retention() -> Vec<u8> {
    key_for(Kind::DefaultRetention, "", "")
}

/// Records that a conversation's retention was chosen instead of the default.
pub(crate) fn own_retention(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::OwnRetention, "", id.as_str())
}
