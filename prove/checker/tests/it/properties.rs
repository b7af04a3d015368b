//! A correct run passes for every seed, and fails once one item is corrupted.

use proptest::prelude::*;
use roost_checker::{Answer, History, Verdict, check};
use roost_protocol::{Item, ItemContent};

use crate::service::history;
use crate::support::{Script, item, send, sent};

/// A way to corrupt a page.
#[derive(Debug, Clone, Copy)]
enum Corruption {
    /// An item is missing, the last one too: a page says whether there is more.
    Drop,
    /// An item is duplicated at the next position.
    Duplicate,
    /// Two items swap contents.
    Swap,
    /// All sequences from one item on are incremented.
    Shift,
    /// A message body is altered.
    Body,
}

fn corrupt(items: &mut Vec<Item>, at: usize, how: Corruption) {
    let at = at % items.len();
    match how {
        Corruption::Drop => {
            items.remove(at);
        }
        Corruption::Duplicate => {
            let again = items[at].clone();
            items.insert(at, again);
            for (n, item) in items.iter_mut().enumerate().skip(at) {
                item.seq = n as u64 + 1;
            }
        }
        Corruption::Swap => {
            let other = (at + 1) % items.len();
            let content = items[at].content.clone();
            items[at].content = std::mem::replace(&mut items[other].content, content);
        }
        Corruption::Shift => items[at..].iter_mut().for_each(|item| item.seq += 1),
        Corruption::Body => {
            if let ItemContent::Message { message, .. } = &mut items[at].content {
                message.body = "spoilt".into();
            }
        }
    }
}

/// The responses with at least two items, including the final reads.
fn pages(history: &mut History) -> Vec<&mut Vec<Item>> {
    let answers = history.events.iter_mut().filter_map(|event| event.answer.as_mut());
    let items = answers.filter_map(|answer| match answer {
        // A page that begins at 1, so that indexes and sequences agree.
        Answer::Items { items, .. } if items.len() > 1 && items[0].seq == 1 => Some(items),
        _ => None,
    });
    items.collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_sound_run_is_valid(seed: u64) {
        let history = history(seed, 300);
        let report = check(&history);
        prop_assert_eq!(report.verdict(), Verdict::Valid, "{}", report.text(&history));
    }

    #[test]
    fn a_corrupted_run_is_detected(
        seed: u64,
        page: prop::sample::Index,
        at: usize,
        how in prop::sample::select(
            vec![Corruption::Drop, Corruption::Duplicate, Corruption::Swap, Corruption::Shift, Corruption::Body]
        ),
    ) {
        let mut history = history(seed, 300);
        let mut pages = pages(&mut history);
        let page = page.get_mut(&mut pages);
        corrupt(page, at, how);
        let report = check(&history);
        prop_assert_eq!(report.verdict(), Verdict::Invalid);
    }
}

#[test]
fn a_long_history_can_be_checked() {
    // A quadratic check would time out here.
    let mut script = Script::default();
    let sends = 40_000;
    for seq in 1..=sends {
        script.call(1, send(&seq.to_string()), sent(seq));
    }
    for user in ["alice", "bob"] {
        let items = (1..=sends).map(|seq| item(seq, &seq.to_string(), seq)).collect();
        script.drain(1, user, items);
    }
    assert_eq!(script.report().verdict(), Verdict::Valid);
}
