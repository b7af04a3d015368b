//! Stores and reads one chunk (*part*) of an uploaded file: on this node's disk, at a peer, or in object storage.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use roost_raft::{MemberNode, NodeId, host};
use roost_storage::files::Part;
use roost_storage::files::bucket::ObjectName;
use roost_storage::parts::{Found, PartName};
use roost_storage::planted::{self, Bug};
use tokio::sync::{Semaphore, mpsc};

use super::bucket::store::READING;
use super::error::FileError;
use super::local::Files;
use crate::barrier::Barrier;
use crate::disk::Disks;
use crate::group::Group;
use crate::health::reachability::Reachability;
use crate::wire::{Answer, Call};

/// Maximum parts in flight to one member (its *lane*). A member that is slower than the majority misses some, and fetches them.
pub(super) const PARTS_PER_LANE: usize = 4;
/// Timeout for a peer to handle a part, including the wait in its lane.
const PART_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a fetch checks whether its peer has been lost.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

/// Moves parts between this node and its peers.
pub(crate) struct Transfer {
    pub(crate) group: Group,
    pub(crate) files: Arc<Files>,
    pub(crate) disks: Arc<Disks>,
    pub(crate) reachability: Arc<Reachability>,
    pub(crate) barrier: Barrier,
}

impl Transfer {
    /// Sends a part to all members, and returns those that have synced it once they form a majority of the voters. A
    /// member that has the `shorter` prefix receives only the remainder.
    pub(super) async fn store(
        self: &Arc<Self>,
        (name, part): (PartName, Part),
        shorter: Option<Part>,
        bytes: Bytes,
    ) -> Result<BTreeSet<NodeId>, FileError> {
        let (stored, mut answers) = mpsc::unbounded_channel();
        for (node, member) in self.group.replica.members() {
            let new_lane = || Arc::new(Semaphore::new(PARTS_PER_LANE));
            let lane = self.files.lanes.lock().entry(node).or_insert_with(new_lane).clone();
            let (transfer, stored, bytes) = (self.clone(), stored.clone(), bytes.clone());
            host::spawn(async move {
                let _slot = tokio::select! {
                    biased;
                    permit = lane.acquire() => permit,
                    () = stored.closed() => return,
                };
                let is_stored = match node == transfer.group.node_id {
                    true => transfer.write_local(name, shorter, bytes).await.is_ok(),
                    false => transfer.send((node, &member), (name, part), shorter, bytes).await,
                };
                if is_stored {
                    // The receiver is dropped once a majority has the part.
                    let _ = stored.send(node);
                }
            });
        }
        drop((stored, bytes));
        let mut holders = BTreeSet::new();
        while let Some(node) = answers.recv().await {
            holders.insert(node);
            if self.is_durable(&holders) {
                return Ok(holders);
            }
        }
        Err(FileError::NoMajority)
    }

    /// Whether a peer has synced a part.
    async fn send(
        &self,
        peer: (NodeId, &MemberNode),
        (name, part): (PartName, Part),
        shorter: Option<Part>,
        bytes: Bytes,
    ) -> bool {
        let shard = self.group.shard;
        if let Some(shorter) = shorter {
            let rest = bytes.slice(shorter.len as usize..);
            match self.call_peer(peer, &Call::ExtendPart { shard, name, part, shorter, rest }).await
            {
                Some(Answer::Refused(_)) => {}
                answer => return matches!(answer, Some(Answer::Ack)),
            }
        }
        matches!(
            self.call_peer(peer, &Call::StorePart { shard, name, part, bytes }).await,
            Some(Answer::Ack)
        )
    }

    /// Whether these nodes are a majority of the voters, as this node knows them now.
    pub(super) fn is_durable(&self, holders: &BTreeSet<NodeId>) -> bool {
        self.group.replica.is_majority(holders) || planted::is(Bug::PartOnOneNode)
    }

    async fn call_peer(
        &self,
        (node, member): (NodeId, &MemberNode),
        call: &Call,
    ) -> Option<Answer> {
        self.group
            .transport
            .call_for_files(node, member, call, self.group.deadline(PART_TIMEOUT))
            .await
            .ok()
    }

    /// Writes a part to this node's disk.
    pub(super) async fn write_local(
        &self,
        name: PartName,
        shorter: Option<Part>,
        bytes: Bytes,
    ) -> Result<(), String> {
        let space = self.disks.of_any(self.group.node_id);
        if !self.disks.admission.admit_part(self.group.store(), space, bytes.len()) {
            return Err("the disk is full".to_owned());
        }
        let files = self.files.clone();
        let written = host::blocking(move || {
            match shorter.map(|it| PartName::new(name.file, name.number, &it)) {
                Some(shorter) => files.parts.extend(shorter, name, &bytes)?,
                None => files.parts.write(name, &bytes)?,
            }
            // Its file may have been deleted meanwhile.
            files.ledger.written(name);
            Ok::<_, std::io::Error>(())
        });
        written.await.map_err(|why| {
            tracing::warn!(part = %name, %why, "cannot store a part of a file");
            self.files.ledger.failed();
            why.to_string()
        })
    }

    /// Answers [`Call::StorePart`] and [`Call::ExtendPart`].
    pub(crate) async fn receive_part(
        &self,
        name: PartName,
        part: Part,
        shorter: Option<Part>,
        mut bytes: Bytes,
    ) -> Answer {
        if let Some(shorter) = shorter {
            let Some(start) =
                self.await_part(PartName::new(name.file, name.number, &shorter), shorter).await
            else {
                return Answer::Refused("the shorter version is not here".to_owned());
            };
            bytes = [start, bytes].concat().into();
        }
        if name != PartName::new(name.file, name.number, &part) || !part.matches(&bytes) {
            return Answer::Refused("the part does not match its checksum".to_owned());
        }
        self.write_local(name, shorter, bytes).await.map_or_else(Answer::Refused, |()| Answer::Ack)
    }

    /// Reads a part that may still be on its way here, since the majority did not wait for this node.
    async fn await_part(&self, name: PartName, part: Part) -> Option<Bytes> {
        for pause_ms in [2, 8, 30, 100, 0] {
            match self.read_from_disk(name, part).await {
                Found::Intact(bytes) => return Some(bytes),
                Found::Corrupt => break,
                Found::Missing => tokio::time::sleep(Duration::from_millis(pause_ms)).await,
            }
        }
        None
    }

    /// Reads a part from this node's disk. A corrupt one is noted for repair.
    async fn read_from_disk(&self, name: PartName, part: Part) -> Found {
        let files = self.files.clone();
        let found = host::run_blocking(move || files.parts.read(name, &part))
            .await
            .unwrap_or(Found::Missing);
        if found == Found::Corrupt {
            self.files.ledger.corrupt(name);
        }
        found
    }

    /// Answers [`Call::FetchPart`]. A missing part is not looked for, or two nodes that lack it would ask each other for ever.
    pub(crate) async fn serve_part(&self, name: PartName, part: Part) -> Answer {
        if let Found::Intact(bytes) = self.read_from_disk(name, part).await {
            return Answer::Part(Some(bytes));
        }
        // A directory of backups may be on this machine alone.
        let bucket = &self.files.bucket;
        if bucket.is_restoring()
            || self.group.view(move |view| view.is_moved(name.file)).await == Ok(true)
        {
            return bucket
                .read_from_backup(name, part)
                .await
                .map_or_else(|why| Answer::Refused(why.to_string()), Answer::Part);
        }
        Answer::Part(None)
    }

    /// Reads an object that may not have been copied from the previous bucket yet.
    pub(super) async fn read_previous(
        &self,
        name: ObjectName,
        part: Part,
    ) -> Result<Option<Bytes>, FileError> {
        let relocation = self.group.view(|view| view.relocation()).await?;
        let Some(relocation) = relocation.filter(|it| it.copied < Some(name)) else {
            return Ok(None);
        };
        let found = self.files.bucket.store()?.get(&relocation.from, name).await;
        let found =
            found.map_err(|why| FileError::Bucket(format!("{}: {why}", relocation.from.url)))?;
        Ok(found.filter(|bytes| part.matches(bytes)))
    }

    /// Reads a moved part that the bucket lacks: from the previous bucket, this node's backups, or a peer's.
    pub(super) async fn read_elsewhere(
        &self,
        name: PartName,
        part: Part,
    ) -> Result<Option<Bytes>, FileError> {
        let Some((_, move_id)) = self.group.view(move |view| view.bucket_copy(name.file)).await?
        else {
            return Ok(None);
        };
        let previous = self.read_previous(ObjectName::new(move_id, name.number), part).await;
        if let Ok(Some(_)) = previous {
            return previous;
        }
        match self.files.bucket.read_from_backup(name, part).await {
            Ok(Some(bytes)) => Ok(Some(bytes)),
            from_backup => self.fetch(name, part).await.map(Some).or(previous.and(from_backup)),
        }
    }

    /// Reads a part from this node's disk; if it is not intact there, it will be fetched.
    pub(super) async fn read_local(&self, name: PartName, part: Part) -> Option<Bytes> {
        match self.read_from_disk(name, part).await {
            Found::Intact(bytes) => return Some(bytes),
            Found::Missing => self.files.ledger.recheck(name.file),
            Found::Corrupt => {}
        }
        None
    }

    /// Fetches a part from each peer in turn. On failure, returns the peers that reported it missing.
    pub(super) async fn fetch(
        &self,
        name: PartName,
        part: Part,
    ) -> Result<Bytes, BTreeSet<NodeId>> {
        let is_lost = |node: &NodeId| self.reachability.is_lost(*node);
        let mut peers = self.group.peers().collect::<VecDeque<_>>();
        // Spread the parts over the peers.
        let first = name.number as usize % peers.len().max(1);
        peers.rotate_left(first);
        let (call, mut nodes_without_part) =
            (Call::FetchPart { shard: self.group.shard, name, part }, BTreeSet::new());
        while let Some((node, member)) = peers.pop_front() {
            // A lost peer is asked last, even if that is noticed only now, as after this node's start.
            let prefer_other_peer = async {
                while !is_lost(&node) || peers.iter().all(|(other, _)| is_lost(other)) {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };
            let answer = tokio::select! {
                biased;
                () = prefer_other_peer => {
                    peers.push_back((node, member));
                    continue;
                }
                answer = self.call_peer((node, &member), &call) => answer,
            };
            match answer {
                Some(Answer::Part(Some(bytes))) if part.matches(&bytes) => return Ok(bytes),
                Some(Answer::Part(None)) => drop(nodes_without_part.insert(node)),
                _ => {}
            }
        }
        Err(nodes_without_part)
    }

    /// The first bytes of a part. Those from this node's disk are not verified.
    pub(crate) async fn read_start(
        &self,
        name: PartName,
        part: Part,
        len: u32,
    ) -> Result<Bytes, FileError> {
        let (files, len) = (self.files.clone(), len.min(part.len));
        match host::blocking(move || files.parts.read_start(name, len)).await {
            Ok(bytes) => Ok(bytes),
            Err(_) => Ok(Bytes::copy_from_slice(&self.read(name, part).await?[..len as usize])),
        }
    }

    /// Waits until this node has applied all that is committed.
    pub(super) async fn read_barrier(&self) -> Result<(), FileError> {
        self.barrier.wait(self.group.deadline(BARRIER_TIMEOUT)).await?;
        Ok(())
    }

    /// Reads a part from the bucket; `None` if its file is not there, or no longer.
    pub(super) async fn read_moved(
        &self,
        name: PartName,
        part: Part,
    ) -> Result<Option<Bytes>, FileError> {
        // A backup may ask for a version of the part that was never committed.
        let locate = || {
            self.group.view(move |view| match view.bucket_copy(name.file)? {
                Some(copy) if view.part(name.file, name.number)? == Some(part) => Ok(Some(copy)),
                _ => Ok(None),
            })
        };
        let Some((from, move_id)) = locate().await? else { return Ok(None) };
        let (bucket, object) = (&self.files.bucket, ObjectName::new(move_id, name.number));
        let version = || self.group.view(|view| Ok(view.bucket()?.version));
        let before = version().await?;
        let must_be_in_bucket =
            self.group.view(|view| view.relocation()).await?.is_none() && !bucket.is_restoring();
        let read = bucket.read(&from, object, part).await;
        bucket.report(READING, read.as_ref().err());
        if !matches!(read, Ok(None)) {
            return read;
        }
        self.read_barrier().await?;
        if locate().await? != Some((from.clone(), move_id)) {
            return Ok(None);
        }
        let found = match self.read_elsewhere(name, part).await {
            // The relocation or restore may have copied it meanwhile.
            Ok(None) if !must_be_in_bucket => bucket.read(&from, object, part).await?,
            Err(_) if must_be_in_bucket => None,
            found => found?,
        };
        if found.is_none() {
            // The other reads took time.
            self.read_barrier().await?;
            if locate().await? != Some((from, move_id)) || version().await? != before {
                return Ok(None);
            }
        }
        if must_be_in_bucket || found.is_none() {
            bucket.record_lost(object);
        }
        found.map(Some).ok_or(FileError::Lost(name))
    }

    /// Reads a part, here, in the bucket, at a peer or in a backup.
    pub(crate) async fn read(&self, name: PartName, part: Part) -> Result<Bytes, FileError> {
        if let Found::Intact(bytes) = self.read_from_disk(name, part).await {
            return Ok(bytes);
        }
        if let Some(bytes) = self.read_moved(name, part).await? {
            return Ok(bytes);
        }
        // The file may have moved back from the bucket meanwhile.
        if let Some(bytes) = self.read_local(name, part).await {
            return Ok(bytes);
        }
        if let Ok(bytes) = self.fetch(name, part).await {
            return Ok(bytes);
        }
        // The peers may have applied its move before this node did.
        self.read_barrier().await.map_err(|_| FileError::Unavailable(name))?;
        match self.read_moved(name, part).await? {
            Some(bytes) => Ok(bytes),
            None => match self.files.bucket.read_from_backup(name, part).await {
                Err(why) if self.files.bucket.is_restoring() => Err(why),
                from_backup => from_backup.ok().flatten().ok_or(FileError::Unavailable(name)),
            },
        }
    }
}
