//! Peer requests about the bucket, and their handlers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join, join_all};
use roost_raft::{NodeId, host};
use roost_storage::files::bucket::{Destination, ObjectName};
use roost_storage::files::{FileId, Part};
use roost_storage::parts::PartName;
use tokio::time::{Instant, timeout};

use crate::files::local::Files;
use crate::group::Group;
use crate::wire::{Answer, BucketAnswer, BucketCall, Call};

/// How long the requests of one probe may take, and the read of a whole part.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// Additional time for a peer's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const PROBE_CONTENT: Bytes = Bytes::from_static(b"probe");

/// Queries all members, including this one. `None` means no response.
pub(crate) async fn ask_all(
    group: &Group,
    files: &Arc<Files>,
    call: BucketCall,
) -> BTreeMap<NodeId, Option<BucketAnswer>> {
    let time = match call {
        BucketCall::Probe { writes: true, .. } => PROBE_TIMEOUT,
        BucketCall::Probe { .. } | BucketCall::Holds { .. } => READ_TIMEOUT,
        BucketCall::Problems => Duration::ZERO,
    };
    let ask = |(node, member)| {
        let call = call.clone();
        async move {
            if node == group.node_id {
                return (node, Some(answer(group, files, call).await));
            }
            let send = |call: BucketCall, deadline: Instant| {
                let (call, member) =
                    (Call::Bucket { shard: group.shard, call: call.into() }, &member);
                async move {
                    match group.transport.call(node, Some(member), &call, deadline).await {
                        Ok(Answer::Bucket(answer)) => Some(answer),
                        _ => None,
                    }
                }
            };
            // Probe first, to fail fast if the node is down.
            match send(BucketCall::Problems, group.deadline(RESPONSE_TIMEOUT)).await {
                Some(_) if !time.is_zero() => {
                    (node, send(call, group.deadline(RESPONSE_TIMEOUT) + time).await)
                }
                first => (node, first),
            }
        }
    };
    join_all(group.replica.members().into_iter().map(ask)).await.into_iter().collect()
}

/// The problems in these answers, each with its node.
pub(crate) fn problems(answers: &BTreeMap<NodeId, Option<BucketAnswer>>) -> Vec<String> {
    let answered = answers.iter().filter_map(|(node, answer)| Some((node, answer.as_ref()?)));
    answered
        .flat_map(|(node, it)| it.problems.iter().map(move |why| format!("node {node}: {why}")))
        .collect()
}

/// This node's answer.
pub(crate) async fn answer(group: &Group, files: &Arc<Files>, call: BucketCall) -> BucketAnswer {
    let mut answer = BucketAnswer::default();
    match call {
        BucketCall::Probe { at, name, part, writes } => {
            let probed = with_timeout(if writes { PROBE_TIMEOUT } else { READ_TIMEOUT }, async {
                let write_probe =
                    async { if writes { probe_write_access(files, &at).await } else { Ok(()) } };
                let (probe_read, write_probe) =
                    join(probe_read(files, &at, name, part), write_probe).await;
                probe_read.and(write_probe)
            });
            answer.problems.extend(probed.await.err());
        }
        BucketCall::Holds { index, files: file_ids } => {
            // If it stays behind, it holds none.
            let _ = group.wait_applied(index, group.deadline(RESPONSE_TIMEOUT)).await;
            for id in file_ids {
                if has_all_parts(group, files, id, index).await == Some(true) {
                    answer.files.push(id);
                }
            }
        }
        BucketCall::Problems => answer.problems = files.bucket.problems(),
    }
    answer
}

/// Whether this node has all parts of a file, and no reconciliation against a state before `index` can still remove
/// one.
async fn has_all_parts(group: &Group, files: &Arc<Files>, id: FileId, index: u64) -> Option<bool> {
    if !files.ledger.is_settled(id, index) {
        return Some(false);
    }
    let (parts, local_files) = (group.view(move |view| view.parts(id)).await.ok()?, files.clone());
    let names: Vec<_> =
        (0..).zip(&parts).map(|(number, part)| PartName::new(id, number, part)).collect();
    host::blocking(move || local_files.parts.are_durable(&names))
        .await
        .inspect_err(|_| files.ledger.failed())
        .ok()
}

/// Tests that every member can use a destination, and reaches the same bucket there.
pub(crate) async fn probe_all(
    group: &Group,
    files: &Arc<Files>,
    at: &Destination,
) -> Result<(), String> {
    let (name, part) = (probe_name(files), Part::of(&PROBE_CONTENT, 0));
    let store = files.bucket.store().map_err(|why| why.to_string())?;
    let written = with_timeout(PROBE_TIMEOUT, async {
        // First, since some services create a mistyped bucket at its first write.
        store.list(at, None).await.map_err(|why| format!("cannot list: {why}"))?;
        store.put(at, name, PROBE_CONTENT).await.map_err(|why| format!("cannot write: {why}"))
    });
    written.await.map_err(|why| format!("node {}: {why}", group.node_id))?;
    let answers =
        ask_all(group, files, BucketCall::Probe { at: at.clone(), name, part, writes: true }).await;
    // The probes have said whether deleting works.
    let _ = with_timeout(PROBE_TIMEOUT, store.delete(at, name)).await;
    let unresponsive = answers.iter().filter(|(_, answer)| answer.is_none());
    let unresponsive =
        unresponsive.map(|(node, _)| format!("node {node} does not respond; start or remove it"));
    problems(&answers).into_iter().chain(unresponsive).next().map_or(Ok(()), Err)
}

/// Whether two destinations are one folder: an object that is written to the first appears in the second.
pub(crate) async fn is_same_folder(files: &Files, new: &Destination, old: &Destination) -> bool {
    let (Ok(store), name) = (files.bucket.store(), probe_name(files)) else { return false };
    let probe = async {
        store.put(new, name, PROBE_CONTENT).await?;
        let found = store.get(old, name).await?;
        found.map(drop).ok_or_else(String::new)
    };
    let is_same = new.folder == old.folder && with_timeout(PROBE_TIMEOUT, probe).await.is_ok();
    // What is left is listed as an orphan.
    let _ = with_timeout(PROBE_TIMEOUT, store.delete(new, name)).await;
    is_same
}

/// A name that no file's object has, since moves count from 1.
fn probe_name(files: &Files) -> ObjectName {
    ObjectName::new((FileId(u128::from(files.new_attempt()).to_be_bytes()), 0), 0)
}

async fn with_timeout(
    time: Duration,
    work: impl Future<Output = Result<(), String>>,
) -> Result<(), String> {
    timeout(time, work).await.unwrap_or_else(|_| {
        Err(format!("no answer within {time:?}; check AWS_ENDPOINT and the credentials"))
    })
}

async fn probe_read(
    files: &Files,
    at: &Destination,
    name: ObjectName,
    part: Part,
) -> Result<(), String> {
    let found =
        files.bucket.read(at, name, part).await.map_err(|why| format!("cannot read: {why}"))?;
    found.map(drop).ok_or_else(|| "it does not find an object that was just written; check that AWS_ENDPOINT names the same service on all nodes".to_owned())
}

async fn probe_write_access(files: &Files, at: &Destination) -> Result<(), String> {
    let (store, name) = (files.bucket.store().map_err(|why| why.to_string())?, probe_name(files));
    let writing = async {
        store.put(at, name, PROBE_CONTENT).await.map_err(|why| format!("cannot write: {why}"))?;
        store.delete(at, name).await.map_err(|why| format!("cannot delete: {why}"))
    };
    let (listed, written) = join(store.list(at, None), writing).await;
    listed.map_err(|why| format!("cannot list: {why}")).and(written)
}
