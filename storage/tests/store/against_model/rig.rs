//! The model test's harness. It runs each step on the store, on a shadow store that never checkpoints, and on the
//! reference model.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread::{self, JoinHandle};

use roost_storage::command::{Batch, Command, Outcome};
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::sled::SledEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::fs::{Disk as _, OpenMode};
use roost_storage::messages::PostRequest;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::erasure::Stage;
use roost_storage::store::Applied;
use roost_storage::store::{StoreOptions, Thresholds, check_snapshot_file};
use roost_storage::version;
use tempfile::TempDir;

use super::compare::{self, Depth, abbreviate, assert_same};
use super::jobs::{Job, Jobs};
use crate::model::{Model, kind};
use crate::pausing::{Pause, PausingEngine};
use crate::support::*;

/// The name of a backup on the disk that keeps it.
const BACKUP: &str = "backup";

/// The storage behind a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Medium {
    Memory,
    /// In memory, with checkpoints that can be paused halfway.
    Pausing,
    Fjall,
    Sled,
}

/// The store configuration of a run.
#[derive(Debug, Clone)]
pub(super) struct Setup {
    /// New stores rotate through these engines.
    pub(super) media: &'static [Medium],
    /// It also bounds the cache of records.
    pub(super) dirty_bytes: usize,
    /// Conversations per step of the message retention scan.
    pub(super) release_step: usize,
    /// Whether some user's lists are read after each entry.
    pub(super) reads_lists_often: bool,
    pub(super) thresholds: Thresholds,
}

/// One step of a run. Any list of steps is a valid run, so a failing one can be shrunk.
#[derive(Debug, Clone)]
pub(super) enum Step {
    /// A log entry, timestamped `later_ms` after the previous one.
    Apply {
        later_ms: i64,
        commands: Vec<Command>,
    },
    Checkpoint,
    /// Starts a checkpoint and pauses it halfway, until a step needs a stable cold tier.
    BeginCheckpoint,
    /// Pushes everything out of the hot tier.
    FlushHotTier,
    /// Closes store and engine, opens them again, and replays the log.
    Reopen,
    /// Switches to another store through a snapshot: an empty one, or the one last left behind.
    Snapshot {
        is_empty: bool,
    },
    Backup,
    /// Switches to a store restored from the last backup and the later log.
    Restore,
    /// One step of a job's scan. Its commands are queued.
    Search(Job),
    /// Applies this many of the commands that a job has found.
    Propose(Job, usize),
    Check,
}

/// A node, and where its engine is.
struct LocatedNode {
    node: Node,
    medium: Medium,
    path: PathBuf,
}

pub(super) struct Harness {
    /// A paused checkpoint, and the channel that resumes it.
    paused_checkpoint: Option<(Sender<()>, JoinHandle<()>)>,
    current: LocatedNode,
    previous_node: Option<LocatedNode>,
    shadow: Node,
    pub(super) model: Model,
    pub(super) jobs: Jobs,
    backup: Option<SimDisk>,
    setup: Setup,
    pause: Pause,
    stores: usize,
    checks: usize,
    /// Whether anything was written under a version whose user deletion may miss it.
    has_old_data: bool,
    /// Each user's stream subscriptions, tracked from effects as a node would.
    streams: BTreeMap<UserId, Vec<ConversationId>>,
    /// Last, so that it is removed after the engines are closed.
    folder: TempDir,
}

/// Checks that a send, an acknowledgement or a read mark finds all that it needs in memory.
fn apply_checking_prefetch(node: &mut Node, at_ms: u64, command: &Command) -> Applied {
    let feed_head = |node: &Node| node.store.queue_bounds(&UserId::feed()).unwrap().head;
    let before = feed_head(node);
    let (applied, misses) = node.apply_prefetched(at_ms, vec![command.clone()]);
    let is_prefetched = match command.unguarded() {
        Command::Post { payload, .. } | Command::PostKeepingUnread { payload, .. } => {
            matches!(payload, PostRequest::Message { .. })
        }
        Command::ReadPrivately { .. } => true,
        other => matches!(other, Command::Send { .. } | Command::Acknowledge { .. }),
    };
    // Any entry may trim the feed.
    if is_prefetched && applied.outcomes[0].is_ok() && feed_head(node) == before {
        assert_eq!(misses, 0, "reads that were not prefetched for {}", abbreviate(command));
    }
    applied
}

fn open_engine(medium: Medium, path: &Path, pause: &Pause) -> Arc<dyn Engine> {
    match medium {
        Medium::Memory => Arc::new(MemoryEngine::new()),
        Medium::Pausing => Arc::new(PausingEngine::under(pause)),
        Medium::Fjall => Arc::new(FjallEngine::open(path).unwrap()),
        Medium::Sled => Arc::new(SledEngine::open(path).unwrap()),
    }
}

impl LocatedNode {
    fn new(setup: &Setup, n: usize, folder: &TempDir, pause: &Pause) -> Self {
        let medium = setup.media[n % setup.media.len()];
        let path = folder.path().join(n.to_string());
        let options = StoreOptions {
            dirty_bytes: setup.dirty_bytes,
            thresholds: setup.thresholds,
            ..options()
        };
        Self { node: Node::with(open_engine(medium, &path, pause), options), medium, path }
    }
}

impl Harness {
    pub(super) fn new(setup: &Setup) -> Self {
        let (folder, pause) = (tempfile::tempdir().unwrap(), Pause::default());
        Self {
            paused_checkpoint: None,
            current: LocatedNode::new(setup, 0, &folder, &pause),
            previous_node: None,
            shadow: Node::with_thresholds(setup.thresholds),
            model: Model::new(setup.thresholds),
            jobs: Jobs::new(setup.release_step),
            backup: None,
            setup: setup.clone(),
            pause,
            stores: 1,
            checks: 0,
            has_old_data: false,
            streams: BTreeMap::new(),
            folder,
        }
    }

    pub(super) fn node(&self) -> &Node {
        &self.current.node
    }

    /// Takes a step; returns the commands that it applied, with their outcomes.
    pub(super) fn take(&mut self, step: &Step) -> Vec<(Command, Outcome)> {
        match *step {
            Step::Apply { later_ms, ref commands } => return self.apply(later_ms, commands),
            Step::Propose(job, count) => return self.propose(job, count),
            Step::Search(job) => self.jobs.search(job, &self.current.node.store),
            Step::Check => self.check(Depth::Sample),
            Step::BeginCheckpoint => self.begin_checkpoint(),
            Step::Checkpoint => self.checkpoint(),
            Step::FlushHotTier => {
                // The generation that a checkpoint wrote stays in memory until the next one.
                self.checkpoint();
                self.apply(0, &[]);
                self.checkpoint();
                // An erasure changes no answer.
                let mut stage = Stage::Segments(None);
                while !stage.has_ended() {
                    stage.advance(&self.node().store, 0).unwrap();
                }
            }
            Step::Reopen => self.reopen(),
            Step::Snapshot { is_empty } => self.snapshot(is_empty),
            Step::Backup => self.back_up(),
            Step::Restore => self.restore(),
        }
        Vec::new()
    }

    fn apply(&mut self, later_ms: i64, commands: &[Command]) -> Vec<(Command, Outcome)> {
        let model = &mut self.model;
        // Only a majority-confirmed clock moves time behind the settled time: what the dedup window has expired by then
        // depends on its progress.
        let at_ms = model.now_ms.saturating_add_signed(later_ms).max(model.settled_ms());
        let before: BTreeMap<UserId, u64> =
            model.users().map(|who| (who.clone(), model.tail(who))).collect();
        let (feed_tail_before, active_version) =
            (model.feed_tail(), self.shadow.store.active_version());
        let node = &mut self.current.node;
        let applied = match (self.shadow.log.len() % 3, commands) {
            (0, _) => node.apply_at(at_ms, commands.to_vec()),
            (_, [command]) if later_ms >= 0 && self.paused_checkpoint.is_none() => {
                apply_checking_prefetch(node, at_ms, command)
            }
            _ => node.apply_prefetched(at_ms, commands.to_vec()).0,
        };
        let in_memory = self.shadow.apply_at(at_ms, commands.to_vec());
        assert_same("outcomes without checkpoints", &applied.outcomes, &in_memory.outcomes);
        assert_same("effects without checkpoints", &applied.effects, &in_memory.effects);
        model.lifecycle.entry = self.shadow.store.applied_state().applied.unwrap().index;
        let expected = model.apply(Batch { at_ms, commands: commands.to_vec() });
        assert_eq!(applied.outcomes.len(), expected.len());
        for ((command, found), expected) in commands.iter().zip(&applied.outcomes).zip(expected) {
            assert!(
                kind(found) == expected,
                "outcome: {found:?}, not {expected:?}, of {}",
                abbreviate(command)
            );
        }
        let store = &self.current.node.store;
        self.has_old_data |=
            active_version < version::FULL_DELETION && model.users().next().is_some();
        assert_eq!(store.id_counter(), model.id_counter, "the ID counter");
        compare::feed(store, model, feed_tail_before);
        compare::effects(store, model, &before, &applied.effects, &mut self.streams);
        if self.setup.reads_lists_often {
            compare::summaries(store, model, self.current.node.log.len());
        }
        assert_eq!(store.digest(), self.shadow.store.digest(), "digest without checkpoints");
        commands.iter().cloned().zip(applied.outcomes).collect()
    }

    /// Applies a job's pending commands, and checks the resulting deletions against the model.
    fn propose(&mut self, job: Job, count: usize) -> Vec<(Command, Outcome)> {
        // The entry's stamp takes effect before its commands do.
        self.apply(1, &[]);
        let commands = self.jobs.found(job, count);
        let limits = self.model.deletion_limits();
        let outcomes = self.apply(0, &commands);
        compare::check_deletions(&self.node().store, &limits);
        outcomes
    }

    fn check(&mut self, depth: Depth) {
        self.checks += 1;
        compare::all(&self.current.node.store, &self.model, depth, self.checks);
        if !self.has_old_data {
            compare::erased(&self.current.node.store, &self.model);
        }
    }

    fn begin_checkpoint(&mut self) {
        if self.paused_checkpoint.is_some() || self.current.medium != Medium::Pausing {
            return;
        }
        // An empty checkpoint would never reach the pause.
        self.apply(0, &[]);
        let (reached, resume) = self.pause.arm();
        let store = Arc::clone(&self.node().store);
        let checkpoint = thread::spawn(move || drop(store.checkpoint().unwrap()));
        reached.recv().unwrap();
        self.paused_checkpoint = Some((resume, checkpoint));
    }

    /// Resumes a paused checkpoint. Returns whether there was one.
    fn release_checkpoint(&mut self) -> bool {
        let Some((resume, checkpoint)) = self.paused_checkpoint.take() else { return false };
        resume.send(()).unwrap();
        checkpoint.join().unwrap();
        true
    }

    fn checkpoint(&mut self) {
        if !self.release_checkpoint() {
            let store = &self.node().store;
            assert_eq!(store.checkpoint().unwrap(), store.applied_state());
            if store.applied_state().applied.is_some_and(|position| position.index % 5 == 0) {
                store.release_memory().unwrap();
            }
        }
    }

    fn reopen(&mut self) {
        self.release_checkpoint();
        let LocatedNode { node, medium, path } = &mut self.current;
        if matches!(medium, Medium::Fjall | Medium::Sled) {
            let Node { store, engine, .. } = Node::new();
            (node.store, node.engine) = (store, engine);
            node.engine = open_engine(*medium, path, &self.pause);
        }
        node.reopen();
    }

    fn empty_store(&mut self) -> LocatedNode {
        self.stores += 1;
        LocatedNode::new(&self.setup, self.stores - 1, &self.folder, &self.pause)
    }

    /// Switches to another, fully caught-up store.
    fn move_to(&mut self, mut other: LocatedNode) {
        other.node.log = std::mem::take(&mut self.current.node.log);
        assert_eq!(other.node.store.digest(), self.node().store.digest(), "digest of the copy");
        self.previous_node = Some(std::mem::replace(&mut self.current, other));
    }

    /// Transfers a snapshot as a leader does: in chunks, from its newest checkpoint.
    fn snapshot(&mut self, is_empty: bool) {
        self.release_checkpoint();
        let other = self.previous_node.take().filter(|_| !is_empty);
        let other = other.unwrap_or_else(|| self.empty_store());
        let (from, to) = (&self.node().store, &other.node.store);
        let mut snapshot = from.open_snapshot().unwrap();
        let path = to.incoming_snapshot_path();
        let file = other.node.disk.open(&path, OpenMode::CreateNew).unwrap();
        loop {
            let part = from.read_snapshot(&mut snapshot, 100_003).unwrap();
            if part.is_empty() {
                break;
            }
            file.write_at(file.len().unwrap(), &part).unwrap();
        }
        drop(file);
        assert_eq!(to.import_snapshot(&path).unwrap(), snapshot.state);
        drop(snapshot);
        replay(to, &self.node().log);
        self.move_to(other);
    }

    fn back_up(&mut self) {
        self.release_checkpoint();
        let (node, disk) = (self.node(), SimDisk::new());
        let file = node.store.export_snapshot().unwrap();
        copy(&node.disk, &file.path, &disk, Path::new(BACKUP));
        let state = check_snapshot_file(&disk, Path::new(BACKUP), node.options.shard);
        assert_eq!(state.unwrap(), file.state);
        self.backup = Some(disk);
    }

    /// Restores like `roost restore`: loads the backup, replays the later log with checkpoints, and verifies all
    /// records.
    fn restore(&mut self) {
        self.release_checkpoint();
        let Some(backup) = self.backup.clone() else { return };
        let other = self.empty_store();
        let store = &other.node.store;
        let path = store.incoming_snapshot_path();
        copy(&backup, Path::new(BACKUP), &other.node.disk, &path);
        let saved = store.import_snapshot(&path).unwrap().applied;
        for entry in self.node().log.iter().filter(|entry| Some(entry.position) > saved) {
            entry.apply(store).unwrap();
            if store.is_checkpoint_due() {
                store.checkpoint().unwrap();
            }
        }
        assert_integrity(&other.node);
        self.move_to(other);
        self.reopen();
    }

    /// Verifies and reads back all records, including those of the shadow store after its first checkpoint.
    pub(super) fn finish(&mut self) {
        self.check(Depth::Sample);
        self.release_checkpoint();
        for node in [self.node(), &self.shadow] {
            let ((applied, digest), counts) = (node.store.digest(), node.store.counts());
            assert_eq!(node.store.recount().unwrap(), (applied, digest, counts), "recount");
            assert_eq!(node.store.digest(), (applied, digest));
        }
        self.reopen();
        self.check(Depth::All);
    }
}
