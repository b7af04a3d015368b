//! The generator draws every command, and every field with all of its values, and a store accepts what is valid.
//!
//! `fields` names every field of every command without `..`, so a new one does not compile until it is listed there, and
//! listing it says which values the generator must then draw.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use roost_generator::{Burst, Generator, Issuer, Kind, Options, Rng, seed_from_env};
use roost_storage::codec;
use roost_storage::command::{Batch, Command, Outcome, Rejection, Reply};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::model::LogPosition;
use roost_storage::store::{NEWEST_VERSION, Payload, Store, StoreOptions};

mod fields;

/// A generator and the store that its commands go to.
struct Run {
    generator: Generator,
    store: Store,
    index: u64,
}

impl Run {
    fn new(seed: u64, options: Options) -> Self {
        let (disk, engine) = (Arc::new(SimDisk::new()), Arc::new(MemoryEngine::new()));
        let inline = StoreOptions { inline_checkpoints: true, ..StoreOptions::default() };
        let store = Store::open(disk, Path::new("store"), engine, inline).expect("it is empty");
        let mut run = Self { generator: Generator::new(seed, options), store, index: 0 };
        run.apply(&Command::Activate { version: NEWEST_VERSION }).expect("the rules are known");
        run
    }

    fn now_ms(&self) -> u64 {
        1_000_000 + self.index * 10
    }

    fn apply(&mut self, command: &Command) -> Outcome {
        let batch = Batch { at_ms: self.now_ms(), commands: vec![command.clone()] };
        let bytes = codec::encode_batch(&batch).expect("one command fits an entry");
        let position = LogPosition { term: 1, index: self.index };
        self.index += 1;
        let applied = self.store.apply(position, Payload::Batch(&bytes));
        applied.expect("no command stops the store").outcomes.remove(0)
    }

    fn next(&mut self) -> (Command, Outcome) {
        self.next_of(None)
    }

    fn next_of(&mut self, kind: Option<Kind>) -> (Command, Outcome) {
        let command = match kind {
            Some(kind) => self.generator.draw_kind(kind, self.now_ms()),
            None => self.generator.draw(self.now_ms()),
        };
        let outcome = self.apply(&command);
        self.generator.learn(&command, &outcome);
        self.generator.observe(&self.store).expect("the store answers");
        (command, outcome)
    }
}

#[test]
fn every_field_of_every_command_takes_all_its_values() {
    let seed = seed_from_env(1);
    let mut seeds = Rng::new(seed);
    let mut seen = fields::Seen::default();
    let mut unseen: BTreeSet<Kind> = Kind::ALL.iter().copied().collect();
    // It ends as soon as nothing is missing, which takes a small part of these runs.
    for _ in 0..2_000 {
        let mut run = Run::new(seeds.number(), Options::default());
        // In the usual mix, a user rarely has enough files for the longest list.
        let phases = [
            (None, 500),
            (Some(Kind::BeginFile), 50),
            (Some(Kind::Post), 50),
            (Some(Kind::Import), 100),
        ];
        for kind in phases.into_iter().flat_map(|(kind, count)| std::iter::repeat_n(kind, count)) {
            let (command, outcome) = run.next_of(kind);
            seen.command(&command, &outcome);
            if outcome.is_ok() {
                unseen.remove(&Kind::of(&command));
            }
        }
        if unseen.is_empty() && seen.missing().is_empty() {
            return;
        }
    }
    panic!("ROOST_TEST_SEED={seed}: never accepted: {unseen:?}; missing: {:#?}", seen.missing());
}

#[test]
fn most_commands_hit_something_real() {
    let mut run = Run::new(2, Options::default());
    let accepted = (0..2_000).filter(|_| run.next().1.is_ok()).count();
    assert!(accepted > 1_000, "{accepted} of 2000 were accepted");
}

#[test]
fn the_same_seed_gives_the_same_commands() {
    let drawn = |seed| {
        let mut run = Run::new(seed, Options::default());
        (0..200).map(|_| run.next().0).collect::<Vec<_>>()
    };
    assert!(drawn(3) == drawn(3));
    assert!(drawn(3) != drawn(4));
}

#[test]
fn it_keeps_to_its_options() {
    let kinds = Kind::issued_by(&[Issuer::User, Issuer::BackEnd]);
    let options = Options {
        prefix: "own-".into(),
        kinds,
        invalid: false,
        shared: false,
        ..Options::default()
    };
    let mut run = Run::new(5, options);
    assert!(run.generator.users().iter().all(|user| user.as_str().starts_with("own-")));
    for n in 0..100 * Burst::ALL.len() {
        if n % 100 == 0 {
            run.generator.begin(Burst::ALL[n / 100], 3);
        }
        let (command, outcome) = run.next();
        let kind = Kind::of(&command);
        assert_ne!(kind.issuer(), Issuer::Node, "{}", kind.name());
        assert!(!matches!(outcome, Err(Rejection::TooLarge(_))), "{}: {outcome:?}", kind.name());
    }
    assert_eq!(run.store.feed().retention_limits, None);
}

#[test]
fn bursts_pass_the_limits_and_the_steps_of_background_jobs() {
    for &burst in Burst::ALL {
        let mut run = Run::new(6, Options { invalid: false, ..Options::default() });
        run.generator.begin(burst, burst.past_step());
        let mut outcomes: BTreeMap<bool, usize> = BTreeMap::new();
        while run.generator.in_burst() {
            let (_, outcome) = run.next();
            assert!(
                matches!(outcome, Ok(_) | Err(Rejection::TooLarge(_))),
                "{burst:?}: {outcome:?}"
            );
            assert!(!matches!(outcome, Ok(Reply::Sent { duplicate: true, .. })), "{burst:?}");
            *outcomes.entry(outcome.is_ok()).or_default() += 1;
        }
        let (counts, requested) = (run.store.counts(), burst.past_step() as u64);
        let has_passed = match burst {
            Burst::FullMessages | Burst::LongMessages | Burst::Messages => {
                counts.messages == requested
            }
            Burst::Replies => counts.messages == requested + 1,
            Burst::Members => counts.users > requested,
            Burst::Conversations | Burst::LargeGroups => counts.conversations > requested,
            Burst::Devices => counts.devices < requested && outcomes[&true] as u64 > requested,
            Burst::Relations => counts.users > 2 * requested,
            Burst::Reactions
            | Burst::Pins
            | Burst::Bans
            | Burst::Webhooks
            | Burst::Settings
            | Burst::Reports => outcomes.get(&false) == Some(&8),
            Burst::CatchUp => counts.devices == run.generator.users().len() as u64,
        };
        assert!(has_passed, "{burst:?}: {counts:?}, {outcomes:?}");
    }
}
