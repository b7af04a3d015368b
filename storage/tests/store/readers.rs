//! Read receipts in conversations larger than the model test's: results and costs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;

use roost_generator::{Rng, seed_from_env};
use roost_storage::command::{Actor, Command};
use roost_storage::conversations::ConversationKind;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::limits::MAX_PAGE;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::UserId;
use roost_storage::store::{NEWEST_VERSION, ReadersPage, ReadersQuery, Store, StoreOptions};

use crate::pausing::PausingEngine;
use crate::support::*;

/// A conversation in which only its owner writes.
struct Fixture {
    node: Node,
    id: String,
    tail: u64,
    /// The join position and read position of each member except the owner.
    members: BTreeMap<usize, (u64, u64)>,
}

fn name(n: usize) -> String {
    format!("m{n:06}")
}

fn page(store: &Store, id: &str, seq: u64, query: ReadersQuery<'_>) -> ReadersPage {
    let id = conversation(id);
    store.view(|view| view.readers(&id, &view.message(&id, None, seq, 0)?.unwrap(), query)).unwrap()
}

impl Fixture {
    fn new(mut node: Node, kind: ConversationKind, members: impl Iterator<Item = usize>) -> Self {
        node.run_at(1_000, activate_version(NEWEST_VERSION)).unwrap();
        node.run(create("owner", kind, &[], "room")).unwrap();
        let id = node.store.conversations(&user("owner"), None, 1, 0).unwrap().0[0].id.to_string();
        let mut fixture = Self { node, id, tail: 0, members: BTreeMap::new() };
        fixture.join(members);
        fixture.send();
        fixture
    }

    fn send(&mut self) {
        self.tail += 1;
        self.node.run(send("owner", &self.id, &self.tail.to_string(), "x")).unwrap();
    }

    fn change(&mut self, command: fn(Actor, &str, &[&str]) -> Command, members: &[usize]) {
        for some in members.chunks(MAX_MEMBERS_PER_COMMAND) {
            let names: Vec<_> = some.iter().copied().map(name).collect();
            let names: Vec<_> = names.iter().map(String::as_str).collect();
            self.node.run(command(Actor::Admin, &self.id, &names)).unwrap();
        }
    }

    fn join(&mut self, members: impl Iterator<Item = usize>) {
        let new: Vec<_> = members.filter(|n| !self.members.contains_key(n)).collect();
        self.members.extend(new.iter().map(|n| (*n, (self.tail, self.tail))));
        self.change(add, &new);
    }

    fn leave(&mut self, members: impl Iterator<Item = usize>) {
        let gone: Vec<_> = members.filter(|n| self.members.remove(n).is_some()).collect();
        self.change(remove, &gone);
    }

    fn read(&mut self, members: impl Iterator<Item = usize>, seq: u64) {
        let commands = members.filter_map(|n| {
            let (_, position) = self.members.get_mut(&n)?;
            *position = seq.max(*position);
            Some(read(&name(n), &self.id, seq))
        });
        for some in commands.collect::<Vec<_>>().chunks(1_000) {
            assert!(self.node.apply_at(0, some.to_vec()).outcomes.iter().all(Result::is_ok));
        }
    }

    fn expected(&self, seq: u64, unread: bool) -> impl Iterator<Item = usize> {
        self.members.iter().filter_map(move |(n, (joined, read))| {
            (*joined < seq && (*read < seq) == unread).then_some(*n)
        })
    }

    /// Checks one page. Returns the records that it read, and the next page's `after`.
    fn check(
        &self,
        seq: u64,
        unread: bool,
        after: Option<usize>,
        limit: usize,
    ) -> (u64, Option<usize>) {
        let (mut query, last) = (ReadersQuery::new(limit), after.map(|n| user(&name(n))));
        (query.unread, query.after) = (unread, last.as_ref());
        let before = self.node.store.records_read();
        let found = page(&self.node.store, &self.id, seq, query);
        let counts = [false, true].map(|unread| self.expected(seq, unread).count());
        assert_eq!([found.read_count, found.unread_count], counts, "message {seq}");
        let mut rest = self.expected(seq, unread).filter(|n| Some(*n) > after);
        let listed: Vec<_> = rest.by_ref().take(limit).collect();
        let users: Vec<UserId> = listed.iter().map(|n| user(&name(*n))).collect();
        assert_eq!((found.users, found.more), (users, rest.next().is_some()), "message {seq}");
        (self.node.store.records_read() - before, listed.last().copied().filter(|_| found.more))
    }

    fn has_to_build(&self) -> bool {
        self.check(1, false, None, 1).0 > self.members.len() as u64
    }
}

#[test]
fn a_page_among_100_000_members_costs_at_most_three_times_that_among_100() {
    let sizes = [(ConversationKind::Group, 100), (ConversationKind::Channel, 100_000)];
    let [few, many] = sizes.map(|(kind, size)| {
        // Later members get odd numbers, so that they are spread among the first ones.
        let spread = |count: usize| (0..2 * size).step_by(2 * size / count);
        let mut fixture = Fixture::new(Node::new(), kind, spread(size));
        let (first, _) = fixture.check(1, false, None, 50);
        assert!(first < 4 * size as u64, "{first}");
        let mut costs = Vec::new();
        let mut measure = |fixture: &Fixture, seq| {
            for unread in [false, true] {
                costs.extend(
                    [None, Some(size)].map(|after| fixture.check(seq, unread, after, 50).0),
                );
            }
        };
        fixture.read(spread(5), 1);
        measure(&fixture, 1);
        fixture.join(spread(size / 10).map(|n| n + 1));
        measure(&fixture, 1);
        fixture.read(spread(50), 1);
        measure(&fixture, 1);
        fixture.send();
        fixture.read((0..2 * size).filter(|n| n % (2 * size / 5) != 0), 2);
        assert_eq!(fixture.expected(2, true).count(), 5);
        measure(&fixture, 2);
        measure(&fixture, 1);
        costs
    });
    assert!(few.iter().zip(&many).all(|(few, many)| *many <= 3 * few), "{few:?} {many:?}");
}

#[test]
fn pages_are_exact_while_thousands_join_read_and_leave() {
    let mut rng = Rng::new(seed_from_env(0));
    let node = Node::with_thresholds(SMALL);
    let mut fixture = Fixture::new(node, ConversationKind::Channel, (0..18_000).step_by(3));
    for round in 0..16 {
        // These split a branch of the index, and then empty one.
        match round {
            3 => fixture.join(0..5_000),
            9 => fixture.leave(0..7_000),
            _ => fixture.send(),
        }
        let (seq, unread, mut after) = (1 + rng.below(fixture.tail), round % 2 == 0, None);
        while let (_, Some(next)) = fixture.check(seq, unread, after, MAX_PAGE) {
            after = Some(next);
            fixture.read((0..200).map(|_| rng.index(18_000)), seq);
            fixture.join((0..5).map(|_| rng.index(18_000)));
            fixture.leave((0..5).map(|_| rng.index(18_000)));
        }
    }
    fixture.node.store.checkpoint().unwrap();
    fixture.node.reopen();
    for seq in 1..=fixture.tail {
        fixture.check(seq, false, None, MAX_PAGE);
    }
}

#[test]
fn entries_are_applied_during_a_build_and_reach_the_index() {
    let engine = Arc::new(PausingEngine::default());
    let node = Node::with(engine.clone(), options());
    let mut fixture = Fixture::new(node, ConversationKind::Channel, (0..4_000).step_by(2));
    fixture.node.store.checkpoint().unwrap();
    fixture.node.reopen();
    let (reached, resume) = engine.pause_after_gets(1_200);
    let (store, id) = (Arc::clone(&fixture.node.store), fixture.id.clone());
    let build = thread::spawn(move || page(&store, &id, 1, ReadersQuery::new(1)));
    reached.recv().unwrap();
    fixture.read((0..4_000).step_by(6), 1);
    fixture.leave((0..4_000).step_by(50));
    fixture.join((0..4_000).step_by(75));
    fixture.send();
    resume.send(()).unwrap();
    assert_eq!(build.join().unwrap().read_count, fixture.expected(1, false).count());
    assert!(!fixture.has_to_build());
    fixture.check(2, true, None, MAX_PAGE);
}

#[test]
fn an_index_is_not_maintained_once_nobody_asks() {
    let mut fixture = Fixture::new(Node::new(), ConversationKind::Group, 0..30);
    assert!(fixture.has_to_build());
    (0..100).for_each(|_| fixture.send());
    assert!(!fixture.has_to_build());
    (0..1_000).for_each(|_| fixture.send());
    fixture.read(0..7, 1);
    assert!(fixture.has_to_build());
    fixture.join(30..300);
    assert!(fixture.has_to_build());
}

#[test]
fn a_full_cache_keeps_one_index_that_is_larger_than_itself() {
    let options = StoreOptions { dirty_bytes: 256 * 1024, ..options() };
    let node = Node::with(Arc::new(MemoryEngine::new()), options);
    let mut fixture = Fixture::new(node, ConversationKind::Channel, 0..2_000);
    let groups = [(); 60].map(|()| {
        let id = fixture.node.group("a", &["b", "c", "d", "e", "f", "g", "h", "i"]);
        fixture.node.run(send("a", &id, &id, "x")).unwrap();
        assert_eq!(page(&fixture.node.store, &id, 1, ReadersQuery::new(1)).read_count, 0);
        id
    });
    assert!(fixture.has_to_build());
    for id in groups {
        assert!(!fixture.has_to_build(), "before {id}");
        fixture.node.run(read("b", &id, 1)).unwrap();
        assert_eq!(page(&fixture.node.store, &id, 1, ReadersQuery::new(1)).users, users(&["b"]));
    }
}
