//! Random commands against the store and against the model, with checkpoints, restarts and
//! snapshots in between: equal answers, equal queues, equal digests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;

use proptest::prelude::*;
use proptest::sample::select;
use roost_storage::command::{Batch, Command, Effect};
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::sled::SledEngine;
use roost_storage::model::{ConversationId, ConversationKind, Item, ItemContent, Message, UserId};
use roost_storage::store::{Activity, HistoryRange, Store, StoreOptions};

use crate::model::{Listed, Model, kind};
use crate::pausing::{Pause, PausingEngine};
use crate::random::{Step, a_step, a_step_around, steps};
use crate::support::*;

/// The store, one that never checkpoints, and the model, side by side.
struct Trio {
    node: Node,
    shadow: Node,
    model: Model,
    fresh_engine: Box<dyn FnMut() -> Arc<dyn Engine>>,
    pause: Pause,
}

impl Trio {
    fn new(dirty_bytes: usize, mut fresh_engine: Box<dyn FnMut() -> Arc<dyn Engine>>) -> Self {
        let node = Node::with(fresh_engine(), StoreOptions { dirty_bytes, ..options() });
        Self {
            node,
            shadow: Node::new(),
            model: Model::default(),
            fresh_engine,
            pause: Pause::default(),
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Apply { later_ms, commands } => self.apply(later_ms, commands),
            Step::Checkpoint => {
                let state = self.node.store.checkpoint().unwrap();
                assert_eq!(state, self.node.store.applied_state());
            }
            Step::CheckpointAround { later_ms, batches } => {
                // Without anything to write there would be no middle.
                self.apply(0, Vec::new());
                let (reached, go_on) = self.pause.arm();
                let store = Arc::clone(&self.node.store);
                let checkpoint = thread::spawn(move || store.checkpoint().unwrap());
                reached.recv().unwrap();
                self.check();
                for commands in batches {
                    self.apply(later_ms, commands);
                }
                self.check();
                go_on.send(()).unwrap();
                checkpoint.join().unwrap();
            }
            Step::Reopen => self.node.reopen(),
            Step::Snapshot => self.node = self.node.clone_by_snapshot((self.fresh_engine)()),
            Step::Check => self.check(),
        }
    }

    fn apply(&mut self, later_ms: i64, commands: Vec<Command>) {
        // Only a majority's word leads behind the settled time: what the dedup window let go of by then depends
        // on how far it had come.
        let at_ms = self.model.now_ms.saturating_add_signed(later_ms).max(self.model.settled_ms());
        let before: BTreeMap<UserId, u64> =
            self.model.users().map(|who| (who.clone(), self.model.tail(who))).collect();
        let applied = self.node.apply_at(at_ms, commands.clone());
        assert_eq!(applied, self.shadow.apply_at(at_ms, commands.clone()));
        let told_before = self.model.feed_tail();
        let outcomes = self.model.apply(Batch { at_ms, commands });
        self.check_feed(told_before, self.model.now_ms);
        let kinds: Vec<_> = applied.outcomes.iter().map(kind).collect();
        assert_eq!(kinds, outcomes);
        let mut grown: Vec<(UserId, u64)> = applied
            .effects
            .into_iter()
            .filter_map(|effect| match effect {
                Effect::QueueGrew { user, seq } => (!user.is_feed()).then_some((user, seq)),
                Effect::CursorMoved { .. }
                | Effect::DeviceRemoved { .. }
                | Effect::Barred { .. }
                | Effect::Noted { .. } => None,
            })
            .collect();
        grown.sort();
        let tails = self.model.users().map(|who| (who.clone(), self.model.tail(who)));
        let due: Vec<(UserId, u64)> =
            tails.filter(|(who, tail)| *tail > before.get(who).copied().unwrap_or(0)).collect();
        assert_eq!(grown, due);
        assert_eq!(self.node.store.digest(), self.shadow.store.digest());
    }

    /// Compares what the feed says after so many events, all of one batch or of all.
    fn check_feed(&self, after: u64, now_ms: u64) {
        let feed = UserId::feed();
        let mut found: Vec<Item> = Vec::new();
        loop {
            let after = found.last().map_or(after, |last| last.seq);
            let page = self.node.store.queue_page(&feed, after, 100, now_ms).unwrap();
            found.extend(page.items);
            if !page.more {
                break;
            }
        }
        let due = self.model.feed_after(after, now_ms);
        assert!(self.model.has_feed() || due.is_empty());
        // Messages of one conversation come in their order.
        let messages = found.iter().filter_map(|item| match &item.content {
            ItemContent::Message { conversation, message } => Some((conversation, message.seq)),
            _ => None,
        });
        let mut newest = BTreeMap::new();
        for (conversation, seq) in messages {
            assert!(newest.insert(conversation, seq) < Some(seq), "{conversation} at {seq}");
        }
        let sorted = |items: Vec<Item>| {
            let contents = items.into_iter().map(|item| format!("{:?}", plain_item(item).content));
            let mut contents: Vec<_> = contents.collect();
            contents.sort();
            contents
        };
        assert_eq!(sorted(found), sorted(due));
    }

    /// Compares everything that can be asked.
    fn check(&self) {
        let (store, model) = (&self.node.store, &self.model);
        for now_ms in [model.now_ms, model.now_ms + 1_000] {
            for who in model.users() {
                assert_eq!(queue(store, who.as_str(), now_ms), model.queue(who, now_ms));
                check_list(store, model, who, now_ms);
            }
            for id in model.conversation_ids() {
                check_history(store, id, &model.history(id, now_ms), now_ms);
            }
        }
        for who in model.users() {
            let devices = store.devices(who).unwrap();
            let devices: Vec<_> =
                devices.into_iter().map(|(id, record)| (id, record.kind, record.cursor)).collect();
            assert_eq!(devices, model.devices(who));
        }
        for id in model.conversation_ids() {
            let members = store.members(id).unwrap();
            let members: Vec<_> =
                members.iter().map(|(user, member)| (user.clone(), member.role)).collect();
            assert_eq!(members, model.members(id));
        }
        for id in model.conversation_ids() {
            let (_, card) = model.shown_of(id);
            assert_eq!(store.view(|view| view.card(id)).unwrap(), card);
        }
        assert_eq!(store.view(|view| view.eviction()).unwrap(), model.eviction());
        for (about, value) in model.notes() {
            assert_eq!(store.view(|view| view.note(about)).unwrap().as_ref(), Some(value));
        }
        for who in model.users() {
            for other in model.users() {
                let found = store.view(|view| view.relation(who, other)).unwrap();
                assert_eq!(found, model.relation(who, other));
            }
            for id in model.conversation_ids() {
                check_own_view(store, model, who, id);
            }
        }
        self.check_feed(0, model.now_ms);
        let counts = store.counts();
        let main = (counts.users, counts.conversations, counts.messages, counts.references);
        assert_eq!(main, model.counts());
    }

    /// Counts all anew, in the store and in the one that has its first checkpoint only now.
    fn finish(&self) {
        self.check();
        for node in [&self.node, &self.shadow] {
            let (applied, digest) = node.store.digest();
            let counts = node.store.counts();
            assert_eq!(node.store.recount().unwrap(), (applied, digest, counts));
            assert_eq!(node.store.digest(), (applied, digest));
        }
        self.check();
    }
}

/// Compares what a member sees of a conversation, and how it wants it.
fn check_own_view(store: &Store, model: &Model, who: &UserId, id: &ConversationId) {
    let now_ms = model.now_ms;
    let found = store.view(|view| view.conversation_of(who, id, now_ms)).unwrap();
    let is_member = model.members(id).iter().any(|(member, _)| member == who);
    assert_eq!(found.is_some(), is_member);
    let Some(found) = found else { return };
    assert_eq!(found.wishes, model.wishes(who, id));
    let past = model.past(who, id);
    let all = store.view(|view| view.history(id, Some(who), HistoryRange::Newest, 500, now_ms));
    let seqs: Vec<u64> = all.unwrap().messages.iter().map(|message| message.seq).collect();
    let due = model.history(id, now_ms).into_iter().map(|message| message.seq);
    assert_eq!(seqs, due.filter(|seq| *seq > past).collect::<Vec<_>>());
}

fn check_list(store: &Store, model: &Model, who: &UserId, now_ms: u64) {
    let mut listed = Vec::new();
    loop {
        let after = listed.last().map(|last: &Listed| last.id.clone());
        let (page, more) = store.conversations(who, after.as_ref(), 2, now_ms).unwrap();
        assert!(page.len() <= 2);
        listed.extend(page.into_iter().map(|each| Listed {
            id: each.id,
            role: each.role,
            read: each.read,
            tail: each.record.tail,
            unread: each.unread,
            last: each.last.map(plain),
        }));
        if !more {
            break;
        }
    }
    let mut due = model.list(who, now_ms);
    for (due, found) in due.iter_mut().zip(&listed) {
        if (due.unread..=due.unread + model.unnoted(&due.id)).contains(&found.unread) {
            due.unread = found.unread;
        }
    }
    assert_eq!(listed, due);
    check_activity(store, model, who, now_ms);
}

/// The same conversations by newest activity, and whom they are with.
fn check_activity(store: &Store, model: &Model, who: &UserId, now_ms: u64) {
    let mut listed: Vec<Activity> = Vec::new();
    loop {
        let (page, more) = store
            .view(|view| view.conversations_by_activity(who, listed.last(), 2, now_ms))
            .unwrap();
        for (place, summary) in page {
            let members = model.members(&place.id);
            assert_eq!(summary.members, members.len());
            let other = members.iter().map(|(user, _)| user).find(|user| *user != who);
            let direct = summary.record.kind == ConversationKind::Direct;
            assert_eq!(summary.with.as_ref(), direct.then_some(other.unwrap_or(who)));
            listed.push(place);
        }
        if !more {
            break;
        }
    }
    assert!(listed.is_sorted());
    // What was active later comes first, but for what came at one time; then what nothing was ever said in.
    let latest = |place: &Activity| model.newest_activity(who, &place.id);
    let in_order = |two: &[Activity]| {
        let (first, second) = (latest(&two[0]), latest(&two[1]));
        two[0].at_ms == two[1].at_ms || first > second || (first, second) == (None, None)
    };
    assert!(listed.windows(2).all(in_order), "{listed:?}");
    let mut ids: Vec<_> = listed.into_iter().map(|place| place.id).collect();
    ids.sort();
    assert_eq!(ids, model.list(who, now_ms).into_iter().map(|each| each.id).collect::<Vec<_>>());
}

fn check_history(store: &Store, id: &ConversationId, due: &[Message], now_ms: u64) {
    let page = |range, limit| {
        let mut page = store.history(id, range, limit, now_ms).unwrap();
        page.messages = page.messages.into_iter().map(plain).collect();
        page
    };
    let newest = page(HistoryRange::Newest, 5);
    assert_eq!(newest.messages, due[due.len().saturating_sub(5)..]);
    assert_eq!(newest.more, due.len() > 5);
    let mut up: Vec<Message> = Vec::new();
    loop {
        let next = page(HistoryRange::After(up.last().map_or(0, |last| last.seq)), 7);
        up.extend(next.messages);
        if !next.more {
            break;
        }
    }
    assert_eq!(up, due);
    let mut down: Vec<Message> = Vec::new();
    loop {
        let before = down.last().map_or(u64::MAX, |last| last.seq);
        let next = page(HistoryRange::Before(before), 3);
        down.extend(next.messages.into_iter().rev());
        if !next.more {
            break;
        }
    }
    down.reverse();
    assert_eq!(down, due);
}

fn run(mut trio: Trio, steps: Vec<Step>) {
    for step in steps {
        trio.step(step);
    }
    trio.finish();
}

fn memory() -> Box<dyn FnMut() -> Arc<dyn Engine>> {
    Box::new(|| Arc::new(MemoryEngine::new()))
}

/// Engines in a folder of their own each, which go with the closure.
fn on_disk<E: Engine>(
    open: impl Fn(&std::path::Path) -> E + 'static,
) -> Box<dyn FnMut() -> Arc<dyn Engine>> {
    let folder = tempfile::tempdir().unwrap();
    let mut n = 0;
    Box::new(move || {
        n += 1;
        Arc::new(open(&folder.path().join(n.to_string())))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn the_store_does_what_the_model_does(
        steps in steps(40, a_step()),
        dirty_bytes in select(vec![1, 20_000, 200_000, 64 << 20]),
    ) {
        run(Trio::new(dirty_bytes, memory()), steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn so_it_does_in_the_middle_of_a_checkpoint(steps in steps(30, a_step_around())) {
        let pause = Pause::default();
        let fresh = {
            let pause = pause.clone();
            move || Arc::new(PausingEngine::under(&pause)) as Arc<dyn Engine>
        };
        // Under this bound no entry waits for the checkpoint that waits for it.
        let mut trio = Trio::new(64 << 20, Box::new(fresh));
        trio.pause = pause;
        run(trio, steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 30,
        max_shrink_iters: 4000,
        ..ProptestConfig::default()
    })]

    #[test]
    fn so_it_does_over_many_commands(steps in steps(400, a_step())) {
        run(Trio::new(100_000, memory()), steps);
    }

    #[test]
    fn so_it_does_on_sled(steps in steps(30, a_step())) {
        run(Trio::new(20_000, on_disk(|path| SledEngine::open(path).unwrap())), steps);
    }

    #[test]
    fn so_it_does_on_fjall(steps in steps(30, a_step())) {
        run(Trio::new(20_000, on_disk(|path| FjallEngine::open(path).unwrap())), steps);
    }
}
