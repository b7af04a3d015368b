//! Maps message sequences, which may have gaps, to the consecutive IDs used in an export.

/// Numbers a conversation's messages without gaps. Each entry is the last sequence of a run, and its number.
#[derive(Default)]
pub(super) struct Numbers(Vec<(u64, u64)>);

impl Numbers {
    pub(super) fn add(&mut self, seq: u64) -> u64 {
        let number = self.0.last().map_or(1, |(_, number)| number + 1);
        self.0.pop_if(|(last, _)| *last + 1 == seq);
        self.0.push((seq, number));
        number
    }

    /// The number of the last message up to a sequence; 0 for none.
    pub(super) fn up_to(&self, seq: u64) -> u64 {
        let (before, rest) = self.0.split_at(self.0.partition_point(|(last, _)| *last < seq));
        let within = rest.first().map_or(0, |(last, number)| number.saturating_sub(last - seq));
        within.max(before.last().map_or(0, |(_, number)| *number))
    }

    pub(super) fn of(&self, seq: u64) -> Option<u64> {
        Some(self.up_to(seq)).filter(|number| *number > self.up_to(seq.saturating_sub(1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_close_the_gaps_between_sequences() {
        let (mut numbers, seqs) = (Numbers::default(), [3, 4, 5, 9, 11, 12]);
        assert_eq!(seqs.map(|seq| numbers.add(seq)), [1, 2, 3, 4, 5, 6]);
        for seq in 0..15 {
            let count = seqs.iter().filter(|it| **it <= seq).count() as u64;
            assert_eq!(
                (numbers.up_to(seq), numbers.of(seq)),
                (count, seqs.contains(&seq).then_some(count))
            );
        }
    }
}
