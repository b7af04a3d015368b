//! Plain and resumable uploads, ranges, headers, and the refusals of bad input.

use reqwest::{Method, RequestBuilder, Response};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{
    PART_BYTES, content, download_status, parts, request, start, try_upload, upload,
    wait_for_no_parts,
};
use crate::bots::wait_for_newest_version;
use crate::support::{TestNode, code, eventually};

pub(super) fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response
        .headers()
        .get(name)
        .unwrap_or_else(|| panic!("no {name}: {response:?}"))
        .to_str()
        .unwrap()
}

pub(super) fn tus(node: &TestNode, method: Method, path: &str) -> RequestBuilder {
    request(node, "alice", method, path).header("tus-resumable", "1.0.0")
}

pub(super) async fn create(node: &TestNode, size: usize) -> String {
    let created =
        tus(node, Method::POST, "/v1/uploads").header("upload-length", size).send().await.unwrap();
    header(&created, "location").to_owned()
}

pub(super) fn patch(node: &TestNode, path: &str, offset: usize, bytes: &[u8]) -> RequestBuilder {
    let request =
        tus(node, Method::PATCH, path).header("content-type", "application/offset+octet-stream");
    request.header("upload-offset", offset).body(bytes.to_vec())
}

async fn offset(node: &TestNode, path: &str) -> usize {
    header(&tus(node, Method::HEAD, path).send().await.unwrap(), "upload-offset").parse().unwrap()
}

/// Sends the head of a request as alice, without its body.
pub(super) async fn send_request_head(
    node: &TestNode,
    line: &str,
    length: usize,
    headers: &str,
) -> TcpStream {
    let (mut stream, token) =
        (TcpStream::connect(node.address()).await.unwrap(), node.token("alice"));
    let head = format!(
        "{line} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {token}\r\nContent-Length: {length}\r\n{headers}\r\n"
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    stream
}

pub(super) async fn status_line(stream: &mut TcpStream) -> String {
    let mut line = [0; 12];
    stream.read_exact(&mut line).await.unwrap();
    String::from_utf8(line.into()).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_of_every_length_download_in_full_and_by_range() {
    let node = start().await;
    for size in [0, 1, PART_BYTES - 1, PART_BYTES, 9 * PART_BYTES + 1] {
        let bytes = content(size);
        let (_, answer) = try_upload(&node, "alice", "", bytes.clone()).await;
        let path = format!("/v1/files/{}", answer["file"]["id"].as_str().unwrap());
        let get = || request(&node, "alice", Method::GET, &path);
        assert!(get().send().await.unwrap().bytes().await.unwrap() == bytes, "{size}");
        let past = get().header("range", format!("bytes={size}-")).send().await.unwrap();
        assert_eq!(
            (past.status().as_u16(), header(&past, "content-range")),
            (416, &*format!("bytes */{size}"))
        );
        if size <= PART_BYTES {
            continue;
        }
        for (first, last) in [
            (0, 0),
            (PART_BYTES - 1, PART_BYTES),
            (PART_BYTES, 3 * PART_BYTES - 1),
            (size - 1, size - 1),
        ] {
            let some = get().header("range", format!("bytes={first}-{last}")).send().await.unwrap();
            assert_eq!(header(&some, "content-range"), format!("bytes {first}-{last}/{size}"));
            assert!(some.bytes().await.unwrap() == bytes[first..=last], "{first}-{last}");
        }
        let head = request(&node, "alice", Method::HEAD, &path).send().await.unwrap();
        let tag = header(&head, "etag");
        assert_eq!(header(&head, "content-length"), size.to_string());
        for (request, expected) in [
            (get().header("range", "bytes=0-1,5-6"), 200),
            (get().header("range", "bytes=0-1").header("if-range", "\"other\""), 200),
            (get().header("range", "bytes=0-1").header("if-range", tag), 206),
            (get().header("if-none-match", tag), 304),
            (get().header("if-match", tag), 200),
            (get().header("if-match", "\"other\""), 412),
            (request(&node, "alice", Method::HEAD, &path).header("range", "bytes=0-1"), 200),
        ] {
            assert_eq!(request.send().await.unwrap().status(), expected);
        }
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_form_is_read_for_its_file_and_html_is_only_an_attachment() {
    let node = start().await;
    let form = "--b\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\nother\r\n--b\r\nContent-Disposition: form-data; \
                name=\"file\"; filename=\"../页.html\"\r\nContent-Type: text/html\r\n\r\n<script>\r\n--b--\r\n";
    let post = |query: &str| {
        let request = request(&node, "alice", Method::POST, &format!("/v1/files{query}"));
        request.header("content-type", "multipart/form-data; boundary=b").body(form).send()
    };
    for query in ["", "?size=7", "?size=9"] {
        assert_eq!(post(query).await.unwrap().status(), 400, "{query}");
    }
    wait_for_no_parts(&node).await;
    let answer: Value = post("?size=8").await.unwrap().json().await.unwrap();
    assert_eq!(answer["file"]["name"], "../页.html");
    let path = format!("/v1/files/{}", answer["file"]["id"].as_str().unwrap());
    let file = request(&node, "alice", Method::GET, &path).send().await.unwrap();
    for (name, value) in [
        ("content-type", "application/octet-stream"),
        (
            "content-disposition",
            "attachment; filename=\"__.html\"; filename*=UTF-8''_%E9%A1%B5.html",
        ),
        ("content-security-policy", "sandbox; default-src 'none'"),
        ("x-content-type-options", "nosniff"),
        ("cache-control", "private, no-cache"),
    ] {
        assert_eq!(header(&file, name), value);
    }
    assert_eq!(file.text().await.unwrap(), "<script>");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumable_upload_keeps_what_arrived_and_refuses_what_does_not_fit() {
    let node = start().await;
    let bytes = content(2 * PART_BYTES + 500);
    let path = create(&node, bytes.len()).await;
    let id = path.rsplit('/').next().unwrap();
    assert_eq!(patch(&node, &path, 0, &bytes[..100_000]).send().await.unwrap().status(), 204);
    for (request, expected) in [
        (patch(&node, &path, 0, b"x"), 409),
        (request(&node, "alice", Method::HEAD, &path).header("tus-resumable", "0.2.2"), 412),
        (tus(&node, Method::PATCH, &path).header("upload-offset", 100_000).body("x"), 415),
        (request(&node, "bob", Method::HEAD, &path).header("tus-resumable", "1.0.0"), 404),
        (tus(&node, Method::POST, "/v1/uploads"), 400),
        (
            tus(&node, Method::POST, "/v1/uploads")
                .header("upload-length", 1)
                .header("upload-metadata", "filename !"),
            400,
        ),
        (tus(&node, Method::POST, "/v1/uploads").header("upload-length", u64::MAX), 413),
    ] {
        let response = request.send().await.unwrap();
        assert_eq!(
            (response.status().as_u16(), header(&response, "tus-resumable")),
            (expected, "1.0.0")
        );
    }
    let early = json!({ "to": "bob", "client_id": "early", "files": [id] });
    assert_eq!(
        code(&node.client("alice", "phone").await.ask(2, "send", early).await),
        "bad_request"
    );
    assert_eq!(download_status(&node, "alice", id, "").await, 404);

    let headers = "Tus-Resumable: 1.0.0\r\nUpload-Offset: 100000\r\nContent-Type: application/offset+octet-stream\r\n";
    // Only the head, since the node refuses it and closes before it has read a body.
    let mut too_long =
        send_request_head(&node, &format!("PATCH {path}"), bytes.len() - 99_999, headers).await;
    assert_eq!(status_line(&mut too_long).await, "HTTP/1.1 400");
    let mut broken =
        send_request_head(&node, &format!("PATCH {path}"), bytes.len() - 100_000, headers).await;
    broken.write_all(&bytes[100_000..PART_BYTES + 7]).await.unwrap();
    broken.shutdown().await.unwrap();
    eventually("the bytes that came are kept", async || {
        offset(&node, &path).await == PART_BYTES + 7
    })
    .await;

    let last = tus(&node, Method::POST, &path)
        .header("x-http-method-override", "PATCH")
        .header("upload-offset", PART_BYTES + 7);
    let last = last
        .header("content-type", "application/offset+octet-stream")
        .body(bytes[PART_BYTES + 7..].to_vec());
    assert_eq!(header(&last.send().await.unwrap(), "upload-offset"), bytes.len().to_string());
    let file =
        request(&node, "alice", Method::GET, &format!("/v1/files/{id}")).send().await.unwrap();
    assert!(file.bytes().await.unwrap() == bytes);
    eventually("the shorter versions of parts go", async || parts(&node).len() == 3).await;
    assert_eq!(tus(&node, Method::DELETE, &path).send().await.unwrap().status(), 204);
    assert_eq!(tus(&node, Method::HEAD, &path).send().await.unwrap().status(), 404);
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_past_a_limit_is_refused_before_its_body_is_read() {
    let node = TestNode::start_with(|edge| {
        (edge.max_file_bytes, edge.file_quota_bytes) = (20_000, 30_000);
    })
    .await;
    wait_for_newest_version(&node).await;
    assert_eq!(
        status_line(&mut send_request_head(&node, "POST /v1/files", 20_001, "").await).await,
        "HTTP/1.1 413"
    );
    let name = format!("name={}&client_id=once", "n".repeat(255));
    assert_eq!(try_upload(&node, "alice", &name.replace("=n", "=nn"), content(1)).await.0, 413);
    let first = try_upload(&node, "alice", &name, content(20_000)).await;
    assert_eq!((first.0, &first), (201, &try_upload(&node, "alice", &name, content(20_000)).await));
    assert_eq!(try_upload(&node, "alice", &name, content(1)).await.0, 409);
    assert_eq!(
        status_line(&mut send_request_head(&node, "POST /v1/files", 10_000, "").await).await,
        "HTTP/1.1 413"
    );
    assert_eq!(try_upload(&node, "bob", "", content(10_000)).await.0, 201);
    assert_eq!(try_upload(&node, "bob", "user=alice", content(1)).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_has_eight_transfers_and_those_that_break_leave_nothing() {
    let node = start().await;
    let mut open = Vec::new();
    for _ in 0..8 {
        open.push(send_request_head(&node, "POST /v1/files", 2 * PART_BYTES, "").await);
    }
    open[0].write_all(&content(PART_BYTES + 1)).await.unwrap();
    eventually("all run", async || {
        node.metric("roost_file_transfers").await > 7.5 && !parts(&node).is_empty()
    })
    .await;
    let mut ninth = send_request_head(&node, "POST /v1/files", 0, "").await;
    eventually("it waits", async || node.metric("roost_file_transfers").await > 8.5).await;
    assert_eq!(try_upload(&node, "bob", "", Vec::new()).await.0, 201);
    drop(open);
    assert_eq!(status_line(&mut ninth).await, "HTTP/1.1 201");
    wait_for_no_parts(&node).await;
    upload(&node, "alice").await;
    node.node.shutdown().await;
}
