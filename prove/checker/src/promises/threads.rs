//! Guarantees 2 and 20, for threads: a thread has exactly its replies.
//!
//! *Foreign reply*: a page of a thread has a message that is not its next reply. *Missing reply*: it omits one without a
//! cause. *Wrong reply count*: the first message counts more replies than there may be, or fewer than there must be.

use std::collections::HashMap;

use roost_protocol::Message;

use crate::history::{Answer, Op, Stage};
use crate::index::causes::{Location, Miss};
use crate::index::{Call, Index, Position, SeenMessages};
use crate::report::Report;

/// A send into a thread that may have taken effect.
struct Reply {
    begin: usize,
    /// Its sequence, if anybody learned it.
    seq: Option<u64>,
    /// The applied index from which it shows, if it was acknowledged.
    applied: Option<u64>,
}

/// The replies to each message.
type Threads<'h> = HashMap<Position<'h>, Vec<Reply>>;

impl Reply {
    fn is_visible_at(&self, applied: u64) -> bool {
        self.applied.is_some_and(|visible_from| visible_from <= applied)
    }
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let threads = threads(index);
    for call in &index.calls {
        check_page(index, report, &threads, call);
    }
    for seen in &index.histories {
        for message in seen.messages {
            let replies = threads.get(&(seen.conversation, message.seq));
            check_reply_count(index, report, seen, message, replies.map_or(&[], Vec::as_slice));
        }
    }
}

fn threads<'h>(index: &Index<'h>) -> Threads<'h> {
    let mut threads = Threads::new();
    for (key, attempts) in &index.attempts {
        let mut calls = attempts.calls.iter().map(|&at| &index.calls[at]);
        if let Some(first) = calls.find(|call| call.stage != Stage::Fail)
            && let Op::Send { conversation: Some(conversation), extras: Some(extras), .. } =
                first.op
            && let Some(root) = extras.thread
        {
            let position = index.positions.get(key).and_then(|all| all.keys().next());
            let applied = index.acknowledged(attempts).find_map(|(call, _)| match call.answer {
                Some(Answer::Sent { applied, .. }) => Some(*applied),
                _ => None,
            });
            let reply = Reply { begin: first.begin, seq: position.map(|(_, seq)| *seq), applied };
            threads.entry((conversation, root)).or_default().push(reply);
        }
    }
    threads
}

fn check_page<'h>(index: &Index<'h>, report: &mut Report, threads: &Threads<'h>, call: &Call<'h>) {
    let (
        Op::Thread { user, conversation, root, after },
        Some(Answer::Messages { messages, more, applied }),
        Some(event),
    ) = (call.op, call.answer, call.end)
    else {
        return;
    };
    let mut last = *after;
    for message in messages {
        if message.thread != Some(*root) || message.seq <= last {
            let describe =
                || format!("thread {root} of {conversation} has {} after {last}", message.seq);
            report.add(2, "foreign reply", describe, &[call.begin, event]);
        }
        last = message.seq;
    }
    let miss = Miss { event, reader: Some(user), location: Location::History };
    for reply in threads.get(&(conversation.as_str(), *root)).into_iter().flatten() {
        if let Some(seq) = reply.seq.filter(|seq| seq > after)
            && (seq < last || !more && reply.is_visible_at(*applied))
            && !messages.iter().any(|message| message.seq == seq)
            && index.explain((conversation, seq), miss).is_err()
        {
            let describe = || format!("thread {root} of {conversation} lacks reply {seq}");
            report.add(20, "missing reply", describe, &[reply.begin, call.begin, event]);
        }
    }
}

fn check_reply_count<'h>(
    index: &Index<'h>,
    report: &mut Report,
    seen: &SeenMessages<'h>,
    root: &Message,
    replies: &[Reply],
) {
    let SeenMessages { conversation, event, applied, .. } = *seen;
    let is_recalled = |seq| {
        let changes = index.changes.messages.get(&(conversation, seq));
        changes.is_some_and(|changes| {
            changes.recalls.iter().any(|recall| recall.is_visible_at(applied))
        })
    };
    let is_kept = |seq| !index.may_be_absent((conversation, seq), None, event);
    let max = replies.iter().filter(|it| it.begin < event && !it.seq.is_some_and(is_recalled));
    let min = replies.iter().filter(|it| it.is_visible_at(applied) && it.seq.is_some_and(is_kept));
    let (possible, reported) = (min.count() as u64..=max.count() as u64, root.reply_count);
    if !possible.contains(&reported) {
        let describe = || {
            format!(
                "message {} of {conversation} has {reported} replies, not {possible:?}",
                root.seq
            )
        };
        report.add(2, "wrong reply count", describe, &[event]);
    }
}
