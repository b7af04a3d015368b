//! Delivery to enough clients to trigger batched wake-ups and delayed acknowledgements.

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::support::{JsonClient, NEVER, TestNode, bodies, eventually, seqs};

const READERS: usize = 80;

/// Sends a message to a group.
async fn send(sender: &mut JsonClient, group: &Value, number: u64) {
    let text = number.to_string();
    let message = json!({ "conversation": group, "client_id": text, "body": text });
    assert_eq!(sender.ask(number, "send", message).await["ok"]["seq"], number);
}

/// The items that a reader received.
#[derive(Default)]
struct Received {
    items: Vec<Value>,
    /// The sequences of the acknowledgements that have no response yet. Each is also its request's ID.
    unanswered: Vec<u64>,
}

impl Received {
    /// Takes the next envelope, and acknowledges a push without waiting.
    async fn read_next(&mut self, reader: &mut JsonClient) {
        let envelope = reader.next().await.unwrap();
        if let Some(id) = envelope["id"].as_u64() {
            assert_eq!(self.unanswered.remove(0), id);
            assert!(envelope["ok"]["cursor"].as_u64().unwrap() >= id);
            return;
        }
        self.items.extend(envelope["items"]["items"].as_array().unwrap().iter().cloned());
        let seq = *seqs(&self.items).last().unwrap();
        reader.request(seq, "ack", json!({ "seq": seq })).await;
        self.unanswered.push(seq);
    }

    /// Reads up to the message with this body.
    async fn read_until(reader: &mut JsonClient, last: &str) -> Self {
        let mut received = Self::default();
        while bodies(&received.items).last() != Some(&last) {
            received.read_next(reader).await;
        }
        received
    }
}

/// A sender, its group, and the other members, all connected.
async fn group(node: &TestNode) -> (JsonClient, Value, Vec<JsonClient>) {
    let members: Vec<_> = (0..READERS).map(|n| format!("u{n}")).collect();
    let readers = join_all(members.iter().map(|user| node.client(user, "phone"))).await;
    let mut sender = node.client("alice", "phone").await;
    let group = json!({ "kind": "group", "members": members, "client_id": "g" });
    let created = sender.ask(2, "create_conversation", group).await;
    (sender, created["ok"]["conversation"].clone(), readers)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_busy_group_gets_each_message_once_and_each_acknowledgement_is_answered() {
    let node = TestNode::start_with(|edge| edge.poll_interval = NEVER).await;
    let (mut sender, group, mut readers) = group(&node).await;
    let sending = async {
        for number in 1..=30 {
            send(&mut sender, &group, number).await;
        }
    };
    let reading = join_all(readers.iter_mut().map(async |reader| {
        let mut received = Received::read_until(reader, "30").await;
        assert!(seqs(&received.items).into_iter().eq(1..=received.items.len() as u64));
        assert_eq!(bodies(&received.items), (1..=30).map(|n| n.to_string()).collect::<Vec<_>>());
        // Nothing follows the last one, so only a timer can release it.
        while !received.unanswered.is_empty() {
            received.read_next(reader).await;
        }
    }));
    tokio::join!(sending, reading);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_acknowledgement_counts_although_its_client_leaves_at_once() {
    let node = TestNode::start().await;
    let (mut sender, group, readers) = group(&node).await;
    let leaving = join_all(readers.into_iter().map(async |mut reader| {
        let received = Received::read_until(&mut reader, "1").await;
        reader.socket.close(None).await.unwrap();
        while reader.next().await.is_some() {}
        received.items.len()
    }));
    let ((), tails) = tokio::join!(send(&mut sender, &group, 1), leaving);
    for (n, tail) in tails.into_iter().enumerate() {
        eventually("the cursor is stored", async || {
            let (mut client, token) = (node.websocket().await, node.token(&format!("u{n}")));
            client.connect(&token, "phone", json!({ "window": 0 })).await["ok"]["cursor"] == tail
        })
        .await;
    }
    node.node.shutdown().await;
}
