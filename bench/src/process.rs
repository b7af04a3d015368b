//! Server processes: starting and stopping them, and reading their CPU time and memory from `/proc`.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::bail;
use roost_launcher::{Process, log_tail};
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

/// How long a server may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Poll interval.
const INTERVAL: Duration = Duration::from_millis(100);
/// Clock ticks per second in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The error after SIGINT or SIGTERM.
#[derive(Debug)]
pub(crate) struct Interrupted;

impl std::fmt::Display for Interrupted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("interrupted")
    }
}

impl std::error::Error for Interrupted {}

/// Runs a measurement on this thread. A signal drops it, which stops its servers and deletes their data.
pub(crate) fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    static INTERRUPTED: AtomicBool = AtomicBool::new(false);
    static LISTENER: std::sync::OnceLock<tokio::runtime::Runtime> = std::sync::OnceLock::new();
    // Signals have their own thread, so that none is lost between two measurements or while one blocks.
    if LISTENER.get().is_none() {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_io().build()?;
        for kind in [SignalKind::interrupt(), SignalKind::terminate()] {
            let mut signals = runtime.block_on(async { signal(kind) })?;
            runtime.spawn(async move {
                signals.recv().await;
                INTERRUPTED.store(true, Ordering::Relaxed);
            });
        }
        LISTENER.get_or_init(|| runtime);
    }
    let interrupted = async {
        while !INTERRUPTED.load(Ordering::Relaxed) {
            sleep(INTERVAL).await;
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let result = runtime.block_on(async {
        tokio::select! {
            biased;
            () = interrupted => Err(Interrupted.into()),
            result = Box::pin(work) => result,
        }
    });
    if INTERRUPTED.load(Ordering::Relaxed) { Err(Interrupted.into()) } else { result }
}

/// A running server, which stops when this value is dropped.
pub(crate) struct Server {
    pub(crate) child: Process,
    stop: Signal,
    log: PathBuf,
}

impl Server {
    /// Starts a server with its output in `log`. It must end promptly on the signal `stop`, with its children.
    pub(crate) fn start(command: &mut Command, log: &Path, stop: Signal) -> anyhow::Result<Self> {
        fs::write(log, "")?;
        let child = Process::start_logged(command.stdin(Stdio::piped()), log)?;
        Ok(Self { child, stop, log: log.to_owned() })
    }

    /// The last lines of the server's output.
    pub(crate) fn last_output(&self) -> String {
        log_tail(&self.log, 12)
    }

    /// Waits until the server's output has a line with `text`, and returns the rest of that line.
    pub(crate) async fn wait_for_output(&mut self, text: &str) -> anyhow::Result<String> {
        let started = Instant::now();
        loop {
            let ended = self.child.try_wait()?.is_some();
            let log = String::from_utf8_lossy(&fs::read(&self.log)?).into_owned();
            if let Some((line, _)) =
                log.split_once(text).and_then(|(_, rest)| rest.split_once('\n'))
            {
                return Ok(line.to_owned());
            }
            if ended || started.elapsed() > START_TIMEOUT {
                let last = self.last_output();
                bail!("the server did not print {text:?}; its output ends with:\n{last}");
            }
            sleep(INTERVAL / 2).await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // If this fails, it is killed.
        let _ = self.child.stop(self.stop);
    }
}

/// Some processes and all their descendants.
pub(crate) struct Processes(Vec<u32>);

/// CPU seconds used so far, accurate to 10 ms for each process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cpu {
    pub(crate) servers: f64,
    pub(crate) driver: f64,
}

impl Processes {
    /// Finds the descendants that these processes have now.
    pub(crate) fn of(roots: impl IntoIterator<Item = u32>) -> anyhow::Result<Self> {
        let parents: Vec<_> = numbered(Path::new("/proc"))?
            .filter_map(|pid| Some((pid, *stat(pid)?.get(1)? as u32)))
            .collect();
        let mut found: Vec<_> = roots.into_iter().collect();
        let mut next = 0;
        while let Some(&pid) = found.get(next) {
            found.extend(parents.iter().filter(|(_, parent)| *parent == pid).map(|(pid, _)| *pid));
            next += 1;
        }
        Ok(Self(found))
    }

    /// Kills them, parents first, and waits until they have released their files and ports.
    pub(crate) fn kill(self) {
        for pid in self.0 {
            // It may have ended already.
            let _ = roost_launcher::signal(pid, Signal::KILL);
        }
    }

    /// Their CPU time, including that of ended threads and children, and this program's.
    pub(crate) fn cpu(&self) -> Cpu {
        let ticks = |pid: &u32| Some(stat(*pid)?.get(11..15)?.iter().sum::<f64>());
        let servers = self.0.iter().filter_map(ticks).sum::<f64>() / TICKS_PER_SECOND;
        Cpu { servers, driver: roost_config::cpu_seconds() }
    }

    /// The CPU seconds that they use during a short action, to the nanosecond. A thread that ends meanwhile is missed.
    pub(crate) async fn cpu_during(
        &self,
        action: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<f64> {
        let before = self.thread_nanoseconds()?;
        action.await?;
        // A thread's time is recorded when it stops running.
        sleep(Duration::from_millis(2)).await;
        let used = self.thread_nanoseconds()?.into_iter().map(|(thread, now)| {
            now.saturating_sub(before.get(&thread).copied().unwrap_or_default())
        });
        Ok(used.sum::<u64>() as f64 / 1e9)
    }

    fn thread_nanoseconds(&self) -> anyhow::Result<HashMap<u32, u64>> {
        let mut threads = HashMap::new();
        for pid in &self.0 {
            let Ok(ids) = numbered(Path::new(&format!("/proc/{pid}/task"))) else { continue };
            threads.extend(ids.filter_map(|thread| {
                let text =
                    fs::read_to_string(format!("/proc/{pid}/task/{thread}/schedstat")).ok()?;
                Some((thread, text.split(' ').next()?.parse::<u64>().ok()?))
            }));
        }
        anyhow::ensure!(!threads.is_empty(), "the server has ended, or /proc has no schedstat");
        Ok(threads)
    }

    /// Waits until they use less than a twentieth of a core, but no longer than `limit`.
    pub(crate) async fn wait_until_idle(&self, limit: Duration) -> anyhow::Result<()> {
        let started = Instant::now();
        let pause = async || {
            sleep(INTERVAL).await;
            Ok(())
        };
        while self.cpu_during(pause()).await? > INTERVAL.as_secs_f64() / 20.0
            && started.elapsed() < limit
        {}
        Ok(())
    }

    /// Their resident memory in MiB, with shared pages counted once.
    pub(crate) fn memory_mib(&self) -> f64 {
        let kib = |pid: &u32| {
            let text = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok()?;
            text.split_once("\nPss:")?.1.split_whitespace().next()?.parse::<f64>().ok()
        };
        self.0.iter().filter_map(kib).sum::<f64>() / 1024.0
    }
}

/// The entries of a folder whose names are numbers.
fn numbered(folder: &Path) -> anyhow::Result<impl Iterator<Item = u32> + use<>> {
    Ok(fs::read_dir(folder)?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()))
}

/// The fields of `/proc/PID/stat` after the name, with 0 for the state.
fn stat(pid: u32) -> Option<Vec<f64>> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(text.rsplit_once(") ")?.1.split(' ').map(|field| field.parse().unwrap_or(0.0)).collect())
}
