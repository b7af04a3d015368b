//! HTTP/2 in TLS, where each stream has a connection's limits.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use reqwest::{Body, Client, Method, RequestBuilder, Response, Version};
use roost_service::limits::MAX_TRANSFERS_PER_USER;
use serde_json::{Value, json};
use tokio::sync::{oneshot, watch};
use tokio::time::sleep;

use crate::attachments::try_upload;
use crate::revocation::retire_shared_key;
use crate::support::{DEADLINE, NEVER, TestNode, eventually};
use crate::tls::https_client;

fn request(client: &Client, node: &TestNode, method: Method, path: &str) -> RequestBuilder {
    client.request(method, format!("https://{}{path}", node.address())).timeout(DEADLINE)
}

/// Begins a download that is longer than the client's window and the sockets' buffers, and does not read it.
async fn unread_download(client: &Client, node: &TestNode) -> Response {
    let (_, file) = try_upload(node, "ann", "", vec![7; 24 << 20]).await;
    let path = format!("/v1/files/{}", file["file"]["id"].as_str().unwrap());
    let download = request(client, node, Method::GET, &path).bearer_auth(node.token("ann"));
    download.send().await.unwrap().error_for_status().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_files_and_refusals_share_a_connection() {
    let node = TestNode::start().await;
    let (client, token) = (https_client(&node), node.token("ann"));
    let ask = |method, path: &str| request(&client, &node, method, path).bearer_auth(&token);

    let content: Vec<u8> = (0..3_000_000).map(|at| (at % 251) as u8).collect();
    let uploaded = ask(Method::POST, "/v1/files").body(content.clone()).send().await.unwrap();
    assert_eq!((uploaded.version(), uploaded.status().as_u16()), (Version::HTTP_2, 201));
    assert!(uploaded.headers().contains_key("date"));
    let file = uploaded.json::<Value>().await.unwrap();
    let path = format!("/v1/files/{}", file["file"]["id"].as_str().unwrap());
    let download = async |_| ask(Method::GET, &path).send().await.unwrap().bytes().await.unwrap();
    assert!(join_all((0..3).map(download)).await.iter().all(|it| *it == content));
    let head = ask(Method::HEAD, &path).send().await.unwrap();
    assert_eq!(head.headers()["content-length"], "3000000");

    // More than may be in progress at once.
    let ready = async |_| ask(Method::GET, "/readyz").send().await.unwrap().status();
    assert!(join_all((0..100).map(ready)).await.iter().all(|status| *status == 200));

    let invite = request(&client, &node, Method::POST, "/v1/sign-in/invitations");
    let invite = invite.bearer_auth(node.admin()).json(&json!({ "people": [{ "user": "bob" }] }));
    let links = invite.send().await.unwrap().text().await.unwrap();
    assert!(links.contains(&format!("https://{}/", node.address())), "{links}");

    assert_eq!(ask(Method::GET, "/v1/ws").send().await.unwrap().status(), 426);
    let many = (0..101).fold(ask(Method::GET, "/readyz"), |it, n| it.header(format!("x-{n}"), n));
    assert_eq!(many.send().await.unwrap().status(), 431);
    let long = request(&client, &node, Method::POST, "/v1/tokens").bearer_auth(node.admin());
    let long = long.json(&json!({ "user": "x".repeat(2 << 20) }));
    assert_eq!(long.send().await.unwrap().status(), 413);
    // The client's connection is still open.
    tokio::time::timeout(DEADLINE, node.node.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uploads_that_wait_for_their_turn_block_no_other() {
    let node = TestNode::start().await;
    let (client, token) = (https_client(&node), node.token("ann"));
    let upload = |body: Body| {
        let post = request(&client, &node, Method::POST, "/v1/files").bearer_auth(&token);
        tokio::spawn(post.header("content-length", 3 << 20).body(body).send())
    };
    // Until it knows the protocol, the client opens a connection for each request.
    request(&client, &node, Method::GET, "/healthz").send().await.unwrap();
    let (release, released) = watch::channel(false);
    let mut uploads = Vec::from_iter((0..MAX_TRANSFERS_PER_USER).map(|_| {
        let mut released = released.clone();
        upload(Body::wrap_stream(stream::once(async move {
            released.wait_for(|it| *it).await.map(|_| vec![1; 3 << 20])
        })))
    }));
    eventually("all turns are taken", async || {
        node.metric("roost_file_transfers").await == MAX_TRANSFERS_PER_USER as f64
    })
    .await;
    uploads.extend((0..4).map(|_| upload(vec![2; 3 << 20].into())));
    eventually("their windows count as input", async || {
        node.metric(r#"roost_memory_used_bytes{share="input"}"#).await
            >= (uploads.len() << 21) as f64
    })
    .await;
    // Time to fill the windows.
    sleep(Duration::from_millis(300)).await;
    release.send_replace(true);
    for done in join_all(uploads).await {
        assert_eq!(done.unwrap().unwrap().status(), 201);
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_stream_takes_a_slot_and_health_checks_need_none() {
    let node = TestNode::start_with(|edge| {
        (edge.max_http_connections, edge.request_timeout) = (3, NEVER);
    })
    .await;
    let client = https_client(&node);
    let status =
        async |path| request(&client, &node, Method::GET, path).send().await.unwrap().status();
    // This opens the connection, which takes one slot.
    let first = request(&client, &node, Method::GET, "/v1/cluster").bearer_auth(node.admin());
    first.send().await.unwrap().error_for_status().unwrap().bytes().await.unwrap();
    let mut slow = Vec::new();
    for _ in 0..2 {
        let (begun, has_begun) = oneshot::channel();
        let body = stream::once(async { begun.send(()).map(|()| "{").map_err(|()| "ended") });
        let post = request(&client, &node, Method::POST, "/v1/tokens").bearer_auth(node.admin());
        let post = post.header("content-type", "application/json");
        slow.push(tokio::spawn(post.body(Body::wrap_stream(body.chain(stream::pending()))).send()));
        // Later requests follow its headers.
        has_begun.await.unwrap();
    }
    assert_eq!(status("/v1/sign-in").await, 503);
    assert_eq!(status("/healthz").await, 200);

    slow[0].abort();
    eventually("a reset frees its slot", async || status("/v1/sign-in").await == 200).await;
    assert!(!slow[1].is_finished());
    slow[1].abort();
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_strangers_stalled_stream_loses_the_last_slot() {
    let node = TestNode::start_with(|edge| {
        (edge.max_http_connections, edge.request_timeout) = (1, NEVER);
    })
    .await;
    let first = stream::iter([std::io::Result::Ok(Bytes::from("{"))]);
    let stalled = Body::wrap_stream(first.chain(stream::pending()));
    let post = request(&https_client(&node), &node, Method::POST, "/v1/session");
    let stranger =
        tokio::spawn(post.header("content-type", "application/json").body(stalled).send());
    eventually("the stream is reset", async || {
        node.http("GET", "/v1/sign-in", None, None).await.0 == 200 && stranger.is_finished()
    })
    .await;
    assert!(stranger.await.unwrap().is_err_and(|why| !why.is_timeout()));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revocation_ends_an_unread_stream_and_not_its_connection() {
    let node = TestNode::start().await;
    let client = https_client(&node);
    let download = unread_download(&client, &node).await;
    assert_eq!(node.metric("roost_file_transfers").await, 1.0);
    retire_shared_key(&node).await;
    eventually("the transfer ends", async || node.metric("roost_file_transfers").await == 0.0)
        .await;
    assert!(download.bytes().await.is_err_and(|why| !why.is_timeout()));
    let next = request(&client, &node, Method::GET, "/healthz");
    assert_eq!(next.send().await.unwrap().status(), 200);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_response_that_is_not_read_times_out() {
    let node = TestNode::start_with(|edge| edge.write_timeout = Duration::from_millis(500)).await;
    let authority = reqwest::Certificate::from_der(&node.keys.ca).unwrap();
    let client = roost_outbound::builder().add_root_certificate(authority);
    let client = client.http2_initial_stream_window_size(1_000).build().unwrap();
    let unread = request(&client, &node, Method::GET, "/openapi.json").send().await.unwrap();
    eventually("it counts as slow", async || node.metric("roost_slow_clients_total").await > 0.0)
        .await;
    assert!(unread.bytes().await.is_err_and(|why| !why.is_timeout()));
    node.node.shutdown().await;
}
