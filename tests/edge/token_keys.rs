//! Token keys when a node joins, is removed, or has no valid key left.

use futures_util::future::join_all;
use serde_json::json;

use crate::cluster::Cluster;
use crate::concurrent::{connect, node_signed_token};
use crate::support::{TestNode, code, eventually};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_nodes_key_stays_valid_until_its_retirement_is_asked_for() {
    let cluster = Cluster::start(3).await;
    let tokens = join_all([0, 1, 2].map(|index| node_signed_token(cluster.node(index)))).await;
    let (node, (token, kid)) = (cluster.node(0), &tokens[2]);
    let removed = node.admin_request("DELETE", "/v1/cluster/nodes/3", None).await;
    assert_eq!(removed["token_keys"], json!([{ "kid": kid, "retired": false }]));
    assert!(connect(node, token).await["ok"].is_object());
    let removed = node.admin_request("DELETE", "/v1/cluster/nodes/3?retire_keys=true", None).await;
    assert_eq!(removed["token_keys"], json!([{ "kid": kid, "retired": true }]));
    assert_eq!(code(&connect(node, token).await), "unauthorized");

    // A node that removes itself. The key that all nodes share stays valid.
    let (token, kid) = &tokens[1];
    let path = "/v1/cluster/nodes/2?retire_keys=true";
    let removed = cluster.node(1).admin_request("DELETE", path, None).await;
    assert_eq!(removed["token_keys"], json!([{ "kid": kid, "retired": true }]));
    node.ready().await;
    assert_eq!(code(&connect(node, token).await), "unauthorized");
    for token in [&tokens[0].0, &node.token("ann")] {
        assert!(connect(node, token).await["ok"].is_object());
    }
    let never = "/v1/cluster/nodes/9?retire_keys=true";
    assert_eq!(node.http("DELETE", never, Some(&node.admin()), None).await.0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joining_node_never_calls_another_nodes_token_invalid() {
    let mut cluster = Cluster::start(2).await;
    let (token, _) = node_signed_token(cluster.node(0)).await;
    let peer_addr = cluster.start_another(3).await;
    let joining = cluster.node(2);
    let refused = connect(joining, &token).await;
    assert_eq!((code(&refused), &refused["error"]["retry"]), ("not_available", &json!(true)));
    // A user's token that is recognized gets 403 here.
    let status = async |token: &str| joining.http("GET", "/v1/events", Some(token), None).await.0;
    assert_eq!(status(&token).await, 503);
    assert_eq!(status("not.a.token").await, 401);

    let new = Some(json!({ "node": 3, "peer_addr": peer_addr }));
    let recognized = eventually("the token is recognized", async || {
        let status = status(&token).await;
        assert_ne!(status, 401);
        status == 403
    });
    tokio::join!(cluster.node(0).admin_request("POST", "/v1/cluster/nodes", new), recognized);
    let other = TestNode::start().await;
    let foreign = other.token("ann");
    eventually("another cluster's token is invalid", async || status(&foreign).await == 401).await;
    other.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_keys_are_all_retired_issues_tokens_with_a_new_one() {
    let cluster = Cluster::start(2).await;
    let [node, other] = [0, 1].map(|index| cluster.node(index));
    node_signed_token(other).await;
    let (mut token, _) = node_signed_token(node).await;
    let admin = crate::revocation::own_admin(other);
    let retire = async |kid: &str| {
        let path = format!("/v1/token-keys/{kid}");
        assert_eq!(node.http("DELETE", &path, Some(&admin), None).await.0, 200);
        node.ready().await;
    };
    retire(&node.keys.token.kid).await;
    for _ in 0..2 {
        retire(&jsonwebtoken::decode_header(&token).unwrap().kid.unwrap()).await;
        assert_eq!(code(&connect(other, &token).await), "unauthorized");
        let (status, issued) =
            node.http("POST", "/v1/tokens", Some(&admin), Some(json!({ "user": "ann" }))).await;
        assert_eq!(status, 201, "{issued}");
        issued["token"].as_str().unwrap().clone_into(&mut token);
        assert!(connect(other, &token).await["ok"].is_object());
        // The command line on that machine, and the node after a restart, read the key's file.
        let local = crate::revocation::own_admin(node);
        assert_eq!(other.http("GET", "/v1/policies", Some(&local), None).await.0, 200);
    }
}
