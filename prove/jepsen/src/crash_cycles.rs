//! Crash cycles on a disk: a writer runs until it is killed, the disk may fill briefly, the power fails, and a reader
//! opens what remains.
//!
//! Both are child processes of this program. The test's subject checks their standard output: an engine alone
//! (`engines`), or a whole store (`stores`).

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, ExitCode, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::Args;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_storage::engine::EngineKind;

use crate::disk::LossyDisk;
use crate::sandbox;

/// Crash cycles per disk.
const CRASH_CYCLES: u64 = 12;
/// Timeout for a reader. With sled it may otherwise wait forever for a panicked thread.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Disks and what befalls them.
#[derive(Debug, Clone, Args)]
pub(crate) struct Options {
    /// The engine
    #[arg(long, default_value = "fjall")]
    engine: EngineKind,
    /// How many disks
    #[arg(long, default_value_t = 20)]
    disks: u64,
    /// Where chance begins
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Never fill the disk before the power goes
    #[arg(long)]
    roomy: bool,
}

/// A writer's or reader's part.
#[derive(Debug, Clone, Args)]
pub(crate) struct Part {
    pub(crate) engine: EngineKind,
    pub(crate) folder: PathBuf,
    pub(crate) seed: u64,
    /// Where the writer begins.
    pub(crate) from: u64,
}

/// The expected disk state, according to the writers' output.
pub(crate) trait Subject: Default {
    /// The writer's subcommand: writes until it is killed, or fails.
    const WRITER: &'static str;
    /// The reader's subcommand, which opens the surviving data and prints it.
    const READER: &'static str;

    /// Where the next writer begins.
    fn next(&self) -> u64;

    /// Processes a writer's output.
    fn parse_output(&mut self, seed: u64, output: &str) -> anyhow::Result<()>;

    /// Checks a reader's output, and returns any violation.
    fn check_recovery(&mut self, seed: u64, read: &str) -> anyhow::Result<Option<String>>;
}

/// Runs the power-loss test on each disk in turn.
pub(crate) fn run<S: Subject>(options: &Options) -> anyhow::Result<ExitCode> {
    let mut stdout = std::io::stdout();
    let mut failed_disks = 0;
    for round in 0..options.disks {
        let seed = options.seed + round;
        let folder = sandbox::scratch().join(format!("disk-{seed}"));
        fs::create_dir_all(&folder)?;
        let disk = LossyDisk::mount(&folder).context("cannot mount a disk (FUSE)")?;
        let data_loss = run_crash_cycles::<S>(options, seed, &folder, &disk)?;
        failed_disks += u64::from(data_loss.is_some());
        let verdict = data_loss.unwrap_or_else(|| "kept everything".to_owned());
        writeln!(stdout, "{} seed {seed}: {verdict}", options.engine)?;
    }
    writeln!(
        stdout,
        "{}: {failed_disks} of {} disks lost something",
        options.engine, options.disks
    )?;
    Ok(if failed_disks == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs one disk's crash cycles, and returns any data loss.
fn run_crash_cycles<S: Subject>(
    options: &Options,
    seed: u64,
    folder: &Path,
    disk: &LossyDisk,
) -> anyhow::Result<Option<String>> {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut subject = S::default();
    let output_path = folder.with_extension("said");
    for cycle in 1..=CRASH_CYCLES {
        let mut faults = Vec::new();
        let part =
            Part { engine: options.engine, folder: folder.to_owned(), seed, from: subject.next() };
        let mut writer = spawn_child(S::WRITER, &part, &output_path)?;
        sleep(Duration::from_millis(rng.random_range(100..1_500)));
        if !options.roomy && rng.random_bool(0.4) {
            disk.fill(rng.random_range(0..400_000));
            faults.push("full");
            sleep(Duration::from_millis(rng.random_range(0..600)));
        }
        // A full disk may have ended it already.
        let _ = writer.kill();
        writer.wait()?;
        disk.clear_faults();
        if rng.random_bool(0.8) {
            disk.lose_power(&mut rng);
            faults.push("power lost");
        }
        parse_writer_output(&mut subject, seed, &fs::read_to_string(&output_path)?)?;
        let mut reader = spawn_child(S::READER, &part, &output_path)?;
        let hangs = !wait_or_kill(&mut reader)?;
        let output = reader.wait_with_output()?;
        let before = subject.next();
        let when = format!("life {cycle} ({}), before {before}", faults.join(", then "));
        if hangs {
            return Ok(Some(format!("{when}: opening it never ends")));
        }
        if !output.status.success() {
            let why = String::from_utf8_lossy(&output.stderr);
            return Ok(Some(format!("{when}: does not open ({}): {}", output.status, why.trim())));
        }
        if let Some(problems) = subject.check_recovery(seed, &fs::read_to_string(&output_path)?)? {
            return Ok(Some(format!("{when}: {problems}")));
        }
    }
    Ok(None)
}

/// Processes the complete lines of a killed writer's output.
///
/// SIGKILL can end a write to a file at a page boundary. The writer never got past that line, so it counts as not printed.
fn parse_writer_output(subject: &mut impl Subject, seed: u64, output: &str) -> anyhow::Result<()> {
    subject.parse_output(seed, output.trim_end_matches(|character| character != '\n'))
}

/// Waits until a process ends, and kills one that does not.
fn wait_or_kill(process: &mut Child) -> anyhow::Result<bool> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        if process.try_wait()?.is_some() {
            return Ok(true);
        }
        sleep(Duration::from_millis(5));
    }
    process.kill()?;
    Ok(false)
}

/// Spawns this program as a writer or reader. Its output goes to a file, which cannot block as a pipe would.
fn spawn_child(subcommand: &str, part: &Part, output: &Path) -> anyhow::Result<Child> {
    Process::new(std::env::current_exe()?)
        .args([subcommand, part.engine.as_str()])
        .arg(&part.folder)
        .args([part.seed.to_string(), part.from.to_string()])
        .env("RUST_BACKTRACE", "0")
        .stdout(File::create(output)?)
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot start this program again")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::Reported;

    #[test]
    fn a_line_truncated_by_the_kill_is_ignored() {
        let first = "durable 120\n";
        let output = format!("{first}put 047cb715 1f2e\nflushed\ndurable 345\n");
        for length in 0..=output.len() {
            let mut subject = Reported::default();
            parse_writer_output(&mut subject, 1, &output[..length]).unwrap();
            let durable = match length {
                _ if length < first.len() => 0,
                _ if length < output.len() => 120,
                _ => 345,
            };
            assert_eq!(subject.next(), durable, "after {length} bytes");
        }
    }

    #[test]
    fn a_complete_but_malformed_line_is_an_error() {
        assert!(parse_writer_output(&mut Reported::default(), 1, "put 047cb715\n").is_err());
    }
}
