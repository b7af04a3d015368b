//! Tests of the WeChat official account bridge, on Raft followers and across a leader change. Callbacks are not
//! encrypted here; the tests with wechatpy cover that.

use std::sync::Arc;

use axum::routing::post;
use axum::{Json, Router};
use futures_util::future::join_all;
use parking_lot::Mutex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};

use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::{DEADLINE, TestNode, code, eventually};

const FOLLOWER: &str = "/v1/wechat/shop/followers/o1";
const OWN_USER: &str = "wx-shop-o1";

/// The settings of an account whose API is at `url`.
pub(crate) fn account(url: &str) -> Value {
    json!({
        "user": "shop", "app_id": "wx0123", "secret": "hush", "token": "signing",
        "allow_plain": true, "url": url, "skip_check": true,
    })
}

/// A mock WeChat API, which records the texts sent to followers.
struct Api(Arc<Mutex<Vec<String>>>);

impl Api {
    /// Starts it, and sets the account `shop`.
    async fn start_bridge(node: &TestNode) -> Self {
        let texts = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&texts);
        let send = move |Json(reply): Json<Value>| async move {
            recorded.lock().push(reply["text"]["content"].as_str().unwrap().to_owned());
            Json(json!({ "errcode": 0 }))
        };
        let token = async || Json(json!({ "access_token": "access", "expires_in": 7_200 }));
        let routes = Router::new()
            .route("/cgi-bin/stable_token", post(token))
            .route("/cgi-bin/message/custom/send", post(send));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async { axum::serve(listener, routes).await });
        wait_for_newest_version(node).await;
        node.admin_request("PUT", "/v1/wechat/shop", Some(account(&url))).await;
        Self(texts)
    }

    async fn assert_sent(&self, expected: &[&str]) {
        eventually("the replies", async || self.0.lock().len() >= expected.len()).await;
        assert_eq!(*self.0.lock(), expected);
    }
}

/// Posts a callback of the follower `o1`.
async fn call_once(node: &TestNode, created_s: u64, fields: &str) -> reqwest::StatusCode {
    let timestamp = jsonwebtoken::get_current_timestamp().to_string();
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, format!("{timestamp}noncesigning").as_bytes());
    let signature = data_encoding::HEXLOWER.encode(hash.as_ref());
    let url = format!(
        "http://{}/v1/wechat/shop?signature={signature}&timestamp={timestamp}&nonce=nonce",
        node.address()
    );
    let body = format!(
        "<xml><FromUserName>o1</FromUserName><CreateTime>{created_s}</CreateTime>{fields}</xml>"
    );
    let client = roost_outbound::builder().timeout(DEADLINE);
    client.build().unwrap().post(url).body(body).send().await.unwrap().status()
}

/// Retries a callback until it is committed.
async fn call(node: &TestNode, created_s: u64, fields: &str) {
    eventually("the callback is committed", async || {
        let status = call_once(node, created_s, fields).await;
        assert!(!status.is_client_error(), "{status}");
        status.is_success()
    })
    .await;
}

async fn post_text(node: &TestNode, id: u64, text: &str) {
    let fields = format!("<MsgType>text</MsgType><Content>{text}</Content><MsgId>{id}</MsgId>");
    call(node, id, &fields).await;
}

async fn send_message(node: &TestNode, to: &str, body: &str) -> Value {
    ask(node, "shop", "send", json!({ "to": to, "client_id": body, "body": body })).await
}

/// The messages that the account's user received, as `sender: text`.
async fn received(node: &TestNode) -> Vec<String> {
    let queue = node.admin_request("GET", "/v1/users/shop/queue?after=0", None).await;
    let messages = queue["items"].as_array().unwrap().iter().filter_map(|item| {
        let message = item.get("message").unwrap_or(item);
        let is_text = message["sender"] != "shop" && message["content_type"].is_null();
        let (sender, body) = (message["sender"].as_str()?, message["body"].as_str()?);
        is_text.then(|| format!("{sender}: {body}"))
    });
    messages.collect()
}

async fn wait_for_follower(node: &TestNode, field: &str, value: Value) {
    eventually(field, async || {
        node.http("GET", FOLLOWER, Some(&node.admin()), None).await.1[field] == value
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callbacks_are_stored_once_and_replies_wait_for_an_allowance_whoever_leads() {
    let mut cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let api = Api::start_bridge(cluster.node(index)).await;
    join_all((0..3).map(|n| post_text(cluster.node(n), 1, "你好"))).await;
    let node = cluster.node(index);
    assert_eq!(received(node).await, ["wx-shop-o1: 你好"]);

    let mut sent = Vec::new();
    for body in ["1", "2", "3", "4", "5"] {
        send_message(node, OWN_USER, body).await;
        sent.push(body);
        api.assert_sent(&sent).await;
    }
    wait_for_follower(node, "held", "allowance_spent".into()).await;
    send_message(node, OWN_USER, "6").await;
    let wrong = send_message(node, OWN_USER, "wrong").await;
    send_message(node, OWN_USER, "7").await;
    let recall =
        json!({ "conversation": wrong["conversation"], "seq": wrong["seq"], "client_id": "r" });
    ask(node, "shop", "recall", recall).await;
    let held = node.admin_request("GET", "/v1/wechat/shop/followers?held=true", None).await;
    assert_eq!(held["followers"][0]["waiting"], 2, "{held}");

    let leader = node.node.cluster().status().leader.unwrap() as usize - 1;
    cluster.kill(leader);
    let node = cluster.node((leader + 1) % 3);
    // A retry opens no window.
    post_text(node, 1, "你好").await;
    wait_for_follower(node, "allowance", 0.into()).await;
    post_text(node, 2, "还有吗").await;
    sent.push("6\n7");
    api.assert_sent(&sent).await;
    assert_eq!(received(node).await, ["wx-shop-o1: 你好", "wx-shop-o1: 还有吗"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bound_follower_shares_a_queue_until_the_user_is_deleted() {
    let node = TestNode::start().await;
    let api = Api::start_bridge(&node).await;
    post_text(&node, 1, "before").await;
    send_message(&node, "alice", "old").await;
    let bound = node.admin_request("PUT", FOLLOWER, Some(json!({ "user": "alice" }))).await;
    assert_eq!((&bound["user"], &bound["bound"]), (&json!("alice"), &json!(true)));
    // The retry of a callback that was stored under the other name.
    post_text(&node, 1, "before").await;
    post_text(&node, 2, "after").await;
    assert_eq!(received(&node).await, ["wx-shop-o1: before", "alice: after"]);
    send_message(&node, "alice", "new").await;
    api.assert_sent(&["new"]).await;

    node.admin_request("DELETE", "/v1/users/alice", None).await;
    eventually("the follower is gone", async || {
        node.http("GET", FOLLOWER, Some(&node.admin()), None).await.0 == 404
    })
    .await;
    post_text(&node, 3, "ignored").await;
    call(&node, 4, "<MsgType>event</MsgType><Event>subscribe</Event>").await;
    post_text(&node, 5, "afresh").await;
    let all = received(&node).await;
    assert_eq!(all.last().unwrap(), "wx-shop-o1: afresh");
    assert!(!all.iter().any(|text| text.ends_with("ignored")), "{all:?}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_reply_to_a_first_event_waits_for_a_window_and_a_refusal_is_shown() {
    let node = TestNode::start().await;
    let api = Api::start_bridge(&node).await;
    call(&node, 1, "<MsgType>event</MsgType><Event>VIEW</Event>").await;
    send_message(&node, OWN_USER, "welcome").await;
    wait_for_follower(&node, "waiting", 1.into()).await;
    post_text(&node, 2, "hello").await;
    api.assert_sent(&["welcome"]).await;

    node.admin_request("DELETE", "/v1/users/shop", None).await;
    post_text(&node, 3, "anybody?").await;
    let shown = node.admin_request("GET", "/v1/wechat", None).await;
    assert!(shown["accounts"][0]["last_error"].to_string().contains("refused"), "{shown}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_credentials_are_refused_by_name_and_good_ones_never_shown() {
    let node = TestNode::start().await;
    Api::start_bridge(&node).await;
    for (field, value) in
        [("app_id", "0123"), ("secret", ""), ("token", "a b"), ("aes_key", "short")]
    {
        let mut wrong = account("http://127.0.0.1:1");
        wrong[field] = value.into();
        let (_, refused) =
            node.http("PUT", "/v1/wechat/other", Some(&node.admin()), Some(wrong)).await;
        assert_eq!(code(&refused), "bad_request");
        assert!(refused["error"]["message"].as_str().unwrap().contains(field), "{refused}");
    }
    let shown = node.admin_request("GET", "/v1/wechat", None).await;
    assert_eq!(shown["accounts"].as_array().unwrap().len(), 1);
    assert!(!["hush", "signing"].iter().any(|secret| shown.to_string().contains(secret)));
    let unsigned = "/v1/wechat/shop?signature=0&timestamp=0&nonce=0&echostr=hi";
    assert_eq!(node.http("GET", unsigned, None, None).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signed_callback_is_stored_while_other_requests_are_turned_away() {
    let node = TestNode::start_with(|options| options.max_http_connections = 2).await;
    Api::start_bridge(&node).await;
    let feed = node.admin_request("GET", "/v1/events", None).await;
    let poll = format!(
        "GET /v1/events?after={}&wait=60s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\n\r\n",
        feed["next"].as_str().unwrap(),
        node.admin()
    );
    let mut polls = Vec::new();
    while node.http("GET", "/v1/wechat/shop?signature=0", None, None).await.0 != 503 {
        assert!(polls.len() < 100, "the places are never taken");
        let mut stream = TcpStream::connect(node.address()).await.unwrap();
        stream.write_all(poll.as_bytes()).await.unwrap();
        polls.push(stream);
    }
    let text = "<MsgType>text</MsgType><Content>hi</Content><MsgId>1</MsgId>";
    assert_eq!(call_once(&node, 1, text).await, 200);
    drop(polls);
    node.node.shutdown().await;
}
