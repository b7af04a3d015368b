//! The object store interface, and this node's access to the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_storage::files::Part;
use roost_storage::files::bucket::{Destination, ObjectName};
use roost_storage::parts::PartName;

use crate::files::error::FileError;

/// Maximum lost objects that a node remembers.
const MAX_LOST: usize = 10_000;

/// Object storage. It encrypts with a destination's key. An error describes the cause; the request may still take
/// effect.
#[async_trait]
pub trait ObjectStore: Send + Sync {
    /// Stores an object.
    async fn put(&self, to: &Destination, name: ObjectName, bytes: Bytes) -> Result<(), String>;

    /// Reads an object; `None` if there is none, and no bytes if it is known to be corrupt.
    async fn get(&self, from: &Destination, name: ObjectName) -> Result<Option<Bytes>, String>;

    /// Deletes an object, if it exists.
    async fn delete(&self, from: &Destination, name: ObjectName) -> Result<(), String>;

    /// Some of the next objects in order, each with the length of its content; none only at the end.
    async fn list(
        &self,
        from: &Destination,
        after: Option<ObjectName>,
    ) -> Result<Vec<(ObjectName, u64)>, String>;

    /// Takes the latest outcome of an activity, to raise an alert if it keeps failing.
    fn report(&self, activity: &str, error: Option<&str>);

    /// Tests that an object can be requested, with as few bytes as possible. It need not be intact.
    async fn probe(&self, at: &Destination, name: ObjectName) -> Result<(), String> {
        self.get(at, name).await.map(drop)
    }

    /// The service's error for an object that exists but cannot be read.
    fn refusal(&self, _name: ObjectName) -> Option<String> {
        None
    }
}

/// The parts of files in backups: the last resort of a read.
#[async_trait]
pub trait Backups: Send + Sync {
    /// A part's verified bytes, if they are there.
    async fn read(&self, name: PartName, part: Part) -> Result<Option<Bytes>, String>;

    /// Whether this node was restored, and has yet to fetch its files. They are not lost, then.
    fn is_restoring(&self) -> bool {
        false
    }
}

/// This node's bucket client, and the errors that it has seen.
#[derive(Default)]
pub(crate) struct Bucket {
    pub(crate) store: OnceLock<Arc<dyn ObjectStore>>,
    pub(crate) backups: Mutex<Option<Arc<dyn Backups>>>,
    /// The destination in which this process has seen the cluster's objects.
    pub(super) recognized: Mutex<Option<Destination>>,
    /// The activities whose latest attempt failed.
    errors: Mutex<BTreeMap<&'static str, String>>,
    /// Objects that the state names, and that are missing or corrupt.
    pub(crate) lost: Mutex<BTreeSet<ObjectName>>,
}

/// The activity of downloads, and of each node's periodic request.
pub(crate) const READING: &str = "reading files";

impl Bucket {
    pub(crate) fn store(&self) -> Result<&dyn ObjectStore, FileError> {
        let store = self.store.get().map(Arc::as_ref);
        store.ok_or_else(|| FileError::Bucket("this node is still starting".to_owned()))
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.backups.lock().as_ref().is_some_and(|it| it.is_restoring())
    }

    pub(crate) async fn read_from_backup(
        &self,
        name: PartName,
        part: Part,
    ) -> Result<Option<Bytes>, FileError> {
        let Some(backups) = self.backups.lock().clone() else { return Ok(None) };
        backups.read(name, part).await.map_err(FileError::Bucket)
    }

    /// Why some of the lost objects cannot be read although they exist.
    pub(crate) fn refusal(&self) -> Option<String> {
        let store = self.store.get()?;
        self.lost.lock().iter().find_map(|name| store.refusal(*name))
    }

    /// A part's bytes; `None` if its object is missing or does not match the checksum.
    pub(crate) async fn read(
        &self,
        from: &Destination,
        name: ObjectName,
        part: Part,
    ) -> Result<Option<Bytes>, FileError> {
        let found = self.store()?.get(from, name).await.map_err(FileError::Bucket)?;
        Ok(found.filter(|bytes| part.matches(bytes)).inspect(|_| {
            self.lost.lock().remove(&name);
            // Probes have move 0.
            if name.of.1 > 0 {
                *self.recognized.lock() = Some(from.clone());
            }
        }))
    }

    /// Records that an object could not be read, which the state still named after a later barrier.
    pub(crate) fn record_lost(&self, name: ObjectName) {
        let mut lost = self.lost.lock();
        if lost.len() < MAX_LOST && lost.insert(name) {
            tracing::error!(object = %name, "an object in the bucket is missing or corrupt");
        }
    }

    pub(crate) fn report(&self, activity: &'static str, error: Option<&FileError>) {
        let error = error.map(ToString::to_string);
        self.store.get().inspect(|store| store.report(activity, error.as_deref()));
        let mut errors = self.errors.lock();
        errors.remove(activity);
        errors.extend(error.map(|why| (activity, why)));
    }

    /// Fails while the latest read has failed.
    pub(crate) fn check_readable(&self) -> Result<(), FileError> {
        self.errors.lock().get(READING).map_or(Ok(()), |why| Err(FileError::Bucket(why.clone())))
    }

    /// Descriptions of the current problems.
    pub(crate) fn problems(&self) -> Vec<String> {
        let lost = self.lost.lock().len();
        let lost = (lost > 0).then(|| format!("{lost} objects are missing or corrupt"));
        self.errors
            .lock()
            .iter()
            .map(|(activity, why)| format!("{activity}: {why}"))
            .chain(lost)
            .chain(self.refusal())
            .collect()
    }
}
