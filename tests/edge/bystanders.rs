//! What others notice, without any policy, of one user's sign-out, heavy reads and dormant group.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use roost_config::auth::Auth;
use roost_edge::{EdgeOptions, Hub};
use roost_protocol::RequestKind as Kind;
use roost_service::limits::READS_PER_USER;
use roost_service::{Requester, Service};
use roost_storage::command::{Command, Retired};
use serde_json::json;
use tokio::sync::RwLock;
use tokio::time::{Instant, timeout};

use crate::bots::wait_for_newest_version;
use crate::cluster::Cluster;
use crate::concurrent::node_signed_token;
use crate::refusals::requested;
use crate::support::{DEADLINE, TestNode, eventually, free_address};
use crate::user_limits::outcome;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_out_repeats_no_other_users_write_in_flight_and_stops_its_own_users() {
    let nodes = Cluster::start(3).await;
    for index in 0..3 {
        wait_for_newest_version(nodes.node(index)).await;
        node_signed_token(nodes.node(index)).await;
    }
    let leader = (0..3).find(|index| nodes.node(*index).node.cluster().is_leader()).unwrap();
    let (node, cluster) = (nodes.node(leader), nodes.node(leader).node.cluster());
    let (mut ann, mut eve) = (node.client("ann", "phone").await, node.client("eve", "phone").await);
    let send = |id: &str| json!({ "to": "bob", "client_id": id, "body": id });
    for client in [&mut ann, &mut eve] {
        assert_eq!(outcome(&client.ask(2, "send", send("before")).await), "ok");
    }
    // While nothing commits, both writes are admitted, and follow the sign-out in the log.
    let paused = (nodes.pause((leader + 1) % 3).await, nodes.pause((leader + 2) % 3).await);
    let (user, at_ms) = ("eve".parse().unwrap(), cluster.unix_ms() + 1_000);
    let deadline = Instant::now() + DEADLINE;
    let signed_out =
        cluster.submit(Command::Retired(Retired::SignOut { user, device: None, at_ms }), deadline);
    for client in [&mut ann, &mut eve] {
        client.request(3, "send", send("during")).await;
        client.ask(4, "ping", json!({})).await;
    }
    // A write that is repeated would come after this one.
    let (user, device) = ("ann".parse().unwrap(), "phone".parse().unwrap());
    let last = cluster.submit(Command::Acknowledge { user, device, seq: 0 }, deadline);
    drop(paused);
    signed_out.await.unwrap();
    let (sent, last) = (ann.answer(3).await, last.await.unwrap().index);
    assert!(sent["ok"]["applied"].as_u64().is_some_and(|index| index <= last), "{sent}, {last}");
    assert_eq!(eve.end().await.0, "unauthorized");
    cluster.wait_applied(last, deadline).await.unwrap();
    assert_eq!(cluster.store().counts().messages, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_does_not_wait_behind_another_users_reads() {
    let node = TestNode::start().await;
    let auth = Auth::load(&node.keys.token, &[] as &[&Path], &[] as &[&Path]).unwrap();
    let options = EdgeOptions::on(node.address());
    let service = Service::run_local(node.node.cluster().clone(), Hub::new(), auth, options);
    let (gate, running) = (Arc::new(RwLock::new(())), Arc::new(AtomicUsize::new(0)));
    let closed = gate.write().await;
    let eve = Requester::User("eve".parse().unwrap());
    let heavy = [eve, Requester::Export].into_iter().cycle().take(80).map(|requester| {
        let (reads, gate, running) = (service.reads.clone(), gate.clone(), running.clone());
        let slow = move |_: &roost_storage::store::View<'_>| {
            running.fetch_add(1, Ordering::Relaxed);
            drop(gate.blocking_read());
            Ok(())
        };
        tokio::spawn(requester.scope(async move { reads.view(slow).await }))
    });
    let heavy: Vec<_> = heavy.collect();
    eventually("they run", async || running.load(Ordering::Relaxed) >= 2 * READS_PER_USER).await;
    let quiet = Requester::User("ann".parse().unwrap()).scope(service.reads.view(|_| Ok(())));
    timeout(DEADLINE, quiet).await.expect("it waits for the heavy readers").unwrap();
    assert_eq!(running.load(Ordering::Relaxed), 2 * READS_PER_USER);
    drop(closed);
    for read in heavy {
        read.await.unwrap().unwrap();
    }

    // Only a read in a user's share is counted for the user.
    node.client("cat", "phone").await.ask(2, "conversations", json!({})).await;
    node.http("GET", "/v1/file-usage", Some(&node.token("dan")), None).await;
    let usage = node.admin_request("GET", "/v1/usage", None).await;
    let readers = usage["users"].as_array().unwrap().iter().filter(|it| it["read_us"] != 0);
    assert_eq!(readers.count(), 2, "{usage}");
    service.jobs.stop();
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_restart_a_send_an_acknowledgement_and_a_read_mark_miss_nothing() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node_signed_token(&node).await;
    let members: Vec<_> = (0..999).map(|n| format!("member-{n}")).collect();
    let group = json!({ "kind": "group", "members": members, "client_id": "1" });
    let group =
        requested(&node, "ann", Kind::CreateConversation, group).await["conversation"].take();
    node.client("member-7", "phone").await;
    node.node.cluster().store().checkpoint().unwrap();
    let (data, keys) = node.stop().await;
    let node = TestNode::start_on(data, keys, free_address(), BTreeMap::new(), |_| {}).await;
    node.ready().await;
    let (mut ann, mut member) =
        (node.client("ann", "phone").await, node.client("member-7", "phone").await);

    let counts = async || {
        let prefetched = node.metric("roost_apply_prefetched_reads_total").await;
        (prefetched, node.metric("roost_apply_missed_reads_total").await)
    };
    let before = counts().await;
    let send = json!({ "conversation": group, "client_id": "2", "body": "hello" });
    assert_eq!(outcome(&ann.ask(2, "send", send).await), "ok");
    assert_eq!(outcome(&member.ask(2, "ack", json!({ "seq": 2 })).await), "ok");
    assert_eq!(
        outcome(&member.ask(3, "read", json!({ "conversation": group, "seq": 1 })).await),
        "ok"
    );
    let after = counts().await;
    // The node's own entries may miss.
    assert!(after.0 - before.0 >= 990.0 && after.1 - before.1 < 20.0, "{before:?}, {after:?}");
    node.node.shutdown().await;
}
