//! Generates a run's steps as it executes, so that the generator can observe each result.

use roost_generator::{Burst, Generator, Kind, Options, Rng};
use roost_storage::command::{Actor, Command, Retired};
use roost_storage::limits::{DEDUP_WINDOW_MS, TARGET_BATCH_BYTES};
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::retention::{
    EXPIRED_KEPT_MS, EvictStep, EvictionSurvey, Retention, RetentionLimits,
};
use roost_storage::store::{MetadataKey, NEWEST_VERSION};

use super::jobs::Job;
use super::rig::{Harness, Setup, Step};
use crate::support::Entry;

const DAY_MS: i64 = DEDUP_WINDOW_MS as i64;
/// The step limit that detects a non-terminating scan.
const MAX_SEARCH_STEPS: usize = 2_000;

pub(super) struct Plan<'a> {
    harness: Harness,
    generator: Generator,
    rng: Rng,
    /// Whether the leader's clock jumps by days, and back.
    clock_jumps: bool,
    /// The steps so far, including the current one.
    steps: &'a mut Vec<Step>,
}

impl<'a> Plan<'a> {
    /// Starts a run, in one case of three under an older version.
    pub(super) fn begin(seed: u64, setup: &Setup, steps: &'a mut Vec<Step>) -> Self {
        let mut rng = Rng::new(seed);
        let options =
            Options { users: rng.pick(&[3, 4, 6]), large: rng.pick(&[2, 8]), ..Options::default() };
        let generator = Generator::new(rng.number(), options);
        let older = 1 + rng.below(u64::from(NEWEST_VERSION - 1)) as u32;
        let version = rng.weighted(&[(6, NEWEST_VERSION), (1, NEWEST_VERSION - 1), (2, older)]);
        Self::with(generator, rng, version, setup, steps)
    }

    /// Starts a run that keeps its version until it is upgraded.
    pub(super) fn under(version: u32, seed: u64, setup: &Setup, steps: &'a mut Vec<Step>) -> Self {
        let mut rng = Rng::new(seed);
        let options = Options { users: 4, large: 1, state_version: version, ..Options::default() };
        Self::with(Generator::new(rng.number(), options), rng, version, setup, steps)
    }

    fn with(
        generator: Generator,
        mut rng: Rng,
        version: u32,
        setup: &Setup,
        steps: &'a mut Vec<Step>,
    ) -> Self {
        let clock_jumps = rng.chance(40);
        let mut plan = Self { harness: Harness::new(setup), generator, clock_jumps, rng, steps };
        plan.apply(1_000 * DAY_MS, vec![Command::Activate { version }]);
        plan
    }

    pub(super) fn log(&self) -> &[Entry] {
        &self.harness.node().log
    }

    pub(super) fn finish(mut self) {
        self.harness.finish();
    }

    pub(super) fn take(&mut self, step: Step) {
        self.steps.push(step);
        for (command, outcome) in self.harness.take(self.steps.last().unwrap()) {
            self.generator.learn(&command, &outcome);
        }
        self.generator.observe(&self.harness.node().store).unwrap();
    }

    fn apply(&mut self, later_ms: i64, commands: Vec<Command>) {
        self.take(Step::Apply { later_ms, commands });
    }

    pub(super) fn upgrade(&mut self) {
        self.apply(1, vec![Command::Activate { version: NEWEST_VERSION }]);
    }

    /// Adds `entries` entries of arbitrary commands.
    pub(super) fn writes(&mut self, entries: usize) {
        for _ in 0..entries {
            let usual = self.rng.below(200) as i64;
            let jumps = u32::from(self.clock_jumps);
            let later_ms = self.rng.weighted(&[
                (16, usual),
                (2, 3_000),
                (1, 2 * EXPIRED_KEPT_MS as i64),
                (2 * jumps, DAY_MS / 2),
                (2 * jumps, DAY_MS + 1),
                (jumps, 40 * DAY_MS),
                // A fast clock is corrected.
                (jumps, -40 * DAY_MS),
                (jumps, -DAY_MS / 2),
            ]);
            let now_ms = self.harness.model.now_ms.saturating_add_signed(later_ms);
            let commands = (0..self.rng.below(10)).map(|_| self.generator.draw(now_ms)).collect();
            self.apply(later_ms, commands);
        }
    }

    /// Adds `steps` steps of any kind.
    pub(super) fn mix(&mut self, steps: usize) {
        for _ in 0..steps {
            let (job, is_empty) = (self.rng.pick(&Job::ALL), self.rng.chance(50));
            match self.rng.below(100) {
                0..62 => self.writes(1),
                62..70 => self.take(Step::Checkpoint),
                70..73 => self.take(Step::FlushHotTier),
                73..76 => self.take(Step::Reopen),
                76..79 => self.take(Step::Snapshot { is_empty }),
                79..81 => self.take(Step::Backup),
                81..83 => self.take(Step::Restore),
                83..88 => self.take(Step::Check),
                // These scans' commands may be applied much later.
                88..91 => self.take(Step::Search(job)),
                91..94 => self.take(Step::Propose(job, 4)),
                94..97 => self.job(),
                97..99 => {
                    let (burst, count) = (self.rng.pick(Burst::ALL), self.rng.index(6));
                    self.burst(burst, count);
                }
                _ => self.upgrade(),
            }
        }
    }

    pub(super) fn burst(&mut self, burst: Burst, count: usize) {
        self.generator.begin(burst, count);
        // The first command may make the group that the others need.
        let mut max = 1;
        while self.generator.in_burst() {
            let (mut commands, mut bytes) = (Vec::new(), 0);
            while self.generator.in_burst() && commands.len() < max && bytes < TARGET_BATCH_BYTES {
                let command = self.generator.draw(self.harness.model.now_ms);
                bytes += command.encoded_len();
                commands.push(command);
            }
            self.apply(1, commands);
            max = 1 + self.rng.index(count);
            max = max.min(500);
        }
    }

    /// Runs a full scan of a random job.
    pub(super) fn job(&mut self) {
        let job = self.rng.weighted(&[
            (3, Job::Release),
            (1, Job::Expiry),
            (2, Job::Trimming),
            (1, Job::Indexing),
            (2, Job::Erasure),
            (2, Job::Streams),
            (2, Job::Files),
            (1, Job::Names),
            (1, Job::Reports),
        ]);
        if self.rng.chance(10) { self.evict() } else { self.run(job) }
    }

    pub(super) fn every_job(&mut self) {
        Job::ALL.into_iter().for_each(|job| self.run(job));
    }

    /// A round of eviction for some share of what is stored, with the cutoff that the store's own survey finds.
    pub(super) fn evict(&mut self) {
        let min_age_ms = Some(self.rng.pick(&[0, 0, 1_000]));
        self.apply(1, vec![Command::SetEviction { enabled: Some(true), min_age_ms }]);
        self.take(Step::Checkpoint);
        let store = &self.harness.node().store;
        let bytes = 1 + self.rng.below(store.counts().messages * 100);
        let mut survey = EvictionSurvey::new(bytes, store.now_ms());
        while !survey.has_ended() {
            store.view(|view| view.survey(&mut survey)).unwrap();
        }
        let before_ms = survey.plan(bytes).map_or(u64::MAX, |plan| plan.before_ms);
        self.evict_step(EvictStep::Begin { before_ms, node: 1, held: bytes });
        self.run(Job::QueueEviction);
        self.run(Job::MessageEviction);
        self.evict_step(EvictStep::Finish);
    }

    fn evict_step(&mut self, step: EvictStep) {
        let version = self.harness.model.eviction().version;
        self.apply(1, vec![Command::Evict { version, step }]);
    }

    /// Runs a full scan, with writes between its steps and before each of its proposals.
    pub(super) fn run(&mut self, job: Job) {
        if job == Job::Release && self.rng.chance(70) {
            self.burst(Burst::CatchUp, 20);
        }
        let later_ms = self.rng.pick(&[1, 1, 2_000, 2 * EXPIRED_KEPT_MS as i64]);
        self.apply(later_ms, vec![Command::Clock { shared: true, ran_ms: 0 }]);
        for _ in 0..MAX_SEARCH_STEPS {
            self.take(Step::Search(job));
            let has_ended = !self.harness.jobs.is_searching(job);
            while self.harness.jobs.has_found(job) {
                self.write_concurrently();
                // Few entries where there is much to compare after each.
                let is_large = self.harness.node().store.counts().users > 100;
                let count = if is_large { 100 } else { self.rng.pick(&[1, 8, 100, 100]) };
                self.take(Step::Propose(job, count));
            }
            if has_ended {
                return;
            }
            self.write_concurrently();
        }
        panic!("endless search: {job:?}");
    }

    /// Writes that may invalidate a job's pending decision.
    fn write_concurrently(&mut self) {
        const KINDS: &[Kind] = &[
            Kind::Send,
            Kind::Send,
            Kind::Post,
            Kind::Revise,
            Kind::Amend,
            Kind::Report,
            Kind::Describe,
            Kind::React,
            Kind::Retain,
            Kind::RegisterDevice,
            Kind::AddMembers,
            Kind::SetWebhook,
            Kind::SetMetadata,
            Kind::RestoreUser,
            Kind::SetEviction,
        ];
        match self.rng.below(4) {
            0 => {}
            1 => self.writes(1),
            _ => self.writes_of(KINDS, 1),
        }
    }

    /// Adds `entries` entries with commands of these kinds.
    pub(super) fn writes_of(&mut self, kinds: &[Kind], entries: usize) {
        for _ in 0..entries {
            let now_ms = self.harness.model.now_ms;
            let draw = |_| self.generator.draw_kind(self.rng.pick(kinds), now_ms);
            let commands = (0..4).map(draw).collect();
            self.apply(1, commands);
        }
    }

    /// Advances all clocks by `ms`.
    pub(super) fn wait(&mut self, ms: u64) {
        self.apply(ms as i64, vec![Command::Clock { shared: true, ran_ms: ms }]);
    }

    /// Makes all data from a burst eligible for deletion, and runs the jobs.
    pub(super) fn delete_all(&mut self) {
        let ids: Vec<_> = self.harness.model.conversation_ids().cloned().collect();
        let longest = ids.into_iter().max_by_key(|id| self.harness.model.message_count(id));
        let retention = self.rng.pick(&[
            Retention::UntilDelivered { ttl_ms: MAX_TTL_MS },
            Retention::Ttl { ttl_ms: 1 },
        ]);
        let busiest = self.generator.users().iter().max_by_key(|who| self.harness.model.tail(who));
        let (user, keeps_messages) = (busiest.unwrap().clone(), self.rng.chance(50));
        self.apply(
            1,
            vec![Command::Retired(Retired::DeleteUser { user: user.clone(), keeps_messages })],
        );
        self.run(Job::Indexing);
        self.run(Job::Erasure);
        self.take(Step::Check);
        self.apply(1, vec![Command::RestoreUser { user }]);
        if self.rng.chance(30) {
            self.evict();
        }
        let retain = longest.map(|conversation| Command::Retain {
            actor: Actor::Admin,
            conversation,
            retention,
        });
        self.apply(1, retain.into_iter().collect());
        self.run(Job::Release);
        let value = Some(RetentionLimits { items: Some(1), ms: None }.to_metadata());
        self.apply(1, vec![Command::SetMetadata { about: MetadataKey::Queues, value }]);
        self.every_job();
        self.writes(10);
    }

    /// Takes the state through each tier and copy, with writes in between, and reads it back from each.
    pub(super) fn through_every_tier(&mut self) {
        for step in [
            Step::Backup,
            Step::FlushHotTier,
            Step::Reopen,
            Step::Snapshot { is_empty: true },
            Step::Snapshot { is_empty: false },
            Step::Restore,
        ] {
            self.writes(2);
            self.take(step);
            self.take(Step::Check);
        }
    }
}
