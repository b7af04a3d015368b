//! Encodes the two envelopes of a plain message without serde: the response to its send, and its push.
//!
//! The bytes equal those of `Serialize`, but the keys are constants and the values are borrowed.

use super::encoding::Encoding;
use crate::current::{Body, PlainItem, Sent};

/// Appends to an envelope, in either encoding.
pub(super) struct Writer<'a> {
    pub(super) encoding: Encoding,
    pub(super) out: &'a mut Vec<u8>,
}

impl Writer<'_> {
    pub(super) fn sent(&mut self, id: u64, sent: &Sent) {
        let Sent { conversation, seq, at_ms, duplicate, applied } = sent;
        self.raw(br#"{"id":"#, b"\x82\xa2id").number(id);
        self.raw(br#","ok":{"conversation":"#, b"\xa2ok\x85\xacconversation").text(conversation);
        self.raw(br#","seq":"#, b"\xa3seq").number(*seq);
        self.raw(br#","at_ms":"#, b"\xa5at_ms").number(*at_ms);
        match duplicate {
            true => self.raw(br#","duplicate":true"#, b"\xa9duplicate\xc3"),
            false => self.raw(br#","duplicate":false"#, b"\xa9duplicate\xc2"),
        };
        self.raw(br#","applied":"#, b"\xa7applied").number(*applied);
        self.raw(b"}}", b"");
    }

    /// An `items` push, whose items `write` appends.
    pub(super) fn items<T>(
        &mut self,
        items: impl ExactSizeIterator<Item = T>,
        (tail, applied, mark): (u64, u64, Option<&str>),
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.raw(br#"{"items":"#, b"\x81\xa5items").map(3 + u8::from(mark.is_some()));
        self.raw(br#""items":"#, b"\xa5items").array(items.len());
        for (position, item) in items.enumerate() {
            if position > 0 {
                self.raw(b",", b"");
            }
            write(self, item);
        }
        self.raw(br#"],"tail":"#, b"\xa4tail").number(tail);
        self.raw(br#","applied":"#, b"\xa7applied").number(applied);
        if let Some(mark) = mark {
            self.raw(br#","mark":"#, b"\xa4mark").text(mark);
        }
        self.raw(b"}}", b"");
    }

    /// Begins a `message` item.
    pub(super) fn item_seq(&mut self, seq: u64) {
        self.raw(br#"{"seq":"#, b"\x84\xa3seq").number(seq);
    }

    pub(super) fn plain_item(&mut self, item: &PlainItem<'_>) {
        let optional =
            u8::from(item.content_type.is_some()) + u8::from(item.expires_at_ms.is_some());
        self.item_seq(item.seq);
        self.raw(br#","kind":"message","conversation":"#, b"\xa4kind\xa7message\xacconversation")
            .text(item.conversation);
        self.raw(br#","message":"#, b"\xa7message").map(5 + optional);
        self.raw(br#""seq":"#, b"\xa3seq").number(item.message_seq);
        self.raw(br#","sender":"#, b"\xa6sender").text(item.sender);
        self.raw(br#","at_ms":"#, b"\xa5at_ms").number(item.at_ms);
        if let Ok(text) = str::from_utf8(item.body) {
            self.raw(br#","body":"#, b"\xa4body").text(text);
        } else {
            self.raw(br#","body_base64":"#, b"\xa4body");
            let body = Body::from(item.body.to_vec());
            self.encoding.encode(&body.field(self.encoding == Encoding::Json).1, &mut *self.out);
        }
        if let Some(content_type) = item.content_type {
            self.raw(br#","content_type":"#, b"\xaccontent_type").text(content_type);
        }
        self.raw(br#","client_id":"#, b"\xa9client_id").text(item.client_id);
        if let Some(expires_at_ms) = item.expires_at_ms {
            self.raw(br#","expires_at_ms":"#, b"\xadexpires_at_ms").number(expires_at_ms);
        }
        self.raw(b"}}", b"");
    }

    /// The lengths are constants, so that no `memcpy` is called.
    #[inline]
    fn raw<const J: usize, const M: usize>(
        &mut self,
        json: &[u8; J],
        msgpack: &[u8; M],
    ) -> &mut Self {
        match self.encoding {
            Encoding::Json => self.out.extend_from_slice(json),
            Encoding::MessagePack => self.out.extend_from_slice(msgpack),
        }
        self
    }

    /// Begins a map of fewer than 16 fields.
    fn map(&mut self, fields: u8) {
        self.raw(b"{", &[0x80 | fields]);
    }

    fn array(&mut self, len: usize) {
        match u32::try_from(len).expect("an envelope is shorter than 4 GiB").to_be_bytes() {
            [0, 0, 0, len @ ..16] => self.raw(b"[", &[0x90 | len]),
            [0, 0, a, b] => self.raw(b"[", &[0xdc, a, b]),
            [a, b, c, d] => self.raw(b"[", &[0xdd, a, b, c, d]),
        };
    }

    fn number(&mut self, number: u64) {
        self.encoding.encode(&number, &mut *self.out);
    }

    fn text(&mut self, text: &str) {
        self.encoding.encode(&text, &mut *self.out);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Framing;
    use crate::current::{Frame, Item, ItemContent, ItemsPush, Message, Push};

    fn by_serde(encoding: Encoding, frame: &Frame) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoding.encode(frame, &mut bytes);
        bytes
    }

    proptest! {
        #[test]
        fn the_bytes_equal_those_of_serde(
            [seq, message_seq, at_ms, applied] in prop::array::uniform4((any::<u64>(), 0..64).prop_map(|(n, by)| n >> by)),
            [conversation, sender, client_id] in prop::array::uniform3("(?s).{0,40}"),
            body in prop_oneof![any::<Vec<u8>>(), "(?s).{0,300}".prop_map(String::into_bytes)],
            (content_type, mark, expires_at_ms, duplicate) in any::<(Option<String>, Option<String>, Option<u64>, bool)>(),
            count in 0..20_usize,
        ) {
            let (conversation, sender, client_id) = (&*conversation, &*sender, &*client_id);
            let (content_type, mark) = (content_type.as_deref(), mark.as_deref());
            let plain = PlainItem {
                seq, conversation, message_seq, sender, at_ms, body: &body, content_type, client_id, expires_at_ms,
            };
            let message = Message {
                seq: message_seq, sender: sender.into(), at_ms, body: body.clone().into(), expires_at_ms,
                content_type: content_type.map(Into::into), client_id: client_id.into(), ..Message::default()
            };
            let items = vec![Item { seq, content: ItemContent::Message { conversation: conversation.into(), message } }; count];
            let push = Frame::Push(Push::Items(ItemsPush { items, tail: seq, applied, mark: mark.map(Into::into) }));
            let sent = Sent { conversation: conversation.into(), seq, at_ms, duplicate, applied };
            let sent = Frame::Outcome(message_seq, Ok(sent.into()));
            for encoding in [Encoding::Json, Encoding::MessagePack] {
                let (framing, items) = (Framing::Bare(encoding), std::iter::repeat_n(plain, count));
                prop_assert_eq!(framing.write_plain_items(items, seq, applied, mark), by_serde(encoding, &push));
                prop_assert_eq!(framing.write_frame(&sent), by_serde(encoding, &sent));
            }
        }
    }
}
