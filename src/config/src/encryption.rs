//! Checks that the kernel encrypts a node's directories with fscrypt.

use std::path::Path;
use std::{fs, io};

use anyhow::{Context as _, ensure};

/// Directories this deep in the data directory are checked too, since they may be links or other file systems.
const DEPTH: usize = 3;

/// Checks the data directory and the key directory, if the setting `require_encryption` says so. Call it before anything is written.
///
/// # Errors
/// Names a directory that is not encrypted, or is locked.
pub fn check_encryption(required: Option<bool>, data: &Path, keys: &Path) -> anyhow::Result<()> {
    if required != Some(true) {
        return Ok(());
    }
    for (folder, depth) in [(data, DEPTH), (keys, 0)] {
        refuse_locked(folder)?;
        let folder = std::path::absolute(folder)?;
        match folder.ancestors().find(|it| it.exists()) {
            // A new directory inherits its parent's encryption.
            Some(parent) if parent != folder => check_tree(parent, 0)?,
            _ => check_tree(&folder, depth)?,
        }
    }
    Ok(())
}

/// Fails if fscrypt has locked the directory, whose files then seem to be missing.
///
/// # Errors
/// Says how to unlock it.
pub fn refuse_locked(folder: &Path) -> anyhow::Result<()> {
    let lacks_key = |entry: fs::DirEntry| {
        entry.path().is_file() && fs::File::open(entry.path()).is_err_and(|it| is_missing_key(&it))
    };
    let is_locked = is_encrypted(folder).unwrap_or(false)
        && fs::read_dir(folder).is_ok_and(|entries| entries.flatten().any(lacks_key));
    let name = folder.display();
    ensure!(!is_locked, "{name} is locked; unlock it with `fscrypt unlock {name}`");
    Ok(())
}

fn check_tree(folder: &Path, depth: usize) -> anyhow::Result<()> {
    let name = folder.display();
    ensure!(
        is_encrypted(folder).with_context(|| format!("cannot tell whether {name} is encrypted"))?,
        "require_encryption is set, but fscrypt does not encrypt {name}; see docs/operations/encryption.md"
    );
    for path in fs::read_dir(folder)?.flatten().map(|entry| entry.path()) {
        if path.is_dir() && depth > 0 {
            check_tree(&path, depth - 1)?;
        }
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn is_encrypted(folder: &Path) -> io::Result<bool> {
    use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
    let status = statx(CWD, folder, AtFlags::empty(), StatxFlags::empty())?;
    Ok(status.stx_attributes.contains(StatxAttributes::ENCRYPTED))
}

#[cfg(not(target_os = "linux"))]
fn is_encrypted(_: &Path) -> io::Result<bool> {
    Ok(false)
}

/// Linux's `ENOKEY`.
fn is_missing_key(error: &io::Error) -> bool {
    error.raw_os_error() == Some(126)
}
