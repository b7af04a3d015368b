//! The index of messages that are still streaming, such as a bot's reply in progress. Their partial text is not stored.

use crate::Fault;
use crate::model::ConversationId;
use crate::store::lookup::Lookup as _;
use crate::store::{View, records};

/// A message that is streaming.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Streaming {
    pub conversation: ConversationId,
    pub seq: u64,
    /// When it began to stream, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

impl View<'_> {
    /// The next messages that are streaming, in the order of their keys. Some may no longer be shown.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn streaming(
        &self,
        after: Option<&Streaming>,
        limit: usize,
    ) -> Result<Vec<Streaming>, Fault> {
        let after = after.map(|after| keys::streaming(&after.conversation, after.seq));
        let entries =
            self.metadata_after(keys::all_streaming(), &after.unwrap_or_default(), limit)?;
        let read = entries.into_iter().map(|(key, value)| {
            let (conversation, seq) = keys::streaming_message(&key)?;
            Ok(Streaming { conversation, seq, at_ms: records::record("a start", &value)? })
        });
        read.collect()
    }
}

pub(crate) mod keys {

    use crate::Fault;
    use crate::catalogue::Kind;
    use crate::model::ConversationId;
    use crate::store::keys::{Parts, all_of, key_for, with_number};

    /// Records that a message is streaming.
    pub(crate) fn streaming(id: &ConversationId, seq: u64) -> Vec<u8> {
        with_number(streaming_in(id), seq)
    }

    /// The prefix of the `streaming` keys for a conversation.
    pub(crate) fn streaming_in(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::StreamingMessage, id.as_str(), "")
    }

    /// The prefix of the `streaming` keys for all conversations.
    pub(crate) fn all_streaming() -> Vec<u8> {
        all_of(Kind::StreamingMessage)
    }

    /// The message that such a key names.
    pub(super) fn streaming_message(key: &[u8]) -> Result<(ConversationId, u64), Fault> {
        let mut parts = Parts::of_metadata(key)?;
        Ok((parts.id()?, parts.last_number()?))
    }
}
