//! Attachments on one node: HTTP [transfers](transfers) and [access control](access).

mod access;
mod lifecycle;
mod transfers;

use reqwest::{Method, RequestBuilder};
use roost_storage::parts::FOLDER;
use serde_json::{Value, json};

use crate::bots::{ask, wait_for_newest_version};
use crate::openapi_check;
use crate::support::{DEADLINE, TestNode, eventually};

const PART_BYTES: usize = roost_storage::files::MAX_PART_BYTES as usize;

async fn start() -> TestNode {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node
}

/// Test data in which every part is different.
fn content(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at % 251) as u8).collect()
}

/// Begins a user's request.
fn request(node: &TestNode, user: &str, method: Method, path: &str) -> RequestBuilder {
    let client = roost_outbound::builder().timeout(DEADLINE).build().unwrap();
    client.request(method, format!("http://{}{path}", node.address())).bearer_auth(node.token(user))
}

/// Uploads in one request. Returns the status and the response.
pub(crate) async fn try_upload(
    node: &TestNode,
    user: &str,
    query: &str,
    bytes: Vec<u8>,
) -> (u16, Value) {
    let path = format!("/v1/files?{query}");
    let upload = request(node, user, Method::POST, &path).header("content-length", bytes.len());
    let response = upload.body(bytes).send().await.unwrap();
    let (status, answer) = (response.status().as_u16(), response.json().await.unwrap());
    openapi_check::check("POST", &path, None, status, &answer);
    (status, answer)
}

/// Uploads a small file, and returns its ID.
async fn upload(node: &TestNode, user: &str) -> String {
    let (status, response) = try_upload(node, user, "name=a.txt", content(100)).await;
    assert_eq!(status, 201, "{response}");
    response["file"]["id"].as_str().unwrap().to_owned()
}

/// Sends a message with these files and extra fields. Returns a reference to it, as JSON and as a query string.
async fn send(node: &TestNode, user: &str, files: Value, mut fields: Value) -> (Value, String) {
    (fields["files"], fields["client_id"]) = (files, rand::random::<u64>().to_string().into());
    let sent = ask(node, user, "send", fields).await;
    let query =
        format!("conversation={}&seq={}", sent["conversation"].as_str().unwrap(), sent["seq"]);
    (json!({ "conversation": sent["conversation"], "seq": sent["seq"] }), query)
}

/// The status of a user's download.
async fn download_status(node: &TestNode, user: &str, id: &str, query: &str) -> u16 {
    let download = request(node, user, Method::GET, &format!("/v1/files/{id}?{query}"));
    download.send().await.unwrap().status().as_u16()
}

/// The names of the parts on the node's disk.
fn parts(node: &TestNode) -> Vec<String> {
    let folders = std::fs::read_dir(node.data().join(FOLDER)).into_iter().flatten();
    let files = folders.flat_map(|folder| std::fs::read_dir(folder.unwrap().path()).unwrap());
    files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect()
}

/// Waits until no part is on the node's disk.
async fn wait_for_no_parts(node: &TestNode) {
    eventually("the parts leave the disk", async || parts(node).is_empty()).await;
}
