//! An engine that pauses during a write, so that a test can inspect the store while a checkpoint is half written. It
//! also counts calls, and panics on demand. Like sled, it has no snapshots.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};

use parking_lot::Mutex;
use roost_storage::Fault;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{Change, Direction, Engine, Visitor};

/// Arms the next write of the engines that share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pause(Arc<Mutex<Option<Armed>>>);

/// The channels that report the pause and resume the write.
type Armed = (Sender<()>, Receiver<()>);

impl Pause {
    /// Makes the next write pause halfway. The receiver reports the pause, and the sender resumes it.
    pub(crate) fn arm(&self) -> (Receiver<()>, Sender<()>) {
        let (reached, when_reached) = channel();
        let (resume, resumed) = channel();
        *self.0.lock() = Some((reached, resumed));
        (when_reached, resume)
    }
}

/// A [`MemoryEngine`] under a [`Pause`].
#[derive(Debug, Default)]
pub(crate) struct PausingEngine {
    pub(crate) inner: MemoryEngine,
    pub(crate) pause: Pause,
    pub(crate) panics_at_get: AtomicBool,
    pub(crate) panics_at_write: AtomicBool,
    gets: AtomicUsize,
    /// The lookup with this number stops under `get_pause`.
    paused_get: AtomicUsize,
    get_pause: Pause,
}

impl PausingEngine {
    pub(crate) fn under(pause: &Pause) -> Self {
        Self { pause: pause.clone(), ..Self::default() }
    }

    /// Like [`Pause::arm`], for the single-key lookup that follows `count` others.
    pub(crate) fn pause_after_gets(&self, count: usize) -> (Receiver<()>, Sender<()>) {
        self.paused_get.store(self.gets() + count, Ordering::Relaxed);
        self.get_pause.arm()
    }

    /// The number of point reads.
    pub(crate) fn gets(&self) -> usize {
        self.gets.load(Ordering::Relaxed)
    }
}

impl Engine for PausingEngine {
    fn write(&self, mut changes: Vec<Change>) -> Result<(), Fault> {
        assert!(!self.panics_at_write.swap(false, Ordering::Relaxed), "a bug in the engine");
        if let Some((reached, resumed)) = self.pause.0.lock().take() {
            let rest = changes.split_off(changes.len() / 2);
            self.inner.write(changes)?;
            reached.send(()).expect("the test waits for this");
            resumed.recv().expect("the test goes on");
            changes = rest;
        }
        self.inner.write(changes)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        assert!(!self.panics_at_get.swap(false, Ordering::Relaxed), "a bug in the engine");
        if self.gets.fetch_add(1, Ordering::Relaxed) == self.paused_get.load(Ordering::Relaxed)
            && let Some((reached, resumed)) = self.get_pause.0.lock().take()
        {
            reached.send(()).expect("the test waits for this");
            resumed.recv().expect("the test goes on");
        }
        self.inner.get(key)
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        self.inner.visit(start, end, direction, visitor)
    }

    fn flush(&self) -> Result<(), Fault> {
        self.inner.flush()
    }

    fn clear(&self) -> Result<(), Fault> {
        self.inner.clear()
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.inner.disk_bytes()
    }
}
