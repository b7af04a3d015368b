//! Retention settings for messages and queue items.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::limits::MAX_METADATA_BYTES;
use crate::messages::Message;
use crate::{codec, version};

/// How long a conversation keeps its messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Retention {
    /// Messages never expire.
    #[default]
    Forever,
    /// Messages expire a fixed time after they are sent.
    Ttl {
        /// Lifetime in milliseconds.
        ttl_ms: u64,
    },
    /// Messages are deleted once all devices of all members have them. Since version 5.
    UntilDelivered {
        /// The maximum lifetime in milliseconds, for devices that never return.
        ttl_ms: u64,
    },
}

impl Retention {
    /// The maximum message lifetime in milliseconds, if any.
    pub fn ttl_ms(self) -> Option<u64> {
        match self {
            Self::Forever => None,
            Self::Ttl { ttl_ms } | Self::UntilDelivered { ttl_ms } => Some(ttl_ms),
        }
    }

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Forever | Self::Ttl { .. } => version::INITIAL,
            Self::UntilDelivered { .. } => version::RETENTION,
        }
    }
}

/// The prefix of a conversation's messages that retention or eviction has purged. Since version 5.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Released {
    /// How many of its oldest messages were removed from the store.
    pub places: u64,
    /// The highest purged sequence. Its tombstone may still be stored.
    pub to: u64,
    /// The last message that may have the conversation's lifetime stored in it, as before version 5, and that lifetime
    /// in milliseconds. Recorded when retention changes, and since version 6 also when a sender requests the same
    /// lifetime.
    pub former: Option<(u64, u64)>,
}

/// The inputs that determine when a conversation's messages expire.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ExpiryPolicy {
    pub(crate) retention: Retention,
    pub(crate) former: Option<(u64, u64)>,
}

impl ExpiryPolicy {
    /// When a message expires, in milliseconds since the Unix epoch, and whether that is before the conversation's
    /// retention ends.
    pub(crate) fn end_of(self, message: &Message) -> Option<(u64, bool)> {
        if message.is_recalled() {
            return Some((0, true));
        }
        let is_former = |ends_ms: &u64| {
            self.former.is_some_and(|(to, ttl_ms)| {
                message.seq <= to && *ends_ms == message.at_ms.saturating_add(ttl_ms)
            })
        };
        // Content that has already expired stays expired.
        let own =
            message.expires_at_ms.filter(|ends_ms| !is_former(ends_ms) || !message.has_content());
        let retention = self.retention.ttl_ms().map(|ttl_ms| message.at_ms.saturating_add(ttl_ms));
        match (own, retention) {
            (Some(own), Some(retention)) if own < retention => Some((own, true)),
            (_, Some(retention)) => Some((retention, false)),
            (own, None) => Some((own?, true)),
        }
    }

    /// Sets a message's effective expiry time, for readers.
    pub(crate) fn with_effective_expiry(self, message: Message) -> Message {
        let expires_at_ms = self.end_of(&message).map(|(ends_ms, _)| ends_ms);
        Message { expires_at_ms, ..message }
    }
}

/// The eviction setting for the oldest messages and queue items on a full disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Oldest {
    /// Whether eviction is enabled. Otherwise a full disk rejects new data.
    pub is_enabled: bool,
    /// The highest cutoff of any eviction round, in milliseconds since the Unix epoch; 0 if there was none.
    pub before_ms: u64,
}

impl Oldest {
    /// Encodes it as a metadata record.
    pub fn to_metadata(self) -> Bytes {
        codec::encode(&self).into()
    }

    /// Decodes the record. An unreadable one disables eviction.
    pub fn read(value: &[u8]) -> Self {
        codec::decode("what goes first", value, MAX_METADATA_BYTES).unwrap_or_default()
    }
}

/// A queue's limits. Without any, everything is kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionLimits {
    /// Maximum number of items.
    pub items: Option<u64>,
    /// Maximum age, in milliseconds.
    pub ms: Option<u64>,
}

impl RetentionLimits {
    /// Encodes it as a metadata record.
    pub fn to_metadata(self) -> Bytes {
        codec::encode(&self).into()
    }

    /// Decodes the record. An unreadable one sets no limits.
    pub fn read(value: &[u8]) -> Self {
        codec::decode("how much of a queue is kept", value, MAX_METADATA_BYTES).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn message(seq: u64, expires_at_ms: Option<u64>) -> Message {
        Message {
            seq,
            sender: "al".parse().unwrap(),
            at_ms: 100,
            body: b"hi".to_vec().into(),
            content_type: None,
            client_id: "c".parse().unwrap(),
            expires_at_ms,
            changed: None,
            more: None,
        }
    }

    #[test]
    fn the_conversations_lifetime_holds_for_what_is_there() {
        let ends = |retention, former, message: &Message| {
            ExpiryPolicy { retention, former }.end_of(message).map(|(ends_ms, _)| ends_ms)
        };
        let (short, long) = (Retention::Ttl { ttl_ms: 10 }, Retention::Ttl { ttl_ms: 1_000 });
        let (plain, own) = (message(3, None), message(3, Some(150)));
        assert_eq!(
            [short, long].map(|retention| ends(retention, None, &plain)),
            [Some(110), Some(1_100)]
        );
        assert_eq!(
            [short, long].map(|retention| ends(retention, None, &own)),
            [Some(110), Some(150)]
        );
        assert_eq!(ends(Retention::Forever, None, &plain), None);
        assert_eq!(ends(Retention::Forever, None, &own), Some(150));
        // One of before version 5, when the conversation kept messages for 50 ms.
        let former = Some((3, 50));
        assert_eq!(ends(Retention::Forever, former, &own), None);
        assert_eq!(ends(long, former, &own), Some(1_100));
        assert_eq!(ends(long, former, &own.emptied()), Some(150), "its content is gone");
        assert_eq!(ends(long, former, &message(4, Some(150))), Some(150), "its sender's wish");
        assert_eq!(ends(Retention::Forever, former, &own.recalled()), Some(0));
    }
}
