//! Tests of tokens from an identity provider that publishes and rotates its keys.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::routing::get;
use roost_config::auth::{Grant, Rights, SigningKey};
use roost_config::keys::ClusterKeys;
use roost_storage::model::UserId;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::{TestNode, eventually, free_address};

fn key() -> SigningKey {
    let folder = tempfile::tempdir().unwrap();
    SigningKey::new(ClusterKeys::open_or_create(folder.path()).unwrap().token()).unwrap()
}

fn jwks(key: &SigningKey) -> String {
    let key = json!({ "kty": "OKP", "crv": "Ed25519", "kid": key.kid(), "x": key.public_x() });
    json!({ "keys": [key] }).to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_providers_new_key_is_looked_up_and_its_old_one_forgotten_also_after_a_restart() {
    let [old, new] = [key(), key()];
    let published = Arc::new(Mutex::new(jwks(&old)));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/jwks", listener.local_addr().unwrap());
    let shown = Arc::clone(&published);
    let route = get(move || async move { shown.lock().unwrap().clone() });
    let provider = axum::serve(listener, Router::new().route("/jwks", route));
    let provider = tokio::spawn(provider.into_future());

    let node = TestNode::start_with(|edge| edge.token_jwks = vec![url.clone()]).await;
    let status = async |key: &SigningKey| {
        let user = UserId::new("shop").unwrap();
        let grant = Grant { user, device: None, rights: Rights::Backend, ttl_s: 60 };
        let token = key.mint(&grant).unwrap();
        node.http("GET", "/v1/users/alice/queue", Some(&token), None).await.0
    };
    let accepted = async |key: &SigningKey| {
        eventually("the key is accepted", async || status(key).await == 200).await;
    };
    accepted(&old).await;
    let grant =
        Grant { user: "ann".parse().unwrap(), device: None, rights: Rights::User, ttl_s: 3_600 };
    let mut ann = node.websocket().await;
    assert!(ann.connect(&old.mint(&grant).unwrap(), "phone", json!({})).await["ok"].is_object());
    assert_eq!(status(&new).await, 401);
    *published.lock().unwrap() = jwks(&new);
    assert_eq!(status(&new).await, 200, "the first token with a new key waits for the fetch");
    assert_eq!(status(&old).await, 401);
    assert_eq!(ann.end().await.0, "unauthorized");

    // The node restarts while the provider is down.
    provider.abort();
    drop(provider.await);
    let (data, keys) = node.close().await;
    let same = |edge: &mut roost_edge::EdgeOptions| edge.token_jwks = vec![url];
    let node = TestNode::start_on(data, keys, free_address(), [].into(), same).await;
    let is_accepted = async |key: &SigningKey| {
        let token = key.mint(&grant).unwrap();
        node.websocket().await.connect(&token, "phone", json!({})).await["ok"].is_object()
    };
    eventually("the saved key is accepted", async || is_accepted(&new).await).await;
    assert!(!is_accepted(&old).await);
    node.node.shutdown().await;
}
