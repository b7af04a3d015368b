//! Clients that are ahead of a cluster restored from a backup.
//!
//! Alice writes to bob, and the stopped node's folder is copied. After more messages, the copy replaces the node.
//! Everything that bob's devices received after the backup belongs to a lost epoch.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use roost_client::Requests as _;
use roost_client::protocol::{
    Conversations, Item, ItemContent, ItemsPush, Pull, Push, SendMessage, Target, build,
};
use roost_client::{
    Calls as _, Client, ClientOptions, ConnectOptions, Connection, Delivery, Endpoint, Items,
    Pushes, Transport, Trust,
};
use roost_config::keys::NodeKeys;
use roost_storage::command::Command;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::{Instant, timeout};

use crate::support::{DEADLINE, TestNode, bodies, free_address, seqs};

const TRANSPORTS: [Transport; 2] = [Transport::Quic, Transport::WebSocketJson];
/// Far below the time that a request may wait for an index.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// A node and, later, its restored replacement at the same address.
struct Fixture {
    address: std::net::SocketAddr,
    backup: TempDir,
    node: TestNode,
    /// The resume token that bob got just before the backup.
    mark: Option<String>,
}

impl Fixture {
    /// Starts a node on which bob has five items and acknowledged three. `marks` enables resume tokens.
    async fn new(marks: bool) -> Self {
        let node = TestNode::start().await;
        if marks {
            submit_command(&node, Command::Activate { version: 2 }).await;
            submit_command(&node, Command::BeginEpoch { id: 1 }).await;
        }
        send_text(&node, "before", 1..=5).await;
        let mut bob = node.client("bob", "phone").await;
        bob.ask(2, "ack", json!({ "seq": 3 })).await;
        let page = bob.ask(3, "pull", json!({ "after": 3 })).await;
        let mark = page["ok"]["mark"].as_str().map(str::to_owned);
        drop(bob);

        let address = node.address();
        let (data, keys) = node.close().await;
        let backup = tempfile::tempdir().unwrap();
        copy(data.path(), backup.path());
        let node = start(data, keys, address).await;
        Self { address, backup, node, mark }
    }

    /// Replaces the node with its backup.
    async fn restore(self, marks: bool) -> TestNode {
        let (_, keys) = self.node.stop().await;
        let node = start(self.backup, keys, self.address).await;
        if marks {
            submit_command(&node, Command::BeginEpoch { id: 2 }).await;
        }
        node
    }
}

async fn start(data: TempDir, keys: NodeKeys, address: std::net::SocketAddr) -> TestNode {
    let peer_listen = free_address();
    let same = |edge: &mut roost_edge::EdgeOptions| edge.listen = address;
    let node = TestNode::start_on(data, keys, peer_listen, BTreeMap::new(), same).await;
    node.ready().await;
    node
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to);
        } else if entry.file_name() != "spare.tmp" {
            // The log removes that one as it closes.
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

async fn submit_command(node: &TestNode, command: Command) {
    node.node.cluster().submit(command, Instant::now() + DEADLINE).await.unwrap();
}

/// Alice writes to bob.
async fn send_text(node: &TestNode, what: &str, numbers: std::ops::RangeInclusive<u64>) {
    let mut alice = node.client("alice", "phone").await;
    for n in numbers {
        let message = json!({ "to": "bob", "client_id": format!("{what} {n}"), "body": format!("{what} {n}") });
        assert!(alice.ask(1 + n, "send", message).await.get("ok").is_some());
    }
}

fn options(node: &TestNode, transport: Transport) -> ConnectOptions {
    let endpoint = Endpoint::from(node.address());
    let mut options = ConnectOptions::new(endpoint, Trust::Insecure, node.token("bob"), "phone");
    options.transport = transport;
    options
}

async fn open(options: &ConnectOptions) -> (Connection, Pushes) {
    timeout(PROMPT_TIMEOUT, Connection::open(options))
        .await
        .expect("nothing is waited for")
        .unwrap()
}

fn body(item: &Item) -> &str {
    match &item.content {
        ItemContent::Message { message, .. } => message.body.text().unwrap(),
        other => panic!("{other:?}"),
    }
}

/// The next `count` items, and what came with the last of them.
async fn pushed(pushes: &mut Pushes, count: usize) -> (Vec<Item>, ItemsPush) {
    let mut items = Vec::new();
    loop {
        let push = timeout(DEADLINE, pushes.next()).await.expect("items in time").unwrap();
        let Push::Items(mut push) = push else { panic!("{push:?}") };
        items.append(&mut push.items);
        if items.len() >= count {
            return (items, push);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_with_a_resume_token_starts_over_and_then_continues() {
    for transport in TRANSPORTS {
        let fixture = Fixture::new(true).await;
        send_text(&fixture.node, "lost", 6..=9).await;
        let (bob, mut pushes) = open(&options(&fixture.node, transport)).await;
        let (items, push) = pushed(&mut pushes, 6).await;
        assert_eq!((items[0].seq, push.tail), (4, 9));
        let mut ahead = options(&fixture.node, transport);
        (ahead.after, ahead.applied, ahead.mark) = (Some(9), Some(push.applied), push.mark);
        assert!(ahead.mark.is_some());
        drop(bob);

        let node = fixture.restore(true).await;
        send_text(&node, "new", 6..=7).await;
        let (bob, mut pushes) = open(&ahead).await;
        let notice = bob.connected();
        assert_eq!(
            (notice.resumed, notice.restored, notice.head, notice.tail),
            (false, true, 1, 7)
        );
        let (items, push) = pushed(&mut pushes, 7).await;
        assert!(items.iter().map(|item| item.seq).eq(1..=7), "{transport:?}");
        assert_eq!((body(&items[4]), body(&items[5])), ("before 5", "new 6"));
        drop(bob);

        // The new items' resume token belongs to this cluster, so nothing is redelivered.
        send_text(&node, "new", 8..=8).await;
        (ahead.after, ahead.mark) = (Some(7), push.mark);
        let (bob, mut pushes) = open(&ahead).await;
        assert!(bob.connected().resumed && !bob.connected().restored);
        assert_eq!(body(&pushed(&mut pushes, 1).await.0[0]), "new 8");
        node.node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resume_token_from_before_the_backup_stays_valid() {
    let fixture = Fixture::new(true).await;
    let mark = fixture.mark.clone().expect("it gives marks");
    let node = fixture.restore(true).await;
    send_text(&node, "new", 6..=6).await;
    let mut options = options(&node, Transport::Quic);
    (options.after, options.mark) = (Some(5), Some(mark.into()));
    let (bob, mut pushes) = open(&options).await;
    assert!(bob.connected().resumed && !bob.connected().restored);
    assert_eq!(body(&pushed(&mut pushes, 1).await.0[0]), "new 6");
    node.node.shutdown().await;
}

/// Mimics a client of the first release: it accepts only consecutive items, and jumps only forward, to a reported head.
struct LegacyClient {
    newest: u64,
    got: Vec<String>,
}

impl LegacyClient {
    async fn follow(&mut self, node: &TestNode, transport: Transport, applied: u64, count: usize) {
        let mut options = options(node, transport);
        (options.after, options.applied) = (Some(self.newest), Some(applied));
        let (bob, mut pushes) = open(&options).await;
        let notice = bob.connected();
        if !notice.resumed && notice.head - 1 > self.newest {
            self.newest = notice.head - 1;
        }
        for item in pushed(&mut pushes, count).await.0 {
            assert!(item.seq <= self.newest + 1, "a gap");
            if item.seq == self.newest + 1 {
                self.newest = item.seq;
                self.got.push(body(&item).to_owned());
            }
        }
        let acked = bob.ack(self.newest).await.unwrap();
        assert_eq!(acked.cursor, self.newest, "in the client's own numbers");
        let page = bob.pull(self.newest - 1, None).await.unwrap();
        assert!(page.items.iter().map(|item| item.seq).eq([self.newest]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_without_resume_tokens_gets_new_items_once_and_in_order() {
    for (transport, marks) in [(Transport::Quic, false), (Transport::WebSocketJson, true)] {
        let fixture = Fixture::new(marks).await;
        send_text(&fixture.node, "lost", 6..=9).await;
        let applied = fixture.node.node.cluster().applied();
        let node = fixture.restore(marks).await;
        send_text(&node, "new", 6..=7).await;

        let mut bob = LegacyClient { newest: 9, got: Vec::new() };
        bob.follow(&node, transport, applied, 4).await;
        assert_eq!(bob.got, ["before 4", "before 5", "new 6", "new 7"], "{transport:?}");
        send_text(&node, "new", 8..=12).await;
        bob.follow(&node, transport, applied, 5).await;
        assert_eq!(bob.got[4..], ["new 8", "new 9", "new 10", "new 11", "new 12"]);

        // The client exited before storing any of that, and the queue has since grown past its old tail.
        send_text(&node, "new", 13..=13).await;
        let mut again = LegacyClient { newest: 9, got: Vec::new() };
        again.follow(&node, transport, 0, 1).await;
        assert_eq!(again.got, ["new 13"], "{transport:?}: after what it had acknowledged");
        node.node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reconnecting_clients_survive_a_restore() {
    let fixture = Fixture::new(true).await;
    let mut clients = Vec::new();
    for (index, transport) in TRANSPORTS.into_iter().enumerate() {
        let endpoints = vec![Endpoint::from(fixture.address)];
        let token = fixture.node.token("bob");
        let mut options =
            ClientOptions::new(endpoints, Trust::Insecure, token, &format!("device {index}"));
        options.transport = transport;
        options.max_backoff = Duration::from_millis(200);
        clients.push(Client::connect(options).await.unwrap());
    }
    send_text(&fixture.node, "lost", 6..=9).await;
    for (_, items) in &mut clients {
        assert_eq!(next(items, 9).await.last().unwrap(), "lost 9");
    }
    let node = fixture.restore(true).await;
    send_text(&node, "new", 6..=6).await;
    for (client, items) in &mut clients {
        let notice = timeout(DEADLINE, items.next()).await.expect("news in time");
        assert_eq!(notice, Some(Delivery::Skipped { after: 9, head: 1 }));
        assert_eq!(next(items, 6).await[4..], ["before 5", "new 6"]);
        let message = build!(SendMessage {
            target: Target::User("bob".into()),
            client_id: "1".into(),
            body: "live".into()
        });
        assert!(client.send(message).await.is_ok());
        assert_eq!(next(items, 1).await, ["live"]);
    }
    node.node.shutdown().await;
}

pub(crate) async fn next(items: &mut Items, count: usize) -> Vec<String> {
    let mut found = Vec::new();
    while found.len() < count {
        match timeout(DEADLINE, items.next()).await.expect("an item in time") {
            Some(Delivery::Item(item)) => found.push(body(&item).to_owned()),
            other => panic!("{other:?}"),
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_with_a_position_from_before_the_restore_does_not_wait() {
    let fixture = Fixture::new(true).await;
    send_text(&fixture.node, "lost", 6..=9).await;
    let admin = fixture.node.admin();
    let path = "/v1/users/bob/queue?after=9";
    let (_, page) = fixture.node.http("GET", path, Some(&admin), None).await;
    let (mark, applied) = (page["mark"].as_str().unwrap().to_owned(), page["applied"].as_u64());
    let node = fixture.restore(true).await;

    let (bob, _pushes) = open(&options(&node, Transport::Quic)).await;
    let asked = async {
        let pull = build!(Pull { after: 4, applied });
        let page = bob.request(pull).await.unwrap();
        assert!(page.items.iter().map(|item| item.seq).eq([5]));
        let all = build!(Conversations { applied });
        assert_eq!(bob.conversations(all).await.unwrap().conversations.len(), 1);
    };
    timeout(PROMPT_TIMEOUT, asked).await.expect("nothing is waited for");

    for (mark, expected) in [(mark.as_str(), &[1, 2, 3, 4, 5][..]), ("", &[1, 2, 3, 4, 5])] {
        let path = format!("/v1/users/bob/queue?after=4&mark={mark}");
        let (status, page) = node.http("GET", &path, Some(&admin), None).await;
        let items = page["items"].as_array().unwrap();
        assert_eq!((status, &seqs(items)[..]), (200, expected));
        assert_eq!(bodies(items)[4], "before 5");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_is_noticed_if_it_undoes_only_what_a_client_read_beyond_its_position() {
    let fixture = Fixture::new(true).await;
    let position = json!({ "after": 5, "mark": fixture.mark, "window": 0 });
    send_text(&fixture.node, "lost", 6..=7).await;
    let mut bob = fixture.node.client("bob", "phone").await;
    let list = bob.ask(2, "conversations", json!({ "mark": true })).await["ok"].take();
    let one = json!({ "conversation": list["conversations"][0]["id"], "mark": true });
    let mut marks = vec![list["mark"].clone()];
    for (id, operation) in [(3, "conversation"), (4, "history")] {
        marks.push(bob.ask(id, operation, one.clone()).await["ok"]["mark"].take());
    }
    assert!(bob.ask(5, "conversations", json!({})).await["ok"].get("mark").is_none());

    let connect = async |node: &TestNode, cache_mark: &Value| {
        let mut request = position.clone();
        request["cache_mark"] = cache_mark.clone();
        let ok =
            node.websocket().await.connect(&node.token("bob"), "phone", request).await["ok"].take();
        (ok["restored"] == true, ok["cache_valid"] == true)
    };
    for mark in &marks {
        assert_eq!(connect(&fixture.node, mark).await, (false, true));
    }
    let node = fixture.restore(true).await;
    for mark in &marks {
        assert_eq!(connect(&node, mark).await, (true, false));
    }
    assert_eq!(connect(&node, &position["mark"]).await, (false, true));
    assert_eq!(connect(&node, &Value::Null).await, (false, false));
    node.node.shutdown().await;
}
