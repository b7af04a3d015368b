//! Records read by common queries, at one size and at ten times that: in memory, after a checkpoint, and after a
//! restart. The first request after a start builds its summary (decision 9); those that follow are measured.

use roost_storage::Fault;
use roost_storage::command::{Attempt, Command};
use roost_storage::conversations::{Activity, ConversationKind, Prefix};
use roost_storage::messages::{
    ENDINGS_BLOCK, Extras, HistoryRange, MAX_BODY_BYTES, PostRequest, Target, Tone,
};
use roost_storage::store::{NEWEST_VERSION, View};
use roost_storage::users::Reading;

use crate::support::*;
use crate::threads::post;

fn count_reads<T>(node: &Node, query: impl FnOnce(&View<'_>) -> Result<T, Fault>) -> (u64, T) {
    let before = node.store.records_read();
    let answer = node.store.view(query).unwrap();
    (node.store.records_read() - before, answer)
}

/// Measures both sizes in each tier, and limits the ratio of their costs.
fn assert_cost_ratio(
    size: usize,
    max_ratio: u64,
    fill: impl Fn(&mut Node, usize),
    measure: impl Fn(&mut Node, usize) -> u64,
) {
    let costs = [size, 10 * size].map(|size| {
        let mut node = Node::new();
        node.run_at(1_000, activate_version(NEWEST_VERSION)).unwrap();
        fill(&mut node, size);
        let in_memory = measure(&mut node, size);
        node.store.checkpoint().unwrap();
        let checkpointed = measure(&mut node, size);
        node.reopen();
        [in_memory, checkpointed, measure(&mut node, size)]
    });
    let [small, large] = costs;
    assert!(small.iter().zip(large).all(|(small, large)| large <= small * max_ratio), "{costs:?}");
}

/// A shop with `size` conversations, each with an unread message.
fn fill_shop(node: &mut Node, size: usize) {
    for n in 0..size {
        node.run_at(1_000 + n as u64, send_to(&format!("u{n}"), "shop", "0", "x")).unwrap();
    }
}

#[test]
fn the_unread_total_reads_only_what_changed() {
    assert_cost_ratio(200, 1, fill_shop, |node, _| {
        let total = |node: &Node| count_reads(node, |view| view.unread_in_all(&user("shop"), 0));
        let (_, before) = total(node);
        node.run(send_to("u7", "shop", &node.log.len().to_string(), "x")).unwrap();
        let (read, after) = total(node);
        assert_eq!(after, before + 1);
        read
    });
}

#[test]
fn the_first_page_by_activity_is_cheap_at_once_and_the_whole_list_is_linear() {
    let list = |node: &Node, pages: usize| {
        let mut listed: Vec<Activity> = Vec::new();
        let read = (0..pages).map(|_| {
            let (read, (page, _)) = count_reads(node, |view| {
                view.labelled_by_activity((&user("shop"), None), listed.last(), 20, 0)
            });
            listed.extend(page.into_iter().map(|(position, _)| position));
            read
        });
        let read = read.sum::<u64>();
        assert!(listed.len() == 20 * pages && listed.is_sorted());
        read
    };
    assert_cost_ratio(300, 1, fill_shop, |node, _| list(node, 1));
    assert_cost_ratio(300, 12, fill_shop, |node, size| list(node, size / 20));
}

#[test]
fn pages_by_activity_skip_nothing_after_the_oldest_conversation_was_left() {
    let mut node = Node::new();
    node.run_at(1, activate_version(NEWEST_VERSION)).unwrap();
    let oldest = node.group("shop", &[]);
    fill_shop(&mut node, 10);
    let list = |node: &Node, size: usize| {
        let mut listed: Vec<Activity> = Vec::new();
        loop {
            let (_, (page, more)) = count_reads(node, |view| {
                view.labelled_by_activity((&user("shop"), None), listed.last(), size, 0)
            });
            listed.extend(page.into_iter().map(|(position, _)| position));
            if !more {
                return listed;
            }
        }
    };
    // An empty direct conversation has no queue item, so it takes the time of the oldest conversation that has one.
    for n in 0..10 {
        node.run_at(2_000, create(&format!("v{n}"), ConversationKind::Direct, &["shop"], "0"))
            .unwrap();
    }
    assert_eq!(list(&node, 50).len(), 21);
    node.run(leave("shop", &oldest)).unwrap();
    let cached = list(&node, 1);
    assert_eq!(cached.len(), 20);
    node.reopen();
    assert_eq!(cached, list(&node, 1));
}

#[test]
fn a_cached_order_by_activity_equals_a_new_one_after_the_clock_was_ahead() {
    let mut node = Node::new();
    node.run_at(1, activate_version(NEWEST_VERSION)).unwrap();
    for n in 0..=10 {
        let at_ms = if n < 10 { 4_000_000_000 + n } else { 2_000 };
        node.run_at(at_ms, create("shop", ConversationKind::Group, &[], &n.to_string())).unwrap();
    }
    let list = |node: &Node| {
        let (_, (page, _)) =
            count_reads(node, |view| view.labelled_by_activity((&user("shop"), None), None, 50, 0));
        page.into_iter().map(|(position, _)| position).collect::<Vec<_>>()
    };
    let newest = list(&node).pop().unwrap();
    assert_eq!(newest.at_ms.0, 2_000);
    node.run_at(3_000, leave("shop", newest.id.as_str())).unwrap();
    let cached = list(&node);
    assert!(cached[0].at_ms.0 > 3_000);
    node.reopen();
    assert_eq!(cached, list(&node));
}

#[test]
fn history_and_the_list_pass_over_ended_messages() {
    let fill = |node: &mut Node, size: usize| {
        let id = node.group("ann", &["bob"]);
        node.apply_at(0, (0..60).map(|n| send("ann", &id, &format!("s{n}"), "stays")).collect());
        let post = |n: usize, ttl_ms, tone| Command::Post {
            user: user("ann"),
            client_id: client_id(&n.to_string()),
            attempt: Attempt(1),
            asked: None,
            payload: PostRequest::Message {
                target: Target::Conversation(conversation(&id)),
                body: "goes".into(),
                content_type: None,
                ttl_ms,
                extras: Extras { tone, ..Extras::default() },
            },
        };
        let ending = (0..size).flat_map(|n| match n % 3 {
            0 => vec![post(n, Some(5), Tone::Normal)],
            1 => vec![post(n, Some(5), Tone::Silent)],
            _ => vec![
                post(n, None, Tone::Normal),
                recall("ann", &id, 61 + n as u64, &format!("r{n}")),
            ],
        });
        for batch in ending.collect::<Vec<_>>().chunks(1_000) {
            assert!(node.apply_at(0, batch.to_vec()).outcomes.iter().all(Result::is_ok));
        }
        node.run(send("ann", &id, "last", "stays")).unwrap();
        node.run(recall("ann", &id, 61 + size as u64, "not the last")).unwrap();
    };
    assert_cost_ratio(4 * ENDINGS_BLOCK as usize, 1, fill, |node, _| {
        let (id, now_ms) = (conversation("g-0-1"), 2_000);
        let screen = |view: &View<'_>| {
            let newest = view.history(&id, None, HistoryRange::Newest, 50, now_ms)?;
            let after = view.history(&id, None, HistoryRange::After(55), 50, now_ms)?;
            let listed = view.conversations(&user("bob"), None, 10, now_ms)?.0.remove(0);
            Ok((
                newest.messages.len(),
                after.messages.len(),
                listed.unread,
                listed.last.map(|it| it.seq),
            ))
        };
        count_reads(node, screen);
        let (read, shown) = count_reads(node, screen);
        assert_eq!(shown, (50, 5, 60, Some(60)));
        read
    });
}

#[test]
fn long_runs_of_messages_are_counted_exactly_while_they_end() {
    let mut node = Node::new();
    node.run_at(1_000, activate_version(NEWEST_VERSION)).unwrap();
    fill_shop(&mut node, 20);
    let (id, count) = (node.group("ann", &["shop"]), 6 * ENDINGS_BLOCK);
    let began_ms = node.store.now_ms();
    // Two blocks expire at once, two gradually, and two never.
    let ttl_of =
        |seq: u64| [Some(100), Some(200 + seq), None][(seq / ENDINGS_BLOCK / 2) as usize % 3];
    for seq in 1..=count {
        let mut command = send("ann", &id, &seq.to_string(), "x");
        if let Command::Send { ttl_ms, .. } = &mut command {
            *ttl_ms = ttl_of(seq);
        }
        node.run(command).unwrap();
    }
    let (mut read_to, mut recalled) = (0, Vec::new());
    for (turn, later_ms) in [0, 99, 100, 2_500, 99, 3_300, 9_000, 3_000].into_iter().enumerate() {
        let is_shown =
            |seq: &u64| ttl_of(*seq).is_none_or(|ms| ms > later_ms) && !recalled.contains(seq);
        let (id, now_ms) = (conversation(&id), began_ms + later_ms);
        let (_, total) = count_reads(&node, |view| view.unread_in_all(&user("shop"), now_ms));
        assert_eq!(total, 20 + (read_to + 1..=count).filter(is_shown).count() as u64, "{later_ms}");
        let page = node.store.history(&id, HistoryRange::After(0), 3, now_ms).unwrap();
        assert!(page.messages.iter().map(|it| it.seq).eq((1..).filter(is_shown).take(3)));
        recalled.push(4_200 + turn as u64);
        read_to += 150;
        node.run(recall("ann", id.as_str(), 4_200 + turn as u64, &format!("r{turn}"))).unwrap();
        node.run(read("shop", id.as_str(), read_to)).unwrap();
        node.store.checkpoint().unwrap();
    }
}

#[test]
fn pages_of_a_thread_and_of_the_lists_read_only_their_own_entries() {
    let fill = |node: &mut Node, size: usize| {
        let id = node.group("alice", &[]);
        node.run(send("alice", &id, "root", "x")).unwrap();
        for n in 0..size {
            post(node, &id, None, Extras { thread: Some(1), ..Extras::default() }).unwrap();
            node.run(send("alice", &id, &format!("between {n}"), "x")).unwrap();
            node.group(&format!("u{n}"), &[]);
        }
    };
    assert_cost_ratio(100, 1, fill, |node, _| {
        let id = conversation("g-0-1");
        let (read, ()) = count_reads(node, |view| {
            for range in [HistoryRange::Newest, HistoryRange::After(0)] {
                assert_eq!(view.thread((&id, 1), None, range, 10, 0)?.messages.len(), 10);
            }
            assert_eq!(view.list_users(Prefix::Id("u"), &[], 10)?.ids.len(), 10);
            assert_eq!(view.list_conversations(Prefix::Name("a n"), &[], 10)?.ids.len(), 10);
            Ok(())
        });
        read
    });
}

#[test]
fn an_export_holds_few_long_messages_at_a_time() {
    let mut node = Node::new();
    let body = "x".repeat(MAX_BODY_BYTES);
    for n in 0..50 {
        node.run(send_to("ann", "bob", &n.to_string(), &body)).unwrap();
    }
    let (mut reading, mut parts) = (Reading::default(), Vec::new());
    while let Some(part) = count_reads(&node, |view| view.writings(&user("ann"), &mut reading, 0)).1
    {
        parts.push(part.messages.len());
    }
    assert!(parts.iter().sum::<usize>() == 50 && parts.iter().all(|len| *len <= 16), "{parts:?}");
}
