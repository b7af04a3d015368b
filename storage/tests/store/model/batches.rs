//! Reference model: deduplication of forwarded batches, and the first command after a restore.

use std::collections::BTreeMap;

use roost_storage::command::{Command, Forwarded, Outcome, Pipelined, Rejection, Reply};
use roost_storage::limits::{MAX_BATCHES_IN_FLIGHT, MAX_SKIPPED_IDS};
use roost_storage::retention::EvictStep;
use roost_storage::webhooks::{PAUSED_BY_RESTORE, WebhookSettings};

use super::{Model, bad_request, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Batches {
    /// Whether version 12 is active.
    pub(super) is_supported: bool,
    pub(super) supports_pipelining: bool,
    /// The outcomes of batches that may still be retried, by origin and batch number.
    cached_outcomes: BTreeMap<u64, BTreeMap<u64, Vec<Outcome>>>,
}

impl Batches {
    pub(super) fn ok_if_supported(&self) -> Outcome {
        if self.is_supported { Ok(Reply::Done) } else { Err(unsupported_version()) }
    }
}

impl Model {
    pub(super) fn pipelined(
        &mut self,
        header: Pipelined,
        rest: &mut impl Iterator<Item = Command>,
    ) -> Vec<Outcome> {
        let Pipelined { run, settled, previous_len, .. } = header;
        let commands: Vec<_> = rest.take(run.count as usize).collect();
        let newest =
            self.batches.cached_outcomes.get(&run.origin).and_then(BTreeMap::last_key_value);
        let (reached, previous) =
            (newest.map(|(batch, all)| (*batch, all.len())), run.batch.saturating_sub(1));
        if settled < previous && reached < Some((previous, previous_len as usize)) {
            return vec![Err(Rejection::Changed); 1 + commands.len()];
        }
        [vec![Ok(Reply::Done)], self.forwarded(run, settled, commands)].concat()
    }

    pub(super) fn forwarded(
        &mut self,
        run: Forwarded,
        settled: u64,
        commands: Vec<Command>,
    ) -> Vec<Outcome> {
        let mut cached_outcomes =
            self.batches.cached_outcomes.get(&run.origin).cloned().unwrap_or_default();
        if cached_outcomes.keys().all(|batch| *batch < run.batch) {
            cached_outcomes.retain(|batch, _| {
                *batch > settled && run.batch - batch <= MAX_BATCHES_IN_FLIGHT as u64
            });
        }
        let is_late = cached_outcomes.keys().any(|batch| *batch > run.batch);
        let mut before = cached_outcomes.get(&run.batch).cloned().unwrap_or_default();
        self.batches.cached_outcomes.insert(run.origin, cached_outcomes);
        let mut outcomes = Vec::new();
        for (position, command) in (run.first as usize..).zip(commands) {
            outcomes.push(match before.get(position).cloned() {
                None if is_late || position > before.len() => Err(bad_request()),
                Some(Ok(Reply::Refused(all))) => Ok(Reply::Refused(vec![bad_request(); all.len()])),
                Some(first) => first.map_err(|_| bad_request()),
                None => {
                    before.push(self.execute(command));
                    before[position].clone()
                }
            });
        }
        if !is_late {
            self.batches.cached_outcomes.entry(run.origin).or_default().insert(run.batch, before);
        }
        outcomes
    }

    pub(super) fn restored(&mut self, skip: u64) -> Outcome {
        self.batches.ok_if_supported()?;
        self.batches.cached_outcomes.clear();
        self.lifecycle.holds.clear();
        self.sign_ins.invitations.clear();
        self.skipped_ids += skip.min(MAX_SKIPPED_IDS);
        self.reports.made += skip.min(MAX_SKIPPED_IDS);
        self.evict(self.eviction().version, EvictStep::Recovered)
    }

    /// Whether messages are kept for a webhook as a reader of the feed.
    pub(super) fn awaits_feed(&self, hook: &WebhookSettings) -> bool {
        let is_restored =
            self.batches.is_supported && hook.paused.as_deref() == Some(PAUSED_BY_RESTORE);
        hook.user.is_none() && (hook.paused.is_none() || is_restored)
    }
}
