//! Tests of overlapping and failed uploads, file deletion, quotas, and isolation from slow transfers.

use std::os::unix::fs::MetadataExt as _;

use futures_util::future::join_all;
use reqwest::Method;
use roost_storage::parts::PartName;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;

use super::access::{group, recall};
use super::transfers::{create, header, patch, send_request_head, status_line, tus};
use super::{
    PART_BYTES, content, download_status, parts, request, send, start, try_upload, upload,
    wait_for_no_parts,
};
use crate::support::{TestNode, eventually};

async fn as_user(node: &TestNode, user: &str, method: &str, path: &str) -> (u16, Value) {
    node.http(method, path, Some(&node.token(user)), None).await
}

async fn wait_for_file_count(node: &TestNode, count: u64) {
    eventually("so many files exist", async || {
        node.admin_request("GET", "/v1/file-usage", None).await["files"] == count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn either_of_two_attempts_may_break_while_the_other_completes_the_file() {
    let node = start().await;
    for (files, broken) in [(1, 0), (2, 1)] {
        let (line, mut attempts) = (format!("POST /v1/files?client_id=k{broken}"), Vec::new());
        for running in 1..=2 {
            attempts.push(send_request_head(&node, &line, PART_BYTES + 1, "").await);
            attempts[running - 1].write_all(&content(PART_BYTES)).await.unwrap();
            eventually("it runs", async || parts(&node).len() == 2 * broken + running).await;
        }
        // In the first round one attempt disconnects after the other completes; in the second, before.
        let late = (broken == 0).then_some(attempts.remove(broken));
        eventually("its part goes", async || late.is_some() || parts(&node).len() == 3).await;
        attempts[0].write_all(b"x").await.unwrap();
        assert_eq!(status_line(&mut attempts[0]).await, "HTTP/1.1 201");
        drop(late);
        eventually("both have ended", async || {
            node.metric("roost_file_transfers").await < 0.5 && parts(&node).len() == 2 * files
        })
        .await;
    }
    let listed = as_user(&node, "alice", "GET", "/v1/files").await.1;
    send(
        &node,
        "alice",
        json!([listed["files"][0]["file"]["id"], listed["files"][1]["file"]["id"]]),
        json!({ "to": "bob" }),
    )
    .await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_request_leaves_no_parts() {
    let node = start().await;
    let path = create(&node, 2 * PART_BYTES).await;
    let (bytes, body) = tokio::sync::mpsc::unbounded_channel::<std::io::Result<Vec<u8>>>();
    let body =
        futures_util::stream::unfold(body, |mut body| async { Some((body.recv().await?, body)) });
    let refused =
        tokio::spawn(patch(&node, &path, 0, b"").body(reqwest::Body::wrap_stream(body)).send());
    bytes.send(Ok(content(2 * PART_BYTES))).unwrap();
    eventually("a part is stored", async || !parts(&node).is_empty()).await;
    bytes.send(Ok(content(1))).unwrap();
    assert_eq!(refused.await.unwrap().unwrap().status(), 400);
    let offset = tus(&node, Method::HEAD, &path).send().await.unwrap();
    let committed = header(&offset, "upload-offset").parse::<usize>().unwrap() / PART_BYTES;
    eventually("uncommitted parts go", async || parts(&node).len() == committed).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thumbnail_outlasts_the_failed_upload_of_its_picture() {
    let node = start().await;
    let query = format!("thumbnail={}", upload(&node, "alice").await);
    let broken = send_request_head(&node, &format!("POST /v1/files?{query}"), 9, "").await;
    wait_for_file_count(&node, 2).await;
    drop(broken);
    wait_for_file_count(&node, 1).await;
    assert_eq!(try_upload(&node, "alice", &query, content(9)).await.0, 201);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_chunks_grow_one_file_and_the_metadata_comes_back() {
    let (node, metadata) = (start().await, "filename YQ==,own Yg==,flag");
    let created = tus(&node, Method::POST, "/v1/uploads")
        .header("upload-length", 5_000)
        .header("upload-metadata", metadata)
        .send()
        .await
        .unwrap();
    let (path, mut first) = (header(&created, "location"), None);
    for (number, chunk) in content(5_000).chunks(1_000).enumerate() {
        assert_eq!(patch(&node, path, number * 1_000, chunk).send().await.unwrap().status(), 204);
        let newest = parts(&node).iter().filter_map(|name| PartName::parse(name)).max().unwrap();
        let first = first
            .get_or_insert_with(|| std::fs::File::open(node.data().join(newest.path())).unwrap());
        assert_eq!(first.metadata().unwrap().size(), u64::from(newest.len));
    }
    assert_eq!(
        header(&tus(&node, Method::HEAD, path).send().await.unwrap(), "upload-metadata"),
        metadata
    );
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_is_listed_and_removed_with_its_forwarded_copies() {
    let node = start().await;
    let usage = node
        .admin_request("PUT", "/v1/users/alice/file-quota", Some(json!({ "quota_bytes": 5_000 })))
        .await;
    assert_eq!(
        usage,
        json!({ "files": 0, "used_bytes": 0, "quota_bytes": 5_000, "custom_quota": true })
    );
    for token in [node.token("alice"), node.backend_token()] {
        let id = upload(&node, "alice").await;
        assert_eq!(try_upload(&node, "alice", "", content(1)).await.0, 413);
        let (mut seen, _) = send(&node, "alice", json!([id]), json!({ "to": "bob" })).await;
        seen["id"] = id.clone().into();
        let (copy, query) = send(&node, "bob", json!([seen]), json!({ "to": "carol" })).await;
        let list = format!("/v1/files?conversation={}", copy["conversation"].as_str().unwrap());
        let listed = node.admin_request("GET", &list, None).await["files"][0].take();
        assert_eq!(
            json!([listed["file"]["id"], listed["user"], listed["state"], listed["seq"]]),
            json!([id, "alice", "in_use", copy["seq"]])
        );
        assert_eq!(as_user(&node, "alice", "GET", "/v1/file-usage").await.1["used_bytes"], 4_196);
        let path = format!("/v1/files/{id}");
        for (method, path, refusal) in [
            ("DELETE", &*path, 404),
            ("GET", &list, 403),
            ("GET", "/v1/files?user=alice", 403),
            ("GET", "/v1/file-usage?user=alice", 403),
            ("GET", "/v1/files?after=x", 400),
        ] {
            assert_eq!(as_user(&node, "bob", method, path).await.0, refusal, "{path}");
        }
        assert_eq!(node.http("DELETE", &path, Some(&token), None).await.0, 200);
        assert_eq!(download_status(&node, "carol", &id, &query).await, 404);
        assert_eq!(node.admin_request("GET", &list, None).await["files"], json!([]));
        recall(&node, "bob", copy).await;
    }
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recall_deletes_the_files_of_a_delivered_message() {
    let node = start().await;
    let chat = group(&node, json!({ "members": ["bob"], "retention": "until_delivered" })).await;
    let mut sent = Vec::new();
    for _ in 0..2 {
        let id = upload(&node, "alice").await;
        sent.push((send(&node, "alice", json!([id]), json!({ "conversation": chat })).await, id));
    }
    for user in ["alice", "bob"] {
        let tail =
            node.admin_request("GET", &format!("/v1/users/{user}/queue"), None).await["tail"]
                .take();
        let response = node.client(user, "phone").await.ask(2, "ack", json!({ "seq": tail })).await;
        assert!(response["error"].is_null(), "{response}");
    }
    let messages = format!("/v1/conversations/{}/messages", chat.as_str().unwrap());
    eventually("they are delivered", async || {
        node.admin_request("GET", &messages, None).await["messages"] == json!([])
    })
    .await;
    for ((message, query), id) in sent {
        assert_eq!(download_status(&node, "bob", &id, &query).await, 200);
        match message["seq"] == 1 {
            true => recall(&node, "alice", message).await,
            false => drop(node.admin_request("DELETE", &format!("{messages}/2"), None).await),
        }
        assert_eq!(download_status(&node, "bob", &id, &query).await, 404);
    }
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_that_stall_hold_up_nobody() {
    let (node, bytes) = (start().await, content(9 * PART_BYTES));
    let video = try_upload(&node, "alice", "", bytes.clone()).await.1["file"]["id"].take();
    let (path, mut stalled) = (format!("/v1/files/{}", video.as_str().unwrap()), Vec::new());
    for _ in 0..70 {
        stalled.push(send_request_head(&node, &format!("GET {path}"), 0, "").await);
    }
    for reader in &mut stalled {
        assert_eq!(status_line(reader).await, "HTTP/1.1 200");
    }
    let id = upload(&node, "bob").await;
    assert_eq!(join_all((0..40).map(|_| download_status(&node, "bob", &id, ""))).await, [200; 40]);
    assert!(
        request(&node, "alice", Method::GET, &path).send().await.unwrap().bytes().await.unwrap()
            == bytes
    );
    drop(stalled);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reload_gets_the_same_url_and_reads_no_whole_part() {
    let node = start().await;
    let id = try_upload(&node, "alice", "", content(PART_BYTES + 9)).await.1["file"]["id"].take();
    let mut urls = Vec::new();
    for _ in 0..3 {
        let body = Some(json!({ "files": [{ "id": id }] }));
        urls.push(
            node.http("POST", "/v1/file-urls", Some(&node.token("alice")), body).await.1["urls"][0]
                .take(),
        );
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    urls.dedup();
    assert!(urls.len() < 3, "only the turn of a period changes it: {urls:?}");
    // Reading the whole first part would now fail.
    let first = parts(&node).iter().filter_map(|name| PartName::parse(name)).min().unwrap();
    std::fs::write(node.data().join(first.path()), content(100)).unwrap();
    for (name, value, expected) in [("if-none-match", "*", 304), ("range", "bytes=-5", 206)] {
        let download = request(&node, "alice", Method::GET, urls[0].as_str().unwrap());
        assert_eq!(download.header(name, value).send().await.unwrap().status(), expected);
    }
    node.node.shutdown().await;
}
