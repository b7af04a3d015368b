//! A client that uploads files by tus, each chunk at any node, and deletes the older ones. In the end every node must serve
//! each acknowledged file, and have its parts and no others on its disk.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rand::rngs::StdRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use roost_storage::files::MAX_PART_BYTES;
use roost_storage::parts::{FOLDER, PartName};
use tokio::time::{Instant, sleep};

use super::Shared;
use crate::tried;

/// Above this many files, the second oldest is deleted. The oldest stays, so that it experiences every fault.
const MAX_FILES: usize = 6;
/// How long nodes may take to fetch and remove parts once the faults have ended.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(300);

/// The uploader's state.
#[derive(Default)]
pub(crate) struct Uploads {
    /// Each acknowledged file's ID, with its bytes.
    stored: Vec<(String, Vec<u8>)>,
    /// Files that are to be deleted, until a node has confirmed that.
    to_delete: Vec<String>,
    /// Inconsistent responses from nodes.
    problems: Vec<String>,
}

/// A request of the tus protocol, as the first user.
fn tus(shared: &Shared, node: u64, method: Method, path: &str) -> RequestBuilder {
    let request = shared.cluster.raw_request(node, method, &format!("/v1/uploads{path}"));
    request.bearer_auth(shared.users[0].token.as_str()).header("tus-resumable", "1.0.0")
}

fn header(answer: &Response, name: &str) -> Option<String> {
    let value = answer.headers().get(name).filter(|_| answer.status().is_success())?;
    value.to_str().ok().map(str::to_owned)
}

pub(super) async fn run(shared: Arc<Shared>, mut rng: StdRng) {
    while shared.is_running() {
        sleep(PAUSE).await;
        upload(&shared, &mut rng).await;
        {
            let uploads = &mut *shared.uploads.lock();
            if uploads.stored.len() > MAX_FILES {
                uploads.to_delete.push(uploads.stored.remove(1).0);
            }
        }
        delete_pending(&shared, shared.cluster.any_node(&mut rng)).await;
    }
}

/// Uploads one file, unless the clients stop first.
async fn upload(shared: &Shared, rng: &mut StdRng) -> Option<()> {
    let max = if rng.random_bool(0.15) { 2 * MAX_PART_BYTES as usize } else { 50_000 };
    let mut bytes = vec![0; rng.random_range(1..=max)];
    StdRng::seed_from_u64(rng.random()).fill_bytes(&mut bytes);
    let create = tus(shared, shared.cluster.any_node(rng), Method::POST, "")
        .header("upload-length", bytes.len());
    let location = header(&create.send().await.ok()?, "location")?;
    let id = location.rsplit('/').next()?.to_owned();
    let (path, mut acknowledged) = (format!("/{id}"), 0);
    let offset_in = |answer: Response| header(&answer, "upload-offset")?.parse::<usize>().ok();
    while acknowledged < bytes.len() {
        if !shared.is_running() {
            shared.uploads.lock().to_delete.push(id);
            return None;
        }
        let node = shared.cluster.any_node(rng);
        let head_response = tus(shared, node, Method::HEAD, &path).send().await;
        let is_gone =
            head_response.as_ref().is_ok_and(|answer| answer.status() == StatusCode::NOT_FOUND);
        let offset = head_response.ok().and_then(offset_in);
        if is_gone || offset.is_some_and(|offset| offset < acknowledged) {
            let problem = format!(
                "node {node} has {offset:?} of the {acknowledged} acknowledged bytes of file {id}"
            );
            shared.uploads.lock().problems.push(problem);
            return None;
        }
        let Some(offset) = offset else {
            sleep(PAUSE).await;
            continue;
        };
        let end = bytes.len().min(offset + rng.random_range(1..=max));
        let chunk = tus(shared, node, Method::PATCH, &path).header("upload-offset", offset);
        let chunk = chunk
            .header("content-type", "application/offset+octet-stream")
            .body(bytes[offset..end].to_vec());
        acknowledged = chunk.send().await.ok().and_then(offset_in).unwrap_or(offset);
    }
    shared.tried.record_outcome(tried::UPLOAD, true);
    shared.uploads.lock().stored.push((id, bytes));
    Some(())
}

async fn delete_pending(shared: &Shared, node: u64) {
    let pending = shared.uploads.lock().to_delete.clone();
    for id in pending {
        let answer = tus(shared, node, Method::DELETE, &format!("/{id}")).send().await;
        if answer.is_ok_and(|it| it.status().is_success() || it.status() == StatusCode::NOT_FOUND) {
            shared.uploads.lock().to_delete.retain(|other| *other != id);
        }
    }
}

/// Returns any problems with the files, once nodes have had time to fetch and remove parts after the faults.
pub(crate) async fn finish(shared: &Shared) -> Vec<String> {
    let deadline = Instant::now() + REPLICATION_TIMEOUT;
    let mut problems = std::mem::take(&mut shared.uploads.lock().problems);
    for node in shared.cluster.numbers() {
        while let Err(problem) = check(shared, node).await {
            if Instant::now() > deadline {
                problems.push(format!("node {node}: {problem:#}"));
                break;
            }
            sleep(PAUSE).await;
        }
    }
    problems
}

async fn check(shared: &Shared, node: u64) -> anyhow::Result<()> {
    delete_pending(shared, node).await;
    let (mut parts, stored) =
        (BTreeMap::<String, Vec<_>>::new(), shared.uploads.lock().stored.clone());
    for folder in fs::read_dir(shared.cluster.data(node).join(FOLDER)).into_iter().flatten() {
        for entry in fs::read_dir(folder?.path())? {
            let (path, name) = entry.map(|entry| (entry.path(), entry.file_name()))?;
            let name = name
                .to_str()
                .and_then(PartName::parse)
                .with_context(|| format!("{} is an orphan", path.display()))?;
            parts.entry(name.file.to_string()).or_default().push((name, path));
        }
    }
    for (id, bytes) in stored {
        // The download comes first: it has the node notice a corrupt part.
        let download = shared.cluster.raw_request(node, Method::GET, &format!("/v1/files/{id}"));
        let answer = download.bearer_auth(shared.users[0].token.as_str()).send().await?;
        ensure!(answer.error_for_status()?.bytes().await? == bytes, "file {id} has other bytes");
        let mut file_parts = parts.remove(&id).unwrap_or_default();
        file_parts.sort();
        let on_disk =
            file_parts.iter().map(|(_, path)| fs::read(path)).collect::<Result<Vec<_>, _>>()?;
        ensure!(
            on_disk.concat() == bytes,
            "the parts of file {id} on its disk are not the file: {file_parts:?}"
        );
    }
    ensure!(parts.is_empty(), "it keeps parts of deleted files: {:?}", parts.keys());
    Ok(())
}
