//! Simulated object storage with faults: outages, delays, lost responses and writes, and requests that take effect after
//! they have failed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_cluster::ObjectStore;
use roost_storage::files::bucket::{Destination, Move, ObjectName};
use tokio::time::sleep;

use crate::random::Random;

/// How late a failed put and a failed deletion may arrive, in milliseconds.
const LATE_MS: (u64, u64) = (700, 8_000);

#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) objects: BTreeMap<ObjectName, Bytes>,
    /// The folders that have each object. A deletion reaches all, since a previous folder is its operator's to delete.
    pub(crate) folders: BTreeSet<(ObjectName, u64)>,
    /// The source of faults; `None` while they are disabled.
    pub(crate) random: Option<Random>,
    pub(crate) is_down: bool,
    /// How often the deletion of each move's objects was begun.
    deletions: BTreeMap<Move, u32>,
    /// The moves with a put after their first deletion.
    delayed: BTreeSet<Move>,
    /// Those of them that may leave orphans: the second deletion came before the put too, or failed.
    pub(crate) excused: BTreeSet<Move>,
}

/// The simulated bucket. Clones share its contents.
#[derive(Clone, Default)]
pub(crate) struct SimBucket(pub(crate) Arc<Mutex<Contents>>);

impl SimBucket {
    /// A number below `end`; 0 without faults.
    fn draw(&self, end: u64) -> u64 {
        self.0.lock().random.as_mut().map_or(0, |random| random.within(0, end - 1))
    }

    async fn request<T>(
        &self,
        late_ms: u64,
        operation: impl FnOnce(&mut Contents) -> T + Send + 'static,
    ) -> Result<T, String> {
        let delay =
            || sleep(Duration::from_millis(self.draw(if self.draw(60) == 1 { 1_500 } else { 10 })));
        delay().await;
        if self.0.lock().is_down {
            return Err("it is down".to_owned());
        }
        if self.draw(70) == 1 {
            let (this, delayed) = (self.clone(), sleep(Duration::from_millis(self.draw(late_ms))));
            tokio::spawn(async move {
                delayed.await;
                operation(&mut this.0.lock());
            });
            return Err("it timed out".to_owned());
        }
        let answer = operation(&mut self.0.lock());
        delay().await;
        Ok(answer)
    }
}

#[async_trait]
impl ObjectStore for SimBucket {
    async fn put(&self, at: &Destination, name: ObjectName, bytes: Bytes) -> Result<(), String> {
        let folder = at.folder;
        let is_stored = self.draw(70) != 1;
        self.request(LATE_MS.0, move |it| {
            let deletions = it.deletions.get(&name.of).copied().unwrap_or(0);
            it.delayed.extend((deletions > 0).then_some(name.of));
            it.excused.extend((deletions > 1).then_some(name.of));
            it.folders.extend(is_stored.then_some((name, folder)));
            it.objects.extend(is_stored.then_some((name, bytes)));
        })
        .await
    }

    async fn get(&self, at: &Destination, name: ObjectName) -> Result<Option<Bytes>, String> {
        let folder = at.folder;
        self.request(1, move |it| {
            it.objects.get(&name).filter(|_| it.folders.contains(&(name, folder))).cloned()
        })
        .await
    }

    async fn delete(&self, _: &Destination, name: ObjectName) -> Result<(), String> {
        *self.0.lock().deletions.entry(name.of).or_default() += u32::from(name.part == 0);
        let deleted = self.request(LATE_MS.1, move |it| drop(it.objects.remove(&name))).await;
        let mut contents = self.0.lock();
        if deleted.is_err() && contents.delayed.contains(&name.of) {
            contents.excused.insert(name.of);
        }
        deleted
    }

    async fn list(
        &self,
        at: &Destination,
        after: Option<ObjectName>,
    ) -> Result<Vec<(ObjectName, u64)>, String> {
        let folder = at.folder;
        self.request(1, move |it| {
            let rest = it
                .objects
                .iter()
                .filter(|(name, _)| Some(**name) > after && it.folders.contains(&(**name, folder)));
            rest.take(20).map(|(name, bytes)| (*name, bytes.len() as u64)).collect()
        })
        .await
    }

    fn report(&self, _: &str, _: Option<&str>) {}
}
