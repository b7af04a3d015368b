//! What a token has opened ends with the token: connections, feeds, transfers, links and consoles.

use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use reqwest::{Body, Method, RequestBuilder};
use roost_config::auth::{Grant, LEEWAY_MS, Rights, SigningKey};
use roost_config::keys::TokenKeys;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;

use crate::attachments::try_upload;
use crate::cluster::Cluster;
use crate::concurrent::node_signed_token;
use crate::events::feed_cursor;
use crate::issuers::issue;
use crate::pages::redeem_link;
use crate::support::{DEADLINE, JsonClient, TestNode, code, eventually, within};

fn grant(name: &str, rights: Rights) -> Grant {
    Grant { user: name.parse().unwrap(), device: None, rights, ttl_s: 3_600 }
}

/// A token of the key that all nodes share.
fn shared_token(node: &TestNode, name: &str, rights: Rights) -> String {
    SigningKey::new(&node.keys.token).unwrap().mint(&grant(name, rights)).unwrap()
}

/// An administrator's token that outlasts the shared key.
pub(crate) fn own_admin(node: &TestNode) -> String {
    let key = SigningKey::new(&TokenKeys::of_node(node.data()).unwrap()).unwrap();
    key.mint(&grant("ops", Rights::Admin)).unwrap()
}

/// A token for Ann that outlasts the shared key: that neither signs it, nor the token that requests it.
async fn lasting_token(node: &TestNode) -> String {
    node_signed_token(node).await;
    let request = Some(json!({ "user": "ann" }));
    let (_, created) = node.http("POST", "/v1/tokens", Some(&own_admin(node)), request).await;
    created["token"].as_str().unwrap().to_owned()
}

async fn administer(node: &TestNode, method: &str, path: &str, body: Option<Value>) {
    let (status, response) = node.http(method, path, Some(&own_admin(node)), body).await;
    assert!(status < 300, "{method} {path}: {response}");
}

pub(crate) async fn retire_shared_key(node: &TestNode) {
    administer(node, "DELETE", &format!("/v1/token-keys/{}", node.keys.token.kid), None).await;
}

async fn send(node: &TestNode, to: &str, body: &str) {
    let send = json!({ "to": to, "client_id": rand::random::<u64>().to_string(), "body": body });
    administer(node, "POST", "/v1/users/writer/requests", Some(json!({ "send": send }))).await;
}

async fn open_feed(node: &TestNode, token: &str) -> JsonClient {
    let mut request = format!("ws://{}/v1/events", node.address()).into_client_request().unwrap();
    request.headers_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    JsonClient::from_socket(connect_async(request).await.unwrap().0)
}

/// Reads until the node closes, and returns the last frame. Nothing may have the text "secret".
async fn read_to_end(mut client: JsonClient, what: &str) -> String {
    let mut last = String::new();
    while let Some(frame) = client.next().await {
        last = frame.to_string();
        assert!(!last.contains("secret"), "{what}: {last}");
    }
    last
}

async fn assert_ends(client: JsonClient, what: &str) {
    let last = read_to_end(client, what).await;
    assert!(last.contains("unauthorized"), "{what}: {last}");
}

fn request(node: &TestNode, method: Method, path: &str, token: &str) -> RequestBuilder {
    let url = format!("http://{}{path}", node.address());
    roost_outbound::builder()
        .build()
        .unwrap()
        .request(method, url)
        .bearer_auth(token)
        .timeout(DEADLINE)
}

/// What happens to the reader's node around a revocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    None,
    /// It gets what precedes the revocation together with what follows it.
    Lags,
    /// It lags, and the others change their leader.
    LagsAcrossHandover,
    /// It leads and hangs, so that the others elect a new leader.
    IsDeposed,
}

/// Repeats an administrator's request until it succeeds, as after an election.
async fn insist(node: &TestNode, method: &str, path: &str, body: Option<Value>) {
    eventually(path, async || {
        let (status, response) =
            node.http(method, path, Some(&own_admin(node)), body.clone()).await;
        if status < 300 { Ok(()) } else { Err(response) }
    })
    .await;
}

/// Guarantee 23. `ROOST_TEST_SEED` chooses the moments. Five consecutive seeds pair each revocation with each fault.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_after_a_revocation_reaches_a_connection_or_a_feed_at_lagging_nodes_and_across_elections()
 {
    let seed = std::env::var("ROOST_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut rng = StdRng::seed_from_u64(seed);
    let cluster = Cluster::start(3).await;
    for index in 0..3 {
        node_signed_token(cluster.node(index)).await;
    }
    let retirement = format!("/v1/token-keys/{}", cluster.node(0).keys.token.kid);
    let group = json!({ "kind": "group", "members": ["writer", "u0", "u1", "u2", "u3", "u4"] });
    let group = cluster.node(0).admin_request("POST", "/v1/conversations", Some(group)).await;
    let messages =
        format!("/v1/conversations/{}/messages", group["conversation"].as_str().unwrap());
    let mut faults =
        [Fault::None, Fault::Lags, Fault::Lags, Fault::LagsAcrossHandover, Fault::IsDeposed];
    faults.rotate_left((seed % 5) as usize);
    let revocations = [
        ("u0", "POST", "/v1/users/u0/sign-out"),
        ("u1", "PUT", "/v1/users/u1/suspension"),
        ("u2", "DELETE", "/v1/users/u2"),
        ("shop", "POST", "/v1/revocations/names/shop"),
        ("u4", "DELETE", &retirement),
    ];
    for ((name, method, path), fault) in revocations.into_iter().zip(faults) {
        let at = rng.random_range(0..3);
        let [reader, writer, third] = [0, 1, 2].map(|step| cluster.node((at + step) % 3));
        let lead = async |node: &TestNode| {
            let body = json!({ "node": node.keys.node_id });
            insist(writer, "POST", "/v1/cluster/leader", Some(body)).await;
        };
        let post = async |body: &str| {
            let id = rand::random::<u64>().to_string();
            let message = json!({ "sender": "writer", "client_id": id, "body": body });
            insist(writer, "POST", &messages, Some(message)).await;
        };
        lead(if fault == Fault::IsDeposed { reader } else { writer }).await;
        reader.ready().await;
        let token = shared_token(reader, name, Rights::Backend);
        let after = feed_cursor(reader).await;
        let feed = open_feed(reader, &token).await;
        let (user, login) = match name {
            "shop" => ("u3", issue(reader, &token, "u3").await),
            _ => (name, token.clone()),
        };
        let queue = reader.admin_request("GET", &format!("/v1/users/{user}/queue"), None).await;
        let mut device = reader.websocket().await;
        let connected = device.connect(&login, "phone", json!({ "after": queue["tail"] })).await;
        assert!(connected["ok"].is_object(), "{connected}");
        let poll = format!("/v1/events?after={after}&wait=30s&kinds=message");
        let poll = tokio::spawn(request(reader, Method::GET, &poll, &token).send());
        sleep(Duration::from_millis(rng.random_range(20..100))).await;

        let paused = if fault == Fault::None { Vec::new() } else { cluster.pause(at).await };
        let mut steps = vec!["public"; rng.random_range(0..3)];
        steps.extend(["revoke", "secret"]);
        if fault == Fault::LagsAcrossHandover {
            steps.insert(rng.random_range(0..steps.len()), "handover");
        }
        for step in steps {
            match step {
                "revoke" => insist(writer, method, path, None).await,
                "handover" => lead(third).await,
                body => post(body).await,
            }
        }
        drop(paused);
        let what = format!("seed {seed}, {path}, {fault:?}");
        for client in [feed, device] {
            // A node that was away for an election may first find that it is cut off.
            let last = read_to_end(client, &what).await;
            assert!(last.contains("unauthorized") || fault == Fault::IsDeposed, "{what}: {last}");
        }
        let page = poll.await.unwrap().unwrap().text().await.unwrap();
        assert!(!page.contains("secret"), "{what}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retirement_closes_the_idle_connections_of_its_key_and_no_other() {
    let node = TestNode::start().await;
    let token = lasting_token(&node).await;
    let mut ann = node.websocket().await;
    ann.connect(&token, "phone", json!({})).await;
    let thief = node.client("bob", "phone").await;
    let mut quic = crate::quic::Client::connected(&node, "cat").await;
    quic.ping(9).await;
    let feed = open_feed(&node, &node.backend_token()).await;
    retire_shared_key(&node).await;
    assert_ends(thief, "a connection").await;
    assert_ends(feed, "a feed").await;
    assert_eq!(quic.end().await.0, "unauthorized");
    send(&node, "ann", "hello").await;
    assert_eq!(ann.items(1).await[0]["message"]["body"], "hello");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expiry_ends_a_feed_and_a_link_and_a_fresh_token_skips_nothing() {
    let node = TestNode::start().await;
    let after = feed_cursor(&node).await;
    let issued_ms = UNIX_EPOCH.elapsed().unwrap().as_secs() * 1_000 - LEEWAY_MS;
    let brief = Grant { ttl_s: 10, ..grant("shop", Rights::Admin) };
    let token = SigningKey::new(&node.keys.token).unwrap().mint_at(&brief, issued_ms).unwrap();
    let link = console_link(&node, &token).await;
    let feed = open_feed(&node, &token).await;
    let path = format!("/v1/events?after={after}&wait=60s");
    let (status, page) = node.http("GET", &path, Some(&token), None).await;
    assert_eq!((status, &page["events"], &page["next"]), (200, &json!([]), &json!(after)));
    send(&node, "ann", "secret").await;
    assert_ends(feed, "a feed").await;
    assert_eq!(node.http("GET", &path, Some(&token), None).await.0, 401);
    assert!(node.admin_request("GET", &path, None).await.to_string().contains("secret"));
    assert_eq!(redeem_link(&node, &link).await.0, 401);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retirement_breaks_transfers_off_and_ends_file_urls() {
    let node = TestNode::start().await;
    let ann = lasting_token(&node).await;
    // More than the sockets' buffers hold.
    let (_, file) = try_upload(&node, "ann", "", vec![7; 24 << 20]).await;
    let id = file["file"]["id"].as_str().unwrap();
    let sign = async |token: &str| {
        let wanted = Some(json!({ "files": [{ "id": id }] }));
        let (_, signed) = node.http("POST", "/v1/file-urls", Some(token), wanted).await;
        signed["urls"][0].as_str().unwrap().to_owned()
    };
    let token = node.token("ann");
    let url = sign(&token).await;
    let get = async |path: &str| request(&node, Method::GET, path, &token).send().await.unwrap();
    let downloads = [get(&url).await, get(&format!("/v1/files/{id}")).await];
    let halves = stream::iter([std::io::Result::Ok(Bytes::from("one"))]).chain(stream::pending());
    let upload =
        request(&node, Method::POST, "/v1/files", &node.token("bob")).header("content-length", 6);
    let upload = tokio::spawn(upload.body(Body::wrap_stream(halves)).send());
    eventually("the upload has begun", async || {
        node.admin_request("GET", "/v1/file-usage?user=bob", None).await["used_bytes"].as_u64()
            > Some(0)
    })
    .await;

    assert_eq!(node.metric("roost_file_transfers").await, 3.0);
    retire_shared_key(&node).await;
    // No client reads or writes meanwhile, and their timeouts are longer than this.
    within(DEADLINE / 3, "the transfers end", async || {
        node.metric("roost_file_transfers").await == 0.0
    })
    .await;
    for download in downloads {
        assert_eq!(download.status(), 200);
        assert!(download.bytes().await.is_err_and(|why| !why.is_timeout()));
    }
    assert_eq!(upload.await.unwrap().unwrap().status(), 401);
    assert_eq!(get(&sign(&ann).await).await.status(), 200);
    assert_eq!(get(&url).await.status(), 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_download_that_was_released_is_not_found() {
    let node = TestNode::start().await;
    let from = async |offset: usize| {
        let path = format!("/v1/backup/transfers/7?offset={offset}");
        request(&node, Method::GET, &path, &node.admin()).send().await.unwrap()
    };
    let whole = from(0).await.bytes().await.unwrap();
    assert_eq!(from(100).await.bytes().await.unwrap(), whole[100..]);
    assert_eq!(from(whole.len()).await.bytes().await.unwrap(), "");
    assert_eq!(from(100).await.status(), 404);
    node.node.shutdown().await;
}

async fn console_link(node: &TestNode, token: &str) -> String {
    let (_, link) =
        node.http("POST", "/v1/links", Some(token), Some(json!({ "page": "console" }))).await;
    link["url"].as_str().unwrap().to_owned()
}

pub(crate) async fn console(node: &TestNode, token: &str) -> Value {
    redeem_link(node, &console_link(node, token).await).await.1
}

pub(crate) async fn is_signed_in(node: &TestNode, console: &Value) -> bool {
    node.http("GET", "/v1/policies", Some(console["token"].as_str().unwrap()), None).await.0 == 200
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_console_cannot_prolong_itself_and_ends_with_the_key_that_opened_it() {
    let node = TestNode::start().await;
    node_signed_token(&node).await;
    let first = console(&node, &node.admin()).await;
    sleep(Duration::from_millis(1_100)).await;
    let second = console(&node, first["token"].as_str().unwrap()).await;
    assert!(second["expires_at_ms"].as_u64().unwrap() <= first["expires_at_ms"].as_u64().unwrap());
    assert!(is_signed_in(&node, &second).await);
    let link = console_link(&node, &node.admin()).await;
    retire_shared_key(&node).await;
    assert!(!is_signed_in(&node, &first).await && !is_signed_in(&node, &second).await);
    assert_eq!(code(&redeem_link(&node, &link).await.1), "unauthorized");
    assert!(is_signed_in(&node, &console(&node, &own_admin(&node)).await).await);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_lines_consoles_are_signed_out_one_by_one_or_together() {
    let node = TestNode::start().await;
    let open = async || {
        // A revocation includes its own millisecond.
        sleep(Duration::from_millis(2)).await;
        console(&node, &node.mint("roost-cli", None, true)).await
    };
    let sign_out = async |name: &str| {
        node.admin_request("POST", &format!("/v1/users/{name}/sign-out"), None).await
    };
    let [stolen, other] = [open().await, open().await];
    sign_out(stolen["user"].as_str().unwrap()).await;
    assert!(!is_signed_in(&node, &stolen).await && is_signed_in(&node, &other).await);
    sign_out("roost-cli").await;
    assert!(!is_signed_in(&node, &other).await);
    let earlier = open().await;
    node.admin_request("PUT", "/v1/users/roost-cli/suspension", None).await;
    assert!(!is_signed_in(&node, &earlier).await);
    assert!(is_signed_in(&node, &open().await).await);
    node.node.shutdown().await;
}
