//! Tests that the cost of each deletion's log entries and background scan steps is independent of the amount of stored
//! data.
//!
//! Each scenario runs at a size that fills a step, and at four times that, with the shipped thresholds. All of the leader's
//! jobs then run to their end. The cost is the number of records read.

use roost_storage::Fault;
use roost_storage::command::{Actor, Command, Retired};
use roost_storage::files::FileSearch;
use roost_storage::limits::GARBAGE_PER_ENTRY;
use roost_storage::members::{MAX_MEMBERS_TOLD_OF_CHANGES, Role};
use roost_storage::retention::{
    EvictStep, ExpirySearch, RELEASE_STEP, ReleaseSearch, Retention, RetentionLimits, TRIM_STEP,
    TrimSearch,
};
use roost_storage::store::{MetadataKey, NEWEST_VERSION, View};
use roost_storage::streams::StreamSearch;

use crate::due::{node_at_version, queue_head};
use crate::support::*;

const LATER_MS: u64 = 3_600_000;
const GROUP: &str = "g-0-1";
/// More records than two entries remove.
const MANY: usize = 2 * GARBAGE_PER_ENTRY + 100;

/// A store, with the peak record reads of its log entries and scan steps.
struct MeasuredNode {
    node: Node,
    entries: usize,
    max_entry_reads: u64,
    max_step_reads: u64,
}

impl MeasuredNode {
    fn apply(&mut self, commands: Vec<Command>) {
        let before = self.node.store.records_read();
        assert!(self.node.apply_at(LATER_MS, commands).outcomes.iter().all(Result::is_ok));
        self.max_entry_reads = self.max_entry_reads.max(self.node.store.records_read() - before);
        self.entries += 1;
    }

    /// Runs one full scan. Each step returns its findings and whether the scan has ended.
    fn run_scan<S>(
        &mut self,
        mut search: S,
        step: impl Fn(&View<'_>, &mut S) -> Result<(Vec<Command>, bool), Fault>,
    ) {
        loop {
            let (store, before) = (&self.node.store, self.node.store.records_read());
            let (commands, has_ended) = store.view(|view| step(view, &mut search)).unwrap();
            let entries = store.view(|view| view.pack_entries(commands)).unwrap();
            self.max_step_reads = self.max_step_reads.max(store.records_read() - before);
            entries.into_iter().for_each(|entry| self.apply(entry));
            if has_ended {
                return;
            }
        }
    }

    fn run_jobs(&mut self) {
        for search in [ReleaseSearch::for_eviction(), ReleaseSearch::default()] {
            self.run_scan(search, |view, it| Ok((view.needless(it, LATER_MS)?, it.has_ended())));
        }
        for search in [TrimSearch::for_eviction(), TrimSearch::default()] {
            self.run_scan(search, |view, it| Ok((view.overfull(it, LATER_MS)?, it.has_ended())));
        }
        self.run_scan(ExpirySearch::default(), |view, it| {
            Ok((view.expired(it, LATER_MS)?, it.has_ended()))
        });
        self.run_scan(FileSearch::default(), |view, it| {
            Ok((view.unheld_files(it, LATER_MS)?, it.has_ended()))
        });
        self.run_scan(StreamSearch::default(), |view, it| {
            Ok((view.stream_upkeep(it)?, it.has_ended()))
        });
        self.run_scan((), |view, ()| {
            let mut commands = [view.erasures()?, view.stream_steps()].concat();
            commands
                .extend(view.garbage_step()?.into_iter().chain(view.expired_reports(LATER_MS)?));
            let has_ended = commands.is_empty();
            Ok((commands, has_ended))
        });
    }

    /// How many metadata records of a kind (`catalogue.rs`) are left.
    fn records_of_kind(&self, kind: u8) -> usize {
        self.node.engine.scan(&[0, 0, 13, kind], &[0, 0, 13, kind + 1], usize::MAX).unwrap().len()
    }
}

/// Fills a store at both sizes, applies `cause`, runs all jobs and compares their costs. Returns the larger store.
fn assert_bounded_cost(
    size: usize,
    fill: impl Fn(&mut Node, usize),
    cause: &[Command],
) -> MeasuredNode {
    let [small, large] = [size, 4 * size].map(|size| {
        let mut node = node_at_version(NEWEST_VERSION);
        node.group("ann", &[]);
        fill(&mut node, size);
        node.run_at(LATER_MS, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
        node.store.checkpoint().unwrap();
        let mut measured = MeasuredNode { node, entries: 0, max_entry_reads: 0, max_step_reads: 0 };
        measured.apply(cause.to_vec());
        measured.run_jobs();
        assert_integrity(&measured.node);
        measured
    });
    for (what, small, large) in [
        ("an entry", small.max_entry_reads, large.max_entry_reads),
        ("a step", small.max_step_reads, large.max_step_reads),
    ] {
        assert!(
            large <= small + small / 4,
            "{what} reads {small} records, then {large}, after {cause:?}"
        );
    }
    large
}

fn apply_all(node: &mut Node, commands: impl Iterator<Item = Command>) {
    for batch in commands.collect::<Vec<_>>().chunks(1_000) {
        assert!(node.apply_at(1, batch.to_vec()).outcomes.iter().all(Result::is_ok));
    }
}

fn member(n: usize) -> String {
    format!("m{n:06}")
}

/// Adds `count` members and a stream to the group.
fn add_members_with_stream(node: &mut Node, count: usize) {
    for members in (0..count).map(|n| user(&member(n))).collect::<Vec<_>>().chunks(1_000) {
        let (conversation, members) = (conversation(GROUP), members.to_vec());
        node.run(Command::AddMembers { actor: Actor::Admin, conversation, members }).unwrap();
    }
    while let Some(step) = node.store.view(|view| Ok(view.stream_steps().pop())).unwrap() {
        node.run(step).unwrap();
    }
}

fn start_eviction() -> Vec<Command> {
    let step = EvictStep::Begin { before_ms: LATER_MS, node: 1, held: 1 };
    vec![
        Command::SetEviction { enabled: Some(true), min_age_ms: None },
        Command::Evict { version: 1, step },
    ]
}

#[test]
fn reactions_are_removed_in_steps_however_their_message_is_removed() {
    let retain = Command::Retain {
        actor: Actor::Admin,
        conversation: conversation(GROUP),
        retention: Retention::Ttl { ttl_ms: 1 },
    };
    for (lifetime, cause) in [
        (None, vec![recall("ann", GROUP, 1, "recall")]),
        (None, vec![delete(GROUP)]),
        (None, vec![retain]),
        (
            None,
            vec![Command::Retired(Retired::DeleteUser {
                user: user("ann"),
                keeps_messages: false,
            })],
        ),
        (None, start_eviction()),
        (Some(5), Vec::new()),
    ] {
        let fill = |node: &mut Node, size: usize| {
            add_members_with_stream(node, size);
            let role = Role::Owner;
            node.run(Command::SetRole {
                actor: Actor::Admin,
                conversation: conversation(GROUP),
                user: user(&member(0)),
                role,
            })
            .unwrap();
            let mut post = send("ann", GROUP, "post", "news");
            if let Command::Send { ttl_ms, .. } = &mut post {
                *ttl_ms = lifetime;
            }
            let react = |n| Command::React {
                user: user(&member(n)),
                conversation: conversation(GROUP),
                seq: 1,
                reaction: "+1".into(),
                on: true,
            };
            apply_all(node, [post].into_iter().chain((0..size).map(react)));
            // Each reaction added an item to Ann's queue. Another scenario covers long queues.
            let trim = Command::Retired(Retired::Trim { user: user("ann"), head: u64::MAX });
            apply_all(node, std::iter::repeat_n(trim, size / 1_000));
        };
        let after = assert_bounded_cost(MAX_MEMBERS_TOLD_OF_CHANGES + 1_000, fill, &cause);
        assert_eq!([3, 33, 86, 87].map(|kind| after.records_of_kind(kind)), [0; 4], "{cause:?}");
    }
}

#[test]
fn former_members_of_a_small_group_are_removed_in_steps() {
    let fill = |node: &mut Node, size: usize| {
        let join_and_leave =
            |n| [add(Actor::Admin, GROUP, &[&member(n)]), leave(&member(n), GROUP)];
        apply_all(node, (0..size).flat_map(join_and_leave));
    };
    assert_eq!(assert_bounded_cost(MANY, fill, &[delete(GROUP)]).records_of_kind(10), 0);
}

#[test]
fn superseded_device_sign_outs_are_removed_in_steps() {
    let sign_out = |name: Option<&str>, at_ms| {
        Command::Retired(Retired::SignOut { user: user("ann"), device: name.map(device), at_ms })
    };
    let fill =
        |node: &mut Node, size| apply_all(node, (0..size).map(|n| sign_out(Some(&member(n)), 5)));
    let after = assert_bounded_cost(MANY, fill, &[sign_out(None, 6), sign_out(Some("tablet"), 7)]);
    assert_eq!(after.records_of_kind(41), 1);
}

#[test]
fn an_entry_of_an_eviction_has_many_queues_or_conversations() {
    let fill = |node: &mut Node, size: usize| {
        let chat = |n| ["1", "2"].map(|id| send_to(&member(n), &format!("peer of {n}"), id, "hi"));
        apply_all(node, (0..size).flat_map(chat));
    };
    let after = assert_bounded_cost(RELEASE_STEP, fill, &start_eviction());
    let counts = after.node.store.counts();
    assert_eq!((counts.references, counts.messages), (1, 4 * RELEASE_STEP as u64));
    assert!(after.entries < counts.users as usize / 100, "{} entries", after.entries);
}

#[test]
fn trimming_by_age_does_not_scan_the_whole_queue() {
    let fill = |node: &mut Node, size: usize| {
        let join_and_leave = [add(Actor::Admin, GROUP, &["bob"]), leave("bob", GROUP)];
        apply_all(
            node,
            join_and_leave.into_iter().cycle().take(size).chain([send("ann", GROUP, "1", "hi")]),
        );
    };
    let limit = Command::SetMetadata {
        about: MetadataKey::Queues,
        value: Some(RetentionLimits { items: None, ms: Some(5) }.to_metadata()),
    };
    let after = assert_bounded_cost(4 * TRIM_STEP as usize, fill, &[limit]);
    assert_eq!(
        [queue_head(&after.node, "ann"), queue_head(&after.node, "bob")],
        [16 * TRIM_STEP + 3, 1]
    );
}
