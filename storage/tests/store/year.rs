//! A long-running workload on a small disk: eviction removes the oldest messages, and writes never stop.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use roost_storage::codec;
use roost_storage::command::{Batch, Command};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::fs::real::RealDisk;
use roost_storage::messages::HistoryRange;
use roost_storage::model::LogPosition;
use roost_storage::queues::ItemContent;
use roost_storage::retention::{EvictStep, Oldest, TrimSearch};
use roost_storage::store::{
    Chore, LogTail, NEWEST_VERSION, Payload, Schedule, Store, StoreOptions,
};

use crate::ageing::DiskWatch;
use crate::evicting::{begin_round, configure_eviction, eviction_step, plan_round, scan_evictable};
use crate::support::*;

const HOUR: u64 = 60 * 60 * 1_000;

/// The workload and the disk size.
struct Workload {
    users: u64,
    messages_a_day: u64,
    days: u64,
    disk_bytes: u64,
}

struct SimulatedNode {
    store: Store,
    index: u64,
}

impl SimulatedNode {
    fn apply(&mut self, at_ms: u64, commands: Vec<Command>) {
        let payload = codec::encode(&Batch { at_ms, commands });
        let position = LogPosition { term: 1, index: self.index };
        let applied = self.store.apply(position, Payload::Batch(&payload)).unwrap();
        assert!(applied.outcomes.iter().all(Result::is_ok), "{:?}", applied.outcomes);
        self.index += 1;
    }

    /// One round of eviction that aims to free `bytes` bytes.
    fn evict(&mut self, at_ms: u64, bytes: u64) {
        let planned = plan_round(&self.store, bytes, at_ms).unwrap();
        self.apply(at_ms, vec![begin_round(&self.store, planned.before_ms)]);
        let mut queues = TrimSearch::for_eviction();
        while !queues.has_ended() {
            let commands = self.store.view(|view| view.overfull(&mut queues, at_ms));
            commands.unwrap().into_iter().for_each(|command| self.apply(at_ms, vec![command]));
        }
        while let commands = scan_evictable(&self.store, at_ms)
            && !commands.is_empty()
        {
            commands.into_iter().for_each(|command| self.apply(at_ms, vec![command]));
        }
        self.apply(at_ms, vec![eviction_step(&self.store, EvictStep::Finish)]);
        self.store.checkpoint().unwrap();
        self.store.reclaim().unwrap();
    }

    fn oldest(&self) -> Oldest {
        self.store.view(|view| view.oldest()).unwrap()
    }
}

fn simulate(Workload { users, messages_a_day, days, disk_bytes }: Workload) {
    let folder = tempfile::tempdir().unwrap();
    let engine = Arc::new(
        FjallEngine::with_small_tables(&folder.path().join("engine")).unwrap().without_thread(),
    );
    let real = Arc::new(RealDisk::open(folder.path().to_owned()).unwrap());
    let options = StoreOptions { dirty_bytes: 64 << 20, ..StoreOptions::default() };
    let store = Store::open(real, Path::new("state"), engine.clone(), options).unwrap();
    let mut node = SimulatedNode { store, index: 0 };
    let name = |n: u64| format!("u{n}");
    node.apply(HOUR, vec![activate_version(NEWEST_VERSION)]);
    node.apply(HOUR, vec![configure_eviction(Some(true), None)]);
    let groups = users / 10;
    for n in 0..groups {
        let members: Vec<String> = (0..10).map(|m| name(n * 10 + m)).collect();
        let members: Vec<&str> = members.iter().map(String::as_str).collect();
        node.apply(HOUR, vec![group(members[0], &members, &format!("g{n}"))]);
    }
    let (mut sent, mut peak, mut rng_state) = (0_u64, 0, 1_u64);
    let mut sent_by_hour: VecDeque<(u64, u64)> = VecDeque::new();
    let (mut schedule, watch) =
        (Schedule::new(u64::MAX, u64::MAX), DiskWatch::start(folder.path()));
    for hour in 2..2 + days * 24 {
        let at_ms = hour * HOUR;
        // Without the leader's clock report, nothing would expire.
        node.apply(at_ms, vec![Command::Clock { shared: true, ran_ms: HOUR }]);
        let mut left = messages_a_day / 24;
        while left > 0 {
            let batch_len = left.min(64);
            let sends = (0..batch_len).map(|_| {
                sent += 1;
                rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                // Poorly compressible text.
                let body =
                    format!("{sent} {rng_state:x}{:x}{:x}", rng_state.rotate_left(7), !rng_state)
                        .repeat(3);
                let user = (rng_state >> 33) % users;
                send(&name(user), &format!("g-0-{:x}", user / 10 + 1), &sent.to_string(), &body)
            });
            let sends = sends.collect();
            node.apply(at_ms, sends);
            left -= batch_len;
        }
        sent_by_hour.push_back((at_ms, sent));
        let (now, log) = (Duration::from_millis(at_ms), LogTail { entries: 1, bytes: 0 });
        let chore = schedule.next(&node.store, now, log, false).expect("one is due each hour");
        node.store.checkpoint().unwrap();
        schedule.checkpointed(now);
        if let Chore::Reclaim(goal) = chore {
            node.store.reclaim_for(goal).unwrap();
        }
        engine.await_compaction().unwrap();
        let used = watch.peak_bytes();
        peak = peak.max(used);
        assert!(used <= disk_bytes, "{used} bytes in hour {hour}, after {sent} messages");
        let stored = node.store.tier_stats().cold_bytes;
        if stored >= disk_bytes * 7 / 10 {
            node.evict(at_ms, stored - disk_bytes * 55 / 100);
        }
    }
    let now_ms = (1 + days * 24) * HOUR;
    let before_ms = node.oldest().before_ms;
    println!(
        "{sent} messages, {peak} bytes at most, {} at the end; the last {} hours are there",
        disk_usage(folder.path()),
        (now_ms - before_ms) / HOUR
    );
    assert!(before_ms > 24 * HOUR, "more was written than there is room for");
    assert!(now_ms - before_ms > 24 * HOUR, "at least a day is retained");
    // Devices read exactly the messages since the cutoff.
    let evicted = sent_by_hour.iter().take_while(|(at_ms, _)| *at_ms < before_ms).last().unwrap().1;
    assert_eq!(node.store.counts().messages, sent - evicted);
    for group in [1, groups / 2, groups] {
        let id = conversation(&format!("g-0-{group:x}"));
        let page = node.store.history(&id, HistoryRange::After(0), 1, now_ms).unwrap();
        assert!(page.messages[0].at_ms >= before_ms);
        let who = user(&name((group - 1) * 10 + 3));
        let bounds = node.store.queue_bounds(&who).unwrap();
        let page = node.store.queue_page(&who, bounds.head - 1, 1, now_ms).unwrap();
        let ItemContent::Message { message, .. } = &page.items[0].content else {
            panic!("{page:?}")
        };
        assert!(message.at_ms >= before_ms);
    }
    let (position, digest) = node.store.digest();
    assert_eq!(node.store.recount().unwrap(), (position, digest, node.store.counts()));
}

#[test]
fn weeks_on_a_tiny_disk() {
    simulate(Workload { users: 200, messages_a_day: 24_000, days: 14, disk_bytes: 24 << 20 });
}

/// A nightly test of the manual's example deployment with 2,000 users.
#[test]
#[ignore = "it takes many minutes"]
fn a_year_on_two_gigabytes() {
    simulate(Workload { users: 2_000, messages_a_day: 96_000, days: 365, disk_bytes: 2 << 30 });
}
