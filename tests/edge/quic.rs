//! The protocol over QUIC: framing, and how connections end.

use std::time::Duration;

use crate::support::{DEADLINE, TestNode};
use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use quinn::{Connection, ConnectionError, RecvStream, SendStream};
use roost_protocol::frame::FrameDecoder;
use roost_protocol::limits::MAX_FRAME_BYTES;
use roost_protocol::{
    Connect, Device, DeviceKind, Encoding, Frame, Ping, Push, Request, RequestKind, Response,
    SendMessage, Target, build,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

/// A raw client that does its own framing.
pub(crate) struct Client {
    connection: Connection,
    send: SendStream,
    recv: RecvStream,
    buffer: BytesMut,
}

impl Client {
    async fn open(node: &TestNode) -> Self {
        Self::on(node.quic().await).await
    }

    /// Creates a client on an established connection.
    pub(crate) async fn on(connection: Connection) -> Self {
        let (send, recv) = connection.open_bi().await.unwrap();
        Self { connection, send, recv, buffer: BytesMut::new() }
    }

    pub(crate) async fn connected(node: &TestNode, user: &str) -> Self {
        let mut client = Self::open(node).await;
        client.connect(node, user).await;
        client
    }

    /// Authenticates as this user.
    pub(crate) async fn connect(&mut self, node: &TestNode, user: &str) {
        let client = self;
        let connect = Request::Connect(build!(Connect {
            token: node.token(user).into(),
            device: build!(Device { id: "phone".into(), kind: DeviceKind::App })
        }));
        client.request(1, connect).await;
        match client.next(RequestKind::Connect).await {
            Some(Frame::Outcome(1, Ok(Response::Connected(connected)))) => {
                assert_eq!(connected.user, user);
            }
            other => panic!("{other:?}"),
        }
    }

    /// Sends a ping and awaits its reply.
    pub(crate) async fn ping(&mut self, id: u64) {
        self.request(id, Request::Ping(Ping::default())).await;
        let response = self.next(RequestKind::Ping).await;
        assert!(matches!(response, Some(Frame::Outcome(_, Ok(Response::Pong(_))))), "{response:?}");
    }

    pub(crate) async fn request(&mut self, id: u64, operation: Request) {
        let mut out = BytesMut::new();
        Encoding::MessagePack.write_request(id, &operation, true, &mut out);
        self.send.write_all(&out).await.unwrap();
    }

    /// Sends any request. Returns its response's `error` field, as an envelope.
    pub(crate) async fn ask(&mut self, id: u64, operation: &str, fields: Value) -> Value {
        #[derive(Deserialize)]
        struct Envelope {
            id: Option<u64>,
            error: Option<Value>,
        }
        let request = rmp_serde::to_vec_named(&json!({ "id": id, operation: fields })).unwrap();
        let length = u32::try_from(request.len()).unwrap().to_be_bytes();
        self.send.write_all(&[&length[..], &request].concat()).await.unwrap();
        loop {
            let frame =
                timeout(DEADLINE, self.frame()).await.unwrap().expect("an answer before the end");
            let envelope: Envelope = rmp_serde::from_slice(&frame).unwrap();
            if envelope.id == Some(id) {
                return json!({ "error": envelope.error });
            }
        }
    }

    /// The next envelope, a reply being one to `operation`; none at the end of the stream.
    pub(crate) async fn next(&mut self, operation: RequestKind) -> Option<Frame> {
        let frame = timeout(DEADLINE, self.frame()).await.expect("an envelope in time")?;
        Encoding::MessagePack.read_frame(&frame, &|_| Some(operation)).unwrap()
    }

    async fn frame(&mut self) -> Option<Bytes> {
        loop {
            if let Some(frame) = FrameDecoder.next(&mut self.buffer).unwrap() {
                return Some(frame);
            }
            let chunk = self.recv.read_chunk(usize::MAX, true).await.ok().flatten()?;
            self.buffer.extend_from_slice(&chunk.bytes);
        }
    }

    /// Whether the next envelope is a response rather than a close.
    pub(crate) async fn is_answered(&mut self) -> bool {
        let next = self.next(RequestKind::Ping).await;
        matches!(next, Some(Frame::Outcome(..)))
    }

    /// The closing push's code and the connection's.
    pub(crate) async fn end(mut self) -> (String, u64) {
        let mut code = String::new();
        while let Some(frame) = self.next(RequestKind::Ping).await {
            if let Frame::Push(Push::Closing(closing)) = frame {
                code = closing.code.to_string();
            }
        }
        match timeout(DEADLINE, self.connection.closed()).await.expect("the end in time") {
            ConnectionError::ApplicationClosed(close) => (code, close.error_code.into_inner()),
            other => panic!("{other}"),
        }
    }
}

fn send_to(user: &str, n: u64) -> Request {
    Request::Send(build!(SendMessage {
        target: Target::User(user.into()),
        client_id: format!("c{n}").into(),
        body: vec![0xff, n as u8].into()
    }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_travel_and_bytes_stay_bytes() {
    let node = TestNode::start().await;
    let mut alice = Client::connected(&node, "alice").await;
    let mut bob = Client::connected(&node, "bob").await;
    alice.request(2, send_to("bob", 1)).await;
    let Some(Frame::Push(Push::Items(push))) = bob.next(RequestKind::Ping).await else {
        panic!("no items")
    };
    assert_eq!((push.tail, push.items.len(), push.items[0].seq), (1, 1, 1));
    let roost_protocol::ItemContent::Message { message, .. } = &push.items[0].content else {
        panic!("no message")
    };
    assert_eq!((message.body.as_bytes(), message.sender.as_str()), (&[0xff, 1][..], "alice"));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_may_arrive_in_fragments() {
    let node = TestNode::start().await;
    let mut alice = Client::connected(&node, "alice").await;
    let mut out = BytesMut::new();
    Encoding::MessagePack.write_request(5, &Ping::default().into(), true, &mut out);
    for byte in out {
        alice.send.write_all(&[byte]).await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let response = alice.next(RequestKind::Ping).await;
    assert!(matches!(response, Some(Frame::Outcome(5, Ok(Response::Pong(_))))), "{response:?}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frame_that_is_too_long_is_refused_by_its_length() {
    let node = TestNode::start().await;
    let mut client = Client::connected(&node, "alice").await;
    let length = u32::try_from(MAX_FRAME_BYTES + 1).unwrap();
    client.send.write_all(&length.to_be_bytes()).await.unwrap();
    assert_eq!(client.end().await, ("frame_too_large".to_owned(), 4003));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_and_truncated_frames_end_the_connection() {
    let node = TestNode::start().await;
    let mut client = Client::open(&node).await;
    client.send.write_all(b"\x00\x00\x00\x03abc").await.unwrap();
    assert_eq!(client.end().await, ("bad_frame".to_owned(), 4003));
    let mut client = Client::open(&node).await;
    client.send.write_all(b"\x00\x00\x00\x09half").await.unwrap();
    client.send.finish().unwrap();
    assert_eq!(client.end().await, ("bad_frame".to_owned(), 4003));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_node_and_a_replaced_device_give_close_reasons() {
    let node = TestNode::start().await;
    let first = Client::connected(&node, "alice").await;
    let second = Client::connected(&node, "alice").await;
    assert_eq!(first.end().await, ("replaced".to_owned(), 4002));
    let ends = async { assert_eq!(second.end().await, ("shutting_down".to_owned(), 4000)) };
    tokio::join!(node.node.shutdown(), ends);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_has_one_stream() {
    let node = TestNode::start().await;
    let client = Client::connected(&node, "alice").await;
    // The handshake sets the stream limit, so a permitted stream would open at once.
    assert!(client.connection.open_bi().now_or_never().is_none(), "a second stream was granted");
    assert!(client.connection.open_uni().now_or_never().is_none(), "a one-way stream was granted");
    node.node.shutdown().await;
}
