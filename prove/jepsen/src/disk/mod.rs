//! A FUSE file system that tracks syncs, to simulate power loss.
//!
//! `tree` is the in-memory file system, with live and durable contents. `mount` mounts it under a node's data folder.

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
    base_sync_time: Duration,
    /// Extra sync latency injected by a fault.
    extra_sync_time: Duration,
    /// Syncs fail, and what they should have written is never written.
    sync_fails: bool,
    /// The syncs that are hanging. They hold no thread, so other operations continue.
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

    /// Simulates power loss: unsynced data is lost, entirely or randomly in part. No files may be open.
    pub(crate) fn lose_power(&self, rng: &mut StdRng) {
        let mut state = self.state.lock();
        state.sync_fails = false;
        state.tree.lose_power(rng);
    }

    /// Limits free space to `space` bytes.
    pub(crate) fn fill(&self, space: u64) {
        let mut state = self.state.lock();
        state.capacity = Some(state.tree.used() + space);
    }

    /// Clears the space limit and sync faults.
    pub(crate) fn clear_faults(&self) {
        let mut state = self.state.lock();
        state.capacity = None;
        state.extra_sync_time = Duration::ZERO;
        state.sync_fails = false;
        for complete in state.hung_syncs.take().unwrap_or_default() {
            complete(&mut state.tree);
        }
    }

    /// From now on no sync completes.
    pub(crate) fn hang_syncs(&self) {
        self.state.lock().hung_syncs.get_or_insert_default();
    }

    /// Sets the sync latency that applies without a fault.
    pub(crate) fn set_base_sync(&self, each: Duration) {
        self.state.lock().base_sync_time = each;
    }

    /// From now on each sync takes this much longer.
    pub(crate) fn slow_syncs(&self, each: Duration) {
        self.state.lock().extra_sync_time = each;
    }

    /// From now on syncs fail.
    pub(crate) fn fail_syncs(&self) {
        self.state.lock().sync_fails = true;
    }
}
