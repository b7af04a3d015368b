//! Tells an async task when dirty state makes a checkpoint due.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use roost_storage::store::Store;
use tokio::sync::mpsc;

use crate::host;

/// The time between two signals, until a checkpoint has begun.
const REPEAT_INTERVAL: Duration = Duration::from_millis(5);

/// The store's blocking wait, on a thread that ends with the store or with this.
pub(crate) struct Pressure {
    store: Arc<Store>,
    signals: mpsc::Receiver<()>,
}

impl Pressure {
    pub(crate) fn watch(store: Arc<Store>) -> Self {
        let ((sender, signals), watched) = (mpsc::channel(1), Arc::clone(&store));
        if host::is_simulated() {
            // Such a store relieves its pressure itself.
            host::spawn(async move { sender.closed().await });
        } else {
            thread::spawn(move || {
                while watched.wait_for_pressure() && sender.blocking_send(()).is_ok() {
                    thread::sleep(REPEAT_INTERVAL);
                }
            });
        }
        Self { store, signals }
    }

    /// Waits until a checkpoint is due. `None` once the store has stopped.
    pub(crate) async fn next(&mut self) -> Option<()> {
        loop {
            self.signals.recv().await?;
            // Signals queue up while a checkpoint waits for a CPU. A second one would be nearly empty, and push the first
            // out of memory.
            if self.store.is_checkpoint_due() {
                return Some(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use roost_storage::codec;
    use roost_storage::command::{Batch, Command};
    use roost_storage::devices::DeviceKind;
    use roost_storage::engine::memory::MemoryEngine;
    use roost_storage::fs::sim::SimDisk;
    use roost_storage::model::LogPosition;
    use roost_storage::store::{Payload, StoreOptions};

    use super::*;

    #[tokio::test]
    async fn a_signal_from_before_a_checkpoint_asks_for_no_other() {
        let options = StoreOptions { dirty_bytes: 1, ..StoreOptions::default() };
        let (disk, engine) = (Arc::new(SimDisk::new()), Arc::new(MemoryEngine::new()));
        let store = Arc::new(Store::open(disk, Path::new("state"), engine, options).unwrap());
        let (user, device) = ("ann".parse().unwrap(), "phone".parse().unwrap());
        let commands = vec![Command::RegisterDevice { user, device, kind: DeviceKind::App }];
        let batch = codec::encode_batch(&Batch { at_ms: 1, commands }).unwrap();
        store.apply(LogPosition { term: 1, index: 0 }, Payload::Batch(&batch)).unwrap();

        let mut pressure = Pressure::watch(Arc::clone(&store));
        assert_eq!(pressure.next().await, Some(()));
        while pressure.signals.is_empty() {
            tokio::time::sleep(REPEAT_INTERVAL).await;
        }
        store.checkpoint().unwrap();
        store.stop();
        assert_eq!(pressure.next().await, None);
    }
}
