//! Seeds for the model test. A failing run is shrunk and reported with its seed.
//!
//! `ROOST_TEST_SEED` chooses the runs, `ROOST_TEST_BREADTH` multiplies their number, and `ROOST_TEST_CASE` picks one.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use roost_generator::{Rng, seed_from_env};
use roost_storage::retention::RELEASE_STEP;
use roost_storage::store::Thresholds;

use super::compare::abbreviate;
use super::plan::Plan;
use super::rig::{Harness, Medium, Setup, Step};

pub(super) const CASE: &str = "ROOST_TEST_CASE";
/// The name of a planted bug to run with.
#[cfg(feature = "planted")]
pub(super) const PLANTED: &str = "ROOST_TEST_PLANTED";
/// The total steps and commands that shrinking may replay. `ROOST_TEST_SHRINK` overrides it.
const SHRINK_BUDGET: usize = 30_000;
/// The number of trailing steps in a failure report.
const MAX_SHOWN_LINES: usize = 80;

thread_local!(static IS_SHRINKING: Cell<bool> = const { Cell::new(false) });

fn number(variable: &str) -> Option<usize> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is a number")))
}

/// Runs the cases, each on the media for its number and with steps from `draw`.
pub(super) fn cases(
    count: usize,
    media: impl Fn(usize) -> &'static [Medium],
    draw: impl Fn(&mut Plan<'_>),
) {
    #[cfg(feature = "planted")]
    if let Ok(name) = std::env::var(PLANTED) {
        use roost_storage::planted::{Bug, choose};
        choose(*Bug::ALL.iter().find(|bug| bug.name() == name).expect("a planted bug's name"));
    }
    let seed = seed_from_env(0);
    let all = 0..count * number("ROOST_TEST_BREADTH").unwrap_or(1);
    for case in number(CASE).map_or(all, |case| case..case + 1) {
        let mut rng = Rng::new(Rng::new(seed).number() ^ ((count as u64) << 32) ^ case as u64);
        let media = media(case);
        let dirty_bytes = match media[0] {
            // A high limit, so that backpressure cannot deadlock with the paused checkpoint.
            Medium::Pausing => 64 << 20,
            Medium::Memory => rng.pick(&[1, 20_000, 200_000, 64 << 20]),
            Medium::Fjall | Medium::Sled => rng.pick(&[200_000, 2 << 20]),
        };
        // The tests with many cases have few conversations, and small steps make up for that.
        let release_step = if count > 3 { rng.pick(&[2, 5, RELEASE_STEP]) } else { RELEASE_STEP };
        let reads_lists_often = count > 12 && rng.chance(50);
        let thresholds = if rng.chance(25) { Thresholds::SHIPPED } else { Thresholds::SMALL };
        let (setup, mut steps) =
            (Setup { media, dirty_bytes, release_step, reads_lists_often, thresholds }, Vec::new());
        let failure = failure_of(|| {
            let mut plan = Plan::begin(rng.number(), &setup, &mut steps);
            draw(&mut plan);
            plan.finish();
        });
        if let Some(failure) = failure {
            let (steps, failure) = shrink(&setup, steps, failure);
            let steps = report(&steps);
            panic!(
                "replay with ROOST_TEST_SEED={seed} {CASE}={case}; {setup:?}\n{steps}\n{failure}"
            );
        }
    }
}

fn failure_of(run: impl FnOnce()) -> Option<String> {
    let payload = panic::catch_unwind(AssertUnwindSafe(run)).err()?;
    let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned());
    Some(text.or_else(|| payload.downcast_ref::<String>().cloned()).unwrap_or_default())
}

fn commands_of(step: &Step) -> usize {
    if let Step::Apply { commands, .. } = step { commands.len() } else { 0 }
}

/// The steps without `count` elements from `first` on; a step and each of its commands are one element each.
fn without(steps: &[Step], first: usize, count: usize) -> Vec<Step> {
    let mut kept = (0..).map(|n| !(first..first + count).contains(&n));
    let mut left = Vec::new();
    for mut step in steps.iter().cloned() {
        let is_kept = kept.next() == Some(true);
        if let Step::Apply { commands, .. } = &mut step {
            commands.retain(|_| kept.next() == Some(true));
        }
        if is_kept || commands_of(&step) > 0 {
            left.push(step);
        }
    }
    left
}

/// Shrinks a run by removing ever smaller ranges, as long as it fails in the same way.
fn shrink(setup: &Setup, mut steps: Vec<Step>, mut failure: String) -> (Vec<Step>, String) {
    static QUIET: Once = Once::new();
    QUIET.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_SHRINKING.get() {
                usual(info);
            }
        }));
    });
    IS_SHRINKING.set(true);
    let size = |steps: &[Step]| steps.len() + steps.iter().map(commands_of).sum::<usize>();
    let sort = |failure: &str| failure.split(':').next().map(str::to_owned);
    let (mut count, mut spent) = (size(&steps) / 2, 0);
    let budget = number("ROOST_TEST_SHRINK").unwrap_or(SHRINK_BUDGET);
    while count > 0 && spent < budget {
        // Shrink from the end, since later commands use IDs that earlier ones created.
        let mut end = size(&steps);
        while end > 0 && spent < budget {
            let first = end.saturating_sub(count);
            let fewer = without(&steps, first, end - first);
            spent += size(&fewer) + 20;
            let again = failure_of(|| {
                let mut harness = Harness::new(setup);
                fewer.iter().for_each(|step| drop(harness.take(step)));
                harness.finish();
            });
            if let Some(again) = again.filter(|again| sort(again) == sort(&failure)) {
                (steps, failure) = (fewer, again);
            }
            end = first;
        }
        count /= 2;
    }
    IS_SHRINKING.set(false);
    (steps, failure)
}

fn report(steps: &[Step]) -> String {
    let mut lines = Vec::new();
    for step in steps {
        if let Step::Apply { later_ms, commands } = step {
            lines.push(format!("{later_ms} ms later:"));
            lines.extend(commands.iter().map(|command| format!("    {}", abbreviate(command))));
        } else {
            lines.push(format!("{step:?}"));
        }
    }
    let left_out = lines.len().saturating_sub(MAX_SHOWN_LINES);
    format!("({left_out} earlier lines)\n{}", lines[left_out..].join("\n"))
}
