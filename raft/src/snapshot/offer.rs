//! Messages exchanged before a snapshot transfer: the sender describes its state, and the follower reports where to
//! resume. Earlier releases reply with a failure, and cannot resume.

use roost_storage::codec;
use roost_storage::model::LogPosition;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::types::NodeId;
use crate::wire;

/// Takes the position of the variant tag of a [`Request`](wire::Request) or [`Reply`](wire::Reply).
const TAG: u32 = 100;

/// The sender's description of its state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// The size of its store.
    pub store_bytes: u64,
    /// Whether it leads.
    pub leads: bool,
    /// Whether a majority has the state without the recipient.
    pub is_dispensable: bool,
}

impl Offer {
    /// The message with which a stopped node requests an offer.
    pub fn request(own: NodeId) -> Vec<u8> {
        encode(&Query::Offer(own))
    }

    /// Reads the reply.
    pub fn from_reply(reply: &[u8]) -> Option<Self> {
        decode(reply)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    /// The leader asks for a follower's position. The reply is a `Result<Position, String>`.
    Position(Offer),
    /// The reply is an [`Offer`] for this node.
    Offer(NodeId),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) applied: Option<LogPosition>,
    /// The ID and received bytes of its partial transfer.
    pub(crate) received: Option<(u64, u64)>,
}

pub(crate) fn encode(message: &impl Serialize) -> Vec<u8> {
    codec::encode(&(TAG, message))
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (tag, message): (u32, T) = wire::decode("a snapshot query", bytes).ok()?;
    (tag == TAG).then_some(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_keep_their_bytes_and_a_failure_is_no_reply() {
        let offer = Offer { store_bytes: 7, leads: true, is_dispensable: false };
        assert_eq!(encode(&Query::Position(offer)), [1, 100, 0, 7, 1, 0]);
        assert_eq!(Offer::request(3), [1, 100, 1, 3]);
        let position =
            Position { applied: Some(LogPosition { term: 2, index: 3 }), received: Some((4, 5)) };
        assert_eq!(encode(&Ok::<_, String>(position)), [1, 100, 0, 1, 2, 3, 1, 4, 5]);
        assert_eq!(Offer::from_reply(&codec::encode(&wire::Reply::Failed("\0\0".into()))), None);
    }
}
