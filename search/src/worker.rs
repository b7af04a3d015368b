//! The thread that runs an [`Indexer`], and starts over with an empty index whenever that fails.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use roost_storage::background;
use roost_storage::store::Store;

use crate::index::Published;
use crate::{Error, Index, Indexer, Options, State, folder};

/// Unless a search waits for them, changes gather for at least this long after a step.
const MIN_BATCH_DELAY: Duration = Duration::from_millis(250);
/// How often it looks for other work meanwhile.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// All files are verified this often, as the store's are.
const SCRUB_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// The pause after a failure. It doubles with each that follows soon.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10 * 60);

/// Maintains an index on a thread of low priority. Dropping it saves the index, and waits for that.
#[derive(Debug)]
pub struct Worker {
    index: Arc<Index>,
    _thread: background::Worker,
}

impl Worker {
    /// Starts maintaining `index` in `folder`.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(
        index: Arc<Index>,
        store: Arc<Store>,
        folder: PathBuf,
        options: Options,
    ) -> io::Result<Self> {
        index.control.lock().stop_requested = false;
        let building_since = Some(Instant::now());
        index.publish(Published { state: State::Building, building_since, ..Published::default() });
        let shared = Arc::clone(&index);
        let work = move || run(&shared, &store, &folder, &options);
        Ok(Self { index, _thread: background::Worker::start("roost-search", work)? })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.index.control.lock().stop_requested = true;
        self.index.journal.hurry();
    }
}

fn run(index: &Arc<Index>, store: &Arc<Store>, folder: &Path, options: &Options) {
    let (mut retry, mut stale_since) = (MIN_RETRY_DELAY, None);
    while !index.control.lock().stop_requested {
        let started = Instant::now();
        let open = || {
            let _step = index.indexing.begin();
            Indexer::open(Arc::clone(index), Arc::clone(store), folder.to_owned(), options.clone())
        };
        let why = match Error::catch(|| maintain(index, open()?)) {
            // A stopped store reports its own fault.
            Ok(()) | Err(Error::Store(_)) => return,
            Err(why) => why,
        };
        index.record_problem(&why);
        // If the files outlast this, they lack the changes that the indexer had taken.
        index.journal.mark_all_changed();
        stale_since = folder::remove(folder).err().map(|_| stale_since.unwrap_or(started));
        index.publish(Published { state: State::Failed, stale_since, ..Published::default() });
        retry = if started.elapsed() > 2 * MAX_RETRY_DELAY { MIN_RETRY_DELAY } else { retry };
        let until = Instant::now() + retry;
        let is_interrupted = || {
            let mut control = index.control.lock();
            control.stop_requested || std::mem::take(&mut control.rebuild_requested)
        };
        while Instant::now() < until && !is_interrupted() {
            index.journal.pause(until, until.saturating_duration_since(Instant::now()), || true);
        }
        retry = (2 * retry).min(MAX_RETRY_DELAY);
    }
}

fn maintain(index: &Index, mut indexer: Indexer) -> Result<(), Error> {
    let mut scrubbed = Instant::now();
    while !index.control.lock().stop_requested {
        let started = Instant::now();
        if scrubbed.elapsed() >= SCRUB_INTERVAL {
            scrubbed = started;
            index.verify();
        }
        let step = index.indexing.begin();
        indexer.finish_merge(false)?;
        if !indexer.step()? {
            drop(step);
            let is_due = || indexer.is_due(started.elapsed());
            index.journal.pause(started + MIN_BATCH_DELAY, POLL_INTERVAL, is_due);
        }
    }
    indexer.close()
}
