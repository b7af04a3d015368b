//! Signals, and the pieces of streaming messages, between nodes: soft state, never in the log.
//!
//! The node that a sender is connected to tells all others, in order. Each looks up the recipients in its own store.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use compact_str::CompactString;
use roost_raft::{NodeId, host};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use serde::{Deserialize, Serialize};

use crate::forward::Route;
use crate::presence::TELL_TIMEOUT;
use crate::wire::{Answer, Call};
use crate::{Cluster, Observer, Silent};

/// Something that connected members of a conversation are told.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveEvent {
    /// Where.
    pub conversation: ConversationId,
    /// From whom.
    pub user: UserId,
    /// From which of its devices, which is not told; `None` for a back end.
    pub device: Option<DeviceId>,
    /// What.
    pub content: LiveContent,
}

/// What a [`LiveEvent`] says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LiveContent {
    /// A signal.
    Signal {
        /// The only member who gets it.
        to: Option<UserId>,
        /// The application's own name for it.
        kind: CompactString,
        /// The application's own data.
        data: BTreeMap<CompactString, CompactString>,
    },
    /// A piece of a streaming message. An empty one says that its sender is still there.
    Piece {
        /// The message.
        seq: u64,
        /// Where it begins in the whole text, in bytes.
        offset: u64,
        /// The piece.
        text: String,
    },
}

/// A node lacks what comes before a piece.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The message's conversation.
    pub conversation: ConversationId,
    /// The message.
    pub seq: u64,
    /// How many bytes of its text the node has.
    pub offset: u64,
}

impl Cluster {
    /// Tells a peer of events. Only under the tenth rules: older nodes do not know the call.
    ///
    /// # Errors
    /// [`Silent`] if it is not known to have heard.
    pub async fn tell_live(
        &self,
        peer: NodeId,
        events: Vec<LiveEvent>,
    ) -> Result<Vec<Gap>, Silent> {
        let route = &self.inner.route;
        let call = Call::Live { shard: route.shard, applied: self.applied(), events };
        match self.tell(peer, &call, route.deadline(TELL_TIMEOUT)).await? {
            Answer::Gaps(gaps) => Ok(gaps),
            _ => Err(Silent),
        }
    }
}

/// Passes a peer's events on, once this node has applied what that one had. If it cannot do so soon, they are lost.
pub(crate) async fn told(
    route: &Route,
    observer: Arc<dyn Observer>,
    applied: u64,
    events: Vec<LiveEvent>,
) -> Answer {
    if !route.replica.wait_applied(applied, route.deadline(TELL_TIMEOUT)).await {
        return Answer::Gaps(Vec::new());
    }
    let store = route.replica.store().clone();
    let tell = move || Ok::<_, io::Error>(store.try_view(|view| observer.live(view, events)));
    match host::blocking(tell).await {
        Ok(Some(Ok(gaps))) => Answer::Gaps(gaps),
        _ => Answer::Gaps(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::codec;
    use roost_storage::model::ShardId;

    use super::*;

    #[test]
    fn the_call_and_its_answer_keep_their_bytes() {
        let (conversation, user): (ConversationId, UserId) =
            ("g".parse().unwrap(), "u".parse().unwrap());
        let event = |device: Option<&str>, content| LiveEvent {
            conversation: conversation.clone(),
            user: user.clone(),
            device: device.map(|id| id.parse().unwrap()),
            content,
        };
        let data = [("k".into(), "v".into())].into();
        let events = vec![
            event(
                Some("d"),
                LiveContent::Signal { to: Some(user.clone()), kind: "t".into(), data },
            ),
            event(None, LiveContent::Piece { seq: 7, offset: 2, text: "hi".to_owned() }),
        ];
        let call = Call::Live { shard: ShardId(0), applied: 9, events };
        let expected = b"\x01\x18\0\x09\x02\x01g\x01u\x01\x01d\0\x01\x01u\x01t\x01\x01k\x01v\x01g\x01u\0\x01\x07\x02\x02hi";
        assert_eq!(codec::encode(&call), expected);
        let answer = Answer::Gaps(vec![Gap { conversation, seq: 7, offset: 1 }]);
        assert_eq!(codec::encode(&answer), b"\x01\x15\x01\x01g\x07\x01");
    }
}
