//! A cluster, as one store and its log.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use roost_exchange::hub::Concerns;
use roost_storage::command::{Batch, Command, Outcome};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{Direction, Engine};
use roost_storage::fs::sim::SimDisk;
use roost_storage::model::LogPosition;
use roost_storage::retention::{ExpirySearch, ReleaseSearch};
use roost_storage::store::{Payload, Store, StoreOptions, Thresholds, View};
use roost_storage::{Fault, codec, version};

pub(crate) static TRACES: LazyLock<bool> =
    LazyLock::new(|| std::env::var_os("ROOST_TEST_TRACE").is_some());

pub(crate) struct Node {
    disk: SimDisk,
    engine: Arc<dyn Engine>,
    pub(crate) store: Store,
    pub(crate) log: Vec<Vec<u8>>,
    pub(crate) now_ms: u64,
    pub(crate) concerns: Concerns,
}

fn open(disk: &SimDisk, engine: &Arc<dyn Engine>) -> Store {
    let options = StoreOptions {
        inline_checkpoints: true,
        verify: true,
        thresholds: Thresholds::SMALL,
        ..StoreOptions::default()
    };
    Store::open(Arc::new(disk.clone()), Path::new("store"), Arc::clone(engine), options).unwrap()
}

impl Node {
    pub(crate) fn new(epoch: u64, now_ms: u64) -> Self {
        let mut node = Self::of(Vec::new(), now_ms);
        node.must(Command::Activate { version: version::NEWEST });
        node.must(Command::BeginEpoch { id: epoch });
        node
    }

    /// A node that has applied this log.
    pub(crate) fn of(log: Vec<Vec<u8>>, now_ms: u64) -> Self {
        let (disk, engine) = (SimDisk::new(), Arc::new(MemoryEngine::new()) as Arc<dyn Engine>);
        let node = Self {
            store: open(&disk, &engine),
            disk,
            engine,
            log,
            now_ms,
            concerns: Concerns::default(),
        };
        node.replay();
        node
    }

    fn replay(&self) {
        let next = self.store.applied_state().applied.map_or(0, |it| it.index + 1);
        for (index, entry) in (0..).zip(&self.log).skip(next as usize) {
            self.store.apply(LogPosition { term: 1, index }, Payload::Batch(entry)).unwrap();
        }
    }

    /// Starts again from the last checkpoint, which checks all records, and must reach the same state.
    pub(crate) fn restart(&mut self) {
        let before = self.store.digest();
        self.store = open(&self.disk, &self.engine);
        self.concerns = Concerns::default();
        self.replay();
        assert_eq!(self.store.digest(), before);
    }

    pub(crate) fn run(&mut self, command: Command) -> Outcome {
        self.run_entry(vec![command])
    }

    /// Returns the last command's outcome.
    pub(crate) fn run_entry(&mut self, commands: Vec<Command>) -> Outcome {
        self.now_ms += 3;
        let traced = TRACES.then(|| format!("{:?} {commands:?}", self.view(|view| view.place())));
        let entry = codec::encode_batch(&Batch { at_ms: self.now_ms, commands }).unwrap();
        let position = LogPosition { term: 1, index: self.log.len() as u64 };
        let mut applied = self.store.apply(position, Payload::Batch(&entry)).unwrap();
        self.log.push(entry);
        let outcome = applied.outcomes.pop().unwrap();
        traced.inspect(|command| eprintln!("{} {command} => {outcome:?}", position.index));
        outcome
    }

    #[track_caller]
    pub(crate) fn must(&mut self, command: Command) {
        let shown = format!("{command:?}");
        self.run(command).unwrap_or_else(|why| panic!("{why}: {shown}"));
    }

    pub(crate) fn view<T>(&self, ask: impl FnOnce(&View<'_>) -> Result<T, Fault>) -> T {
        self.store.view(ask).unwrap()
    }

    /// Counts the records of hubs and sites, apart from the index of copies.
    pub(crate) fn records_of_sites(&self) -> usize {
        self.store.checkpoint().unwrap();
        let mut count = 0;
        let mut visitor = |key: &[u8], _: &[u8]| {
            count += usize::from(key[1] != 191);
            ControlFlow::Continue(())
        };
        self.engine.visit(&[13, 190], &[13, 212], Direction::Ascending, &mut visitor).unwrap();
        count
    }

    /// Takes one step of each background job. Returns whether a deletion has any left.
    pub(crate) fn work(&mut self) -> bool {
        let mut steps = self.view(|view| Ok([view.erasures()?, view.stream_steps()].concat()));
        let has_work = !steps.is_empty();
        steps.extend(self.view(|view| view.needless(&mut ReleaseSearch::default(), self.now_ms)));
        steps.extend(self.view(|view| view.expired(&mut ExpirySearch::default(), self.now_ms)));
        steps.extend(self.view(|view| Ok(Vec::from_iter(view.garbage_step()?))));
        steps.into_iter().for_each(|step| drop(self.run(step)));
        has_work
    }
}
