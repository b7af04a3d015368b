//! Health of the backup schedule. Every node derives it from the replicated state, for `GET /v1/cluster` and the
//! metrics.

use roost_api::Warning;
use roost_api::backups::{BackupHealth, BackupState};
use roost_backups::{Outcome, Record, Schedule, schedule_key};
use roost_cluster::jobs::{self};
use roost_storage::webhooks::PAUSED_BY_RESTORE;

use super::ScheduledBackups;
use super::backlog::Lane;
use crate::needs::Core;
use crate::needs::settings::stored;

/// A backup is overdue this long after twice the schedule's interval, and its files this long after it was saved.
const OVERDUE_GRACE_MS: u64 = 60 * 60 * 1_000;
/// How long an incremental backup's files may be pending before the status reports it.
const LOG_COPY_GRACE_MS: u64 = 20_000;

/// Keeps the metrics current.
pub(super) async fn follow(service: &ScheduledBackups) {
    while jobs::tick().await {
        let is_at_risk = !service.backup_risks.lock().is_empty();
        service.metrics.backups.set(health(service).as_ref(), is_at_risk);
    }
}

/// `None` without a schedule, or while the store can't be read.
pub(crate) fn health(service: &Core) -> Option<BackupHealth> {
    let schedule: Schedule = stored(service, &schedule_key()).ok()??;
    // `about()` returns the metadata key under which a type is stored.
    let record: Option<Record> = stored(service, &Record::about()).ok()?;
    let full: Option<Outcome> = stored(service, &Outcome::about()).ok()?;
    let part: Option<Outcome> = stored(service, &Outcome::about_part()).ok()?;
    let full_ms = record.and_then(|record| record.full_ms);
    let backlogs = Lane::ALL.map(|lane| lane.backlog(service, &schedule));
    let (mut health, now_ms) = (
        evaluate(schedule, full_ms, [full, part], service.cluster().unix_ms())?,
        service.cluster().unix_ms(),
    );
    for backlog in backlogs.iter().flatten() {
        let age_ms = now_ms.saturating_sub(backlog.since_ms);
        let fails = backlog.error.is_some() || age_ms > OVERDUE_GRACE_MS;
        let is_routine = backlog.entries.after.is_some() && age_ms < LOG_COPY_GRACE_MS && !fails;
        if let (BackupState::Ok | BackupState::Pending, Some(why), false) =
            (health.state, backlog.problem(), is_routine)
        {
            (health.state, health.reason) =
                (if fails { BackupState::Failing } else { BackupState::Pending }, Some(why));
        }
    }
    Some(health)
}

/// The warning while the schedule is paused, or the newest backup still lacks files.
pub(crate) fn warning(service: &Core) -> Option<Warning> {
    let BackupHealth { state, reason, .. } = health(service)?;
    match (state, reason?) {
        (BackupState::Pending, why) => Some(Warning::new(
            "backup_incomplete",
            why,
            "Wait, and keep the older backups meanwhile",
            true,
        )),
        // Nobody chose that pause.
        (BackupState::Paused, why) if why == PAUSED_BY_RESTORE => Some(Warning::new(
            "backups_paused",
            "no backups are made since the restore".to_owned(),
            "Once the old cluster is stopped: roost backup schedule paused=no",
            true,
        )),
        _ => None,
    }
}

fn evaluate(
    schedule: Schedule,
    full_ms: Option<u64>,
    outcomes: [Option<Outcome>; 2],
    now_ms: u64,
) -> Option<BackupHealth> {
    let to = schedule.to?;
    let [full, part] = outcomes.map(|outcome| outcome.filter(|outcome| outcome.to == to));
    // A leader of an earlier release records only the outcome.
    let last_ms = full.as_ref().filter(|it| it.name.is_some()).map(|it| it.at_ms).max(full_ms);
    let part = part.filter(|_| schedule.log_ms.is_some());
    let error = full
        .iter()
        .chain(&part)
        .find_map(|outcome| Some(format!("node {}: {}", outcome.node, outcome.error.as_ref()?)));
    let limit_ms = schedule.every_ms.saturating_mul(2).saturating_add(OVERDUE_GRACE_MS);
    let (state, reason) = match (schedule.paused, error, full) {
        (Some(why), ..) => (BackupState::Paused, Some(why)),
        (_, Some(why), _) => (BackupState::Failing, Some(why)),
        (.., None) => (BackupState::Pending, None),
        (.., Some(full)) if now_ms.saturating_sub(full.at_ms) > limit_ms => {
            (BackupState::Failing, Some("the next backup is overdue".to_owned()))
        }
        _ => (BackupState::Ok, None),
    };
    Some(BackupHealth { state, last_ms, reason })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_is_ok_only_after_a_recent_success_at_its_destination() {
        let schedule = Schedule { to: Some("/a".into()), log_ms: Some(1), ..Schedule::default() };
        let outcome = |to: &str, error: Option<&str>| {
            let (name, error) = (error.is_none().then(String::new), error.map(str::to_owned));
            Some(Outcome { at_ms: 5, node: 1, to: to.to_owned(), name, error, upto: None })
        };
        let (good, bad) = (|| outcome("/a", None), || outcome("/a", Some("no space")));
        for (outcomes, now_ms, expected) in [
            ([None, None], 9, BackupState::Pending),
            ([outcome("/b", None), outcome("/b", Some("old"))], 9, BackupState::Pending),
            ([bad(), None], 9, BackupState::Failing),
            ([good(), bad()], 9, BackupState::Failing),
            ([good(), good()], 9, BackupState::Ok),
            ([good(), good()], 2 * OVERDUE_GRACE_MS, BackupState::Failing),
        ] {
            assert_eq!(evaluate(schedule.clone(), None, outcomes, now_ms).unwrap().state, expected);
        }
        assert_eq!(evaluate(schedule, Some(3), [bad(), None], 9).unwrap().last_ms, Some(3));
        assert_eq!(evaluate(Schedule::default(), None, [bad(), None], 9), None);
    }
}
