//! A fast path that encodes a push frame directly from the store's memory, without copying its messages.

use bytes::Bytes;
use roost_protocol::{Framing, PlainItem, build};
use roost_storage::model::UserId;
use roost_storage::queues::{PlainMessage, QueueBounds};

use crate::convert::encode_resume_token;
use crate::reads::{Reads, shown_ms};

/// The approximate size of a push with several items: about a second at 30 kbit/s.
pub const FRAME_BYTES: usize = 4 * 1024;
/// The usual size of a plain message's item without its body.
pub const ITEM_BYTES: usize = 200;

/// One frame with the last items of a queue.
#[derive(Debug)]
pub struct EncodedPage {
    pub frame: Bytes,
    /// How many items it has.
    pub count: usize,
    pub bounds: QueueBounds,
    /// The log index that the node had applied.
    pub applied: u64,
}

impl Reads {
    /// All items above `after`, if they are at most `limit` plain messages that fit one frame.
    pub fn encoded_page(
        &self,
        user: &UserId,
        after: u64,
        limit: usize,
        framing: Framing,
    ) -> Option<EncodedPage> {
        let applied = self.cluster.applied();
        let page = self.cluster.store().try_view(|view| {
            let now_ms = || shown_ms(view, self.cluster.unix_ms());
            Ok(view.newest_messages(user, after, now_ms, |messages, bounds, mark| {
                let bytes: usize =
                    messages.iter().map(|it| ITEM_BYTES + it.message.body.len()).sum();
                (messages.len() <= limit && bytes <= FRAME_BYTES).then(|| {
                    let (items, mark) = (messages.iter().map(item), mark.map(encode_resume_token));
                    let frame =
                        framing.write_plain_items(items, bounds.tail, applied, mark.as_deref());
                    EncodedPage { frame, count: messages.len(), bounds, applied }
                })
            }))
        });
        // The ordinary read that follows reports a fault.
        page?.ok()?
    }
}

fn item<'a>(plain: &PlainMessage<'a>) -> PlainItem<'a> {
    let PlainMessage { seq, conversation, message, expires_at_ms, .. } = *plain;
    build!(PlainItem<'_> {
        seq,
        conversation: conversation.as_str(),
        message_seq: message.seq,
        sender: message.sender.as_str(),
        at_ms: message.at_ms,
        body: &message.body,
        content_type: message.content_type.as_deref(),
        client_id: message.client_id.as_str(),
        expires_at_ms,
    })
}
