//! The state of a whole node, for a neighbour whose own is damaged.
//!
//! That one asks before its replica starts, so it neither votes nor leads until it has a state again; its log and its vote
//! stay ([`take_over`](roost_raft::recovery::take_over)). It asks part by part, any node that has applied what its log
//! begins after: all that a node has applied was committed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roost_raft::history::Elected;
use roost_raft::wire::SNAPSHOT_CHUNK_BYTES;
use roost_raft::{NodeId, host};
use roost_storage::Fault;
use roost_storage::fs::{Disk, OpenMode};
use roost_storage::store::{OutgoingSnapshot, Store, Thresholds};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::ClusterOptions;
use crate::transport::{self, Own, Transport};
use crate::wire::{Answer, Call, Hello};

/// How long one part may take: before the first one, the neighbour writes a checkpoint.
const PART_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a neighbour keeps a state open that nobody asks for any more. What it replaced since stays on its disk.
const KEPT: Duration = Duration::from_secs(60);

/// A part of a state, as the bytes of a snapshot file. The one after the last has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StatePart {
    pub(crate) bytes: Bytes,
    /// The newest elected leader that the neighbour knows.
    pub(crate) elected: Option<Elected>,
}

/// States on their way to neighbours, by number.
#[derive(Default)]
pub(crate) struct Lent(Mutex<BTreeMap<NodeId, Loan>>);

struct Loan {
    snapshot: OutgoingSnapshot,
    /// Where the next part begins.
    next: u64,
    asked: Instant,
}

impl Lent {
    /// The part of this node's state that begins at `offset`, for `to`. A new state goes up to `least` at least.
    pub(crate) async fn part(
        &self,
        store: &Arc<Store>,
        to: NodeId,
        (least, offset): (u64, u64),
    ) -> Result<Bytes, String> {
        let loan = self.0.lock().remove(&to);
        let begun = loan.filter(|loan| offset > 0 && loan.next == offset);
        if offset > 0 && begun.is_none() {
            return Err("the state transfer timed out".to_owned());
        }
        let snapshot = match begun {
            Some(loan) => loan.snapshot,
            None => {
                // Somebody waits for this one: in the background it would take pauses.
                let store = store.clone();
                host::blocking(move || present_state(&store))
                    .await
                    .map_err(|why| why.to_string())?
            }
        };
        let store = store.clone();
        let read = host::background(move || state_part(&store, Some(snapshot)));
        let (part, snapshot) = read.await.map_err(|error| error.to_string())?;
        if snapshot.state.applied.is_none_or(|applied| applied.index < least) {
            return Err("its applied index is behind that of the corrupt node".to_owned());
        }
        if !part.is_empty() {
            let loan = Loan { snapshot, next: offset + part.len() as u64, asked: Instant::now() };
            self.0.lock().insert(to, loan);
        }
        Ok(part.into())
    }

    /// Lets go of what nobody asks for any more.
    pub(crate) fn tidy(&self) {
        self.0.lock().retain(|_, loan| loan.asked.elapsed() < KEPT);
    }
}

/// The next part of a node's state, for whoever takes all of it, and where to go on: it begins with all that was applied by
/// now. Empty at the end. Blocks on the disk.
///
/// # Errors
/// Those of [`Store::checkpoint`] and [`Store::read_snapshot`].
pub fn state_part(
    store: &Store,
    begun: Option<OutgoingSnapshot>,
) -> Result<(Vec<u8>, OutgoingSnapshot), Fault> {
    let mut snapshot = begun.map_or_else(|| present_state(store), Ok)?;
    let part = store.read_snapshot(&mut snapshot, SNAPSHOT_CHUNK_BYTES)?;
    Ok((part, snapshot))
}

/// All that was applied by now.
fn present_state(store: &Store) -> Result<OutgoingSnapshot, Fault> {
    store.checkpoint()?;
    store.open_snapshot()
}

/// Brings the state of any of these neighbours into a file, for a node that does not run. It goes up to the entry `least`
/// at least, and is not checked. Returns the newest elected leader that the neighbour knows.
///
/// # Errors
/// What each of them said.
pub fn fetch_state<'a>(
    options: &'a ClusterOptions,
    neighbours: &'a BTreeMap<NodeId, String>,
    least: u64,
    (disk, file): (&'a Arc<dyn Disk>, &'a Path),
) -> BoxFuture<'a, Result<Option<Elected>, String>> {
    Box::pin(async move {
        let transport = caller(options, neighbours)?;
        let (mut fetched, mut refusals) = (None, Vec::new());
        for &neighbour in neighbours.keys() {
            let call = |offset| Call::State { shard: options.shard, least, offset };
            match fetch_from(&transport, neighbour, call, (disk, file)).await {
                Ok(elected) => {
                    fetched = Some(elected);
                    break;
                }
                Err(why) => refusals.push(format!("node {neighbour}: {why}")),
            }
        }
        transport.close().await;
        fetched.ok_or_else(|| refusals.join("; "))
    })
}

/// How a node that does not run calls its neighbours.
pub(crate) fn caller(
    options: &ClusterOptions,
    neighbours: &BTreeMap<NodeId, String>,
) -> Result<Transport, String> {
    let link = Arc::new(
        transport::calling(&options.tls, options.timing).map_err(|error| error.to_string())?,
    );
    let hello = Hello {
        node_id: options.node_id,
        store_id: options.store_id,
        incarnation: options.incarnation,
        client_addr: options.client_addr.clone(),
        initialized: true,
    };
    let own = Own {
        hello: Arc::new(move || hello.clone()),
        runs: None,
        timing: options.timing,
        thresholds: Thresholds::SHIPPED,
    };
    Ok(Transport::new(link, own, neighbours.clone()))
}

async fn fetch_from(
    transport: &Transport,
    neighbour: NodeId,
    call: impl Fn(u64) -> Call,
    (disk, file): (&Arc<dyn Disk>, &Path),
) -> Result<Option<Elected>, String> {
    let file = disk.open(file, OpenMode::Truncate).map_err(|error| error.to_string())?;
    let mut offset = 0;
    loop {
        let deadline = Instant::now() + PART_TIMEOUT;
        let answer = transport.call(neighbour, None, &call(offset), deadline).await;
        let part = match answer.map_err(|error| error.to_string())? {
            Answer::State(part) => part?,
            Answer::Refused(why) => return Err(why),
            _ => return Err("unexpected response".to_owned()),
        };
        let (file, at) = (file.clone(), offset);
        offset += part.bytes.len() as u64;
        let is_last = part.bytes.is_empty();
        let written = host::blocking(move || match is_last {
            true => file.sync(),
            false => file.write_at(at, &part.bytes),
        });
        written.await.map_err(|error| error.to_string())?;
        if is_last {
            return Ok(part.elected);
        }
    }
}
