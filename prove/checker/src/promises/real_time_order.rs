//! Guarantee 8: if A was acknowledged before B was sent, A comes before B in every queue and conversation that they share.
//!
//! *Real-time reorder*: it does not. A scan in sequence order tracks the latest invocation so far: no later message may
//! have completed before it.

use std::collections::HashMap;

use crate::index::{Index, Key, message_of};
use crate::report::Report;

const GUARANTEE: u8 = 8;

/// When a message's first attempt began and when it was first acknowledged.
struct Span {
    begin: usize,
    end: Option<usize>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let spans: HashMap<Key<'_>, Span> = index
        .attempts
        .iter()
        // For a message stored twice, attempts cannot be matched to copies.
        .filter(|(key, _)| index.is_stored_once(**key))
        .filter_map(|(&key, attempts)| {
            let begin = index.calls[*attempts.calls.first()?].begin;
            let end = index.acknowledged(attempts).map(|(_, end)| end).min();
            Some((key, Span { begin, end }))
        })
        .collect();
    for (user, queue) in &index.queues {
        let messages = queue.values().filter_map(|(item, _)| message_of(item));
        let keys = messages.map(|(conversation, message)| index.key(conversation, message));
        check_order(report, &format!("{user}'s queue"), keys, &spans);
    }
    for (conversation, messages) in &index.conversations {
        let keys = messages.values().map(|(message, _)| index.key(conversation, message));
        check_order(report, conversation, keys, &spans);
    }
}

fn check_order<'h>(
    report: &mut Report,
    name: &str,
    keys: impl Iterator<Item = Key<'h>>,
    spans: &HashMap<Key<'_>, Span>,
) {
    let mut latest: Option<(usize, Key<'_>)> = None;
    for key in keys {
        let Some(span) = spans.get(&key) else { continue };
        if let (Some((begin, earlier_key)), Some(end)) = (latest, span.end)
            && end < begin
        {
            let describe = || {
                format!(
                    "in {name}, {}'s {} stands above {}'s {}, which was sent after it was acknowledged",
                    key.0, key.1, earlier_key.0, earlier_key.1
                )
            };
            report.add(GUARANTEE, "real-time reorder", describe, &[span.begin, end, begin]);
        }
        if latest.is_none_or(|(begin, _)| span.begin > begin) {
            latest = Some((span.begin, key));
        }
    }
}
