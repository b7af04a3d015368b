//! The model's forwarded batches, and the beginning of a restored history.

use std::collections::BTreeMap;

use roost_storage::command::{Command, Forwarded, Outcome, Reply};
use roost_storage::eviction::EvictStep;
use roost_storage::feed::{PAUSED_BY_RESTORE, WebhookSettings};
use roost_storage::limits::MAX_SKIPPED_IDS;

use super::{Model, bad, not_yet};

#[derive(Debug, Default)]
pub(super) struct Batches {
    /// Whether version 12 is active.
    pub(super) is_known: bool,
    /// Each origin's newest batch, with the outcomes so far.
    newest: BTreeMap<u64, (u64, Vec<Outcome>)>,
}

impl Batches {
    pub(super) fn done(&self) -> Outcome {
        if self.is_known { Ok(Reply::Done) } else { Err(not_yet()) }
    }
}

impl Model {
    pub(super) fn forwarded(&mut self, run: Forwarded, commands: Vec<Command>) -> Vec<Outcome> {
        let known = self.batches.newest.get(&run.origin).filter(|(batch, _)| *batch >= run.batch);
        let (batch, mut before) = known.cloned().unwrap_or((run.batch, Vec::new()));
        let mut outcomes = Vec::new();
        for (position, command) in (run.first as usize..).zip(commands) {
            outcomes.push(match before.get(position).cloned() {
                _ if batch > run.batch || position > before.len() => Err(bad()),
                Some(Ok(Reply::Refused(all))) => Ok(Reply::Refused(vec![bad(); all.len()])),
                Some(first) => first.map_err(|_| bad()),
                None => {
                    before.push(self.settled(command));
                    before[position].clone()
                }
            });
        }
        self.batches.newest.insert(run.origin, (batch, before));
        outcomes
    }

    pub(super) fn restored(&mut self, skip: u64) -> Outcome {
        self.batches.done()?;
        self.batches.newest.clear();
        self.lifecycle.holds.clear();
        self.assigned += skip.min(MAX_SKIPPED_IDS);
        self.reports.made += skip.min(MAX_SKIPPED_IDS);
        self.evict(self.eviction().version, EvictStep::Recovered)
    }

    /// Whether messages are kept for a webhook as a reader of the feed.
    pub(super) fn awaits_feed(&self, hook: &WebhookSettings) -> bool {
        let is_restored =
            self.batches.is_known && hook.paused.as_deref() == Some(PAUSED_BY_RESTORE);
        hook.user.is_none() && (hook.paused.is_none() || is_restored)
    }
}
