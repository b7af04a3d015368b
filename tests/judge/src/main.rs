//! `roost-judge HISTORY…`: fails unless Porcupine finds every queue and conversation linearizable.

use std::fs::File;
use std::io::{BufReader, Write as _};

use anyhow::{Context as _, ensure};
use roost_checker::History;
use roost_judge::{Judgement, judge};

fn main() -> anyhow::Result<()> {
    ensure!(std::env::args().len() > 1, "usage: roost-judge HISTORY…");
    for path in std::env::args().skip(1) {
        let file = File::open(&path).with_context(|| format!("cannot open {path}"))?;
        let Judgement { lists, operations, rejected } =
            judge(&History::read(BufReader::new(file))?);
        ensure!(rejected.is_empty(), "{path}: not linearizable: {}", rejected.join(", "));
        ensure!(operations > 0, "{path} has no messages");
        writeln!(
            std::io::stdout(),
            "{path}: {operations} operations on {lists} lists are linearizable"
        )?;
    }
    Ok(())
}
