//! The lazy lane: acknowledgements and read marks share log entries with other requests.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use crate::support::TestNode;

/// A tick may end a wait early, so one round in this many must share its entry.
const ROUNDS: u64 = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lazy_requests_share_the_entry_of_the_next_send_and_need_none() {
    let node = TestNode::start().await;
    let mut ann = node.client("ann", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let message = |number: u64| json!({"to": "bob", "client_id": number.to_string(), "body": "hi"});
    let conversation = ann.ask(2, "send", message(0)).await["ok"]["conversation"].clone();
    let mut has_shared = false;
    for round in 1..=ROUNDS {
        let seq = bob.items(1).await.pop().unwrap()["seq"].clone();
        bob.request(2, "ack", json!({"seq": seq, "lazy": true})).await;
        let read = json!({"conversation": conversation, "seq": round, "lazy": true});
        bob.request(3, "read", read).await;
        // Longer than a request without `lazy` may wait.
        sleep(Duration::from_millis(120)).await;
        let sent = ann.ask(2, "send", message(round)).await;
        let (acked, read) = (bob.answer(2).await, bob.answer(3).await);
        assert_eq!((&acked["ok"]["cursor"], &read["ok"]["seq"]), (&seq, &json!(round)));
        has_shared = [acked, read].iter().all(|it| it["ok"]["applied"] == sent["ok"]["applied"]);
        if has_shared {
            break;
        }
    }
    assert!(has_shared);

    let alone = json!({"conversation": conversation, "seq": 2, "lazy": true});
    assert!(bob.ask(4, "read", alone).await["ok"]["seq"].as_u64() >= Some(2));
    node.node.shutdown().await;
}
