//! Storing and reading one part, on this node's disk or at a peer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use roost_raft::{MemberNode, NodeId, host};
use roost_storage::model::Part;
use roost_storage::parts::{Found, PartName};
use roost_storage::planted::{self, Bug};
use tokio::sync::{Semaphore, mpsc};

use super::FileError;
use crate::forward::Route;
use crate::presence::others;
use crate::room::Room;
use crate::wire::{Answer, Call};

/// Parts on their way to one member at a time. A member that is slower than the majority misses some, and fetches them.
const PARTS_PER_LANE: usize = 4;
/// How long a peer may take for a part, behind the others of its lane.
const PART_TIMEOUT: Duration = Duration::from_secs(20);

/// Sends a part to all members; returns those that have synced it, once they are a majority of the voters.
pub(super) async fn store(
    route: &Arc<Route>,
    (name, part): (PartName, Part),
    bytes: Bytes,
) -> Result<BTreeSet<NodeId>, FileError> {
    let (stored, mut answers) = mpsc::unbounded_channel();
    for (node, member) in route.replica.members() {
        let new_lane = || Arc::new(Semaphore::new(PARTS_PER_LANE));
        let lane = route.files.lanes.lock().entry(node).or_insert_with(new_lane).clone();
        let (route, stored, bytes) = (route.clone(), stored.clone(), bytes.clone());
        host::spawn(async move {
            let _place = tokio::select! {
                biased;
                place = lane.acquire() => place,
                () = stored.closed() => return,
            };
            let is_stored = match node == route.node_id {
                true => keep(&route, name, bytes).await.is_ok(),
                false => {
                    let call = Call::StorePart { shard: route.shard, name, part, bytes };
                    matches!(ask(&route, (node, &member), &call).await, Some(Answer::Heard))
                }
            };
            if is_stored {
                // Nobody listens once a majority has it.
                let _ = stored.send(node);
            }
        });
    }
    drop((stored, bytes));
    let mut holders = BTreeSet::new();
    while let Some(node) = answers.recv().await {
        holders.insert(node);
        if is_durable(route, &holders) {
            return Ok(holders);
        }
    }
    Err(FileError::NoMajority)
}

/// Whether these nodes are a majority of the voters, as this node knows them now.
pub(super) fn is_durable(route: &Route, holders: &BTreeSet<NodeId>) -> bool {
    route.replica.is_majority(holders) || planted::is(Bug::PartOnOneNode)
}

async fn ask(route: &Route, (node, member): (NodeId, &MemberNode), call: &Call) -> Option<Answer> {
    route.transport.call_for_files(node, member, call, route.deadline(PART_TIMEOUT)).await.ok()
}

/// Writes a part to this node's disk.
pub(super) async fn keep(route: &Route, name: PartName, bytes: Bytes) -> Result<(), String> {
    if route.upkeep.rooms.of_any(route.node_id).is_some_and(Room::is_full) {
        return Err("the disk is full".to_owned());
    }
    let files = route.files.clone();
    let written = host::blocking(move || {
        files.parts.write(name, &bytes)?;
        // Its file may have been deleted meanwhile.
        files.ledger.written(name);
        Ok::<_, std::io::Error>(())
    });
    written.await.map_err(|why| {
        tracing::warn!(part = %name, %why, "cannot store a part of a file");
        route.files.ledger.failed();
        why.to_string()
    })
}

/// Answers [`Call::StorePart`].
pub(crate) async fn take(route: &Route, name: PartName, part: Part, bytes: Bytes) -> Answer {
    if name != PartName::new(name.file, name.number, &part) || !part.matches(&bytes) {
        return Answer::Refused("the part does not match its checksum".to_owned());
    }
    keep(route, name, bytes).await.map_or_else(Answer::Refused, |()| Answer::Heard)
}

/// Reads a part from this node's disk. A corrupt one is noted for repair.
async fn find(route: &Route, name: PartName, part: Part) -> Found {
    let files = route.files.clone();
    let found = host::apart(move || files.parts.read(name, &part)).await.unwrap_or(Found::Missing);
    if found == Found::Corrupt {
        route.files.ledger.corrupt(name);
    }
    found
}

/// Answers [`Call::FetchPart`]. A missing part is not looked for, or two nodes that lack it would ask each other for ever.
pub(crate) async fn give(route: &Route, name: PartName, part: Part) -> Answer {
    Answer::Part(if let Found::Intact(bytes) = find(route, name, part).await {
        Some(bytes)
    } else {
        None
    })
}

/// Reads a part from this node's disk; if it is not intact there, it will be fetched.
pub(super) async fn read_here(route: &Route, name: PartName, part: Part) -> Option<Bytes> {
    match find(route, name, part).await {
        Found::Intact(bytes) => return Some(bytes),
        Found::Missing => route.files.ledger.doubt(name.file),
        Found::Corrupt => {}
    }
    None
}

/// Asks the peers for a part, one after the other; else says which of them answered that they lack it.
pub(super) async fn fetch(
    route: &Route,
    name: PartName,
    part: Part,
) -> Result<Bytes, BTreeSet<NodeId>> {
    let (seen, mut peers) = (route.upkeep.peers(), others(route).collect::<Vec<_>>());
    // Spread the parts over the peers, and ask last who was silent lately.
    let first = name.number as usize % peers.len().max(1);
    peers.rotate_left(first);
    peers.sort_by_key(|(node, _)| seen.get(node).is_some_and(|peer| !peer.reached));
    let (call, mut lacking) = (Call::FetchPart { shard: route.shard, name, part }, BTreeSet::new());
    for (node, member) in peers {
        match ask(route, (node, &member), &call).await {
            Some(Answer::Part(Some(bytes))) if part.matches(&bytes) => return Ok(bytes),
            Some(Answer::Part(None)) => drop(lacking.insert(node)),
            _ => {}
        }
    }
    Err(lacking)
}

/// Reads a part, here or at a peer.
pub(super) async fn read(route: &Route, name: PartName, part: Part) -> Result<Bytes, FileError> {
    match read_here(route, name, part).await {
        Some(bytes) => Ok(bytes),
        None => fetch(route, name, part).await.map_err(|_| FileError::Unavailable(name)),
    }
}
