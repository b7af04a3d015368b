//! Encodes a push of items. A message that goes to many readers is encoded once on each thread, and then copied.
//!
//! Only an item's `seq` differs between most readers. The bytes after it are cached, and are used only for content that
//! equals the cached content. An edit, a reaction or a reader's own view therefore needs no invalidation.

use std::cell::RefCell;

use super::encoding::Encoding;
use super::plain::Writer;
use crate::current::{Item, ItemContent, ItemsPush};

/// Messages that a thread caches.
const SLOTS: usize = 256;
/// The longest encoding that is cached.
const MAX_BYTES: usize = 4 * 1024;
/// Minimum readers for a message to be cached. A direct message has two.
const MIN_READERS: u8 = 3;

thread_local! {
    static CACHE: RefCell<Cache> = const { RefCell::new(Cache(Vec::new())) };
}

/// Appends the envelope: the same bytes as its `Serialize` gives.
pub(crate) fn encode(encoding: Encoding, push: &ItemsPush, out: &mut Vec<u8>) {
    CACHE.with_borrow_mut(|cache| cache.push(encoding, push, out));
}

/// A direct-mapped cache, indexed by a hash of the conversation and message sequence.
struct Cache(Vec<Slot>);

#[derive(Default)]
struct Slot {
    /// The hash of the slot's latest message, and how often it was seen.
    key: u64,
    readers: u8,
    encoded: Option<Box<Encoded>>,
}

struct Encoded {
    encoding: Encoding,
    content: ItemContent,
    /// The encoded bytes after the item's `seq`.
    rest: Vec<u8>,
}

impl Cache {
    fn push(&mut self, encoding: Encoding, push: &ItemsPush, out: &mut Vec<u8>) {
        let ItemsPush { items, tail, applied, mark } = push;
        Writer { encoding, out }.items(
            items.iter(),
            (*tail, *applied, mark.as_deref()),
            |to, item| {
                self.item(encoding, item, to.out);
            },
        );
    }

    /// Appends an item; returns whether it came from the cache.
    fn item(&mut self, encoding: Encoding, item: &Item, out: &mut Vec<u8>) -> bool {
        let ItemContent::Message { conversation, message } = &item.content else {
            encoding.encode(item, out);
            return false;
        };
        let slot = self.slot(key(encoding, conversation, message.seq));
        let start = out.len();
        Writer { encoding, out }.item_seq(item.seq);
        if let Some(known) = &slot.encoded
            && known.encoding == encoding
            && known.content == item.content
        {
            out.extend_from_slice(&known.rest);
            return true;
        }
        let rest = out.len();
        out.truncate(start);
        encoding.encode(item, &mut *out);
        slot.readers += 1;
        if slot.readers == MIN_READERS {
            slot.readers = 0;
            if out.len() - rest <= MAX_BYTES {
                let mut message = message.clone();
                message.body = message.body.detached();
                let content = ItemContent::Message { conversation: conversation.clone(), message };
                let rest = out[rest..].to_vec();
                slot.encoded = Some(Box::new(Encoded { encoding, content, rest }));
            }
        }
        false
    }

    fn slot(&mut self, key: u64) -> &mut Slot {
        if self.0.is_empty() {
            self.0.resize_with(SLOTS, Slot::default);
        }
        let slot = &mut self.0[key as usize % SLOTS];
        if slot.key != key {
            (slot.key, slot.readers) = (key, 0);
        }
        slot
    }
}

/// FNV-1a of the conversation, plus the sequence, so that consecutive messages never share a slot.
fn key(encoding: Encoding, conversation: &str, seq: u64) -> u64 {
    let hash = conversation.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    let half = if encoding == Encoding::Json { SLOTS as u64 / 2 } else { 0 };
    hash.wrapping_add(seq).wrapping_add(half)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::current::{Message, Push, Reaction};

    const ENCODINGS: [Encoding; 2] = [Encoding::Json, Encoding::MessagePack];

    fn item(seq: u64, change: impl FnOnce(&mut Message)) -> Item {
        let mut message = Message {
            seq: 7,
            sender: "alice".into(),
            at_ms: 1,
            body: "a \"quoted\" word".into(),

            client_id: "1".into(),
            ..Message::default()
        };
        change(&mut message);
        Item { seq, content: ItemContent::Message { conversation: "g-0-1".into(), message } }
    }

    /// Whether the item came from the cache. Its bytes must be those of `Serialize`.
    fn is_cached(cache: &mut Cache, encoding: Encoding, item: &Item) -> bool {
        let (mut bytes, mut expected) = (Vec::new(), Vec::new());
        let cached = cache.item(encoding, item, &mut bytes);
        encoding.encode(item, &mut expected);
        assert_eq!(bytes, expected);
        cached
    }

    #[test]
    fn a_message_for_500_readers_is_encoded_three_times_in_each_encoding() {
        let (mut cache, mut encoded) = (Cache(Vec::new()), 0);
        for reader in 0..500_u64 {
            for encoding in ENCODINGS {
                let item = item(reader.pow(5), |_| ());
                encoded += usize::from(!is_cached(&mut cache, encoding, &item));
            }
        }
        assert_eq!(encoded, 2 * usize::from(MIN_READERS));
    }

    #[test]
    fn a_reader_who_sees_something_else_never_gets_the_cached_bytes() {
        let reacted = |mine| {
            let reactions = vec![Reaction { text: "+1".into(), count: 1, mine }];
            item(1, |message| message.reactions = reactions)
        };
        let edited = item(1, |message| message.body = vec![0xff].into());
        for encoding in ENCODINGS {
            let mut cache = Cache(Vec::new());
            for item in [item(1, |_| ()), edited.clone(), reacted(false), reacted(true)] {
                let cached = [(); 4].map(|()| is_cached(&mut cache, encoding, &item));
                assert_eq!(cached, [false, false, false, true]);
            }
        }
    }

    #[test]
    fn a_long_message_is_not_cached() {
        let long = item(1, |message| message.body = "x".repeat(MAX_BYTES).into());
        let mut cache = Cache(Vec::new());
        assert!((0..300).all(|_| !is_cached(&mut cache, Encoding::Json, &long)));
    }

    #[test]
    fn an_envelope_has_the_bytes_of_its_serialize() {
        for encoding in ENCODINGS {
            for (count, mark) in [(0, None), (1, Some("m")), (15, None), (16, None), (65_536, None)]
            {
                let items = (0..count).map(|seq| match seq % 2 {
                    0 if seq < 20 => item(seq, |_| ()),
                    _ => Item { seq, content: ItemContent::Expired },
                });
                let mark = mark.map(Into::into);
                let push =
                    ItemsPush { items: items.collect(), tail: count, applied: u64::MAX, mark };
                let (mut bytes, mut expected) = (Vec::new(), Vec::new());
                encode(encoding, &push, &mut bytes);
                encoding.encode(&Push::Items(push), &mut expected);
                assert!(bytes == expected, "{count} items in {encoding:?}");
            }
        }
    }
}
