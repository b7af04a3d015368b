//! Temporary folders, which only their owner can read.

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tokio::runtime::{Handle, RuntimeFlavor};

const PREFIX: &str = ".roost-tmp-";
/// Locked while the folder is in use.
const LOCK: &str = "lock";

/// A temporary folder, removed on drop.
#[derive(Debug)]
pub struct Scratch {
    folder: PathBuf,
    lock: Option<File>,
}

impl Scratch {
    /// Creates a temporary folder in `parent`, and removes stale ones that killed processes left there.
    pub fn new(parent: &Path) -> anyhow::Result<Self> {
        run_blocking(|| Self::create(parent))
    }

    fn create(parent: &Path) -> anyhow::Result<Self> {
        let failed = || format!("{} can't be written", parent.display());
        fs::create_dir_all(parent).with_context(failed)?;
        remove_abandoned(parent);
        let folder = parent.join(format!("{PREFIX}{:016x}", rand::random::<u64>()));
        DirBuilder::new().mode(0o700).create(&folder).with_context(failed)?;
        let mut scratch = Self { folder, lock: None };
        let unlocked = scratch.file("lock.new");
        let lock = File::create(&unlocked).with_context(failed)?;
        // Where files cannot be locked, the folder has no lock file and nobody else removes it.
        if lock.try_lock().is_ok() {
            fs::rename(unlocked, scratch.file(LOCK)).with_context(failed)?;
        }
        scratch.lock = Some(lock);
        Ok(scratch)
    }

    /// The path of a file in this folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }
}

fn remove_abandoned(parent: &Path) {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_abandoned = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == user)
            && File::options()
                .write(true)
                .open(entry.path().join(LOCK))
                .is_ok_and(|lock| lock.try_lock().is_ok());
        if is_abandoned {
            // The next command tries again.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// Blocks on the disk, while another thread takes over the runtime's tasks: a node must answer when its disk hangs.
fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|it| it.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // NFS keeps the folder of an open file.
        self.lock = None;
        // After a signal, another thread may still be adding files.
        run_blocking(|| (0..5).any(|_| fs::remove_dir_all(&self.folder).is_ok()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_folder_is_removed_and_one_in_use_stays() {
        let parent = tempfile::tempdir().unwrap();
        let in_use = Scratch::new(parent.path()).unwrap();
        let abandoned = parent.path().join(format!("{PREFIX}0"));
        fs::create_dir(&abandoned).unwrap();
        fs::write(abandoned.join(LOCK), "").unwrap();
        drop(Scratch::new(parent.path()).unwrap());
        assert!(in_use.file(LOCK).exists() && !abandoned.exists());
        drop(in_use);
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
    }
}
