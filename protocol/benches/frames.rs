//! Benchmarks of envelope encoding and decoding, in both formats.

use bytes::BytesMut;
use divan::counter::BytesCount;
use divan::{Bencher, black_box};
use roost_protocol::{
    Encoding, Frame, Framing, Item, ItemContent, Message, QueuePage, Request, RequestKind,
    Response, SendMessage, Sent, Target, build,
};

const ENCODINGS: [Encoding; 2] = [Encoding::MessagePack, Encoding::Json];
/// Items of a page.
const PAGE: u64 = 50;

fn main() {
    divan::main();
}

fn send() -> Request {
    Request::Send(build!(SendMessage {
        target: Target::Conversation("g-0-1f4".into()),
        client_id: "a1b2c3d4-1f-2e8".into(),
        body: "x".repeat(200).into(),
    }))
}

fn request_bytes(encoding: Encoding, request: &Request) -> BytesMut {
    let mut out = BytesMut::new();
    encoding.write_request(4_711, request, false, &mut out);
    out
}

fn sent() -> Frame {
    let sent = build!(Sent {
        conversation: "g-0-1f4".into(),
        seq: 815,
        at_ms: 1_760_000_000_000,
        duplicate: false,
        applied: 90_210
    });
    Frame::Outcome(4_711, Ok(Response::Sent(sent)))
}

fn page() -> Frame {
    let item = |seq| {
        let message = build!(Message {
            seq,
            sender: "bench-1234".into(),
            at_ms: 1_760_000_000_000,
            body: "x".repeat(200).into(),
            client_id: "a1b2c3d4-1f-2e8".into()
        });
        build!(Item {
            seq,
            content: ItemContent::Message { conversation: "g-0-1f4".into(), message }
        })
    };
    let page = build!(QueuePage {
        items: (1..=PAGE).map(item).collect(),
        head: 1,
        tail: PAGE,
        more: false,
        applied: 90_210
    });
    Frame::Outcome(4_711, Ok(Response::QueuePage(page)))
}

/// A send, as a client writes it.
#[divan::bench(args = ENCODINGS)]
fn encode_send(bencher: Bencher<'_, '_>, encoding: Encoding) {
    let request = send();
    let bytes = request_bytes(encoding, &request).len();
    bencher
        .counter(BytesCount::new(bytes))
        .bench_local(|| request_bytes(encoding, black_box(&request)));
}

/// A send, as a node reads it.
#[divan::bench(args = ENCODINGS)]
fn decode_send(bencher: Bencher<'_, '_>, encoding: Encoding) {
    let bytes = request_bytes(encoding, &send());
    bencher
        .counter(BytesCount::new(bytes.len()))
        .bench_local(|| encoding.read_request(black_box(&bytes)).expect("a sound request"));
}

/// A send's reply, as a node writes it.
#[divan::bench(args = ENCODINGS)]
fn encode_sent(bencher: Bencher<'_, '_>, encoding: Encoding) {
    encode(bencher, encoding, &sent());
}

/// A send's reply, as a client reads it.
#[divan::bench(args = ENCODINGS)]
fn decode_sent(bencher: Bencher<'_, '_>, encoding: Encoding) {
    decode(bencher, encoding, &sent(), RequestKind::Send);
}

/// A page of 50 items, as a node writes it.
#[divan::bench(args = ENCODINGS)]
fn encode_page(bencher: Bencher<'_, '_>, encoding: Encoding) {
    encode(bencher, encoding, &page());
}

/// A page of 50 items, as a client reads it.
#[divan::bench(args = ENCODINGS)]
fn decode_page(bencher: Bencher<'_, '_>, encoding: Encoding) {
    decode(bencher, encoding, &page(), RequestKind::Pull);
}

fn encode(bencher: Bencher<'_, '_>, encoding: Encoding, frame: &Frame) {
    let bytes = Framing::Bare(encoding).write_frame(frame).len();
    bencher
        .counter(BytesCount::new(bytes))
        .bench_local(|| Framing::Bare(encoding).write_frame(black_box(frame)));
}

fn decode(bencher: Bencher<'_, '_>, encoding: Encoding, frame: &Frame, kind: RequestKind) {
    let bytes = Framing::Bare(encoding).write_frame(frame);
    bencher.counter(BytesCount::new(bytes.len())).bench_local(|| {
        let frame = encoding.read_frame(black_box(&bytes), &|_| Some(kind));
        frame.expect("a sound envelope").expect("a known request")
    });
}
