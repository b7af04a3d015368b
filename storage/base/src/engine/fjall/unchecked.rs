//! Validates what fjall reads unchecked at startup.
//!
//! - Without its `version` file, fjall treats the directory as new, and likewise its keyspace list without `current`.
//! - It deletes a keyspace that lacks `current`, with all its tables.
//! - It writes a checksum of each keyspace's manifest, but never verifies it. A flipped bit can order an old table
//!   before a newer one, which resurrects replaced values.
//! - It allocates for a file's table of contents before verifying its checksum, and aborts if the allocation fails.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use bytes::Buf as _;
use xxhash_rust::xxh3::xxh3_128;

use super::keyspaces::{current_of_list, folders, unless_missing};

/// Checks a closed database. Incomplete files from a crash pass, since fjall removes them.
///
/// # Errors
/// [`ErrorKind::InvalidData`] with the file's name, or a read error.
pub(super) fn check(database: &Path) -> io::Result<()> {
    let mut keyspaces = unless_missing(folders(database))?.unwrap_or_default();
    keyspaces.retain(|keyspace| keyspace.is_dir());
    let version = database.join("version");
    if !keyspaces.is_empty() && !version.try_exists()? {
        return Err(damaged(&version, "is missing"));
    }
    let list = current_of_list(database);
    if keyspaces.len() > 1 && !list.try_exists()? {
        return Err(damaged(&list, "is missing"));
    }
    let number = |path: &&PathBuf| path.file_name()?.to_str()?.parse::<u64>().ok();
    // Older ones may have been partly removed.
    if let Some(newest) = keyspaces.iter().max_by_key(number).filter(|_| keyspaces.len() > 1) {
        let tables = unless_missing(fs::read_dir(newest.join("tables")))?;
        let current = newest.join("current");
        if tables.is_some_and(|mut tables| tables.next().is_some()) && !current.try_exists()? {
            return Err(damaged(&current, "is missing"));
        }
    }
    for keyspace in keyspaces {
        check_manifest(&keyspace)?;
        for part in ["tables", "blobs"] {
            for file in unless_missing(fs::read_dir(keyspace.join(part)))?.into_iter().flatten() {
                check_contents(&file?.path())?;
            }
        }
    }
    Ok(())
}

/// `current` holds the manifest's number and checksum. A keyspace that lacks either file may have been partly removed;
/// if it is needed, a later check fails.
fn check_manifest(keyspace: &Path) -> io::Result<()> {
    let current = unless_missing(fs::read(keyspace.join("current")))?.unwrap_or_default();
    let mut current = current.as_slice();
    let (Ok(number), Ok(checksum)) = (current.try_get_u64_le(), current.try_get_u128_le()) else {
        return Ok(());
    };
    let path = keyspace.join(format!("v{number}"));
    match unless_missing(fs::read(&path))? {
        Some(manifest) if xxh3_128(&manifest) != checksum => {
            Err(damaged(&path, "does not match its checksum"))
        }
        _ => Ok(()),
    }
}

/// A file ends with the offset and length of its table of contents, which begins with a magic value and a count.
fn check_contents(path: &Path) -> io::Result<()> {
    let Some(file) = unless_missing(File::open(path))? else { return Ok(()) };
    let (mut end, mut head) = ([0; 16], [0; 8]);
    let Some(before_end) = file.metadata()?.len().checked_sub(end.len() as u64) else {
        return Ok(());
    };
    file.read_exact_at(&mut end, before_end)?;
    let offset = end.as_slice().get_u64_le();
    if offset >= before_end {
        return Ok(());
    }
    file.read_exact_at(&mut head, offset)?;
    match head.strip_prefix(b"TOC!").map(|mut count| u64::from(count.get_u32_le())) {
        Some(count) if count > before_end - offset => {
            Err(damaged(path, "declares more sections than fit in the file"))
        }
        _ => Ok(()),
    }
}

fn damaged(file: &Path, how: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("{} {how}", file.display()))
}
