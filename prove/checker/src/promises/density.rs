//! Guarantee 4: sequences have no gaps.
//!
//! *Gap*: in the final read a queue lacks a sequence between its head and its tail, or a conversation lacks one below
//! the newest message that anybody saw, and nothing removed it.

use std::collections::{BTreeSet, HashMap};

use crate::history::{Answer, Op};
use crate::index::causes::{Location, Miss, Unexplained};
use crate::index::{Index, Position};
use crate::report::Report;

const GUARANTEE: u8 = 4;
const ANOMALY: &str = "gap";

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for (user, final_reads) in &index.final_reads {
        for (node, final_read) in
            final_reads.iter().filter(|(_, final_read)| final_read.is_complete)
        {
            let mut expected = final_read.head.max(1);
            for &seq in final_read.seqs.range(final_read.head..) {
                if seq > expected {
                    let describe =
                        || format!("{user}'s queue on node {node} lacks {expected} to {}", seq - 1);
                    report.add(GUARANTEE, ANOMALY, describe, &[final_read.event]);
                }
                expected = seq + 1;
            }
            if expected <= final_read.tail {
                let describe = || {
                    format!(
                        "{user}'s queue on node {node} ends at {} of {}",
                        expected - 1,
                        final_read.tail
                    )
                };
                report.add(GUARANTEE, ANOMALY, describe, &[final_read.event]);
            }
        }
    }
    check_conversations(index, report);
}

/// Checks the conversations that were read to the end.
fn check_conversations(index: &Index<'_>, report: &mut Report) {
    for (conversation, read) in final_histories(index) {
        let seen = index.conversations.get(conversation).and_then(|all| all.last_key_value());
        let Some((&newest, &(_, observation))) = seen else { continue };
        if let Some(seq) = (1..=newest).find(|seq| read.lacks(index, (conversation, *seq))) {
            let describe = || format!("{conversation} lacks {seq} of {newest}");
            report.add(GUARANTEE, ANOMALY, describe, &[observation, read.event]);
        }
    }
}

/// The final reads of one conversation.
#[derive(Default)]
pub(super) struct FinalHistory<'h> {
    seqs: BTreeSet<u64>,
    reader: &'h str,
    /// The event index of the last page.
    pub(super) event: usize,
}

impl<'h> FinalHistory<'h> {
    /// Whether a message is not there, and nothing explains it.
    pub(super) fn lacks(&self, index: &Index<'h>, position: Position<'h>) -> bool {
        let miss =
            Miss { event: self.event, reader: Some(self.reader), location: Location::History };
        !self.seqs.contains(&position.1)
            && matches!(index.explain(position, miss), Err(Unexplained::NoCause))
    }
}

pub(super) fn final_histories<'h>(index: &Index<'h>) -> HashMap<&'h str, FinalHistory<'h>> {
    let mut all: HashMap<&str, FinalHistory<'_>> = HashMap::new();
    for call in &index.calls {
        if let (Op::History { user, conversation, last: true, .. }, Some(end)) = (call.op, call.end)
            && let Some(Answer::Messages { messages, .. }) = call.answer
        {
            let read = all.entry(conversation).or_default();
            read.seqs.extend(messages.iter().map(|message| message.seq));
            (read.reader, read.event) = (user, end);
        }
    }
    all
}
