//! A disk that can lose its power: a file system in user space that remembers what was synced.
//!
//! `tree` is the file system itself, in memory, with both what processes see and what would be left
//! of it; `mount` brings it into the kernel, below a node's data folder.

#[cfg(target_os = "linux")]
mod mount;
mod tree;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;

use tree::Tree;

/// A node's disk, unmounted on drop.
pub(crate) struct LossyDisk {
    state: Arc<Mutex<State>>,
    #[cfg(target_os = "linux")]
    _session: fuser::BackgroundSession,
}

/// State shared by the file system and the faults.
#[derive(Default)]
struct State {
    tree: Tree,
    /// Bytes that may be held; no bound if `None`.
    capacity: Option<u64>,
    /// How long each sync takes without a fault.
    lasting_sync: Duration,
    /// How much longer it takes now.
    sync_takes: Duration,
    /// Syncs fail, and what they should have written is never written.
    sync_fails: bool,
    /// While syncs hang, those that wait. They hold no thread, so other operations go on.
    hung_syncs: Option<Vec<HungSync>>,
}

type HungSync = Box<dyn FnOnce(&mut Tree) + Send>;

impl LossyDisk {
    /// Mounts an empty disk.
    #[cfg(target_os = "linux")]
    pub(crate) fn mount(at: &Path) -> anyhow::Result<Self> {
        let state = Arc::new(Mutex::new(State::default()));
        let session = mount::mount(state.clone(), at)?;
        Ok(Self { state, _session: session })
    }

    /// Fails on this system.
    #[cfg(not(target_os = "linux"))]
    pub(crate) fn mount(_: &Path) -> anyhow::Result<Self> {
        anyhow::bail!("disks that lose power need Linux")
    }

    /// The power fails: what was not synced is gone, or, by chance, in part. Nobody may have files
    /// open.
    pub(crate) fn lose_power(&self, rng: &mut StdRng) {
        let mut state = self.state.lock();
        state.sync_fails = false;
        state.tree.lose_power(rng);
    }

    /// Limits free space to `room` bytes.
    pub(crate) fn fill(&self, room: u64) {
        let mut state = self.state.lock();
        state.capacity = Some(state.tree.used() + room);
    }

    /// Clears the space limit and sync faults.
    pub(crate) fn mend(&self) {
        let mut state = self.state.lock();
        state.capacity = None;
        state.sync_takes = Duration::ZERO;
        state.sync_fails = false;
        for complete in state.hung_syncs.take().unwrap_or_default() {
            complete(&mut state.tree);
        }
    }

    /// From now on no sync completes.
    pub(crate) fn hang_syncs(&self) {
        self.state.lock().hung_syncs.get_or_insert_default();
    }

    /// Each sync takes this long for good.
    pub(crate) fn set_lasting_sync(&self, each: Duration) {
        self.state.lock().lasting_sync = each;
    }

    /// From now on each sync takes this much longer.
    pub(crate) fn slow_syncs(&self, each: Duration) {
        self.state.lock().sync_takes = each;
    }

    /// From now on syncs fail.
    pub(crate) fn fail_syncs(&self) {
        self.state.lock().sync_fails = true;
    }
}
