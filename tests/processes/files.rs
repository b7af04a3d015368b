//! Files in a cluster of real nodes: through kills, corruption, the replacement of every node, and full disks.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use reqwest::{Method, RequestBuilder};
use roost_storage::parts::FOLDER;
use roost_storage::store::NEWEST_VERSION;
use serde_json::{Value, json};

use crate::harness::{Cluster, DEADLINE, eventually, output_text};
use crate::programs::{node_command, run_ok};

pub(crate) const MIB: usize = 1 << 20;

pub(crate) fn start(nodes: usize, settings: &[&str]) -> Cluster {
    let cluster = Cluster::start(nodes, settings);
    eventually("the newest rules", || {
        (cluster.status(0)?["rules"] == NEWEST_VERSION).then_some(())
    });
    cluster
}

pub(crate) fn content(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at % 251) as u8).collect()
}

/// Begins an administrator's request.
pub(crate) fn request(
    cluster: &Cluster,
    node: usize,
    method: Method,
    path: &str,
) -> RequestBuilder {
    let client = roost_outbound::builder().timeout(DEADLINE).build().unwrap();
    let request = client.request(method, format!("http://{}{path}", cluster.address(node)));
    request.bearer_auth(cluster.token(&["--admin"])).header("tus-resumable", "1.0.0")
}

/// A header of a request's successful response.
pub(crate) fn header(cluster: &Cluster, request: RequestBuilder, name: &str) -> Option<String> {
    let response = cluster.run(async { request.send().await?.error_for_status() }).ok()?;
    Some(response.headers().get(name)?.to_str().ok()?.to_owned())
}

pub(crate) fn download(cluster: &Cluster, node: usize, id: &str) -> Option<Vec<u8>> {
    let request = request(cluster, node, Method::GET, &format!("/v1/files/{id}"));
    cluster
        .run(async { request.send().await?.error_for_status()?.bytes().await })
        .ok()
        .map(Vec::from)
}

/// Sends a file from alice to bob with `roost send`. Returns the message.
pub(crate) fn send_file(cluster: &Cluster, node: usize, bytes: &[u8]) -> Value {
    let path = cluster.folder().join("计划 1.pdf");
    fs::write(&path, bytes).unwrap();
    let sent = run_ok(
        node_command(cluster, node, "send --as alice --to bob --json").arg("--file").arg(&path),
    );
    let sent: Value = serde_json::from_str(&sent).unwrap();
    let path =
        format!("/v1/conversations/{}/messages?limit=1", sent["conversation"].as_str().unwrap());
    let mut message =
        cluster.ask(node, "GET", &path, &Value::Null).unwrap().1["messages"][0].take();
    message["conversation"] = sent["conversation"].clone();
    message
}

pub(crate) fn file_id(message: &Value) -> &str {
    message["files"][0]["id"].as_str().unwrap()
}

pub(crate) fn recall(cluster: &Cluster, node: usize, message: &Value) {
    let path = format!(
        "/v1/conversations/{}/messages/{}",
        message["conversation"].as_str().unwrap(),
        message["seq"]
    );
    assert_eq!(cluster.ask(node, "DELETE", &path, &json!({})).unwrap().0, 200);
}

/// The files in a folder's subfolders.
pub(crate) fn nested_files(folder: &Path) -> Vec<PathBuf> {
    let folders = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let entries = folders.flat_map(|folder| fs::read_dir(folder).into_iter().flatten());
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

pub(crate) fn parts(cluster: &Cluster, node: usize) -> Vec<PathBuf> {
    nested_files(&cluster.data(node).join(FOLDER))
}

/// Waits until a node's disk has these bytes as its parts, and nothing else.
pub(crate) fn await_on_disk(cluster: &Cluster, node: usize, bytes: &[u8]) {
    eventually("the node has exactly the file's parts", || {
        let found =
            parts(cluster, node).iter().map(fs::read).collect::<Result<Vec<_>, _>>().ok()?;
        (found.concat() == bytes).then_some(())
    });
}

#[test]
fn an_upload_continues_at_another_node_after_a_kill_and_needs_a_majority() {
    let (mut cluster, bytes) = (start(3, &[]), content(9 * MIB + 5));
    let create =
        request(&cluster, 0, Method::POST, "/v1/uploads").header("upload-length", bytes.len());
    let path =
        header(&cluster, create.header("upload-metadata", "user YWxpY2U="), "location").unwrap();
    let offset_at = |cluster: &Cluster, node| {
        header(cluster, request(cluster, node, Method::HEAD, &path), "upload-offset")?
            .parse::<usize>()
            .ok()
    };
    let mut stream = TcpStream::connect(cluster.address(0)).unwrap();
    let head = format!(
        "PATCH {path} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {}\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n\
         Content-Type: application/offset+octet-stream\r\nContent-Length: {}\r\n\r\n",
        cluster.token(&["alice"]),
        bytes.len()
    );
    stream.write_all(&[head.as_bytes(), &bytes[..bytes.len() - 1]].concat()).unwrap();
    eventually("parts reach another node", || (parts(&cluster, 1).len() > 2).then_some(()));
    cluster.kill(0);
    eventually("the upload ends", || {
        let offset = offset_at(&cluster, 1)?;
        let rest = request(&cluster, 2, Method::PATCH, &path)
            .header("upload-offset", offset)
            .body(bytes[offset..].to_vec());
        header(
            &cluster,
            rest.header("content-type", "application/offset+octet-stream"),
            "upload-offset",
        )
    });
    cluster.restart(0);
    cluster.await_ready(0);
    assert_eq!(offset_at(&cluster, 0), Some(bytes.len()));
    assert!(download(&cluster, 0, path.rsplit('/').next().unwrap()) == Some(bytes.clone()));
    (0..3).for_each(|node| await_on_disk(&cluster, node, &bytes));
    let log: u64 = nested_files(&cluster.data(1).join("shards/0"))
        .iter()
        .filter(|file| file.is_file())
        .map(|file| {
            let stored = fs::read(file).unwrap();
            u64::from(stored.windows(1_000).any(|window| window == &bytes[..1_000]))
        })
        .sum();
    assert_eq!(log, 0, "the file's bytes are in the log");

    // Without a majority, the refusal is retryable.
    (1..3).for_each(|node| cluster.kill(node));
    let upload = request(&cluster, 0, Method::POST, "/v1/files?user=alice").body("hi");
    assert_eq!(cluster.run(async { upload.send().await }).unwrap().status(), 503);
}

#[test]
fn a_file_survives_corruption_and_the_replacement_of_every_node() {
    let (mut cluster, bytes) = (start(3, &[]), content(2 * MIB + 5));
    let message = send_file(&cluster, 1, &bytes);
    assert_eq!(
        [&message["files"][0]["name"], &message["files"][0]["content_type"]],
        ["计划 1.pdf", "application/pdf"]
    );
    (0..3).for_each(|node| await_on_disk(&cluster, node, &bytes));
    fs::write(&parts(&cluster, 0)[0], vec![0; MIB]).unwrap();
    fs::remove_file(&parts(&cluster, 0)[2]).unwrap();
    assert!(download(&cluster, 0, file_id(&message)) == Some(bytes.clone()));
    await_on_disk(&cluster, 0, &bytes);

    for old in 0..3 {
        let new = cluster.start_another();
        eventually("it answers", || cluster.status(new));
        run_ok(&mut node_command(
            &cluster,
            old,
            &format!("node add {} {}", new + 1, cluster.peer_address(new)),
        ));
        assert_eq!(parts(&cluster, new).len(), 3, "it votes without the file");
        run_ok(&mut node_command(&cluster, new, &format!("node remove {}", old + 1)));
        cluster.kill(old);
    }
    assert!(download(&cluster, 5, file_id(&message)) == Some(bytes));

    // Without any intact copy, the error says so.
    (3..6).for_each(|node| fs::write(&parts(&cluster, node)[0], vec![0; MIB]).unwrap());
    assert_eq!(download(&cluster, 4, file_id(&message)), None);
    let check = node_command(&cluster, 4, "check").output().unwrap();
    assert!(
        !check.status.success() && output_text(&check).contains("intact copy"),
        "{}",
        output_text(&check)
    );
    recall(&cluster, 3, &message);
    (3..6).for_each(|node| await_on_disk(&cluster, node, &[]));
}

#[test]
fn declared_lengths_reserve_nothing_and_unsent_files_evict_nothing() {
    let cluster = start(1, &["--max-disk", "512MiB"]);
    cluster.admin_request(
        0,
        "PUT",
        "/v1/disk",
        &json!({ "when_full": "evict", "min_age_ms": 1_000 }),
    );
    assert!(run_ok(&mut node_command(&cluster, 0, "file quota eve 2GiB")).contains("this user's"));
    let declare = |metadata: &str| {
        let create =
            request(&cluster, 0, Method::POST, "/v1/uploads").header("upload-length", 100 * MIB);
        header(
            &cluster,
            create.header("upload-metadata", format!("user ZXZl{metadata}")),
            "location",
        )
    };
    let resumable = declare(",client_id aw==");
    assert!((0..10).all(|_| declare("").is_some()));
    let (message, chunk) = (send_file(&cluster, 0, &content(50 * MIB)), content(8 * MIB));
    let upload = || request(&cluster, 0, Method::POST, "/v1/files?user=eve").body(chunk.clone());
    assert!(
        (0..200).any(|_| header(&cluster, upload(), "content-type").is_none()),
        "the disk never fills"
    );
    assert_eq!(declare(",client_id aw=="), resumable);
    // A node measures its disk every few seconds.
    std::thread::sleep(Duration::from_secs(8));
    let list = format!("/v1/files?conversation={}", message["conversation"].as_str().unwrap());
    let listed = cluster.admin_request(0, "GET", &list, &Value::Null);
    assert_eq!(listed["files"][0]["file"]["id"], file_id(&message));
}
