//! Backups that the cluster makes by itself: by the node that leads, so that there is one at a time.
//!
//! What there is already, the names at their place say; so a new leader goes on where the last one was. In [`parts`]: the
//! log between two of them.

mod draft;
mod parts;

use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use roost_cluster::state_part;
use roost_storage::model::LogPosition;
use roost_storage::store::{Lineage, Store};
use tokio::time::Instant;

use self::draft::Draft;
use self::parts::Since;
use super::Context;
use super::settings::{keep, next_look, read};
use crate::backups::{Outcome, Place, Schedule, create, made_ms, name, part_ms};
use crate::node::check_backup;

/// Between two looks at whether one is due.
const LOOK_EVERY: Duration = Duration::from_secs(30);
/// After one that failed.
const AGAIN_AFTER: Duration = Duration::from_secs(10 * 60);
/// The folder of files on their way, in the data folder.
const SCRATCH: &str = "backup.tmp";

/// Makes them while this node leads, and shows when the last one was made.
pub(super) async fn follow(context: Arc<Context>) {
    let mut noted = context.hub.settings_changed();
    // A changed schedule may be what was wrong; what came of the last backup is noted too, and changes nothing.
    let mut failed: Option<(Instant, Schedule)> = None;
    loop {
        noted.mark_unchanged();
        let last: Option<Outcome> = read(&context, Outcome::about()).await.ok().flatten();
        let last = last.filter(|outcome| outcome.name.is_some());
        if let Some(outcome) = &last {
            context.metrics.backed_up(outcome.at_ms);
        }
        let is_recent = |schedule: &Schedule| {
            last.as_ref().is_some_and(|last| {
                let due_ms = last.at_ms.saturating_add(schedule.every_ms);
                schedule.to.as_ref() == Some(&last.to) && context.cluster.unix_ms() < due_ms
            })
        };
        let leads = context.cluster.status().leader == Some(context.cluster.node_id());
        let schedule = read::<Schedule>(&context, Schedule::about()).await.ok().flatten();
        let rests = failed
            .as_ref()
            .is_some_and(|(at, it)| at.elapsed() < AGAIN_AFTER && schedule.as_ref() == Some(it));
        let (mut due, mut lost) = (schedule.as_ref().is_some_and(|it| !is_recent(it)), false);
        let mut kept = None;
        if let Some(schedule) = schedule.as_ref().filter(|_| leads) {
            match parts::since(&context, schedule, last.as_ref()).await {
                Since::Nothing => {}
                Since::Lost => (due, lost) = (true, true),
                Since::Entry(entry, due_ms) => {
                    kept = Some(entry.index + 1);
                    if context.cluster.unix_ms() >= due_ms {
                        parts::save(&context, schedule, entry).await;
                    }
                }
            }
        }
        context.cluster.keep_for_backup(kept);
        if let Some(schedule) = schedule.as_ref().filter(|_| leads && due && !rests) {
            let has_failed = make(&context, schedule, lost).await;
            failed = has_failed.then(|| (Instant::now(), schedule.clone()));
        }
        let log_every = schedule.and_then(|schedule| schedule.log_ms).map(Duration::from_millis);
        let every = LOOK_EVERY.min(log_every.unwrap_or(LOOK_EVERY));
        if next_look(&context, &mut noted, every).await.is_none() {
            return;
        }
    }
}

/// Makes a backup; whether that failed.
async fn make(context: &Arc<Context>, schedule: &Schedule, is_wanted: bool) -> bool {
    let (Some(to), None) = (&schedule.to, &schedule.paused) else { return false };
    let at_ms = context.cluster.unix_ms();
    let made = tokio::select! {
        made = make_at(context, schedule, to, is_wanted) => made,
        () = context.stopping() => return false,
    };
    let (name, upto, error) = match made {
        Ok(None) => return false,
        Ok(Some((name, upto))) => {
            tracing::info!("made the backup {name}");
            (Some(name), upto, None)
        }
        Err(why) => {
            tracing::error!("the backup failed: {why:#}");
            (None, None, Some(format!("{why:#}")))
        }
    };
    let has_failed = error.is_some();
    let (node, to) = (context.cluster.node_id(), to.clone());
    let outcome = Outcome { at_ms, node, to, name, error, upto };
    // If nobody keeps it, the next look finds the file.
    let _ = keep(context, Outcome::about(), Some(&outcome)).await;
    has_failed
}

/// Makes a backup if none there is recent, or one `is_wanted` all the same: its name, and its last entry.
async fn make_at(
    context: &Arc<Context>,
    schedule: &Schedule,
    to: &str,
    is_wanted: bool,
) -> anyhow::Result<Option<(String, Option<LogPosition>)>> {
    let place = Place::parse(to)?;
    let names = place.names().await.with_context(|| format!("{to} can't be looked at"))?;
    let newest = names.iter().filter_map(|name| made_ms(name)).max();
    let next_ms = newest.map_or(0, |made| made.saturating_add(schedule.every_ms));
    if !is_wanted && context.cluster.unix_ms() < next_ms {
        return Ok(None);
    }
    let store = Arc::clone(context.cluster.store());
    let (draft, state) = Draft::write(context, schedule, move |to| write(&store, to)).await?;
    let name = draft.put(context, &place, name).await?;
    remove_old(&place, &names, schedule).await?;
    Ok(Some((name, state.applied)))
}

/// Removes the oldest backups, but for those that stay beside the new one, and the parts of the log before the oldest left.
async fn remove_old(place: &Place, names: &[String], schedule: &Schedule) -> anyhow::Result<()> {
    let keep = usize::try_from(schedule.keep.max(1))?;
    let backups: Vec<_> = names.iter().filter(|name| made_ms(name).is_some()).collect();
    let (old, left) = backups.split_at((backups.len() + 1).saturating_sub(keep));
    let oldest_ms = left.first().and_then(|name| made_ms(name)).unwrap_or(u64::MAX);
    let parts = names.iter().filter(|name| part_ms(name).is_some_and(|upto| upto < oldest_ms));
    for old in old.iter().copied().chain(parts) {
        place.remove(old).await.with_context(|| format!("{old} can't be removed"))?;
    }
    Ok(())
}

/// Writes all that the store has, and reads it back. It leaves half of the time to others.
fn write(store: &Store, to: &Path) -> anyhow::Result<Lineage> {
    let (mut file, mut snapshot) = (create(to)?, None);
    loop {
        let began = Instant::now();
        let (part, further) = state_part(store, snapshot)?;
        if part.is_empty() {
            break;
        }
        file.write_all(&part)?;
        snapshot = Some(further);
        std::thread::sleep(began.elapsed());
    }
    file.sync_all()?;
    check_backup(to)
}
