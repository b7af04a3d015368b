//! Finds the active fjall keyspace: the one with the highest number.
//!
//! Earlier releases created a new keyspace to install a snapshot, so a crash may have left several.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::{Database, Keyspace, KeyspaceCreateOptions, options};
use crate::Fault;
use crate::Gather as _;
use crate::fs::real::sync_folder;

/// Keyspace 0, the only one known to releases without numbering. They treat a directory without it as empty, and refuse
/// to start because the log was purged up to the snapshot. No data is lost.
const FIRST: &str = "cold";
/// fjall's folder with a folder for each keyspace.
const FOLDERS: &str = "keyspaces";
/// The folder of fjall's own keyspace, which lists the others.
const LIST: &str = "0";
/// An upper bound on the sequence numbers used between two changes of that list: one per checkpoint, merge and change.
const CHANGES_PER_VERSION: u64 = 1 << 32;

fn name(number: u64) -> String {
    if number == 0 { FIRST.to_owned() } else { format!("{FIRST}-{number}") }
}

fn number(name: &str) -> Option<u64> {
    match name.strip_prefix(FIRST)? {
        "" => Some(0),
        number => number.strip_prefix('-')?.parse().ok(),
    }
}

/// Opens or creates the active keyspace, and removes older ones left by a crash.
pub(super) fn newest(
    db: &Database,
    options: fn() -> KeyspaceCreateOptions,
) -> Result<Keyspace, Fault> {
    let names = db.list_keyspace_names();
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| number(name)).collect();
    numbers.sort_unstable();
    let newest = keyspace(db, numbers.pop().unwrap_or(0), options)?;
    for old in numbers {
        db.delete_keyspace(keyspace(db, old, options)?)?;
    }
    Ok(newest)
}

/// fjall syncs a keyspace directory's contents, but not its entry in the parent.
fn keyspace(
    db: &Database,
    number: u64,
    options: fn() -> KeyspaceCreateOptions,
) -> Result<Keyspace, Fault> {
    let keyspace = db.keyspace(&name(number), options)?;
    let folders = keyspace.path().parent().unwrap_or(keyspace.path());
    sync_folder(folders)
        .map_err(|error| Fault::io("sync the directory of fjall's keyspaces", error))?;
    Ok(keyspace)
}

/// Removes the remains of a database whose creation was interrupted before it held data. fjall fails to start if these
/// files already exist.
pub(super) fn remove_unfinished(database: &Path) -> io::Result<()> {
    let list = database.join(FOLDERS).join(LIST);
    let is_alone = unless_missing(folders(database))?.is_some_and(|all| all == [list.as_path()]);
    if is_alone && !current_of_list(database).try_exists()? {
        fs::remove_dir_all(list)?;
    }
    let begun = unless_missing(fs::read_dir(database.join(FOLDERS)))?;
    if begun.and_then(|mut entries| entries.next()).is_none() {
        for name in ["version", "0.jnl"] {
            unless_missing(fs::remove_file(database.join(name)))?;
        }
    }
    Ok(())
}

/// The file that names the newest version of the list of keyspaces. It is made before any other keyspace.
pub(super) fn current_of_list(database: &Path) -> PathBuf {
    database.join(FOLDERS).join(LIST).join("current")
}

pub(super) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Restores fjall's sequence counter.
///
/// After a crash, fjall resumes from the highest sequence number in its data keyspaces, and ignores the keyspace that
/// lists them. If the former are empty, the next change of the list is older than the entry it replaces: a removed
/// keyspace reappears, or a new one vanishes with its data at the next start. Each change gives the list a new version,
/// from which a safe counter is derived.
pub(super) fn restore_seqno(db: &Database, database: &Path) -> io::Result<()> {
    let mut newest = 0;
    for entry in fs::read_dir(database.join(FOLDERS).join(LIST))? {
        let name = entry?.file_name();
        let version = name.to_str().and_then(|name| name.strip_prefix('v')?.parse::<u64>().ok());
        newest = newest.max(version.unwrap_or(0));
    }
    super::lsm::raise_counter(db, newest * CHANGES_PER_VERSION);
    Ok(())
}

/// The directories of older duplicates of the first keyspace. Releases without numbering could leave two, and fjall
/// opens an arbitrary one.
pub(super) fn older_duplicates(db: &Database, database: &Path) -> Result<Vec<PathBuf>, Fault> {
    let folders = folders(database)
        .map_err(|error| Fault::io("list the directories of fjall's keyspaces", error))?;
    // Their names are numbers, in the order in which they were made; 0 is the list's.
    let number = |path: &Path| path.file_name()?.to_str()?.parse::<u64>().ok();
    let numbered = folders.into_iter().filter_map(|path| Some((number(&path)?, path)));
    let mut hidden: BTreeMap<u64, PathBuf> = numbered.filter(|(number, _)| *number > 0).gather();
    for name in db.list_keyspace_names() {
        hidden.remove(&db.keyspace(&name, options)?.id());
    }
    if hidden.is_empty() || !db.keyspace_exists(FIRST) {
        return Ok(Vec::new());
    }
    let opened = db.keyspace(FIRST, options)?;
    hidden.insert(opened.id(), opened.path().to_owned());
    hidden.pop_last();
    Ok(hidden.into_values().collect())
}

/// The folders of a database's keyspaces.
pub(super) fn folders(database: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(database.join(FOLDERS))?.map(|entry| Ok(entry?.path())).collect()
}
