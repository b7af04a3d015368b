//! Handles ephemeral events from peers: application signals, and the incremental text of streaming messages. They never
//! enter the log.
//!
//! The sender's node relays them to all other nodes in order, and each looks up the recipients in its own store.

use std::io;
use std::sync::Arc;

use roost_raft::host;
use roost_storage::model::ConversationId;

use crate::group::Group;
use crate::observer::Observer;
use crate::presence::NOTIFY_TIMEOUT;
use crate::wire::{Answer, LiveEvent, TextRequest};

/// Delivers a peer's events once this node has reached the peer's applied index. Drops them if that takes too long.
pub(crate) async fn on_peer_events(
    group: &Group,
    observer: Arc<dyn Observer>,
    applied: u64,
    events: Vec<LiveEvent>,
) -> Answer {
    if !group.replica.wait_applied(applied, group.deadline(NOTIFY_TIMEOUT)).await {
        return Answer::Gaps(Vec::new());
    }
    let store = group.store().clone();
    let notify = move || Ok::<_, io::Error>(store.try_view(|view| observer.live(view, events)));
    match host::blocking(notify).await {
        Ok(Some(Ok(gaps))) => Answer::Gaps(gaps),
        _ => Answer::Gaps(Vec::new()),
    }
}

/// Answers a peer's request for a streaming text, if this node leads or its local copy is requested.
pub(crate) async fn on_text_request(
    group: &Group,
    observer: Arc<dyn Observer>,
    applied: u64,
    message: (ConversationId, u64),
    request: TextRequest,
) -> Answer {
    let (store, may_answer) =
        (group.store().clone(), group.is_leader() || request == TextRequest::Shown);
    let ask =
        move || Ok::<_, io::Error>(store.try_view(|view| observer.text(view, &message, &request)));
    if may_answer
        && group.replica.wait_applied(applied, group.deadline(NOTIFY_TIMEOUT)).await
        && let Ok(Some(Ok(text))) = host::blocking(ask).await
    {
        return Answer::Text(text);
    }
    Answer::Refused("this node cannot answer as the leader".to_owned())
}

#[cfg(test)]
mod tests {
    use roost_storage::codec;
    use roost_storage::model::{ShardId, UserId};

    use super::*;
    use crate::wire::{Call, Gap, LiveContent};

    #[test]
    fn requests_about_a_text_keep_their_bytes() {
        let (message, request) =
            (("g".parse().unwrap(), 7), TextRequest::Extend { offset: 2, piece: "hi".to_owned() });
        let call = Call::Text { shard: ShardId(0), applied: 9, message, request };
        assert_eq!(codec::encode(&call), b"\x01\x1b\0\x09\x01g\x07\x02\x02\x02hi");
        assert_eq!(codec::encode(&(TextRequest::Read, TextRequest::Hold)), b"\x01\0\x01");
        assert_eq!(codec::encode(&TextRequest::Shown), b"\x01\x03");
        assert_eq!(codec::encode(&Answer::Text(Some("hi".to_owned()))), b"\x01\x16\x01\x02hi");
    }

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
