//! Compressed WebSocket messages.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::{DeflateDecoder, DeflateEncoder};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::{DEADLINE, TestNode};

const TAIL: [u8; 4] = [0, 0, 0xff, 0xff];
const COMPRESSED: u8 = 0x40;

/// A client that compresses every message, as browsers do.
struct Compressing(TcpStream);

impl Compressing {
    async fn open(node: &TestNode, extensions: &str) -> (Self, String) {
        let mut stream = TcpStream::connect(node.address()).await.unwrap();
        let request = format!(
            "GET /v1/ws HTTP/1.1\r\nHost: node\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
             Sec-WebSocket-Extensions: {extensions}\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap());
        }
        (Self(stream), String::from_utf8(head).unwrap())
    }

    async fn connect(node: &TestNode, user: &str) -> Self {
        let (mut client, head) =
            Self::open(node, "permessage-deflate; client_max_window_bits").await;
        assert!(head.contains("server_no_context_takeover; client_no_context_takeover"), "{head}");
        let device = json!({ "id": "laptop", "kind": "app" });
        client.send("connect", json!({ "token": node.token(user), "device": device })).await;
        assert!(!client.next("ok").await.0);
        client
    }

    async fn send(&mut self, operation: &str, fields: Value) {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(json!({ "id": 1, operation: fields }).to_string().as_bytes()).unwrap();
        encoder.flush().unwrap();
        let blocks = encoder.get_ref().strip_suffix(&TAIL).unwrap();
        let len = u16::try_from(blocks.len()).unwrap().to_be_bytes();
        // The masking key is zero.
        let frame = [&[0x81 | COMPRESSED, 0x80 | 126][..], &len, &[0; 4], blocks].concat();
        self.0.write_all(&frame).await.unwrap();
    }

    /// Whether the next envelope with this key was compressed, and the key's value.
    async fn next(&mut self, key: &str) -> (bool, Value) {
        loop {
            let first = timeout(DEADLINE, self.0.read_u8()).await.unwrap().unwrap();
            let len = match self.0.read_u8().await.unwrap() {
                126 => self.0.read_u16().await.unwrap().into(),
                127 => self.0.read_u64().await.unwrap() as usize,
                short => short.into(),
            };
            let mut payload = vec![0; len];
            self.0.read_exact(&mut payload).await.unwrap();
            let is_compressed = first & COMPRESSED != 0;
            if is_compressed {
                let mut decoder = DeflateDecoder::new(Vec::new());
                decoder.write_all(&[&payload[..], &TAIL].concat()).unwrap();
                decoder.flush().unwrap();
                payload = decoder.get_ref().clone();
            }
            let mut envelope: Value = serde_json::from_slice(&payload).unwrap_or_default();
            if let Some(found) = envelope.get_mut(key) {
                return (is_compressed, found.take());
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_items_and_pages_are_compressed_but_no_signal() {
    let node = TestNode::start().await;
    let mut ann = Compressing::connect(&node, "ann").await;
    let mut bob = Compressing::connect(&node, "bob").await;
    let mut plain = node.client("bob", "phone").await;
    let long = "All hands on deck. ".repeat(3_000);
    let mut conversation = Value::Null;
    for (body, is_long) in [("hi", false), (long.as_str(), true), (&long[..3_000], true)] {
        ann.send("send", json!({ "to": "bob", "client_id": body.len().to_string(), "body": body }))
            .await;
        conversation = ann.next("ok").await.1["conversation"].take();
        let (is_compressed, push) = bob.next("items").await;
        assert_eq!(
            (is_compressed, push["items"][0]["message"]["body"].as_str()),
            (is_long, Some(body))
        );
        assert_eq!(plain.items(1).await[0]["message"]["body"], body);
    }

    bob.send("history", json!({ "conversation": conversation })).await;
    let (is_compressed, page) = bob.next("ok").await;
    assert!(is_compressed && page["messages"].as_array().unwrap().len() == 3);

    // A call's offer has passwords.
    ann.send(
        "signal",
        json!({ "conversation": conversation, "type": "offer", "data": { "sdp": &long[..3_000] } }),
    )
    .await;
    let (is_compressed, signal) = bob.next("signal").await;
    assert!(!is_compressed && signal.to_string().len() > 3_000);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_that_inflates_too_far_or_was_not_agreed_on_ends_the_connection() {
    let node = TestNode::start().await;
    let mut ann = Compressing::connect(&node, "ann").await;
    ann.send("send", json!({ "to": "bob", "client_id": "1", "body": " ".repeat(8 << 20) })).await;
    assert_eq!(ann.next("closing").await.1["code"], "frame_too_large");

    let (mut stranger, head) = Compressing::open(&node, "x-other").await;
    assert!(!head.contains("deflate"), "{head}");
    stranger.send("ping", json!({})).await;
    assert_eq!(stranger.next("closing").await.1["code"], "bad_frame");
    node.node.shutdown().await;
}
