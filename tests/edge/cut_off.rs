//! A node that is cut off from the cluster ends all waiting requests and sessions.

use serde_json::{Value, json};
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;

use crate::cluster::Cluster;
use crate::events::feed_cursor;
use crate::support::{JsonClient, TestNode, code, eventually};

/// Checks that an idle session, a long poll and an event stream all end after `fault`, each with the advice to retry.
async fn assert_all_end<T>(node: &TestNode, fault: impl Future<Output = T>) -> T {
    let mut idle = node.client("alice", "phone").await;
    let (token, path) =
        (node.backend_token(), format!("/v1/events?after={}", feed_cursor(node).await));
    let mut request = format!("ws://{}{path}", node.address()).into_client_request().unwrap();
    request.headers_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    let mut stream = JsonClient::from_socket(connect_async(request).await.unwrap().0);

    let poll = format!("{path}&wait=60s");
    let ((status, polled), fault) =
        tokio::join!(node.http("GET", &poll, Some(&token), None), fault);
    assert_eq!((status, code(&polled)), (503, "not_available"));
    assert_eq!(idle.end().await, ("shutting_down".to_owned(), 4000));
    let mut last = Value::Null;
    while last["error"].is_null() {
        last = stream.next().await.unwrap();
    }
    assert_eq!((code(&last), stream.end().await.1), ("not_available", 1013));
    fault
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_without_a_quorum_serves_only_administration_until_it_has_one() {
    let cluster = Cluster::start(2).await;
    let node = cluster.node(0);
    let paused = assert_all_end(node, cluster.pause(1)).await;

    // During an election, a client that gives its queue position would be admitted.
    let (mut client, token) = (node.websocket().await, node.token("alice"));
    let refused = client.connect(&token, "phone", json!({ "after": 0 })).await;
    assert_eq!((code(&refused), &refused["error"]["retry"]), ("not_available", &json!(true)));
    let status = node.admin_request("GET", "/v1/cluster", None).await;
    assert_eq!(status["warnings"][0]["code"], "voter_not_serving", "{status}");
    assert_eq!(node.http("GET", "/healthz", None, None).await.0, 200);

    drop(paused);
    eventually("it is ready", async || node.http("GET", "/readyz", None, None).await.0 == 200)
        .await;
    node.client("alice", "phone").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_node_ends_pending_feed_requests() {
    let cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let path = format!("/v1/cluster/nodes/{}", index + 1);
    let removal = cluster.node((index + 1) % 3).admin_request("DELETE", &path, None);
    Box::pin(assert_all_end(cluster.node(index), removal)).await;
}
