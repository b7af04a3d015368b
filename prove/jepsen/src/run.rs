//! Runs a fault test in rounds. Each starts a cluster and clients, injects faults, and checks the history.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use roost_checker::history::Fault;
use roost_checker::{Verdict, check, svg};
use tokio::signal::unix::{SignalKind, signal};

use crate::clients::{Clients, uploader};
use crate::cluster::Cluster;
use crate::links::Links;
use crate::nemesis::{self, FaultStats, Kind};
use crate::options::Options;
use crate::page::RoundResult;
use crate::recorder::Recorder;
use crate::shell::sh;
use crate::{clocks, finish, network, page, sandbox, sites};

/// Runs all rounds; fails if one breaks a promise.
pub(crate) async fn run(options: Options) -> anyhow::Result<ExitCode> {
    let all_passed = run_in(options, sandbox::scratch()).await?;
    Ok(if all_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs all rounds with the nodes' data in `scratch`, which is removed afterwards.
pub(crate) async fn run_in(options: Options, scratch: PathBuf) -> anyhow::Result<bool> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let result = tokio::select! {
        result = Box::pin(rounds(&options, &scratch)) => result,
        _ = interrupt.recv() => Err(anyhow::anyhow!("interrupted")),
        _ = terminate.recv() => Err(anyhow::anyhow!("terminated")),
    };
    // Nodes end with this process, the first of its namespace; their files are not needed.
    let _ = fs::remove_dir_all(&scratch);
    result
}

async fn rounds(options: &Options, scratch: &Path) -> anyhow::Result<bool> {
    anyhow::ensure!(options.replicas < options.nodes, "--replicas must be less than --nodes");
    fs::create_dir_all(&options.out)?;
    network::make_loopback().await?;
    // A site's link is plain HTTP, which it allows only on loopback.
    if options.sites == 0 {
        network::make(options.nodes).await?;
    }
    let slow = options.kinds().contains(&Kind::Slow) || options.lasting.round_trip.is_some();
    let links = Arc::new(if slow {
        Links::make(options.lasting.conditions()).await?
    } else {
        Links::none()
    });
    options.lasting.route(&Vec::from_iter(1..=options.nodes)).await?;
    let first = options.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let mut all_passed = true;
    for round in 0..options.rounds {
        let seed = first.wrapping_add(round);
        let folder = scratch.join(format!("round-{seed}"));
        fs::create_dir_all(&folder)?;
        let out = options.out.join(format!("round-{seed}"));
        let _ = fs::remove_dir_all(&out);
        fs::create_dir_all(&out)?;
        let passed = match options.sites {
            0 => Box::pin(run_round(options, seed, (&folder, &out), &links)).await,
            _ => Box::pin(sites::run_round(options, seed, (&folder, &out), &links)).await,
        };
        all_passed &= passed?;
        fs::remove_dir_all(&folder)?;
    }
    Ok(all_passed)
}

/// Runs one cluster; returns whether it kept its promises.
async fn run_round(
    options: &Options,
    seed: u64,
    (folder, out): (&Path, &Path),
    links: &Arc<Links>,
) -> anyhow::Result<bool> {
    print_line(&format!("round with seed {seed}: {} nodes, {:?}", options.nodes, options.kinds()));
    let cluster = Arc::new(Cluster::start(options, 1, folder.to_owned(), links.clone()).await?);
    let outcome = run_workload(options, seed, &cluster, out).await;
    keep_evidence(&cluster, out, !matches!(outcome, Ok(true))).await?;
    outcome
}

/// Ends a cluster's nodes, and copies their logs to `out`. After a failure it also copies their data.
pub(crate) async fn keep_evidence(
    cluster: &Cluster,
    out: &Path,
    has_failed: bool,
) -> anyhow::Result<()> {
    for node in cluster.numbers() {
        cluster.kill(node).await?;
        fs::copy(cluster.log(node), out.join(format!("node-{node}.log")))?;
        if has_failed {
            let (data, saved_copy) = (cluster.data(node), out.join(format!("node-{node}")));
            sh(&format!("cp -r {} {}", data.display(), saved_copy.display())).await?;
        }
    }
    Ok(())
}

async fn run_workload(
    options: &Options,
    seed: u64,
    cluster: &Arc<Cluster>,
    out: &Path,
) -> anyhow::Result<bool> {
    cluster.demote_last(options.replicas).await?;
    let moves_clocks = options.kinds().contains(&Kind::Clock);
    let ahead_ms = if moves_clocks { clocks::MAX_OFFSET_MS.unsigned_abs() } else { 0 };
    let recorder = Arc::new(Recorder::new(&out.join("history.jsonl"), ahead_ms)?);
    if let Some(problem) = options.lasting.hold_leader(cluster, "while idle").await {
        // Clients might not even connect, and their error would hide the cause.
        print_line(&format!("{problem}\nNOT SOUND, seed {seed}; see {}", out.display()));
        return Ok(false);
    }
    let clients = Clients::start(options, seed, cluster.clone(), recorder.clone()).await?;
    let mut rng = StdRng::seed_from_u64(seed);
    let election_under_load = options.lasting.hold_leader(cluster, "under load").await;
    let stats = nemesis::run(options, &clients, &mut rng).await;
    let (shared, all_users) = (clients.shared.clone(), clients.all_users());
    clients.stop().await?;
    let mut problems = cluster.take_exits();
    problems.extend(election_under_load);
    problems.append(&mut shared.problems.lock());
    let stats = stats?;
    problems.extend(stats.too_slow.iter().map(|problem| format!("slow recovery: {problem}")));
    problems.extend(stats.undelivered.iter().map(|problem| format!("promise 22: {problem}")));
    if let Err(error) = finish::read_everything(&shared, &all_users).await {
        problems.push(format!("the last reading failed: {error:#}"));
    }
    match cluster.replicas().await {
        Ok(replicas) if replicas.len() as u64 == options.replicas => {}
        other => problems.push(format!("the number of replicas has changed: {other:?}")),
    }
    let members = shared.community.lock().all_users.clone();
    match cluster.verify_restore(&all_users, &members, &recorder).await {
        Ok(restore_problems) => problems.extend(restore_problems),
        Err(error) => problems.push(format!("the last backup cannot be restored: {error:#}")),
    }
    problems.extend(uploader::finish(&shared).await);
    if options.kinds().contains(&Kind::Replace) && problems.is_empty() {
        match cluster.replace_all(&mut rng).await {
            Ok(()) => problems.extend(uploader::finish(&shared).await),
            Err(error) => problems.push(format!("not every node was replaced: {error:#}")),
        }
    }
    problems.extend(cluster.take_exits());

    let history = recorder.history()?;
    let checked = tokio::task::spawn_blocking(move || (check(&history), history)).await;
    let (report, history) = checked.context("the checker panicked")?;
    let passed = report.verdict() == Verdict::Valid && problems.is_empty();
    svg::write_all(&history, &report, out)?;
    let text = report.text(&history);
    let text = format!("{}{}{text}", format_stats(&stats), lines("other: ", &problems));
    let gaps = shared.tried.gaps(&options.kinds(), &stats.kinds);
    let untried = gaps.iter().map(|gap| format!("{}: {}", gap.title, gap.names.join("; ")));
    let (tried, untried) = (shared.tried.successes(), lines("", &untried.collect::<Vec<_>>()));
    let summary = format!("Operations that succeeded: {tried}\n{untried}{text}");
    let round_result = RoundResult {
        options,
        seed,
        passed,
        problems: &problems,
        tried: &tried,
        gaps: &gaps,
        text: &text,
    };
    conclude(&round_result, ("", &summary), &history.faults(), out)
}

/// Prints a round's summary, and writes its reports, which begin with what was printed earlier. Returns whether it passed.
pub(crate) fn conclude(
    result: &RoundResult<'_>,
    (printed, summary): (&str, &str),
    faults: &[Fault],
    out: &Path,
) -> anyhow::Result<bool> {
    fs::write(out.join("report.txt"), format!("{printed}{summary}"))?;
    print_line(summary);
    fs::write(out.join("report.html"), page::write(result, faults))?;
    if !result.passed {
        print_line(&format!("NOT SOUND, seed {}; see {}", result.seed, out.display()));
    }
    Ok(result.passed)
}

fn format_stats(stats: &FaultStats) -> String {
    let mut text = String::from("faults:\n");
    for (name, count) in &stats.faults {
        text += &format!("  {count:>4} {name}\n");
    }
    text += &format!(
        "writes resume after a leader's SIGKILL: {}\n",
        summarize(&stats.after_leader_kill)
    );
    text += &format!(
        "writes resume on all nodes after the faults end: {}\n",
        summarize(&stats.after_end)
    );
    let delivery = match stats.undelivered.len() {
        0 => summarize(&stats.during_fault),
        count => format!("violated in {count} of {} faults", count + stats.during_fault.len()),
    };
    text += &format!("idle clients get messages while a fault lasts (promise 22): {delivery}\n");
    text
}

/// Count, median and maximum.
fn summarize(times: &[Duration]) -> String {
    let mut sorted = times.to_vec();
    sorted.sort_unstable();
    match sorted.last() {
        Some(max) => {
            let median = sorted[sorted.len() / 2];
            format!("{} times, median {median:.0?}, at most {max:.0?}", sorted.len())
        }
        None => "not measured".to_owned(),
    }
}

pub(crate) fn lines(before: &str, all: &[String]) -> String {
    all.iter().map(|line| format!("{before}{line}\n")).collect()
}

/// Prints to standard output.
pub(crate) fn print_line(text: &str) {
    // Standard output may be closed.
    let _ = writeln!(std::io::stdout().lock(), "{text}");
}
