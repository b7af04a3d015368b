//! Runs the simulation for one seed, under a watchdog, and checks the resulting history.

use std::fmt;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use mad_turmoil::rand::set_rng;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use roost_checker::report::describe;

use crate::coverage::Coverage;
use crate::plan::Plan;
use crate::trace::{Trace, Violation};
use crate::world::World;
use crate::{finale, sites};

/// The CPU time limit of one turn. A task that never yields stops simulated time, which the simulation cannot detect
/// itself. A whole run takes less than a second.
const TURN_CPU_LIMIT: Duration = Duration::from_secs(60);
/// The watchdog's poll interval.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Violations of the checker that are shown.
const MAX_SHOWN: usize = 3;

/// A run's settings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Settings {
    /// The seed.
    pub(crate) seed: u64,
    /// Whether two of five nodes are replicas.
    pub(crate) replicas: bool,
    /// Whether it has a hub and two sites.
    pub(crate) sites: bool,
    /// Only these faults, by number; all if none are named.
    pub(crate) keep: Option<Vec<usize>>,
    /// Overrides the plan's number of clients.
    pub(crate) clients: Option<u64>,
    /// Faults end here, in milliseconds, instead of the plan's time.
    pub(crate) until_ms: Option<u64>,
    /// Where the whole trace is written.
    pub(crate) trace: Option<PathBuf>,
    /// Where the clients' history is written.
    pub(crate) history: Option<PathBuf>,
}

/// A run's result.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// The broken rule, if one is.
    pub(crate) violation: Option<Violation>,
    /// The trace hash.
    pub(crate) hash: u64,
    /// Simulated time.
    pub(crate) simulated: Duration,
    /// Real time.
    pub(crate) real: Duration,
    /// The number of successful client calls.
    pub(crate) calls: usize,
    /// Messages delivered.
    pub(crate) delivered: u64,
    /// The operations executed while a fault was active.
    pub(crate) coverage: Coverage,
    /// The evidence, for people.
    pub(crate) evidence: String,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (simulated, real) = (self.simulated.as_secs_f64(), self.real.as_secs_f64());
        let verdict = match &self.violation {
            None => "ok".to_owned(),
            Some(Violation { rule, what, at_ms }) => {
                format!("VIOLATION of {rule} at {at_ms} ms: {what}")
            }
        };
        write!(
            f,
            "hash {:016x}, {simulated:.1} s simulated in {real:.3} s, {} messages, {} calls: {verdict}",
            self.hash, self.delivered, self.calls
        )
    }
}

/// The plan of the settings.
pub(crate) fn plan(settings: &Settings) -> Plan {
    let mut plan = Plan::new(settings.seed, settings.replicas);
    if let Some(clients) = settings.clients {
        plan.clients = clients;
    }
    if let Some(until_ms) = settings.until_ms {
        plan.faults_end_ms = until_ms;
    }
    if let Some(keep) = &settings.keep {
        let faults = std::mem::take(&mut plan.faults).into_iter().enumerate();
        plan.faults = faults.filter(|(at, _)| keep.contains(at)).map(|(_, fault)| fault).collect();
    }
    plan
}

/// Runs the simulation. Call once per process, before anything uses random numbers.
///
/// # Errors
/// What kept it from running, or the files from being written.
pub(crate) fn run(settings: &Settings) -> anyhow::Result<Outcome> {
    set_rng(StdRng::seed_from_u64(settings.seed));
    let settings = settings.clone();
    let turns = Arc::new(AtomicU64::new(0));
    let turn_counter = turns.clone();
    // A new thread seeds its hash maps from the simulation's seed.
    let simulation = thread::Builder::new()
        .name("simulation".to_owned())
        .stack_size(64 * 1024 * 1024)
        .spawn(move || simulate(&settings, turn_counter))?;
    if let Some(turn) = find_hung_turn(&simulation, &turns, TURN_CPU_LIMIT) {
        anyhow::bail!("VIOLATION of liveness at turn {turn}: a task never waits");
    }
    let outcome = simulation.join();
    outcome.unwrap_or_else(|_| Err(anyhow::anyhow!("the simulation panicked")))
}

/// Waits for the simulation to end, or returns the number of a turn that exceeds its time limit.
fn find_hung_turn<T>(
    simulation: &thread::JoinHandle<T>,
    turns: &AtomicU64,
    limit: Duration,
) -> Option<u64> {
    let (mut last, mut since) = (0, processor_time());
    while !simulation.is_finished() {
        thread::sleep(POLL_INTERVAL);
        let (newest, now) = (turns.load(Ordering::Relaxed), processor_time());
        if newest != last {
            (last, since) = (newest, now);
        } else if now.saturating_sub(since) > limit {
            return Some(newest);
        }
    }
    None
}

fn simulate(settings: &Settings, turns: Arc<AtomicU64>) -> anyhow::Result<Outcome> {
    let began = real_time();
    let trace = Trace::new(settings.trace.is_some());
    panics_are_violations(trace.clone());
    let simulate = if settings.sites { sites::simulate } else { simulate_cluster };
    let mut outcome = simulate(settings, &trace, turns)?;
    if outcome.violation.is_some() {
        outcome.evidence += &trace.recent();
    }
    if let Some(path) = &settings.trace {
        std::fs::write(path, trace.all())?;
    }
    Ok(Outcome { real: real_time().saturating_sub(began), ..outcome })
}

fn simulate_cluster(
    settings: &Settings,
    trace: &Trace,
    turns: Arc<AtomicU64>,
) -> anyhow::Result<Outcome> {
    let mut world = World::new(settings.seed, plan(settings), trace.clone(), turns)?;
    trace.line(&format!("seed {}: {:?}", settings.seed, world.plan));
    world.run();
    if trace.violation().is_none() {
        finale::finish(&mut world, settings.seed);
    }
    let history = world.record.take();
    let mut evidence = String::new();
    let mut calls = 0;
    if let Some(path) = &settings.history {
        history.write(std::fs::File::create(path)?)?;
    }
    if trace.violation().is_none() {
        let mut report = roost_checker::check(&history);
        // The checker knows only the timestamps that clients saw; the reference store has checked all of them.
        report
            .violations
            .retain(|found| found.anomaly != "time went back" || !world.reference.was_set_back);
        calls = report.calls.values().map(|(ok, _, _)| ok).sum();
        for found in report.violations.iter().take(MAX_SHOWN) {
            evidence += &format!("promise {}: {}: {}\n", found.promise, found.anomaly, found.what);
            for &event in &found.events {
                evidence += &format!("    {}\n", describe(&history.events[event]));
            }
        }
        if let Some(found) = report.violations.first() {
            trace.violate("client promises", format!("{}: {}", found.anomaly, found.what));
        } else if let Some(what) = roost_judge::judge(&history).rejected.first() {
            trace.violate("linearizability", format!("Porcupine finds no order for {what}"));
        }
    }
    let (delivered, coverage) = (world.net.delivered(), world.record.coverage.clone());
    if let Some(epilogue) = world.plan.epilogue.filter(|_| trace.violation().is_none()) {
        epilogue.run(&mut world);
    }
    Ok(Outcome {
        violation: trace.violation(),
        hash: trace.hash(),
        simulated: Duration::from_millis(world.now_ms),
        real: Duration::ZERO,
        calls,
        delivered,
        coverage,
        evidence,
    })
}

/// Reads the kernel's clock directly: the standard library's is frozen for determinism.
pub(crate) fn real_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    Duration::try_from(time).unwrap_or_default()
}

/// The process's CPU time, which does not advance while it is suspended.
fn processor_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::try_from(time).unwrap_or_default()
}

/// Reports task panics as violations, so that they are not mistaken for normal exits.
fn panics_are_violations(trace: Trace) {
    std::panic::set_hook(Box::new(move |panic| {
        // For anyone watching stderr; the verdict includes it too.
        let _ = writeln!(std::io::stderr(), "{panic}");
        trace.violate("panic", panic.to_string());
    }));
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use super::*;

    /// Runs a simulation that either hangs in turn 7 until released, or ends normally.
    fn run_watchdog(hangs: bool) -> Option<u64> {
        let turns = Arc::new(AtomicU64::new(0));
        let end = Arc::new(AtomicBool::new(!hangs));
        let (turn_counter, should_end) = (turns.clone(), end.clone());
        let simulation = thread::spawn(move || {
            turn_counter.store(7, Ordering::Relaxed);
            while !should_end.load(Ordering::Relaxed) {
                std::hint::spin_loop();
            }
        });
        let found = find_hung_turn(&simulation, &turns, Duration::from_millis(100));
        end.store(true, Ordering::Relaxed);
        simulation.join().unwrap();
        found
    }

    #[test]
    fn a_turn_that_never_ends_is_found_and_a_run_that_ends_is_not() {
        assert_eq!(run_watchdog(true), Some(7));
        assert_eq!(run_watchdog(false), None);
    }
}
