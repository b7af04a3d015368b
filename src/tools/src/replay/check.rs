//! Verifies one queue against the ledger, and counts mismatches.
//!
//! For a member of days D₁ … Dₙ the queue must hold: sequences without a gap; for each day the join and every
//! acknowledged message exactly once, ascending, with the acknowledged text and sender; nothing else of these
//! conversations; and over all days, no message after one that was sent only when it was already acknowledged (real-time
//! order). Items of other conversations, from other users of the cluster, are counted and otherwise left alone. At full
//! size, messages also have what was added to them, and each reaction has one item, in order, between its message and
//! the day's next one.

use std::collections::HashMap;

use super::full_size::{Extras, FullSizeFields};
use super::ledger::Ledger;
use super::trace::Trace;

/// Maximum faults that are described one by one.
const MAX_EXAMPLES: usize = 10;

/// One item of a queue.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SeenItem<'a> {
    /// Its sequence.
    pub(crate) seq: u64,
    pub(crate) content: Content<'a>,
}

/// An item's content.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Content<'a> {
    /// A message.
    Message {
        /// Its conversation.
        conversation: &'a str,
        /// Its sequence there.
        seq: u64,
        sender: &'a str,
        body: &'a str,
        client_id: &'a str,
        /// Its data, mentions and reactions.
        extras: Extras<'a>,
    },
    /// A member reacted.
    Reaction {
        conversation: &'a str,
        /// To which message.
        seq: u64,
        user: &'a str,
        /// The reaction.
        text: &'a str,
    },
    /// A member joined.
    Joined { conversation: &'a str, user: &'a str },
    /// Anything else.
    Other {
        /// Its conversation, if it names one.
        conversation: Option<&'a str>,
    },
}

/// Mismatches, by kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Faults {
    /// Acknowledged messages, reactions and joins that are not in a queue.
    pub(crate) lost: u64,
    /// Messages, reactions and joins that are in a queue more than once.
    pub(crate) duplicated: u64,
    /// Messages and reactions that precede an earlier one.
    pub(crate) out_of_order: u64,
    /// Items of the replay's conversations that nobody sent.
    pub(crate) unexpected: u64,
    /// Messages whose text, sender, client ID, `data`, mentions or reactions differ from what was acknowledged.
    pub(crate) altered: u64,
    /// Gaps in a queue's sequence numbers.
    pub(crate) gaps: u64,
    /// Sample descriptions, with only IDs and numbers.
    pub(crate) examples: Vec<String>,
}

impl Faults {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds another queue's faults.
    pub(crate) fn add(&mut self, other: Self) {
        self.lost += other.lost;
        self.duplicated += other.duplicated;
        self.out_of_order += other.out_of_order;
        self.unexpected += other.unexpected;
        self.altered += other.altered;
        self.gaps += other.gaps;
        let capacity = MAX_EXAMPLES.saturating_sub(self.examples.len());
        self.examples.extend(other.examples.into_iter().take(capacity));
    }
}

/// The check's progress through one conversation.
#[derive(Debug, Default)]
struct Progress {
    joined: u32,
    /// The highest sequence so far.
    last: u64,
    /// A bitmap of the day's acknowledged messages that were seen.
    seen: Vec<u64>,
    /// Which reactions were seen, a bit each, by their message's sequence.
    reacted: HashMap<u64, u64>,
}

/// The check of one queue.
#[derive(Debug)]
pub(crate) struct QueueCheck<'a> {
    trace: &'a Trace,
    ledger: &'a Ledger,
    prefix: &'a str,
    user: u32,
    progress: HashMap<u32, Progress>,
    /// The highest queue sequence so far; none before the first item.
    last: Option<u64>,
    /// The latest send start time among the messages seen so far.
    latest_start_us: u64,
    items: u64,
    faults: Faults,
}

impl<'a> QueueCheck<'a> {
    /// Starts checking a user's queue. `prefix` is the client ID prefix.
    pub(crate) fn new(trace: &'a Trace, ledger: &'a Ledger, prefix: &'a str, user: u32) -> Self {
        let progress = ledger.days_of(user).iter().map(|day| {
            let words = ledger.day_records[*day as usize].acknowledged.len().div_ceil(64);
            (*day, Progress { seen: vec![0; words], ..Progress::default() })
        });
        let progress = progress.collect();
        let faults = Faults::default();
        Self {
            trace,
            ledger,
            prefix,
            user,
            progress,
            last: None,
            latest_start_us: 0,
            items: 0,
            faults,
        }
    }

    /// Checks the next item.
    pub(crate) fn item(&mut self, item: SeenItem<'_>) {
        self.items += 1;
        let dense = match self.last {
            None => item.seq >= 1,
            Some(last) => item.seq == last + 1,
        };
        if !dense {
            self.faults.gaps += 1;
            let before = self.last.unwrap_or(0);
            self.example(format_args!("sequence {} follows {before}", item.seq));
        }
        self.last = Some(item.seq);
        match item.content {
            Content::Message { conversation, seq, sender, body, client_id, extras } => {
                if let Some(day) = self.ledger.day(conversation) {
                    self.message(item.seq, day, seq, (sender, body, client_id), extras);
                }
            }
            Content::Reaction { conversation, seq, user, text } => {
                if let Some(day) = self.ledger.day(conversation) {
                    self.reaction(item.seq, day, seq, (user, text));
                }
            }
            Content::Joined { conversation, user } => {
                if let Some(day) = self.ledger.day(conversation) {
                    self.joined(item.seq, day, user);
                }
            }
            Content::Other { conversation: Some(conversation) }
                if self.ledger.day(conversation).is_some() =>
            {
                self.unexpected(item.seq);
            }
            Content::Other { .. } => {}
        }
    }

    /// Ends the check; `head` and `tail` are the queue's ends.
    pub(crate) fn finish(mut self, head: u64, tail: u64) -> (u64, Faults) {
        let last = self.last.unwrap_or(0);
        if last != tail || tail.saturating_sub(head) + 1 != self.items && self.items > 0 {
            self.faults.gaps += 1;
            let items = self.items;
            self.example(format_args!(
                "{items} items up to {last}, but the ends are {head} and {tail}"
            ));
        }
        let (mut lost, mut lost_reactions) = (Vec::new(), Vec::new());
        for (day, progress) in &self.progress {
            if progress.joined == 0 {
                lost.push((*day, 0));
            }
            let page = &self.ledger.day_records[*day as usize];
            for (index, entry) in page.acknowledged.iter().enumerate() {
                if progress.seen[index / 64] & 1 << (index % 64) == 0 {
                    lost.push((*day, entry.seq));
                }
                let added =
                    FullSizeFields::to(self.trace, *day as usize, entry.message_index as usize);
                for (index, (by, _)) in added.reactions().enumerate() {
                    let reacted = progress.reacted.get(&entry.seq).copied().unwrap_or(0);
                    if reacted & 1 << index == 0 && added.notifies(self.user, by) {
                        lost_reactions.push((*day, entry.seq));
                    }
                }
            }
        }
        lost.sort_unstable();
        self.faults.lost += lost.len() as u64;
        for (day, seq) in lost.into_iter().take(MAX_EXAMPLES) {
            let conversation = &self.ledger.day_records[day as usize].conversation;
            match seq {
                0 => self.example(format_args!("the join to {conversation} is lost")),
                seq => self.example(format_args!("message {seq} of {conversation} is lost")),
            }
        }
        self.faults.lost += lost_reactions.len() as u64;
        if let Some((day, seq)) = lost_reactions.into_iter().min() {
            let conversation = &self.ledger.day_records[day as usize].conversation;
            self.example(format_args!("a reaction to message {seq} of {conversation} is lost"));
        }
        (self.items, self.faults)
    }

    fn message(
        &mut self,
        at: u64,
        day: u32,
        seq: u64,
        (sender, body, client_id): (&str, &str, &str),
        extras: Extras<'_>,
    ) {
        let page = &self.ledger.day_records[day as usize];
        let line = client_id.strip_prefix(self.prefix).and_then(|rest| rest.strip_prefix('-'));
        let line: Option<u64> = line.and_then(|line| line.parse().ok());
        let (Some(index), Some(progress)) = (page.find(seq), self.progress.get_mut(&day)) else {
            // An earlier replay of the same trace may have had a higher limit.
            let beyond = self.trace.first_omitted_line.is_some_and(|first_omitted_line| {
                line.is_some_and(|line| line >= first_omitted_line)
            });
            if !beyond {
                self.unexpected(at);
            }
            return;
        };
        let (word, bit) = (index / 64, 1 << (index % 64));
        let duplicated = progress.seen[word] & bit != 0;
        let behind = seq < progress.last;
        progress.seen[word] |= bit;
        progress.last = progress.last.max(seq);

        let entry = page.acknowledged[index];
        let trace_message = &self.trace.days[day as usize].messages[entry.message_index as usize];
        let same_id = line == Some(trace_message.line);
        if !same_id
            || sender != self.trace.users[trace_message.user as usize]
            || body != self.trace.text(trace_message)
            || !FullSizeFields::to(self.trace, day as usize, entry.message_index as usize)
                .matches_extras(extras)
        {
            self.faults.altered += 1;
            self.example(format_args!(
                "item {at} is not message {seq} of {} as acknowledged",
                page.conversation
            ));
        }
        let too_late = entry.acknowledged_us < self.latest_start_us;
        self.latest_start_us = self.latest_start_us.max(entry.started_us);
        if duplicated {
            self.faults.duplicated += 1;
            self.example(format_args!(
                "item {at} duplicates message {seq} of {}",
                page.conversation
            ));
        } else if behind || too_late {
            self.faults.out_of_order += 1;
            self.example(format_args!(
                "item {at}, message {seq} of {}, comes too late",
                page.conversation
            ));
        }
    }

    fn reaction(&mut self, at: u64, day: u32, seq: u64, (user, text): (&str, &str)) {
        let (trace, page) = (self.trace, &self.ledger.day_records[day as usize]);
        let (Some(index), Some(progress)) = (page.find(seq), self.progress.get_mut(&day)) else {
            // Past `--limit`, only the message itself is checked.
            if trace.first_omitted_line.is_none() {
                self.unexpected(at);
            }
            return;
        };
        let added = FullSizeFields::to(
            trace,
            day as usize,
            page.acknowledged[index].message_index as usize,
        );
        let is_sent = |(by, sent): (u32, &str)| sent == text && trace.users[by as usize] == user;
        let Some(bit) = added.reactions().position(is_sent).map(|index| 1_u64 << index) else {
            return self.unexpected(at);
        };
        let in_order = seq == progress.last;
        let reacted = progress.reacted.entry(seq).or_default();
        let before = std::mem::replace(reacted, *reacted | bit);
        if before & bit != 0 {
            self.faults.duplicated += 1;
            self.example(format_args!("item {at} repeats a reaction"));
        } else if before > bit || !in_order {
            self.faults.out_of_order += 1;
            self.example(format_args!("item {at}, a reaction, is out of order"));
        }
    }

    fn joined(&mut self, at: u64, day: u32, user: &str) {
        let own = user == self.trace.users[self.user as usize];
        match self.progress.get_mut(&day) {
            // Existing members are notified of later joins.
            Some(_) if !own => {}
            Some(progress) => {
                progress.joined += 1;
                if progress.joined > 1 {
                    self.faults.duplicated += 1;
                    self.example(format_args!("item {at} is a duplicate join"));
                } else if progress.last > 0 {
                    self.faults.out_of_order += 1;
                    self.example(format_args!("item {at} is a join after messages"));
                }
            }
            None => self.unexpected(at),
        }
    }

    fn unexpected(&mut self, at: u64) {
        self.faults.unexpected += 1;
        self.example(format_args!("item {at} was never sent"));
    }

    fn example(&mut self, text: std::fmt::Arguments<'_>) {
        if self.faults.examples.len() < MAX_EXAMPLES {
            self.faults.examples.push(format!("{}: {text}", self.trace.users[self.user as usize]));
        }
    }
}

#[cfg(test)]
#[path = "check_tests.rs"]
mod tests;
