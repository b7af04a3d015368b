//! Asks before a command deletes what cannot be recovered.

use std::io::{self, IsTerminal as _};

use crate::exit::{Cause, Failure};
use crate::output::note;

/// Asks on a terminal. Elsewhere it refuses, and names the flag that confirms.
pub(crate) fn confirm_deletion(flag: &str, what: &str, may_ask: bool) -> anyhow::Result<()> {
    let mut answer = String::new();
    if may_ask && io::stdin().is_terminal() {
        note!("This deletes {what}. Type yes to continue:");
        io::stdin().read_line(&mut answer)?;
    }
    if matches!(answer.trim(), "y" | "yes") {
        return Ok(());
    }
    Err(Failure::new(
        Cause::Refused,
        format!("this would delete {what}; if that is right, confirm with {flag}"),
    )
    .into())
}
