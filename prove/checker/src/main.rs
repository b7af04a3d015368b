//! `roost-checker HISTORY [--svg DIR]`: prints the verdict and the evidence.
//!
//! Ends with 0 if the history is valid, 1 if it breaks a promise, 2 if something acknowledged was
//! never looked for.

use std::fs::{self, File};
use std::io::{BufReader, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser;
use roost_checker::{History, Verdict, check, sites, svg};

/// Say which of Roost's promises a history breaks
#[derive(Debug, Parser)]
struct Arguments {
    /// The history, one event a line
    history: PathBuf,
    /// Draw each violation into this folder
    #[arg(long, value_name = "DIR")]
    svg: Option<PathBuf>,
    /// The file is an episode of `roost prove --sites`
    #[arg(long, conflicts_with = "svg")]
    sites: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    let file = File::open(&arguments.history)
        .with_context(|| format!("cannot open {}", arguments.history.display()))?;
    if arguments.sites {
        let violations = sites::check(&serde_json::from_reader(BufReader::new(file))?);
        violations.iter().try_for_each(|it| writeln!(std::io::stdout(), "{it}"))?;
        return Ok(ExitCode::from(u8::from(!violations.is_empty())));
    }
    let history = History::read(BufReader::new(file))?;
    let report = check(&history);
    if let Some(folder) = &arguments.svg {
        fs::create_dir_all(folder)?;
        svg::write_all(&history, &report, folder)?;
    }
    std::io::stdout().write_all(report.text(&history).as_bytes())?;
    Ok(ExitCode::from(match report.verdict() {
        Verdict::Valid => 0,
        Verdict::Invalid => 1,
        Verdict::Unknown => 2,
    }))
}
