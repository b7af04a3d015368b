//! The file workload: a user uploads, sends, forwards and recalls files at any node, while bit flips corrupt their
//! stored chunks (*parts*).
//!
//! In the end every node must have exactly the parts that the state names, with the bytes that were uploaded.

mod attempts;
mod backups;
pub(crate) mod causes;
pub(crate) mod moves;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::{Cluster, FileError, SubmitError};
use roost_storage::Fault;
use roost_storage::command::{Actor, Attempt, Command, Reply, Retired};
use roost_storage::files::{
    Attachment, FileCommand, FileId, FileRecord, FileRef, Files, Holder, Keeping, Part, Upload,
};
use roost_storage::fs::sim::{CrashPolicy, SimDisk};
use roost_storage::fs::{Disk as _, OpenMode};
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::{Extras, HistoryRange, PostRequest, Revision, Target};
use roost_storage::model::{ClientId, ConversationId, UserId};
use roost_storage::parts::{FOLDER, Found, PartName, Parts};
use roost_storage::store::Store;
use tokio::time::{Instant, sleep};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::backend::Backend;
use crate::random::Random;
use crate::trace::Trace;
use crate::world::World;

/// How long a node may take for a read barrier.
const BARRIER: Duration = Duration::from_secs(3);
/// The mean number of turns between bit flips.
const TURNS_PER_FLIP: u64 = 400;

/// How often the copies of files are counted, in milliseconds.
const COUNT_EVERY_MS: u64 = 200;

/// The uploader, and whom it sends its files to.
fn users() -> [UserId; 2] {
    ["uploader", "downloader"].map(|name| UserId::new(name).expect("a short name"))
}

/// Some of a file's bytes, which follow from its ID.
fn content(id: FileId, offsets: std::ops::Range<u64>) -> Vec<u8> {
    offsets.map(|offset| xxh3_64_with_seed(&id.0, offset).to_le_bytes()[0]).collect()
}

/// Appends up to `max` bytes to an upload. Returns its old and new lengths; `None` if it is gone.
async fn append(cluster: Cluster, id: FileId, max: u64) -> Result<Option<(u64, u64)>, FileError> {
    cluster.read_barrier(Instant::now() + BARRIER).await?;
    let record = cluster.store().view(|view| view.file(id)).map_err(|_| SubmitError::Stopped)?;
    let Some(record) = record.filter(|record| record.keeping != Keeping::Over) else {
        return Ok(None);
    };
    let mut writer = cluster.write_file(&record).await?;
    writer
        .write(&content(id, record.received..record.upload.file.size.min(record.received + max)))
        .await?;
    Ok(Some((record.received, writer.finish().await?)))
}

/// The user who uploads.
pub(crate) struct Uploader {
    backend: Backend,
    random: Random,
    trace: Trace,
    requests: u64,
    /// Its messages that it has not recalled, each with its file.
    sent: Vec<(ConversationId, u64, FileId)>,
    backups: backups::Backups,
}

impl Uploader {
    pub(crate) fn new(backend: Backend, random: Random, trace: Trace) -> Self {
        Self { backend, random, trace, requests: 0, sent: Vec::new(), backups: Default::default() }
    }

    /// Runs until the faults end.
    pub(crate) async fn run(mut self) {
        self.backend.ready().await;
        self.begin_backups().await;
        while !self.backend.stopping() {
            sleep(Duration::from_millis(self.random.within(10, 500))).await;
            let earlier = (!self.sent.is_empty()).then(|| self.random.pick(&self.sent).clone());
            match (self.random.within(0, 14), earlier) {
                (0, Some((conversation, seq, id))) => {
                    self.send(FileRef { id, from: Some(Holder::Message(conversation, seq)) }).await;
                }
                (1 | 2, Some(message)) => self.recall(message).await,
                // Simulates a leader's proposal based on a scan from before the file was sent.
                (3, Some((.., id))) => {
                    drop(self.backend.submit(Command::DropFiles { files: vec![id] }).await);
                }
                (4, Some((.., id))) => self.remove(id).await,
                (5, _) => self.back_up().await,
                (6 | 7, _) => {
                    if let Some(id) = self.overlap().await {
                        self.send(FileRef { id, from: None }).await;
                    }
                }
                (8, _) => self.abandon().await,
                _ => self.upload().await,
            }
        }
        // Every run must cover overlapping attempts, and end with a deleted file that awaits a backup.
        for _ in 0..10 {
            if let Some(id) = self.overlap().await {
                return self.remove(id).await;
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn remove(&self, id: FileId) {
        drop(
            self.backend
                .submit(Command::File(FileCommand::Remove { actor: Actor::Admin, id }))
                .await,
        );
    }

    fn client_id(&mut self) -> ClientId {
        self.requests += 1;
        ClientId::new(format!("request-{}", self.requests)).expect("a short name")
    }

    fn new_upload(&mut self, is_resumable: bool) -> Box<Upload> {
        let part_bytes = *self.random.pick(&[16, 300]);
        let size = self.random.within(u64::from(!is_resumable), 12 * u64::from(part_bytes));
        let id = FileId(
            (u128::from(self.random.next()) << 64 | u128::from(self.requests)).to_be_bytes(),
        );
        let (name, content_type) = ("a file".into(), "text/plain".into());
        let file = Attachment {
            id,
            name,
            content_type,
            size,
            dimensions: None,
            duration_ms: None,
            thumbnail: None,
        };
        Box::new(Upload { file, part_bytes, is_resumable, client_id: Some(self.client_id()) })
    }

    async fn upload(&mut self) {
        let ([owner, _], upload) = (users(), self.new_upload(true));
        let Attachment { id, size, .. } = upload.file;
        let begin =
            Command::Retired(Retired::BeginFile { owner: owner.clone(), upload, quota: u64::MAX });
        if self.backend.submit(begin).await.is_err() {
            return;
        }
        let mut acknowledged = 0;
        while acknowledged < size {
            if self.backend.stopping() || self.random.percent(5) {
                return drop(self.backend.submit(Command::CancelFile { owner, id }).await);
            }
            let max = self.random.within(1, 2 * size);
            match self.backend.run_on_any_node(move |cluster| append(cluster, id, max)).await {
                Some(Ok(Some((before, _)))) if before < acknowledged => {
                    return self.trace.violate(
                        "files",
                        format!("{id} has {before} of {acknowledged} acknowledged bytes"),
                    );
                }
                Some(Ok(Some((_, now)))) => acknowledged = now,
                // The upload expired, because the clocks jumped by a day.
                Some(Ok(None)) => return,
                Some(Err(_)) | None => sleep(Duration::from_millis(100)).await,
            }
        }
        self.record_complete(id);
        self.send(FileRef { id, from: None }).await;
    }

    async fn send(&mut self, file: FileRef) {
        let ([user, other], id) = (users(), file.id);
        let extras = Extras { files: Files::Asked(vec![file]), ..Extras::default() };
        let (target, body) = (Target::User(other), "see this".into());
        let payload =
            PostRequest::Message { target, body, content_type: None, ttl_ms: None, extras };
        let post = Command::Post {
            user,
            client_id: self.client_id(),
            attempt: Attempt(0),
            asked: None,
            payload,
        };
        if let Ok(Reply::Sent { conversation, seq, .. }) =
            self.backend.submit(post).await.map(|done| done.reply)
        {
            self.sent.push((conversation, seq, id));
        }
    }

    async fn recall(&mut self, message: (ConversationId, u64, FileId)) {
        self.sent.retain(|other| *other != message);
        let ([user, _], (conversation, seq, _), client_id) = (users(), message, self.client_id());
        let recall = Command::Revise {
            user,
            conversation,
            seq,
            client_id,
            attempt: Attempt(0),
            revision: Revision::Recall,
        };
        // The outcome is checked from the log.
        let _ = self.backend.submit(recall).await;
    }
}

/// The space that the parts on a disk take, in whole blocks.
pub(crate) fn bytes_on(disk: &SimDisk) -> u64 {
    let folders = (0..=u8::MAX).map(|byte| Path::new(FOLDER).join(format!("{byte:02x}")));
    let names = folders.flat_map(|folder| disk.list(&folder).unwrap_or_default());
    names
        .filter_map(|name| PartName::parse(&name))
        .map(|name| u64::from(name.len).next_multiple_of(4_096))
        .sum()
}

/// A file, with its parts.
type Stored = (FileRecord, Vec<(PartName, Part)>);

/// Every file that has bytes.
pub(crate) fn stored(store: &Store) -> Result<Vec<Stored>, Fault> {
    store.view(|view| {
        let with_parts = |record: FileRecord| {
            let id = record.upload.file.id;
            let parts = (0..).zip(view.parts(id)?);
            Ok((
                record,
                parts.map(|(number, part)| (PartName::new(id, number, &part), part)).collect(),
            ))
        };
        let files = view.files(None, usize::MAX)?.into_iter();
        files.filter(|record| record.upload.file.size > 0).map(with_parts).collect()
    })
}

/// A message whose file is gone without having been removed, if there is one.
fn message_without_its_file(
    store: &Store,
    removed: &BTreeSet<FileId>,
) -> Result<Option<u64>, Fault> {
    let ([user, other], mut after) = (users(), 0);
    let id = ConversationId::direct(&user, &other);
    store.view(|view| {
        while view.conversation(&id)?.is_some() {
            let page = view.history(&id, None, HistoryRange::After(after), MAX_PAGE, 0)?;
            for message in &page.messages {
                for file in message.files() {
                    if !removed.contains(&file.id)
                        && view.readable_file(None, file.id, None, 0)?.is_none()
                    {
                        return Ok(Some(message.seq));
                    }
                }
                after = message.seq;
            }
            if !page.more {
                break;
            }
        }
        Ok(None)
    })
}

impl World {
    /// Checks files and injects corruption, once per turn while faults are active.
    pub(crate) fn test_files(&mut self) {
        if self.plan.work.has_files
            && self.now_ms % COUNT_EVERY_MS < self.plan.tick_ms
            && let Err(what) = self.check_copies()
        {
            self.trace.violate("files", what.to_string());
        }
        self.corrupt_random_part();
    }

    /// Now and then, flips a bit of a part that all nodes have: each part once, so that an intact copy is left.
    fn corrupt_random_part(&mut self) {
        let Some((random, flipped)) = &mut self.part_flips else { return };
        if random.within(1, TURNS_PER_FLIP) > 1 {
            return;
        }
        let files = stored(&self.reference.store).expect("the reference store meets no fault");
        let nodes: Vec<_> = self.nodes.iter().filter(|node| node.is_intact_member()).collect();
        let is_everywhere = |name: &PartName| {
            nodes.iter().all(|node| node.disk.exists(&name.path()).unwrap_or(false))
        };
        let names = files.into_iter().flat_map(|(_, parts)| parts).map(|(name, _)| name);
        let names: Vec<_> =
            names.filter(|name| !flipped.contains(name) && is_everywhere(name)).collect();
        if names.is_empty() {
            return;
        }
        let (name, node) = (*random.pick(&names), *random.pick(&nodes));
        // A longer version shares this file, and not all nodes need have that one.
        let len = node.disk.open(&name.path(), OpenMode::Existing).and_then(|file| file.len());
        if len.is_ok_and(|len| len > u64::from(name.len)) {
            return;
        }
        if node.disk.flip_bit(&name.path(), random.within(0, u64::from(name.len) - 1), 0).is_ok() {
            self.trace.line(&format!("a bit of {name} flips at node {}", node.id));
            flipped.insert(name);
        }
    }

    /// Has every node reread its parts.
    pub(crate) fn scrub_parts(&self) {
        for running in self.intact_nodes().into_iter().filter_map(|id| self.running(id)) {
            let cluster = running.cluster.clone();
            running.runtime.spawn(async move { cluster.check_parts().await });
        }
    }

    /// Checks the final state of all files.
    pub(crate) fn check_files(&self) -> anyhow::Result<()> {
        if let Some(seq) =
            message_without_its_file(&self.reference.store, &self.reference.file_causes.removed)?
        {
            anyhow::bail!("message {seq} has lost its file");
        }
        self.check_bucket()?;
        let files = stored(&self.reference.store)?;
        let kept = backups::kept_parts(&self.reference.store)?;
        for node in self.nodes.iter().filter(|node| node.is_intact_member()) {
            // Use a copy, since opening removes temporary files.
            let disk = Parts::open(Arc::new(node.disk.crash(CrashPolicy::KeepAll)))?;
            let mut listed = BTreeSet::new();
            for first_byte in 0..=u8::MAX {
                listed.extend(disk.list(first_byte)?);
            }
            for (record, parts) in &files {
                let id = record.upload.file.id;
                anyhow::ensure!(
                    record.keeping != Keeping::Over,
                    "nothing holds {id}, and it stays"
                );
                let is_moved = self.reference.store.view(|view| view.is_moved(id))?;
                for (name, part) in parts.iter().filter(|_| !is_moved) {
                    let first = u64::from(name.number) * u64::from(record.upload.part_bytes);
                    let uploaded = content(id, first..first + u64::from(name.len));
                    let found = disk.read(*name, part);
                    anyhow::ensure!(
                        found == Found::Intact(uploaded.into()),
                        "node {}, part {name}: {found:?}",
                        node.id
                    );
                    listed.remove(name);
                }
                // An upload that may go on keeps the parts that it may still commit.
                let details = self.reference.store.view(|view| view.file_details(id))?;
                listed.retain(|name| {
                    name.file != id || record.is_complete() || !details.admits(name.attempt)
                });
            }
            for (name, part) in &kept {
                // Nothing rereads a kept part, so a flipped bit stays until a backup asks for it.
                anyhow::ensure!(
                    disk.read(*name, part) != Found::Missing,
                    "node {} lacks {name}, which a backup needs",
                    node.id
                );
                listed.remove(name);
            }
            anyhow::ensure!(listed.is_empty(), "node {} keeps orphans: {listed:?}", node.id);
        }
        Ok(())
    }
}
