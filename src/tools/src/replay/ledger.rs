//! The ledger of acknowledged sends, against which queues are verified.
//!
//! Each day of the trace is one conversation, with one record of sequences and times. The texts stay in the trace.
//! Expected queues are never built: each queue is streamed and compared with the records of its user's days.

use std::collections::HashMap;

use super::trace::Trace;

/// One acknowledged message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Acknowledged {
    /// Its sequence in its conversation.
    pub(crate) seq: u64,
    /// The message's index within its day.
    pub(crate) message_index: u32,
    /// When it was first sent, in microseconds since the replay began; 0 if that may have been an
    /// earlier replay.
    pub(crate) started_us: u64,
    /// When its acknowledgement came; never before that point in real time.
    pub(crate) acknowledged_us: u64,
}

/// One day's acknowledged sends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DayRecord {
    pub(crate) conversation: String,
    /// Acknowledged sends, by ascending sequence.
    pub(crate) acknowledged: Vec<Acknowledged>,
}

impl DayRecord {
    /// The index of a sequence in `acknowledged`.
    pub(crate) fn find(&self, seq: u64) -> Option<usize> {
        // Sequences are dense, so this nearly always hits at once.
        let guess = usize::try_from(seq).ok()?.checked_sub(1)?;
        if self.acknowledged.get(guess).is_some_and(|entry| entry.seq == seq) {
            return Some(guess);
        }
        self.acknowledged.binary_search_by_key(&seq, |entry| entry.seq).ok()
    }
}

/// The acknowledged sends of all days.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) day_records: Vec<DayRecord>,
    days: HashMap<String, u32>,
    days_by_user: Vec<Vec<u32>>,
}

impl Ledger {
    /// Builds the ledger from records in the order of the trace's days.
    pub(crate) fn new(trace: &Trace, mut day_records: Vec<DayRecord>) -> Self {
        let mut days_by_user = vec![Vec::new(); trace.users.len()];
        let mut days = HashMap::with_capacity(day_records.len());
        for (day, record) in day_records.iter_mut().enumerate() {
            record.acknowledged.sort_by_key(|entry| entry.seq);
            days.insert(record.conversation.clone(), day as u32);
            for user in &trace.days[day].members {
                days_by_user[*user as usize].push(day as u32);
            }
        }
        Self { day_records, days, days_by_user }
    }

    /// The day that a conversation represents.
    pub(crate) fn day(&self, conversation: &str) -> Option<u32> {
        self.days.get(conversation).copied()
    }

    /// The days that a user is a member of.
    pub(crate) fn days_of(&self, user: u32) -> &[u32] {
        &self.days_by_user[user as usize]
    }

    /// How many messages were acknowledged.
    pub(crate) fn messages(&self) -> u64 {
        self.day_records.iter().map(|record| record.acknowledged.len() as u64).sum()
    }

    /// The number of queue entries that the messages create: one per message and member.
    pub(crate) fn references(&self, trace: &Trace) -> u64 {
        let of_day = |(record, day): (&DayRecord, &super::trace::Day)| {
            (record.acknowledged.len() * day.members.len()) as u64
        };
        self.day_records.iter().zip(&trace.days).map(of_day).sum()
    }

    /// The number of acknowledgements that reuse another message's sequence in the same conversation.
    pub(crate) fn shared_sequences(&self) -> u64 {
        let shared = |record: &DayRecord| {
            record.acknowledged.windows(2).filter(|pair| pair[0].seq == pair[1].seq).count()
        };
        self.day_records.iter().map(|record| shared(record) as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(sequences: &[u64]) -> DayRecord {
        let entry = |(message_index, seq): (usize, &u64)| Acknowledged {
            seq: *seq,
            message_index: message_index as u32,
            started_us: 0,
            acknowledged_us: 0,
        };
        DayRecord {
            conversation: "c".into(),
            acknowledged: sequences.iter().enumerate().map(entry).collect(),
        }
    }

    #[test]
    fn a_sequence_is_found_with_and_without_gaps() {
        assert_eq!(record(&[1, 2, 3]).find(3), Some(2));
        assert_eq!(record(&[2, 5]).find(5), Some(1));
        assert_eq!(record(&[2, 5]).find(1), None);
        assert_eq!(record(&[]).find(0), None);
    }

    #[test]
    fn two_messages_under_one_sequence_are_noticed() {
        let trace = Trace::parse(&b"d\t00:00\tsay\ta\tx\n"[..], 9).unwrap();
        assert_eq!(Ledger::new(&trace, vec![record(&[1, 2, 2])]).shared_sequences(), 1);
        assert_eq!(Ledger::new(&trace, vec![record(&[2, 1])]).shared_sequences(), 0);
    }
}
