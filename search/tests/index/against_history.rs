//! Generated commands, with checkpoints, restarts, snapshots and rebuilds in between. A complete index finds exactly what
//! a plain scan of history does, a stale one finds a part of that, and deleted text leaves the files.
//!
//! `ROOST_TEST_SEED` chooses other runs, and `ROOST_TEST_BREADTH` so many times as many.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use roost_generator::{Burst, Generator, Kind, Options, Rng, seed_from_env};
use roost_storage::command::{Command, Retired};
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::{HistoryRange, Message, PostRequest, Revision};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::{EXPIRED_KEPT_MS, ExpirySearch, ReleaseSearch};
use roost_storage::store::{NEWEST_VERSION, View};
use xxhash_rust::xxh3::xxh3_64;

use crate::node::{DAY_MS, Node, StopMode};

const WORDS: [&str; 8] = ["red", "read", "green", "go", "北京烤鸭", "南京", "京北", "烤北京"];
const QUERIES: [&str; 11] = [
    "red",
    "go",
    "red green",
    "\"red green\"",
    "re*",
    "京",
    "北京",
    "北京烤",
    "烤北京 go",
    "京北京",
    "absent",
];

/// A text of common words, and one that it alone has. A retry gets the same again.
fn prose(drawn: &[u8]) -> String {
    let mut rng = Rng::new(xxh3_64(drawn));
    let words: Vec<_> = (0..=rng.below(5)).map(|_| rng.pick(&WORDS)).collect();
    format!("{} u{:x}", words.join(" "), rng.number())
}

/// Gives a command a text that queries can match.
fn make_searchable(command: &mut Command) {
    let body = match command {
        Command::Send { body, .. }
        | Command::Revise { revision: Revision::Edit { body }, .. }
        | Command::Post {
            payload: PostRequest::Message { body, .. } | PostRequest::Edit { body, .. },
            ..
        } => body,
        Command::Retired(Retired::Amend(amendment)) => match &mut amendment.body {
            Some(body) => body,
            None => return,
        },
        Command::Retired(Retired::BeginFile { upload, .. }) => {
            upload.file.name = prose(upload.file.name.as_bytes()).into();
            return;
        }
        _ => return,
    };
    if !body.is_empty() {
        *body = prose(body).into();
    }
}

/// A message's texts. The generator draws no content type that begins with `text/`.
fn texts(message: &Message) -> Vec<&str> {
    let body = std::str::from_utf8(&message.body).ok().filter(|_| message.content_type.is_none());
    let names = message.files().iter().map(|file| file.name.as_str());
    body.into_iter().chain(names).filter(|text| !text.is_empty()).collect()
}

/// Matching without the tokenizer, for these words and queries.
fn matches(query: &str, message: &Message) -> bool {
    let terms = match query.strip_prefix('"') {
        Some(phrase) => vec![phrase.trim_end_matches('"')],
        None => query.split(' ').collect(),
    };
    terms.into_iter().all(|term| {
        let expected = match term.strip_suffix('*') {
            Some(prefix) => format!(" {prefix}"),
            None if term.is_ascii() => format!(" {term} "),
            None => term.to_owned(),
        };
        // More than two characters are also found across a space.
        let space = if !term.is_ascii() && term.chars().count() > 2 { "" } else { " " };
        texts(message)
            .iter()
            .any(|text| format!(" {text} ").replace(' ', space).contains(&expected))
    })
}

fn conversations(view: &View<'_>) -> Vec<ConversationId> {
    view.stored_conversations(None, 100_000).unwrap()
}

/// All that history shows a reader, in the order of results.
fn scan(view: &View<'_>, reader: Option<&UserId>, now_ms: u64) -> Vec<(ConversationId, Message)> {
    let mut all = Vec::new();
    for id in conversations(view) {
        let mut more = reader.is_none_or(|reader| view.role_of(reader, &id).unwrap().is_some());
        let mut after = 0;
        while more {
            let page =
                view.history(&id, reader, HistoryRange::After(after), MAX_PAGE, now_ms).unwrap();
            (after, more) = (page.messages.last().map_or(0, |last| last.seq), page.more);
            all.extend(page.messages.into_iter().map(|message| (id.clone(), message)));
        }
    }
    all.sort_by_key(|(id, message)| Reverse((message.at_ms, id.clone(), message.seq)));
    all
}

/// Coverage counters, so that the runs cannot pass vacuously.
#[derive(Debug, Default)]
struct Coverage {
    hits: usize,
    file_hits: usize,
    missed_by_stale_index: usize,
    purged_terms: usize,
}

struct Run<'a> {
    /// It has no index, and applies every entry.
    leader: Node,
    node: Node,
    is_cut_off: bool,
    clock_jumps: bool,
    generator: Generator,
    rng: Rng,
    /// All terms that were ever seen in the files.
    saved: BTreeSet<String>,
    seen: &'a mut Coverage,
}

impl<'a> Run<'a> {
    fn new(seed: u64, seen: &'a mut Coverage) -> Self {
        let mut rng = Rng::new(seed);
        let options = Options { users: rng.pick(&[3, 5]), large: 1, ..Options::default() };
        let mut node = Node::empty();
        node.options.batch_messages = rng.pick(&[6, 40, 1_000]);
        node.options.save_every = Duration::ZERO;
        if rng.chance(50) {
            node.options.purge_after = Duration::ZERO;
        }
        node.enable();
        let (generator, clock_jumps) = (Generator::new(rng.number(), options), rng.chance(30));
        let (leader, saved) = (Node::empty(), BTreeSet::new());
        let mut run =
            Self { leader, node, is_cut_off: false, clock_jumps, generator, rng, saved, seen };
        run.apply(&[
            Command::Activate { version: NEWEST_VERSION },
            Command::BeginEpoch { id: seed },
        ]);
        run
    }

    fn apply(&mut self, commands: &[Command]) {
        let mut reworded = commands.to_vec();
        reworded.iter_mut().for_each(make_searchable);
        if !self.is_cut_off {
            self.node.now_ms = self.leader.now_ms;
            self.node.apply(reworded.clone());
        }
        for (command, outcome) in commands.iter().zip(self.leader.apply(reworded)) {
            self.generator.learn(command, &outcome);
        }
        self.generator.observe(&self.leader.store).unwrap();
    }

    fn write(&mut self) {
        const FREQUENT_KINDS: [Kind; 6] =
            [Kind::Send, Kind::Post, Kind::Post, Kind::Revise, Kind::Amend, Kind::SetPreferences];
        let jumps = u32::from(self.clock_jumps);
        let day_ms = DAY_MS.cast_signed();
        let later_ms = self.rng.weighted(&[
            (20, 0),
            (20, 40),
            (4, 3_000),
            (jumps, 9 * day_ms),
            (jumps, -9 * day_ms),
        ]);
        let settled_ms = self.leader.store.times().settled_ms;
        self.leader.now_ms = self.leader.now_ms.saturating_add_signed(later_ms).max(settled_ms);
        let now_ms = self.leader.now_ms;
        let draw = |_| match self.rng.chance(25) {
            true => self.generator.draw_kind(self.rng.pick(&FREQUENT_KINDS), now_ms),
            false => self.generator.draw(now_ms),
        };
        let commands: Vec<_> = (0..10).map(draw).collect();
        self.apply(&commands);
    }

    /// A step of each job that deletes or renames messages.
    fn run_jobs(&mut self) {
        self.leader.now_ms += self.rng.pick(&[0, 2 * EXPIRED_KEPT_MS]);
        self.apply(&[Command::Clock { shared: true, ran_ms: 0 }]);
        let now_ms = self.leader.store.times().settled_ms;
        let found = self.leader.store.view(|view| {
            let expired = view.expired(&mut ExpirySearch::default(), now_ms)?;
            let unneeded = view.needless(&mut ReleaseSearch::in_steps_of(100), now_ms)?;
            Ok([expired, unneeded, view.erasures()?, view.stream_steps()].concat())
        });
        self.apply(&found.unwrap());
    }

    fn step(&mut self) {
        match self.rng.below(100) {
            0..42 => self.write(),
            42..60 => drop(self.node.indexer().step().unwrap()),
            60..64 => drop(self.node.indexer().finish_merge(true).unwrap()),
            64..71 => drop(self.node.store.checkpoint().unwrap()),
            71..79 => self.compare(),
            79..84 => self.compare_settled(),
            84..89 => self.run_jobs(),
            89..92 => self.node.restart(StopMode::Kill),
            92..94 => self.node.restart(StopMode::Shutdown),
            94..96 => {
                self.is_cut_off = true;
                (0..4).for_each(|_| self.write());
                self.run_jobs();
                self.node.install(&self.leader);
                self.is_cut_off = false;
                self.compare();
            }
            96..98 => {
                let burst = self.rng.pick(&[Burst::LargeGroups, Burst::Replies, Burst::CatchUp]);
                self.generator.begin(burst, 3);
            }
            98 => self.node.index.rebuild(),
            _ => {
                self.node.disable();
                self.write();
                self.node.enable();
            }
        }
    }

    /// Compares some searches of each reader with history.
    fn compare(&mut self) {
        let is_complete = self.node.is_complete();
        let (users, now_ms) = (self.generator.users(), self.node.request("any").now_ms);
        for reader in users.iter().map(Some).chain([None]) {
            let history = self.node.store.view(|view| Ok(scan(view, reader, now_ms))).unwrap();
            for _ in 0..4 {
                let query = self.rng.pick(&QUERIES);
                let mut request = self.node.request(query);
                (request.reader, request.limit) = (reader.cloned(), self.rng.pick(&[1, 3, 100]));
                let mut sample =
                    |percent| self.rng.any(history.iter()).filter(|_| self.rng.chance(percent));
                request.conversation = sample(25).map(|(id, _)| id.clone());
                request.sender = sample(25).map(|(_, message)| message.sender.clone());
                let mut time = |or| sample(20).map_or(or, |(_, message)| message.at_ms);
                request.times = RangeInclusive::new(time(0), time(u64::MAX));
                let is_due = |(id, message): &&(ConversationId, Message)| {
                    matches(query, message)
                        && request.conversation.as_ref().is_none_or(|only| only == id)
                        && request.sender.as_ref().is_none_or(|only| *only == message.sender)
                        && request.times.contains(&message.at_ms)
                };
                let expected: Vec<_> = history.iter().filter(is_due).collect();
                let (hits, mut rest) = (self.node.all(request), expected.iter());
                for hit in &hits {
                    let is_next =
                        rest.any(|(id, it)| (id, it) == (&hit.conversation, &hit.message));
                    assert!(
                        is_next,
                        "{query} for {reader:?}: hidden, repeated or out of order: {hit:?}"
                    );
                    self.seen.file_hits += usize::from(hit.files.iter().any(|it| !it.is_empty()));
                }
                assert!(
                    !is_complete || hits.len() == expected.len(),
                    "{query} for {reader:?}: {hits:?} of {expected:?}"
                );
                self.seen.hits += hits.len();
                self.seen.missed_by_stale_index += expected.len() - hits.len();
            }
        }
    }

    fn compare_settled(&mut self) {
        self.node.settle();
        assert!(self.node.is_complete(), "{:?}", self.node.index);
        self.compare();
        self.saved.extend(self.node.stored_terms());
        if self.node.options.purge_after.is_zero() {
            self.check_files();
        }
    }

    /// The files have no word or sender that the store lacks, and the index has no message twice.
    fn check_files(&mut self) {
        let (mut stored, mut messages) = (BTreeSet::new(), 0);
        let read = self.node.store.view(|view| {
            for id in conversations(view) {
                let record = view.stored_conversation(&id)?.unwrap();
                if record.head() > record.tail {
                    continue;
                }
                for message in view.stored_messages(&id, record.head(), record.tail)? {
                    let texts = texts(&message);
                    messages += u64::from(!texts.is_empty());
                    stored.extend(texts.first().map(|_| message.sender.to_string()));
                    stored.extend(texts.into_iter().flat_map(roost_search::terms));
                }
            }
            Ok(())
        });
        read.unwrap();
        let left: Vec<_> = self.node.stored_terms().difference(&stored).cloned().collect();
        assert!(left.is_empty(), "deleted, and still in the files: {left:?}");
        let status = self.node.index.status();
        assert!(
            status.messages <= messages && status.purge_age.is_zero(),
            "{messages}, {status:?}"
        );
        self.seen.purged_terms += self.saved.difference(&stored).count();
    }
}

#[test]
fn search_equals_a_scan_of_history() {
    let runs = 6 * std::env::var("ROOST_TEST_BREADTH").map_or(1, |times| times.parse().unwrap());
    let (first, mut seen) = (seed_from_env(1), Coverage::default());
    for seed in (0..runs).map(|run| first.wrapping_add(run)) {
        eprintln!("replay with ROOST_TEST_SEED={seed}");
        let mut run = Run::new(seed, &mut seen);
        (0..200).for_each(|_| run.step());
        run.compare_settled();
        // After a restart, all deletions are purged at once.
        run.node.restart(StopMode::Shutdown);
        run.compare_settled();
        run.check_files();
        assert_eq!(run.node.index.status().repairs, 0);
    }
    eprintln!("{seen:?}");
    let Coverage { hits, file_hits, missed_by_stale_index, purged_terms } = seen;
    let counts = [hits, file_hits, missed_by_stale_index, purged_terms];
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
}
