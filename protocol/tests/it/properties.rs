//! Property tests over arbitrary envelopes and bytes.

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use roost_protocol::frame::{FrameDecoder, FrameTooLarge, HEADER_BYTES, split_frame};
use roost_protocol::limits::MAX_FRAME_BYTES;
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    Body, CloseCode, DecodeError, Encoding, ErrorCode, Frame, Item, ItemContent, ItemsPush,
    Message, Push, QueuePage, Reaction, Request, RequestKind, Response, SendMessage, Target, build,
};

use crate::golden::{ENCODINGS, FRAMES, REQUESTS, answered, frame_bytes, request_bytes};

fn id() -> impl Strategy<Value = String> {
    "\\PC{1,16}".prop_filter("1 to 64 bytes", |id| (1..=64).contains(&id.len()))
}

fn body() -> impl Strategy<Value = Body> {
    prop_oneof![
        any::<String>().prop_map(Body::from),
        proptest::collection::vec(any::<u8>(), 0..300).prop_map(Body::from),
    ]
}

/// A message that has only its rarely used fields.
fn details() -> impl Strategy<Value = Message> {
    let data = proptest::collection::btree_map(any::<String>(), any::<String>(), 0..3);
    (any::<Option<u64>>(), proptest::collection::vec(id(), 0..3), data, any::<[bool; 3]>())
        .prop_map(|(reply_to, mentions, data, [silent, system, mine])| {
            let reaction =
                |text: &String| build!(Reaction { text: text.into(), count: u32::MAX, mine });
            let reactions = mentions.iter().map(reaction).collect();
            let mentions = mentions.into_iter().map(Into::into).collect();
            let data = data.into_iter().map(|(name, text)| (name.into(), text.into())).collect();
            build!(Message {
                reply_to,
                mentions,
                data,
                silent,
                system,
                edited_at_ms: reply_to,
                reactions
            })
        })
}

fn message() -> impl Strategy<Value = Message> {
    let times = (any::<[u64; 2]>(), any::<Option<u64>>());
    (times, [id(), id()], body(), proptest::option::of(id()), details()).prop_map(
        |(([seq, at_ms], expires_at_ms), [sender, client_id], body, content_type, details)| {
            build!(Message {
                seq,
                sender: sender.into(),
                at_ms,
                body,
                content_type: content_type.map(Into::into),
                client_id: client_id.into(),
                expires_at_ms,
                ..details
            })
        },
    )
}

fn item() -> impl Strategy<Value = Item> {
    (any::<u64>(), id(), message()).prop_map(|(seq, conversation, message)| {
        build!(Item {
            seq,
            content: ItemContent::Message { conversation: conversation.into(), message }
        })
    })
}

proptest! {
    #[test]
    fn any_send_is_read_back(number: u64, to in id(), client_id in id(), body in body(), ttl_ms: Option<u64>) {
        let operation = Request::Send(build!(SendMessage { target: Target::User(to.into()), client_id: client_id.into(), body, ttl_ms }));
        let request = (number, operation);
        for encoding in ENCODINGS {
            let bytes = request_bytes(encoding, &request);
            prop_assert_eq!(encoding.read_request(&bytes), Ok(request.clone()));
        }
    }

    #[test]
    fn any_page_is_read_back(number: u64, items in proptest::collection::vec(item(), 0..5)) {
        let page = build!(QueuePage { items: items.clone(), head: 1, tail: u64::MAX, more: true, applied: number });
        let reply = Frame::Outcome(number, Ok(Response::QueuePage(page)));
        let push = Frame::Push(Push::Items(build!(ItemsPush { items, tail: 0, applied: number })));
        for encoding in ENCODINGS {
            for frame in [&reply, &push] {
                let bytes = frame_bytes(encoding, frame);
                let read = encoding.read_frame(&bytes, &|_| Some(RequestKind::Pull));
                prop_assert_eq!(read.as_ref(), Ok(&Some(frame.clone())));
            }
        }
    }

    #[test]
    fn no_item_is_longer_than_its_bound(item in item()) {
        let bound = item.encoded_bound();
        prop_assert!(bound <= item.encoded_max());
        let push = |items| Frame::Push(Push::Items(build!(ItemsPush { items, tail: 1, applied: 1 })));
        for encoding in ENCODINGS {
            let empty = frame_bytes(encoding, &push(vec![])).len();
            prop_assert!(frame_bytes(encoding, &push(vec![item.clone()])).len() <= empty + bound);
        }
    }

    #[test]
    fn nonsense_is_refused_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        for encoding in ENCODINGS {
            let _ = encoding.read_request(&bytes);
            let _ = encoding.read_frame(&bytes, &|_| Some(RequestKind::Pull));
        }
    }

    #[test]
    fn damaged_envelopes_are_decoded_without_a_panic(
        which: prop::sample::Index, at: prop::sample::Index, byte: u8, cut: prop::sample::Index,
    ) {
        for encoding in ENCODINGS {
            let mut bytes = request_bytes(encoding, &which.get(&REQUESTS).1).to_vec();
            let offset = at.index(bytes.len());
            bytes[offset] = byte;
            let _ = encoding.read_request(&bytes);
            let _ = encoding.read_request(&bytes[..cut.index(bytes.len())]);
            let (name, frame) = which.get(&FRAMES);
            let mut bytes = frame_bytes(encoding, frame).to_vec();
            let offset = at.index(bytes.len());
            bytes[offset] = byte;
            let _ = encoding.read_frame(&bytes, &|_| answered(name));
            let _ = encoding.read_frame(&bytes[..cut.index(bytes.len())], &|_| answered(name));
        }
    }

    #[test]
    fn frames_are_cut_wherever_reads_end(sizes in proptest::collection::vec(1usize..50, 1..200)) {
        let mut stream = BytesMut::new();
        for (_, (id, request)) in &*REQUESTS {
            Encoding::MessagePack.write_request(*id, request, true, &mut stream);
        }
        let (mut buffer, mut read) = (BytesMut::new(), Vec::new());
        for size in sizes.into_iter().cycle() {
            let part = stream.split_to(size.min(stream.len()));
            if part.is_empty() {
                break;
            }
            buffer.extend_from_slice(&part);
            while let Some(frame) = FrameDecoder.next(&mut buffer).unwrap() {
                read.push(Encoding::MessagePack.read_request(&frame).unwrap());
            }
        }
        let expected: Vec<_> = REQUESTS.iter().map(|(_, request)| request.clone()).collect();
        prop_assert_eq!(read, expected);
    }
}

#[test]
fn every_kind_of_item_and_summary_keeps_its_bound() {
    let (mut items, mut shown) = (Vec::new(), None);
    for (name, frame) in &*FRAMES {
        match frame {
            Frame::Push(Push::Items(push)) => items.extend(&push.items),
            Frame::Outcome(_, Ok(Response::ConversationShown(it)))
                if name == "reply_conversation" =>
            {
                shown = Some(it.conversation.clone());
            }
            _ => {}
        }
    }
    assert!(items.len() > 10);
    for item in items {
        let json = serde_json::to_vec(item).unwrap();
        assert!(json.len() <= item.encoded_bound(), "{}", item.kind());
    }
    let longest = |text: &str| roost_protocol::CompactString::from(text.repeat(64));
    let last = build!(Message {
        seq: u64::MAX,
        sender: longest("\u{1}"),
        at_ms: u64::MAX,
        body: vec![0xff; 1_000].into(),
        content_type: Some(longest("\"")),
        client_id: longest("\\"),
        expires_at_ms: Some(u64::MAX)
    });
    let summary = build!(roost_protocol::ConversationSummary {
        id: longest("\n"),
        name: Some(longest("\u{1f}")),
        tail: u64::MAX,
        read: u64::MAX,
        unread: u64::MAX,
        last: Some(last.clone()),
        ..shown.unwrap()
    });
    assert!(serde_json::to_vec(&summary).unwrap().len() <= summary.encoded_bound());
    let content = ItemContent::Edit { conversation: longest("\u{2}"), message: last };
    let item = build!(Item { seq: u64::MAX, content });
    assert!(serde_json::to_vec(&item).unwrap().len() <= item.encoded_bound());
}

#[test]
fn a_page_cut_by_bounds_fits_into_a_frame() {
    let message = build!(Message { body: "\u{1}".repeat(60_000).into() });
    let content = ItemContent::Message { conversation: "c".into(), message };
    let items: Vec<_> =
        (1..=500).map(|seq| build!(Item { seq, content: content.clone() })).collect();
    let count = MAX_PAGE_BYTES / (items[499].encoded_bound() + 1);
    assert!((1..500).contains(&count));
    let items = items[..count].to_vec();
    let page = build!(QueuePage {
        items,
        head: 1,
        tail: 500,
        more: true,
        applied: u64::MAX,
        mark: Some("x".repeat(64).into())
    });
    let frame = Frame::Outcome(u64::MAX, Ok(Response::QueuePage(page)));
    for encoding in ENCODINGS {
        assert!(frame_bytes(encoding, &frame).len() <= MAX_FRAME_BYTES);
    }
}

#[test]
fn a_frame_over_the_limit_is_refused_before_allocation() {
    let len = MAX_FRAME_BYTES + 1;
    let mut buffer = BytesMut::from(&u32::try_from(len).unwrap().to_be_bytes()[..]);
    let capacity = buffer.capacity();
    assert_eq!(FrameDecoder.next(&mut buffer), Err(FrameTooLarge { len }));
    assert_eq!(buffer.capacity(), capacity);
    let mut buffer = BytesMut::from(&[0xff; 4][..]);
    assert!(FrameDecoder.next(&mut buffer).is_err());
}

#[test]
fn a_frame_of_the_longest_length_is_read() {
    let mut bytes = u32::try_from(MAX_FRAME_BYTES).unwrap().to_be_bytes().to_vec();
    bytes.resize(HEADER_BYTES + MAX_FRAME_BYTES, 7);
    let frame = FrameDecoder.next(&mut BytesMut::from(&bytes[..])).unwrap().unwrap();
    assert_eq!(frame.len(), MAX_FRAME_BYTES);
    assert_eq!(split_frame(&mut Bytes::from(bytes)).unwrap().unwrap(), frame);
}

#[test]
fn deep_nesting_is_read_over_or_refused_without_a_panic() {
    for depth in [10, 1_000, 100_000] {
        let json =
            format!(r#"{{"id":1,"x":{}{},"ping":{{}}}}"#, "[".repeat(depth), "]".repeat(depth));
        let _ = Encoding::Json.read_request(json.as_bytes());
        let json = format!(r#"{{"id":1,"ping":{}{}}}"#, "[".repeat(depth), "]".repeat(depth));
        let _ = Encoding::Json.read_request(json.as_bytes());
        let mut msgpack = b"\x82\xa2id\x01\xa4ping".to_vec();
        msgpack.extend(std::iter::repeat_n(0x91, depth));
        msgpack.push(0xc0);
        let read = Encoding::MessagePack.read_request(&msgpack);
        assert!(read.is_err(), "{depth}");
    }
}

#[test]
fn announced_lengths_that_are_not_there_cost_nothing() {
    // A map, an array, a text, binary and an extension of 4 GiB each.
    for marker in [0xdf, 0xdd, 0xdb, 0xc6, 0xc9] {
        let mut frame = b"\x82\xa2id\x01\xa4pull\x81\xa5after".to_vec();
        frame.extend([marker, 0xff, 0xff, 0xff, 0xff, 0x01]);
        let read = Encoding::MessagePack.read_request(&frame);
        assert!(matches!(read, Err(DecodeError::BadFrame(_))), "{marker:x}: {read:?}");
    }
}

#[test]
fn messagepack_of_other_writers_is_read() {
    let refused = |bytes: &[u8]| Encoding::MessagePack.read_request(bytes).unwrap_err();
    // {"id": int32 7, "ack": {"seq": int64 41}}: signed types, as some writers choose.
    let mut signed = b"\x82\xa2id\xd2\x00\x00\x00\x07\xa3ack\x81\xa3seq\xd3".to_vec();
    signed.extend(41_i64.to_be_bytes());
    let ack = build!(roost_protocol::Ack { seq: 41 });
    let expected = (7, Request::Ack(ack));
    assert_eq!(Encoding::MessagePack.read_request(&signed), Ok(expected));
    // {"id": 7, 5: 6, nil: [], "ping": nil}: keys that are no text are unknown fields.
    let odd = b"\x84\xa2id\x07\x05\x06\xc0\x90\xa4ping\xc0";
    assert!(Encoding::MessagePack.read_request(odd).is_ok());
    // {"id": 7, "ack": {"seq": -1}} and an extension in its place.
    for seq in [&b"\xff"[..], b"\xd4\x01\x00"] {
        let bytes = [b"\x82\xa2id\x07\xa3ack\x81\xa3seq", seq].concat();
        let DecodeError::Refused { id, code, message, .. } = refused(&bytes) else { panic!() };
        assert_eq!((id, code), (7, ErrorCode::BadRequest));
        assert!(message.contains("`seq`"));
    }
    // Bytes after the envelope.
    assert!(matches!(refused(b"\x82\xa2id\x07\xa4ping\xc0\xc0"), DecodeError::BadFrame(_)));
}

#[test]
fn codes_and_texts_name_each_other() {
    for code in ErrorCode::ALL {
        assert_eq!(ErrorCode::from_text(code.as_str()), *code);
    }
    assert_eq!(ErrorCode::from_text("teapot"), ErrorCode::Other);
    let retried: Vec<_> =
        ErrorCode::ALL.iter().filter(|code| code.retry()).map(|code| code.as_str()).collect();
    let expected = ["rate_limited", "overloaded", "not_available", "deadline_exceeded", "internal"];
    assert_eq!(retried, expected);
    for code in CloseCode::ALL {
        assert_eq!(CloseCode::from_text(code.as_str()), Some(*code));
        let same_number = CloseCode::from_number(u64::from(code.number())).unwrap();
        assert_eq!(same_number.reconnect(), code.reconnect());
    }
}

#[test]
fn debug_output_shows_neither_bodies_nor_tokens() {
    for (name, request) in &*REQUESTS {
        let text = format!("{request:?}");
        assert!(!text.contains("signature") && !text.contains("\"hi\""), "{name}: {text}");
    }
}
