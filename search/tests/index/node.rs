//! A store with its log and its index, which lags until a test steps it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use roost_search::{FindError, Hit, Index, Indexer, Options, Position, Query, Request};
use roost_storage::codec;
use roost_storage::command::{Attempt, Batch, Command, Outcome};
use roost_storage::engine::Engine;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::fs::{Disk as _, OpenMode};
use roost_storage::messages::{Revision, Target};
use roost_storage::model::{ConversationId, LogPosition, UserId};
use roost_storage::store::{NEWEST_VERSION, Payload, Store, StoreOptions};
use tempfile::TempDir;

pub(crate) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// How a node's process ends.
#[derive(Debug, Clone, Copy)]
pub(crate) enum StopMode {
    /// With a checkpoint, and then saving the index.
    Shutdown,
    Kill,
}

pub(crate) struct Node {
    pub(crate) store: Arc<Store>,
    pub(crate) index: Arc<Index>,
    pub(crate) options: Options,
    /// The timestamp of the next entry.
    pub(crate) now_ms: u64,
    indexer: Option<Indexer>,
    log: Vec<Vec<u8>>,
    disk: SimDisk,
    engine: Arc<dyn Engine>,
    data: TempDir,
}

fn open_store(disk: &SimDisk, engine: &Arc<dyn Engine>) -> Arc<Store> {
    let options = StoreOptions { inline_checkpoints: true, ..StoreOptions::default() };
    let store =
        Store::open(Arc::new(disk.clone()), Path::new("store"), Arc::clone(engine), options);
    Arc::new(store.unwrap())
}

pub(crate) fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

/// The direct conversation of two users.
pub(crate) fn between(one: &str, other: &str) -> ConversationId {
    Target::User(user(other)).conversation(&user(one))
}

impl Node {
    /// An empty store without an indexer.
    pub(crate) fn empty() -> Self {
        let (disk, engine): (_, Arc<dyn Engine>) = (SimDisk::new(), Arc::new(MemoryEngine::new()));
        Self {
            store: open_store(&disk, &engine),
            index: Arc::default(),
            options: Options::default(),
            now_ms: 1_000 * DAY_MS,
            indexer: None,
            log: Vec::new(),
            disk,
            engine,
            data: tempfile::tempdir().unwrap(),
        }
    }

    /// A node of a new cluster, with a complete index.
    pub(crate) fn new(change: impl FnOnce(&mut Options)) -> Self {
        let mut node = Self::empty();
        change(&mut node.options);
        node.apply(vec![
            Command::Activate { version: NEWEST_VERSION },
            Command::BeginEpoch { id: 1 },
        ]);
        node.enable();
        node.settle();
        node
    }

    pub(crate) fn folder(&self) -> PathBuf {
        self.data.path().join("search")
    }

    pub(crate) fn enable(&mut self) {
        let (index, store) = (Arc::clone(&self.index), Arc::clone(&self.store));
        self.indexer =
            Some(Indexer::open(index, store, self.folder(), self.options.clone()).unwrap());
    }

    pub(crate) fn disable(&mut self) {
        self.indexer = None;
        roost_search::remove(&self.folder()).unwrap();
        self.index.switch_off(&self.store);
    }

    /// Applies an entry, a millisecond after the last.
    pub(crate) fn apply(&mut self, commands: Vec<Command>) -> Vec<Outcome> {
        self.log.push(codec::encode_batch(&Batch { at_ms: self.now_ms, commands }).unwrap());
        self.now_ms += 1;
        self.apply_logged(self.log.len() - 1)
    }

    fn apply_logged(&self, index: usize) -> Vec<Outcome> {
        let position = LogPosition { term: 1, index: index as u64 };
        let applied = self.store.apply(position, Payload::Batch(&self.log[index])).unwrap();
        self.index.applied(position.index, &applied.effects);
        applied.outcomes
    }

    /// Applies commands that must succeed.
    pub(crate) fn run(&mut self, commands: Vec<Command>) {
        self.apply(commands).into_iter().for_each(|outcome| drop(outcome.unwrap()));
    }

    /// Sends direct messages in one entry.
    pub(crate) fn send(
        &mut self,
        from: &str,
        to: &str,
        bodies: impl IntoIterator<Item: Into<String>>,
    ) {
        self.send_with_ttl(None, from, to, bodies);
    }

    /// Sends a message with a lifetime.
    pub(crate) fn send_with_ttl(
        &mut self,
        ttl_ms: Option<u64>,
        from: &str,
        to: &str,
        bodies: impl IntoIterator<Item: Into<String>>,
    ) {
        let send = |(n, body): (usize, String)| Command::Send {
            sender: user(from),
            target: Target::User(user(to)),
            client_id: format!("{}-{n}", self.log.len()).parse().unwrap(),
            attempt: Attempt(1),
            body: body.into(),
            content_type: None,
            ttl_ms,
        };
        self.run(bodies.into_iter().map(Into::into).enumerate().map(send).collect());
    }

    /// Recalls a direct message.
    pub(crate) fn recall(&mut self, from: &str, to: &str, seq: u64) {
        self.run(vec![Command::Revise {
            user: user(from),
            conversation: between(from, to),
            seq,
            client_id: self.log.len().to_string().parse().unwrap(),
            attempt: Attempt(1),
            revision: Revision::Recall,
        }]);
    }

    pub(crate) fn indexer(&mut self) -> &mut Indexer {
        self.indexer.as_mut().unwrap()
    }

    /// Lets the indexer do all that is due.
    pub(crate) fn settle(&mut self) {
        while self.indexer().step().unwrap()
            || self.indexer().finish_merge(true).unwrap()
            || !self.index.status().lag.is_zero()
        {}
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.index.is_complete(self.log.len() as u64 - 1)
    }

    pub(crate) fn stop(&mut self, end: StopMode) {
        if let (StopMode::Shutdown, Some(indexer)) = (end, self.indexer.take()) {
            self.store.checkpoint().unwrap();
            indexer.close().unwrap();
        }
    }

    /// Opens the store at its checkpoint and replays the log. The indexer opens and steps after half of that.
    pub(crate) fn start(&mut self) {
        (self.store, self.index) = (open_store(&self.disk, &self.engine), Arc::default());
        if self.folder().exists() {
            self.index.record_replay(&self.store, self.log.len() as u64);
        }
        let first = self.store.applied_state().applied.map_or(0, |it| it.index as usize + 1);
        let half = first.midpoint(self.log.len());
        (first..half).for_each(|index| drop(self.apply_logged(index)));
        self.enable();
        if half < self.log.len() {
            self.indexer().step().unwrap();
        }
        (half..self.log.len()).for_each(|index| drop(self.apply_logged(index)));
    }

    pub(crate) fn restart(&mut self, end: StopMode) {
        self.stop(end);
        self.start();
    }

    /// Catches up with another node by installing its snapshot.
    pub(crate) fn install(&mut self, leader: &Self) {
        leader.store.checkpoint().unwrap();
        let snapshot = leader.store.export_snapshot().unwrap();
        let source = leader.disk.open(&snapshot.path, OpenMode::Existing).unwrap();
        let mut bytes = vec![0; usize::try_from(source.len().unwrap()).unwrap()];
        source.read_at(0, &mut bytes).unwrap();
        let path = self.store.incoming_snapshot_path();
        self.disk.open(&path, OpenMode::CreateNew).unwrap().write_at(0, &bytes).unwrap();
        self.store.import_snapshot(&path).unwrap();
        self.index.state_replaced();
        self.log.clone_from(&leader.log);
        self.now_ms = leader.now_ms;
    }

    /// A search of everything, now.
    pub(crate) fn request(&self, text: &str) -> Request {
        let shown_ms = self.store.view(|view| Ok(view.shown_ms())).unwrap();
        Request::new(Query::parse(text).unwrap(), 20, self.now_ms.max(shown_ms))
    }

    pub(crate) fn page(
        &self,
        request: &Request,
    ) -> Result<(Vec<Hit>, Option<Position>), FindError> {
        let mut hits = Vec::new();
        let next = self.index.find(&self.store, request, &mut |_, hit| {
            hits.push(hit);
            Ok(true)
        })?;
        assert!(hits.len() <= request.limit);
        Ok((hits, next))
    }

    /// The hits of all pages. Each cursor is round-tripped through its string form.
    pub(crate) fn all(&self, mut request: Request) -> Vec<Hit> {
        let mut all = Vec::new();
        loop {
            let (hits, next) = self.page(&request).unwrap();
            all.extend(hits);
            let Some(next) = next else { return all };
            assert!(request.after.is_none_or(|after| next < after), "a cursor must advance");
            request.after = Some(next.to_string().parse().unwrap());
        }
    }

    /// The bodies that a search of everything finds.
    pub(crate) fn bodies(&self, text: &str) -> Vec<String> {
        let body = |hit: Hit| String::from_utf8(hit.message.body.to_vec()).unwrap();
        self.all(self.request(text)).into_iter().map(body).collect()
    }

    /// The words and senders in the index's files.
    pub(crate) fn stored_terms(&self) -> BTreeSet<String> {
        match self.folder().exists() {
            true => roost_search::stored_terms(&self.folder()).unwrap(),
            false => BTreeSet::new(),
        }
    }
}
