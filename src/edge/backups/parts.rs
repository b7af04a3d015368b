//! Between two backups, the log: what came since the file before, so that a cluster can be restored to any moment.
//!
//! Each part goes on where the one before ended, whoever leads; the cluster keeps how far that was. The log keeps what no
//! part has yet, for a while. Where it is gone all the same, there is a new backup of all.

use std::io::Write as _;
use std::sync::Arc;

use anyhow::Context as _;
use roost_storage::model::LogPosition;

use super::{Context, Draft};
use crate::backups::{Outcome, Place, Schedule, create, name_of_part};
use crate::edge::settings::{keep, read};

/// What is to be done about the log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Since {
    /// Nobody wants it saved.
    Nothing,
    /// There is no backup that it could follow, or the log does not reach back to the last part's end.
    Lost,
    /// It goes on behind this entry, from this moment on.
    Entry(LogPosition, u64),
}

/// Looks where the log is to go on, after the last whole backup.
pub(super) async fn since(
    context: &Context,
    schedule: &Schedule,
    whole: Option<&Outcome>,
) -> Since {
    let (Some(every_ms), Some(to), None) = (schedule.log_ms, &schedule.to, &schedule.paused) else {
        return Since::Nothing;
    };
    let part = read::<Outcome>(context, Outcome::about_part()).await.ok().flatten();
    let there = |outcome: &&Outcome| outcome.to == *to;
    goes_on(every_ms, whole.filter(there), part.as_ref().filter(there))
}

/// Where the log goes on after the last whole backup and the last part at the same place.
fn goes_on(every_ms: u64, whole: Option<&Outcome>, part: Option<&Outcome>) -> Since {
    // Without an end, the log did not reach back to that part's beginning: only a newer backup helps then.
    let is_newer = |whole: &&Outcome| part.is_none_or(|part| part.at_ms < whole.at_ms);
    let last = part.filter(|part| part.upto.is_some()).or(whole.filter(is_newer));
    match last.and_then(|last| Some((last.upto?, last.at_ms))) {
        Some((upto, at_ms)) => Since::Entry(upto, at_ms.saturating_add(every_ms)),
        None => Since::Lost,
    }
}

/// Saves what came since that entry, and notes how far that went.
pub(super) async fn save(context: &Arc<Context>, schedule: &Schedule, since: LogPosition) {
    let Some(to) = &schedule.to else { return };
    let saved = tokio::select! {
        saved = save_at(context, schedule, to, since) => saved,
        () = context.stopping() => return,
    };
    let (name, upto, error) = match saved {
        Ok(Some((name, upto))) => (name, Some(upto), None),
        Ok(None) => (None, None, Some("the log does not reach back that far".to_owned())),
        Err(why) => (None, Some(since), Some(format!("{why:#}"))),
    };
    if let Some(why) = &error {
        tracing::error!("a part of the log is not saved: {why}");
    }
    let (at_ms, node) = (context.cluster.unix_ms(), context.cluster.node_id());
    let outcome = Outcome { at_ms, node, to: to.clone(), name, error, upto };
    // If nobody keeps it, the next part has this one's entries too.
    let _ = keep(context, Outcome::about_part(), Some(&outcome)).await;
}

/// The file's name, if there was anything to save, and its last entry. `None` if the log begins later.
async fn save_at(
    context: &Arc<Context>,
    schedule: &Schedule,
    to: &str,
    since: LogPosition,
) -> anyhow::Result<Option<(Option<String>, LogPosition)>> {
    let place = Place::parse(to)?;
    let own = Arc::clone(context);
    let written = Draft::write(context, schedule, move |to| {
        let mut file = create(to)?;
        let last = own.cluster.write_log_part(since, true, &mut file)?;
        file.flush()?;
        file.sync_all()?;
        Ok(last)
    });
    let (draft, last) = written.await?;
    let Some(last) = last else { return Ok(None) };
    if last == since {
        return Ok(Some((None, last)));
    }
    let put = draft.put(context, &place, name_of_part).await;
    let name = put.with_context(|| format!("{to} takes no file"))?;
    Ok(Some((Some(name), last)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_goes_on_behind_the_last_part_whatever_became_of_backups() {
        let outcome = |at_ms, index: Option<u64>| Outcome {
            at_ms,
            node: 1,
            to: "/mnt".to_owned(),
            name: None,
            error: None,
            upto: index.map(|index| LogPosition { term: 1, index }),
        };
        let entry = |index, due_ms| Since::Entry(LogPosition { term: 1, index }, due_ms);
        let (old, new) = (outcome(10, Some(5)), outcome(30, Some(7)));
        let (part, broken) = (outcome(20, Some(6)), outcome(20, None));
        for (whole, part, expected) in [
            (None, None, Since::Lost),
            (Some(&old), None, entry(5, 11)),
            (Some(&old), Some(&part), entry(6, 21)),
            (Some(&new), Some(&part), entry(6, 21)),
            (None, Some(&part), entry(6, 21)),
            (Some(&old), Some(&broken), Since::Lost),
            (Some(&new), Some(&broken), entry(7, 31)),
        ] {
            assert_eq!(goes_on(1, whole, part), expected, "{whole:?} {part:?}");
        }
    }
}
