//! Makes the store's reads from the disk on many threads, so that they overlap.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fs, io};

use futures_util::TryStreamExt as _;
use futures_util::stream::FuturesUnordered;
use roost_storage::log::Log;
use roost_storage::store::{ColdRead, Store, Upcoming};
use tokio::time::{Instant, timeout};

use crate::host;
use crate::log_store::{encode_entry, entry_payload};
use crate::types::Entry;

/// Concurrent reads. A disk with a deep queue serves them in about the time of one. Each thread takes about 1 MiB, so a
/// node with little memory has fewer.
const THREADS: usize = 64;
/// How often the progress is checked, and the factor by which the threads then grow if it is slow.
const CHECK_INTERVAL: Duration = Duration::from_millis(1);
const GROWTH: usize = 8;
/// A thread that makes this many reads in an interval is not waiting for the disk.
const CACHED_READS: usize = 40;
/// One thread goes on reading while no more than one in so many reads takes longer than this.
const READS_PER_SLOW_ONE: usize = 8;
const SLOW_READ: Duration = Duration::from_micros(100);
/// How often one record may name the next. A large group needs three rounds: its size, its members, and their queues.
const MAX_ROUNDS: usize = 6;
/// Bytes of entries that are read ahead of the one that waits.
const LOOKAHEAD_BYTES: usize = 256 * 1024;

thread_local! {
    /// The file in which Linux describes this thread.
    static STAT_FILE: Option<PathBuf> =
        fs::canonicalize("/proc/thread-self").ok().map(|folder| folder.join("stat"));
}

/// Whether the thread that this file describes is running, or only waits for a CPU.
fn is_runnable(stat_file: &Path) -> bool {
    // The state follows the thread's name, which is in parentheses.
    let has_state = |stat: String| stat.rsplit_once(") ").is_some_and(|it| it.1.starts_with('R'));
    fs::read_to_string(stat_file).is_ok_and(has_state)
}

/// Makes these reads, whose results the store keeps in memory. It begins on one thread, and adds more while the reads
/// wait for the disk: if the page cache has them, or the CPUs are busy, threads cost more time and memory than they save.
///
/// # Errors
/// The runtime shut down.
pub async fn read_all(store: &Arc<Store>, reads: Vec<ColdRead>) -> io::Result<()> {
    let (count, shared) = (reads.len(), Arc::new((reads, AtomicUsize::new(0), OnceLock::new())));
    let start_thread = || {
        let (store, shared) = (Arc::clone(store), Arc::clone(&shared));
        host::run_blocking(move || {
            let (reads, next, first_stat_file) = &*shared;
            first_stat_file.get_or_init(|| STAT_FILE.with(Clone::clone));
            while let Some(read) = reads.get(next.fetch_add(1, Ordering::Relaxed)) {
                store.prefetch(read);
            }
        })
    };
    let mut threads = FuturesUnordered::from_iter((count > 0).then(start_thread));
    let max_threads = THREADS / store.memory_divisor();
    let mut begun = 0;
    while begun < count && threads.len() < max_threads {
        if let Ok(done) = timeout(CHECK_INTERVAL, threads.try_next()).await {
            done?;
            break;
        }
        let before = std::mem::replace(&mut begun, shared.1.load(Ordering::Relaxed));
        let is_slow = begun > 0 && begun - before < threads.len() * CACHED_READS;
        if is_slow && !shared.2.get().and_then(Option::as_deref).is_some_and(is_runnable) {
            let more = (threads.len() * (GROWTH - 1)).min(count.saturating_sub(begun));
            threads.extend((0..more).take(max_threads - threads.len()).map(|_| start_thread()));
        }
    }
    threads.try_collect().await
}

/// Reads what an entry needs, and what the entries behind it in the log need, whether or not they are committed.
pub(crate) async fn for_entry(
    store: &Arc<Store>,
    log: Option<Arc<Log>>,
    entry: &Entry,
) -> io::Result<()> {
    let (first, next) = (encode_entry(entry), entry.log_id.index() + 1);
    let shared = Arc::clone(store);
    let listed = host::run_blocking(move || {
        // An error here is a truncation, or is found again when the entry is applied.
        let later = log.and_then(|log| log.read(next, u64::MAX, LOOKAHEAD_BYTES).ok());
        let entries = std::iter::once(&first).chain(later.iter().flatten());
        let mut upcoming = Upcoming::of(entries.filter_map(entry_payload));
        (shared.reads_for(&mut upcoming), upcoming)
    });
    let (mut reads, mut upcoming) = listed.await?;
    for _ in 0..MAX_ROUNDS {
        if reads.is_empty() {
            break;
        }
        read_all(store, reads).await?;
        let store = Arc::clone(store);
        (reads, upcoming) =
            host::run_blocking(move || (store.reads_for(&mut upcoming), upcoming)).await?;
    }
    Ok(())
}

/// Permits one read after another, until too many were slow. Some are because the thread has waited for a CPU.
pub(crate) fn while_fast() -> impl FnMut() -> bool {
    let (mut previous, mut reads, mut slow) = (None::<Instant>, 0, 0);
    move || {
        let now = Instant::now();
        let is_slow = previous.replace(now).is_some_and(|it| now - it > SLOW_READ);
        // No time passes in a simulation, which must also cover the concurrent reads.
        slow += usize::from(is_slow || host::is_simulated() && reads >= READS_PER_SLOW_ONE);
        let is_permitted = slow <= 1 + reads / READS_PER_SLOW_ONE;
        reads += usize::from(is_permitted);
        is_permitted
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_thread_reads_until_the_reads_are_slow() {
        let mut may_read = while_fast();
        for read in 0..100 {
            assert!(may_read());
            let time = if read % READS_PER_SLOW_ONE == 7 { 50 * SLOW_READ } else { SLOW_READ / 10 };
            tokio::time::advance(time).await;
        }
        let (mut may_read, mut permitted) = (while_fast(), 0);
        for _ in 0..100 {
            permitted += usize::from(may_read());
            tokio::time::advance(50 * SLOW_READ).await;
        }
        assert_eq!(permitted, 2);
    }

    #[test]
    fn a_thread_that_computes_is_runnable_and_one_that_waits_is_not() {
        let own = || STAT_FILE.with(Clone::clone).unwrap();
        assert!(is_runnable(&own()));
        let ((name, named), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
        let wait = move || (name.send(own()), released.recv());
        thread::Builder::new().name("a) R".to_owned()).spawn(wait).unwrap();
        let waiting = named.recv().unwrap();
        let is_seen_waiting = |_| {
            thread::sleep(CHECK_INTERVAL);
            !is_runnable(&waiting)
        };
        assert!((0..30_000).any(is_seen_waiting));
        release.send(()).unwrap();
    }
}
