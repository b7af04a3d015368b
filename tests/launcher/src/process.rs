//! Child processes that are killed on drop, and signals that wait for their effect.

use std::fs::{self, File};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};

use anyhow::Context as _;
use rustix::process::{Pid, Signal, kill_process};

use crate::wait::{DEADLINE, eventually, poll};

/// A child process, which is killed when this value is dropped.
pub struct Process(Child);

impl Process {
    pub fn start(command: &mut Command) -> anyhow::Result<Self> {
        command.spawn().map(Self).with_context(|| format!("cannot run {:?}", command.get_program()))
    }

    /// Starts it with stdout and stderr appended to a file.
    pub fn start_logged(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let log = File::options().create(true).append(true).open(log)?;
        Self::start(command.stdout(log.try_clone()?).stderr(log))
    }

    /// Waits until it exits, and panics after [`DEADLINE`].
    pub fn await_exit(&mut self) -> ExitStatus {
        eventually("the process exits", || self.try_wait().expect("it is a child"))
    }

    /// Sends a signal unless it has exited, and waits until it has.
    pub fn stop(&mut self, with: Signal) -> anyhow::Result<ExitStatus> {
        if self.try_wait()?.is_none() {
            send(self.id(), with)?;
        }
        // A benchmark's node may have much to write first.
        poll(5 * DEADLINE, || Ok(self.try_wait()?)).context("the process did not exit")
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.kill();
        let _ = self.wait();
    }
}

/// Sends a signal to the process with this ID, and waits until all its threads have stopped, continued or exited.
///
/// Signals that a process can handle have no certain effect to wait for: send those with [`Process::stop`].
pub fn signal(process: u32, signal: Signal) -> anyhow::Result<()> {
    send(process, signal)?;
    let took_effect = |state| match signal {
        Signal::STOP => matches!(state, 'T' | 't'),
        Signal::CONT => state != 'T',
        Signal::KILL => matches!(state, 'Z' | 'X'),
        _ => true,
    };
    poll(DEADLINE, || Ok(thread_states(process).all(took_effect).then_some(())))
        .with_context(|| format!("{signal:?} had no effect on process {process}"))
}

/// The state of each thread, as `ps` shows it; none if the process is gone.
fn thread_states(process: u32) -> impl Iterator<Item = char> {
    fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().filter_map(|thread| {
        let stat = fs::read_to_string(thread.ok()?.path().join("stat")).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    })
}

fn send(process: u32, signal: Signal) -> anyhow::Result<()> {
    let pid = Pid::from_raw(process.try_into()?).context("0 is not a process ID")?;
    Ok(kill_process(pid, signal)?)
}

/// The last lines of a log file; empty if it is missing.
pub fn log_tail(log: &Path, count: usize) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(count)..].join("\n")
}
