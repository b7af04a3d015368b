//! Behaviour common to the built-in push senders, tested with APNs: retries, invalid tokens and leader changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::eventually;

/// Tokens, which are also their users' names.
const GOOD: &str = "600d";
const FAILING: &str = "fa11";
const DEAD: &str = "dead";

/// The settings of a sender whose service is at `url`.
pub(crate) fn sender(url: &str) -> Value {
    json!({
        "kind": "apns", "key": rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_pem(), "preview": true,
        "key_id": "ABC123DEFG", "team_id": "DEF123GHIJ", "topic": "com.shop.app", "url": url,
    })
}

#[derive(Default)]
struct Apns {
    has_recovered: AtomicBool,
    /// The token and the text of each notification that was accepted.
    accepted: Mutex<Vec<(String, Value)>>,
}

impl Apns {
    fn texts(&self, token: &str) -> Vec<Value> {
        let mut texts: Vec<_> =
            self.accepted.lock().iter().filter(|it| it.0 == token).map(|it| it.1.clone()).collect();
        // A new leader may repeat one.
        texts.dedup();
        texts
    }
}

async fn notify(
    State(apns): State<Arc<Apns>>,
    Path(token): Path<String>,
    Json(payload): Json<Value>,
) -> StatusCode {
    match token.as_str() {
        DEAD => StatusCode::GONE,
        FAILING if !apns.has_recovered.load(Ordering::SeqCst) => StatusCode::SERVICE_UNAVAILABLE,
        _ => {
            let text = payload.pointer("/aps/alert/body").cloned();
            apns.accepted.lock().extend(text.map(|text| (token, text)));
            StatusCode::OK
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failing_device_delays_nobody_and_is_notified_by_the_next_leader() {
    let apns = Arc::new(Apns::default());
    let routes = Router::new().route("/3/device/{token}", post(notify));
    let routes = routes.with_state(Arc::clone(&apns));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, routes).await });

    let mut cluster = Cluster::start(3).await;
    let node = cluster.node(cluster.follower());
    wait_for_newest_version(node).await;
    node.admin_request("PUT", "/v1/push/ios", Some(sender(&url))).await;
    for user in [FAILING, DEAD, GOOD] {
        let push = json!({ "token": user, "service": "ios" });
        let set = node.client(user, "phone").await.ask(2, "set_push", push).await;
        assert!(set["ok"].is_object(), "{set}");
    }
    let say = async |to: &str, body: &str| {
        let message = json!({ "to": to, "client_id": format!("{to}-{body}"), "body": body });
        ask(node, "alice", "send", message).await
    };
    let wrong = say(FAILING, "wrong").await;
    for user in [FAILING, DEAD, GOOD] {
        say(user, "lunch").await;
    }
    eventually("the good device is notified", async || apns.texts(GOOD) == ["lunch"]).await;
    eventually("the dead token is removed", async || {
        let shown = node.admin_request("GET", &format!("/v1/users/{DEAD}/devices"), None).await;
        shown["devices"][0]["push"].is_null()
    })
    .await;
    let tested = node.admin_request("POST", "/v1/push/ios/test", Some(json!({ "user": FAILING })));
    assert_eq!(tested.await["results"][0]["error"], "the push service returned 503");
    let shown = node.admin_request("GET", "/v1/push", None).await;
    assert!(shown["senders"][0]["name"] == "ios" && !shown.to_string().contains("PRIVATE"));

    let recall =
        json!({ "conversation": wrong["conversation"], "seq": wrong["seq"], "client_id": "r" });
    ask(node, "alice", "recall", recall).await;
    let leader = node.node.cluster().status().leader.unwrap() as usize - 1;
    cluster.kill(leader);
    apns.has_recovered.store(true, Ordering::SeqCst);
    eventually("the failing device is notified", async || !apns.texts(FAILING).is_empty()).await;
    assert_eq!(apns.texts(FAILING), ["lunch"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sender_and_a_webhook_of_the_same_name_are_removed_only_by_their_own_routes() {
    let cluster = Cluster::start(3).await;
    let (node, other) = (cluster.node(cluster.follower()), cluster.node(0));
    wait_for_newest_version(node).await;
    let remove = async |path: &str| other.http("DELETE", path, Some(&other.admin()), None).await.0;
    let (as_sender, as_webhook) = ("/v1/push/ios", "/v1/webhooks/push:ios");

    node.admin_request("PUT", as_sender, Some(sender("http://127.0.0.1:9"))).await;
    assert_eq!(remove(as_webhook).await, 404);
    assert_eq!([remove(as_sender).await, remove(as_sender).await], [200, 404]);

    node.admin_request("PUT", as_webhook, Some(json!({ "url": "http://127.0.0.1:9" }))).await;
    assert_eq!(remove(as_sender).await, 404);
    assert_eq!([remove(as_webhook).await, remove(as_webhook).await], [200, 404]);
}
